//! What every interface says when there is nothing to plan, or a plan has to wait.

use countersign_core::document::ids::Label;
use countersign_gate::Refusal;
use countersign_review::Untrusted;

/// The message for when nothing was edited since `base`.
pub fn no_edits_message(base: Option<&str>) -> String {
    match base {
        Some(base) => {
            format!(
                "No change: no file of a target was edited since {base}. No plan was written.\n"
            )
        }
        // The commits of the branch may well change something.
        None => "No file of a target has uncommitted edits. No plan was written.\n".to_owned(),
    }
}

/// The message for a target that already matches the proposal.
pub fn unchanged_message(target: &Label) -> String {
    format!("No change: target {target} is already as proposed. Nothing was written.\n")
}

/// The message for edited manifests that belong to no target, if there are any.
pub fn stray_files_message(paths: &[String]) -> Option<String> {
    let (first, more) = paths.split_first()?;
    let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
    let first = Untrusted::value(first);
    Some(format!("Edited, but not part of any target in countersign.toml: {first}{more}."))
}

/// Says what a freeze means for a plan that is made or approved during it.
pub(crate) fn freeze_notice(frozen: &Refusal) -> String {
    format!("{frozen}. Until then, only an emergency approval lets this plan through.")
}
