//! Denials of built-in rules that people accept for one plan. Approvals and receipts name them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::class::Certainty;

/// The built-in rules about risk, size and mistakes. The denials of all other rules are final.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum AcceptableRule {
    /// Stored data is lost, or may be.
    DataLoss,
    /// An object that holds or mounts persistent data is removed.
    StatefulRemoved,
    /// A namespace is deleted that is not known to be empty.
    NamespaceInUse,
    /// A custom resource definition is deleted that is not known to be unused.
    DefinitionInUse,
    /// An object is removed together with its protection.
    GuardAndGuarded,
    /// More objects change than `max_changes`.
    TooManyChanges,
    /// More objects are removed than `max_deletes`.
    TooManyDeletes,
    /// More changes cause an outage than `max_outages`.
    TooManyOutages,
    /// More namespaces are reached than `max_namespaces`.
    TooManyNamespaces,
    /// Permissions are granted that allow a takeover.
    Escalation,
    /// Pods reach the host or the kernel.
    Host,
    /// An object of the system itself changes.
    System,
    /// The change breaks a build, or has an object that the API server refuses.
    WillNotApply,
}

impl AcceptableRule {
    /// All of them.
    pub const ALL: [Self; 13] = [
        Self::DataLoss,
        Self::StatefulRemoved,
        Self::NamespaceInUse,
        Self::DefinitionInUse,
        Self::GuardAndGuarded,
        Self::TooManyChanges,
        Self::TooManyDeletes,
        Self::TooManyOutages,
        Self::TooManyNamespaces,
        Self::Escalation,
        Self::Host,
        Self::System,
        Self::WillNotApply,
    ];

    /// The package of the built-in bundle that has the rule.
    pub fn package(self) -> &'static str {
        match self {
            Self::DataLoss
            | Self::StatefulRemoved
            | Self::NamespaceInUse
            | Self::DefinitionInUse
            | Self::GuardAndGuarded => "countersign.destruction",
            Self::TooManyChanges
            | Self::TooManyDeletes
            | Self::TooManyOutages
            | Self::TooManyNamespaces => "countersign.blast_radius",
            Self::Escalation | Self::Host | Self::System => "countersign.security",
            Self::WillNotApply => "countersign.plan",
        }
    }

    /// Whether what it denies can give control over other environments than the plan's.
    pub fn reaches_other_environments(self) -> bool {
        matches!(self, Self::Escalation | Self::Host | Self::System)
    }

    /// The rule of a finding, such as `countersign.security.host`.
    pub fn of_finding(name: &str) -> Option<Self> {
        let (package, id) = name.rsplit_once('.')?;
        Self::ALL.into_iter().find(|rule| rule.package() == package && rule.to_string() == id)
    }
}

impl std::fmt::Display for AcceptableRule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serialize(f)
    }
}

/// What a rule denies, and how bad it is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Denial {
    /// The rule that denies the plan.
    pub rule: AcceptableRule,
    /// Id of the change; empty for a limit on the whole plan. Untrusted text.
    pub object: String,
    /// How sure the harm is.
    pub certainty: Certainty,
    /// What the rule counted, as a decimal number; 1 if it counts nothing.
    pub count: String,
}

impl Denial {
    /// Whether accepting this also accepts `other`: it is the same denial, and no worse.
    pub fn covers(&self, other: &Self) -> bool {
        let Self { rule, object, certainty, count } = self;
        let (Ok(accepted), Ok(found)) = (count.parse::<u64>(), other.count.parse::<u64>()) else {
            return false;
        };
        (rule, object) == (&other.rule, &other.object)
            && *certainty >= other.certainty
            && accepted >= found
    }

    /// The rules of these denials, each once.
    pub fn rules(denials: &[Self]) -> BTreeSet<AcceptableRule> {
        denials.iter().map(|denial| denial.rule).collect()
    }

    /// Those rules as the value of `approve --accept`.
    pub fn rule_list(denials: &[Self]) -> String {
        let names: Vec<String> = Self::rules(denials).iter().map(ToString::to_string).collect();
        names.join(",")
    }
}

impl std::fmt::Display for Denial {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.object.as_str() {
            "" => write!(f, "{} ({})", self.rule, self.count),
            object => write!(f, "{} for {object}", self.rule),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acceptance_covers_the_same_denial_unless_it_is_worse() {
        let accepted = Denial {
            rule: AcceptableRule::DataLoss,
            object: "/PersistentVolumeClaim/shop/data".to_owned(),
            certainty: Certainty::Unknown,
            count: "2".to_owned(),
        };
        let same = || accepted.clone();
        for (found, is_covered) in [
            (same(), true),
            (Denial { certainty: Certainty::Possible, ..same() }, true),
            (Denial { count: "1".to_owned(), ..same() }, true),
            (Denial { certainty: Certainty::Certain, ..same() }, false),
            (Denial { count: "10".to_owned(), ..same() }, false),
            (Denial { count: "many".to_owned(), ..same() }, false),
            (Denial { object: String::new(), ..same() }, false),
            (Denial { rule: AcceptableRule::StatefulRemoved, ..same() }, false),
        ] {
            assert_eq!(accepted.covers(&found), is_covered, "{found:?}");
        }
    }

    #[test]
    fn a_rule_of_another_package_is_not_acceptable_under_the_same_id() {
        let of = AcceptableRule::of_finding;
        assert_eq!(of("countersign.security.host"), Some(AcceptableRule::Host));
        assert_eq!([of("team.host"), of("host"), of("countersign.plan.incomplete")], [None; 3]);
    }
}
