//! The files of other tools that a pipeline has to get along with: Renovate's, and code owners.

use std::path::Path;

use countersign_project::config::Config;
use countersign_project::git::COMMIT_ADDRESS;

use super::Files;
use crate::pipeline::{Forge, RENOVATE_SETTING, code_owners, renovate_config};

/// Whether reviews by code owners can be required without adding one to every request.
pub(super) fn may_ask_code_owners(top: &Path) -> bool {
    code_owners(top).is_none_or(|text| text.contains(".github"))
}

/// Adds the edits of other tools' files to `written`, and returns what is left to do by hand.
pub(super) fn adapt(forge: Forge, top: &Path, config: &Config, written: &mut Files) -> Vec<String> {
    let mut notes = Vec::new();
    let Some((path, text)) = renovate_config(top) else { return notes };
    if forge != Forge::Github && config.requests.bots.is_empty() {
        notes.push(
            "Run this again with `--bot LOGIN`, so that Renovate's pull requests are known as a bot's."
                .to_owned(),
        );
    }
    match text.trim_start().strip_prefix('{') {
        _ if config.keeps_records_in_refs() || text.contains(COMMIT_ADDRESS) => {}
        Some(rest) if !text.contains(RENOVATE_SETTING) => {
            let more = if rest.trim_start().starts_with('}') { "\n" } else { "," };
            written.insert(
                path,
                format!("{{\n  \"{RENOVATE_SETTING}\": [\"{COMMIT_ADDRESS}\"]{more}{rest}"),
            );
        }
        Some(_) | None => {
            notes.push(format!("Add \"{COMMIT_ADDRESS}\" to `{RENOVATE_SETTING}` in {path}."))
        }
    }
    notes
}
