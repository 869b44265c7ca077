//! Settings for checking pull requests.

use std::collections::BTreeMap;

use countersign_core::document::ids::Label;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::exclude::Exclude;

/// What `verify --pr` lets a pull request change without a plan. By default, nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", default, deny_unknown_fields)]
pub struct Requests {
    /// Target files that need no plan, as `.gitignore` patterns relative to the project root.
    pub exempt: Exclude,
    /// Whether to exempt edits that change no object, such as comments and formatting.
    pub exempt_class_none: bool,
    /// Logins on the Git hosting service, for people whose login differs from their name in
    /// trust.json.
    pub logins: BTreeMap<Label, String>,
    /// Logins of bots, behind which there is no approver. Those that end in `[bot]` need no entry.
    pub bots: Vec<String>,
    /// Where the plans and signatures of pull requests are kept. Run `ci setup` after changing it.
    pub records: RecordsPlace,
}

/// Where the plans and signatures of a pull request are kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RecordsPlace {
    /// In `plans/` on its branch.
    #[default]
    Branch,
    /// In a Git ref of its own, and after the merge on the branch `countersign-records`.
    Ref,
}

impl Requests {
    /// Whether a login is a bot's. GitHub ends those of apps with `[bot]`, which no person can do.
    pub fn is_bot(&self, login: &str) -> bool {
        login.ends_with("[bot]") || self.bots.iter().any(|bot| bot.eq_ignore_ascii_case(login))
    }

    /// The person that a login is mapped to, if any.
    pub fn person_for_login(&self, login: &str) -> Option<&Label> {
        let same = |known: &&String| known.eq_ignore_ascii_case(login);
        self.logins.iter().find(|(_, known)| same(known)).map(|(person, _)| person)
    }
}
