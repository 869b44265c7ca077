//! The services that host repositories and run pipelines.

use clap::ValueEnum;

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
