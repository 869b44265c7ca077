//! What `plan --saved-plan` and `apply --saved-plan` share. They run in the user's own pipeline, on a
//! pull request's branch, so neither the rules nor the state of its merge come from the checkout.
//!
//! The plan is committed wherever the project keeps its records, because that pipeline looks for it in
//! `plans/`. With records in refs, only its signatures are beside the branch.

use countersign_change::request::{
    Authors, ChangeSet, RecordSet, Records, RequestError, WorkTree, config_at, editors,
    fetch_beside, merge_result, protected_tip, split_plan_path, target_of_plan,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::trust::quorum::Editors;
use countersign_gate::Submission;
use countersign_gate::request::{CheckInputs, RecordPlace, Stage};
use countersign_ledger::EarlyApply;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use super::merged_records;
use crate::Session;
use crate::check::check;
use crate::check::refusal::explain_rejections;
use crate::rules::protected_rules::fetch_tip;
use crate::session::checkout;

/// A checkout, and the protected branch as the remote has it now.
pub(crate) struct RunnerCheckout {
    pub(crate) tree: WorkTree,
    pub(crate) head: ObjectId,
    pub(crate) tip: ObjectId,
}

/// What the pull request of a saved plan adds to its apply.
#[derive(Default)]
pub(crate) struct RunnerSubmission {
    /// How the plan comes before the gate; `None` if it belongs to no pull request.
    pub(crate) submission: Option<Submission>,
    /// The statements about the plan, if they are not all in its directory.
    pub(crate) attestations: Option<Attestations>,
}

impl RunnerCheckout {
    /// Fetches the protected branch. With `--trusted`, the clone's own idea of it may do.
    pub(crate) fn open(session: &Session<'_>) -> Result<Self, WorkflowError> {
        let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
        if tree.repository().is_shallow() {
            return Err(WorkflowError::new(
                Code::Error,
                "--saved-plan needs the history, and this clone is shallow",
            )
            .hint(
                "run `git fetch --unshallow` first; in Actions, check out with `fetch-depth: 0`",
            ));
        }
        let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
        let tip = match fetch_tip(&tree) {
            Ok(tip) => tip,
            Err(_) if session.trusted.is_some() => {
                protected_tip(&tree)?.unwrap_or_else(|| head.clone())
            }
            Err(error) => {
                return Err(WorkflowError::from(error)
                    .because("--saved-plan takes the configuration from the default branch of the remote `origin`")
                    .hint("let this job fetch from it, or name a checkout of that branch with `--trusted DIR`"));
            }
        };
        Ok(Self { tree, head, tip })
    }

    /// Runs `work` under the rules of the protected branch, unless `--trusted` names others.
    pub(crate) fn with_rules<T>(
        &self,
        session: &mut Session<'_>,
        work: impl FnOnce(&mut Session<'_>) -> Result<T, WorkflowError>,
    ) -> Result<T, WorkflowError> {
        if session.trusted.is_some() {
            return work(session);
        }
        let rules = checkout::extract_rules(&self.tree, &self.tip, session)?;
        work(&mut session.with_rules(rules.path()))
    }

    /// How a plan comes before the gate. The people who edited its files cannot approve it, as in the
    /// check of its request. Is `Request` while the protected branch lacks the plan.
    ///
    /// # Errors
    /// The plan is not merged, and could not be.
    pub(crate) fn submission(
        &self,
        plan: &Plan,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<RunnerSubmission, WorkflowError> {
        let (repository, document) = (self.tree.repository(), plan.document());
        let name = document.proposal.name.as_str();
        let uses_refs = trusted.config.keeps_records_in_refs();
        if uses_refs {
            fetch_beside(repository)?;
            merged_records::unpack_unfinished(&self.tree)?;
        }
        let is_input = |path: &str| {
            document.effect.module().is_some_and(|module| {
                let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
                let is_in_module = module.folders.values().any(|own| own == folder);
                module.files.contains_key(path)
                    || (is_in_module && self.tree.is_source(path, &trusted.config))
            }) || document.proposal.sources.iter().any(|source| source.path == path)
        };
        // The plan also applies what was pushed past the check, so those authors count as its editors.
        let with_direct_pushes = |mut all: Editors, before: &ObjectId| {
            for pushed in self.direct_pushes(plan, before, &is_input, trusted)? {
                all.named.extend(editors(&pushed, is_input).named);
            }
            Ok::<_, WorkflowError>(all)
        };
        let path = self.tree.plan_path(name);
        let merges = repository.commits_changing(&self.tip, std::slice::from_ref(&path))?;
        if let Some(merge) = first_with(&self.tree, merges, &path, plan.digest())? {
            let before = repository.resolve_revision(&format!("{merge}^"))?;
            let before = before.as_ref().unwrap_or(&merge);
            let authors = Authors::of_merge(repository, before, &merge, trusted)?;
            let editors = with_direct_pushes(editors(&authors, is_input), before)?;
            let mut attestations = None;
            if uses_refs {
                let beside =
                    merged_records::of_merged_plan(name, before, &merge, &self.tree, trusted)?;
                attestations = Some(self.merged_attestations(name, &beside, trusted)?);
            }
            let submission = Some(Submission::Merged { editors });
            return Ok(RunnerSubmission { submission, attestations });
        }
        self.ensure_not_behind(plan, trusted)?;
        // The code is on the protected branch already, and no merge is to come.
        if repository.is_ancestor(&self.head, &self.tip)? {
            let editors = with_direct_pushes(Editors::default(), &self.head)?;
            let submission = (!editors.named.is_empty()).then_some(Submission::Merged { editors });
            return Ok(RunnerSubmission { submission, attestations: None });
        }
        let (editors, attestations) = self.check_request(plan, trusted, session)?;
        let editors = with_direct_pushes(editors, &self.tip)?;
        let submission = Some(Submission::Request { author: None, editors });
        Ok(RunnerSubmission { submission, attestations: attestations.filter(|_| uses_refs) })
    }

    /// The statements about a merged plan, in the checked-out commit and `beside` it.
    ///
    /// # Errors
    /// Somebody has rejected its pull request. That rejection is beside no plan, so the plan would pass.
    fn merged_attestations(
        &self,
        name: &str,
        beside: &Records,
        trusted: &Trusted,
    ) -> Result<Attestations, WorkflowError> {
        let rejections = Vec::from_iter(beside.rejections(&self.tree, trusted)?.into_values());
        if !rejections.is_empty() {
            let approve = format!("`countersign approve --pr {}`", beside.request_for_hints());
            return Err(explain_rejections(&rejections, &approve));
        }
        let records = RecordSet::new(&self.tree, &self.head, beside)?;
        Ok(records.plan_files(name, trusted)?.attestations)
    }

    /// Fails if the protected branch has changes of the plan's module that the checkout lacks. The
    /// apply would undo them, even if the pull request itself does not touch the module.
    fn ensure_not_behind(&self, plan: &Plan, trusted: &Trusted) -> Result<(), WorkflowError> {
        let merged = merge_result(self.tree.repository(), &self.tip, self.head.clone())?;
        let missing = ChangeSet::between(&self.tree, &self.head, &merged, trusted)?;
        let proposal = &plan.document().proposal;
        let target = (proposal.environment.clone(), proposal.target.clone());
        let mut modules = missing.modules.iter().map(|module| &module.text);
        let Some(module) = modules.find(|module| module.name() == target) else {
            return Ok(());
        };
        let message =
            "this checkout is behind the protected branch, so the apply would undo merged changes";
        let paths = module.paths.iter().map(Untrusted::value);
        Err(WorkflowError::new(Code::PlanStale, message)
            .because_all(paths.map(|path| format!("{path} has changed there")))
            .hint(format!(
                "merge that branch into this one, save a new plan file, run `countersign plan --saved-plan FILE --name {}`, and ask for new approvals",
                proposal.name
            )))
    }

    /// Runs the required check of the pull request, because the target must not get what the protected
    /// branch never will. Returns the people who made the plan's edits, and the statements that the check has read.
    fn check_request(
        &self,
        plan: &Plan,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<(Editors, Option<Attestations>), WorkflowError> {
        let name = plan.document().proposal.name.to_string();
        let beside = merged_records::of_checkout(&self.tree, &self.tip, trusted)?;
        let on_branch =
            RecordPlace::Branch { planned: std::slice::from_ref(&name), withdrawn: &[] };
        let inputs = CheckInputs {
            tree: &self.tree,
            base: &self.tip,
            trusted,
            stage: Stage::Open,
            author: None,
            place: beside.as_ref().map_or(on_branch, RecordPlace::Ref),
        };
        let checked = check(inputs, session)?;
        // An edit in the runner's checkout also leaves the module uncovered. The stale plan is the cause.
        let own_plan = checked.found.plans.iter().filter(|examined| examined.name() == name);
        let mut errors = own_plan.flat_map(|examined| checked.errors_of(examined));
        if let Some(stale) = errors.find(|error| error.code() == Code::PlanStale) {
            return Err(stale);
        }
        checked.verdict().map_err(|refusal| {
            refusal.because("an apply before the merge needs a pull request that passes its check")
        })?;
        let mut examined = checked.found.plans.iter();
        let own =
            examined.find(|examined| examined.plan().map(Plan::digest) == Some(plan.digest()));
        let own = own.ok_or_else(|| {
            WorkflowError::new(Code::PlanIntegrity, "the pull request does not have this plan")
                .hint(format!("apply the plan that it has in plans/{name}"))
        })?;
        Ok((own.editors().clone(), own.checks().map(|checks| checks.attestations().clone())))
    }

    /// The authors of each commit up to `tip` that changed the module's files without a plan, since
    /// the last one that had a plan or came before the project.
    fn direct_pushes(
        &self,
        plan: &Plan,
        tip: &ObjectId,
        is_input: &dyn Fn(&str) -> bool,
        trusted: &Trusted,
    ) -> Result<Vec<Authors>, WorkflowError> {
        let repository = self.tree.repository();
        let Some(module) = plan.document().effect.module() else { return Ok(Vec::new()) };
        // The folders also have the files that a push deleted.
        let folders = module.folders.values().map(|one| if one.is_empty() { "." } else { one });
        let paths: Vec<String> =
            module.files.keys().cloned().chain(folders.map(str::to_owned)).collect();
        let mut pushes = Vec::new();
        for commit in repository.commits_changing(tip, &paths)?.iter().rev() {
            let Some(before) = repository.resolve_revision(&format!("{commit}^"))? else { break };
            let differences = repository.differences(&before, commit)?;
            if config_at(&self.tree, &before)?.is_none()
                || self.brings_plan_like(plan, commit, &differences)?
            {
                break;
            }
            if differences.iter().any(|one| is_input(&one.path)) {
                pushes.push(Authors::of_merge(repository, &before, commit, trusted)?);
            }
        }
        Ok(pushes)
    }

    /// Whether a commit with these `differences` adds a plan for the target of `plan`.
    fn brings_plan_like(
        &self,
        plan: &Plan,
        commit: &ObjectId,
        differences: &[Difference],
    ) -> Result<bool, WorkflowError> {
        for Difference { path, .. } in differences {
            let file = path.strip_prefix(self.tree.prefix()).and_then(split_plan_path);
            if matches!(file, Some((_, "plan.json")))
                && let Some(bytes) = self.tree.repository().file(commit, path, 1 << 30)?
                && target_of_plan(&bytes) == target_of_plan(plan.bytes())
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether a plan that was applied before its merge lets the plan `next` be applied: it is merged, or
/// `next` takes its place in the same request. Whatever cannot be found out means no.
pub(crate) fn is_settled(early: &EarlyApply, next: &Label, session: &Session<'_>) -> bool {
    let is_in_this_branch = || {
        let tree = checkout::open(checkout::LOCAL_TIMEOUT, session).ok()?;
        has_had(&tree, &tree.repository().head().ok()??, early)
    };
    (early.name == *next && is_in_this_branch() == Some(true)) || is_merged(early, session)
}

/// Whether the protected branch is known to have, or to have had, a plan.
pub(crate) fn is_merged(early: &EarlyApply, session: &Session<'_>) -> bool {
    let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) else { return false };
    let tip = fetch_tip(&tree).ok().or_else(|| protected_tip(&tree).ok()?);
    tip.and_then(|tip| has_had(&tree, &tip, early)) == Some(true)
}

/// `None` if Git fails.
fn has_had(tree: &WorkTree, tip: &ObjectId, early: &EarlyApply) -> Option<bool> {
    let path = tree.plan_path(early.name.as_str());
    let versions = tree.repository().versions_of(tip, &path).ok()?;
    Some(first_with(tree, versions, &path, early.plan).ok()?.is_some())
}

/// The first of these commits that has a plan at `path`.
fn first_with(
    tree: &WorkTree,
    commits: Vec<ObjectId>,
    path: &str,
    plan: Digest,
) -> Result<Option<ObjectId>, WorkflowError> {
    for commit in commits {
        let bytes = tree.repository().file(&commit, path, 1 << 30)?.map(crlf_to_lf);
        if bytes.is_some_and(|bytes| Digest::of(&bytes) == plan) {
            return Ok(Some(commit));
        }
    }
    Ok(None)
}
