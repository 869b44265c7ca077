//! The risk assessment of one change. Its reasons are derived on demand, never stored.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::effect::{Certainty, Class, Flag, Preview, Step};
use countersign_manifest::document::json::at;
use countersign_manifest::document::operation::{Propagation, ResourceRef};
use serde::Serialize;
use serde_json::Value;

use super::class::ObjectDiff;
use super::facts::Side;
use crate::rules::RuleSet;

/// The input to the classification rules: only the observed fields of one change.
#[derive(Clone, Debug)]
pub struct ChangeView<'a> {
    /// The object's ID.
    pub id: ResourceId,
    /// The object, with its version.
    pub resource: &'a ResourceRef,
    /// `[create] [update] [delete] [delete,create] []`.
    pub actions: &'a [Step],
    /// How `after` was determined.
    pub preview: &'a Preview,
    /// The current object, or null if it does not exist.
    pub before: &'a Value,
    /// The resulting object, or null if it is deleted.
    pub after: &'a Value,
    /// The diff between `before` and `after`.
    pub difference: Arc<ObjectDiff<'a>>,
    /// Fields whose values the target decides at apply time.
    pub unknown: &'a [Pointer],
    /// The UID of the current object. Empty if it does not exist or the UID is unknown.
    pub uid: &'a str,
    /// For a deletion, how it propagates to dependents.
    pub propagation: Option<Propagation>,
    /// The rule files of the plan.
    pub rules: &'a RuleSet,
}

impl<'a> ChangeView<'a> {
    /// The object before or after the change; null where it does not exist.
    pub(crate) fn on(&self, side: Side) -> &'a Value {
        match side {
            Side::Before => self.before,
            Side::After => self.after,
        }
    }

    /// Whether the value at a pointer is added, removed or changed.
    pub fn differs(&self, pointer: &str) -> bool {
        at(self.before, pointer) != at(self.after, pointer)
    }
}

/// Why a change has its class or a flag.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Reason {
    /// Stable id of the rule, such as `workload.rolls`.
    pub rule: String,
    /// The class that the rule assigns.
    pub class: Class,
    /// How certain the class is.
    pub certainty: Certainty,
    /// The pointer that changed; empty for the object as a whole.
    pub path: Pointer,
    /// A short explanation, such as `restarts its pods`. Empty if the class needs none.
    pub says: String,
}

/// The rule for a field below one that a rule file lists as harmless.
pub(crate) const PRESUMED_RULE: &str = "custom.presumed";
/// The rule for a deleted object that another one still names.
pub const LOST_REFERENCE_RULE: &str = "reference.lost";

/// The rule for the deletion of a kind that no rule knows.
pub(crate) const UNKNOWN_DELETION_RULE: &str = "unknown.delete";

/// The rule for an application that deletes objects which are not all in the plan.
pub const UNKNOWN_CONTENTS_RULE: &str = "unknown.contents";

/// The rules for a deletion of which nobody knows what it takes along, for all targets.
const UNKNOWN_DELETION_RULES: [&str; 4] =
    [UNKNOWN_DELETION_RULE, UNKNOWN_CONTENTS_RULE, "module.unknown", "stack.unknown"];

/// The rule for a change in which nothing shows harm, and nothing rules it out.
pub(crate) const UNCONFIRMED_RULE: &str = "plan.unconfirmed";

/// The rule for a resource that leaves its stack, and is not deleted.
pub const RETAINED_RULE: &str = "stack.retained";

/// The rule for a masked value that decides something.
pub const HIDDEN_RULE: &str = "hidden.value";

/// The rule for access to the host that a pod gains.
pub(crate) const HOST_RULE: &str = "pod.host";

/// The rule for other code in a pod that has access to the host.
pub(crate) const HOST_CODE_RULE: &str = "pod.host-code";

/// The rule for a role that allows less than it did.
pub(crate) const ROLE_NARROWED_RULE: &str = "role.narrowed";

/// The rule for a subject that a binding loses.
pub(crate) const SUBJECT_REMOVED_RULE: &str = "binding.subject-removed";

/// The rule of `risk/crossplane.risk.toml` for a deleted binding of a cloud role.
const CLOUD_BINDING_RULE: &str = "crossplane.revokes";

/// The rule for a higher limit or a more lenient probe.
pub(crate) const RELAXED_RULE: &str = "pod.relaxed";

/// The explanation of a rolling restart.
pub const RESTARTS_PODS: &str = "restarts its pods";

/// The explanation of a restart that may stop all pods of a workload.
pub(crate) const UNKNOWN_NUMBER_RESTARTS: &str =
    "restarts its pods, perhaps all at once, since their number is not known";

/// The rule for what an edit of its template does to the pods of a workload.
pub const ROLLOUT_RULE: &str = "workload.rolls";

/// The explanation of the one restart that clients notice, which its class does not tell from others.
pub const ONLY_POD_DOWN: &str = "its only pod is down while it restarts";

/// The explanation of a new template for a Deployment without replicas in a cluster.
pub(crate) const ROLLOUTS_UNREAD: &str = "has no replicas, but restarts the pods of any Rollout that refers to it; Rollouts were not read";

/// How the names of the rules begin that stand in where no rule knows a kind or a field.
const FALLBACK_RULES: [&str; 2] = ["unknown.", "definition.immutable"];

/// The result of classifying one change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Assessment {
    /// The worst possible effect.
    pub class: Class,
    /// How certain the class is.
    pub certainty: Certainty,
    /// Security-relevant facts.
    pub flags: BTreeSet<Flag>,
    /// The reasons, most severe first.
    pub reasons: Vec<Reason>,
    /// Whether no rule examined the change, or some of its fields. The class is then a guess.
    pub unexamined: bool,
}

impl Assessment {
    /// The fallback when nothing is known: the worst class, with unknown certainty.
    pub fn unknown() -> Self {
        Self {
            class: Class::DataLoss,
            certainty: Certainty::Unknown,
            flags: BTreeSet::new(),
            reasons: Vec::new(),
            unexamined: true,
        }
    }

    /// Whether the class is a guess, because no rule knows what the platform does with the kind or a
    /// field. That is less than [`unexamined`](Self::unexamined), which also counts values that only
    /// a program understands, such as a variable.
    pub fn is_guess(&self) -> bool {
        let is_fallback =
            |reason: &Reason| FALLBACK_RULES.iter().any(|start| reason.rule.starts_with(start));
        self.unexamined && (self.reasons.is_empty() || self.reasons.iter().any(is_fallback))
    }

    /// Whether somebody may lose a permission. A low class then only says that no user was seen.
    pub fn takes_permissions(&self) -> bool {
        let rules = [ROLE_NARROWED_RULE, SUBJECT_REMOVED_RULE, CLOUD_BINDING_RULE];
        self.reasons.iter().any(|reason| rules.contains(&reason.rule.as_str()))
    }

    /// Whether the class is `data-loss` only because the deleted type or its contents are unknown.
    /// Nothing says that it stores data, so a review must not either.
    pub fn is_unexamined_deletion(&self) -> bool {
        // These give the cause of a deletion, and only repeat its class.
        let is_cause = |rule: &str| rule.starts_with("gitops.") || rule == "module.renamed";
        let mut losses = self
            .reasons
            .iter()
            .filter(|reason| reason.class == Class::DataLoss && !is_cause(&reason.rule))
            .peekable();
        losses.peek().is_some()
            && losses.all(|reason| UNKNOWN_DELETION_RULES.contains(&reason.rule.as_str()))
    }

    /// Whether a value changes that only a program understands, such as a variable or the data of a
    /// ConfigMap. A field below one that a rule file calls harmless does not count.
    pub fn has_unexamined_value(&self) -> bool {
        self.unexamined && self.reasons.iter().all(|reason| reason.rule != PRESUMED_RULE)
    }

    /// Whether the class is unconfirmed, or unknown for another reason than a field that is presumed to
    /// be harmless.
    pub fn is_in_doubt(&self) -> bool {
        let doubts = self.reasons.iter().filter(|reason| reason.certainty == Certainty::Unknown);
        let mut doubts = doubts.filter(|reason| reason.class == self.class).peekable();
        let is_presumed = doubts.peek().is_some()
            && doubts.all(|reason| reason.rule == PRESUMED_RULE)
            && self.reasons.iter().all(|reason| reason.rule != HIDDEN_RULE);
        (self.certainty == Certainty::Unknown && !is_presumed) || self.is_unconfirmed()
    }

    /// Whether an alarm was dropped without proof that the change is harmless.
    pub fn is_unconfirmed(&self) -> bool {
        self.reasons.iter().any(|reason| reason.rule == UNCONFIRMED_RULE)
    }

    /// Whether the flag `host` is only for other code, and the pods are known to gain no access.
    pub(crate) fn keeps_host_access(&self) -> bool {
        let has_rule = |rule| self.reasons.iter().any(|reason| reason.rule == rule);
        has_rule(HOST_CODE_RULE) && !has_rule(HOST_RULE) && !has_rule(HIDDEN_RULE)
    }

    /// Whether a container gets a higher limit or a more lenient probe.
    pub fn relaxes_container(&self) -> bool {
        self.reasons.iter().any(|reason| reason.rule == RELAXED_RULE)
    }

    /// Whether a workload replaces its pods, and is not known to be down meanwhile.
    pub fn restarts_pods(&self) -> bool {
        self.reasons
            .iter()
            .any(|reason| [RESTARTS_PODS, UNKNOWN_NUMBER_RESTARTS].contains(&reason.says.as_str()))
    }

    /// Whether the class leaves out a restart that only objects which were not read could show.
    pub fn may_restart_unread_pods(&self) -> bool {
        self.reasons.iter().any(|reason| reason.says == ROLLOUTS_UNREAD)
    }

    /// Whether a workload has no pod while it restarts.
    pub fn stops_only_pod(&self) -> bool {
        self.reasons.iter().any(|reason| reason.says == ONLY_POD_DOWN)
    }

    /// Records that something about the change could not be read.
    pub fn mark_uncertain(&mut self) {
        if self.class > Class::None {
            self.certainty = Certainty::Unknown;
        }
    }
}
