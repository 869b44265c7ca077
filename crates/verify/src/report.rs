//! What a walk has found, as JSON and as text.

use std::fmt;

use serde::Serialize;

use crate::proof::{Signature, Unsigned};

/// What no report says, whatever it finds.
pub const NOT_PROVED: [&str; 6] = [
    "that the review which approvers read, and its class, were true",
    "that the policies passed",
    "that an approver was not the author",
    "that nobody removed a rejection",
    "that approvals had not expired, beyond the dates that the commits claim",
    "that an edit under an auto-approval rule changed only the objects and fields of that rule",
];

/// The result of verifying a history.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Whether every merge is signed.
    pub passed: bool,
    /// The commit that is trusted.
    pub pinned: String,
    /// The last commit of the branch.
    pub tip: String,
    /// The merges, oldest first.
    pub merges: Vec<JudgedMerge>,
    /// Where the walk ended early, because the rules were not known from there on.
    pub stopped: Option<Stop>,
    /// [`NOT_PROVED`].
    pub not_proved: [&'static str; 6],
}

/// Consecutive commits that were judged as one change.
#[derive(Clone, Debug, Serialize)]
pub struct JudgedMerge {
    /// The last of them.
    pub commit: String,
    /// How many they are.
    pub commits: usize,
    /// Whether its records were found beside the branch by their diffs, without an entry of the applier.
    pub unrecorded: bool,
    /// Set if the quorum may have been complete only after the change was on the branch.
    pub late: Option<Late>,
    /// What signs them. Empty if they need no signature, or lack one.
    pub signatures: Vec<Signature>,
    /// The paths that are not signed.
    pub unsigned: Vec<UnsignedPath>,
}

/// What shows that a signature came late.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Late {
    /// It is newer than the applier's first entry of the merge.
    AfterMerge,
    /// It is newer than the last commit, which is also what a fast-forward looks like.
    AfterCommit,
}

/// A path that is not signed. Both texts come from the repository.
#[derive(Clone, Debug, Serialize)]
pub struct UnsignedPath {
    /// From the repository root.
    pub path: String,
    /// Why.
    pub reason: String,
}

/// The commit after which nothing was verified.
#[derive(Clone, Debug, Serialize)]
pub struct Stop {
    /// Its id.
    pub commit: String,
    /// Why.
    pub reason: String,
}

impl From<Unsigned> for UnsignedPath {
    fn from(Unsigned { path, cause }: Unsigned) -> Self {
        Self { path, reason: cause.to_string() }
    }
}

impl Report {
    pub(crate) fn new(pinned: String, tip: String) -> Self {
        Self {
            passed: true,
            pinned,
            tip,
            merges: Vec::new(),
            stopped: None,
            not_proved: NOT_PROVED,
        }
    }

    pub(crate) fn add(&mut self, merge: JudgedMerge) {
        self.passed &= merge.unsigned.is_empty();
        self.merges.push(merge);
    }

    /// How bad it is: whether it ends early, and how many merges fail.
    pub(crate) fn faults(&self) -> (bool, usize) {
        let failed = self.merges.iter().filter(|merge| !merge.unsigned.is_empty());
        (self.stopped.is_some(), failed.count())
    }

    /// Says how the merges passed, unless a quorum has signed each in time.
    fn summary(&self) -> String {
        let mut counts = [0; 3];
        for merge in &self.merges {
            let [by_rule, in_emergency, late] = &mut counts;
            *by_rule += usize::from(merge.signatures.iter().any(|signature| signature.is_standing));
            *in_emergency += usize::from(
                merge.signatures.iter().any(|signature| signature.signers.is_emergency),
            );
            *late += usize::from(merge.late.is_some());
        }
        let ways =
            ["auto-approved", "signed in an emergency", "signed after the merge or its commit"];
        let exceptions = counts.iter().zip(ways).filter(|(count, _)| **count > 0);
        let exceptions: Vec<String> =
            exceptions.map(|(count, how)| format!("{count} {how}")).collect();
        if exceptions.is_empty() {
            "all is signed".to_owned()
        } else {
            format!("every merge passes, with {}", exceptions.join(", "))
        }
    }

    pub(crate) fn stop(&mut self, commit: &str, reason: String) {
        self.passed = false;
        self.stopped = Some(Stop { commit: commit.to_owned(), reason });
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for merge in &self.merges {
            write!(f, "{merge}")?;
        }
        if let Some(Stop { commit, reason }) = &self.stopped {
            writeln!(f, "Nothing after {commit:.12} was verified: {}", printable(reason))?;
        }
        let commits: usize = self.merges.iter().map(|merge| merge.commits).sum();
        let noun = if commits == 1 { "commit" } else { "commits" };
        if self.passed {
            let summary = self.summary();
            writeln!(f, "Verified {commits} {noun} since {:.12}: {summary}.", self.pinned)?;
            if commits > self.merges.len() {
                writeln!(f, "Of commits that are signed together, only the result is verified.")?;
                writeln!(f, "If you merge no pull request by rebasing, add --each-commit.")?;
            }
        } else {
            writeln!(f, "FAILED: not all that changed since {:.12} is signed.", self.pinned)?;
            writeln!(
                f,
                "If this clone may lack the newest signatures, run `git fetch` and try again."
            )?;
            writeln!(
                f,
                "Otherwise read what those commits change, also if they passed under `sign-from`. To trust it, pin the last one with --from."
            )?;
        }
        writeln!(f, "This does not prove:")?;
        self.not_proved.iter().try_for_each(|limit| writeln!(f, "  {limit}"))
    }
}

impl fmt::Display for JudgedMerge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.12}", self.commit)?;
        if self.commits > 1 {
            write!(f, " (and {} before it)", self.commits - 1)?;
        }
        match (self.unsigned.is_empty(), self.signatures.is_empty()) {
            (false, _) => writeln!(f, " NOT SIGNED")?,
            (true, true) => writeln!(f, " needs no signature")?,
            (true, false) if self.signatures.iter().all(|signature| signature.is_standing) => {
                writeln!(f, " auto-approved")?
            }
            (true, false) if self.unrecorded => writeln!(f, " signed, unrecorded")?,
            (true, false) => writeln!(f, " signed")?,
        }
        for UnsignedPath { path, reason } in &self.unsigned {
            writeln!(f, "  {}: {}", printable(path), printable(reason))?;
        }
        for Signature { name, is_standing, allows, environment, signers, .. } in &self.signatures {
            let people: Vec<&str> = signers.people.iter().map(|person| person.as_str()).collect();
            let how = match (is_standing, signers.is_emergency) {
                (true, _) => "auto-approval rule ",
                (false, true) => "EMERGENCY plans/",
                (false, false) => "plans/",
            };
            writeln!(f, "  {environment}: {how}{} by {}", printable(name), people.join(", "))?;
            if let Some(terms) = allows {
                writeln!(
                    f,
                    "    it allows {}; objects were not compared",
                    printable(&terms.to_string())
                )?;
            }
        }
        let signed_at =
            self.signatures.iter().filter_map(|signature| signature.signers.signed_at).max();
        match self.late.zip(signed_at) {
            Some((Late::AfterMerge, time)) => writeln!(f, "  signed AFTER THE MERGE, at {time}")?,
            Some((Late::AfterCommit, time)) => {
                writeln!(f, "  signed at {time}: after the merge, unless that was a fast-forward")?
            }
            None => {}
        }
        Ok(())
    }
}

/// Escapes what could forge a line of the report, or send commands to a terminal.
pub fn printable(text: &str) -> String {
    let mut shown = String::new();
    for character in text.chars() {
        match character {
            '"' | '\'' => shown.push(character),
            _ => shown.extend(character.escape_debug()),
        }
    }
    shown
}
