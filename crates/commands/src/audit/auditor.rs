//! Follows the branch from its first commit, and keeps the rules that were last approved.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{PushRecords, WorkTree, split_standing_path};
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_gate::standing::{StandingFolder, TERMS_FILE};
use countersign_ledger::StoredPlan;
use countersign_project::attestations::Attestations;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::history::find::Search;

use super::Limit;
use super::authors::AuditedBranch;
use super::change::Judged;
use super::plans::{self, Directory};
use super::receipts::Receipts;
use super::row::{Kind, Row};
use crate::Session;
use crate::history::{ApprovedRules, Candidate, Clues, History, MAX_COMMITS, Step};

/// For how many commits or applies the stored plans are read at once.
pub(super) const BATCH: usize = 200;

/// A plan's folder, as a commit left it.
pub(super) struct Snapshot {
    pub(super) name: String,
    pub(super) directory: Directory,
    pub(super) step: usize,
    /// The place in [`Auditor::rules`] of the rules that were in force then.
    pub(super) rules: usize,
}

/// What is known about the branch up to the commit being judged.
pub(super) struct Auditor<'w> {
    pub(super) tree: &'w WorkTree,
    pub(super) branch: &'w AuditedBranch,
    /// That of the branch.
    pub(super) history: &'w History,
    pub(super) receipts: Receipts,
    pub(super) push_records: PushRecords,
    pub(super) rebuild: bool,
    pub(super) period: (Option<Limit>, Option<Limit>),
    pub(super) rules_since: Option<usize>,
    /// The last commit of the first push. Up to there, the rules change without approval.
    pub(super) start: Option<usize>,
    pub(super) rules: ApprovedRules,
    /// Who has changed the rules since, without approval; `None` if nobody has.
    pub(super) bypassed_by: Option<BTreeSet<Label>>,
    pub(super) plans: BTreeMap<String, Directory>,
    standing: BTreeMap<String, Directory>,
    /// The merged plans that have covered nothing yet, with the paths that they would change.
    pub(super) pending: BTreeMap<String, BTreeSet<String>>,
    pub(super) snapshots: BTreeMap<Digest, Vec<Snapshot>>,
    pub(super) used: BTreeSet<(Digest, ApprovalId)>,
    /// The plans of standing approvals for the commits at hand.
    pub(super) stored: BTreeMap<Digest, StoredPlan>,
    /// The plans whose receipts have spared a merge of the period its build.
    vouching: BTreeSet<Digest>,
    /// Those that a later merge brings or signs again. A receipt does not say which job it is from.
    pub(super) doubted: BTreeSet<Digest>,
    pub(super) rows: Vec<Row>,
}

impl<'w> Auditor<'w> {
    pub(super) fn new(
        tree: &'w WorkTree,
        branch: &'w AuditedBranch,
        receipts: Receipts,
        rebuild: bool,
    ) -> Self {
        Self {
            tree,
            branch,
            history: &branch.history,
            receipts,
            push_records: PushRecords::default(),
            rebuild,
            period: (None, None),
            rules_since: None,
            start: None,
            rules: ApprovedRules::default(),
            bypassed_by: None,
            plans: BTreeMap::new(),
            standing: BTreeMap::new(),
            pending: BTreeMap::new(),
            snapshots: BTreeMap::new(),
            used: BTreeSet::new(),
            stored: BTreeMap::new(),
            vouching: BTreeSet::new(),
            doubted: BTreeSet::new(),
            rows: Vec::new(),
        }
    }

    /// Judges every change of the branch.
    pub(super) fn walk(&mut self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        self.push_records = PushRecords::load(self.tree.repository())?;
        // The first commit whose stored plans are not read yet.
        let mut next_batch = 0;
        self.history.walk(0, session, |at, _, session| {
            if at >= next_batch && self.rules.in_force().is_some() {
                self.load_stored_plans(at)?;
                next_batch = at + BATCH;
            }
            let judged = self.judge_from(at, session)?;
            let last = *judged.range.end();
            self.accept(judged, session).map(|()| last)
        })
    }

    /// Judges the merge that begins with a commit: the first of the proposals that passes.
    fn judge_from(&self, at: usize, session: &mut Session<'_>) -> Result<Judged, WorkflowError> {
        let alone = Candidate::of_commits(at..=at);
        let Some(rules) = self.rules.in_force() else { return self.judge(&alone, session) };
        let recorded = self.history.recorded_candidates(at, rules);
        let is_recorded = recorded.iter().any(|version| version.seen_at.is_some());
        let ends_push = |last: &Step| self.has_receipt_of_push(at, last);
        let mut clues = Clues::new(self.history, &rules.config);
        clues.recorded_ends = recorded.iter().map(|version| *version.range.end()).collect();
        clues.ends_push = &ends_push;

        let mut search = Search::new(at);
        let mut refused: Option<Judged> = None;
        while let Some(end) = search.next_end(&mut clues) {
            let is_alone = end == at;
            let unrecorded =
                if is_recorded { None } else { self.history.unrecorded_candidate(at..=end, rules) };
            let versions = recorded.iter().filter(|version| *version.range.end() == end);
            for candidate in versions.chain(&unrecorded) {
                let judged = self.judge(candidate, session)?;
                if judged.passes() {
                    return Ok(judged);
                }
                if judged.is_uncovered() && (is_alone || candidate.seen_at.is_some()) {
                    refused.get_or_insert(judged);
                }
            }
            let may_be_committed = if is_alone {
                refused.is_none()
            } else {
                let is_pushed = self.history.steps.get(end).is_some_and(ends_push);
                self.history.may_be_committed_merge(&(at..=end), is_pushed, rules)
                    && !refused.as_ref().is_some_and(|judged| judged.is_rejected)
                    && (is_recorded || !self.has_rejected_ref(at, rules)?)
            };
            if may_be_committed {
                let judged = self.judge(&Candidate::of_commits(at..=end), session)?;
                if judged.passes() {
                    return Ok(judged);
                }
                if is_alone {
                    refused = Some(judged);
                }
            }
        }
        refused.map_or_else(|| self.judge(&alone, session), Ok)
    }

    /// Whether a commit alone is a pull request that somebody has rejected in its ref.
    fn has_rejected_ref(&self, at: usize, rules: &Trusted) -> Result<bool, WorkflowError> {
        let Some(candidate) = self.history.unrecorded_candidate(at..=at, rules) else {
            return Ok(false);
        };
        Ok(!candidate.records.rejections(self.tree, rules)?.is_empty())
    }

    /// Whether a row at this time and place is reported.
    pub(super) fn is_in_period(&self, time: Instant, step: usize) -> bool {
        let (since, until) = self.period;
        since.is_none_or(|since| since.is_passed(time, Some(step)))
            && !until.is_some_and(|until| until.is_passed(time, Some(step)))
    }

    fn load_stored_plans(&mut self, at: usize) -> Result<(), WorkflowError> {
        let steps = self.history.steps.iter().skip(at);
        let used = steps
            .take(BATCH + MAX_COMMITS)
            .filter_map(|step| self.receipts.standing.get(step.id.as_str()));
        self.stored = self
            .receipts
            .stored_plans(&used.flat_map(BTreeMap::keys).copied().collect::<Vec<_>>())?;
        Ok(())
    }

    /// Whether the receipt of an auto-approval says that a push ended with `last`, and began by `at`.
    fn has_receipt_of_push(&self, at: usize, last: &Step) -> bool {
        let earlier = self.history.steps.get(..at).unwrap_or_default();
        let pushes = self.receipts.standing.get(last.id.as_str()).into_iter().flatten();
        pushes
            .map(|(_, push)| &push.base)
            .any(|base| earlier.iter().any(|step| step.id.as_str() == base))
    }

    /// Moves past a change.
    fn accept(&mut self, judged: Judged, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let Judged {
            range,
            differences,
            rows,
            covering,
            keeping,
            brought,
            is_vouched,
            waiting,
            rules_approved,
            rule_editors,
            ..
        } = judged;
        let (prefix, step) = (self.tree.prefix(), *range.end());
        self.rows.extend(rows);
        self.doubted.extend(brought.intersection(&self.vouching));
        if is_vouched {
            self.vouching.extend(brought);
        }
        let is_reset = self.rules_since.is_some_and(|since| range.contains(&since));
        if let Some(last) =
            self.history.slice(&range).last().filter(|_| rules_approved == Some(true) || is_reset)
        {
            self.load_rules(last, step, session)?;
        } else if rules_approved == Some(false) {
            self.bypassed_by.get_or_insert_default().extend(rule_editors);
        }
        for (name, directory) in plans::changed_plans(self.tree, &self.plans, &differences)? {
            self.pending.remove(&name);
            if let Some(bytes) = plans::read_document(self.tree, &directory.own)? {
                let rules = self.rules.versions().len().saturating_sub(1);
                let snapshot =
                    Snapshot { name: name.clone(), directory: directory.clone(), step, rules };
                self.snapshots.entry(Digest::of(&bytes)).or_default().push(snapshot);
            }
            self.plans.insert(name, directory);
        }
        self.pending.extend(waiting);
        for one in covering.iter().chain(&keeping) {
            let digest = one.checks.plan().digest();
            self.pending.remove(&one.name);
            self.used.extend(one.checks.spendable().map(|said| (digest, said.approval_id.clone())));
        }
        for plan in covering {
            self.receipts.take(plan.checks.plan().digest(), &plan.run);
        }
        let standing =
            plans::changed_folders(&self.standing, &differences, prefix, split_standing_path);
        if !standing.is_empty() || rules_approved == Some(true) || is_reset {
            self.standing.extend(standing);
            self.load_standing()?;
        }
        Ok(())
    }

    fn load_rules(
        &mut self,
        last: &Step,
        step: usize,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let is_first = self.rules.in_force().is_none();
        if !self.rules.accept(&last.id, self.tree, session)? {
            self.bypassed_by.get_or_insert_default();
            return Ok(());
        }
        if is_first {
            let author = self
                .branch
                .commits
                .get(step)
                .and_then(|commits| commits.first())
                .map(|one| one.commit.name.clone())
                .unwrap_or_default();
            let row = Row::new(Kind::RuleChange, last.time, last.id.to_string(), author);
            self.rows.push(Row {
                reason: "the first configuration".to_owned(),
                step: Some(step),
                ..row
            });
        }
        self.bypassed_by = None;
        // These rules may name other programs and addresses.
        session.with_cache(|known| known.external_access = None);
        Ok(())
    }

    fn load_standing(&mut self) -> Result<(), WorkflowError> {
        let mut folders = Vec::new();
        for (name, directory) in &self.standing {
            let mut files = plans::read(self.tree, &directory.own)?;
            let terms = files.remove(TERMS_FILE).unwrap_or_default();
            folders.push(StandingFolder {
                name: name.clone(),
                terms,
                attestations: Attestations::from_files(&files),
            });
        }
        self.rules.set_standing(folders);
        Ok(())
    }
}
