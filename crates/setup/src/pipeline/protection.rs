//! The script that sets a pipeline's secrets and protects its branches.

use std::path::Path;

use countersign_core::document::ids::Label;
use countersign_core::trust::root::TrustRoot;
use countersign_project::config::{Config, GitLedger};

use super::template::template;
use super::{Forge, GITEA_CHECK, MERGED_BRANCH, Pipeline};

/// What only the script needs.
pub(crate) struct Secrets<'a> {
    pub(crate) top: &'a Path,
    /// The folder of this program, which may not be on the `PATH`.
    pub(crate) program_folder: &'a Path,
    /// The folder of the pipeline's keys.
    pub(crate) keys: &'a Path,
    pub(crate) masking_key: &'a Path,
    /// The name of the remote.
    pub(crate) remote: &'a str,
    /// The repository's web address; empty if unknown.
    pub(crate) url: &'a str,
    /// On GitHub, whether code owners have to review what they own.
    pub(crate) asks_code_owners: bool,
    /// Each person, with the login that the forge has to know.
    pub(crate) logins: &'a [(Label, String)],
}

/// Each person's login. That of somebody who has no entry in `requests.logins` is their name.
pub(crate) fn logins(root: &TrustRoot, config: &Config) -> Vec<(Label, String)> {
    let people = root.principals().filter(|one| !one.is_machine()).map(|person| person.id());
    let login_of = |person: &Label| {
        config.requests.logins.get(person).cloned().unwrap_or_else(|| person.to_string())
    };
    people.map(|person| (person.clone(), login_of(person))).collect()
}

/// The people who have no entry in `requests.logins`.
pub(crate) fn people_without_login(root: &TrustRoot, config: &Config) -> Vec<Label> {
    let people = root.principals().filter(|one| !one.is_machine()).map(|person| person.id());
    people.filter(|person| !config.requests.logins.contains_key(*person)).cloned().collect()
}

impl Pipeline {
    pub(crate) fn protection_script(&self, secrets: &Secrets<'_>) -> String {
        let quoted = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
        let mut values = self.values();
        for (name, path) in [
            ("TOP", secrets.top),
            ("PROGRAM_FOLDER", secrets.program_folder),
            ("KEYS", secrets.keys),
            ("MASKING_KEY", secrets.masking_key),
        ] {
            values.set(name, quoted(&path.to_string_lossy()));
        }
        values.set("REMOTE", quoted(secrets.remote));
        values.set("URL", quoted(secrets.url));
        values.set("CODE_OWNERS", secrets.asks_code_owners.to_string());
        values.set("REVIEWS", u8::from(self.needs.requires_review).to_string());
        values.set("IS_REVIEWED", self.needs.requires_review.to_string());
        values.set("GITEA_CHECK", GITEA_CHECK);
        // Forges ignore the case of logins.
        let pair = |(person, login): &(Label, String)| {
            quoted(&format!("{person}={}", login.to_ascii_lowercase()))
        };
        values.set("LOGINS", secrets.logins.iter().map(pair).collect::<Vec<_>>().join(" "));
        values.flags.extend((!self.needs.has_masking_key).then_some("masking"));
        let default = GitLedger::default().branch;
        let mut ledgers: Vec<&str> =
            self.needs.ledger_branches.iter().map(String::as_str).collect();
        ledgers.extend(ledgers.is_empty().then_some(default.as_str()));
        ledgers.extend((self.forge != Forge::Gitlab).then_some(MERGED_BRANCH));
        values.set("LEDGERS", ledgers.join(" "));
        values.include("PROTECT_START", template!("protect-start.sh"));
        values.include("PROTECT_END", template!("protect-end.sh"));
        values.render(match self.forge {
            Forge::Github => template!("github/protect.sh"),
            Forge::Gitlab => template!("gitlab/protect.sh"),
            Forge::Gitea => template!("gitea/protect.sh"),
        })
    }
}
