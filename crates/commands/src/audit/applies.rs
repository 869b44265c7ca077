//! Adds what no commit is: the applies of proposals, and the reviews of emergencies.

use std::collections::BTreeSet;

use countersign_core::document::ids::Digest;
use countersign_core::instant::Instant;
use countersign_gate::{Submission, emergency};
use countersign_project::attestations::{Attestations, PlanFiles};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::auditor::{Auditor, BATCH, Snapshot};
use super::plans::{self, Examined, Examiner};
use super::receipts::Entry;
use super::row::{Kind, Review, Row};
use crate::Session;
use crate::outstanding::FollowUps;

impl Auditor<'_> {
    /// Returns all rows, with one for each apply that no change of the branch accounts for.
    pub(super) fn finish(mut self, session: &mut Session<'_>) -> Result<Vec<Row>, WorkflowError> {
        let open = self.receipts.open.iter().filter(|(_, entries)| !entries.is_empty());
        let open: Vec<Digest> = open.map(|(plan, _)| *plan).collect();
        let mut applies = Vec::new();
        for some in open.chunks(BATCH) {
            session.progress("judging the applies");
            let is_exception = |plan: &&Digest| {
                self.receipts
                    .open
                    .get(plan)
                    .into_iter()
                    .flatten()
                    .any(|one| one.receipt.basis.is_some())
            };
            self.stored = self
                .receipts
                .stored_plans(&some.iter().filter(is_exception).copied().collect::<Vec<_>>())?;
            for plan in some {
                while let Some(first) =
                    self.receipts.open.get(plan).and_then(|entries| entries.first()).cloned()
                {
                    let (row, run) = self.judge_apply(*plan, &first, session)?;
                    self.receipts.take(*plan, &[run, vec![first]].concat());
                    applies.extend(row);
                }
            }
        }
        let mut rows = std::mem::take(&mut self.rows);
        // A commit that only brings a plan needs no row beside that of its apply.
        let commits: BTreeSet<&String> = applies.iter().map(|row| &row.commit).collect();
        rows.retain(|row| row.kind != Kind::Outside || !commits.contains(&row.commit));
        rows.extend(applies);
        for row in &mut rows {
            row.review = self.find_review(row, session.now())?;
        }
        Ok(rows)
    }

    /// The rules that a receipt names. The configuration may have changed while they stayed the same.
    fn rules_of(&self, entry: &Entry) -> Vec<&Trusted> {
        let version = entry.receipt.trust_version.parse().unwrap_or(u64::MAX);
        let mut all = self.rules.versions().iter();
        let is_named = |rules: &&Trusted| {
            rules.root.version() == version
                && rules.bundle.accepted_digests().contains(&entry.receipt.policy_digest)
        };
        let named: Vec<&Trusted> = all.clone().filter(is_named).collect();
        if !named.is_empty() {
            return named;
        }
        // They were never committed as they were then, or never approved.
        all.clone()
            .find(|rules| rules.root.version() >= version)
            .or(all.next_back())
            .into_iter()
            .collect()
    }

    /// Judges the apply that begins with `first`, and returns its receipts. It is approved if the
    /// plan's folder ever had the approvals that it spent.
    fn judge_apply(
        &self,
        plan: Digest,
        first: &Entry,
        session: &Session<'_>,
    ) -> Result<(Option<Row>, Vec<Entry>), WorkflowError> {
        let receipt = &first.receipt;
        let mut row = Row::new(Kind::Uncovered, receipt.started_at, String::new(), String::new());
        let mut all_rules = self.rules_of(first);
        all_rules.retain(|rules| {
            self.receipts
                .next_run(plan, &rules.root)
                .first()
                .is_some_and(|one| one.receipt == *receipt)
        });
        let run = all_rules
            .first()
            .map(|rules| self.receipts.next_run(plan, &rules.root))
            .unwrap_or_default();
        let mut folders: Vec<(String, Option<usize>, PlanFiles)> = Vec::new();
        for Snapshot { name, directory, step, rules } in
            self.snapshots.get(&plan).into_iter().flatten()
        {
            let Some(rules) = self.rules.versions().get(*rules) else { continue };
            folders.push((name.clone(), Some(*step), directory.plan_files(self.tree, rules)?));
        }
        // The plan of a standing approval has no signatures, and counts only with its merge.
        let stored = self.stored.get(&plan).map(|one| (one.name.to_string(), one.file_bytes()));
        let mut elsewhere = stored.filter(|(_, files)| files.len() > 1);
        let mut follow_up = None;
        if folders.is_empty() && elsewhere.is_none() {
            let recorded = FollowUps::recorded(self.tree)?;
            elsewhere = recorded.find(plan);
            follow_up = all_rules.first().and_then(|rules| recorded.find_verified(plan, rules));
        }
        if let Some((name, files)) = elsewhere {
            folders.push((name, None, PlanFiles::from_files(files)));
        }
        let mut refused: Option<(Examined, Option<usize>)> = None;
        'search: for (name, step, files) in &folders {
            for rules in &all_rules {
                let Some(opened) = plans::open(files) else { continue };
                let examiner = Examiner {
                    rules,
                    receipts: &self.receipts,
                    used: &BTreeSet::new(),
                    merged_at: None,
                };
                let examined = examiner.examine(
                    name,
                    opened,
                    &files.attestations,
                    &Submission::Draft,
                    session,
                );
                let passes = examined.passes();
                refused = Some((examined, *step));
                if passes {
                    break 'search;
                }
            }
        }
        if let Some((examined, step)) = refused {
            let step = step.and_then(|step| self.history.steps.get(step));
            row.commit = step.map(|step| step.id.to_string()).unwrap_or_default();
            let proposal = &examined.checks.plan().document().proposal;
            row.requester = all_rules
                .first()
                .and_then(|rules| rules.root.principal(&proposal.planner))
                .map(|one| one.person().to_string())
                .unwrap_or_default();
            // A job plans a follow-up for the authors of the merges that it carries.
            if let Some(follow_up) = follow_up {
                let authors = follow_up.entry.authors.iter().map(ToString::to_string);
                row.requester = Vec::from_iter(authors).join(", ");
            }
            return Ok((Some(row.with_plan(&examined)), run));
        }
        if run.is_empty() && !first.in_ledger {
            return Ok((None, run));
        }
        row.reason = match (run.is_empty(), self.stored.contains_key(&plan)) {
            (true, _) => format!(
                "no applier of the approved configuration has signed its receipt as {}",
                receipt.principal
            ),
            (false, true) => {
                "it was applied for a merge that this branch does not show as covered".to_owned()
            }
            (false, false) => "it was applied, and the branch never had its plan".to_owned(),
        };
        row.target = format!("{}/{}", receipt.environment, receipt.target);
        (row.digest, row.result) =
            (Some(plan), run.last().unwrap_or(first).receipt.outcome.as_str());
        Ok((Some(row), run))
    }

    /// The first signatures that review an emergency, under the rules of their time.
    fn find_review(&self, row: &Row, now: Instant) -> Result<Option<Review>, WorkflowError> {
        let (Some((environment, found)), Some(plan)) = (&row.emergency, row.digest) else {
            return Ok(None);
        };
        // An apply that changed nothing needs no review, unless the merge was the change.
        if row.step.is_none() && row.result == "failed-clean" {
            return Ok(None);
        }
        let by = found.review_by;
        for snapshot in self.snapshots.get(&plan).into_iter().flatten() {
            let Some(step) = self.history.steps.get(snapshot.step) else { continue };
            let Some(rules) = self.rules.versions().get(snapshot.rules) else { continue };
            let in_folder = snapshot.directory.plan_files(self.tree, rules)?.attestations;
            let is_beside = rules.config.keeps_records_in_refs();
            for (signed, rules) in self.possible_reviews(snapshot, in_folder)? {
                let reviews = emergency::reviews(found, plan, environment, &signed, &rules.root);
                let status = emergency::count_reviews(found, environment, &reviews, &rules.root);
                let Some(status) = status.ok().filter(|status| status.is_met()) else { continue };
                let reviewers: BTreeSet<_> =
                    status.counted.into_iter().map(|counted| counted.principal).collect();
                // No commit of the branch dates a signature in a ref.
                let dated = reviews
                    .iter()
                    .filter(|review| is_beside && reviewers.contains(&review.principal));
                let at = dated.map(|review| review.approved_at).fold(step.time, Instant::max);
                return Ok(Some(Review::Done { by, at, reviewers }));
            }
        }
        Ok(Some(if now > by { Review::Overdue { by } } else { Review::Due { by } }))
    }

    /// The signatures of a plan's folder, and those that its merge got later, each with rules to judge by.
    fn possible_reviews(
        &self,
        snapshot: &Snapshot,
        mut signed: Attestations,
    ) -> Result<Vec<(Attestations, &Trusted)>, WorkflowError> {
        let since = self.rules.versions().iter().skip(snapshot.rules);
        let Some(merge) = self.history.recorded_at(snapshot.step) else {
            return Ok(since.take(1).map(|rules| (signed.clone(), rules)).collect());
        };
        // The applier records a review only while its signer is enrolled, which may have begun later.
        signed.approvals.extend(merge.records.decisions(self.tree)?);
        let mut all = Vec::from_iter(since.map(|rules| (signed.clone(), rules)));
        // Anybody can still write the ref, so only today's keys count there.
        signed
            .approvals
            .extend(self.history.records.with_late_decisions(merge).decisions(self.tree)?);
        all.extend(self.rules.in_force().map(|rules| (signed, rules)));
        Ok(all)
    }
}
