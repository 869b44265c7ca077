//! Creates plans from a proposal or from edited files, then writes, evaluates and shows them.

mod change;
mod cluster;
mod deployment;
mod follow_up;
mod messages;
mod names;
pub mod planner;
mod save;
mod replacements;
mod replan;
mod existing;
pub mod edits;
pub mod input;
mod kustomize;
mod observation;
mod neighbors;
mod other_files;
mod outcome;
mod pull_request;
mod request;
mod schema;
pub mod secret_input;
mod source_text;
mod stacks;
mod statement;
mod target;
pub mod template;
pub(crate) mod undo;
mod unreachable;
pub mod modules;
pub mod write;

use std::path::{Path, PathBuf};

use self::edits::EditsToPlan;
pub(crate) use self::follow_up::plan_follow_up;
use self::input::ReadProposal;
pub(crate) use self::messages::freeze_notice;
pub use self::messages::{no_edits_message, stray_files_message, unchanged_message};
pub use self::modules::saved::plan_saved;
pub(super) use self::observation::observe_and_plan;
use self::observation::observe_with;
pub use self::observation::plan_from_input;
pub use self::outcome::{CreatedPlan, PlanOutcome};
use self::planner::Part;
pub use self::pull_request::{PullRequestOptions, PullRequestOutcome, plan_pull_request};
pub(crate) use self::replacements::plan_with_replacements;
pub use self::request::{AgentRequest, PlanRequest, PlanSource, SetRequest, StackRequest};
use self::save::Saver;
use countersign_change::proposal::Source;
use countersign_change::request::{OTHER_FILES_TARGET, RULES_TARGET};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_gate::policy::live_text::{StorablePlan, withhold_live_text};
use countersign_gate::{OfflineChecks, Refusal, evaluate_policies, freeze, required_quorum};
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::config::Config;
use countersign_project::files::{self, Folder};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use crate::review::unrendered::render_note;
use crate::review::{ReviewContent, review};
use crate::rules::rule_history::rules_before;
use crate::session::keys::{self, Machine};
use crate::targets::reader::{ensure_known_environment, select, selected};
use crate::{Event, Session};

/// The inputs shared by all plans of one command.
pub struct PlanningContext<'a> {
    /// What is asked for.
    pub args: &'a PlanRequest,
    /// The path of the project's folder.
    pub project: PathBuf,
    /// The project's folder, opened.
    pub root: Folder,
    /// The rules that the plans are made under.
    pub trusted: Trusted,
    /// Signs the planner's statement.
    pub planner: Machine,
    /// Earlier proposals for the same change, whose options are kept.
    pub earlier: Vec<Proposal>,
}

/// Completes the request: masks its intent, and looks up what `--again` names. Also returns the
/// earlier proposal, if it is to be planned again.
///
/// # Errors
/// [`WorkflowError`], with what to do next.
pub fn resolve_request(
    planning: &mut PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<(PlanRequest, Option<ReadProposal>), WorkflowError> {
    let PlanningContext { args, trusted, planner, .. } = &*planning;
    let again = if let PlanSource::Again(typed) = &args.source { Some(typed) } else { None };
    let again = again.map(|typed| {
        let most = trusted.config.limits.max_plan_bytes;
        replan::read_proposal(typed, &planner.principal, args.requested_by.as_ref(), most, session)
    });
    let mut again = again.transpose()?;
    // A plan of edits is recreated from the current files.
    let edits = again
        .as_ref()
        .map(|(asked, _)| replan::derived_request(asked, args, planning.sides(), session));
    let mut edits = edits.transpose()?.flatten();
    if let (Some(request), Some((asked, _))) = (&mut edits, &again)
        && matches!(request.source, PlanSource::Edits)
    {
        let files = replan::EditedFiles::read(session)?;
        if request.base.is_none() {
            request.base = files.base_if_committed(trusted)?;
        }
        if asked.tracking.release.is_none() {
            files.ensure_includes(asked, request.base.as_deref())?;
        }
    }
    if edits.is_none()
        && again.as_ref().is_some_and(|(asked, _)| {
            trusted
                .config
                .target(&asked.environment, &asked.target)
                .is_ok_and(|one| one.default_operation().is_none())
        })
        && args.base.is_some()
    {
        return Err(WorkflowError::new(
            Code::Usage,
            "--base applies only to plans of edited files",
        )
        .hint("leave it out"));
    }
    if let (Some((asked, _)), Some(name)) = (&mut again, &args.name) {
        asked.name.clone_from(name);
    }
    let args = edits.as_ref().unwrap_or(args);
    let args =
        PlanRequest { intent: input::masked_intent(args.intent.clone(), session), ..args.clone() };
    planning
        .earlier
        .extend(again.iter().filter(|_| edits.is_some()).map(|(asked, _)| asked.clone()));
    Ok((args, again.map(|(proposal, input)| ReadProposal { proposal, input, written: None })))
}

/// Plans an undo, or the edits in the work tree; `None` if the request has an input to read.
///
/// # Errors
/// [`WorkflowError`], with what to do next.
pub fn plan_without_input(
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Option<PlanOutcome>, WorkflowError> {
    let args = planning.args;
    if let PlanSource::Undo { plan: undone, .. } = &args.source {
        let (plan, notes, input) = undo::plan(undone, planning, session)?;
        let mut done = PlanOutcome::default();
        planning.finish(plan, &notes, input, &mut done, session)?;
        return Ok(Some(done));
    }
    if matches!(args.source, PlanSource::Edits) {
        return planning.plan_edits(session).map(Some);
    }
    Ok(None)
}

/// Plans the edits in the work tree if the input names sources of rendered manifests.
///
/// # Errors
/// [`WorkflowError`], with what to do next.
pub fn plan_rendered_edits(
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Option<PlanOutcome>, WorkflowError> {
    if edits::inputs_are_in_work_tree(planning, session)
        && planning.trusted.config.has_rendered_target()
    {
        // Rendered manifests are changed by editing their sources.
        let found = edits::find(planning, session)?;
        if found.has_rendered_changes(&planning.trusted.config) {
            let done = PlanOutcome::of_edits(session, |done, session| {
                planning.plan_each_target(&found, done, session)
            })?;
            return Ok(Some(done));
        }
    }
    Ok(None)
}

/// The proposal to plan: the earlier one of `--again`, or the one in the input.
///
/// # Errors
/// [`WorkflowError`], with each problem of the input.
pub fn read_proposal(
    again: Option<ReadProposal>,
    sources: Result<Vec<Source>, WorkflowError>,
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<ReadProposal, WorkflowError> {
    let args = planning.args;
    let stack = args.source.stack().map(|stack| {
        match (selected(&planning.trusted.config, None, None).len(), &args.env) {
            // Other environments have a stack of that name, too.
            (0 | 2.., Some(environment)) => format!("{environment}-{stack}"),
            _ => stack.clone(),
        }
    });
    let name = args.name.clone().or_else(|| write::name_for_stack(&planning.root, &stack?));
    match again {
        Some(earlier) => Ok(earlier),
        None => input::read_proposal(sources?, name, planning, session),
    }
}

/// Plans a proposal against its target, then writes the plan.
///
/// # Errors
/// [`WorkflowError`], with what to do next.
pub fn plan_proposal(
    read: ReadProposal,
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<PlanOutcome, WorkflowError> {
    let (plan, notes, input) = plan_from_input(planning, read, session)?;
    planning.ensure_will_apply(&plan)?;
    // A manifest that was edited in place already matches the target, so plan the edit instead.
    if plan.is_empty() && edits::inputs_are_in_work_tree(planning, session) {
        let found = edits::find(planning, session)?;
        if !found.targets.is_empty() {
            return PlanOutcome::of_edits(session, |done, session| {
                planning.plan_each_target(&found, done, session)
            });
        }
    }
    let mut done = PlanOutcome::default();
    planning.finish(plan, &notes, input, &mut done, session)?;
    Ok(done)
}

/// Fails if `--env` or `--target` names nothing, which would otherwise look like no change.
fn ensure_known_names(args: &PlanRequest, config: &Config) -> Result<(), WorkflowError> {
    // Rules and other files are planned under names that are no targets of the configuration.
    let target = args
        .target
        .as_ref()
        .filter(|name| ![RULES_TARGET, OTHER_FILES_TARGET].contains(&name.as_str()));
    match (&args.env, target) {
        (env, Some(_)) => select(config, env.as_ref(), target).map(drop),
        (Some(env), None) => ensure_known_environment(config, env),
        (None, None) => Ok(()),
    }
}

impl<'a> PlanningContext<'a> {
    /// Loads the rules and the planner's key.
    pub fn open(args: &'a PlanRequest, session: &mut Session<'_>) -> Result<Self, WorkflowError> {
        if args.sandbox {
            session.enable_sandbox();
        }
        let project = session.project()?;
        let trusted = session.trusted(false)?;
        ensure_known_names(args, &trusted.config)?;
        if let Some(requester) = &args.requested_by {
            statement::ensure_known_requester(requester, &trusted)?;
        }
        let planner = keys::load_machine("planner", "COUNTERSIGN_PLANNER_KEY", &trusted, session)?;
        let root = files::open_folder(&project)?;
        Ok(Self { args, project, root, trusted, planner, earlier: Vec::new() })
    }

    /// Plans what was edited in the work tree.
    pub fn plan_edits(&self, session: &mut Session<'_>) -> Result<PlanOutcome, WorkflowError> {
        PlanOutcome::of_edits(session, |done, session| self.plan_all_edits(done, session))
    }

    fn plan_all_edits(
        &self,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let config = &self.trusted.config;
        let whole = stacks::with_modules(self.args, config);
        let needs_history = whole.is_empty()
            || config.file_backed_targets().next().is_some()
            || self.args.source_only.is_some();
        let found = if needs_history {
            Some(edits::find(self, session)?)
        } else {
            edits::find_if_committed(self, session)?
        };
        let Some(mut found) = found else {
            return self.plan_modules(whole, None, done, session);
        };
        Saver::new(self, &found, None, done).save_all(session)?;
        done.note_unplanned(&found, config)?;
        done.has_exempt = !config.requests.exempt.is_empty();
        // A release is compared as a whole, so it needs no edit.
        if done.plans.is_empty()
            && done.unchanged.is_empty()
            && (self.args.base.is_none() || !self.earlier.is_empty())
        {
            found.targets = edits::unedited_releases(self);
            self.plan_each_target(&found, done, session)?;
        }
        Ok(())
    }

    /// Creates one plan per edited target.
    fn plan_each_target(
        &self,
        found: &EditsToPlan,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        Saver::new(self, found, None, done).save(&found.targets, &found.unbuilt, session)?;
        done.note_unplanned(found, &self.trusted.config)
    }

    /// Whether a request needs this plan for its edits, even if the cluster has them already.
    fn covers_edits(&self, plan: &Plan, part: Part<'_>) -> bool {
        self.args.base.is_some()
            && matches!(part, Part::Edits(edits) if !edits.files.is_empty())
            && self.cluster_of(&plan.document().proposal).is_some()
    }

    /// Writes the plan and adds it to `done`, unless it has no effect.
    pub fn finish(
        &self,
        plan: Plan,
        notes: &[String],
        input: Digest,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        // In a request, the plan of a module also binds its code, even if no resource changes.
        let binds_code = self.args.base.is_some() && stacks::binds_code(plan.document());
        if !plan.is_empty() || binds_code || self.changes_record(&plan, session) {
            return self.write_and_evaluate(plan, notes, input, done, session);
        }
        self.check_locked(&plan, session)?;
        let target = plan.document().proposal.target.clone();
        session.notify(Event::Unchanged(&target));
        done.unchanged.push(target);
        Ok(())
    }

    fn check_locked(&self, plan: &Plan, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        if self.args.locked {
            let shown = display_path(&self.project, plan, session);
            write::check_locked(&self.root, &shown, plan)?;
            session.note(&format!("{shown}/plan.json is up to date."));
        }
        Ok(())
    }

    /// Writes the plan (or compares it, with `--locked`), and adds it to `done`.
    fn write_and_evaluate(
        &self,
        plan: Plan,
        notes: &[String],
        input: Digest,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let Self { args, project, root, trusted, .. } = self;
        let storable = withhold_live_text(plan, trusted, &session.program);
        let storable = storable.map_err(WorkflowError::general)?;
        let plan = &storable.plan;
        let shown = display_path(project, plan, session);
        self.check_locked(plan, session)?;
        let pinned = self.pin_state(plan.document(), session)?;
        if !args.locked {
            let envelope = self.sign_statement(plan, input, session)?;
            let written = write::write(root, &shown, plan, &envelope)?;
            session.note(&written);
        }
        self.evaluate(storable, &[notes, pinned.as_slice()].concat(), !args.locked, done, session)
    }

    /// Adds a plan that is in its folder to `done`, with its verdict. `written` is false if it was there.
    fn evaluate(
        &self,
        StorablePlan { plan, verdict }: StorablePlan,
        notes: &[String],
        written: bool,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let Self { args, project, root, trusted, .. } = self;
        let shown = display_path(project, &plan, session);
        session.progress("evaluating policies");
        let verdict =
            verdict.unwrap_or_else(|| evaluate_policies(&session.program, trusted, &plan));
        let verdict = verdict.map_err(|error| {
            WorkflowError::from(error)
                .because(format!(
                    "{shown}/plan.json is written, but without a verdict nobody can approve it"
                ))
                .hint("fix the policies, then `countersign policy check` the plan")
        })?;
        let signed = write::has_decisions(root, &plan).then(|| examine(project, &plan, session));
        let mut quorum_fault = None;
        let (verdict, quorum) = match signed {
            Some(Some(examined)) => {
                (examined.verdict().cloned().unwrap_or(verdict), examined.quorum().cloned())
            }
            None if args.detail.is_some() => {
                match required_quorum(&plan, &rules_before(plan.bytes(), trusted), &verdict) {
                    Ok(quorum) => (verdict, Some(quorum)),
                    Err(error) => {
                        quorum_fault = Some(Refusal::Quorum(Box::new(error)));
                        (verdict, None)
                    }
                }
            }
            Some(None) | None => (verdict, None),
        };
        let mut notes = notes.to_vec();
        notes.extend(render_note(plan.document(), session));
        let frozen = freeze::refusal(&plan, None, &trusted.config, session.now(), || None);
        notes.extend(frozen.as_ref().map(freeze_notice));
        notes.extend(quorum_fault.as_ref().map(crate::review::view::unapprovable_note));
        let has_next_step = quorum_fault.is_none();
        done.plans.push(CreatedPlan {
            place: shown,
            plan,
            written,
            verdict,
            quorum,
            notes,
            has_next_step,
        });
        Ok(())
    }
}

/// Counts the signatures that a plan has kept. `status` says why, if they cannot be counted.
fn examine(project: &Path, plan: &Plan, session: &mut Session<'_>) -> Option<Box<OfflineChecks>> {
    let folder = project.join("plans").join(plan.document().proposal.name.as_str());
    match review(&[folder], session).ok()?.pop()?.content {
        ReviewContent::Examined(examined) => Some(examined),
        ReviewContent::PlanOnly(..) => None,
    }
}

/// The plan's folder, relative to the working directory.
fn display_path(project: &Path, plan: &Plan, session: &Session<'_>) -> String {
    let below = &session.directory;
    let depth = below.strip_prefix(project).map_or(0, |rest| rest.components().count());
    format!("{}plans/{}", "../".repeat(depth), plan.document().proposal.name)
}
