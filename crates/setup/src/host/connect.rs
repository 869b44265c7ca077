//! Finds the address of a forge's API and a login for it: a person's, or that of a job.

use std::sync::Arc;

use countersign_commands::Context;
use url::Url;

use super::http::Client;
use super::login::{Login, NamedBy};
use super::{Api, ApiError, repository_path};
use crate::pipeline::Forge;

/// The variable with the token by which a job comments.
pub const JOB_TOKEN: &str = "COUNTERSIGN_API_TOKEN";

impl Api {
    /// The API as the user sees it. `url` is the web address that the repository's remote suggests.
    pub(crate) fn of_user(
        forge: Forge,
        url: Option<String>,
        context: Arc<Context>,
    ) -> Result<Self, ApiError> {
        let url = context.variable("COUNTERSIGN_FORGE_URL").or(url);
        Self::at_address(forge, &url.ok_or(ApiError::NoAddress)?, NamedBy::User, context)
    }

    /// The API of the repository with this web address, as the user sees it.
    pub(super) fn at_address(
        forge: Forge,
        url: &str,
        named_by: NamedBy,
        context: Arc<Context>,
    ) -> Result<Self, ApiError> {
        let (server, path) = split_web_address(forge, url).ok_or(ApiError::NoAddress)?;
        let login = Login::of_user(forge, &server, named_by, &context);
        Ok(Self {
            forge,
            root: api_root(forge, &server),
            client: Client::new(&format!("{server}/{path}"), login, context),
            server,
            repository: repository_path(forge, &path),
        })
    }

    /// The API of the repository whose job this is, at the address that the job is told. `None`
    /// outside of a job, or without a token.
    pub fn of_job(context: Arc<Context>) -> Option<Self> {
        let variable = |name: &str| context.environment(name);
        let (forge, server, root, path) = if variable("GITLAB_CI").is_some() {
            let server = variable("CI_SERVER_URL")?;
            (Forge::Gitlab, server, variable("CI_API_V4_URL"), variable("CI_PROJECT_PATH")?)
        } else {
            let root = variable("GITHUB_API_URL")?;
            // The runners of Gitea and Forgejo set GitHub's variables.
            let forge = if root.ends_with("/api/v1") { Forge::Gitea } else { Forge::Github };
            (forge, variable("GITHUB_SERVER_URL")?, Some(root), variable("GITHUB_REPOSITORY")?)
        };
        let login = match variable(JOB_TOKEN) {
            Some(token) => Login::with_token(forge, &token),
            // GitLab's own token reads merge requests, and cannot comment.
            None if forge == Forge::Gitlab => {
                Login::Token(format!("JOB-TOKEN: {}", variable("CI_JOB_TOKEN")?))
            }
            None => return None,
        };
        Some(Self {
            forge,
            root: root.unwrap_or_else(|| api_root(forge, &server)),
            client: Client::new(&format!("{server}/{path}"), login, context),
            server,
            repository: repository_path(forge, &path),
        })
    }
}

/// The address of the forge, and the repository's path.
fn split_web_address(forge: Forge, address: &str) -> Option<(String, String)> {
    let url = Url::parse(address).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    let (origin, path) = (url.origin().ascii_serialization(), url.path().trim_matches('/'));
    // Gitea may be served below a path, and has no subgroups.
    let below = path.rmatch_indices('/').nth(1).filter(|_| forge == Forge::Gitea);
    match below.and_then(|(position, _)| path.split_at_checked(position + 1)) {
        Some((folder, path)) => {
            Some((format!("{origin}/{}", folder.trim_end_matches('/')), path.to_owned()))
        }
        None => (!path.is_empty()).then(|| (origin, path.to_owned())),
    }
}

pub(super) fn api_root(forge: Forge, server: &str) -> String {
    match (forge, server.strip_prefix("https://")) {
        (Forge::Github, Some(host)) if host == "github.com" || host.ends_with(".ghe.com") => {
            format!("https://api.{host}")
        }
        (Forge::Github, _) => format!("{server}/api/v3"),
        (Forge::Gitlab, _) => format!("{server}/api/v4"),
        (Forge::Gitea, _) => format!("{server}/api/v1"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_web_address_names_its_own_api() {
        for (forge, address, root, path) in [
            (Forge::Github, "https://github.com/a/b", "https://api.github.com", "a/b"),
            (Forge::Github, "https://corp.ghe.com/a/b", "https://api.corp.ghe.com", "a/b"),
            (Forge::Github, "https://git.example/a/b/", "https://git.example/api/v3", "a/b"),
            (Forge::Gitlab, "https://git.example/a/b/c", "https://git.example/api/v4", "a/b/c"),
            (Forge::Gitea, "http://example:3000/git/a/b", "http://example:3000/git/api/v1", "a/b"),
        ] {
            let (server, found) = split_web_address(forge, address).unwrap();
            assert_eq!((api_root(forge, &server).as_str(), found.as_str()), (root, path));
        }
        assert_eq!(split_web_address(Forge::Github, "https://github.com"), None);
    }
}
