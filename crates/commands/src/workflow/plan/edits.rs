//! `plan` without `-f`: the edits of the work tree are the proposal, one plan for each target.

use std::collections::BTreeSet;
use std::path::PathBuf;

use countersign_core::document::effect::FileChange;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::operation::Consent;
use countersign_core::document::proposal::Proposal;
use countersign_plan::Plan;

use super::{PlanRequest, PlanningContext, existing, kustomize};
use crate::config::{Config, Target, TargetPath};
use crate::files;
use crate::git::ObjectId;
use crate::observe;
use crate::observe::{PlanError, Preview};
use crate::request::{
    Edits as RequestEdits, ProposalMetadata, TargetEdits, TextChange, WorkTree, edit_proposal,
    object_proposal, taken_names,
};
use crate::workflow::connect::ConnectOptions;
use crate::workflow::rendered::{self, SourceChange};
use crate::workflow::{Session, WorkflowError, checkout, connect};

/// The edits in the work tree, with the information needed to name their plans.
pub struct EditsToPlan {
    /// The edits of each target that has any.
    pub targets: Vec<TargetEdits>,
    /// Edits to targets that cannot be built.
    pub unbuilt: Vec<TextChange>,
    /// Edited files that manifests are built from.
    pub(crate) sources: Vec<FileChange>,
    /// The files and folders that builds of Flux and Argo CD read, from the repository root.
    pub gitops_inputs: BTreeSet<String>,
    /// The work tree that targets were built from, if any is built.
    built_tree: Option<ObjectId>,
    /// Edited manifests that belong to no target.
    pub(crate) strays: Vec<String>,
    /// The branch name as a label; `None` with a detached HEAD.
    name: Option<Label>,
    /// Names of merged plans.
    pub taken: BTreeSet<String>,
}

/// Finds the edits in the work tree, limited to the files in `args` if there are any.
pub fn find(
    context: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<EditsToPlan, WorkflowError> {
    let args = context.args;
    session.progress("comparing the files with what is committed");
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let base = tree.base(args.base.as_deref())?;
    let wanted = |environment: &Label, target: &Label| is_selected(args, environment, target);
    let config = &context.trusted.config;
    let found = tree.edits(&base, config, &wanted)?;
    let RequestEdits { mut targets, mut strays } = found;
    if !args.source.files().is_empty() {
        let named: Vec<PathBuf> =
            args.source.files().iter().map(|typed| session.path(typed)).collect();
        for edits in &mut targets {
            let Some(folder) = target_folder(config, edits) else { continue };
            let root = context.project.join(folder.as_str());
            let is_named =
                |path: &str| named.iter().any(|named| root.join(path).starts_with(named));
            edits.files.retain(|file| is_named(&file.path));
        }
        targets.retain(|edits| !edits.files.is_empty());
    }
    let mut gitops_inputs = BTreeSet::new();
    let found = (&mut targets, &mut strays, &mut gitops_inputs);
    let (mut sources, mut unbuilt, mut built_tree) = Default::default();
    if rendered::targets(config).next().is_some() {
        let change = SourceChange::from_edits(&tree, &base, config, session)?;
        (sources, unbuilt) = add_rendered_changes(&tree, &change, context, found, session)?;
        built_tree = Some(change.after);
    }
    let branch = tree.branch()?;
    let taken = taken_names(&tree, args.base.as_deref())?;
    Ok(EditsToPlan {
        targets,
        unbuilt,
        sources,
        gitops_inputs,
        built_tree,
        strays,
        name: branch.as_deref().and_then(branch_label),
        taken,
    })
}

/// The selected Helm releases, as if they were edited; `None` if there is none.
pub(super) fn unedited_releases(
    context: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Option<EditsToPlan>, WorkflowError> {
    let (args, config) = (context.args, &context.trusted.config);
    let releases = rendered::targets(config)
        .filter(|one| one.is_release(config) && is_selected(args, one.environment, one.name));
    let targets: Vec<_> = releases
        .map(|one| TargetEdits {
            environment: one.environment.clone(),
            target: one.name.clone(),
            files: Vec::new(),
        })
        .collect();
    if targets.is_empty() {
        return Ok(None);
    }
    Ok(Some(EditsToPlan { targets, ..find(context, session)? }))
}

/// Whether the target matches `--env` and `--target`.
fn is_selected(args: &PlanRequest, environment: &Label, target: &Label) -> bool {
    args.env.as_ref().is_none_or(|wanted| wanted == environment)
        && args.target.as_ref().is_none_or(|wanted| wanted == target)
}

/// Adds changes in rendered manifests to `found` and removes their sources from `strays`. Returns
/// the edits to those sources, and the changes that cannot be built.
fn add_rendered_changes(
    tree: &WorkTree,
    change: &SourceChange<'_>,
    context: &PlanningContext<'_>,
    (found, strays, gitops): (&mut Vec<TargetEdits>, &mut Vec<String>, &mut BTreeSet<String>),
    session: &mut Session<'_>,
) -> Result<(Vec<FileChange>, Vec<TextChange>), WorkflowError> {
    let (args, config) = (context.args, &context.trusted.config);
    let mut unbuilt = Vec::new();
    let mut used: Vec<String> = Vec::new();
    let named: Vec<PathBuf> = args.source.files().iter().map(|typed| session.path(typed)).collect();
    for target in
        rendered::targets(config).filter(|one| is_selected(args, one.environment, one.name))
    {
        let Some(sides) = change.render(target, config, session)? else { continue };
        used.extend(sides.sources().filter(|_| sides.unbuilt.is_none()).cloned());
        gitops
            .extend(sides.sources().filter(|_| target.rendering.renderer.is_controller()).cloned());
        let sources: Vec<PathBuf> = sides.sources().map(|path| tree.top().join(path)).collect();
        strays.retain(|path| {
            !sources
                .iter()
                .any(|context| tree.top().join(tree.prefix()).join(path).starts_with(context))
        });
        let meets = |file: &PathBuf| {
            sources.iter().any(|source| file.starts_with(source) || source.starts_with(file))
        };
        unbuilt
            .extend(sides.unbuilt.clone().filter(|_| named.is_empty() || named.iter().any(meets)));
        let files = sides.changes()?;
        // What a chart gives also depends on its cluster.
        let may_change =
            !files.is_empty() || (target.is_release(config) && sides.unbuilt.is_none());
        if may_change && (named.is_empty() || named.iter().any(meets)) {
            let (environment, target) = (target.environment.clone(), target.name.clone());
            found.push(TargetEdits { environment, target, files });
        }
    }
    Ok((change.source_edits(&used)?, unbuilt))
}

impl PlanningContext<'_> {
    /// Makes the plan of edited files of a folder.
    pub(super) fn observe_edits(
        &self,
        proposal: Proposal,
        edits: Vec<FileChange>,
        target: &dyn Preview,
    ) -> Result<Plan, WorkflowError> {
        let observed =
            target.observe_edits(self.trusted.bundle.with_risk_rules(proposal), edits)?;
        observe::plan_from_observed(observed, target).map_err(|error| match error {
            PlanError::Observe(error) => error.into(),
            PlanError::Make(error) => WorkflowError::general(error),
        })
    }
}

impl EditsToPlan {
    /// Whether any rendered target changes.
    pub(crate) fn has_rendered_changes(&self, config: &Config) -> bool {
        let target = |one: &TargetEdits| config.target(&one.environment, &one.target).ok();
        !self.unbuilt.is_empty()
            || self.targets.iter().filter_map(target).any(|one| one.render_settings().is_some())
    }

    /// Names the plans after `branch` instead of the current branch.
    pub fn with_branch(self, branch: &str) -> Self {
        Self { name: branch_label(branch), ..self }
    }

    /// The plan of one target's edits; `None` if its release is up to date.
    pub fn plan(
        &self,
        edits: &TargetEdits,
        context: &PlanningContext<'_>,
        session: &mut Session<'_>,
    ) -> Result<Option<(Plan, Vec<String>, Digest)>, WorkflowError> {
        let (args, config) = (context.args, &context.trusted.config);
        let TargetEdits { environment, target, files } = edits;
        let texts = files.iter().filter_map(|file| file.after.as_deref());
        let input = Digest::of(texts.collect::<String>().as_bytes());
        let replace = if args.allow_replace { Consent::Allowed } else { Consent::Refused };
        let names = context.metadata(self.plan_name(edits, context)?, environment, target);
        let folder = config.target(environment, target).ok().and_then(Target::as_directory);
        let Some(folder) = folder else {
            let planned = plan_objects(names, files, context, session)?;
            return Ok(planned.map(|(plan, notes)| (plan, notes, input)));
        };
        let mut proposal = edit_proposal(names, files, replace).map_err(WorkflowError::general)?;
        proposal.intent = args.intent.clone();
        let purpose = ConnectOptions { tree: self.built_tree.as_ref(), ..Default::default() };
        let target = connect::open_target(&proposal, purpose, context.sides(), session)?;
        let plan = context.observe_edits(proposal, files.clone(), &*target)?;
        let notes = match folder.render {
            None => kustomize::check(files, folder, context)?,
            // Unknown values and other people's charts need not match the schemas.
            Some(renderer) if renderer.is_controller() => {
                let wrong = crate::schema::plan::mismatches(plan.document()).into_iter();
                wrong.map(|(_, problem)| problem.to_string_with_hint()).collect()
            }
            Some(_) => Vec::new(),
        };
        Ok(Some((plan, notes, input)))
    }

    /// Returns `name` or its next available numbered form; `None` if that is not a valid label.
    fn available_name(
        &self,
        name: &str,
        edits: &TargetEdits,
        context: &PlanningContext<'_>,
    ) -> Result<Option<Label>, WorkflowError> {
        let args = context.args;
        // A plan made with `--base` covers all edits, so earlier plans need not be kept.
        let since_commit = args.base.is_none() && args.name.is_none();
        let is_taken = |name: &Label| args.name.is_none() && self.taken.contains(name.as_str());
        let stays = |name: &Label| {
            is_taken(name)
                || super::write::is_protected(context, name)
                || (since_commit && existing::is_still_current(name, edits, context))
        };
        let free = super::write::available_name(&context.root, name, stays);
        if let Some(name) = free.as_ref().filter(|_| since_commit) {
            existing::ensure_no_stacked_edits(name, edits, context)?;
        }
        Ok(free)
    }

    /// Names a plan after the branch, plus the target if the project has several folders.
    pub(super) fn plan_name(
        &self,
        edits: &TargetEdits,
        context: &PlanningContext<'_>,
    ) -> Result<Label, WorkflowError> {
        let args = context.args;
        let folders: Vec<(&Label, &Label)> = context.trusted.config.file_backed_targets().collect();
        let TargetEdits { environment, target, .. } = edits;
        let name = args.name.as_ref().or(self.name.as_ref()).ok_or_else(|| {
            WorkflowError::new(
                Code::Error,
                "HEAD is detached, so the plan cannot be named after a branch",
            )
            .hint("name the plan with --name")
        })?;
        if folders.len() < 2 || (args.name.is_some() && self.targets.len() + self.unbuilt.len() < 2)
        {
            return Ok(self.available_name(name.as_str(), edits, context)?.unwrap_or(name.clone()));
        }
        let alike = folders.iter().filter(|(_, other)| *other == target).count();
        let whole = match alike {
            0 | 1 => format!("{name}-{target}"),
            _ => format!("{name}-{environment}-{target}"),
        };
        self.available_name(&shorten(&whole), edits, context)?.ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("{whole} is too long for the name of a plan"))
                .hint("choose a shorter one with --name")
        })
    }
}

/// Plans the edits of a cluster's `source`.
fn plan_objects(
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
    context.observe_or_forget(asked, (namespace, true), session).map(Some)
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

/// Converts a branch name to a plan name: `feature/Scale_Web` becomes `feature-scale-web`.
pub fn branch_label(branch: &str) -> Option<Label> {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    let text: String = branch.chars().map(plain).collect();
    let text: String = text.trim_matches('-').chars().take(50).collect();
    text.trim_matches('-').parse().ok()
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
}
