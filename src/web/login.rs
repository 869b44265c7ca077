//! Browser login through a redirect file that only its owner can read. Its token works once and is
//! exchanged for a cookie; the file is then rewritten with a new token.

use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use super::listener::Listener;
use crate::custody::random;
use crate::custody::state_dir::State;
use crate::document::exit_code::Code;
use crate::document::ids::Digest;
use crate::files::{Folder, Mode};
use crate::workflow::{Context, WorkflowError, state_fault};

/// What a browser opens to log in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invitation {
    /// The file that redirects to the login URL.
    pub file: PathBuf,
    /// The single-use login URL, for a browser that cannot read the file.
    pub address: String,
}

/// The login token, session cookie and CSRF token of one server.
pub(super) struct Door {
    /// `http://127.0.0.1:PORT`. For a Unix socket, the port is whichever the user forwards to it.
    origin: String,
    /// A random prefix of every path. Cookies are not isolated by port, so other local servers
    /// could obtain the cookie if they knew its path.
    root: String,
    /// Value of the cookie.
    cookie: String,
    /// Included in every form.
    form: String,
    folder: Folder,
    file: String,
    token: Mutex<String>,
}

/// 256 random bits, hex-encoded.
fn secret() -> Result<String, WorkflowError> {
    let bytes = random::bytes::<32>().map_err(|error| WorkflowError::of(Code::Error, &error))?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

impl Door {
    /// Generates the tokens and writes the redirect file.
    ///
    /// # Errors
    /// The state folder cannot be used.
    pub(super) fn open(context: &Context, listener: &Listener) -> Result<Self, WorkflowError> {
        let state = State::made(&context.state()?).map_err(|e| state_fault(Code::Error, &e))?;
        let folder = state.folder().private_folder_made("web");
        let folder = folder.map_err(|error| WorkflowError::of(Code::Error, &error))?;
        let (origin, name) = match listener.port() {
            Some(port) => (format!("http://127.0.0.1:{port}"), port.to_string()),
            None => ("http://localhost:PORT".to_owned(), std::process::id().to_string()),
        };
        let root = secret()?.chars().take(32).collect::<String>();
        let door = Self {
            origin,
            root: format!("/{root}"),
            cookie: secret()?,
            form: secret()?,
            folder,
            file: format!("open-{name}.html"),
            token: Mutex::new(secret()?),
        };
        door.write(&door.token.lock().unwrap_or_else(PoisonError::into_inner))?;
        Ok(door)
    }

    /// The path prefix of every page.
    pub(super) fn root(&self) -> &str {
        &self.root
    }

    /// The token that every form must submit.
    pub(super) fn form(&self) -> &str {
        &self.form
    }

    /// Digest of the cookie's value.
    pub(super) fn cookie(&self) -> Digest {
        Digest::of(self.cookie.as_bytes())
    }

    /// The `Set-Cookie` value. Omits `Secure`, which some browsers reject on loopback.
    pub(super) fn set_cookie(&self) -> String {
        let Self { cookie, root, .. } = self;
        format!("{}={cookie}; Path={root}/; HttpOnly; SameSite=Strict", super::guard::COOKIE_NAME)
    }

    /// The current login link.
    pub(super) fn invitation(&self) -> Invitation {
        let token = self.token.lock().unwrap_or_else(PoisonError::into_inner);
        Invitation { file: self.folder.path().join(&self.file), address: self.address(&token) }
    }

    fn address(&self, token: &str) -> String {
        format!("{}/enter/{token}", self.origin)
    }

    fn write(&self, token: &str) -> Result<(), WorkflowError> {
        let address = self.address(token);
        let page = format!(
            "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"referrer\" \
             content=\"no-referrer\"><meta http-equiv=\"refresh\" content=\"0; url={address}\">\
             <title>Countersign</title><a href=\"{address}\">Open Countersign</a></html>\n"
        );
        let written = self.folder.replace(&self.file, page.as_bytes(), Mode::Private);
        written.map_err(|error| WorkflowError::of(Code::Error, &error))
    }

    /// Returns whether `given` is the login token, and replaces the token if so.
    ///
    /// # Errors
    /// The next token cannot be generated or written.
    pub(super) fn enter(&self, given: &str) -> Result<bool, WorkflowError> {
        let mut token = self.token.lock().unwrap_or_else(PoisonError::into_inner);
        // Compare digests, so that timing reveals nothing about the token.
        if Digest::of(given.as_bytes()) != Digest::of(token.as_bytes()) {
            return Ok(false);
        }
        *token = secret()?;
        self.write(&token)?;
        Ok(true)
    }

    /// Removes the redirect file.
    pub(super) fn close(&self) {
        // A leftover file is harmless once the server has stopped.
        let _left = self.folder.remove(&self.file);
    }
}
