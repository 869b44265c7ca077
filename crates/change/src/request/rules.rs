//! Which files are rules, and whose approval a change of them needs.

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::{Class, FileChange, SourceScope};
use countersign_project::config::{Config, TargetPath};
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use serde_json::Value;

use super::owner::{Owner, owners};
use super::protected::config_at;
use super::{RequestError, TextChange, WorkTree};

/// Folders and files that configure CI pipelines.
const WORKFLOW_FOLDERS: [&str; 4] = [".github/", ".gitlab/", ".gitea/", ".forgejo/"];
const WORKFLOWS: [&str; 2] = [".gitlab-ci.yml", "ci/countersign"];

/// The name that plans of rule changes have in place of a target.
pub const RULES_TARGET: &str = "rules";

/// Whether a path, from the repository root, configures a pipeline or how Git checks files out.
pub fn is_git_or_ci_config(path: &str) -> bool {
    WORKFLOWS.contains(&path)
        || WORKFLOW_FOLDERS.iter().any(|folder| path.starts_with(folder))
        || is_attributes(path)
}

/// Whether a path, from the repository root, is in a forge's folder and only fills in forms and pages.
/// Everything else there may be a workflow, a script that one runs, or the settings of a bot with secrets.
pub fn is_forge_paperwork(path: &str) -> bool {
    const TEMPLATE_FOLDERS: [&str; 6] = [
        "discussion_template",
        "instructions",
        "issue_template",
        "issue_templates",
        "merge_request_templates",
        "pull_request_template",
    ];
    const FORMS: [&str; 2] = ["funding", "issue_template"];
    let Some(inner) = WORKFLOW_FOLDERS.iter().find_map(|folder| path.strip_prefix(folder)) else {
        return false;
    };
    let inner = inner.to_lowercase();
    let Some((stem, extension)) = inner.rsplit_once('.') else { return false };
    let is_page = matches!(extension, "md" | "png" | "jpg" | "jpeg" | "gif" | "svg");
    // GitLab can include any YAML file as jobs, and its templates are Markdown.
    let is_form = matches!(extension, "yml" | "yaml") && !path.starts_with(".gitlab/");
    match stem.split_once('/') {
        Some((folder, _)) => TEMPLATE_FOLDERS.contains(&folder) && (is_page || is_form),
        None => is_page || (FORMS.contains(&stem) && is_form),
    }
}

/// Whether a file counts as a rule and needs no plan of the target that contains it:
/// `.gitattributes`, or CI configuration in a target that spans the whole project.
pub(super) fn is_only_rule(path: &str, owners: &[Owner<'_>]) -> bool {
    let of_project = || owners.iter().all(|owner| owner.folder.is_project());
    is_attributes(path) || (is_git_or_ci_config(path) && of_project())
}

fn is_attributes(path: &str) -> bool {
    path.rsplit('/').next() == Some(".gitattributes")
}

impl WorkTree {
    /// Whether a path, from the repository root, is a rule under this configuration.
    pub fn is_rule(&self, path: &str, config: &Config) -> bool {
        let inner = path.strip_prefix(self.prefix()).map(str::to_lowercase).unwrap_or_default();
        let is_in = |bundle: &TargetPath| {
            !inner.is_empty() && format!("{inner}/").starts_with(&bundle.prefix().to_lowercase())
        };
        // A target that spans the repository could deploy such a file, and makes no plan of it.
        let is_in_target = || {
            path.strip_prefix(self.prefix()).is_some_and(|path| !owners(config, path).is_empty())
        };
        (is_git_or_ci_config(path) && (!is_forge_paperwork(path) || is_in_target()))
            || matches!(inner.as_str(), "trust.json" | "countersign.toml")
            || config.policy.folders().any(is_in)
    }

    /// The differences in files that are rules under `config`, or that become rules in `after`.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn changed_rules(
        &self,
        differences: &[Difference],
        after: &ObjectId,
        config: &Config,
    ) -> Result<Vec<Difference>, RequestError> {
        let is_edited = differences.iter().any(|one| one.path.ends_with("countersign.toml"));
        let next = if is_edited { config_at(self, after)? } else { None };
        let is_rule = |one: &&Difference| {
            next.iter().chain([config]).any(|config| self.is_rule(&one.path, config))
        };
        Ok(differences.iter().filter(is_rule).cloned().collect())
    }

    /// The plans that a change of these rules needs under the `previous` ones. Environments with the
    /// same highest quorum share one.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn rule_changes(
        &self,
        rules: &[Difference],
        previous: &Trusted,
    ) -> Result<Vec<TextChange>, RequestError> {
        let Trusted { config, root, .. } = previous;
        let Some(first) = root.environments().next().filter(|_| !rules.is_empty()) else {
            return Ok(Vec::new());
        };
        let target = RULES_TARGET.parse().unwrap_or_else(|_| first.clone());
        let change =
            TextChange::new(self, (first.clone(), target), SourceScope::Rules, rules, config)?;
        let only_trust = change
            .files
            .first()
            .filter(|file| rules.len() == 1 && file.path == format!("{}trust.json", self.prefix()));
        let some = only_trust.and_then(changed_quorums).filter(|some| {
            !some.is_empty() && some.iter().all(|one| root.environments().any(|known| known == one))
        });
        let (mut found, mut seen) = (Vec::new(), Vec::new());
        for environment in some.unwrap_or_else(|| root.environments().cloned().collect()) {
            let quorum = root
                .requirement(&environment, Class::DataLoss)
                .map(|one| (one.demands, one.requester_may_approve));
            if !seen.contains(&quorum) {
                seen.push(quorum);
                found.push(TextChange { environment, ..change.clone() });
            }
        }
        Ok(found)
    }
}

/// The environments whose quorum changes; `None` if more changes, which affects all of them.
fn changed_quorums(trust: &FileChange) -> Option<Vec<Label>> {
    let read = |text: &Option<String>| {
        let mut root: serde_json::Map<String, Value> =
            serde_json::from_str(text.as_deref()?).ok()?;
        let version = root.remove("version")?.as_u64()?;
        Some((root.remove("quorum")?.as_array()?.clone(), version, root))
    };
    let ((old, was, before), (new, is, after)) = (read(&trust.before)?, read(&trust.after)?);
    // The highest version would end all later changes, in every environment.
    if before != after || is > was.saturating_add(1_000) {
        return None;
    }
    let changed =
        old.iter().chain(&new).filter(|entry| !old.contains(entry) || !new.contains(entry));
    changed.map(|entry| entry.get("environment")?.as_str()?.parse().ok()).collect()
}
