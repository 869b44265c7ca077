//! Plans a pull request, with one plan per edited target.

use std::collections::BTreeMap;

use countersign_change::request::{TargetEdits, TargetName, changes_nothing};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_gate::{Author, observe};
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::{Plan, live_text};
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Detail;

use super::edits::{self, EditsToPlan};
use super::{PlanOutcome, PlanRequest, PlanningContext, existing, modules, stray_files_message};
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
}

/// The result of planning a pull request.
#[derive(Debug, Default)]
pub struct PullRequestOutcome {
    /// Names of the plans.
    pub names: Vec<String>,
    /// Names of the plans that were deleted, because they no longer fit.
    pub withdrawn: Vec<String>,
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
    let mut names = Vec::new();
    let config = &planning.trusted.config;
    for target in &found.targets {
        if config.requests.exempt_class_none && target.files.iter().all(changes_nothing) {
            continue;
        }
        if asked.covered.contains(&(target.environment.clone(), target.target.clone())) {
            continue;
        }
        if let Some(kept) = planning.plans_of_edits(target, &found, &valid, session) {
            names.extend(kept);
            continue;
        }
        let Some((plan, notes, input)) = found.plan(target, &planning, session)? else {
            continue;
        };
        if !plan.is_empty() || planning.covers_edits(&plan, target) {
            planning.validate_edits(&plan)?;
            names
                .push(planning.write_unless_present(plan, &notes, input, &found, &valid, session)?);
        }
    }
    let mut texts = planning.unbuilt_texts(&found)?;
    texts.extend(planning.module_texts(&mut modules::targets(args, config), &found, session)?);
    if names.is_empty() && texts.is_empty() && asked.plans_rules {
        texts = planning.rule_texts(&found, session)?;
    }
    texts.retain(|(name, text)| {
        let kept = valid.iter().find(|(_, plan)| text.matches(plan.document()));
        names.push(kept.map_or_else(|| name.to_string(), |(name, _)| name.clone()));
        kept.is_none()
    });
    let mut other_files = Vec::new();
    for text in &found.other_files {
        match found.plans_of_other_files(text, &valid) {
            Some(kept) => names.extend(kept),
            None => other_files.push(text.clone()),
        }
    }
    let other_files = planning.name_other_files(&found, other_files, true)?;
    names.extend(other_files.iter().map(|(name, _)| name.to_string()));
    texts.extend(other_files);
    let withdrawn =
        planning.delete_superseded(&found, &names.iter().cloned().collect(), session)?;
    planning.plan_texts(texts, &mut PlanOutcome::default(), session)?;
    let mut fault = None;
    if asked.may_run {
        session.enable_sandbox();
        let mut proposals = planning.edited_module_proposals(asked.branch, &found, session)?;
        planning.add_module_sources(&mut proposals, &found)?;
        for planned in planning.plan_in_parallel(proposals, session)? {
            // One failure must not block the other plans.
            let made = planned.and_then(|(plan, notes, input)| {
                planning.write_unless_present(plan, &notes, input, &found, &valid, session)
            });
            match made {
                Ok(name) => names.push(name),
                Err(error) => _ = fault.get_or_insert(error),
            }
        }
    }
    Ok(PullRequestOutcome { names, withdrawn, error: fault })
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
            if (&proposal.environment, &proposal.target) != (&edits.environment, &edits.target)
                || effect.target.folder().is_none()
                || !effect.files().iter().all(|file| open.get(&file.path) == Some(&file))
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

    /// Writes a plan unless one of the `valid` ones does the same. Returns the name of the one that counts.
    fn write_unless_present(
        &self,
        plan: Plan,
        notes: &[String],
        input: Digest,
        found: &EditsToPlan,
        valid: &[(String, Plan)],
        session: &mut Session<'_>,
    ) -> Result<String, WorkflowError> {
        let new = &plan.document().proposal;
        let does_the_same = |other: &PlanDocument| {
            let old = &other.proposal;
            other.effect.target.folder().is_none()
                && (&old.environment, &old.target, &old.operations)
                    == (&new.environment, &new.target, &new.operations)
                && old.tracking.forgets == new.tracking.forgets
                && found.changes.have_same_sources(&[other], &new.sources)
                && observe::differences(other, &live_text::as_planned(other, plan.document()))
                    .is_empty()
        };
        if let Some((name, _)) = valid.iter().find(|(_, other)| does_the_same(other.document())) {
            return Ok(name.clone());
        }
        let name = new.name.to_string();
        self.write_and_show(plan, notes, input, &mut PlanOutcome::default(), session)?;
        Ok(name)
    }
}
