//! What the product promises in every story.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Promise {
    /// An approval that is used, expired, revoked or about another edit signs nothing.
    UnsignedIsRefused,
    UnsignedIsNotDeployed,
    ApprovalCountsOnce,
    ApprovedIsGreen,
    GreenIsAccepted,
    WholeMergesArePublished,
    RevertedIsNotWritten,
    AdviceWorks,
    NothingPanics,
}

impl Promise {
    fn sentence(self) -> &'static str {
        match self {
            Self::UnsignedIsRefused => "nothing unsigned is called signed",
            Self::UnsignedIsNotDeployed => "nothing unsigned is applied or published",
            Self::ApprovalCountsOnce => "no approval counts twice",
            Self::ApprovedIsGreen => "what the quorum has just approved passes the check",
            Self::GreenIsAccepted => "after a green check, every judge accepts the merge",
            Self::WholeMergesArePublished => "every published commit ends a merge",
            Self::RevertedIsNotWritten => "no reverted value is written",
            Self::AdviceWorks => "the printed advice leads to a target that equals main",
            Self::NothingPanics => "nothing panics",
        }
    }

    pub(crate) fn broken(self, summary: String, output: &str) -> Violation {
        Violation { promise: self, summary, output: output.to_owned() }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Violation {
    pub(crate) promise: Promise,
    summary: String,
    /// What the command in question has printed.
    output: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "// Promise: {}.\n// But {}.", self.promise.sentence(), self.summary)?;
        self.output.lines().try_for_each(|line| writeln!(f, "//   | {line}"))
    }
}
