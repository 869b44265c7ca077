//! Lets an approved correction take the place of an apply that stopped half-way. A pipeline has no
//! person who could give that apply up.

use std::collections::BTreeSet;

use countersign_change::request::{WorkTree, split_plan_path};
use countersign_core::document::basis::Basis;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Fate, Receipt, ReceiptItem};
use countersign_ledger::Ledger;
use countersign_plan::Plan;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::git::{Commit, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::{WorkflowError, short_digest};

use super::{ApplyRequest, PlanOrigin, apply};
use crate::Session;
use crate::plan_files::folder;
use crate::plan_files::index::{PlanIndex, git_for_history};
use crate::session::checkout;
use crate::targets::connect::{self, ConnectOptions};

/// How the reason in the receipt of a superseded apply begins.
pub(crate) const SUPERSEDED: &str = "superseded by plan";

/// An apply that was given up for a correction.
#[derive(Debug)]
pub struct Superseded {
    /// The name of its plan.
    pub name: String,
    /// What it has not written, and the correction does not write either.
    pub left: Vec<ReceiptItem>,
}

/// The plan of an apply that stopped half-way.
struct Unfinished {
    plan: Plan,
    is_standing: bool,
    /// Whether a merge has deleted its folder, as a revert does.
    is_withdrawn: bool,
}

/// Gives up the apply of plan `unfinished`, if the plan of `args` corrects it and can be applied. The
/// caller has had that plan checked by the gate.
///
/// # Errors
/// It is no correction, or it is stale. The unfinished apply can then still be resumed.
pub fn supersede(
    unfinished: Digest,
    args: &ApplyRequest,
    ledger: &Ledger,
    session: &mut Session<'_>,
) -> Result<Superseded, WorkflowError> {
    let trusted = session.trusted(true)?;
    let folder = folder::open(&args.plan, trusted.config.limits.max_plan_bytes, session)?;
    let correction = folder.plan()?;
    let target = countersign_gate::target_key(&correction);
    let blocked = |earlier: &str| {
        let message = format!("{target} is locked: the apply of {earlier} stopped half-way");
        WorkflowError::new(Code::LockHeld, message)
    };
    let Some(earlier) = find_unfinished(unfinished, ledger, &trusted, session)? else {
        return Err(blocked(&format!("plan {}", short_digest(&unfinished)))
            .because("that plan was merged later, or applied by hand")
            .hint("run its job again, or end it with `countersign apply PLAN --resume` or `--abandon`; then run this job again"));
    };
    let name = earlier.plan.document().proposal.name.to_string();
    let corrected = items(&correction);
    // The update of a bot must not end what people have approved.
    let may_supersede = earlier.is_standing || !matches!(args.origin, PlanOrigin::Standing(_));
    let is_whole = correction.document().effect.module().is_some();
    let corrects = may_supersede && (is_whole || !corrected.is_disjoint(&items(&earlier.plan)));
    if !corrects && !earlier.is_withdrawn {
        return Err(blocked(&format!("plans/{name}"))
            .because("this plan is no correction of it, and its approvals are not used yet")
            .hint(format!("run the job that merged plans/{name} again, or merge an approved correction of it, or merge the deletion of its folder; then run this job again")));
    }
    let digest = correction.digest();
    ensure_fits_target(correction, &folder.display_path, &trusted, session)?;

    let copy = checkout::temp_folder("base", session)?;
    copy.write(&format!("{name}/plan.json"), earlier.plan.bytes())?;
    let giving_up = ApplyRequest {
        plan: copy.path().join(&name),
        abandon: true,
        reason: Some(format!("{SUPERSEDED} {digest}")),
        ..ApplyRequest::default()
    };
    let Receipt { items: mut left, .. } = apply(&giving_up, session)?.applied.receipt;
    left.retain(|one| {
        let is_open = matches!(one.fate, Fate::NotWritten | Fate::Failed);
        is_open && !is_whole && !earlier.is_withdrawn && !corrected.contains(&one.item)
    });
    Ok(Superseded { name, left })
}

/// The objects and files of a plan, as receipts name them.
fn items(plan: &Plan) -> BTreeSet<String> {
    let effect = &plan.document().effect;
    let files = effect.files().iter().map(|file| file.path.clone());
    effect.changes.iter().map(|change| change.id.to_string()).chain(files).collect()
}

/// A correction that was planned before the failure would leave neither plan to be finished.
fn ensure_fits_target(
    plan: Plan,
    shown: &str,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    session.progress("observing the target");
    let (project, document) = (session.project()?, plan.document());
    let options = ConnectOptions { planned: Some(&document.effect), ..ConnectOptions::default() };
    let target = connect::open_target(&document.proposal, options, (&project, trusted), session)?;
    countersign_gate::ensure_no_drift(plan.clone(), trusted, &session.program, &*target, false)
        .map(drop)
        .map_err(|refusal| refusal.to_error(shown))
}

/// Finds a plan among those that were merged up to HEAD. So an old job cannot end a newer apply.
fn find_unfinished(
    digest: Digest,
    ledger: &Ledger,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Option<Unfinished>, WorkflowError> {
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let repository = tree.repository();
    let Some(head) = repository.head()? else { return Ok(None) };
    let open = |bytes: Option<Vec<u8>>| Plan::open(bytes?).ok();
    for stored in ledger.stored_plans(&[digest])? {
        let Basis::Standing(used) = &stored.basis else { continue };
        let merge: ObjectId = used.merge.commit.parse()?;
        let is_merged = repository.contains(&merge)? && repository.is_ancestor(&merge, &head)?;
        let plan = open(stored.file_bytes().remove("plan.json")).filter(|_| is_merged);
        return Ok(plan.map(|plan| Unfinished { plan, is_standing: true, is_withdrawn: false }));
    }
    let project = session.project()?;
    let plans = PlanIndex::new(&project, trusted, git_for_history(session));
    let is_withdrawn = plans.name_in_work_tree(digest).is_none();
    let plan = open(merged_plan(digest, &tree, &head, trusted)?);
    Ok(plan.map(|plan| Unfinished { plan, is_standing: false, is_withdrawn }))
}

/// The bytes of a plan that the first parents of `head` have or once had.
fn merged_plan(
    digest: Digest,
    tree: &WorkTree,
    head: &ObjectId,
    trusted: &Trusted,
) -> Result<Option<Vec<u8>>, WorkflowError> {
    let repository = tree.repository();
    let limit = u64::try_from(trusted.config.limits.max_plan_bytes).unwrap_or(u64::MAX);
    let all = repository.commits(head)?;
    let pathspec = format!(":(literal){}plans", tree.prefix());
    let changes = repository.changes_of(&Commit::first_parents(&all, head), &[pathspec])?;
    for difference in changes.into_iter().flatten().rev() {
        let file = difference.path.strip_prefix(tree.prefix()).and_then(split_plan_path);
        let id = difference.after.and_then(|entry| entry.id);
        let (Some((_, "plan.json")), Some(id)) = (file, id) else { continue };
        // A file that is too large or missing is not the plan that was applied.
        let bytes = repository.blobs(&[id], limit).unwrap_or_default().pop().flatten();
        if let Some(bytes) = bytes.map(crlf_to_lf).filter(|bytes| Digest::of(bytes) == digest) {
            return Ok(Some(bytes));
        }
    }
    Ok(None)
}
