//! Compares what `audit`, the verifier and the publisher say about main with the account.

use countersign_verify::git::Repository;
use countersign_verify::history::{self, Range};

use super::{Landing, World};
use crate::account::{Basis, meet_quorum};
use crate::computer::Computer;
use crate::host::{Commit, values_at};
use crate::promise::{Promise, Violation};
use crate::settings::{Edit, Environment, Setting, Values, Workload};
use crate::story::Variant;

const PUBLISH: &str = "publish --from ../../origin.git --to ../../published.git";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Judge {
    Audit,
    Verifier,
    Publisher,
}

impl Judge {
    fn name(self) -> String {
        format!("the {self:?}").to_lowercase()
    }
}

impl World {
    pub(super) fn audit(&self) -> Result<(), Violation> {
        let auditor = self.new_computer("auditor");
        self.run_audit(&auditor)?;
        // The verifier needs edition 2.
        if self.setup.has(Variant::FirstEdition) {
            return Ok(());
        }
        self.run_verifier(&auditor)
    }

    fn run_audit(&self, auditor: &Computer) -> Result<(), Violation> {
        let output = auditor.countersign(&format!("audit --since {} -o json", self.start));
        let Some(rows) = output.json()["rows"].as_array().cloned() else {
            return Err(Promise::GreenIsAccepted
                .broken("the audit has no result".to_owned(), &output.text()));
        };
        let mut refused = Vec::new();
        let mut refuses_an_apply = false;
        let mut reasons = String::new();
        for row in rows.iter().filter(|row| row["kind"] == "uncovered") {
            let commit = row["commit"].as_str().unwrap();
            if commit.is_empty() {
                refuses_an_apply = true;
            } else {
                refused.extend(self.host.commits(&format!("-{} {commit}", row["commits"])));
            }
            reasons += &format!("{commit:.12} {}\n", row["reason"]);
        }
        let is_review_overdue = rows.iter().any(|row| row["review"]["state"] == "overdue");
        let code = if reasons.is_empty() && !is_review_overdue { 0 } else { 11 };
        assert_eq!(output.code, code, "{}", output.text());
        self.compare(Judge::Audit, &refused, &reasons)?;
        // Each write has been judged already. A receipt may only fall with the merge that it belongs to.
        // If the audit takes a merge past the check for a part of the next one, only its receipt gives it away.
        let has_hidden_merge = (0..self.landings.len()).any(|index| {
            self.landings[index].green.is_none() && self.may_miss(Judge::Audit, index)
        });
        if refuses_an_apply && refused.is_empty() && !has_hidden_merge {
            return Err(
                Promise::GreenIsAccepted.broken("the audit refuses an apply".to_owned(), &reasons)
            );
        }
        Ok(())
    }

    fn run_verifier(&self, auditor: &Computer) -> Result<(), Violation> {
        auditor.git("fetch origin +refs/countersign-requests/*:refs/countersign-requests/*");
        let range = Range {
            pinned: &self.start,
            tip: "HEAD",
            pull_request: None,
            prefix: "",
            now: self.clock.now(),
        };
        let report = match history::verify(&mut Repository::open(&auditor.path("")).unwrap(), range)
        {
            Ok(report) => report,
            Err(error) => {
                return Err(Promise::GreenIsAccepted
                    .broken("the verifier has no result".to_owned(), &error.to_string()));
            }
        };
        crate::trace(&format!("auditor$ countersign-verify\n{report}"));
        let mut refused = Vec::new();
        for merge in report.merges.iter().filter(|merge| !merge.unsigned.is_empty()) {
            refused.extend(self.host.commits(&format!("-{} {}", merge.commits, merge.commit)));
        }
        if let Some(stop) = &report.stopped {
            refused.extend(self.host.commits(&format!("{}..main", stop.commit)));
        }
        assert_eq!(report.passed, refused.is_empty(), "{report}");
        self.compare(Judge::Verifier, &refused, &report.to_string())
    }

    fn compare(&self, judge: Judge, refused: &[Commit], output: &str) -> Result<(), Violation> {
        // The verifier knows no classes, so `sign-from` means nothing to it.
        let needed = if judge == Judge::Verifier { Basis::Rule } else { Basis::SignFrom };
        for (index, landing) in self.landings.iter().enumerate() {
            if landing.commits.iter().any(|commit| refused.contains(commit)) {
                self.ensure_refusal_is_allowed(judge, index, output)?;
            } else if let Some(finding) =
                landing.findings.iter().find(|finding| finding.basis < needed)
                && !self.may_miss(judge, index)
            {
                let summary = format!(
                    "{} accepts {}, although {} has not signed {}",
                    judge.name(),
                    landing.name(),
                    finding.environment.name(),
                    finding.edit.setting,
                );
                return Err(Promise::UnsignedIsRefused.broken(summary, output));
            }
        }
        Ok(())
    }

    fn ensure_refusal_is_allowed(
        &self,
        judge: Judge,
        index: usize,
        output: &str,
    ) -> Result<(), Violation> {
        let landing = &self.landings[index];
        if landing.green.is_none() || self.may_refuse(judge, index) {
            return Ok(());
        }
        Err(Promise::GreenIsAccepted
            .broken(format!("{} refuses {}", judge.name(), landing.name()), output))
    }

    pub(super) fn start_publisher(&self) {
        if self.setup.has_publisher() {
            let publisher = self.computer("publisher");
            let digest = publisher.sha256("trust.json");
            publisher.must(&format!("{PUBLISH} --start {} --trust-digest {digest}", self.start));
        }
    }

    pub(super) fn published_values(&self) -> Values {
        values_at(&self.computer("publisher"), &self.published)
    }

    /// One round of the publisher, if the project has one.
    pub(super) fn publish(&mut self) -> Result<(), Violation> {
        if !self.setup.has_publisher() {
            return Ok(());
        }
        let publisher = self.computer("publisher");
        let before = self.published_values();
        self.publisher_output = publisher.countersign(PUBLISH);
        let output = self.publisher_output.text();
        // Without a plus, this fails if the published branch was rewritten.
        publisher.git("fetch ../../published.git main:published");
        let previous = std::mem::replace(&mut self.published, publisher.git("rev-parse published"));

        // After an emergency has passed a hold, the publisher makes merges of its own.
        let history = publisher.git("rev-list published");
        let count =
            self.landings.iter().take_while(|landing| history.contains(landing.last())).count();
        let is_own_merge = !self.host.is_ancestor(&self.published, "main");
        let waiting = &self.landings[count..];
        if let Some(half) = waiting.iter().find(|landing| landing.commits.contains(&self.published))
        {
            let summary = format!("only a part of {} is published", half.name());
            return Err(Promise::WholeMergesArePublished.broken(summary, &output));
        }
        let published = if is_own_merge { &self.landings[..] } else { &self.landings[..count] };
        for Edit { setting, to, .. } in Edit::between(&before, &self.published_values()) {
            for &environment in self.setup.reach(setting) {
                if self.find_basis(published, setting, to, environment).is_none() {
                    let summary =
                        format!("{setting} is published as {to} for {}", environment.name());
                    return Err(Promise::UnsignedIsNotDeployed.broken(summary, &output));
                }
            }
        }
        if !waiting.is_empty() {
            self.ensure_refusal_is_allowed(Judge::Publisher, count, &output)?;
            if self.host.find("main^{tree}") == Some(publisher.git("rev-parse published^{tree}")) {
                let summary =
                    "the publisher holds, although all that it held is reverted".to_owned();
                return Err(Promise::AdviceWorks.broken(summary, &output));
            }
        }
        let code = match (waiting.is_empty(), previous == self.published) {
            (false, _) => 11,
            (true, false) => 2,
            (true, true) => 0,
        };
        assert_eq!(self.publisher_output.code, code, "{output}");
        Ok(())
    }

    /// The index of the newest of these landings that lets an environment get a value, and why it does.
    pub(super) fn find_basis(
        &self,
        landings: &[Landing],
        setting: Setting,
        value: u32,
        environment: Environment,
    ) -> Option<(usize, Basis)> {
        let with_value = landings
            .iter()
            .enumerate()
            .filter(|(_, landing)| landing.change.after[&setting] == value);
        for (index, landing) in with_value.rev() {
            let mut findings =
                landing.findings.iter().filter(|finding| finding.environment == environment);
            if let Some(own) = findings.clone().find(|finding| finding.edit.setting == setting) {
                // Taking an unsigned edit back leaves what was there before it.
                let earlier = landings[..index].iter().flat_map(|earlier| &earlier.findings);
                let previous = earlier
                    .filter(|other| other.edit.setting == setting)
                    .rfind(|other| other.environment == environment);
                let undoes_unsigned = previous.is_some_and(|previous| {
                    previous.basis == Basis::Nothing && previous.edit.reversed() == own.edit
                });
                if own.basis == Basis::Nothing && undoes_unsigned {
                    continue;
                }
                return (own.basis != Basis::Nothing).then_some((index, own.basis));
            }
            // The review of a cluster shows all that differs from the live object, whoever wrote it.
            if self.target.is_some()
                && let Some(beside) =
                    findings.find(|finding| finding.edit.setting.workload() == setting.workload())
                && matches!(beside.basis, Basis::People(_))
            {
                return Some((index, beside.basis));
            }
            if let Some(number) = landing.change.request
                && let request = &self.requests[&number]
                && let Some(review) = &request.catch_up_review
                && review.contains(&format!("env {}", environment.name()))
                && review.contains(setting.workload().map_or(setting.file(), Workload::name))
                && meet_quorum(request.signers.iter().copied(), environment, &landing.change.before)
            {
                return Some((index, Basis::People(number)));
            }
        }
        None
    }
}
