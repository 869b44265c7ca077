//! Why a plan is not authorized: one named refusal for each check, with its exit code and what to
//! do next.

mod hints;

use countersign_core::document::denial::Denial;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label, ResourceId};
use countersign_core::document::statement::StatementError;
use countersign_core::instant::Instant;
use countersign_core::trust::envelope::EnvelopeError;
use countersign_core::trust::quorum::{QuorumError, QuorumStatus};
use countersign_ledger::LedgerError;
use countersign_manifest::object;
use countersign_plan::OpenError;
use countersign_policy::verdict::{Finding, Verdict};
use countersign_project::config::ConfigError;
use countersign_project::trusted::TrustedError;
use countersign_project::workflow_error::{WorkflowError, short_digest};
use thiserror::Error;

use crate::policy::evaluate::PolicyError;

/// Why a plan is stale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StaleCause {
    /// It has changed, so it takes a new plan.
    Changed,
    /// It cannot be read.
    Unreadable,
    /// A quota, webhook or admission policy refuses a change now, and would refuse a new plan too.
    NotAdmitted,
}

/// A reason to refuse a plan.
#[derive(Debug, Error)]
pub enum Refusal {
    /// plan.json failed its integrity checks.
    #[error("plan.json is not a valid plan")]
    Plan(#[source] Box<OpenError>),
    /// The trust root has expired.
    #[error("trust.json version {version} expired at {at}")]
    TrustExpired {
        /// Its version.
        version: u64,
        /// When it expired.
        at: Instant,
    },
    /// An apply has seen a newer trust root.
    #[error("trust.json is version {version}, but an apply has already seen version {seen}")]
    TrustRolledBack {
        /// Its version.
        version: u64,
        /// The highest that was seen.
        seen: u64,
    },
    /// An apply has seen this version with different content.
    #[error("trust.json version {version} is not the version {version} that an apply has seen")]
    TrustForked {
        /// Its version.
        version: u64,
    },
    /// The trust root changed while the gate ran.
    #[error("trust.json changed while this apply was being checked")]
    TrustChanged,
    /// The trust root cannot be read a second time.
    #[error("trust.json cannot be read again")]
    TrustUnreadable(#[source] Box<TrustedError>),
    /// The plan belongs to another project.
    #[error("the plan is for project {found}; this is project {wanted}")]
    Project {
        /// The plan's project.
        found: Label,
        /// The configured project.
        wanted: Label,
    },
    /// The configuration does not have the plan's environment or target.
    #[error("the plan's target is not in the trusted configuration")]
    Target(#[source] Box<ConfigError>),
    /// The configured target differs from the planned one.
    #[error("target {target} is {live} here; the plan was made against {planned}")]
    TargetDiffers {
        /// Name of the target.
        target: Label,
        /// The configured target.
        live: String,
        /// The planned target.
        planned: String,
    },
    /// The plan changes objects outside the target's scope.
    #[error("{} outside the scope of target {target}: {}", if .objects.len() == 1 { "an object is" } else { "objects are" }, summarize_objects(.objects))]
    OutOfScope {
        /// Name of the target.
        target: Label,
        /// The objects.
        objects: Vec<ResourceId>,
    },
    /// The plan changes files that are excluded, or reserved for Countersign's own use.
    #[error("not part of target {target}: {}", .files.join(", "))]
    FilesOutOfScope {
        /// Name of the target.
        target: Label,
        /// Their paths, relative to the target's folder.
        files: Vec<String>,
    },
    /// The plan can be read, but never applied.
    #[error("the plan is incomplete: {}", .0.join("; "))]
    Blocked(Vec<String>, std::collections::BTreeSet<countersign_plan::unblock::Obstacle>),
    /// The plan could not be examined to the end.
    #[error("the plan is incomplete: {}", .0.join("; "))]
    Incomplete(Vec<String>),
    /// There is no planner's statement.
    #[error("planner.intoto.json is missing, so the planner cannot be verified")]
    PlannerMissing,
    /// The signature on the planner's statement is invalid.
    #[error("planner.intoto.json is not signed by {planner}, whom the plan names")]
    PlannerSignature {
        /// The planner that the plan names.
        planner: Label,
        /// The cause.
        source: Box<EnvelopeError>,
    },
    /// The plan's planner does not have the `planner` role.
    #[error(
        "the plan names {planner} as its planner, who is not a `planner` in trust.json version {version}"
    )]
    PlannerUnknown {
        /// The planner that the plan names.
        planner: Label,
        /// Version of the trust root.
        version: u64,
    },
    /// The planner's statement cannot be read.
    #[error("planner.intoto.json is not a planner's statement")]
    PlannerStatement(#[source] Box<StatementError>),
    /// The planner's statement is for another plan.
    #[error("planner.intoto.json is about plan {0}, not about this one")]
    PlannerSubject(Digest),
    /// Policies deny the plan, for good or until people accept that.
    #[error("policies deny the plan: {}", summarize_findings(&.0.deny))]
    Denied(Box<Verdict>),
    /// The policies could not be evaluated.
    #[error("the policies gave no verdict, because they could not be evaluated")]
    NoVerdict(#[source] Box<PolicyError>),
    /// The quorum cannot be computed.
    #[error("the quorum cannot be counted")]
    Quorum(#[source] Box<QuorumError>),
    /// Too few people have approved.
    #[error("{}", describe_shortfall(.0))]
    BelowQuorum(QuorumStatus),
    /// Too few people have approved, and at least one approval is invalid.
    #[error("{}", describe_bad_approvals(.standing, .faults.len(), *.spent))]
    BadApproval {
        /// The quorum status.
        standing: Box<QuorumStatus>,
        /// The file name of each invalid approval, and why it does not count.
        faults: Vec<(String, String)>,
        /// Whether one of them is signed by an unknown key.
        unknown: bool,
        /// Whether one of them is spent.
        spent: bool,
    },
    /// No standing approval covers a plan that nobody signed. Holds the reason for each.
    #[error("no auto-approval rule covers the change")]
    NotStanding(Vec<String>),
    /// `sign-from` does not let the change pass.
    #[error("it needs signatures: {0}")]
    NotUnsigned(String),
    /// An approver rejected the plan.
    #[error("{} rejected the plan", .0.iter().map(Label::as_str).collect::<Vec<_>>().join(" and "))]
    Rejected(Vec<Label>),
    /// The plan's environment is frozen.
    #[error("{environment} is frozen until {until}{}", .reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default())]
    Frozen {
        /// The environment.
        environment: Label,
        /// When it takes changes again.
        until: Instant,
        /// What the configuration says about it.
        reason: Option<String>,
    },
    /// An emergency would also apply a plan that a freeze holds back.
    #[error("this emergency also makes the change of plans/{plan} to {}, which waits for the end of the freeze", object::display_id(.object))]
    CarriesWaiting {
        /// The name of that plan.
        plan: Label,
        /// An object that both change in the same way.
        object: Box<ResourceId>,
    },
    /// It is not known which plans a freeze holds back, so an emergency could apply one of them.
    #[error("the plans that wait for the end of the freeze cannot be listed: {0}")]
    WaitingUnknown(String),
    /// An approval expired during the checks.
    #[error("an approval expired at {at}, before the first write")]
    ExpiredMeanwhile {
        /// When.
        at: Instant,
    },
    /// This machine's clock is behind the latest receipt, so expired approvals could count again.
    #[error("the clock says {now}, but an apply of this target ended at {last}")]
    ClockBehind {
        /// The time on this machine.
        now: Instant,
        /// The time in the latest receipt.
        last: Instant,
    },
    /// The live target no longer produces the same plan.
    #[error("plan {} is stale; this run did not apply it", short_digest(.plan))]
    Stale {
        /// Digest of the plan.
        plan: Digest,
        /// Descriptions of the differences. Never empty.
        differences: Vec<String>,
        /// Decides whether planning again helps.
        cause: StaleCause,
    },
    /// The connected target is not the pinned one.
    #[error(
        "the target is not the one that is pinned in countersign.toml; this apply changed nothing"
    )]
    OtherTarget(#[source] Box<crate::observe::ObserveError>),
    /// The target cannot be read.
    #[error("{}", if .0.code() == Code::PlanStale { "the plan file is not what was approved; this apply changed nothing" } else { "the target cannot be read" })]
    Unobservable(#[source] Box<crate::observe::ObserveError>),
    /// Related objects can no longer be read. Holds each failed list and its reason.
    #[error("related objects can no longer be read; this apply changed nothing")]
    Unreadable(Vec<String>),
    /// The key does not belong to an applier.
    #[error("key {key} does not belong to an `applier` in trust.json version {version}")]
    NotApplier {
        /// Fingerprint of the key.
        key: String,
        /// Version of the trust root.
        version: u64,
    },
    /// An earlier apply of this plan began and did not finish.
    #[error("an apply of this plan was begun and is not finished")]
    Begun,
    /// The unfinished apply commits to a branch, and this one would not commit to the same branch.
    #[error("an unfinished apply of this plan commits to branch {0}")]
    BegunForBranch(String),
    /// The target has changes that the protected branch lacks.
    #[error("plans/{} ({}) was applied to this target before its merge, and is not merged yet", .0.name, short_digest(&.0.plan))]
    AwaitsMerge(countersign_ledger::EarlyApply),
    /// There is nothing to resume.
    #[error("no apply of this plan was begun: there is nothing to resume")]
    NothingBegun,
    /// The ledger refuses.
    #[error("the ledger refuses")]
    Ledger(#[source] Box<LedgerError>),
}

impl Refusal {
    /// The error to report. `plan` is the path that the user gave.
    pub fn to_error(&self, plan: &str) -> WorkflowError {
        let error = WorkflowError::from_error(self.code(), self).because_all(self.details());
        let hint = self.hint().replace("{plan}", plan);
        let Self::Denied(verdict) = self else { return error.hint(hint) };
        let error = error.hint(hint.replace("{rules}", &Denial::rule_list(&verdict.acceptable)));
        verdict.allowed_by.iter().map(ToString::to_string).fold(error, WorkflowError::hint)
    }

    /// Whether nothing but further approvals is needed to end it.
    pub fn awaits_approvals(&self) -> bool {
        matches!(self, Self::BelowQuorum(_) | Self::BadApproval { .. })
            || matches!(self, Self::Denied(verdict) if verdict.awaits_acceptance())
    }

    /// Whether the end of a freeze ends it.
    pub fn is_freeze(&self) -> bool {
        matches!(self, Self::Frozen { .. })
    }

    /// The exit code.
    pub fn code(&self) -> Code {
        match self {
            Self::Plan(_)
            | Self::PlannerMissing
            | Self::PlannerSignature { .. }
            | Self::PlannerUnknown { .. }
            | Self::PlannerStatement(_)
            | Self::PlannerSubject(_) => Code::PlanIntegrity,
            Self::TrustExpired { .. }
            | Self::TrustRolledBack { .. }
            | Self::TrustForked { .. }
            | Self::TrustChanged
            | Self::TrustUnreadable(_)
            | Self::Quorum(_) => Code::TrustInvalid,
            Self::Project { .. }
            | Self::Target(_)
            | Self::OutOfScope { .. }
            | Self::FilesOutOfScope { .. }
            | Self::Blocked(..)
            | Self::Incomplete(_) => Code::NotApplyable,
            Self::Denied(_) => Code::PolicyDenied,
            Self::Unobservable(error) => error.code(),
            Self::NoVerdict(_)
            | Self::Unreadable(_)
            | Self::NothingBegun
            | Self::NotApplier { .. } => Code::Error,
            // The ledger and the clock contradict each other.
            Self::ClockBehind { .. } => Code::LedgerUnusable,
            Self::BelowQuorum(_) | Self::NotStanding(_) | Self::NotUnsigned(_) => {
                Code::ApprovalRequired
            }
            Self::BadApproval { .. } | Self::Rejected(_) | Self::ExpiredMeanwhile { .. } => {
                Code::ApprovalInvalid
            }
            Self::TargetDiffers { .. } | Self::Stale { .. } | Self::OtherTarget(_) => {
                Code::PlanStale
            }
            Self::Begun | Self::BegunForBranch(_) | Self::AwaitsMerge(_) => Code::LockHeld,
            Self::Frozen { .. } | Self::CarriesWaiting { .. } | Self::WaitingUnknown(_) => {
                Code::Frozen
            }
            Self::Ledger(error) => error.code(),
        }
    }

    /// Extra lines of detail that are not part of the error chain.
    pub fn details(&self) -> Vec<String> {
        if let Self::Denied(verdict) = self {
            let line = |f: &Finding| format!("{} ({}:{}): {}", f.rule, f.file, f.line, f.message);
            verdict.deny.iter().map(line).collect()
        } else if let Self::BadApproval { faults, .. } = self {
            faults.iter().map(|(name, fault)| format!("{name}: {fault}")).collect()
        } else if let Self::Stale { differences: lines, .. }
        | Self::Unreadable(lines)
        | Self::NotStanding(lines) = self
        {
            lines.clone()
        } else {
            Vec::new()
        }
    }
}

/// One or more refusals, in the order of the gate's checks.
#[derive(Debug)]
pub struct Refusals {
    /// The first one, which determines the exit code.
    pub first: Box<Refusal>,
    /// The others.
    pub others: Vec<Refusal>,
}

impl From<Refusal> for Refusals {
    fn from(first: Refusal) -> Self {
        Self { first: Box::new(first), others: Vec::new() }
    }
}

impl Refusals {
    /// Returns `None` if there are no refusals.
    pub fn from_vec(refusals: Vec<Refusal>) -> Option<Self> {
        let mut refusals = refusals.into_iter();
        let first = Box::new(refusals.next()?);
        Some(Self { first, others: refusals.collect() })
    }

    /// The error to report, with all refusals. `plan` is the path that the user gave.
    pub fn to_error(&self, plan: &str) -> WorkflowError {
        let mut error = self.first.to_error(plan);
        for other in &self.others {
            let other = other.to_error(plan);
            error = error
                .because(format!("also: {} [{}]", other.message(), other.code()))
                .because_all(other.causes().iter().map(|cause| format!("  {cause}")));
        }
        error
    }
}

fn summarize_objects(objects: &[ResourceId]) -> String {
    let shown: Vec<String> = objects.iter().take(5).map(object::display_id).collect();
    match objects.len().checked_sub(shown.len()) {
        Some(more @ 1..) => format!("{} and {more} more", shown.join(", ")),
        Some(0) | None => shown.join(", "),
    }
}

fn summarize_findings(findings: &[Finding]) -> String {
    match findings {
        [one] => one.rule.clone(),
        many => format!("{} findings", many.len()),
    }
}

/// A second apply of a plan leads with its cause, or it would read as if nobody had approved.
fn describe_bad_approvals(quorum: &QuorumStatus, count: usize, is_spent: bool) -> String {
    let shortfall = describe_shortfall(quorum);
    match (is_spent, count) {
        (true, _) => format!("an approval of this plan was used before; {shortfall}"),
        (false, 1) => format!("{shortfall}; an approval is present but does not count"),
        (false, _) => format!("{shortfall}; approvals are present but do not count"),
    }
}

fn describe_shortfall(quorum: &QuorumStatus) -> String {
    let given = quorum.counted.len();
    let wanted: u32 = quorum.required.iter().map(|demand| demand.count).sum();
    let who = |counted: &countersign_core::trust::quorum::CountedApproval| {
        counted.principal.as_str().to_owned()
    };
    let names: Vec<_> = quorum.counted.iter().map(who).collect();
    let by = if names.is_empty() { String::new() } else { format!(" ({})", names.join(", ")) };
    let open = quorum.missing.iter().map(|m| format!("{} × {}", m.count, m.role));
    let open: Vec<_> = open.collect();
    format!("{given} of {wanted} required approvals{by}; missing: {}", open.join(", "))
}
