//! Moves the records of merged pull requests from their refs to the records branch.
//!
//! A ref stays until nobody has to sign there any more: until its plans are applied, and its emergency
//! is reviewed.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use countersign_change::request::{
    RecordedMerge, RecordedMerges, Records, RequestError, RequestRef, WorkTree, fetch_beside,
    fetch_newest_beside, is_document, merge_result, protected_tip, split_plan_path,
};
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::Purpose;
use countersign_core::trust::envelope;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::approval;
use countersign_verify::beside::{EntryFormat, MergeEntry};

use super::authors::fetch_push_records;
use super::key_recovery::recovered_root;
use crate::Session;
use crate::history::add_late_decisions;
use crate::ledger::emergencies;
use crate::ledger::selection::LedgerSelection;
use crate::outstanding::{OutstandingPlan, State, clear_ref};
use crate::session::keys;

/// The records of the open pull requests that merging HEAD into `base` would bring; `None` if the
/// project keeps records on the branch.
///
/// # Errors
/// The two cannot be merged, or Git fails.
pub fn of_checkout(
    tree: &WorkTree,
    base: &ObjectId,
    trusted: &Trusted,
) -> Result<Option<Records>, RequestError> {
    if !trusted.config.keeps_records_in_refs() {
        return Ok(None);
    }
    let repository = tree.repository();
    let merged = merge_result(repository, base, repository.head()?.ok_or(RequestError::Unborn)?)?;
    let differences = repository.differences(base, &merged)?;
    let mut records = Records::default();
    for request in RequestRef::matching(tree, &differences, &RecordedMerges::read(tree)?, trusted)?
    {
        records.join(&request.records);
    }
    Ok(Some(records))
}

/// The records of the pull request that has committed a plan, and is merged. Its job `merged` need not
/// have recorded them yet.
pub(crate) fn of_merged_plan(
    name: &str,
    base: &ObjectId,
    last: &ObjectId,
    tree: &WorkTree,
    trusted: &Trusted,
) -> Result<Records, RequestError> {
    let recorded = RecordedMerges::read(tree)?;
    let signs_plan = |records: &Records| records.directory_signing(tree, name).is_some();
    let mut refs = RequestRef::all(tree)?;
    // A closed pull request may have used the same name, so the newest comes first.
    refs.sort_by_key(|request| Reverse(request.id.number()));
    // A rebased pull request may end after the commit with its plan.
    let by_name = || recorded.all().iter().rfind(|merge| signs_plan(&merge.records));
    let Some(merge) = recorded.ending_at(last).or_else(by_name) else {
        let signing = refs.into_iter().map(|request| request.records).find(signs_plan);
        let mut records = signing.unwrap_or_default();
        // If its approvals are committed too, the ref has nothing of the plan, but may have a rejection.
        let differences = tree.repository().differences(base, last)?;
        for request in RequestRef::matching(tree, &differences, &recorded, trusted)? {
            records.join(&request.records);
        }
        return Ok(records);
    };
    let mut records = merge.records.clone();
    for request in refs.iter().filter(|request| merge.entry.requests.contains(request.id.as_str()))
    {
        add_late_decisions(&mut records, request);
    }
    Ok(records)
}

/// Fetches the records of the merge from `base` to HEAD, copies them to the records branch, and returns
/// them. That does not say that they approve it.
///
/// # Errors
/// There is no applier key, or the branch does not take the commit.
pub fn record(
    tree: &WorkTree,
    base: &ObjectId,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Records, WorkflowError> {
    let last = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    let differences = tree.repository().differences(base, &last)?;
    fetch_for_merge(&differences, tree, trusted, session)?;
    let recorded = RecordedMerges::read(tree)?;
    let earlier = recorded.ending_at(&last);
    // The rules of the base judge the merge. A key that was removed since must not sign it afterwards.
    if let Some(earlier) = earlier
        && !protected_tip(tree)?.map_or(Ok(false), |tip| has_same_trust(tree, base, &tip))?
    {
        return Ok(earlier.records.clone());
    }
    let mut records = earlier.map(|merge| merge.records.clone()).unwrap_or_default();
    let mut ids = earlier.map(|merge| merge.entry.requests.clone()).unwrap_or_default();
    // A ref may have been missing or damaged at the last try. That can be mended until an apply has begun.
    if !is_begun(&records, tree, trusted, session)?
        && !is_settled_without_plans(&records, &ids, tree)?
    {
        let mut requests =
            RequestRef::matching(tree, &differences, &recorded.without(&last), trusted)?;
        // The revoked key may have rejected the pull request after its last check.
        if let Some(recovered) = recovered_root(tree, &last, &differences, trusted)? {
            for request in &mut requests {
                request.set_rejections_aside(tree, Some(&recovered), trusted)?;
            }
        }
        if !requests.is_empty() {
            ids = requests.iter().map(|request| request.id.as_str().to_owned()).collect();
            records = Records::default();
            requests.iter().for_each(|request| records.join(&request.records));
        }
    }
    for (request, merge) in remaining_refs(tree, &recorded, &last)? {
        if merge.entry.last == last.as_str() && ids.contains(request.id.as_str()) {
            add_late_decisions(&mut records, &request);
        }
    }
    if earlier.is_none_or(|earlier| earlier.records != records) {
        let files = records.decisions(tree)?;
        let decisions =
            files.iter().filter_map(|file| approval::read_for_audit(file, &trusted.root).ok());
        let entry = MergeEntry {
            format: EntryFormat::First,
            project: trusted.config.name.clone(),
            base: base.to_string(),
            last: last.to_string(),
            time: session.now(),
            requests: ids,
            approvals: decisions.map(|decision| decision.predicate.approval_id).collect(),
        };
        push(&entry, &records, tree, trusted, session)?;
    }
    Ok(records)
}

/// Fetches the records of a merge with these `differences`, and who pushed its edits. Closed pull requests
/// leave many refs, so the older ones are fetched only if no new one is the whole merge.
fn fetch_for_merge(
    differences: &[Difference],
    tree: &WorkTree,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), RequestError> {
    if fetch_newest_beside(tree)? {
        let requests =
            RequestRef::matching(tree, differences, &RecordedMerges::read(tree)?, trusted)?;
        let now = session.now();
        if requests.iter().any(|request| request.is_whole_merge(tree, differences, trusted, now)) {
            return Ok(());
        }
        fetch_beside(tree.repository())?;
    }
    fetch_push_records(tree, session);
    Ok(())
}

fn is_begun(
    records: &Records,
    tree: &WorkTree,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<bool, WorkflowError> {
    let documents = records
        .only(|path| split_plan_path(path).is_some_and(|(name, file)| is_document(name, file)));
    for bytes in documents.read(tree)?.into_values() {
        let ledger = LedgerSelection::for_plan(&bytes).open(trusted, session)?;
        if !ledger.attempts(Digest::of(&bytes))?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether the recorded pull requests needed no plan, and their refs are deleted. The job has then applied
/// a plan of its own, and any ref with the same diff belongs to another pull request.
fn is_settled_without_plans(
    records: &Records,
    ids: &BTreeSet<String>,
    tree: &WorkTree,
) -> Result<bool, RequestError> {
    Ok(!ids.is_empty()
        && records.documents().is_empty()
        && RequestRef::named(tree, |id| ids.contains(id))?.is_empty())
}

/// Whether two commits have the same trust.json.
pub(crate) fn has_same_trust(
    tree: &WorkTree,
    base: &ObjectId,
    tip: &ObjectId,
) -> Result<bool, RequestError> {
    let path = format!("{}trust.json", tree.prefix());
    Ok(tree.repository().differences(base, tip)?.iter().all(|file| file.path != path))
}

fn push(
    entry: &MergeEntry,
    records: &Records,
    tree: &WorkTree,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let applier = keys::load_machine("applier", "COUNTERSIGN_APPLIER_KEY", trusted, session)?;
    let payload = serde_json::to_vec(entry).map_err(WorkflowError::general)?;
    let envelope = envelope::seal(&payload, &applier.signer).map_err(WorkflowError::general)?;
    Ok(RecordedMerges::push(tree, &entry.last, envelope, records)?)
}

/// The refs of the pull requests that `head` has merged, each with its merge.
pub(crate) fn remaining_refs<'r>(
    tree: &WorkTree,
    recorded: &'r RecordedMerges,
    head: &ObjectId,
) -> Result<Vec<(RequestRef, &'r RecordedMerge)>, RequestError> {
    let repository = tree.repository();
    let mut remaining = Vec::new();
    let ids: BTreeSet<&str> =
        recorded.all().iter().flat_map(|merge| &merge.entry.requests).map(String::as_str).collect();
    for request in RequestRef::named(tree, |id| ids.contains(id))? {
        if let Some(merge) = recorded.of_request(&request)
            && let Ok(last) = merge.entry.last.parse()
            && repository.contains(&last)?
            && repository.is_ancestor(&last, head)?
        {
            remaining.push((request, merge));
        }
    }
    Ok(remaining)
}

/// Writes the merged plans that may not be applied yet into the job's work tree. There a correction finds
/// what it supersedes, and an emergency what it would carry through a freeze.
///
/// # Errors
/// [`RequestError`].
pub fn unpack_unfinished(tree: &WorkTree) -> Result<(), RequestError> {
    let recorded = RecordedMerges::read(tree)?;
    let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    for (_, merge) in remaining_refs(tree, &recorded, &head)? {
        // What cannot be unpacked has never been applied, and must not stop other pull requests.
        let _not_applicable = merge.records.unpack(tree);
    }
    Ok(())
}

/// Records the reviews of emergencies that have come in, and deletes the refs that are finished.
///
/// # Errors
/// A push fails. The next job tries again.
pub fn settle(
    tree: &WorkTree,
    outstanding: &[OutstandingPlan],
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let recorded = RecordedMerges::read(tree)?;
    let head = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    for (mut request, merge) in remaining_refs(tree, &recorded, &head)? {
        record_reviews(&request, tree, trusted)?;
        let mut waiting = outstanding.iter().filter(|plan| plan.state != State::Superseded);
        // No records have the plan that a job makes for an auto-approval rule.
        let is_own = |plan: &OutstandingPlan| {
            request.records.directory_signing(tree, &plan.name).is_some()
                || (plan.merge.requests.contains(request.id.as_str())
                    && merge.records.directory_signing(tree, &plan.name).is_none())
        };
        let is_applied = !waiting.any(is_own);
        let awaits_review = !signed_for(Purpose::Emergency, &request.records, tree, trusted)?
            .is_empty()
            && !emergencies::unreviewed(trusted, session)?.is_empty();
        if is_applied && !awaits_review {
            clear_ref(&mut request, tree)?;
            request.delete(tree)?;
        }
    }
    Ok(())
}

/// A review allows nothing, so it is recorded with the entry that the merge has already.
fn record_reviews(
    request: &RequestRef,
    tree: &WorkTree,
    trusted: &Trusted,
) -> Result<(), RequestError> {
    let reviews = signed_for(Purpose::Review, &request.records, tree, trusted)?;
    if reviews.is_empty() {
        return Ok(());
    }
    // Another pull request of the same queue may just have added its own.
    let recorded = RecordedMerges::read(tree)?;
    let Some(merge) = recorded.of_request(request) else { return Ok(()) };
    let mut records = merge.records.clone();
    records.join(&request.records.only(|path| reviews.contains(path.trim_end_matches(".sig"))));
    if records == merge.records {
        return Ok(());
    }
    RecordedMerges::push(tree, &merge.entry.last, merge.envelope.clone(), &records)
}

/// The paths of the authentic decisions with a purpose.
pub(crate) fn signed_for(
    wanted: Purpose,
    records: &Records,
    tree: &WorkTree,
    trusted: &Trusted,
) -> Result<BTreeSet<String>, RequestError> {
    let paths = records.decisions(tree)?.into_iter().filter_map(|file| {
        let subject = approval::read_for_audit(&file, &trusted.root).ok()?.plan;
        let (purpose, _) = approval::authenticate(&file, subject, &trusted.root).ok()?;
        (purpose == wanted).then_some(file.name)
    });
    Ok(paths.collect())
}
