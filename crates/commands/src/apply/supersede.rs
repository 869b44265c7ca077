//! Lets an approved correction take the place of an apply that stopped half-way.

use std::collections::BTreeSet;

use countersign_change::request::{RecordedMerges, WorkTree, split_plan_path};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_ledger::{Ledger, LockView};
use countersign_manifest::document::receipt::Fate;
use countersign_manifest::object;
use countersign_plan::Plan;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::{WorkflowError, short_digest};
use countersign_review::{Untrusted, shell_quote};

use super::recovery::unlock_command;
use super::{ApplyRequest, PlanOrigin, apply_once, refusal_error};
use crate::Session;
use crate::outstanding::FollowUps;
use crate::plan_files::folder::PlanFolder;
use crate::plan_files::index::{PlanIndex, git_for_history};
use crate::plan_files::receipts::SUPERSEDED;
use crate::session::checkout;
use crate::targets::connect::{self, ConnectOptions};

/// The plan of an apply that stopped half-way.
struct Unfinished {
    plan: Plan,
    is_standing: bool,
    /// Whether its folder is deleted, as by a revert, or has another plan now.
    is_withdrawn: bool,
}

/// Gives up the apply that has left `lock`, if the plan in `folder` corrects it and can be applied.
/// That plan has passed the gate up to the lock, and the holder of the lock has ended.
///
/// # Errors
/// It is no correction, or it is stale. The unfinished apply can then still be resumed.
pub(super) fn supersede(
    lock: &LockView,
    folder: &PlanFolder,
    args: &ApplyRequest,
    ledger: &Ledger,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let trusted = session.trusted(true)?;
    let correction = folder.plan()?;
    let target = countersign_gate::target_key(&correction);
    let blocked = |earlier: &str| {
        let message = format!("{target} is locked: the apply of {earlier} stopped half-way");
        WorkflowError::new(Code::LockHeld, message)
    };
    let Some(earlier) = find_unfinished(lock.plan, ledger, &trusted, session)? else {
        return Err(blocked(&format!("plan {}", short_digest(&lock.plan)))
            .because("neither this checkout nor its history has that plan")
            .hint("where that plan is, apply it again, or give it up with `--abandon`; then try this again")
            .hint(format!("if it is lost, look at the target, then `{}`", unlock_command(&target, lock))));
    };
    let name = earlier.plan.document().proposal.name.to_string();
    let corrected = items(&correction);
    // The update of a bot must not end what people have approved.
    let may_supersede = earlier.is_standing || !matches!(args.origin, PlanOrigin::Merge(_));
    let is_whole = correction.document().effect.module().is_some();
    let corrects = may_supersede && (is_whole || !corrected.is_disjoint(&items(&earlier.plan)));
    if !corrects && !earlier.is_withdrawn {
        let give_up = if earlier.is_standing {
            format!(
                "get it with `countersign ledger restore {}`, and apply it with `--abandon`",
                lock.plan
            )
        } else if trusted.config.keeps_records_in_refs() {
            "delete the ref of its pull request, and its directory if that is committed".to_owned()
        } else {
            "commit the deletion of its directory".to_owned()
        };
        return Err(blocked(&format!("plans/{name}"))
            .because("this plan is no correction of it, and its approvals are not used yet")
            .hint(format!("apply plans/{name} again, or an approved correction of it, or {give_up}; then try this again")));
    }
    let digest = correction.digest();
    ensure_fits_target(correction, &folder.display_path, args, &trusted, session)?;

    let copy = checkout::temp_folder("base", session)?;
    copy.write(&format!("{name}/plan.json"), earlier.plan.bytes())?;
    let giving_up = ApplyRequest {
        plan: copy.path().join(&name),
        key: args.key.clone(),
        abandon: true,
        reason: Some(format!("{SUPERSEDED} {digest}")),
        ..ApplyRequest::default()
    };
    let receipt = apply_once(&giving_up, None, session)?.applied.receipt;
    let name = shell_quote(&name);
    session.note(&format!("plans/{name} stopped half-way, and this plan supersedes it."));
    if is_whole || earlier.is_withdrawn {
        return Ok(());
    }
    let stays_listed = trusted.config.keeps_records_in_refs()
        && matches!(args.origin, PlanOrigin::Request(_))
        && !earlier.is_standing;
    let next = if stays_listed {
        "`countersign status` says how the rest of that plan gets applied"
    } else {
        "plan its manifest with `countersign plan -f FILE`, and have that plan approved"
    };
    for left in &receipt.items {
        if matches!(left.fate, Fate::NotWritten | Fate::Failed) && !corrected.contains(&left.item) {
            let item = Untrusted::value(object::display_item(&left.item));
            session.warn(&format!(
                "{item} of plans/{name} is not written, and this plan does not have it: {next}"
            ));
        }
    }
    Ok(())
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
    args: &ApplyRequest,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    session.progress("observing the target");
    let (project, document) = (session.project()?, plan.document());
    let options = ConnectOptions {
        planned: Some(&document.effect),
        // Only then is a plan file compared with the current Terraform state.
        executes: args.saved_plan.is_some(),
        saved_plan: args.saved_plan.as_deref(),
        ..ConnectOptions::default()
    };
    let target = connect::open_target(&document.proposal, options, (&project, trusted), session)?;
    countersign_gate::ensure_no_drift(plan.clone(), trusted, &session.program, &*target, false)
        .map(drop)
        .map_err(|refusal| refusal_error(&refusal, args, &document.proposal.name, shown))
}

/// Finds a plan in the checkout or its history. So an old job cannot end a newer apply.
fn find_unfinished(
    digest: Digest,
    ledger: &Ledger,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Option<Unfinished>, WorkflowError> {
    let open = |bytes: Option<Vec<u8>>| Plan::open(bytes?).ok();
    let project = session.project()?;
    let plans = PlanIndex::new(&project, trusted, git_for_history(session));
    if let Some(name) = plans.name_in_work_tree(digest) {
        let plan = open(plans.read(name));
        return Ok(plan.map(|plan| Unfinished { plan, is_standing: false, is_withdrawn: false }));
    }
    // A project need not be in a repository.
    let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) else { return Ok(None) };
    let repository = tree.repository();
    let Some(head) = repository.head()? else { return Ok(None) };
    for stored in ledger.stored_plans(&[digest])? {
        let Some(merge) = stored.basis.merge() else { continue };
        let merge: ObjectId = merge.commit.parse()?;
        let is_merged = repository.contains(&merge)? && repository.is_ancestor(&merge, &head)?;
        let plan = open(stored.file_bytes().remove("plan.json")).filter(|_| is_merged);
        return Ok(plan.map(|plan| Unfinished { plan, is_standing: true, is_withdrawn: false }));
    }
    if let Some(follow_up) = FollowUps::recorded(&tree)?.find_verified(digest, trusted) {
        let merge: ObjectId = follow_up.entry.commit.parse()?;
        let is_merged = repository.contains(&merge)? && repository.is_ancestor(&merge, &head)?;
        let plan = open(follow_up.plan_bytes().map(<[u8]>::to_vec)).filter(|_| is_merged);
        let is_withdrawn = plans.name_in_work_tree(follow_up.entry.merged_plan).is_none();
        return Ok(plan.map(|plan| Unfinished { plan, is_standing: false, is_withdrawn }));
    }
    let plan = open(committed_plan(digest, &tree, &head, trusted)?);
    Ok(plan.map(|plan| Unfinished { plan, is_standing: false, is_withdrawn: true }))
}

/// The bytes of a plan that `head` or one of its ancestors has. A runner may check out the merge of a
/// pull request, whose plans are then behind the second parent.
fn committed_plan(
    digest: Digest,
    tree: &WorkTree,
    head: &ObjectId,
    trusted: &Trusted,
) -> Result<Option<Vec<u8>>, WorkflowError> {
    let repository = tree.repository();
    let limit = u64::try_from(trusted.config.limits.max_plan_bytes).unwrap_or(u64::MAX);
    let all = repository.commits(head)?;
    let pathspec = format!(":(literal){}plans", tree.prefix());
    let changes = repository.changes_of(&Vec::from_iter(all.values()), &[pathspec])?;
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
    let recorded = RecordedMerges::read(tree)?;
    let merges = recorded.all().iter().rev();
    for merge in merges.filter(|merge| {
        merge.entry.last.parse().is_ok_and(|last: ObjectId| all.contains_key(&last))
    }) {
        let mut plans =
            merge.records.only(|path| path.ends_with("/plan.json")).read(tree)?.into_values();
        if let Some(bytes) = plans.find(|bytes| Digest::of(bytes) == digest) {
            return Ok(Some(bytes));
        }
    }
    Ok(None)
}
