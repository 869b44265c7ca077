//! Says when a trust root would leave a team unable to change its rules.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::class::Class;
use countersign_core::document::ids::Label;
use countersign_core::trust::principal::Principal;
use countersign_core::trust::quorum;
use countersign_core::trust::root::TrustRoot;
use countersign_project::config::Config;

/// A way to be locked out, and how to avoid it.
#[derive(Debug, PartialEq, Eq)]
pub struct Trap {
    /// What would happen.
    pub problem: String,
    /// What to do while the rules can still be changed.
    pub fix: &'static str,
}

/// A reason why the enrolled people could not change the rules.
enum LockOut<'r> {
    /// No author can get all quorums. It names the environments whose quorum none of them can get.
    EverybodyIsNeeded(Vec<&'r Label>),
    /// If one of these people is away, the others cannot replace them.
    Irreplaceable(Vec<&'r Label>),
}

/// The trap in these rules, if they have one.
pub fn find_trap(config: &Config, root: &TrustRoot) -> Option<Trap> {
    let lock_out =
        find_lock_out(root, config.key_recovery).filter(|_| config.approve_rule_changes)?;
    Some(match lock_out {
        LockOut::EverybodyIsNeeded(environments) => {
            let quorum = match environments.as_slice() {
                [] => "the highest quorum".to_owned(),
                names => format!("the highest quorum of {}", join(names, " and ")),
            };
            Trap {
                problem: format!(
                    "no person in trust.json can get a configuration change approved: {quorum} needs everybody, and its author does not count"
                ),
                fix: "add another approver (`countersign trust add`) or lower that quorum (`countersign trust quorum`), before this configuration is merged",
            }
        }
        LockOut::Irreplaceable(people) => {
            let people = join(&people, " or ");
            let is_mended_by_key = find_lock_out(root, true).is_none();
            Trap {
                problem: format!(
                    "if {people} cannot be reached, too few approvers are left to replace them"
                ),
                fix: if is_mended_by_key {
                    "put `key-recovery = true` at the top of countersign.toml"
                } else {
                    "add another approver (`countersign trust add`)"
                },
            }
        }
    })
}

fn join(names: &[&Label], separator: &str) -> String {
    Vec::from_iter(names.iter().map(|name| name.as_str())).join(separator)
}

/// Why the people could not change the rules, now or after one of them has lost their key.
/// `key_recovery` says that the author of such a repair counts beside somebody else.
fn find_lock_out(root: &TrustRoot, key_recovery: bool) -> Option<LockOut<'_>> {
    let people = people_with_keys(root);
    if !people.keys().any(|author| can_approve_rules(root, author, None)) {
        let strict = root.environments().filter(|environment| {
            people.keys().all(|author| !can_approve_in(root, environment, author, None))
        });
        return Some(LockOut::EverybodyIsNeeded(strict.collect()));
    }
    // While one person is enrolled, no history is checked, so they can push a new key.
    if people.len() == 1 {
        return None;
    }
    let approvers = approvers_of_rules(root);
    let mut irreplaceable = Vec::new();
    for absent in approvers.iter().copied() {
        // A recovery takes its author and one more approver.
        let is_recovered = key_recovery
            && approvers.len() > 2
            && root.environments().all(|name| can_meet_without(root, name, [absent].into()));
        let mut authors = people.keys().filter(|author| **author != absent);
        if !is_recovered && !authors.any(|author| can_approve_rules(root, author, Some(absent))) {
            irreplaceable.push(absent);
        }
    }
    (!irreplaceable.is_empty()).then_some(LockOut::Irreplaceable(irreplaceable))
}

fn people_with_keys(root: &TrustRoot) -> BTreeMap<&Label, &Principal> {
    root.principals()
        .filter(|person| !person.is_machine() && !root.keys_of(person.id()).is_empty())
        .map(|person| (person.id(), person))
        .collect_map()
}

/// The people who have a role that the highest quorum of an environment asks for.
fn approvers_of_rules(root: &TrustRoot) -> BTreeSet<&Label> {
    let highest = root.environments().filter_map(|name| root.requirement(name, Class::DataLoss));
    let mut approvers = BTreeSet::new();
    for demand in highest.flat_map(|requirement| requirement.demands) {
        approvers.extend(root.people_with_role(&demand.role).map(Principal::id));
    }
    approvers
}

/// Whether a change of the rules by `author` can get every highest quorum, without `absent`.
fn can_approve_rules(root: &TrustRoot, author: &Label, absent: Option<&Label>) -> bool {
    root.environments().all(|environment| can_approve_in(root, environment, author, absent))
}

fn can_approve_in(
    root: &TrustRoot,
    environment: &Label,
    author: &Label,
    absent: Option<&Label>,
) -> bool {
    // An author counts where self-approval is on, and only if the others are too few.
    let is_self_approved = root
        .requirement(environment, Class::DataLoss)
        .is_some_and(|requirement| requirement.requester_may_approve)
        && !can_meet_without(root, environment, [author].into());
    let mut excluded = BTreeSet::from_iter(absent);
    if !is_self_approved {
        excluded.insert(author);
    }
    can_meet_without(root, environment, excluded)
}

/// Whether the people other than `excluded` can meet an environment's highest quorum.
fn can_meet_without(root: &TrustRoot, environment: &Label, excluded: BTreeSet<&Label>) -> bool {
    let Some(requirement) = root.requirement(environment, Class::DataLoss) else { return true };
    let demands = requirement.demands.into_iter().map(|demand| (demand.role, demand.count));
    quorum::can_meet_without(&demands.collect_map(), &people_with_keys(root), &excluded)
}
