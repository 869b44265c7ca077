//! Why a plan is not authorized: one named refusal for each check, with its exit code and what to
//! do next.

use countersign_core::document::denial::Denial;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label, ResourceId};
use countersign_core::document::statement::StatementError;
use countersign_core::instant::Instant;
use countersign_core::trust::envelope::EnvelopeError;
use countersign_core::trust::quorum::{QuorumError, QuorumStatus};
use countersign_ledger::LedgerError;
use countersign_manifest::object;
use countersign_plan::{OpenError, unblock};
use countersign_policy::verdict::{Finding, Verdict};
use countersign_project::config::ConfigError;
use countersign_project::trusted::TrustedError;
use countersign_project::workflow_error::{WorkflowError, short_digest};
use thiserror::Error;

use crate::policy::evaluate::PolicyError;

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
    #[error("{}; {} present but {} not count", describe_shortfall(.standing), if .faults.len() == 1 { "an approval is" } else { "approvals are" }, if .faults.len() == 1 { "does" } else { "do" })]
    BadApproval {
        /// The quorum status.
        standing: QuorumStatus,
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
    #[error("plan {} is stale; nothing was changed", short_digest(.plan))]
    Stale {
        /// Digest of the plan.
        plan: Digest,
        /// Descriptions of the differences. Never empty.
        differences: Vec<String>,
        /// Whether the target could be read. If not, planning again will fail too.
        readable: bool,
    },
    /// The connected target is not the pinned one.
    #[error("the target is not the one that is pinned in countersign.toml; nothing was changed")]
    OtherTarget(#[source] Box<crate::observe::ObserveError>),
    /// The target cannot be read.
    #[error("{}", if .0.code() == Code::PlanStale { "the plan file is not what was approved; nothing was changed" } else { "the target cannot be read" })]
    Unobservable(#[source] Box<crate::observe::ObserveError>),
    /// Related objects can no longer be read. Holds each failed list and its reason.
    #[error("related objects can no longer be read; nothing was changed")]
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

    /// What to do next; `{plan}` stands for the plan's folder, and `{rules}` for those that deny it.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Plan(error) => match **error {
                OpenError::Rules { .. } => {
                    "plan again with this version, then ask for new approvals"
                }
                OpenError::Canonical(_)
                | OpenError::Unpack(_)
                | OpenError::Change(_)
                | OpenError::Contradiction(_)
                | OpenError::DerivedPlan { .. } => {
                    "restore plan.json as it was planned (`git checkout {plan}/plan.json`), or plan again"
                }
            },
            Self::TrustExpired { .. } => {
                "run `countersign trust renew`, and merge trust.json into the protected branch"
            }
            Self::TrustRolledBack { .. } | Self::TrustForked { .. } => {
                "use the current trust.json of the protected branch; if this one is right, find out who applied with the other"
            }
            Self::TrustChanged => "run the same command again to use the new trust.json",
            Self::TrustUnreadable(_) => "make sure that trust.json stays readable during an apply",
            Self::Project { .. } | Self::Target(_) => {
                "plan in the project that declares this target in its countersign.toml"
            }
            Self::TargetDiffers { .. } => "plan again against the target as it is configured now",
            Self::FilesOutOfScope { .. } => "plan again: the target's scope has changed",
            Self::OutOfScope { .. } => {
                "plan without these objects, or widen the target's scope in countersign.toml on the protected branch"
            }
            Self::Incomplete(reasons) => {
                unblock::advice(&Vec::from_iter(reasons.iter().map(String::as_str)))
                    .unwrap_or("resolve what the review marks as BLOCKED, then plan again")
            }
            Self::PlannerMissing
            | Self::PlannerSignature { .. }
            | Self::PlannerStatement(_)
            | Self::PlannerSubject(_) => {
                "plan again: `countersign plan` writes plan.json and its signature, planner.intoto.json, together"
            }
            Self::PlannerUnknown { .. } => {
                "add the planner key with `countersign trust add NAME --key FILE.pub --role planner --machine --owner PERSON`, and merge trust.json first"
            }
            Self::Denied(verdict) if verdict.awaits_acceptance() => {
                "approvers can accept this for this plan: `countersign approve {plan}` asks them (without a terminal: `--accept={rules}`)"
            }
            Self::Denied(_) => "take out what the policies deny, then plan again",
            Self::NoVerdict(_) => {
                "fix the policies on the protected branch (`countersign policy test` checks them): until then nothing is approved or applied"
            }
            Self::Quorum(error) => match **error {
                QuorumError::Requester(_) => {
                    "plan again with `--requested-by` naming someone in trust.json, or add them with `countersign trust add` and merge that first"
                }
                QuorumError::Environment(_)
                | QuorumError::Planner(_)
                | QuorumError::MachineRole(_)
                | QuorumError::RoleNobodyHas(_)
                | QuorumError::CountZero(_) => {
                    "fix trust.json or the policy that asks for the role"
                }
            },
            Self::BelowQuorum(_) => {
                "ask for the approvals that are missing: `countersign status {plan}` lists who can approve"
            }
            Self::BadApproval { unknown, spent, .. } => bad_approval_hint(*unknown, *spent),
            Self::Rejected(_) => {
                "the same person can withdraw the rejection by approving; otherwise plan a different change"
            }
            Self::NotStanding(_) | Self::NotUnsigned(_) => "plan the change, and ask for approvals",
            Self::Frozen { .. } => {
                "try again then: no approval was used. If it cannot wait: `countersign approve {plan} --emergency --reason …`, or merge an approved change of `freezes` in countersign.toml"
            }
            Self::CarriesWaiting { .. } => {
                "take that change back, and plan the emergency again; if the emergency needs it, delete the directory of the waiting plan"
            }
            Self::WaitingUnknown(_) => "make plans/ a directory that can be read, then try again",
            Self::ExpiredMeanwhile { .. } => "ask for a new approval",
            Self::ClockBehind { .. } => {
                "correct this machine's clock, then apply again; if it is correct, the last applier's clock was ahead: correct that one, and apply after the time it recorded"
            }
            Self::Stale { readable: true, .. } => {
                "run `countersign plan --again {plan}`, then ask for new approvals: the old ones do not carry over"
            }
            Self::Stale { readable: false, .. } => {
                "fix what cannot be read there, then apply again; the approvals still hold"
            }
            Self::OtherTarget(error) | Self::Unobservable(error) if !error.hint().is_empty() => {
                error.hint()
            }
            Self::OtherTarget(_) => {
                "connect to the pinned target, or pin the new one in countersign.toml"
            }
            Self::Unobservable(_) => "fix what cannot be read; nothing was changed",
            Self::Unreadable(_) => {
                "fix that, then apply again; the approvals still hold. docs/reference/kubernetes.md#rights lists the permissions that applying needs"
            }
            Self::NotApplier { .. } => {
                "use the key of an applier (`--key`), or add this one with `countersign trust add` and merge that first"
            }
            Self::Begun => {
                "finish it with `countersign apply {plan} --resume`, or give it up with `--abandon --reason …`"
            }
            Self::BegunForBranch(_) => "finish it with `--resume --commit`, for that branch",
            Self::AwaitsMerge(_) => {
                "merge its pull request first, or give it up on its branch with `countersign apply plans/NAME --abandon --reason …`"
            }
            Self::NothingBegun => "leave `--resume` out",
            Self::Ledger(error) => error.hint(),
        }
    }
}

fn bad_approval_hint(unknown: bool, spent: bool) -> &'static str {
    if unknown {
        "if it is a colleague: `countersign trust add NAME --key FILE.pub --role ROLE`, merge that first, then sign again"
    } else if spent {
        "an approval is good for one apply; to apply this again, ask for new approvals"
    } else {
        "ask for a new approval of the plan as it is: `countersign approve {plan}`"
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
                .because(format!("also: {} [{}]", other.message(), other.code().name()))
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
