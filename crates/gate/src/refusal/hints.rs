//! The next step after each refusal.

use countersign_core::trust::quorum::QuorumError;
use countersign_plan::{OpenError, unblock};

use super::{Refusal, StaleCause};

impl Refusal {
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
                    "restore plan.json as it was planned (`git checkout {plan}/plan.json`, if it is committed), or plan again"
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
            Self::Blocked(_, obstacles) => unblock::advice(obstacles)
                .unwrap_or("resolve what the review marks as BLOCKED, then plan again"),
            Self::Incomplete(_) => "resolve that, then run the same command again",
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
                "the same person can withdraw the rejection by approving; otherwise plan a different change, in a new pull request"
            }
            Self::NotStanding(_) | Self::NotUnsigned(_) => "plan the change, and ask for approvals",
            Self::Frozen { .. } => {
                "try again after the freeze: no approval was used. If it cannot wait, merge an approved change of `freezes` in countersign.toml; or, if trust.json has a role for emergencies, run `countersign approve {plan} --emergency --reason …`"
            }
            Self::CarriesWaiting { .. } => {
                "take that change back, and plan the emergency again; if the emergency needs it, delete the directory of the waiting plan"
            }
            Self::WaitingUnknown(_) => "make plans/ a directory that can be read, then try again",
            Self::ExpiredMeanwhile { .. } => "ask for a new approval",
            Self::ClockBehind { .. } => {
                "correct this machine's clock, then apply again; if it is correct, the last applier's clock was ahead: correct that one, and apply after the time it recorded"
            }
            Self::Stale { cause: StaleCause::Changed, .. } => {
                "run `countersign plan --again {plan}`, then ask for new approvals: the old ones do not carry over"
            }
            Self::Stale { cause: StaleCause::NotAdmitted, .. } => {
                "try again once the quota or policy admits it: the approvals still hold. Or plan a change that the cluster admits"
            }
            Self::Stale { cause: StaleCause::Unreadable, .. } => {
                "fix what cannot be read there, then apply again; the approvals still hold"
            }
            Self::OtherTarget(error) | Self::Unobservable(error) if !error.hint().is_empty() => {
                error.hint()
            }
            Self::OtherTarget(_) => {
                "connect to the pinned target, or pin the new one in countersign.toml"
            }
            Self::Unobservable(_) => "fix what cannot be read; this apply changed nothing",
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
