//! Finds the decisions that only the history of a pull request has, and the documents that they sign.
//!
//! Anybody with push access can write that history. So it only informs, signatures are verified, a document
//! is taken only by the digest that a signature names, and a history that cannot be read is empty. No
//! signature names a pull request, so the name in the signed document has to show whose it is.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use countersign_change::request::{Records, RequestError, RequestRef, WorkTree, split_plan_path};
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Approval, Decision};
use countersign_core::instant::Instant;
use countersign_gate::approval::{authenticate, read_for_audit};
use countersign_gate::{CheckedApproval, OfflineChecks};
use countersign_plan::Plan;
use countersign_project::git::{Commit, Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_verify::beside::{REQUESTS, request_subject};
use countersign_verify::records::{PLANS, crlf_to_lf};

use super::briefing::RequestFacts;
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

    /// Whether its signer has decided the same about the current version of its plan. `None` if the pull
    /// request has no plan of that name.
    pub(super) fn is_renewed(&self, facts: &RequestFacts<'_>) -> Option<bool> {
        let (_, name) = self.place.as_ref()?;
        let current = facts.plans.iter().find(|checks| name_of(checks.plan()) == name.as_str())?;
        let Approval { principal, decision, .. } = &self.statement;
        let has_decided = decided_at(current, principal, *decision).is_some();
        Some(has_decided || current.is_emergency_signer(principal))
    }
}

/// When a person has last decided so about a current plan, whether or not that counts.
pub(super) fn decided_at(
    checks: &OfflineChecks,
    person: &Label,
    decision: Decision,
) -> Option<Instant> {
    let statements = checks.approvals().iter().filter_map(CheckedApproval::statement);
    let own = statements.filter(|said| (&said.principal, said.decision) == (person, decision));
    own.map(|said| said.approved_at).max()
}

fn name_of(plan: &Plan) -> &str {
    plan.document().proposal.name.as_str()
}

/// The earlier decisions of one pull request, the newest first.
pub(crate) struct EarlierDecisions<'t> {
    tree: &'t WorkTree,
    decisions: Vec<EarlierDecision>,
    /// What the names of its plans begin with, if they have its number.
    plan_prefix: Option<String>,
}

impl<'t> EarlierDecisions<'t> {
    /// For what has no history of its own, such as an entry of a merge queue.
    pub(crate) fn none(tree: &'t WorkTree) -> Self {
        Self { tree, decisions: Vec::new(), plan_prefix: None }
    }

    /// Reads the history of a pull request's ref.
    pub(crate) fn in_ref(tree: &'t WorkTree, beside: &RequestRef, trusted: &Trusted) -> Self {
        let Some(tip) = &beside.commit else { return Self::none(tree) };
        let all = tree.repository().commits(tip).unwrap_or_default();
        let commits = Commit::first_parents(&all, tip);
        let subject = request_subject(&trusted.config.name, beside.id.as_str());
        let decisions = find(tree, &commits, Some(subject), trusted).unwrap_or_default();
        Self { tree, decisions, plan_prefix: beside.id.plan_prefix() }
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
        let decisions = find(tree, &commits, None, trusted).unwrap_or_default();
        Self { tree, decisions, plan_prefix: None }
    }

    /// Whether the names of its documents have its number. Another pull request can have had any other name.
    pub(super) fn has_numbered_plans(&self) -> bool {
        self.plan_prefix.is_some()
    }

    pub(super) fn all(&self) -> &[EarlierDecision] {
        &self.decisions
    }

    /// The person's latest approval of a document of this pull request that they have not approved again.
    pub(super) fn latest_approval_by(
        &self,
        person: &Label,
        facts: &RequestFacts<'_>,
    ) -> Option<&EarlierDecision> {
        let mut approvals = self.authentic(person, Decision::Approve).into_iter();
        approvals.find(|earlier| {
            earlier.place.as_ref().is_some_and(|(_, name)| self.is_own_name(name, facts))
                && earlier.is_renewed(facts) != Some(true)
        })
    }

    /// Those decisions of a person that nobody else can have signed.
    fn authentic(&self, person: &Label, decision: Decision) -> Vec<&EarlierDecision> {
        let own = self.decisions.iter().filter(|earlier| {
            (&earlier.statement.principal, earlier.statement.decision) == (person, decision)
        });
        own.filter(|earlier| earlier.is_authentic).collect()
    }

    /// The version of the pull request that a decision was about. `None` unless the history has exactly
    /// the signed bytes, and they are of this pull request.
    pub(super) fn signed_edits(
        &self,
        decision: &EarlierDecision,
        facts: &RequestFacts<'_>,
    ) -> Option<Edits> {
        let (commit, _) = decision.place.as_ref()?;
        let signed = self.signed_document(decision, facts)?;
        let Some(change) = signed.as_change() else {
            let others = self.plans_signed_beside(&signed, &decision.statement, facts);
            return Some(Edits::new(&Vec::from_iter(others.iter().chain([&signed])), None));
        };
        let mut plans = Vec::new();
        for (name, entry) in &change.content().plans {
            plans.push(self.open(commit, name.as_str(), entry.digest, facts.trusted)?);
        }
        Some(Edits::new(&Vec::from_iter(&plans), Some(change)))
    }

    /// Without a change, each plan has a signature of its own. This finds the newest version of each other
    /// plan about which the signer of `statement` has decided the same.
    fn plans_signed_beside(
        &self,
        signed: &Plan,
        statement: &Approval,
        facts: &RequestFacts<'_>,
    ) -> Vec<Plan> {
        let Approval { principal, decision, .. } = statement;
        let mut names = BTreeSet::from([name_of(signed)]);
        let mut plans = Vec::new();
        for checks in &facts.plans {
            if decided_at(checks, principal, *decision).is_some()
                && names.insert(name_of(checks.plan()))
            {
                plans.push(checks.plan().clone());
            }
        }
        for earlier in self.authentic(principal, *decision) {
            if let Some((_, name)) = &earlier.place
                && names.insert(name.as_str())
            {
                plans.extend(self.signed_document(earlier, facts));
            }
        }
        plans
    }

    fn signed_document(
        &self,
        decision: &EarlierDecision,
        facts: &RequestFacts<'_>,
    ) -> Option<Plan> {
        let (commit, name) = decision.place.as_ref()?;
        let signed = self.open(commit, name, decision.subject, facts.trusted)?;
        self.is_own_name(name_of(&signed), facts).then_some(signed)
    }

    /// Whether a document of this name is of this pull request. Without a number in the names, only those
    /// of its current documents tell.
    fn is_own_name(&self, name: &str, facts: &RequestFacts<'_>) -> bool {
        if let Some(prefix) = &self.plan_prefix {
            return name.starts_with(prefix.as_str());
        }
        facts.plans.iter().any(|checks| {
            name_of(checks.plan()) == name
                || checks.change().is_some_and(|change| change.content().name.as_str() == name)
        })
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
