//! Finds the decisions that only the history of a pull request has, and the documents that they sign.
//!
//! Anybody with push access can write that history. So it only informs, signatures are verified, a document
//! is taken only by the digest that a signature names, and a history that cannot be read is empty.

use std::cmp::Reverse;

use countersign_change::request::{Records, RequestError, RequestRef, WorkTree, split_plan_path};
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, Decision};
use countersign_gate::OfflineChecks;
use countersign_gate::approval::{authenticate, read_for_audit};
use countersign_plan::Plan;
use countersign_project::git::{Commit, Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_verify::beside::{REQUESTS, request_subject};
use countersign_verify::records::{PLANS, crlf_to_lf};

use super::comparison::Edits;

/// Each of these commits takes two runs of Git.
const MAX_COMMITS: usize = 30;

/// A decision whose file was removed, or whose document was replaced.
pub(super) struct EarlierDecision {
    pub(super) statement: Approval,
    /// The digest that it signs.
    subject: Digest,
    /// Whether neither it nor its key is revoked.
    is_authentic: bool,
    /// The commit that has added it, and its directory in `plans/`. `None` for the whole pull request.
    place: Option<(ObjectId, String)>,
}

impl EarlierDecision {
    pub(super) fn is_of_whole_request(&self) -> bool {
        self.place.is_none()
    }

    /// Whether it signs this very plan, or the change that lists it.
    pub(super) fn is_about(&self, checks: &OfflineChecks) -> bool {
        checks.plan().digest() == self.subject
            || checks.change().is_some_and(|change| change.digest() == self.subject)
    }
}

/// The earlier decisions of one pull request, the newest first.
pub(crate) struct EarlierDecisions<'t> {
    tree: &'t WorkTree,
    decisions: Vec<EarlierDecision>,
}

impl<'t> EarlierDecisions<'t> {
    /// For what has no history of its own, such as an entry of a merge queue.
    pub(crate) fn none(tree: &'t WorkTree) -> Self {
        Self { tree, decisions: Vec::new() }
    }

    /// Reads the history of a pull request's ref.
    pub(crate) fn in_ref(tree: &'t WorkTree, beside: &RequestRef, trusted: &Trusted) -> Self {
        let Some(tip) = &beside.commit else { return Self::none(tree) };
        let all = tree.repository().commits(tip).unwrap_or_default();
        let commits = Commit::first_parents(&all, tip);
        let subject = request_subject(&trusted.config.name, beside.id.as_str());
        Self { tree, decisions: find(tree, &commits, Some(subject), trusted).unwrap_or_default() }
    }

    /// Reads the commits of a pull request that has its records on its branch.
    pub(crate) fn on_branch(
        tree: &'t WorkTree,
        base: &ObjectId,
        head: &ObjectId,
        trusted: &Trusted,
    ) -> Self {
        let all = tree.repository().authored_commits(base, head).unwrap_or_default();
        let oldest_first = all.iter().rev().map(|authored| &authored.commit);
        // A merge of the protected branch brings the decisions of other pull requests.
        let commits = Vec::from_iter(oldest_first.filter(|commit| commit.parents.len() == 1));
        Self { tree, decisions: find(tree, &commits, None, trusted).unwrap_or_default() }
    }

    pub(super) fn all(&self) -> &[EarlierDecision] {
        &self.decisions
    }

    /// The person's latest approval among those that nobody else can have signed.
    pub(super) fn latest_approval_by(&self, person: &Label) -> Option<&EarlierDecision> {
        self.decisions.iter().find(|earlier| {
            earlier.is_authentic
                && earlier.statement.principal == *person
                && earlier.statement.decision == Decision::Approve
        })
    }

    /// What a decision was about. `None` unless the history has exactly the signed bytes.
    pub(super) fn signed_edits(
        &self,
        decision: &EarlierDecision,
        trusted: &Trusted,
    ) -> Option<Edits> {
        let (commit, name) = decision.place.as_ref()?;
        let signed = self.open(commit, name, decision.subject, trusted)?;
        let Some(change) = signed.as_change() else { return Some(Edits::new(&[&signed], None)) };
        let mut plans = Vec::new();
        for (name, entry) in &change.content().plans {
            plans.push(self.open(commit, name.as_str(), entry.digest, trusted)?);
        }
        Some(Edits::new(&Vec::from_iter(&plans), Some(change)))
    }

    fn open(
        &self,
        commit: &ObjectId,
        name: &str,
        digest: Digest,
        trusted: &Trusted,
    ) -> Option<Plan> {
        let limit = u64::try_from(trusted.config.limits.max_plan_bytes).ok()?;
        let paths = self.tree.document_paths(name);
        let files = paths
            .iter()
            .filter_map(|path| self.tree.repository().file(commit, path, limit).ok()?);
        Plan::open(files.map(crlf_to_lf).find(|bytes| Digest::of(bytes) == digest)?).ok()
    }
}

/// The decisions that these commits, oldest first, add and then leave behind. `request` is what a
/// rejection of this whole pull request signs.
fn find(
    tree: &WorkTree,
    commits: &[&Commit],
    request: Option<Digest>,
    trusted: &Trusted,
) -> Result<Vec<EarlierDecision>, RequestError> {
    let pathspecs = [PLANS, REQUESTS].map(|folder| format!(":(literal){}{folder}", tree.prefix()));
    let changes = tree.repository().changes_of(commits, &pathspecs)?;
    let mut outdated = Vec::new();
    let mut later: Vec<&Difference> = Vec::new();
    for (commit, files) in commits.iter().zip(&changes).rev() {
        let added = files.iter().filter(|file| file.after.is_some()).map(|file| file.path.as_str());
        let paths = Vec::from_iter(added.filter(|path| is_outdated_decision(path, &later)));
        if !paths.is_empty() {
            outdated.push((&commit.id, paths));
        }
        later.extend(files);
    }

    let mut decisions = Vec::new();
    for (commit, paths) in outdated.into_iter().take(MAX_COMMITS) {
        let records = Records::at(tree, commit)?
            .only(|path| paths.contains(&format!("{}{path}", tree.prefix()).as_str()));
        for file in records.decisions(tree)? {
            let Ok(signed) = read_for_audit(&file, &trusted.root) else { continue };
            let place =
                split_plan_path(&file.name).map(|(name, _)| (commit.clone(), name.to_owned()));
            if place.is_some() || Some(signed.plan) == request {
                let is_authentic = authenticate(&file, signed.plan, &trusted.root).is_ok();
                let (subject, statement) = (signed.plan, signed.predicate);
                decisions.push(EarlierDecision { statement, subject, is_authentic, place });
            }
        }
    }
    decisions.sort_by_key(|earlier| Reverse(earlier.statement.approved_at));
    Ok(decisions)
}

/// Whether the path is that of a decision, and `later` commits remove it or change the document beside it.
fn is_outdated_decision(path: &str, later: &[&Difference]) -> bool {
    let Some((directory, _)) = path.rsplit_once("/approvals/") else { return false };
    later.iter().any(|file| {
        let name = file.path.strip_prefix(directory);
        (file.path == path && file.after.is_none())
            || matches!(name, Some("/plan.json" | "/change.json"))
    })
}
