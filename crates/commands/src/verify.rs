//! Checks whether a plan can be applied: offline, and optionally against the live target.

use std::path::PathBuf;

use countersign_core::document::ids::Digest;
use countersign_gate::ClearedPlan;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Page;

use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::folder;
use crate::review::view::with_page;
use crate::targets::connect::{self, ConnectOptions};

/// The options of a verification.
#[derive(Clone, Debug, Default)]
pub struct VerifyRequest {
    /// The plan's folder.
    pub plan: PathBuf,
    /// Additional folders of approvals.
    pub approvals: Vec<PathBuf>,
    /// Whether the live target is observed and compared, too.
    pub live: bool,
}

/// A plan that can be applied.
#[derive(Debug)]
pub struct VerifyOutcome<T> {
    /// The plan's folder, sanitized for the terminal.
    pub place: String,
    /// The plan and its approvals.
    pub cleared: ClearedPlan,
    /// Digest of the policies in force.
    pub policy: Digest,
    /// Version of the trust root in force.
    pub trust_version: u64,
    /// What was not checked, and why.
    pub unchecked: Vec<&'static str>,
    /// The plan's page, as rendered by the caller.
    pub page: T,
}

/// Checks a plan and renders its page with `show`.
///
/// # Errors
/// All reasons to refuse the plan, most important first.
pub fn verify<T>(
    args: &VerifyRequest,
    show: impl FnOnce(&Page<'_>) -> T,
    session: &mut Session<'_>,
) -> Result<VerifyOutcome<T>, WorkflowError> {
    let trusted = session.trusted(true)?;
    let folder = folder::open(&args.plan, trusted.config.limits.max_plan_bytes, session)?;
    folder.ensure_is_plan()?;
    let papers = folder.attestations(&args.approvals, &trusted.root, session)?;
    // The other checks work without a ledger. Skipped checks are reported.
    let ledger = LedgerSelection::for_plan(&folder.bytes).open_if_available(&trusted, session)?;
    let mut unchecked = Vec::new();
    if ledger.is_none() {
        unchecked
            .push("whether the approvals were already used, or trust.json is an old version: there is no ledger on this machine");
    }
    if !args.live {
        unchecked.push("whether the live target still gives this plan: use `--live`");
    }
    let examined = folder
        .check_offline(
            &papers,
            &trusted,
            &countersign_gate::Submission::direct(),
            ledger.as_deref(),
            session,
        )
        .map_err(|refusal| refusal.to_error(&folder.display_path))?;
    let page = with_page(&examined, Some(&folder.display_path), show);
    // Check even if the plan is already refused, to report all refusals at once.
    let stale = match args.live {
        false => None,
        true => {
            session.progress("observing the target");
            let project = session.project()?;
            let document = examined.plan().document();
            let purpose =
                ConnectOptions { planned: Some(&document.effect), ..ConnectOptions::default() };
            let sides = (project.as_path(), &trusted);
            let target = connect::open_target(&document.proposal, purpose, sides, session)?;
            countersign_gate::ensure_no_drift(
                examined.plan().clone(),
                &trusted,
                &session.program,
                &*target,
                false,
            )
            .and_then(countersign_gate::CurrentPlan::ensure_same_base)
            .err()
        }
    };
    let cleared = match (examined.into_cleared(), stale) {
        (Ok(cleared), None) => Ok(cleared),
        (Ok(_), Some(stale)) => Err(stale.into()),
        (Err(refused), None) => Err(refused),
        (Err(mut refused), Some(stale)) => {
            refused.others.push(stale);
            Err(refused)
        }
    };
    let cleared = cleared.map_err(|refused| refused.to_error(&folder.display_path))?;
    let (policy, trust_version) = (trusted.bundle.digest(), trusted.root.version());
    Ok(VerifyOutcome {
        place: folder.display_path,
        cleared,
        policy,
        trust_version,
        unchecked,
        page,
    })
}
