//! Browser login through a redirect file that only its owner can read. Its token works once and is
//! exchanged for a cookie; the file is then rewritten with a new token.

use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use countersign_commands::Context;
use countersign_commands::session::keys::random_hex;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::files::{Folder, Mode};
use countersign_project::workflow_error::WorkflowError;

use super::listener::Listener;

/// What a browser opens to log in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginLink {
    /// The file that redirects to the login URL.
    pub file: PathBuf,
    /// The single-use login URL, for a browser that cannot read the file.
    pub address: String,
}

/// The login token, session cookie and CSRF token of one server.
pub(super) struct Login {
    /// `http://127.0.0.1:PORT`. For a Unix socket, the port is whichever the user forwards to it.
    origin: String,
    /// A random prefix of every path. Cookies are not isolated by port, so other local servers
    /// could obtain the cookie if they knew its path.
    root: String,
    /// Value of the cookie.
    cookie: String,
    /// Included in every form.
    csrf_token: String,
    folder: Folder,
    file: String,
    token: Mutex<String>,
}

impl Login {
    /// Generates the tokens and writes the redirect file.
    ///
    /// # Errors
    /// The state folder cannot be used.
    pub(super) fn create(context: &Context, listener: &Listener) -> Result<Self, WorkflowError> {
        let state = context.ensure_state(Code::Error)?;
        let folder = state.folder().ensure_private_folder("web")?;
        let (origin, name) = match listener.port() {
            Some(port) => (format!("http://127.0.0.1:{port}"), port.to_string()),
            None => ("http://localhost:PORT".to_owned(), std::process::id().to_string()),
        };
        let root = random_hex::<16>()?;
        let door = Self {
            origin,
            root: format!("/{root}"),
            cookie: random_hex::<32>()?,
            csrf_token: random_hex::<32>()?,
            folder,
            file: format!("open-{name}.html"),
            token: Mutex::new(random_hex::<32>()?),
        };
        door.write_redirect_file(&door.token.lock().unwrap_or_else(PoisonError::into_inner))?;
        Ok(door)
    }

    /// The path prefix of every page.
    pub(super) fn root(&self) -> &str {
        &self.root
    }

    /// The token that every form must submit.
    pub(super) fn csrf_token(&self) -> &str {
        &self.csrf_token
    }

    /// Digest of the cookie's value.
    pub(super) fn cookie_digest(&self) -> Digest {
        Digest::of(self.cookie.as_bytes())
    }

    /// The `Set-Cookie` value. Omits `Secure`, which some browsers reject on loopback.
    pub(super) fn set_cookie(&self) -> String {
        let Self { cookie, root, .. } = self;
        format!("{}={cookie}; Path={root}/; HttpOnly; SameSite=Strict", super::guard::COOKIE_NAME)
    }

    /// The current login link.
    pub(super) fn link(&self) -> LoginLink {
        let token = self.token.lock().unwrap_or_else(PoisonError::into_inner);
        LoginLink { file: self.folder.path().join(&self.file), address: self.address(&token) }
    }

    fn address(&self, token: &str) -> String {
        format!("{}/enter/{token}", self.origin)
    }

    fn write_redirect_file(&self, token: &str) -> Result<(), WorkflowError> {
        let address = self.address(token);
        let page = format!(
            "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"referrer\" \
             content=\"no-referrer\"><meta http-equiv=\"refresh\" content=\"0; url={address}\">\
             <title>Countersign</title><a href=\"{address}\">Open Countersign</a></html>\n"
        );
        let written = self.folder.replace(&self.file, page.as_bytes(), Mode::Private);
        written.map_err(WorkflowError::general)
    }

    /// Returns whether `given` is the login token, and replaces the token if so.
    ///
    /// # Errors
    /// The next token cannot be generated or written.
    pub(super) fn redeem_token(&self, given: &str) -> Result<bool, WorkflowError> {
        let mut token = self.token.lock().unwrap_or_else(PoisonError::into_inner);
        // Compare digests, so that timing reveals nothing about the token.
        if Digest::of(given.as_bytes()) != Digest::of(token.as_bytes()) {
            return Ok(false);
        }
        *token = random_hex::<32>()?;
        self.write_redirect_file(&token)?;
        Ok(true)
    }

    /// Removes the redirect file.
    pub(super) fn close(&self) {
        // A leftover file is harmless once the server has stopped.
        let _left = self.folder.remove(&self.file);
    }
}
