//! The check of a pull request, and the people who sign what its comment shows.

use serde_json::{Value, json};

use super::{Stop, World, only_if};
use crate::account::{Basis, Change, Decision, Signature, Signer, quorum};
use crate::adopt::{key_file, secret_file};
use crate::computer::Output;
use crate::host::{Commit, branch};
use crate::promise::{Promise, Violation};
use crate::settings::Edit;
use crate::story::{Method, Number, Person};

/// One run of `ci request`.
#[derive(Clone)]
pub(super) struct Check {
    base: Commit,
    head: Commit,
    change: Change,
    pub(super) output: Output,
    /// Those of the documents that the comment shows.
    digests: Vec<String>,
    /// What those documents do. The plan for a cluster stays when a duplicate is merged and not applied.
    shown_edits: Vec<Edit>,
}

impl Check {
    pub(super) fn is_green(&self) -> bool {
        self.output.code == 0
    }
}

impl World {
    /// The commit that the Git host checks out for the check.
    pub(super) fn test_merge(&self, number: Number) -> Result<Commit, Stop> {
        let merge = self.host.prepare_merge("main", &self.head(number)?, Method::MergeCommit);
        merge.ok_or(Stop::Impossible)
    }

    pub(super) fn change_to(&self, commit: &str, request: Option<Number>) -> Change {
        Change { request, before: self.main_values(), after: self.host.values(commit) }
    }

    /// The current result of the check. It runs only when somebody looks, which saves most of the time.
    pub(super) fn check(&mut self, number: Number) -> Result<Check, Stop> {
        let head = self.head(number)?;
        let request = &self.requests[&number];
        let previous = request.last_check.clone();
        if !request.needs_check {
            return Ok(previous.unwrap());
        }
        let merge = self.test_merge(number)?;
        self.host.set_ref(&format!("refs/pull/{number}/head"), &head);
        let event = json!({
            "action": if previous.is_some() { "synchronize" } else { "opened" },
            "number": number,
            "before": previous.as_ref().map(|check| &check.head),
            "sender": {"login": request.pusher.unwrap_or(Person::Alice).to_string()},
            "pull_request": {
                "user": {"login": "alice"},
                "base": {"ref": "main", "sha": self.host.main()},
                "head": {"ref": branch(number), "sha": head, "repo": {"full_name": "team/shop"}},
            },
        });
        let mut check = self.run_check(&merge, Some(number), event);
        // With records on the branch, the check has pushed.
        check.head = self.head(number)?;
        self.host.set_ref(&format!("refs/pull/{number}/head"), &check.head);

        if let Some(same) = previous.as_ref().filter(|previous| previous.digests == check.digests)
            && check.shown_edits.is_empty()
            && self.target.is_some()
        {
            check.shown_edits.clone_from(&same.shown_edits);
        }
        if previous.is_some_and(|previous| previous.digests != check.digests) {
            self.account.note_new_plans(number);
            let request = self.request(number);
            request.was_replanned_after_signing |= !request.signers.is_empty();
        }
        self.account.checked_edits.insert(number, check.change.edits());
        self.request(number).last_check = Some(check.clone());
        self.request(number).needs_check = false;
        self.ensure_green_is_signed(&check)?;
        self.ensure_approved_is_green(number, &check)?;
        Ok(check)
    }

    pub(super) fn run_check(&self, merge: &str, request: Option<Number>, event: Value) -> Check {
        let key = secret_file(self.root.path(), "keys/shop/ci-planner");
        let runner = self.runner(event).with("COUNTERSIGN_PLANNER_KEY", key);
        runner.git(&format!("checkout --detach {merge}"));
        let output = runner.countersign("ci request --comment ../comment.md");
        let change = self.change_to(merge, request);
        Check {
            base: self.host.main(),
            head: merge.to_owned(),
            shown_edits: change.edits(),
            change,
            digests: digests_in(&runner.read("../comment.md")),
            output,
        }
    }

    pub(super) fn ensure_green_is_signed(&self, check: &Check) -> Result<(), Violation> {
        for finding in self.account.judge(&check.change, self.clock.elapsed()) {
            if check.is_green() && finding.basis == Basis::Nothing {
                let summary = format!(
                    "the check passes {} for {}",
                    finding.edit.setting,
                    finding.environment.name()
                );
                return Err(Promise::UnsignedIsRefused.broken(summary, &check.output.text()));
            }
        }
        Ok(())
    }

    /// Without this promise, a check that is always red would keep all the others.
    fn ensure_approved_is_green(&self, number: Number, check: &Check) -> Result<(), Violation> {
        let request = &self.requests[&number];
        if !check.is_green()
            && request.is_freshly_approved
            && !request.was_rejected
            && request.catch_up_review.is_none()
            && !check.change.edits().is_empty()
            && !self.is_target_disturbed
            && self.host.is_ancestor(&check.base, &check.head)
        {
            let summary = format!("the check of #{number} is red");
            return Err(Promise::ApprovedIsGreen.broken(summary, &check.output.text()));
        }
        Ok(())
    }

    /// People wait for the comment about the newest commits, but not for one about the newest signature.
    pub(super) fn wait_for_comment(&mut self, number: Number) -> Result<(), Stop> {
        let head = self.head(number)?;
        let request = &self.requests[&number];
        let is_current = request.last_check.as_ref().is_some_and(|check| {
            check.base == self.host.main() && (check.head == head || request.pusher.is_some())
        });
        if !is_current || self.is_target_disturbed {
            self.check(number)?;
        }
        Ok(())
    }

    pub(super) fn review(
        &mut self,
        number: Number,
        person: Person,
        decision: Decision,
    ) -> Result<(), Stop> {
        self.wait_for_comment(number)?;
        only_if(self.sign(number, person, decision))
    }

    pub(super) fn approve_by_quorum(&mut self, number: Number) -> Result<(), Stop> {
        self.wait_for_comment(number)?;
        self.collect_approvals(number);
        self.request(number).is_freshly_approved = true;
        Ok(())
    }

    /// Also for a pull request that is merged.
    pub(super) fn collect_approvals(&mut self, number: Number) {
        for &person in quorum(&self.main_values()) {
            self.sign(number, person, Decision::Approval);
        }
    }

    /// Returns whether the command has pushed a signature.
    pub(super) fn sign(&mut self, number: Number, person: Person, decision: Decision) -> bool {
        let check = self.requests[&number].last_check.clone().unwrap();
        let laptop = self.computer(&person.to_string());
        laptop.check_out("main");
        let signer = Signer::under(&self.main_values(), person);
        let digests = check.digests.join(",");
        let command = match decision {
            Decision::Approval => format!("approve --digest={digests}"),
            Decision::Emergency => format!("approve --digest={digests} --emergency --reason down"),
            Decision::Rejection => "reject --reason no".to_owned(),
        };
        let places = [branch(number), format!("refs/countersign-requests/{number}")];
        let before = places.each_ref().map(|place| self.host.find(place));
        laptop.countersign(&format!("{command} --pr {number} --key {}", key_file(&laptop, signer)));
        let after = places.each_ref().map(|place| self.host.find(place));
        self.request(number).needs_check = true;
        if after == before {
            return false;
        }

        if let Some(head) = &after[0] {
            self.host.set_ref(&format!("refs/pull/{number}/head"), head);
        }
        let request = self.request(number);
        request.signers.push(signer);
        request.was_rejected |= decision == Decision::Rejection;
        if after[0] != before[0] {
            request.pusher = Some(person);
        }
        let time = self.clock.elapsed();
        // Without a plan, `approve` only withdraws a rejection.
        let has_signed = decision != Decision::Approval
            || after.iter().flatten().any(|commit| {
                let files = laptop.git(&format!("-C ../../origin.git ls-tree -r {commit} plans"));
                files.contains(&format!("/approvals/{person}-"))
            });
        self.account.add(Signature {
            request: number,
            signer,
            decision,
            edits: if has_signed { check.shown_edits } else { Vec::new() },
            time,
        });
        self.count_late_signatures(number);
        true
    }

    /// A signature may come after the merge.
    fn count_late_signatures(&mut self, number: Number) {
        for landing in &mut self.landings {
            let findings = self.account.judge(&landing.change, self.clock.elapsed());
            let is_complete = findings.iter().all(|finding| finding.basis != Basis::Nothing);
            for (old, new) in landing.findings.iter_mut().zip(findings) {
                if matches!(new.basis, Basis::People(_)) {
                    old.basis = new.basis;
                }
            }
            if landing.change.request == Some(number) && is_complete {
                self.account.spend(&landing.change, &landing.findings);
                landing.written.clear();
            }
        }
    }
}

pub(super) fn digests_in(review: &str) -> Vec<String> {
    let words = review.split(|letter: char| !letter.is_ascii_hexdigit());
    words.filter(|word| word.len() == 64).map(str::to_owned).collect()
}
