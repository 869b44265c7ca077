//! Checks whether a plan can be applied: offline, and optionally against the live target.

use std::path::PathBuf;

use super::connect::{self, Purpose};
use super::ledger::selection::LedgerSelection;
use super::view::shown;
use super::{Session, WorkflowError, plan_folder};
use crate::document::ids::Digest;
use crate::gate::{self, Cleared};
use crate::review::Page;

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
pub struct Verified<T> {
    /// The plan's folder, sanitized for the terminal.
    pub place: String,
    /// The plan and its approvals.
    pub cleared: Cleared,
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
) -> Result<Verified<T>, WorkflowError> {
    let trusted = session.trusted(true)?;
    let folder = plan_folder::open(&args.plan, trusted.config.limits.max_plan_bytes, session)?;
    let papers = folder.papers(&args.approvals, session)?;
    // The other checks work without a ledger. Skipped checks are reported.
    let ledger = LedgerSelection::of_plan(&folder.bytes).open_if_there(&trusted, session)?;
    let mut unchecked = Vec::new();
    if ledger.is_none() {
        unchecked
            .push("whether approvals are spent and trust.json is rolled back: there is no ledger");
    }
    if !args.live {
        unchecked.push("whether the live target still gives this plan: use `--live`");
    }
    let examined = folder
        .examined(&papers, &trusted, ledger.as_deref(), session)
        .map_err(|refusal| WorkflowError::refused(&refusal.into(), &folder.shown))?;
    let page = shown(&examined, Some(&folder.shown), show);
    // Check even if the plan is already refused, to report all refusals at once.
    let stale = match args.live {
        false => None,
        true => {
            session.progress("observing the target");
            let project = session.project()?;
            let document = examined.plan().document();
            let purpose = Purpose { planned: Some(&document.effect.target), ..Purpose::default() };
            let sides = (project.as_path(), &trusted);
            let target = connect::target(&document.proposal, purpose, sides, session)?;
            gate::same_bytes(examined.plan().clone(), &trusted, &*target, false).err()
        }
    };
    let cleared = match (examined.clear(), stale) {
        (Ok(cleared), None) => Ok(cleared),
        (Ok(_), Some(stale)) => Err(stale.into()),
        (Err(refused), None) => Err(refused),
        (Err(mut refused), Some(stale)) => {
            refused.others.push(stale);
            Err(refused)
        }
    };
    let cleared = cleared.map_err(|refused| WorkflowError::refused(&refused, &folder.shown))?;
    let (policy, trust_version) = (trusted.bundle.digest(), trusted.root.version());
    Ok(Verified { place: folder.shown, cleared, policy, trust_version, unchecked, page })
}
