//! The services that host repositories and run pipelines.

use clap::ValueEnum;
use url::Url;

/// A forge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Forge {
    /// GitHub, with Actions
    Github,
    /// GitLab
    Gitlab,
    /// Gitea or Forgejo, with Actions
    #[value(alias = "forgejo")]
    Gitea,
}

impl Forge {
    /// Its name in `ci setup`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Github => "github",
            Self::Gitlab => "gitlab",
            Self::Gitea => "gitea",
        }
    }

    /// The folder of its pipeline. Gitea and Forgejo read only the first one that has workflows, so
    /// a new folder would turn the existing ones off.
    pub(crate) fn folder(self, exists: impl Fn(&str) -> bool) -> &'static str {
        match self {
            Self::Github => ".github",
            Self::Gitlab => ".gitlab",
            Self::Gitea => [".forgejo", ".gitea", ".github"]
                .into_iter()
                .find(|folder| exists(&format!("{folder}/workflows")))
                .unwrap_or(".gitea"),
        }
    }
}

/// Whether a forge could have an account of this name. It then needs no quoting in an address.
pub fn is_login(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
}

/// The web address of a repository, from that of its remote; `None` for a local one.
pub(crate) fn web_address(remote: &str) -> Option<String> {
    let like_scp = || Url::parse(&format!("ssh://{}", remote.replacen(':', "/", 1))).ok();
    let url = match remote.contains("://") {
        true => Url::parse(remote).ok()?,
        false => like_scp().filter(|_| remote.contains(':'))?,
    };
    let server = match url.scheme() {
        "http" | "https" => url.origin().ascii_serialization(),
        _ => format!("https://{}", url.host_str().filter(|host| !host.is_empty())?),
    };
    let path = url.path().trim_matches('/');
    Some(format!("{server}/{}", path.strip_suffix(".git").unwrap_or(path)))
}

#[cfg(test)]
mod tests {
    use super::web_address;

    #[test]
    fn a_remote_names_its_web_address_without_credentials() {
        for (remote, web) in [
            ("git@example.com:team/shop.git", Some("https://example.com/team/shop")),
            ("ssh://git@example.com:2222/a/b/shop.git", Some("https://example.com/a/b/shop")),
            (
                "http://me:pw@example.com:3000/git/a/shop/",
                Some("http://example.com:3000/git/a/shop"),
            ),
            ("file:///srv/shop.git", None),
            ("../shop.git", None),
        ] {
            assert_eq!(web_address(remote).as_deref(), web, "{remote}");
        }
    }
}
