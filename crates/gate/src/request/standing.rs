//! Plans the edits that a merge brings without a plan, and asks for a standing approval or `sign-from`.
//! The plans stay in memory, so this needs no key and adds no commit.

use std::collections::BTreeSet;

use countersign_change::request::{
    ChangeSet, FileObstacle, ObstacleCause, ProposalMetadata, ReadState, SourceChange, TargetEdits,
    TargetName, changes_nothing, owners,
};
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_ledger::Ledger;
use countersign_manifest::document::basis::{Basis, PushRange};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::Outcome;
use countersign_manifest::object::display_id;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::config::{Config, Target};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::check::{CheckInputs, Stage};
use super::examine::ExaminedPlan;
use super::surroundings::Surroundings;
use super::{own_effects, replacements, second_definition};
use crate::standing::{FOLDER, Standing, StandingError, StandingFolder, TERMS_FILE};
use crate::unsigned::NeedsSignature;
use crate::{
    OfflineChecks, PastInputs, Refusal, Submission, VerifyInputs, verify_offline, verify_past,
};

/// The names of the plans that the check makes itself begin with one of these.
const UNSIGNED_PREFIX: &str = "merge-";
const STANDING_PREFIX: &str = "standing-";

/// Whether a plan of this name may have been made by the check, so that only a ledger has it.
pub fn is_name_of_automatic_plan(name: &str) -> bool {
    name.starts_with(UNSIGNED_PREFIX) || name.starts_with(STANDING_PREFIX)
}

/// Whether the ledgers of the targets have a say.
#[derive(Clone, Copy)]
pub(super) enum Ledgers {
    /// They tell whether an earlier job has applied the merge.
    Asked,
    /// The publisher does not believe them.
    Ignored,
}

/// Why edits pass neither under a standing approval nor under `sign-from`.
#[derive(Clone, Debug, Default)]
pub struct NotStanding {
    /// Untrusted lines, for each target.
    pub reasons: Vec<String>,
    /// The first of them that the plans do not show.
    pub obstacle: Option<FileObstacle>,
}

impl From<Vec<String>> for NotStanding {
    fn from(reasons: Vec<String>) -> Self {
        Self { reasons, obstacle: None }
    }
}

impl NotStanding {
    fn add(&mut self, (environment, target): &TargetName, error: &WorkflowError) {
        self.reasons.push(format!("{environment}/{target}: {}", error.message()));
        self.reasons.extend(error.causes().iter().map(|cause| format!("  {cause}")));
    }

    fn add_need(&mut self, target: &TargetName, need: NeedsSignature) {
        self.add(target, &Refusal::NotUnsigned(need.to_string()).to_error(""));
        if let NeedsSignature::File(obstacle) = need {
            self.obstacle.get_or_insert(obstacle);
        }
    }
}

/// Adds a plan for each target whose unplanned edits have a standing approval. Returns why the others
/// have none.
pub(super) fn cover(
    changes: &ChangeSet,
    plans: &mut Vec<ExaminedPlan>,
    inputs: CheckInputs<'_>,
    ledgers: Ledgers,
    surroundings: &mut dyn Surroundings,
) -> Result<NotStanding, WorkflowError> {
    let trusted = inputs.trusted;
    let open = |folder| Standing::open(folder, trusted, surroundings.now()).ok();
    let all: Vec<Standing> = trusted.standing.iter().filter_map(open).collect();
    let merge = PushRange { base: changes.before.to_string(), commit: changes.after.to_string() };
    let brought: Vec<_> = plans.iter().filter_map(|one| Some(one.plan()?.document())).collect();
    let mut made = Vec::new();
    let mut refused = NotStanding::default();
    for (environment, name, target) in trusted.config.all_targets() {
        let own: Vec<&Standing> =
            all.iter().filter(|standing| standing.terms.environment == *environment).collect();
        if own.is_empty() && trusted.config.sign_from(environment).is_none() {
            continue;
        }
        let name = (environment.clone(), name.clone());
        let Some(mut edits) = unplanned_edits(changes, &name, &brought, &trusted.config) else {
            continue;
        };
        if let Some(path) = find_command_input(changes, &name, &trusted.config) {
            refused.add_need(&name, NeedsSignature::of_file(path, ObstacleCause::CommandInput));
            continue;
        }
        // A plain target may deploy such a file too, and has no plan that would show the effect.
        let mut paths = changes.sources_of(&name).map(|source| &source.change.path);
        if let Some(path) = paths.find(|path| changes.signed_as_sources.contains(*path)) {
            refused.add_need(&name, NeedsSignature::of_file(path, ObstacleCause::NotRendered));
            continue;
        }
        let sources = unplanned_sources(changes, &name, &brought);
        edits.sources = sources.iter().map(|source| source.edit(1)).collect();
        let ledger = match ledgers {
            Ledgers::Asked => Some(surroundings.ledger(Some(name.clone()))?),
            Ledgers::Ignored => None,
        };
        let unplanned = Unplanned {
            changes,
            target,
            edits,
            sources,
            merge: &merge,
            own,
            inputs,
            ledger: ledger.as_deref(),
        };
        match unplanned.check(surroundings) {
            // The request's own plan of that name would be taken for this one.
            Ok(Ok(plan)) if changes.plans.contains(plan.name()) => {}
            Ok(Ok(plan)) => made.push(plan),
            Ok(Err(need)) => refused.add_need(&name, need),
            Err(error) => refused.add(&name, &error),
        }
    }
    plans.extend(made);
    Ok(refused)
}

/// A changed file of a target that a command reads, be it the target's own or another's. It may be
/// code, and after the merge nobody runs the command to see what it does.
fn find_command_input<'c>(
    changes: &'c ChangeSet,
    name: &TargetName,
    config: &Config,
) -> Option<&'c String> {
    let has_command = |(environment, target): &TargetName| {
        config.target(environment, target).is_ok_and(|target| target.render_command().is_some())
    };
    let input = changes.sources.values().find(|source| {
        (source.readers.contains(name) || source.folders.contains(&name.0))
            && source.readers.iter().any(has_command)
    });
    input.map(|source| &source.change.path)
}

/// The edits of a target that none of the request's plans is about. Only those can have a standing
/// approval, so that it never overrides what people have rejected or are still reading.
fn unplanned_edits(
    changes: &ChangeSet,
    name: &TargetName,
    brought: &[&PlanDocument],
    config: &Config,
) -> Option<TargetEdits> {
    let target = config.target(&name.0, &name.1).ok()?;
    let mut edits = changes.edits(config, &|other| other == name).ok()?.pop()?;
    if config.requests.exempt_class_none {
        edits.files.retain(|file| !changes_nothing(file));
    }
    if let Some(folder) = target.folder() {
        let is_shared =
            |path: &str| owners(config, &format!("{}{path}", folder.prefix())).len() > 1;
        // The plan of a cluster stands for all its files, also for those that it shares.
        if target.as_directory().is_none() && edits.files.iter().any(|file| is_shared(&file.path)) {
            return None;
        }
        edits.files.retain(|file| !is_shared(&file.path));
    }
    for PlanDocument { proposal, effect, .. } in brought {
        if (&proposal.environment, &proposal.target) == (&name.0, &name.1) {
            // Only a folder can have several plans.
            effect.target.folder()?;
            let planned: BTreeSet<&String> = effect.files().iter().map(|file| &file.path).collect();
            edits.files.retain(|file| !planned.contains(&file.path));
        }
    }
    (!edits.files.is_empty()).then_some(edits)
}

/// What is left of the target's changed sources after the diffs of the request's plans. In a merge
/// queue, a bot's edit and an approved one can be in the same file.
fn unplanned_sources(
    changes: &ChangeSet,
    name: &TargetName,
    brought: &[&PlanDocument],
) -> Vec<SourceChange> {
    let mut own = brought.iter().filter(|plan| plan.proposal.environment == name.0);
    let planned: Vec<_> = own.clone().flat_map(|plan| &plan.proposal.sources).collect();
    let left = changes.sources_of(name).filter_map(|source| {
        let mut edits = planned.clone();
        edits.retain(|edit| edit.path == source.change.path);
        source.change.remainder_after(&edits)
    });
    let left = Vec::from_iter(left);
    // The plans of other targets have all the diffs. This target's plan must still show what causes it.
    if left.is_empty() && own.all(|plan| plan.proposal.target != name.1) {
        return changes.sources_of(name).map(|source| source.change.clone()).collect();
    }
    left
}

/// The edits of one target, and the standing approvals of its environment.
struct Unplanned<'a> {
    changes: &'a ChangeSet,
    target: &'a Target,
    edits: TargetEdits,
    sources: Vec<SourceChange>,
    merge: &'a PushRange,
    own: Vec<&'a Standing>,
    inputs: CheckInputs<'a>,
    ledger: Option<&'a Ledger>,
}

impl Unplanned<'_> {
    fn check(
        &self,
        surroundings: &mut dyn Surroundings,
    ) -> Result<Result<ExaminedPlan, NeedsSignature>, WorkflowError> {
        // Once a merge is applied, a cluster would give another plan: at worst one that takes it back.
        let earlier = if self.inputs.stage == Stage::Merged { self.stored_plan()? } else { None };
        let plan = earlier.map_or_else(|| self.plan(surroundings), Ok)?;
        // Signed terms come first, because the verifier can prove them.
        if !self.own.is_empty() {
            let standing = self.check_standing(plan.clone(), surroundings);
            if standing.is_ok() || !self.has_sign_from() {
                return standing.map(Ok);
            }
        }
        if let Err(reason) = self.ensure_may_be_unsigned() {
            return Ok(Err(reason));
        }
        // The gate would advise `--allow-replace`, which the plan for people does not need.
        let changes = &plan.document().effect.changes;
        if let Some(change) = changes.iter().find(|change| !change.replace_paths.is_empty()) {
            return Ok(Err(NeedsSignature::Replaced(display_id(&change.id))));
        }
        let examined =
            self.examine(plan, &Submission::Unsigned(self.merge.clone()), surroundings)?;
        // These build or search, so they come last.
        if self.target.render_settings().is_some()
            && let Some(reason) = own_effects::find_idle_source(
                &self.sources,
                self.changes,
                self.inputs,
                surroundings,
            )?
        {
            return Ok(Err(reason));
        }
        if let Some(plain) = self.target.as_directory().filter(|target| target.render.is_none())
            && let Some(reason) =
                second_definition::find(&self.edits, plain, self.changes, self.inputs.tree)?
        {
            return Ok(Err(reason));
        }
        Ok(Ok(examined))
    }

    fn has_sign_from(&self) -> bool {
        self.inputs.trusted.config.sign_from(&self.edits.environment).is_some()
    }

    /// Every edited file must be understood, and concern only environments that have `sign-from`.
    fn ensure_may_be_unsigned(&self) -> Result<(), NeedsSignature> {
        let config = &self.inputs.trusted.config;
        let states = self.changes.read_states(self.inputs.tree, config);
        for change in self.sources.iter().chain(self.changes.plain_versions_of(&self.edits, config))
        {
            if states.get(&change.path) > Some(&ReadState::Rendered) {
                return Err(NeedsSignature::of_file(&change.path, ObstacleCause::NotRendered));
            }
            let source = self.changes.sources.get(&change.path);
            let mut environments = source.iter().flat_map(|source| &source.environments);
            if let Some(strict) = environments.find(|name| config.sign_from(name).is_none()) {
                return Err(NeedsSignature::NoSetting(strict.clone()));
            }
        }
        if self.target.render_settings().is_none() {
            own_effects::ensure_in_plain_files(&self.edits.files)?;
        }
        Ok(())
    }

    fn check_standing(
        &self,
        plan: Plan,
        surroundings: &mut dyn Surroundings,
    ) -> Result<ExaminedPlan, WorkflowError> {
        if self.has_sign_from() && self.target.as_directory().is_none() {
            self.ensure_edits_covered(surroundings)?;
        }
        let examined =
            self.examine(plan, &Submission::Standing(self.merge.clone()), surroundings)?;
        // This builds once for each replaced value, so it comes last.
        if let Some(checks) = examined.checks().filter(|_| self.inputs.trusted.config.sign_sources)
        {
            self.ensure_sources_allowed(checks)?;
            let Self { changes, edits, sources, inputs, .. } = self;
            replacements::ensure_only_covered_values(
                edits,
                sources,
                changes,
                *inputs,
                surroundings,
            )?;
        }
        Ok(examined)
    }

    fn examine(
        &self,
        plan: Plan,
        submission: &Submission,
        surroundings: &dyn Surroundings,
    ) -> Result<ExaminedPlan, WorkflowError> {
        let (trusted, ledger) = (self.inputs.trusted, self.ledger);
        let name = plan.document().proposal.name.to_string();
        let outcome = ledger.and_then(|ledger| ledger.outcome(plan.digest()));
        let is_merged = self.inputs.stage == Stage::Merged;
        let end = outcome.filter(|end| *end == Outcome::Applied || (is_merged && end.is_final()));
        let attempts = end.and(ledger).map(|ledger| ledger.attempts(plan.digest())).transpose()?;
        let attestations = &Attestations::default();
        let checks = match attempts.unwrap_or_default().pop() {
            // It stays applied after the standing approval has expired.
            Some(attempt) => {
                let (at, spent) = (attempt.started_at, &|_: &_| false);
                let inputs = PastInputs {
                    attestations,
                    trusted,
                    submission,
                    worker: None,
                    accepted: &[],
                    spent,
                    at,
                };
                verify_past(plan, inputs)
            }
            None => verify_offline(VerifyInputs {
                plan: plan.bytes(),
                attestations,
                trusted,
                submission,
                ledger,
                worker: surroundings.worker(),
                now: surroundings.now(),
            })
            .map_err(|refusal| refusal.to_error(&name))?,
        };
        // A freeze stays among the plan's objections. The change needs no people once it has ended.
        if let Some(refusal) = checks.refusals().iter().find(|refusal| !refusal.is_freeze()) {
            return Err(refusal.to_error(&name));
        }
        Ok(ExaminedPlan::made(checks, end))
    }

    /// The verifier would refuse such edits in the end. Asking now gets them a plan that people can sign.
    fn ensure_sources_allowed(&self, checks: &OfflineChecks) -> Result<(), WorkflowError> {
        let Some(Basis::Standing(used)) = checks.basis() else { return Ok(()) };
        let terms = self.own.iter().find(|standing| standing.signed.digest == used.digest);
        let Some(allowed) = terms.and_then(|standing| standing.terms.sources.as_ref()) else {
            return Ok(());
        };
        let plain = self.changes.plain_versions_of(&self.edits, &self.inputs.trusted.config);
        for change in self.sources.iter().chain(plain) {
            let refuse =
                |error| not_standing(vec![format!("auto-approval rule {}: {error}", used.name)]);
            allowed.allow(change).map_err(refuse)?;
        }
        Ok(())
    }

    /// The plan that an earlier job has made for this merge, and begun to apply.
    fn stored_plan(&self) -> Result<Option<Plan>, WorkflowError> {
        let id = self.merge.approval_id(&self.edits.environment, &self.edits.target);
        let Some(ledger) = self.ledger else { return Ok(None) };
        let Some(digest) = ledger.claimed_by(&id)? else { return Ok(None) };
        let stored = ledger.stored_plans(&[digest])?.pop();
        let plan = stored.and_then(|one| Plan::open(one.file_bytes().remove("plan.json")?).ok());
        let missing =
            || format!("this merge is recorded with plan {digest}, which the ledger does not have");
        plan.map(Some).ok_or_else(|| WorkflowError::new(Code::LedgerUnusable, missing()))
    }

    fn plan(&self, surroundings: &mut dyn Surroundings) -> Result<Plan, WorkflowError> {
        if self.target.is_release() {
            return Err(not_standing(vec![NeedsSignature::Release.to_string()]));
        }
        if self.target.as_directory().is_none() && !self.has_sign_from() {
            self.ensure_edits_covered(surroundings)?;
        }
        let TargetEdits { environment, target, sources, .. } = &self.edits;
        let id = self.merge.approval_id(environment, target);
        let names = ProposalMetadata {
            project: self.inputs.trusted.config.name.clone(),
            name: format!(
                "{}{:.12}",
                if self.has_sign_from() { UNSIGNED_PREFIX } else { STANDING_PREFIX },
                id.as_str()
            )
            .parse()
            .map_err(WorkflowError::general)?,
            environment: environment.clone(),
            target: target.clone(),
            planner: countersign_plan::PLANNER_WITHOUT_KEY
                .parse()
                .map_err(WorkflowError::general)?,
            requested_by: None,
            sources: sources.clone(),
        };
        surroundings.plan_edits(names, &self.edits)
    }

    /// A cluster is asked only about edits that are themselves within terms that are in force.
    fn ensure_edits_covered(&self, surroundings: &dyn Surroundings) -> Result<(), WorkflowError> {
        let is_built = self.target.render_settings().is_some();
        let namespace = self.target.as_cluster().and_then(|cluster| cluster.default_namespace());
        let mut reasons = Vec::new();
        for standing in &self.own {
            let in_force = standing.check(self.inputs.trusted, &[], surroundings.now());
            let covered = in_force
                .map_err(|error| error.to_string())
                .and_then(|_| standing.terms.cover_edits(&self.edits.files, is_built, namespace));
            let Err(reason) = covered else { return Ok(()) };
            reasons.push(format!("auto-approval rule {}: {reason}", standing.terms.name));
        }
        Err(not_standing(reasons))
    }
}

pub(super) fn not_standing(reasons: Vec<String>) -> WorkflowError {
    Refusal::NotStanding(reasons).to_error("")
}

/// Those of the `folders` whose terms a change adds or edits.
pub fn proposed(changes: &ChangeSet, mut folders: Vec<StandingFolder>) -> Vec<StandingFolder> {
    folders.retain(|folder| {
        let terms = format!("{}{FOLDER}/{}/{TERMS_FILE}", changes.prefix, folder.name);
        changes.differences.iter().any(|one| one.path == terms && one.after.is_some())
    });
    folders
}

/// The standing approvals that are in force under the rules `before`, and no longer under those `after`.
pub(super) fn ended_by(after: &Trusted, before: &Trusted, now: Instant) -> Vec<String> {
    let holds = |folder: &StandingFolder, rules: &Trusted| {
        Standing::open(folder, rules, now).is_ok_and(|one| one.check(rules, &[], now).is_ok())
    };
    let ended = after.standing.iter().filter(|one| holds(one, before) && !holds(one, after));
    ended.map(|folder| folder.name.clone()).collect()
}

/// A proposed standing approval that would not be in force after the merge.
pub(super) fn find_idle(
    proposed: &[StandingFolder],
    trusted: &Trusted,
    now: Instant,
) -> Option<(String, StandingError)> {
    proposed.iter().find_map(|folder| {
        let standing = Standing::open(folder, trusted, now);
        let error = standing.and_then(|standing| standing.check(trusted, &[], now)).err()?;
        Some((folder.name.clone(), error))
    })
}
