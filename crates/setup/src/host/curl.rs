//! Sends one request with `curl`, through Git's proxy and with Git's certificates.
//!
//! Sources: curl(1), under `--config`; GitLab Runner, "Self-signed certificates".

use std::path::{Path, PathBuf};
use std::sync::Arc;

use countersign_commands::ledger::open::git_environment;
use countersign_commands::{Context, Session};
use countersign_project::git::HttpSettings;
use countersign_project::subprocess::Output;
use url::Url;

use super::ApiError;
use super::http::run_program;
use crate::GIT_TIMEOUT;

/// How Git reaches the repository with this web address. In a job of GitLab, the runner may say so.
pub(super) fn settings_for(repository: &str, context: &Arc<Context>) -> HttpSettings {
    let git = git_environment(GIT_TIMEOUT, &Session::silent(context));
    // Without Git, the request can still work with the defaults of `curl`.
    let of_git = git.http_settings(&context.directory, &format!("{repository}.git"));
    let of_git = of_git.unwrap_or_default();
    let of_runner = |name: &str| context.environment(name).map(PathBuf::from);
    HttpSettings {
        ca_file: of_git.ca_file.or_else(|| of_runner("CI_SERVER_TLS_CA_FILE")),
        client_certificate: of_git
            .client_certificate
            .or_else(|| of_runner("CI_SERVER_TLS_CERT_FILE")),
        client_key: of_git.client_key.or_else(|| of_runner("CI_SERVER_TLS_KEY_FILE")),
        ..of_git
    }
}

/// One request.
pub(super) struct Request<'r> {
    pub(super) method: &'r str,
    pub(super) url: &'r Url,
    /// The header with the token.
    pub(super) credential: Option<&'r str>,
    /// The file with its JSON.
    pub(super) body: Option<&'r Path>,
}

impl Request<'_> {
    /// The output begins with the headers.
    pub(super) fn send(
        &self,
        settings: &HttpSettings,
        context: &Context,
    ) -> Result<Output, ApiError> {
        let mut arguments = vec!["--silent", "--show-error", "--include", "--globoff"];
        arguments.extend(["--no-location", "--request", self.method, "--url", self.url.as_str()]);
        arguments.extend(["--user-agent", concat!("countersign/", env!("CARGO_PKG_VERSION"))]);
        arguments.push(match settings.proxy_login.as_deref() {
            Some("basic") => "--proxy-basic",
            Some("digest") => "--proxy-digest",
            Some("negotiate") => "--proxy-negotiate",
            Some("ntlm") => "--proxy-ntlm",
            // Like Git, use the method that the proxy asks for.
            Some(_) | None => "--proxy-anyauth",
        });
        let body = self.body.map(|file| format!("@{}", file.display()));
        if let Some(file) = &body {
            arguments.extend(["--header", "Content-Type: application/json", "--data-binary", file]);
        }

        // The other options come from the input, so that no token or password is an argument.
        arguments.extend(["--config", "-"]);
        let mut options = String::new();
        for (name, value) in [
            ("header", self.credential),
            ("proxy", settings.proxy.as_deref()),
            ("cacert", settings.ca_file.as_deref().and_then(Path::to_str)),
            ("capath", settings.ca_folder.as_deref().and_then(Path::to_str)),
            ("cert", settings.client_certificate.as_deref().and_then(Path::to_str)),
            ("key", settings.client_key.as_deref().and_then(Path::to_str)),
        ] {
            if let Some(value) = value {
                options.push_str(&format!("{name} = {}\n", quote(value)));
            }
        }
        run_program("curl", &arguments, &context.environment, &options, context)
    }
}

/// A value in a file of options. It cannot end its line.
fn quote(value: &str) -> String {
    let escaped = value.replace('\\', "\\\\").replace('"', "\\\"").replace(['\r', '\n'], "");
    format!("\"{escaped}\"")
}
