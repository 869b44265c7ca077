//! Tells the readers of a pull request what its merge will not apply as it is shown.

use countersign_change::proposal::{is_template, template_stem};
use countersign_change::request::{ChangeSet, WorkTree};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::root_module::OUTPUT;
use countersign_project::config::Config;
use countersign_project::trusted::Trusted;

use crate::Session;
use crate::check::PullRequestCheck;
use crate::targets::kinds::deploys_templates;
use crate::targets::order::{ApplyOrder, planned_after_note, target_name};

/// Sentences for the comment of a check. They have untrusted text.
pub fn notices(
    checked: &PullRequestCheck,
    tree: &WorkTree,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Vec<String> {
    let plans = checked.found.plans.iter().filter_map(|examined| examined.plan());
    let plans = Vec::from_iter(plans.map(|plan| plan.document()));
    let mut notices = Vec::from_iter(plans.iter().copied().filter_map(planned_after_note));
    notices.extend(readers_of_old_outputs(&plans, trusted, session));
    notices.extend(unapplied_templates(&checked.found.changes, tree, &trusted.config));
    notices
}

/// Whether modules that read the state of a plan's target may see other values afterwards.
pub(super) fn changes_outputs(plan: &PlanDocument) -> bool {
    plan.effect.changes.iter().any(|change| change.id.kind == OUTPUT)
}

/// The modules that read outputs which the plans change.
fn readers_of_old_outputs(
    plans: &[&PlanDocument],
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Vec<String> {
    let sources = Vec::from_iter(plans.iter().filter(|plan| changes_outputs(plan)));
    if sources.is_empty() {
        return Vec::new();
    }
    // The job of the merge reports an order that cannot be read.
    let order = ApplyOrder::load(trusted, session).unwrap_or_default();
    let mut notices = Vec::new();
    for source in sources.iter().map(|plan| target_name(&plan.proposal)) {
        for reader in order.readers(&source) {
            match plans.iter().find(|plan| target_name(&plan.proposal) == reader) {
                Some(plan) if plan.effect.planned_after().is_some() => {}
                Some(_) => notices.push(format!(
                    "{reader} reads outputs of {source}, and its plan has the old ones. If a changed one affects it, a new plan needs signatures after the merge."
                )),
                None => notices.push(format!(
                    "{reader} reads outputs of {source}, which change. It keeps the old values, unless this pull request edits it too; a comment is enough."
                )),
            }
        }
    }
    notices
}

/// The edited templates that are the `source` of no stack, if the project applies stacks at all.
fn unapplied_templates(changes: &ChangeSet, tree: &WorkTree, config: &Config) -> Vec<String> {
    if !config.all_targets().any(|(.., target)| deploys_templates(target)) {
        return Vec::new();
    }
    let mut notices = Vec::new();
    for path in changes.source_differences(tree, config).map(|difference| &difference.path) {
        if template_stem(path).is_none()
            || changes.modules.iter().any(|module| module.text.paths.contains(path))
        {
            continue;
        }
        let bytes = tree.repository().file(&changes.after, path, config.limits.max_read_bytes());
        if bytes.ok().flatten().is_some_and(|bytes| is_template(&String::from_utf8_lossy(&bytes))) {
            notices.push(format!(
                "The template {path} will not be applied, because no target has it as its `source`. Set that, or run `countersign plan --stack NAME -f FILE`."
            ));
        }
    }
    notices
}
