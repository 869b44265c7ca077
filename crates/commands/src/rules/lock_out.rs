//! Says when a trust root would leave a team unable to change its rules.

use countersign_core::document::ids::Label;
use countersign_core::trust::root::{LockOut, TrustRoot};
use countersign_project::config::Config;

/// A way to be locked out, and how to avoid it.
#[derive(Debug, PartialEq, Eq)]
pub struct Trap {
    /// What would happen.
    pub problem: String,
    /// What to do while the rules can still be changed.
    pub fix: &'static str,
}

/// The trap in these rules, if they have one.
pub fn find_trap(config: &Config, root: &TrustRoot) -> Option<Trap> {
    let lock_out = root.lock_out(config.key_recovery).filter(|_| config.approve_rule_changes)?;
    Some(match lock_out {
        LockOut::EverybodyIsNeeded => Trap {
            problem: "no person in trust.json can get a rule change approved: the highest quorum needs everybody, and its author does not count".to_owned(),
            fix: "add another approver (`countersign trust add`) or lower that quorum (`countersign trust quorum`), before these rules are merged",
        },
        LockOut::Irreplaceable(people) => {
            let people = people.iter().map(Label::as_str).collect::<Vec<_>>().join(" or ");
            let is_mended_by_key = root.lock_out(true).is_none();
            Trap {
                problem: format!("if {people} loses their key, too few approvers are left to approve its replacement"),
                fix: if is_mended_by_key {
                    "put `key-recovery = true` at the top of countersign.toml"
                } else {
                    "add another approver (`countersign trust add`)"
                },
            }
        }
    })
}
