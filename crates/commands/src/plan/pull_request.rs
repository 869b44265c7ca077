//! Plans a pull request, with one plan per edited target.

use std::collections::BTreeMap;

use countersign_change::request::{
    ChangeSet, ProposalMetadata, Records, TargetEdits, TargetName, changes_nothing, split_plan_path,
};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_gate::{Author, observe};
use countersign_manifest::document::effect::{FileChange, SourceScope};
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::built::records::binding_files;
use countersign_plan::{Plan, live_text, rebase};
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Detail;
use countersign_verify::records::PLAN_FILE;

use super::edits::{self, EditsToPlan};
use super::planner::{Part, Planned, Recipient};
use super::{PlanOutcome, PlanRequest, PlanningContext, existing, stacks, stray_files_message};
use crate::Session;
use crate::session::keys;
use crate::targets::connect::{self, ConnectOptions};

/// The options for planning a pull request.
#[derive(Clone, Copy, Debug)]
pub struct PullRequestOptions<'r> {
    /// The protected branch.
    pub base: &'r str,
    /// The pull request's branch, which the plans are named after.
    pub branch: &'r str,
    /// Whether a maintainer allowed running its modules and providers.
    pub may_run: bool,
    /// Whether changes of the rules need plans.
    pub plans_rules: bool,
    /// The targets whose edits have a standing approval, and get no plan.
    pub covered: &'r [TargetName],
    /// The records that are in its ref. No author can delete a plan there, so planning does.
    pub in_ref: &'r Records,
}

/// The result of planning a pull request.
#[derive(Debug, Default)]
pub struct PullRequestOutcome {
    /// Names of the plans.
    pub names: Vec<String>,
    /// Names of the plans that were deleted, because they no longer fit.
    pub withdrawn: Vec<String>,
    /// What was planned; `None` if nothing could be.
    pub changes: Option<ChangeSet>,
    /// The first error from planning an allowed module.
    pub error: Option<WorkflowError>,
}

/// Plans the edits of a pull request. Unchanged plans are kept, with their approvals.
pub fn plan_pull_request(
    asked: PullRequestOptions<'_>,
    author: Option<&Author>,
    session: &mut Session<'_>,
) -> Result<PullRequestOutcome, WorkflowError> {
    let (requested_by, named) = match author {
        Some(Author::Person(person)) => (Some(person.clone()), person.to_string()),
        Some(Author::Login(login)) => (None, login.clone()),
        None => (None, String::new()),
    };
    let args = &PlanRequest {
        base: Some(asked.base.to_owned()),
        requested_by,
        request_author: Some(named),
        detail: Some(Detail::Folded),
        ..PlanRequest::default()
    };
    let (project, trusted) = (session.project()?, session.trusted(false)?);
    let planner = keys::load_machine("planner", "COUNTERSIGN_PLANNER_KEY", &trusted, session)?;
    let root = files::open_folder(&project)?;
    let mut planning =
        PlanningContext { args, project, root, trusted, planner, earlier: Vec::new() };
    let found = edits::find(&planning, session)?.with_branch(asked.branch);
    if let Some(strays) = stray_files_message(&found.changes.strays(&planning.trusted.config)) {
        session.note(&strays);
    }
    let valid = existing::valid_plans(&found.taken, &planning, session);
    let proposals = valid.iter().map(|(_, plan)| &plan.document().proposal);
    planning.earlier =
        proposals.filter(|one| planning.cluster_of(one).is_some()).cloned().collect();
    let mut modules = stacks::with_modules(args, &planning.trusted.config);
    let mut texts = found.unbuilt.clone();
    texts.extend(planning.module_texts(&mut modules, &found, session)?);
    let mut updater = Updater {
        asked,
        context: &planning,
        found: &found,
        valid: &valid,
        names: Vec::new(),
        written: PlanOutcome::default(),
    };
    let planner = found.planner(&planning);
    planner.plan(&found.targets, &texts, &mut updater, session)?;
    // A request changes either targets or rules.
    let mut texts = Vec::new();
    if updater.names.is_empty() && asked.plans_rules {
        texts = planning.rule_texts(&found, session)?;
    }
    let (of_change, of_plans) =
        found.split_other_files(|text| found.plans_of_other_files(text, &valid).is_some());
    texts.extend(of_plans);
    planner.plan(&[], &texts, &mut updater, session)?;
    let mut withdrawn =
        planning.delete_superseded(&found, &updater.names.iter().cloned().collect(), session)?;
    let mut fault = None;
    if asked.may_run {
        session.enable_sandbox();
        let mut proposals = planning.edited_module_proposals(asked.branch, &found, session)?;
        planning.add_module_sources(&mut proposals, &found)?;
        for planned in planning.plan_before_merge(proposals, session)? {
            // One failure must not block the other plans.
            let made = planned.and_then(|(plan, notes, input)| {
                updater.write_unless_present(plan, &notes, input, session)
            });
            fault = fault.or(made.err());
        }
    }
    withdrawn.extend(updater.delete_left_over()?);
    let change = planning.update_change(
        &found,
        &updater.names,
        &of_change,
        &mut updater.written,
        session,
    )?;
    updater.names.extend(change.name);
    withdrawn.extend(change.deleted);
    // The review would name directories that nobody has. The check's comment has the review too.
    if !planning.trusted.config.keeps_records_in_refs() {
        updater.written.show(session);
    }
    let names = updater.names;
    Ok(PullRequestOutcome { names, withdrawn, changes: Some(found.changes), error: fault })
}

/// Writes the plans that a pull request lacks.
struct Updater<'u> {
    asked: PullRequestOptions<'u>,
    context: &'u PlanningContext<'u>,
    found: &'u EditsToPlan,
    /// The plans that the pull request has.
    valid: &'u [(String, Plan)],
    /// The plans that were kept or written.
    names: Vec<String>,
    written: PlanOutcome,
}

impl Updater<'_> {
    /// The plans of the pull request that cover a part already; none for a part that needs no plan.
    fn existing_plans(&self, part: Part<'_>, session: &mut Session<'_>) -> Option<Vec<String>> {
        match part {
            Part::Edits(edits) => {
                let is_exempt = self.context.trusted.config.requests.exempt_class_none
                    && edits.files.iter().all(changes_nothing);
                if is_exempt || self.asked.covered.contains(&edits.name()) {
                    return Some(Vec::new());
                }
                self.context.plans_of_edits(edits, self.found, self.valid, session)
            }
            Part::Text(text) if text.scope == SourceScope::Edits => {
                self.found.plans_of_other_files(text, self.valid)
            }
            Part::Text(text) => {
                let fits = |plan: &PlanDocument| {
                    text.matches(plan) && self.found.changes.have_same_sources(&[plan], &[])
                };
                let (name, _) = self.valid.iter().find(|(_, plan)| fits(plan.document()))?;
                Some(vec![name.clone()])
            }
        }
    }

    /// Deletes the plans of the ref that this run has neither kept nor written, and returns their names.
    fn delete_left_over(&self) -> Result<Vec<String>, WorkflowError> {
        let mut deleted = Vec::new();
        let files = self.asked.in_ref.paths().filter_map(|path| split_plan_path(path));
        for (name, _) in files.filter(|(_, file)| *file == PLAN_FILE) {
            // It takes a maintainer to plan a root module again, so its plan stays while the module is edited.
            let is_of_edited_module = self.valid.iter().any(|(valid, plan)| {
                let proposal = &plan.document().proposal;
                let target = (proposal.environment.clone(), proposal.target.clone());
                valid == name
                    && self.found.changes.modules.iter().any(|module| module.text.name() == target)
            });
            if !is_of_edited_module
                && !self.names.iter().any(|kept| kept == name)
                && self.context.root.folder(&format!("plans/{name}")).is_ok()
            {
                self.context.root.folder("plans")?.remove_folder(name)?;
                deleted.push(name.to_owned());
            }
        }
        Ok(deleted)
    }

    /// Writes a plan unless the pull request has one that does the same.
    fn write_unless_present(
        &mut self,
        plan: Plan,
        notes: &[String],
        input: Digest,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let new = &plan.document().proposal;
        let does_the_same = |other: &PlanDocument| {
            let old = &other.proposal;
            other.effect.target.folder().is_none()
                && (&old.environment, &old.target, &old.operations)
                    == (&new.environment, &new.target, &new.operations)
                && old.tracking.forgets == new.tracking.forgets
                && self.found.changes.have_same_sources(&[other], &new.sources)
                && observe::differences(other, &live_text::as_planned(other, plan.document()))
                    .is_empty()
        };
        let present = self.valid.iter().find(|(_, other)| does_the_same(other.document()));
        let name = present.map_or_else(|| new.name.to_string(), |(name, _)| name.clone());
        if present.is_none() {
            self.context.write_and_evaluate(plan, notes, input, &mut self.written, session)?;
        }
        self.names.push(name);
        Ok(())
    }
}

impl Recipient for Updater<'_> {
    fn name(
        &mut self,
        part: Part<'_>,
        session: &mut Session<'_>,
    ) -> Result<Option<ProposalMetadata>, WorkflowError> {
        if let Some(kept) = self.existing_plans(part, session) {
            self.names.extend(kept);
            return Ok(None);
        }
        self.found.metadata_of(part, false, self.context).map(Some)
    }

    fn receive(
        &mut self,
        part: Part<'_>,
        planned: Result<Option<Planned>, WorkflowError>,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let Some(planned) = planned? else { return Ok(()) };
        let Planned { plan, notes, input, .. } = planned.accepted()?;
        let context = self.context;
        if matches!(part, Part::Text(_)) {
            self.names.push(plan.document().proposal.name.to_string());
            context.finish(plan, &notes, input, &mut self.written, session)?;
        } else if !plan.is_empty() || context.covers_edits(&plan, part) {
            self.write_unless_present(plan, &notes, input, session)?;
        }
        Ok(())
    }
}

impl PlanningContext<'_> {
    /// The `valid` plans that are current and together have all edits of a folder, whoever made them
    /// and with whatever options.
    fn plans_of_edits(
        &self,
        edits: &TargetEdits,
        found: &EditsToPlan,
        valid: &[(String, Plan)],
        session: &mut Session<'_>,
    ) -> Option<Vec<String>> {
        let mut open: BTreeMap<&String, _> =
            edits.files.iter().map(|file| (&file.path, file)).collect_map();
        let (mut names, mut kept) = (Vec::new(), Vec::new());
        for (name, plan) in valid {
            let PlanDocument { proposal, effect, .. } = plan.document();
            let is_open = |file: &FileChange| {
                open.get(&file.path).is_some_and(|now| {
                    *now == file
                        || (rebase::may_be_carried_over(plan.document())
                            && rebase::is_same_edit(file, now))
                })
            };
            if (&proposal.environment, &proposal.target) != (&edits.environment, &edits.target)
                || effect.target.folder().is_none()
                || !binding_files(effect).all(is_open)
            {
                continue;
            }
            let live =
                connect::open_target(proposal, ConnectOptions::default(), self.sides(), session)
                    .ok()?;
            if countersign_gate::ensure_no_drift(
                plan.clone(),
                &self.trusted,
                &session.program,
                &*live,
                true,
            )
            .is_ok()
            {
                effect.files().iter().for_each(|file| _ = open.remove(&file.path));
                names.push(name.clone());
                kept.push(plan.document());
            }
        }
        let has_sources = found.changes.have_same_sources(&kept, &edits.sources);
        (open.is_empty() && !names.is_empty() && has_sources).then_some(names)
    }
}
