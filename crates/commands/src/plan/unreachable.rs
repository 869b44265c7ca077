//! Keeps an outage of a chart's server from replacing a built plan, and with it its approvals, by one
//! that shows less.

use std::collections::BTreeSet;

use countersign_change::request::TargetName;
use countersign_core::document::exit_code::Code;
use countersign_core::document::source_edit::SourceEdit;
use countersign_manifest::document::effect::{FileChange, SourceScope};
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::gitops::FailedDownload;
use countersign_review::sanitize::sanitize_prose;
use countersign_review::{Untrusted, shell_quote};

use super::edits::{EditsToPlan, is_selected};
use super::{PlanningContext, existing};
use crate::Session;

/// A target whose new plan would have an unknown effect because of a download.
struct Affected<'f> {
    target: TargetName,
    /// The edited paths that it reads.
    paths: BTreeSet<&'f String>,
    download: &'f FailedDownload,
}

/// Fails if planning would replace a plan that was made while a source could still be downloaded.
pub(super) fn protect_built_plans(
    found: &EditsToPlan,
    failed: &[FailedDownload],
    context: &PlanningContext<'_>,
    session: &Session<'_>,
) -> Result<(), WorkflowError> {
    if failed.is_empty() {
        return Ok(());
    }
    let affected: Vec<_> =
        failed.iter().flat_map(|download| affected_by(download, found)).collect();
    let plans = existing::valid_plans(&found.taken, context, session);
    for (name, plan) in &plans {
        let plan = plan.document();
        let is_left_alone = !found.changes.plans.contains(name)
            || context.args.name.as_ref().is_some_and(|other| other.as_str() != name);
        if is_left_alone {
            continue;
        }
        let in_diff = affected.iter().find(|one| one.would_replace(plan, found));
        let cause = in_diff.map(|one| one.download).or_else(|| {
            let download = needed_download(plan, failed, found, context)?;
            (has_same_edits(plan, &plans, found) && would_lose_changes(plan, found))
                .then_some(download)
        });
        if let Some(download) = cause {
            let folder = shell_quote(&format!("plans/{name}"));
            let source = Untrusted::value(&download.name);
            let message = format!("{source} cannot be downloaded, so {folder} is left as it is");
            return Err(WorkflowError::new(Code::Error, message)
                .because(sanitize_prose(&download.cause))
                .hint("run this again when the source is available; approvals still count then")
                .hint(format!("or delete {folder}, to plan the change without that source")));
        }
    }
    Ok(())
}

/// A failed download of the plan's target, if that is being planned. A source that fails on both sides
/// is in no diff, but other applications are built with its APIs and values, or declared by it.
fn needed_download<'f>(
    plan: &PlanDocument,
    failed: &'f [FailedDownload],
    found: &EditsToPlan,
    context: &PlanningContext<'_>,
) -> Option<&'f FailedDownload> {
    let (environment, target) = target_of(plan);
    let is_planned = is_selected(context.args, &environment, &target)
        && (context.args.source.files().is_empty() || new_files(plan, found).is_some());
    let folder = &context.trusted.config.target(&environment, &target).ok()?.as_directory()?.path;
    failed.iter().find(|download| is_planned && download.is_needed_by(folder))
}

/// Whether the edits of a plan are current, and its target has got no others since.
fn has_same_edits(plan: &PlanDocument, all: &[(String, Plan)], found: &EditsToPlan) -> bool {
    let sources = &plan.proposal.sources;
    // An application that cannot be built may seem to read files that no target has read so far.
    let others = all.iter().map(|(_, other)| other.document());
    let unread = others.filter(|other| other.effect.target.is_edits());
    let known: BTreeSet<&String> =
        unread.chain([plan]).flat_map(|one| paths_of(&one.proposal.sources)).collect();
    !sources.is_empty()
        && found.changes.have_same_sources(&[plan], sources)
        && paths_of(&found.changes.source_edits_of(&target_of(plan)))
            .all(|path| known.contains(path))
}

/// Whether the new build lacks a change of the plan, or has it otherwise.
fn would_lose_changes(plan: &PlanDocument, found: &EditsToPlan) -> bool {
    let (old, new) = (plan.effect.files(), new_files(plan, found).unwrap_or_default());
    let is_gone = |file: &&FileChange| new.iter().all(|other| other.path != file.path);
    // Such a plan is from an outage itself, and the new one shows more.
    let builds_more = old
        .iter()
        .filter(is_gone)
        .any(|file| mentions(std::slice::from_ref(file), "\nkind: UnknownEffect\n"));
    !builds_more && old.iter().any(|file| !new.contains(file))
}

fn new_files<'f>(plan: &PlanDocument, found: &'f EditsToPlan) -> Option<&'f [FileChange]> {
    let edits = found.targets.iter().find(|edits| edits.name() == target_of(plan))?;
    Some(&edits.files)
}

fn target_of(plan: &PlanDocument) -> TargetName {
    (plan.proposal.environment.clone(), plan.proposal.target.clone())
}

fn affected_by<'f>(download: &'f FailedDownload, found: &'f EditsToPlan) -> Vec<Affected<'f>> {
    let reason = download.reason();
    let built = found.targets.iter().filter(|edits| mentions(&edits.files, &reason));
    let built = built.map(|edits| Affected {
        target: edits.name(),
        paths: paths_of(&edits.sources).collect(),
        download,
    });
    let unbuilt = found.unbuilt.iter().filter(|text| text.reason.contains(&reason));
    let unbuilt = unbuilt.map(|text| Affected {
        target: text.name(),
        paths: text.paths.iter().collect(),
        download,
    });
    built.chain(unbuilt).collect()
}

impl Affected<'_> {
    fn would_replace(&self, plan: &PlanDocument, found: &EditsToPlan) -> bool {
        let PlanDocument { proposal, effect, .. } = plan;
        let reason = self.download.reason();
        if mentions(effect.files(), &reason)
            || effect.target.source_scope() == Some(SourceScope::Unbuilt)
        {
            return false;
        }
        // Once the edits differ, its approvals are void anyway.
        let has_current_edits = found.changes.have_same_sources(&[plan], &proposal.sources);
        if (&proposal.environment, &proposal.target) == (&self.target.0, &self.target.1) {
            return has_current_edits || mentions(effect.files(), &self.download.name);
        }
        // Edits that built the same objects would move from this plan to that of the target.
        effect.target.is_edits()
            && proposal.environment == self.target.0
            && has_current_edits
            && paths_of(&proposal.sources).any(|path| self.paths.contains(path))
    }
}

fn paths_of(sources: &[SourceEdit]) -> impl Iterator<Item = &String> {
    sources.iter().map(|source| &source.path)
}

fn mentions(files: &[FileChange], words: &str) -> bool {
    let mut texts = files.iter().flat_map(|file| [&file.before, &file.after]).flatten();
    texts.any(|text| text.contains(words))
}
