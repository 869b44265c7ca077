//! The one way from a change in Git to its plans. `diff`, `plan`, `ci request` and MCP all call
//! [`Planner::plan`]. They differ only in how they name a plan and what they do with it. The check and
//! the publisher use the same planner for the edits that may pass without people.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_change::request::{
    ChangeSet, ProposalMetadata, TargetEdits, TargetName, TextChange, WorkTree, edit_proposal,
    object_proposal,
};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::SourceEdit;
use countersign_directory::preview::{RenderedDirectory, is_input_file};
use countersign_gate::observe::Preview;
use countersign_gate::policy::live_text::withhold_live_text;
use countersign_manifest::document::effect::{FileChange, SourceScope};
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::proposal::{Intent, Proposal};
use countersign_plan::Plan;
use countersign_project::config::{DirectoryTarget, Edition};
use countersign_project::custody::masked::Masker;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::will_not_apply::Origin;
use countersign_render::{Builds, Manifests};

use super::edits::{plan_folder_edits, plan_objects, plan_observed_edits};
use super::observation::{check_size, observe_and_plan};
use super::replacements::plan_built_with_replacements;
use super::schema::ProposalInput;
use super::{PlanningContext, kustomize, neighbors, schema};
use crate::Session;
use crate::session::builds;
use crate::targets::connect::{self, ConnectOptions};

/// A part of a change that becomes one plan.
#[derive(Clone, Copy, Debug)]
pub enum Part<'c> {
    /// The objects of a folder or a cluster.
    Edits(&'c TargetEdits),
    /// What is approved as source text: rules, a target that cannot be built, or other files.
    Text(&'c TextChange),
}

/// The plan of one part.
#[derive(Debug)]
pub struct Planned {
    /// The plan, which may be empty.
    pub plan: Plan,
    /// What the review says beside the plan.
    pub notes: Vec<String>,
    /// The digest of the edited texts, for the planner's statement.
    pub input: Digest,
    /// Why the plan must not be saved. It can still be shown.
    pub refusal: Option<WorkflowError>,
}

/// Names the plans of a change, and takes each as soon as it is made.
pub trait Recipient {
    /// The names for the plan of a part; `None` if the part needs no new plan.
    ///
    /// # Errors
    /// No name is available.
    fn name(
        &mut self,
        part: Part<'_>,
        session: &mut Session<'_>,
    ) -> Result<Option<ProposalMetadata>, WorkflowError>;

    /// Takes the plan of a part, or the reason why it could not be made. A Helm release that is up to
    /// date has no plan.
    ///
    /// # Errors
    /// An error ends the planning.
    fn receive(
        &mut self,
        part: Part<'_>,
        planned: Result<Option<Planned>, WorkflowError>,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError>;
}

/// Where a planner finds the objects around the edited ones.
#[derive(Clone, Copy)]
pub(crate) enum Surroundings<'s> {
    /// In the folders and clusters of a project, where the plans will be checked again.
    Project(&'s PlanningContext<'s>),
    /// In the same places, for a check. That has none of the options of `plan`.
    Checkout,
    /// In Git alone.
    Git { tree: &'s WorkTree, builds: &'s Builds },
}

/// Plans the parts of one change.
pub struct Planner<'p> {
    pub(crate) rules: &'p Trusted,
    /// The commit or tree with the edits.
    pub(crate) after: &'p ObjectId,
    /// Present if a `change.json` will have the diffs, so that the plans only refer to them.
    pub(crate) in_change: Option<&'p ChangeSet>,
    pub(crate) surroundings: Surroundings<'p>,
}

impl Part<'_> {
    /// The environment and the target.
    pub fn target(self) -> TargetName {
        match self {
            Self::Edits(edits) => edits.name(),
            Self::Text(text) => text.name(),
        }
    }
}

impl Planned {
    /// Checks a plan of edited files against the schemas and the size limit.
    pub(super) fn new(plan: Plan, notes: Vec<String>, input: Digest, rules: &Trusted) -> Self {
        // Later editions leave a mismatch to the policy, whose denial people can accept.
        let checked = match rules.config.edition {
            Edition::First => {
                let edited = ProposalInput::from_edits(&plan, rules);
                schema::check(&plan, Some(&edited), &rules.config.limits)
            }
            Edition::Second => Ok(()),
        };
        let checked = checked.and_then(|()| check_size(&plan, rules));
        Self { plan, notes, input, refusal: checked.err() }
    }

    /// The same plan, if it may be saved.
    ///
    /// # Errors
    /// Its refusal.
    pub fn accepted(mut self) -> Result<Self, WorkflowError> {
        self.refusal.take().map_or(Ok(self), Err)
    }
}

impl Planner<'_> {
    /// Plans the edits of each target, and then each text.
    ///
    /// # Errors
    /// The first error of the recipient.
    pub fn plan(
        &self,
        edits: &[TargetEdits],
        texts: &[TextChange],
        recipient: &mut dyn Recipient,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        for part in edits.iter().map(Part::Edits).chain(texts.iter().map(Part::Text)) {
            let Some(names) = recipient.name(part, session)? else { continue };
            let planned = match part {
                Part::Edits(edits) => self.plan_target(names, edits, session),
                Part::Text(text) => {
                    let mut text = text.clone();
                    text.sources = self.sources_of(part);
                    plan_text(names, &text, self.intent(), self.rules).map(Some)
                }
            };
            recipient.receive(part, planned, session)?;
        }
        Ok(())
    }

    /// Plans edits for an auto-approval rule or `sign-from`. Nobody is there to consent to a replacement.
    pub(crate) fn plan_unattended(
        &self,
        names: ProposalMetadata,
        edits: &TargetEdits,
        session: &mut Session<'_>,
    ) -> Result<Plan, WorkflowError> {
        let (rules, config) = (self.rules, &self.rules.config);
        let target =
            config.target(&edits.environment, &edits.target).map_err(WorkflowError::general)?;
        let Some(settings) = target.as_directory() else {
            let namespace = target.as_cluster().and_then(|cluster| cluster.default_namespace());
            let proposal = object_proposal(names, &edits.files, namespace, &config.limits)?;
            let (plan, _) = observe_and_plan(proposal, namespace, rules, session)?;
            let storable = withhold_live_text(plan, rules, &session.program);
            return Ok(storable.map_err(WorkflowError::general)?.plan);
        };
        let proposal =
            edit_proposal(names, &edits.files, Consent::Refused).map_err(WorkflowError::general)?;
        let files = edits.files.clone();
        let plan = match self.surroundings {
            Surroundings::Git { tree, builds } => {
                let built = self.manifests_in_git(edits, settings, tree, builds)?;
                let limits = &config.limits;
                let objects =
                    RenderedDirectory { built, target: settings, limits, executes: false };
                plan_observed_edits(proposal, files, &objects, rules)?.0
            }
            Surroundings::Project(_) | Surroundings::Checkout => {
                plan_folder_edits(proposal, files, rules, session)?
            }
        };
        schema::record_apply_errors(plan, &edits.origin, Consent::Refused)
    }

    /// The diffs that the plan of a part binds. In a change, it also binds those of its whole texts.
    fn sources_of(&self, part: Part<'_>) -> Vec<SourceEdit> {
        let mut sources = match part {
            Part::Edits(edits) => edits.sources.clone(),
            Part::Text(text) => text.sources.clone(),
        };
        let Some(changes) = self.in_change else { return sources };
        let mut others: BTreeSet<&String> = match part {
            Part::Edits(edits) => {
                let versions = changes.plain_versions_of(edits, &self.rules.config);
                versions.into_iter().map(|change| &change.path).collect()
            }
            Part::Text(text) => text.paths.iter().collect(),
        };
        for edit in &sources {
            others.remove(&edit.path);
        }
        sources.extend(others.into_iter().filter_map(|path| changes.edit_of(path)));
        sources.sort_by(|a, b| a.path.cmp(&b.path));
        sources.into_iter().map(SourceEdit::into_reference).collect()
    }

    fn intent(&self) -> Intent {
        match self.surroundings {
            Surroundings::Project(context) => context.args.intent.clone(),
            Surroundings::Checkout | Surroundings::Git { .. } => Intent::default(),
        }
    }

    fn plan_target(
        &self,
        names: ProposalMetadata,
        edits: &TargetEdits,
        session: &mut Session<'_>,
    ) -> Result<Option<Planned>, WorkflowError> {
        let TargetEdits { environment, target, files, origin, .. } = edits;
        let names = ProposalMetadata { sources: self.sources_of(Part::Edits(edits)), ..names };
        let declared = self.rules.config.target(environment, target).ok();
        match (declared.and_then(|declared| declared.as_directory()), self.surroundings) {
            (Some(folder), Surroundings::Project(context)) => {
                self.plan_in_project(names, edits, folder, context, session).map(Some)
            }
            (Some(folder), Surroundings::Git { builds, .. }) if folder.render.is_some() => {
                let proposal = edit_proposal(names, files, Consent::Refused)
                    .map_err(WorkflowError::general)?;
                self.plan_rendered(proposal, edits, folder, builds).map(Some)
            }
            (Some(folder), Surroundings::Git { tree, .. }) => {
                let manifests = Arc::new(self.read_folder(folder, tree)?);
                plan_in_memory(names, files, origin, manifests, folder, self.rules).map(Some)
            }
            (None, Surroundings::Project(context)) => {
                let Some((plan, notes)) = plan_objects(names, files, context, session)? else {
                    return Ok(None);
                };
                Ok(Some(Planned::new(plan, notes, input_digest(files), self.rules)))
            }
            (_, Surroundings::Checkout) => {
                let plan = self.plan_unattended(names, edits, session)?;
                Ok(Some(Planned::new(plan, Vec::new(), input_digest(files), self.rules)))
            }
            (None, Surroundings::Git { .. }) => Err(WorkflowError::new(
                Code::Error,
                format!("target {target} has no directory of manifests"),
            )),
        }
    }

    fn plan_in_project(
        &self,
        names: ProposalMetadata,
        edits: &TargetEdits,
        folder: &DirectoryTarget,
        context: &PlanningContext<'_>,
        session: &mut Session<'_>,
    ) -> Result<Planned, WorkflowError> {
        let TargetEdits { files, origin, .. } = edits;
        let replace = if context.args.allow_replace { Consent::Allowed } else { Consent::Refused };
        let mut proposal = edit_proposal(names, files, replace).map_err(WorkflowError::general)?;
        proposal.intent = self.intent();
        if folder.render.is_some() {
            let builds = builds::builds(&self.rules.config, session)?;
            return self.plan_rendered(proposal, edits, folder, &builds);
        }
        let target =
            connect::open_target(&proposal, ConnectOptions::default(), context.sides(), session)?;
        let read = kustomize::work_tree_reader(folder, context);
        plan_folder(
            proposal,
            files,
            &Folder { settings: folder, objects: &*target, read: &read, origin },
            self.rules,
        )
    }

    fn plan_rendered(
        &self,
        proposal: Proposal,
        edits: &TargetEdits,
        settings: &DirectoryTarget,
        builds: &Builds,
    ) -> Result<Planned, WorkflowError> {
        let objects =
            neighbors::around_edits(&proposal, edits, settings, self.after, builds, self.rules)?;
        // The output has no kustomizations to read.
        let folder = Folder { settings, objects: &objects, read: &|_| None, origin: &edits.origin };
        plan_folder(proposal, &edits.files, &folder, self.rules)
    }

    fn manifests_in_git(
        &self,
        TargetEdits { environment, target, .. }: &TargetEdits,
        folder: &DirectoryTarget,
        tree: &WorkTree,
        builds: &Builds,
    ) -> Result<Arc<Manifests>, WorkflowError> {
        if folder.render.is_none() {
            return Ok(Arc::new(self.read_folder(folder, tree)?));
        }
        let built = builds.build(&self.rules.config, environment, target, self.after);
        built.map_err(|error| error.of_target(target))
    }

    /// The manifests and kustomizations of a folder that nothing builds, by their paths in it.
    fn read_folder(
        &self,
        folder: &DirectoryTarget,
        tree: &WorkTree,
    ) -> Result<Manifests, WorkflowError> {
        let repository = tree.repository();
        let prefix = format!("{}{}", tree.prefix(), folder.path.prefix());
        let (mut paths, mut ids) = (Vec::new(), Vec::new());
        for entry in repository.tree(self.after, prefix.strip_suffix('/'))? {
            if let Some(path) = entry.path.strip_prefix(&prefix)
                && entry.kind.is_file()
                && is_input_file(folder, path)
            {
                paths.push(path.to_owned());
                ids.push(entry.id);
            }
        }
        let blobs = repository.blobs(&ids, self.rules.config.limits.max_read_bytes())?;
        let texts = blobs.into_iter().map(Option::unwrap_or_default);
        let texts = texts.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let files: BTreeMap<String, String> = paths.into_iter().zip(texts).collect_map();
        Ok(Manifests { files, ..Manifests::default() })
    }
}

/// A folder target with its files after the edits.
struct Folder<'f> {
    settings: &'f DirectoryTarget,
    objects: &'f dyn Preview,
    /// Reads a file by its path in the folder.
    read: &'f dyn Fn(&str) -> Option<Vec<u8>>,
    origin: &'f Origin,
}

/// Plans `edits` among `manifests`, which are those after the edits.
pub(crate) fn plan_in_memory(
    names: ProposalMetadata,
    edits: &[FileChange],
    origin: &Origin,
    manifests: Arc<Manifests>,
    settings: &DirectoryTarget,
    rules: &Trusted,
) -> Result<Planned, WorkflowError> {
    let proposal = edit_proposal(names, edits, Consent::Refused).map_err(WorkflowError::general)?;
    let limits = &rules.config.limits;
    let objects = RenderedDirectory { built: manifests, target: settings, limits, executes: false };
    let read = |path: &str| objects.built.files.get(path).map(|text| text.clone().into_bytes());
    plan_folder(
        proposal,
        edits,
        &Folder { settings, objects: &objects, read: &read, origin },
        rules,
    )
}

fn plan_folder(
    proposal: Proposal,
    edits: &[FileChange],
    folder: &Folder<'_>,
    rules: &Trusted,
) -> Result<Planned, WorkflowError> {
    // Only the author's own consent says that the object will be deleted first.
    let replace = proposal.operations.first().map_or(Consent::Refused, |edit| edit.replace);
    let (plan, notes) =
        plan_built_with_replacements(proposal, &rules.config, folder.origin, |proposal| {
            plan_observed_edits(proposal, edits.to_vec(), folder.objects, rules)
        })?;
    let plan = schema::record_apply_errors(plan, folder.origin, replace)?;
    let mut planned = Planned::new(plan, notes, input_digest(edits), rules);
    if folder.settings.render.is_none() {
        match kustomize::check_lists(edits, folder.settings, folder.read) {
            Ok(notes) => planned.notes.extend(notes),
            Err(refusal) => planned.refusal = Some(refusal),
        }
    }
    Ok(planned)
}

pub(crate) fn plan_text(
    names: ProposalMetadata,
    text: &TextChange,
    intent: Intent,
    rules: &Trusted,
) -> Result<Planned, WorkflowError> {
    let mut text = text.clone();
    text.reason = Masker::with_secrets([]).mask_message(&text.reason).as_str().to_owned();
    let names = ProposalMetadata { sources: text.sources.clone(), ..names };
    let mut proposal =
        edit_proposal(names, &text.files, Consent::Allowed).map_err(WorkflowError::general)?;
    if text.scope == SourceScope::Edits {
        proposal.intent = intent;
    }
    if text.scope != SourceScope::Rules {
        proposal = rules.bundle.with_risk_rules(proposal);
    }
    let plan = Plan::make(text.observe(proposal)).map_err(WorkflowError::general)?;
    let plan = schema::record_apply_errors(plan, &text.origin, Consent::Refused)?;
    let refusal = check_size(&plan, rules).err();
    Ok(Planned { plan, notes: Vec::new(), input: input_digest(&text.files), refusal })
}

/// The digest of the new texts of edited files.
pub(super) fn input_digest(files: &[FileChange]) -> Digest {
    let texts: String = files.iter().filter_map(|file| file.after.as_deref()).collect();
    Digest::of(texts.as_bytes())
}
