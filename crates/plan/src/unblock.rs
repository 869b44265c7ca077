//! Why a plan is incomplete, and the way on.
//!
//! Stored plans have each reason as a text, which quotes names and the messages of servers. Only the
//! fixed beginning and end of that text tell its [`Obstacle`].

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Effect, Preview, PreviewState};

/// The reason if the walk to the dependents of the changes has hit a limit.
pub const TRUNCATED: &str = "its blast radius is larger than what is listed";

/// What keeps a plan from being applied. Of several, people get advice on the earliest here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// An object would have to be recreated, and its operation does not allow that.
    NeedsReplacement,
    /// Fields would have to be taken over, and the operation does not allow that.
    NeedsForce,
    /// A ResourceQuota refuses the object.
    Quota,
    /// A webhook or an admission policy refuses the object.
    Denied,
    /// A patch changes an immutable field.
    PatchCannotReplace,
    /// The object or its namespace is being deleted.
    BeingDeleted,
    /// The object or the result of its dry run keeps changing.
    Unstable,
    /// A resource of a stack is protected from deletion.
    DeletionProtection,
    /// CloudFormation does not make the change.
    NoDifference,
    /// Another API server has the kind, and may carry out a dry run.
    AggregatedServer,
    /// A webhook does not support dry runs.
    NoDryRun,
    /// The server of an APIService does not answer.
    SilentApiService,
    /// The related objects differ at each read.
    Unsettled,
    /// CloudFormation shows only a part of a resource.
    CutOff,
    /// The blast radius has hit a limit.
    Truncated,
    /// Related objects could not be read.
    Unreadable,
}

/// The beginning and the end of a reason.
type Form = (&'static str, &'static str, Obstacle);

/// The reasons of blocked changes, except those that end with a message of the server.
const BLOCKED: [Form; 10] = [
    ("", "; the operation lacks `replace: allowed`", Obstacle::NeedsReplacement),
    (
        "",
        "; `countersign plan --allow-replace` deletes the object and makes it anew",
        Obstacle::NeedsReplacement,
    ),
    ("", "the operation lacks `force: allowed`", Obstacle::NeedsForce),
    ("immutable: ", "; only an `apply` can replace the object", Obstacle::PatchCannotReplace),
    ("the object is being deleted", "", Obstacle::BeingDeleted),
    ("namespace ", " is being deleted", Obstacle::BeingDeleted),
    ("unstable: ", "", Obstacle::Unstable),
    ("it is protected from deletion", "", Obstacle::DeletionProtection),
    ("the service sees no difference", "", Obstacle::NoDifference),
    ("another API server answers for ", "", Obstacle::AggregatedServer),
];

/// The reads that failed for another cause than a missing permission.
const UNRESOLVED: [Form; 3] = [
    ("the kinds of ", ": no answer", Obstacle::SilentApiService),
    ("objects related to the changes: different at each read", "", Obstacle::Unsettled),
    ("", " is cut off", Obstacle::CutOff),
];

fn find_form(forms: &[Form], reason: &str) -> Option<Obstacle> {
    let form =
        forms.iter().find(|(start, end, _)| reason.starts_with(start) && reason.ends_with(end));
    form.map(|(.., obstacle)| *obstacle)
}

impl Obstacle {
    /// All known obstacles of a plan.
    pub fn all_of(effect: &Effect) -> BTreeSet<Self> {
        let of_changes = effect.changes.iter().filter_map(|change| Self::of(&change.preview));
        let of_reads = effect.impact.unresolved.iter().map(|read| Self::of_read(read));
        let of_limit = effect.impact.truncated.then_some(Self::Truncated);
        of_changes.chain(of_reads).chain(of_limit).collect()
    }

    /// `None` if the change can be applied, or its reason is of another kind.
    pub fn of(preview: &Preview) -> Option<Self> {
        let reason = preview.because.as_str();
        match (preview.state, reason.strip_prefix("denied: ")) {
            (PreviewState::Server | PreviewState::Local | PreviewState::Deferred, _) => None,
            // The API server has no code for a quota, only these words.
            (PreviewState::Blocked, Some(message)) if message.contains("exceeded quota: ") => {
                Some(Self::Quota)
            }
            (PreviewState::Blocked, Some(_)) => Some(Self::Denied),
            (PreviewState::Blocked, None) => find_form(&BLOCKED, reason),
            (PreviewState::Unpreviewable, _) => {
                let of_server =
                    find_form(&BLOCKED, reason).filter(|found| *found == Self::AggregatedServer);
                of_server.or(Some(Self::NoDryRun))
            }
        }
    }

    fn of_read(read: &str) -> Self {
        find_form(&UNRESOLVED, read).unwrap_or(Self::Unreadable)
    }

    fn advice(self) -> &'static str {
        match self {
            Self::NeedsReplacement => {
                "to recreate what cannot be changed in place, run `countersign plan --again {plan} --allow-replace`"
            }
            Self::NeedsForce => {
                "to take over what another manager holds, run `countersign plan --again {plan} --force-conflicts`"
            }
            // A dry run meets the quota or policy that is in force, so one plan cannot also change that.
            Self::Quota => {
                "plan a change that asks for less; or raise the ResourceQuota first, not in this plan, then run `countersign plan --again {plan}`"
            }
            Self::Denied => {
                "plan a change that the cluster admits; or change the webhook or admission policy first, not in this plan, then run `countersign plan --again {plan}`"
            }
            Self::PatchCannotReplace => {
                "propose the whole object with `apply` instead of `patch`, and plan that with `--allow-replace`"
            }
            Self::BeingDeleted => {
                "wait until the deletion has ended (finalizers can hold it up), then run `countersign plan --again {plan}`"
            }
            Self::Unstable => {
                "pause the controller or webhook that keeps changing the object, then run `countersign plan --again {plan}`"
            }
            Self::DeletionProtection => {
                "first apply a plan with another `--name` that only turns the deletion protection off, then run `countersign plan --again {plan}`"
            }
            Self::NoDifference => {
                "leave that edit out, or add one that changes a property of a resource, then plan again"
            }
            Self::AggregatedServer => {
                "if that server keeps to dry runs, add its group to `aggregated` of the target in countersign.toml, merge that, then run `countersign plan --again {plan}`"
            }
            Self::NoDryRun => {
                "have the webhook declare `sideEffects: None` or `NoneOnDryRun`, then run `countersign plan --again {plan}`"
            }
            Self::SilentApiService => {
                "repair or delete the APIService that does not answer (`kubectl get apiservices` marks it), then run `countersign plan --again {plan}`"
            }
            Self::Unsettled => {
                "wait until the objects around these changes have settled, then run `countersign plan --again {plan}`"
            }
            Self::CutOff => {
                "CloudFormation shows only part of that resource: leave its change out of this plan, or move its long values out of the template"
            }
            Self::Truncated => {
                "first apply a plan that removes some of the objects that depend on these changes, or ends their dependence, then plan again"
            }
            Self::Unreadable => {
                "let the planner read what is listed as unresolved, then run `countersign plan --again {plan}`"
            }
        }
    }
}

/// What to do next; `{plan}` stands for the plan's folder.
pub fn advice(obstacles: &BTreeSet<Obstacle>) -> Option<&'static str> {
    if obstacles.contains(&Obstacle::NeedsReplacement) && obstacles.contains(&Obstacle::NeedsForce)
    {
        return Some(
            "to recreate these objects and take these fields over, run `countersign plan --again {plan} --allow-replace --force-conflicts`",
        );
    }
    obstacles.first().map(|obstacle| obstacle.advice())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(state: PreviewState, reason: &str) -> Option<Obstacle> {
        Obstacle::of(&Preview { state, because: reason.into(), by: String::new() })
    }

    #[test]
    fn the_words_of_a_webhook_do_not_choose_the_obstacle() {
        for (start, end, _) in BLOCKED {
            let message = format!("admission webhook \"a\" denied the request: {start}x{end}");
            let denied = of(PreviewState::Blocked, &format!("denied: {message}"));
            assert_eq!(denied, Some(Obstacle::Denied), "{message}");
            assert_eq!(of(PreviewState::Unpreviewable, &message), Some(Obstacle::NoDryRun));
        }
    }

    #[test]
    fn the_name_of_a_field_does_not_choose_the_obstacle() {
        let reason =
            "immutable: /data/dry run being deleted; only an `apply` can replace the object";
        assert_eq!(of(PreviewState::Blocked, reason), Some(Obstacle::PatchCannotReplace));
        assert_eq!(of(PreviewState::Deferred, reason), None);
    }

    #[test]
    fn other_causes_are_not_taken_for_a_missing_permission() {
        for (read, obstacle) in [
            ("the kinds of custom.metrics.k8s.io/v1beta1: no answer", Obstacle::SilentApiService),
            ("cloudformation/AWS::IAM::Role/shop/A: what it is after is cut off", Obstacle::CutOff),
            ("list secrets in shop: forbidden", Obstacle::Unreadable),
        ] {
            assert_eq!(Obstacle::of_read(read), obstacle);
        }
    }
}
