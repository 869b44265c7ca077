//! Display labels for the values in a plan. Each state has exactly one term, so it is searchable.

use countersign_manifest::document::effect::{Certainty, Change, Class, Flag, PreviewState};
use countersign_manifest::document::operation::Propagation;
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_risk::objects::assessment::Assessment;

use super::span::MAX_NAMES;
use super::wrap::Tone;

/// The class in capitals, for a change's heading.
pub(super) fn class(class: Class) -> &'static str {
    match class {
        Class::DataLoss => "DATA-LOSS",
        Class::Outage => "OUTAGE",
        Class::Disruptive => "DISRUPTIVE",
        Class::Mutating => "MUTATING",
        Class::Additive => "ADDITIVE",
        Class::None => "NONE",
    }
}

/// In place of `DATA-LOSS`, for the deletion of a type that no rule knows.
pub(super) const UNEXAMINED_DELETION: &str = "UNEXAMINED";

/// What a review calls a class of one change.
pub(super) fn class_of(own: Class, assessment: Option<&Assessment>) -> &'static str {
    if own == Class::DataLoss && assessment.is_some_and(Assessment::is_unexamined_deletion) {
        UNEXAMINED_DELETION
    } else {
        class(own)
    }
}

/// The qualifier for an uncertain class.
pub(super) fn certainty(certainty: Certainty) -> Option<&'static str> {
    match certainty {
        Certainty::Certain => None,
        Certainty::Possible => Some("possible"),
        Certainty::Unknown => Some("not certain"),
    }
}

/// The label for a change that could not be previewed.
pub(super) fn preview(state: PreviewState) -> Option<&'static str> {
    match state {
        PreviewState::Server | PreviewState::Local => None,
        PreviewState::Deferred => Some("DEFERRED"),
        PreviewState::Blocked => Some("BLOCKED"),
        PreviewState::Unpreviewable => Some("NO PREVIEW"),
    }
}

/// A flag and what it means.
pub fn flag(flag: Flag) -> &'static str {
    match flag {
        Flag::Admission => "admission (changes what the API accepts or rewrites)",
        Flag::Adopts => "adopts (an object that is there already is managed from now on)",
        Flag::BundledProvider => "bundled-provider (a provider from a directory of the project)",
        Flag::EffectUnknown => {
            "effect-unknown (it cannot be rendered or planned; read the source diff)"
        }
        Flag::RuleChange => "rule-change (changes who approves, or what is checked)",
        Flag::Escalation => "escalation (permissions that allow a takeover)",
        Flag::Exposure => "exposure (reachable from more addresses or by more accounts)",
        Flag::PartialPlan => {
            "partial-plan (targeted or refresh-only: the rest of the code is not applied)"
        }
        Flag::Forgets => "forgets (an object stays, and nothing manages it any more)",
        Flag::GuardRemoved => "guard-removed (a protection is removed or loosened)",
        Flag::Host => "host (a pod with host or kernel access)",
        Flag::Identity => "identity (another identity is used)",
        Flag::Irreversible => "irreversible (nothing restores the old value)",
        Flag::Moves => "moves (another address; the object stays as it is)",
        Flag::Overridden => "overridden (an override file changes what the main file says)",
        Flag::Owner => "owner (owner references are added or changed)",
        Flag::Privilege => "privilege (grants new permissions)",
        Flag::Renamed => "renamed (deleted, and created again under a new address)",
        Flag::RunsCommands => "runs-commands (programs are run where it is planned or applied)",
        Flag::SecretAccess => "secret-access (reads a secret it did not read before)",
        Flag::System => "system (a system object, like those in kube-system)",
        Flag::UnlockedProvider => {
            "unlocked-provider (a provider without a digest in the lock file)"
        }
        Flag::UnmarksSecret => "unmarks-secret (what was marked as a secret no longer is)",
        Flag::UnpinnedModule => {
            "unpinned-module (a module by its version or branch, which can change)"
        }
        Flag::UnpinnedImage => {
            "unpinned-image (an image without a digest, or code without a version, which can change)"
        }
        Flag::UnpinnedReference => {
            "unpinned-reference (a value that is looked up without a version, which can change)"
        }
    }
}

/// The name of a flag alone.
pub(super) fn flag_name(of: Flag) -> &'static str {
    flag(of).split_once(' ').map_or("", |(name, _)| name)
}

/// The word with which a flag begins the first line of a review.
pub(super) fn flag_alarm(of: Flag) -> String {
    if of == Flag::RuleChange { "CONFIGURATION".to_owned() } else { flag_name(of).to_uppercase() }
}

/// The gravity of what everyday changes do, such as a new password. A warning says it, but no alarm.
const EVERYDAY: usize = 1;

/// How dangerous a flag makes a change whatever its class; 0 if it only qualifies it.
pub(super) fn gravity(flag: Flag) -> usize {
    use Flag::*;
    const RISING: [Flag; 7] =
        [Privilege, GuardRemoved, Host, Exposure, Escalation, EffectUnknown, RuleChange];
    const MINOR: [Flag; 12] = [
        Adopts,
        BundledProvider,
        Identity,
        Moves,
        Overridden,
        Owner,
        PartialPlan,
        System,
        UnlockedProvider,
        UnpinnedImage,
        UnpinnedModule,
        UnpinnedReference,
    ];
    let rank = RISING.iter().position(|one| *one == flag).map_or(2, |at| at + 3);
    if MINOR.contains(&flag) {
        0
    } else if matches!(flag, Admission | Irreversible | SecretAccess) {
        EVERYDAY
    } else {
        rank
    }
}

/// The worst of the flags that make a change dangerous.
pub(super) fn grave_flag<'f>(flags: impl IntoIterator<Item = &'f Flag>) -> Option<Flag> {
    flags
        .into_iter()
        .copied()
        .filter(|flag| gravity(*flag) > EVERYDAY)
        .max_by_key(|flag| gravity(*flag))
}

/// What a deletion does to dependents, if it sets a propagation policy.
pub(super) fn propagation(change: &Change) -> Option<&'static str> {
    Some(match change.propagation? {
        Propagation::Orphan => "What it owns stays, without an owner.",
        Propagation::Foreground => "What it owns is deleted first.",
        Propagation::Background => "What it owns is deleted after it.",
    })
}

/// How an apply ended: a word, what it means, and its colour.
pub(super) fn outcome(outcome: Outcome) -> (&'static str, &'static str, Tone) {
    match outcome {
        Outcome::Applied => ("APPLIED", "", Tone::Good),
        Outcome::NotReady => ("NOT READY", "everything is written", Tone::Warning),
        Outcome::RolledBack => ("ROLLED BACK", "the target has its earlier state", Tone::Warning),
        Outcome::FailedClean => ("FAILED", "nothing was changed", Tone::Warning),
        Outcome::Partial => ("PARTIAL", "the target has changed", Tone::Critical),
        Outcome::Indeterminate => ("INDETERMINATE", "the target may have changed", Tone::Critical),
        Outcome::Abandoned => ("ABANDONED", "a partial apply was given up", Tone::Warning),
    }
}

/// The outcome of one receipt item.
pub(super) fn item_outcome(fate: Fate) -> &'static str {
    match fate {
        Fate::Written => "written",
        Fate::AlreadyWritten => "already written",
        Fate::NotWritten => "not written",
        Fate::Failed => "failed",
    }
}

/// The plural of a kind: `Deployments`, `Ingresses`, `NetworkPolicies`.
pub(super) fn plural(kind: &str) -> String {
    match kind.strip_suffix('y') {
        Some(stem) if !stem.ends_with(['a', 'e', 'o', 'u']) => format!("{stem}ies"),
        _ if kind.ends_with('s') || kind.ends_with('x') || kind.ends_with("ch") => {
            format!("{kind}es")
        }
        _ => format!("{kind}s"),
    }
}

/// `1 change`, `2 changes`.
pub(super) fn count(n: u64, one: &str) -> String {
    match (n, one.strip_suffix('y')) {
        (1, _) => format!("1 {one}"),
        (_, Some(stem)) if one.ends_with("ry") => format!("{n} {stem}ies"),
        _ => format!("{n} {one}s"),
    }
}

/// `a`, `a and b`, `a, b and c`.
pub(super) fn list(items: &[String], last: &str) -> String {
    match items {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., end] => format!("{} {last} {end}", first.join(", ")),
    }
}

/// Like [`list`], but replaces all except the first few items with a count.
pub(super) fn short_list<T: ToString>(items: &[T], last: &str) -> String {
    let mut names: Vec<String> = items.iter().take(MAX_NAMES).map(ToString::to_string).collect();
    if let more @ 1.. = items.len().saturating_sub(MAX_NAMES) {
        names.push(format!("{more} more"));
    }
    list(&names, last)
}
