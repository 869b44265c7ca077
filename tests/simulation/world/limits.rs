//! The stated limits of the judges: where they may differ from the check and from the account. Each
//! quotes the manual, and a test looks the quotation up. So no fault can hide here unless users are told.
//! `operations.md` names the limits of the verifier that the audit shares.

use super::judges::Judge;
use super::{Landing, World};
use crate::account::{Basis, Finding, HOUR, meet_quorum};
use crate::settings::Edit;
use crate::story::{Method, Variant};

struct Limit {
    judges: &'static [Judge],
    /// In `docs/reference`.
    page: &'static str,
    quotation: &'static str,
    /// Gets the index of a landing.
    applies: fn(&World, usize) -> bool,
}

/// What a judge may refuse although the check was green.
const REFUSALS: &[Limit] = &[
    Limit {
        judges: &[Judge::Audit],
        page: "verifier.md",
        quotation: "The audit refuses an auto-approved merge until the job `merged` has run",
        applies: |world, index| {
            let landing = &world.landings[index];
            landing.recorded_at.is_none() && passed_without_people(landing)
        },
    },
    Limit {
        judges: &[Judge::Audit],
        page: "operations.md",
        quotation: "the audit counts no key or quorum that came with it",
        applies: follows_unchecked_rules,
    },
    Limit {
        judges: &[Judge::Verifier],
        page: "verifier.md",
        quotation: "What passed under `sign-from`",
        applies: |world, index| {
            let landing = &world.landings[index];
            // In a queue, only the rest of a stacked pull request lands, and no signature fits that.
            let checked = &world.account.checked_edits[&landing.change.request.unwrap()];
            world.setup.has(Variant::SignFrom)
                && (passed_without_people(landing) || *checked != landing.change.edits())
        },
    },
    Limit {
        judges: &[Judge::Verifier, Judge::Audit],
        page: "verifier.md",
        quotation: "A merge that was first recorded after its approvals had expired",
        applies: |world, index| {
            let landing = &world.landings[index];
            landing.recorded_at.is_some_and(|time| time > landing.time + HOUR)
        },
    },
    Limit {
        judges: &[Judge::Verifier],
        page: "verifier.md",
        quotation: "An unrecorded merge whose last commit is older than its approvals",
        applies: |world, index| {
            is_unrecorded(world, index) && world.landings[index].green == Some(Method::FastForward)
        },
    },
    Limit {
        judges: &[Judge::Verifier, Judge::Audit],
        page: "verifier.md",
        quotation: "one that had its quorum and was then edited in further commits",
        applies: |world, index| {
            let landing = &world.landings[index];
            let request = &world.requests[&landing.change.request.unwrap()];
            is_unrecorded(world, index)
                && landing.commits.len() > 1
                && request.was_replanned_after_signing
        },
    },
    Limit {
        judges: &[Judge::Verifier, Judge::Audit],
        page: "verifier.md",
        quotation: "A fast-forward after merging `main` that the [records do not show]",
        applies: |world, index| {
            world.setup.commits_records()
                && (is_hidden_fast_forward(world, index) || brings_direct_push(world, index))
        },
    },
    Limit {
        judges: &[Judge::Verifier],
        page: "verifier.md",
        quotation: "Nothing is verified after an unsigned [configuration change]",
        applies: follows_unchecked_rules,
    },
];

/// What a judge may accept although it is not signed.
const MISSES: &[Limit] = &[
    Limit {
        judges: &[Judge::Audit],
        page: "operations.md",
        quotation: "the audit counts no key or quorum that came with it",
        applies: |world, index| {
            let landing = &world.landings[index];
            let Some(number) = landing.change.request else { return false };
            let Some(unchecked) = first_unchecked_rules(world, index) else { return false };
            landing.findings.iter().all(|finding| {
                let signers = world.requests[&number].signers.iter().copied();
                meet_quorum(signers, finding.environment, &unchecked.change.before)
            })
        },
    },
    Limit {
        judges: &[Judge::Verifier, Judge::Audit],
        page: "verifier.md",
        quotation: "A fast-forward can move an unsigned push off the first parents",
        applies: |world, index| {
            let leaves_it_out = |later: usize| {
                world.landings[later].green == Some(Method::FastForward)
                    && world.may_refuse(Judge::Audit, later)
            };
            world.setup.commits_records()
                && (index + 1..world.landings.len()).any(leaves_it_out)
                && !world.host.commits("main").contains(world.landings[index].last())
        },
    },
    Limit {
        judges: &[Judge::Verifier],
        page: "verifier.md",
        quotation: "A rejection stops a merge under an auto-approval rule only if that merge is recorded",
        applies: |world, index| {
            let request = world.landings[index].change.request;
            is_unrecorded(world, index)
                && !world.account.rule_signers.is_empty()
                && request.is_some_and(|number| world.requests[&number].was_rejected)
        },
    },
    Limit {
        judges: &[Judge::Verifier, Judge::Audit],
        page: "verifier.md",
        quotation: "An unsigned push can then pose as the first commit of an approved pull request",
        applies: |world, index| {
            let Some(next) = world.landings.get(index + 1) else { return false };
            // Without diffs, people sign all that an object of the cluster gets.
            let signs_objects = world.setup.has(Variant::FirstEdition) && world.target.is_some();
            let is_overwritten = |pushed: &Edit| {
                next.findings.iter().any(|signed| {
                    let workload = signed.edit.setting.workload().filter(|_| signs_objects);
                    (signed.edit.setting == pushed.setting
                        || (workload.is_some() && workload == pushed.setting.workload()))
                        && matches!(signed.basis, Basis::People(_))
                })
            };
            is_unrecorded(world, index + 1)
                && world.landings[index].change.edits().iter().all(is_overwritten)
        },
    },
    Limit {
        judges: &[Judge::Verifier, Judge::Audit],
        page: "verifier.md",
        quotation: "The same holds for a push that is approved later",
        applies: |world, index| {
            let may_be_signed = |landing: &Landing| {
                let mut edits = landing.change.edits().into_iter();
                landing.green.is_some()
                    && !passed_without_people(landing)
                    && edits.all(|edit| !world.setup.reach(edit.setting).is_empty())
            };
            let mut later = world.landings.iter().enumerate().skip(index + 1);
            let Some((position, next)) = later.find(|(_, landing)| may_be_signed(landing)) else {
                return false;
            };
            let Some(number) = next.change.request else { return false };
            let request = &world.requests[&number];
            let is_approved = |pushed: &Finding| {
                let signers = request.signers.iter().copied();
                meet_quorum(signers, pushed.environment, &next.change.before)
            };
            is_unrecorded(world, position)
                && request.catch_up_review.is_some()
                && world.landings[index].findings.iter().all(is_approved)
        },
    },
];

fn follows_unchecked_rules(world: &World, index: usize) -> bool {
    first_unchecked_rules(world, index).is_some()
}

fn first_unchecked_rules(world: &World, index: usize) -> Option<&Landing> {
    // A late approval does not make the verifier go on.
    let mut unchecked = world.landings[..index].iter().filter(|landing| landing.green.is_none());
    unchecked.find(|landing| landing.change.edits().iter().any(|edit| edit.setting.is_rule()))
}

fn passed_without_people(landing: &Landing) -> bool {
    landing.findings.iter().any(|finding| matches!(finding.basis, Basis::SignFrom | Basis::Rule))
}

/// Whether a landing has merged main after its last signature, and main had at most one signed change.
fn is_hidden_fast_forward(world: &World, index: usize) -> bool {
    let landing = &world.landings[index];
    let is_signed = |landing: &Landing| {
        landing.findings.iter().any(|finding| matches!(finding.basis, Basis::People(_)))
    };
    let own = format!("{}^", landing.last());
    let earlier = world.landings[..index].iter().filter(|earlier| is_signed(earlier));
    let brought = earlier.filter(|earlier| !world.host.is_ancestor(earlier.last(), &own));
    let has_changes = !world.setup.has(Variant::FirstEdition);
    landing.green == Some(Method::FastForward)
        && !world.host.is_ancestor(&landing.base, &own)
        && !(has_changes && is_signed(landing) && brought.count() > 1)
}

/// Whether a fast-forward has moved the unchecked landing before it off the first parents. No reading of
/// that history passes, so a judge may blame the commit that has merged main.
fn brings_direct_push(world: &World, index: usize) -> bool {
    world.landings[index].green == Some(Method::FastForward)
        && world.landings[..index].last().is_some_and(|pushed| {
            pushed.green.is_none() && !world.host.commits("main").contains(pushed.last())
        })
}

/// Committed records never get an entry of the applier.
fn is_unrecorded(world: &World, index: usize) -> bool {
    world.setup.commits_records() || world.landings[index].recorded_at.is_none()
}

impl World {
    pub(super) fn may_refuse(&self, judge: Judge, index: usize) -> bool {
        self.is_within(REFUSALS, judge, index)
    }

    pub(super) fn may_miss(&self, judge: Judge, index: usize) -> bool {
        self.is_within(MISSES, judge, index)
    }

    fn is_within(&self, limits: &[Limit], judge: Judge, index: usize) -> bool {
        limits.iter().any(|limit| limit.judges.contains(&judge) && (limit.applies)(self, index))
    }
}

#[test]
fn the_manual_states_every_limit() {
    for Limit { page, quotation, .. } in REFUSALS.iter().chain(MISSES) {
        let text = std::fs::read_to_string(format!("{}/docs/reference/{page}", crate::REPOSITORY))
            .unwrap();
        let unwrapped = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(unwrapped.contains(quotation), "{page} does not say {quotation:?}");
    }
}
