//! `plan` without `-f`: the edits of the work tree are the proposal, one plan for each target.

use std::collections::BTreeSet;
use std::path::PathBuf;

use countersign_change::request::{
    ChangeSet, OTHER_FILES_TARGET, ProposalMetadata, TargetEdits, TargetName, TextChange, WorkTree,
    object_proposal, protected_tip, removed_plans, taken_names,
};
use countersign_core::document::ids::{Digest, Label};
use countersign_gate::observe::{self, PlanError, Preview};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::object::display_id;
use countersign_plan::Plan;
use countersign_project::config::{Config, Target, TargetPath};
use countersign_project::files;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::sanitize_prose;

use super::planner::{Planner, Surroundings};
use super::replacements::plan_with_replacements;
use super::{PlanRequest, PlanningContext};
use crate::Session;
use crate::session::{builds, checkout};
use crate::targets::connect::{self, ConnectOptions};

/// How many failed applications, or copies of objects, are explained for one target.
const MAX_NOTES: usize = 10;
/// How much of a plan's name its branch may take.
const MAX_BRANCH_LEN: usize = 50;

/// The edits in the work tree, with the information needed to name their plans.
pub struct EditsToPlan {
    /// The checkout that has them.
    pub tree: WorkTree,
    /// All that the work tree changes.
    pub changes: ChangeSet,
    /// The edits of the selected folders and clusters.
    pub targets: Vec<TargetEdits>,
    /// Edits to the selected targets that cannot be built.
    pub unbuilt: Vec<TextChange>,
    /// For each selected environment, the edits that it signs without a target.
    pub other_files: Vec<TextChange>,
    /// Whether those were asked for, so that there are no others.
    pub(super) has_all_other_files: bool,
    /// Whether all plans go into a `change.json`.
    pub(super) makes_change: bool,
    /// The branch name as a label; `None` with a detached HEAD.
    pub(super) name: Option<Label>,
    /// Names of merged plans.
    pub taken: BTreeSet<String>,
}

/// Finds the edits in the work tree, limited to the files in `args` if there are any.
pub fn find(
    context: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<EditsToPlan, WorkflowError> {
    let PlanningContext { args, trusted, .. } = context;
    let config = &trusted.config;
    session.progress("comparing the files with what is committed");
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let base = tree.base(args.base.as_deref())?;
    let mut changes =
        ChangeSet::between(&tree, &base, &checkout::snapshot(&tree, session)?, trusted)?;

    let wanted = |(environment, target): &TargetName| is_selected(args, environment, target);
    let is_whole_change = args.source.files().is_empty()
        && args.target.as_ref().is_none_or(|name| name.as_str() == OTHER_FILES_TARGET);
    let has_all_other_files = config.sign_sources && is_whole_change;
    // That no target reads a file is known only once all of them are built.
    let is_needed = |name: &TargetName| has_all_other_files || wanted(name);
    let mut failed_downloads = Vec::new();
    if changes.not_built.iter().any(is_needed) {
        let builds = builds::builds(config, session)?;
        changes.build(&tree, &builds, trusted, &is_needed)?;
        failed_downloads = builds.failed_downloads();
    }
    if is_whole_change && changes.not_built.is_empty() {
        changes.build_new_entry_points(&tree, &*builds::builds(config, session)?, trusted)?;
    }
    if let Some(notice) = changes.new_entry_points_notice(config) {
        session.note(&sanitize_prose(&notice));
    }
    let of_targets = changes.built.iter().filter(|(name, _)| wanted(name)).map(|(_, built)| built);
    for built in of_targets.chain(changes.new_entry_points.iter().map(|new| &new.built)) {
        built.notes.iter().take(MAX_NOTES).for_each(|note| session.note(&sanitize_prose(note)));
    }

    let mut unbuilt = changes.texts.clone();
    unbuilt.retain(|text| changes.built.contains_key(&text.name()) && wanted(&text.name()));
    let mut other_files =
        if has_all_other_files { changes.other_files(config) } else { Vec::new() };
    other_files.retain(|text| args.env.as_ref().is_none_or(|wanted| *wanted == text.environment));
    let mut found = EditsToPlan {
        targets: changes.edits(config, &wanted)?,
        unbuilt,
        other_files,
        has_all_other_files,
        makes_change: false,
        name: tree.branch()?.and_then(|branch| distinct_label(&branch, &tree)),
        taken: taken_names(&tree, args.base.as_deref())?,
        changes,
        tree,
    };
    // Under its old name, the same change would be the very plan that was applied.
    if config.sign_sources {
        let tip = match &args.base {
            Some(name) => found.tree.repository().resolve_revision(name)?,
            None => protected_tip(&found.tree)?,
        };
        let removed = removed_plans(&found.tree, tip.as_ref().unwrap_or(&base))?;
        found.taken.extend(removed.into_iter().map(|plan| plan.name));
    }
    found.makes_change = is_whole_change && context.makes_change(&found)?;
    if !args.source.files().is_empty() {
        let named: Vec<PathBuf> =
            args.source.files().iter().map(|typed| session.path(typed)).collect();
        found.retain_named(&named, context);
    }
    super::unreachable::protect_built_plans(&found, &failed_downloads, context, session)?;
    Ok(found)
}

/// Like [`find`]; `None` if there is no commit to compare with. Root modules are planned all the same.
pub(super) fn find_if_committed(
    context: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Option<EditsToPlan>, WorkflowError> {
    if files::git_work_tree_above(&context.project).is_ok_and(|found| found.is_none()) {
        return Ok(None);
    }
    let head = checkout::open(checkout::LOCAL_TIMEOUT, session)?.repository().head()?;
    head.map(|_| find(context, session)).transpose()
}

/// The selected Helm releases, as if they were edited.
pub(super) fn unedited_releases(context: &PlanningContext<'_>) -> Vec<TargetEdits> {
    let releases = context.trusted.config.all_targets().filter(|(environment, name, target)| {
        target.is_release() && is_selected(context.args, environment, name)
    });
    releases
        .map(|(environment, name, _)| TargetEdits::none((environment.clone(), name.clone())))
        .collect()
}

/// Whether the target matches `--env` and `--target`.
pub(super) fn is_selected(args: &PlanRequest, environment: &Label, target: &Label) -> bool {
    args.env.as_ref().is_none_or(|wanted| wanted == environment)
        && args.target.as_ref().is_none_or(|wanted| wanted == target)
}

/// Makes the plan of edited files of a folder. A built one is built from the work tree.
pub(super) fn plan_folder_edits(
    proposal: Proposal,
    edits: Vec<FileChange>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Plan, WorkflowError> {
    let project = session.project()?;
    let target =
        connect::open_target(&proposal, ConnectOptions::default(), (&project, trusted), session)?;
    Ok(plan_observed_edits(proposal, edits, &*target, trusted)?.0)
}

/// Makes the plan of edited files among the others that `target` has.
/// Also returns notes for the review.
pub(super) fn plan_observed_edits(
    proposal: Proposal,
    edits: Vec<FileChange>,
    target: &dyn Preview,
    trusted: &Trusted,
) -> Result<(Plan, Vec<String>), WorkflowError> {
    let observed = target.observe_edits(trusted.bundle.with_risk_rules(proposal), edits)?;
    let mut notes = Vec::new();
    for (id, file) in observed.other_objects.copies.iter().take(MAX_NOTES) {
        notes.push(format!(
            "{} is also defined in {file}, which does not change. That copy may be deployed instead.",
            display_id(id)
        ));
    }
    match observe::plan_from_observed(observed, target) {
        Ok(plan) => Ok((plan, notes)),
        Err(PlanError::Observe(error)) => Err(error.into()),
        Err(PlanError::Make(error)) => Err(WorkflowError::general(error)),
    }
}

impl EditsToPlan {
    /// Keeps the plain files below the `named` paths, and the built targets that read any of them.
    fn retain_named(&mut self, named: &[PathBuf], context: &PlanningContext<'_>) {
        let Self { tree, changes, targets, unbuilt, .. } = self;
        let reads_named = |name: &TargetName| {
            let reads = changes.built.get(name).and_then(|built| built.reads.as_ref());
            let mut inputs = reads.into_iter().flat_map(|reads| reads.paths());
            inputs.any(|input| {
                let input = tree.top().join(input);
                named.iter().any(|path| path.starts_with(&input) || input.starts_with(path))
            })
        };
        unbuilt.retain(|text| reads_named(&text.name()));
        targets.retain_mut(|edits| {
            let Some(folder) = target_folder(&context.trusted.config, edits) else {
                return reads_named(&edits.name());
            };
            let root = context.project.join(folder.as_str());
            let is_named = |path: PathBuf| named.iter().any(|named| path.starts_with(named));
            edits.files.retain(|file| is_named(root.join(&file.path)));
            edits.sources.retain(|source| is_named(tree.top().join(&source.path)));
            !edits.files.is_empty()
        });
    }

    /// Whether any rendered target changes.
    pub(crate) fn has_rendered_changes(&self, config: &Config) -> bool {
        let target = |one: &TargetEdits| config.target(&one.environment, &one.target).ok();
        !self.unbuilt.is_empty()
            || self.targets.iter().filter_map(target).any(|one| one.render_settings().is_some())
    }

    /// Names the plans after `branch` instead of the current branch.
    pub fn with_branch(self, branch: &str) -> Self {
        Self { name: distinct_label(branch, &self.tree), ..self }
    }

    /// The planner of these edits.
    pub fn planner<'p>(&'p self, context: &'p PlanningContext<'p>) -> Planner<'p> {
        let surroundings = Surroundings::Project(context);
        let in_change = self.makes_change.then_some(&self.changes);
        Planner { rules: &context.trusted, after: &self.changes.after, in_change, surroundings }
    }
}

/// Plans the edits of a cluster's `source`.
pub(super) fn plan_objects(
    names: ProposalMetadata,
    files: &[FileChange],
    context: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Option<(Plan, Vec<String>)>, WorkflowError> {
    let config = &context.trusted.config;
    let target = config.target(&names.environment, &names.target).ok();
    if target.is_some_and(Target::is_release) {
        return context.plan_release(names, files, session);
    }
    let namespace =
        context.args.namespace.as_ref().or_else(|| target?.as_cluster()?.default_namespace());
    let mut asked = object_proposal(names, files, namespace, &config.limits)?;
    context.add_options(&mut asked);
    let observe = |proposal| context.observe_or_forget(proposal, (namespace, true), session);
    plan_with_replacements(asked, &context.trusted.config, observe).map(Some)
}

/// Shortens a name so that it is a label even with a number. A digest keeps names distinct.
pub(super) fn shorten(name: &str) -> String {
    const MAX_LEN: usize = 59;
    if name.len() <= MAX_LEN {
        return name.to_owned();
    }
    let digest = Digest::of(name.as_bytes()).to_string();
    let parts = [name.get(..31), name.get(name.len() - 20..), digest.get(..6)];
    parts.map(|part| part.unwrap_or_default().trim_matches('-')).join("-")
}

/// The project folder of the edited target.
pub(crate) fn target_folder<'c>(config: &'c Config, edits: &TargetEdits) -> Option<&'c TargetPath> {
    config.target(&edits.environment, &edits.target).ok()?.folder()
}

/// Converts a branch name to a plan name: `feature/Scale_Web` becomes `feature-scale-web`. If letters
/// are lost, a digest stands for them.
pub fn branch_label(branch: &str) -> Option<Label> {
    let plain = plain_name(branch);
    if plain.len() <= MAX_BRANCH_LEN && branch.is_ascii() {
        plain.parse().ok()
    } else {
        with_digest(&plain, branch, MAX_BRANCH_LEN).parse().ok()
    }
}

/// Like [`branch_label`], but not the name that the plans of another branch of `origin` get.
pub(super) fn distinct_label(branch: &str, tree: &WorkTree) -> Option<Label> {
    let label = branch_label(branch)?;
    let others = tree.repository().fetched_branches().unwrap_or_default();
    if others.iter().any(|other| other != branch && branch_label(other).as_ref() == Some(&label)) {
        return with_digest(label.as_str(), branch, MAX_BRANCH_LEN).parse().ok();
    }
    Some(label)
}

fn plain_name(branch: &str) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    branch.chars().map(plain).collect::<String>().trim_matches('-').to_owned()
}

/// The beginning of `name` and a digest of `whole`, in at most `max_len` characters.
pub(super) fn with_digest(name: &str, whole: &str, max_len: usize) -> String {
    let end = format!("-{:.6}", Digest::of(whole.as_bytes()).to_string());
    let start: String = name.chars().take(max_len.saturating_sub(end.len())).collect();
    format!("{}{end}", start.trim_end_matches('-')).trim_start_matches('-').to_owned()
}

/// Whether all `-f` inputs are in the project's work tree, so they may be edited in place.
pub fn inputs_are_in_work_tree(context: &PlanningContext<'_>, session: &Session<'_>) -> bool {
    let args = context.args;
    let inside = |typed: &PathBuf| session.path(typed).starts_with(&context.project);
    matches!(args.source, super::PlanSource::Input { .. })
        && args.source.files().iter().all(|typed| typed.as_os_str() != "-" && inside(typed))
        && files::git_work_tree_above(&context.project).is_ok_and(|found| found.is_some())
}

#[cfg(test)]
mod tests {
    use super::branch_label;

    #[test]
    fn a_branch_names_its_plan() {
        for (branch, name) in [
            ("more-web", Some("more-web")),
            ("feature/Scale_Web", Some("feature-scale-web")),
            ("dependabot/docker/nginx-1.27", Some("dependabot-docker-nginx-1-27")),
            ("-_-", None),
        ] {
            let found = branch_label(branch);
            assert_eq!(found.as_ref().map(|label| label.as_str()), name, "{branch}");
        }
        assert_eq!(branch_label(&"x".repeat(80)).unwrap().as_str().len(), 50);
    }

    #[test]
    fn branches_that_differ_only_in_lost_letters_name_different_plans() {
        let long = "renovate/registry.example-platform-engineering-images-shop";
        assert_ne!(branch_label(&format!("{long}-web")), branch_label(&format!("{long}-api")));
        assert_ne!(branch_label("修复/web"), branch_label("更新/web"));
        assert!(branch_label("修复").is_some());
    }
}
