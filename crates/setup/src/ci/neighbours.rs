//! The files of other tools that a pipeline has to get along with: GitLab's, Renovate's, code owners.

use std::path::Path;

use countersign_change::request::COMMIT_ADDRESS;
use countersign_project::config::Config;

use super::{Files, ensure_plain};
use crate::pipeline::gitlab_workflow::{missing_rules, prepend_items, top_level_value};
use crate::pipeline::{
    Forge, GITLAB_FILE, Pipeline, RENOVATE_SETTING, code_owners, read_text, renovate_config,
};

const GITLAB_MAIN: &str = ".gitlab-ci.yml";

/// What makes GitLab read our jobs.
fn gitlab_include() -> String {
    format!("include:\n  - local: {GITLAB_FILE}\n")
}

/// Whether GitLab has no jobs but ours.
pub(super) fn is_alone_on_gitlab(top: &Path) -> bool {
    read(&top.join(GITLAB_MAIN)).is_none_or(|text| text.is_empty() || text == gitlab_include())
}

/// The first and the last stage of the existing pipeline, or else two of GitLab's own.
pub(super) fn gitlab_stages(top: &Path) -> [String; 2] {
    let own = || {
        let stages = top_level_value(&read(&top.join(GITLAB_MAIN))?, "stages")?;
        let names = stages.as_array()?.iter().filter_map(|name| name.as_str());
        let names: Vec<&str> = names
            .filter(|name| !name.starts_with('.') && ensure_plain(name, " ").is_ok())
            .collect();
        Some([(*names.first()?).to_owned(), (*names.last()?).to_owned()])
    };
    own().unwrap_or_else(|| ["test", "deploy"].map(str::to_owned))
}

/// Whether reviews by code owners can be required without adding one to every request.
pub(super) fn may_ask_code_owners(top: &Path) -> bool {
    code_owners(top).is_none_or(|text| text.contains(".github"))
}

/// Makes `.gitlab-ci.yml` include our jobs. Returns what is left to do by hand.
pub(super) fn include_in_gitlab(top: &Path, written: &mut Files) -> Option<String> {
    let main = read(&top.join(GITLAB_MAIN)).unwrap_or_default();
    if main.contains(GITLAB_FILE) {
        return None;
    }
    if main.lines().any(|line| line.starts_with("include:")) {
        let item = format!("local: {GITLAB_FILE}");
        let Some(text) = prepend_items(&main, "include", "include", std::slice::from_ref(&item))
        else {
            return Some(format!("Add `{item}` to `include` in {GITLAB_MAIN}."));
        };
        written.insert(GITLAB_MAIN.to_owned(), text);
        return None;
    }
    let above = if main.is_empty() { String::new() } else { format!("{}\n\n", main.trim_end()) };
    written.insert(GITLAB_MAIN.to_owned(), above + &gitlab_include());
    None
}

/// Makes `workflow:rules` create the pipelines that have our jobs, and says so. `branch` is the protected
/// one; `None` if there is no job for its merges.
pub(super) fn allow_pipelines(
    top: &Path,
    branch: Option<&str>,
    written: &mut Files,
) -> Option<String> {
    let main = written.get(GITLAB_MAIN).cloned().or_else(|| read(&top.join(GITLAB_MAIN)))?;
    let items: Vec<String> =
        missing_rules(&main, branch).iter().map(|condition| format!("if: {condition}")).collect();
    if items.is_empty() {
        return None;
    }
    let rules = items.join("` and `");
    let Some(text) = prepend_items(&main, "workflow", "rules", &items) else {
        return Some(format!(
            "`workflow:rules` in {GITLAB_MAIN} may keep the jobs from running. Put `{rules}` at its start."
        ));
    };
    written.insert(GITLAB_MAIN.to_owned(), text);
    Some(format!(
        "`workflow:rules` in {GITLAB_MAIN} could keep the jobs from running, so it begins with `{rules}`."
    ))
}

/// Adds the edits of other tools' files to `written`, and returns what is left to do by hand.
pub(super) fn adapt(
    pipeline: &Pipeline,
    top: &Path,
    config: &Config,
    written: &mut Files,
) -> Vec<String> {
    let (forge, mut notes) = (pipeline.forge, Vec::new());
    if forge == Forge::Gitlab {
        notes.extend(include_in_gitlab(top, written));
        if written.contains_key(GITLAB_MAIN) && !pipeline.is_alone {
            notes.push("GitLab requires only the merge request's pipeline: let your other required jobs run in that one.".to_owned());
        }
        notes.extend(allow_pipelines(top, Some(&pipeline.branch), written));
    }
    let Some((path, text)) = renovate_config(top) else { return notes };
    if forge != Forge::Github && config.requests.bots.is_empty() {
        notes.push(
            "Run this again with `--bot LOGIN`, so that Renovate's requests are known as a bot's."
                .to_owned(),
        );
    }
    match text.trim_start().strip_prefix('{') {
        _ if text.contains(COMMIT_ADDRESS) => {}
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
