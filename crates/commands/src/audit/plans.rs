//! Follows the folders of plans and standing approvals through the branch, and asks the gate what it
//! would have said about a plan.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{RequestError, WorkTree, is_plan_record, split_plan_path};
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_gate::{OfflineChecks, PastInputs, Submission, approval, verify_past};
use countersign_plan::Plan;
use countersign_project::attestations::{Attestations, PlanFiles, parse_change};
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::{CHANGE_FILE, PLAN_FILE, RecordFiles};

use super::receipts::{Entry, Receipts};
use crate::Session;

const MAX_FOLDER_SIZE: u64 = 2 << 30;

/// The blobs of a folder, by their paths in it.
pub(super) type Listing = BTreeMap<String, ObjectId>;
/// Splits a project's path into the name of a folder and the path in it.
pub(super) type Split = for<'p> fn(&'p str) -> Option<(&'p str, &'p str)>;

/// The folder of a plan, a change or a standing approval.
#[derive(Clone, Default)]
pub(super) struct Directory {
    pub(super) own: Listing,
    /// For a plan, the folders of the changes that list it.
    of_changes: Vec<Listing>,
}

impl Directory {
    pub(super) fn plan_files(
        &self,
        tree: &WorkTree,
        rules: &Trusted,
    ) -> Result<PlanFiles, WorkflowError> {
        let changes = self.of_changes.iter().map(|listing| read(tree, listing));
        let changes: Vec<RecordFiles> = changes.collect::<Result<_, _>>()?;
        Ok(PlanFiles::from_files(read(tree, &self.own)?).with_change_among(&changes, &rules.root))
    }
}

/// The folders that `differences` touch, as they are afterwards. Receipts are no part of them.
pub(super) fn changed_folders(
    before: &BTreeMap<String, Directory>,
    differences: &[Difference],
    prefix: &str,
    split: Split,
) -> BTreeMap<String, Directory> {
    let mut found: BTreeMap<String, Directory> = BTreeMap::new();
    for one in differences.iter().filter(|one| is_plan_record(prefix, &one.path)) {
        let Some((name, file)) = one.path.strip_prefix(prefix).and_then(split) else { continue };
        if file.starts_with("receipts/") {
            continue;
        }
        let folder = found
            .entry(name.to_owned())
            .or_insert_with(|| before.get(name).cloned().unwrap_or_default());
        let written = one.after.as_ref().filter(|entry| entry.kind.is_file());
        match written.and_then(|entry| entry.id.clone()) {
            Some(id) => folder.own.insert(file.to_owned(), id),
            None => folder.own.remove(file),
        };
    }
    found
}

/// The folders of plans that `differences` touch. A signature of a change touches all of its plans.
pub(super) fn changed_plans(
    tree: &WorkTree,
    before: &BTreeMap<String, Directory>,
    differences: &[Difference],
) -> Result<BTreeMap<String, Directory>, WorkflowError> {
    let mut found = changed_folders(before, differences, tree.prefix(), split_plan_path);
    let mut listed: BTreeMap<String, Vec<Listing>> = BTreeMap::new();
    for (name, directory) in &mut found {
        if !directory.own.contains_key(PLAN_FILE) {
            directory.of_changes.clear();
        }
        let change = read_file(tree, &directory.own, CHANGE_FILE)?;
        let change = change.and_then(|bytes| parse_change(name, bytes));
        for plan in change.iter().flat_map(|change| change.content().plans.keys()) {
            listed.entry(plan.to_string()).or_default().push(directory.own.clone());
        }
    }
    for (name, of_changes) in listed {
        let plan = found.get(&name).or(before.get(&name)).map(|directory| directory.own.clone());
        if let Some(own) = plan.filter(|files| files.contains_key(PLAN_FILE)) {
            found.insert(name, Directory { own, of_changes });
        }
    }
    Ok(found)
}

/// The `plan.json` of a folder, or else its `change.json`.
pub(super) fn read_document(
    tree: &WorkTree,
    listing: &Listing,
) -> Result<Option<Vec<u8>>, WorkflowError> {
    read_file(tree, listing, if listing.contains_key(PLAN_FILE) { PLAN_FILE } else { CHANGE_FILE })
}

fn read_file(
    tree: &WorkTree,
    listing: &Listing,
    name: &str,
) -> Result<Option<Vec<u8>>, WorkflowError> {
    let Some(blob) = listing.get(name) else { return Ok(None) };
    Ok(read(tree, &Listing::from([(name.to_owned(), blob.clone())]))?.remove(name))
}

/// Reads a folder.
pub(super) fn read(tree: &WorkTree, listing: &Listing) -> Result<RecordFiles, WorkflowError> {
    let (names, ids): (Vec<&String>, Vec<ObjectId>) =
        listing.iter().map(|(name, id)| (name, id.clone())).unzip();
    let blobs = tree.repository().blobs(&ids, MAX_FOLDER_SIZE)?;
    let file = |((name, id), bytes): ((&String, &ObjectId), Option<Vec<u8>>)| {
        let bytes = bytes.ok_or_else(|| RequestError::MissingBlob(id.to_string()))?;
        Ok((name.clone(), crlf_to_lf(bytes)))
    };
    names.into_iter().zip(&ids).zip(blobs).map(file).collect()
}

/// A plan, and what the gate said about it.
pub(super) struct Examined {
    pub(super) name: String,
    pub(super) checks: OfflineChecks,
    /// The receipts of its apply.
    pub(super) run: Vec<Entry>,
    /// Whether a receipt stands in for the policies.
    pub(super) policies_by_receipt: bool,
}

impl Examined {
    pub(super) fn passes(&self) -> bool {
        self.checks.refusals().is_empty()
    }
}

/// What a plan is examined against.
#[derive(Clone, Copy)]
pub(super) struct Examiner<'a> {
    pub(super) rules: &'a Trusted,
    pub(super) receipts: &'a Receipts,
    /// The approvals that have covered an earlier change.
    pub(super) used: &'a BTreeSet<(Digest, ApprovalId)>,
    /// The date of the merge; `None` to judge the apply alone.
    pub(super) merged_at: Option<Instant>,
}

impl Examiner<'_> {
    /// Judges a plan at the time of its receipt, if the folder has all that the apply spent. Otherwise
    /// it judges at the time of the merge, and evaluates the policies.
    pub(super) fn examine(
        &self,
        name: &str,
        mut plan: Plan,
        attestations: &Attestations,
        submission: &Submission,
        session: &Session<'_>,
    ) -> Examined {
        let Self { rules, receipts, used, merged_at } = *self;
        let (name, digest) = (name.to_owned(), plan.digest());
        let run = receipts.next_run(digest, &rules.root);
        let is_used = |id: &ApprovalId| {
            let key = (digest, id.clone());
            used.contains(&key) || receipts.spent.contains(&key)
        };
        let inputs = PastInputs {
            attestations,
            trusted: rules,
            submission,
            worker: Some(session.program.as_path()),
            accepted: &[],
            spent: &is_used,
            at: session.now(),
        };
        if let Some(Entry { receipt, .. }) = run.first() {
            let spent = &|id: &ApprovalId| is_used(id) || !receipt.approvals.contains(id);
            let has_same_policies =
                rules.bundle.accepted_digests().contains(&receipt.policy_digest);
            let worker = (!has_same_policies).then_some(session.program.as_path());
            let at = receipt.started_at;
            let accepted = receipt.accepted.as_ref().map_or(&[][..], |one| &one.denials);
            let checks = verify_past(plan, PastInputs { worker, accepted, spent, at, ..inputs });
            let is_here = |id: &ApprovalId| checks.spendable().any(|said| said.approval_id == *id);
            if merged_at.is_none()
                || (checks.refusals().is_empty() && receipt.approvals.iter().all(is_here))
            {
                return Examined { name, checks, run, policies_by_receipt: has_same_policies };
            }
            plan = checks.plan().clone();
        }
        // A commit cannot be older than the signatures that it has.
        let statements = attestations
            .approvals
            .iter()
            .filter_map(|one| approval::read_for_audit(one, &rules.root).ok());
        let signed_at =
            statements.map(|one| one.predicate.approved_at).filter(|at| *at <= session.now());
        let at = signed_at.chain(merged_at).max().unwrap_or_else(|| session.now());
        let checks = verify_past(plan, PastInputs { at, ..inputs });
        Examined { name, checks, run, policies_by_receipt: false }
    }
}

/// Opens the plan of a folder; `None` if it has no valid one.
pub(super) fn open(files: &PlanFiles) -> Option<Plan> {
    Plan::open(files.bytes.clone()).ok().filter(|plan| !plan.only_lists_plans())
}
