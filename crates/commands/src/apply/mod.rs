//! Applies a plan, or resumes or abandons a partial apply.

mod decide;
mod ended;
mod follow_up;
mod follow_up_authors;
pub mod follow_up_job;
mod follow_up_rules;
pub mod forecast;
mod recovery;
mod git_commit;
pub mod merged;
pub mod process;
mod queue;
mod refused;
mod supersede;
mod saved_plan;

use std::cell::Cell;
use std::path::{Path, PathBuf};

use clap::Args;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::error_chain;
use countersign_core::trust::quorum::Editors;
use countersign_core::trust::sign::Sign as _;
use countersign_gate::apply::{AbandonRequest, ApplyContext, ApplyError, ApplyResult, Report};
use countersign_gate::{AuthorizeInputs, Refusal, StaleCause, Submission, apply as writer};
use countersign_ledger::{EarlyApply, LedgerError};
use countersign_manifest::document::receipt::{Outcome, Receipt};
use countersign_plan::Plan;
use countersign_project::files::{self, Mode};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

use crate::Session;
use crate::check::refusal::explain_stale_saved_plan;
use crate::ledger::selection::LedgerSelection;
use crate::ledger::stored_plans;
use crate::outstanding::ProtectedBranch;
use crate::plan_files::folder::{self, PlanFolder};
use crate::pull_requests::own_runner::{self, RunnerCheckout, RunnerSubmission};
use crate::session::keys;
use crate::targets::applied_record::History;
use crate::targets::connect::{self, ConnectOptions};

/// Verify a plan, apply exactly the approved bytes, and sign a receipt
///
/// With `edition = 2`, it resumes an unfinished apply of the same plan, and supersedes an unfinished
/// apply that this plan corrects.
///
/// Example: countersign apply plans/scale-web --trusted .
#[derive(Clone, Debug, Default, Args)]
pub struct ApplyRequest {
    /// The plan's directory, or its plan.json
    #[arg(value_name = "PLAN")]
    pub plan: PathBuf,
    /// An additional directory of approvals
    #[arg(long, value_name = "DIR")]
    pub approvals: Vec<PathBuf>,
    /// Apply the plan only if it has this digest
    #[arg(long, value_name = "SHA256")]
    pub digest: Option<Digest>,
    /// Ignore approvals by people whose private key this user can read without a passphrase
    #[arg(long)]
    pub refuse_exposed_keys: bool,
    /// The applier's key; defaults to COUNTERSIGN_APPLIER_KEY, or the key that `init` created
    #[arg(long)]
    pub key: Option<String>,
    /// Resume a partial apply of this plan
    #[arg(long, conflicts_with = "abandon")]
    pub resume: bool,
    /// Abandon a partial apply of this plan, or give up its merge after `--saved-plan`
    #[arg(long, requires = "reason")]
    pub abandon: bool,
    /// The reason for abandoning the apply
    #[arg(long, requires = "abandon")]
    pub reason: Option<String>,
    /// Apply this plan file of OpenTofu or Terraform, if it has exactly the approved changes
    #[arg(long, value_name = "FILE", conflicts_with_all = ["abandon", "commit", "refuse_exposed_keys"])]
    pub saved_plan: Option<PathBuf>,
    /// Also write the receipt to this file
    #[arg(long, value_name = "FILE")]
    pub receipt: Option<PathBuf>,
    /// What the check of a merge knows about the plan.
    #[arg(skip)]
    pub origin: PlanOrigin,
    /// Whether that check has found a plan of source text, which changes no target.
    #[arg(skip)]
    pub is_source_text: bool,
    /// Why the plan gets only a receipt, and none of it is written.
    #[arg(skip)]
    pub passed_over: Option<&'static str>,
    /// Commit the changed files and the receipt, and push the commit atomically with the ledger
    /// record. Partial changes are never committed
    #[arg(long, conflicts_with = "abandon")]
    pub commit: bool,
    /// The branch to commit to when HEAD is detached
    #[arg(long, value_name = "NAME", requires = "commit")]
    pub branch: Option<String>,
}

impl ApplyRequest {
    /// Whether `ci merged` applies, so that no person is there to try again.
    pub fn is_job_of_merge(&self) -> bool {
        !matches!(self.origin, PlanOrigin::Folder)
    }
}

/// Where a plan comes from.
#[derive(Clone, Debug, Default)]
pub enum PlanOrigin {
    /// Nothing is known.
    #[default]
    Folder,
    /// A pull request, in which these people made its edits.
    Request(Editors),
    /// The check of this merge made it, for a standing approval. Its folder is temporary.
    Merge(Submission),
}

/// The result of an apply, whether or not it completed.
#[derive(Debug)]
pub struct AppliedPlan {
    /// Digest of the plan.
    pub plan: Digest,
    /// The plan's folder, sanitized for the terminal.
    pub place: String,
    /// What was done.
    pub applied: ApplyResult,
    /// The copy of the receipt beside the plan; `None` if only the ledger has it.
    pub file: Option<String>,
}

/// Applies a plan: all checks first, then exactly the approved bytes, then a signed receipt.
///
/// # Errors
/// Fails only if no receipt was produced. A partial apply returns `Ok` with its receipt.
pub fn apply(args: &ApplyRequest, session: &mut Session<'_>) -> Result<AppliedPlan, WorkflowError> {
    if args.saved_plan.is_none() {
        return recovery::apply_when_free(args, None, session);
    }
    let runner = RunnerCheckout::open(session)?;
    crate::pull_requests::authors::fetch_push_records(&runner.tree, session);
    runner.with_rules(session, |session| recovery::apply_when_free(args, Some(&runner), session))
}

fn apply_once(
    args: &ApplyRequest,
    runner: Option<&RunnerCheckout>,
    session: &mut Session<'_>,
) -> Result<AppliedPlan, WorkflowError> {
    let trusted = session.trusted(true)?;
    let project = session.project()?;
    let mut folder = folder::open(&args.plan, trusted.config.limits.max_plan_bytes, session)?;
    folder.ensure_is_plan()?;
    let digest = Digest::of(&folder.bytes);
    if let Some(wanted) = args.digest.filter(|wanted| *wanted != digest) {
        let message = format!("{} is not the requested plan", folder.display_path);
        return Err(WorkflowError::new(Code::PlanIntegrity, message)
            .because(format!("its digest is {digest}, not {wanted}"))
            .hint("review the current plan and pass its digest"));
    }
    let whose = LedgerSelection::for_plan(&folder.bytes);
    let wish = git_commit::commit_settings(args, &whose, &trusted)?;
    let ledger = whose.open(&trusted, session)?;
    let resumes = args.resume
        || (recovery::is_automatic(args, &trusted) && ledger.may_be_partially_applied(digest)?);
    let submission = match &args.origin {
        PlanOrigin::Folder => {
            let exposed = args.refuse_exposed_keys.then(|| keys::find_exposed(&trusted, session));
            Submission::Direct { exposed: exposed.unwrap_or_default(), resumes }
        }
        PlanOrigin::Request(editors) => Submission::Merged { editors: editors.clone() },
        PlanOrigin::Merge(submission) => {
            folder.display_path =
                format!("plans/{}", args.plan.file_name().unwrap_or_default().display());
            submission.clone()
        }
    };
    let of_request = match runner {
        Some(runner) => {
            saved_plan::submission(runner, &folder, &args.approvals, &trusted, session)?
        }
        None => RunnerSubmission::default(),
    };
    let submission = of_request.submission.unwrap_or(submission);
    let applier = keys::load_applier(args.key.as_deref(), &trusted, session)?;
    session.catch_signals().map_err(WorkflowError::general)?;
    let interrupted = std::sync::Arc::clone(&session.interrupted);
    let interrupted = move || interrupted.load(std::sync::atomic::Ordering::SeqCst);
    let clock = std::sync::Arc::clone(&session.clock);
    let progress = session.progress_callback();
    // Readers catch up from the receipts, so a failure here must not fail the apply.
    let unrecorded = Cell::new(None);
    let git = crate::plan_files::index::git_for_history(session);
    let recorder = |signed: Digest, plan: &Plan, report: &Report, receipt: &Receipt| {
        let proposal = &plan.document().proposal;
        let history = History::new(
            &ledger,
            (&proposal.environment, &proposal.target),
            (&project, &trusted),
            git.clone(),
        );
        let next = history.next(signed, (plan, report, receipt), &applier.signer);
        next.map_err(|error| unrecorded.set(Some(error))).ok().flatten()
    };
    let world = |target| ApplyContext {
        recorder: &recorder,
        ledger: &ledger,
        target,
        signer: &applier.signer,
        clock: &*clock,
        interrupted: &interrupted,
        progress: &*progress,
        commit: None,
        is_before_merge: matches!(submission, Submission::Request { .. }),
    };
    if resumes || args.abandon {
        let target = countersign_gate::target_key(&folder.plan()?);
        let stored = recovery::close_from_receipt(&target, digest, &ledger, &applier, session)?;
        let earlier = stored.map(|stored| recovery::result_of(stored, &folder, &trusted));
        if let Some(applied) = earlier.transpose()?
            && recovery::is_done_by(applied.receipt.outcome, args)
        {
            return Ok(save_receipt(args, folder, digest, applied, session));
        }
    }
    if let (true, Some(reason)) = (args.abandon, &args.reason) {
        let plan = folder.plan()?;
        let document = plan.document();
        let purpose = ConnectOptions {
            planned: Some(&document.effect),
            abandons: true,
            ..ConnectOptions::default()
        };
        let target =
            connect::open_target(&document.proposal, purpose, (&project, &trusted), session)?;
        session.mark_apply_started();
        let giving_up = AbandonRequest {
            applier: applier.principal.clone(),
            host: &session.host.clone(),
            process: std::process::id(),
            ids: (keys::random_id()?, keys::random_id()?),
            policy: trusted.bundle.digest(),
            trust_version: trusted.root.version(),
            reason,
        };
        let early = EarlyApply { plan: digest, name: document.proposal.name.clone() };
        let give_up = match ledger.outcome(digest) {
            Some(Outcome::Applied) if !own_runner::is_merged(&early, session) => {
                writer::give_up_merge
            }
            Some(_) | None => writer::abandon,
        };
        let applied = give_up(&plan, giving_up, world(&*target))
            .map_err(|error| apply_error(&error, &folder.display_path))?;
        return Ok(save_receipt(args, folder, digest, applied, session));
    }
    let papers = match of_request.attestations {
        Some(mut papers) => {
            folder::add_approvals(&mut papers, &args.approvals, session)?;
            papers
        }
        None => folder.attestations(&args.approvals, &trusted.root, session)?,
    };
    let shown = folder.display_path.clone();
    let refused = |refused: countersign_gate::Refusals| refused.to_error(&shown);
    let examined = folder
        .check_offline(&papers, &trusted, &submission, Some(&ledger), session)
        .map_err(|refusal| refusal.to_error(&shown))?;
    if !resumes
        && let Some(refusal) =
            crate::plan_files::unapplied::carried_along(&examined, &trusted, session)
    {
        return Err(refusal.to_error(&shown));
    }
    // The job of a merge has asked that already.
    if !args.is_job_of_merge()
        && runner.is_none()
        && let Some(branch) = ProtectedBranch::open(session)?
    {
        branch.ensure_not_superseded(examined.plan(), &trusted, session)?;
    }
    // Free the bytes: they can be large, and the verified plan has its own copy.
    folder.bytes = Vec::new();
    let cleared = examined.into_cleared().map_err(refused)?;
    if session.is_interrupted() {
        return Err(WorkflowError::new(Code::Error, "interrupted"));
    }
    let of = (&trusted, &folder);
    let base = git_commit::find_base(wish.as_ref(), cleared.plan(), resumes, of, session)?;
    let document = cleared.plan().document();
    let purpose = ConnectOptions {
        planned: Some(&document.effect),
        executes: true,
        saved_plan: args.saved_plan.as_deref(),
        ..ConnectOptions::default()
    };
    let target = connect::open_target(&document.proposal, purpose, (&project, &trusted), session)?;
    stored_plans::store(&cleared, &papers, &ledger)?;
    session.progress("locking the target, and planning again");
    let (host, name) = (session.host.clone(), document.proposal.name.clone());
    session.mark_apply_started();
    let authorized = countersign_gate::authorize(
        cleared,
        AuthorizeInputs {
            trusted: &trusted,
            worker: &session.program,
            ledger: &ledger,
            target: &*target,
            applier: applier.signer.public(),
            host: &host,
            process: std::process::id(),
            clock: &*clock,
            ids: (&keys::random_id()?, &keys::random_id()?),
            resume: resumes,
            branch: base.as_ref().map(writer::commit::CommitBase::branch),
            is_settled: &|early| own_runner::is_settled(early, &name, session),
        },
    )
    .map_err(|refusal| refusal_error(&refusal, args, &name, &shown))?;
    if resumes && !args.resume {
        session.note("An earlier apply has begun this plan: going on where it stopped.");
    }
    session.progress("writing");
    let world = ApplyContext { commit: base.as_ref(), ..world(&*target) };
    let applied = match args.passed_over {
        Some(reason) => writer::pass_over(authorized, reason, world),
        None => writer::apply(authorized, world),
    };
    let applied = applied.map_err(|error| apply_error(&error, &shown))?;
    if let Some(error) = unrecorded.take() {
        session.warn(&format!(
            "warning: the record of what was applied is not updated, so keep {shown}: {}",
            error.message()
        ));
    }
    Ok(save_receipt(args, folder, digest, applied, session))
}

/// Explains a refusal of the gate with the way on that fits this apply.
fn refusal_error(
    refusal: &Refusal,
    args: &ApplyRequest,
    name: &Label,
    shown: &str,
) -> WorkflowError {
    let error = refusal.to_error(shown);
    if args.saved_plan.is_some()
        && matches!(refusal, Refusal::Stale { cause: StaleCause::Changed, .. })
    {
        return explain_stale_saved_plan(&error, name);
    }
    if matches!(refusal, Refusal::NothingBegun) && !args.resume {
        return WorkflowError::new(Code::LockHeld, "another apply of this plan has just ended")
            .hint(format!("see its result: `countersign status {shown}`"));
    }
    with_resume_hint(args, error)
}

/// Adds a reminder to repeat the options when resuming, because they are not recorded.
fn with_resume_hint(args: &ApplyRequest, error: WorkflowError) -> WorkflowError {
    if error.code() != Code::LockHeld {
        return error;
    }
    if args.commit {
        error.hint("resume it with `--commit` as well, or nothing will be committed to the branch")
    } else if args.saved_plan.is_some() {
        error.hint("to resume it, save a new plan file, and pass that with `--saved-plan` as well")
    } else {
        error
    }
}

fn apply_error(error: &ApplyError, plan: &str) -> WorkflowError {
    if let ApplyError::Ledger(inner) = error
        && matches!(**inner, LedgerError::NothingBegun(_))
    {
        // There is no receipt yet, so the ledger's error is enough.
        return WorkflowError::from_error(error.code(), &**inner).hint(inner.hint());
    }
    WorkflowError::from_error(error.code(), error).hint(error.hint().replace("{plan}", plan))
}

/// Copies the receipt to the plan's folder and to `--receipt`. A failed copy is only a warning,
/// because the ledger has the receipt.
fn save_receipt(
    args: &ApplyRequest,
    folder: PlanFolder,
    plan: Digest,
    applied: ApplyResult,
    session: &mut Session<'_>,
) -> AppliedPlan {
    let named = writer::receipt_name(&applied.receipt);
    let file = match folder.add_file("receipts", &named, &applied.envelope) {
        Ok(path) => (!matches!(args.origin, PlanOrigin::Merge(_))).then_some(path),
        Err(fault) => {
            session.note(&format!(
                "The receipt is in the ledger, but not beside the plan: {}",
                fault.message()
            ));
            None
        }
    };
    let done = AppliedPlan { plan, place: folder.display_path, applied, file };
    if let Some(path) = &args.receipt {
        let path = session.path(path);
        if let Err(why) = copy_receipt(&path, &done.applied.envelope) {
            let (path, shown) = (path.display().to_string(), done.receipt_location());
            let line = format!("warning: {path} is not written ({why}); the receipt is {shown}");
            session.warn(&line);
        }
    }
    done
}

impl AppliedPlan {
    /// The location of the receipt, for display.
    pub fn receipt_location(&self) -> String {
        self.file.as_deref().map_or_else(|| "the ledger".to_owned(), shell_quote)
    }
}

/// Writes a copy of the receipt to `path`.
fn copy_receipt(path: &Path, envelope: &[u8]) -> Result<(), String> {
    let (Some(parent), Some(name)) = (path.parent(), path.file_name().and_then(|n| n.to_str()))
    else {
        return Err("it is not the name of a file".to_owned());
    };
    let written = files::open_folder(parent).and_then(|f| f.replace(name, envelope, Mode::Open));
    written.map_err(|error| error_chain::to_line(&error))
}
