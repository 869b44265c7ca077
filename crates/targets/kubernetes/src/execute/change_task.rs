//! Tracks one change during an apply: its operation, the last known state of its object, and its
//! progress.

use std::collections::{BTreeMap, VecDeque};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Label, Pointer, ResourceId};
use countersign_ledger::Recorded;
use countersign_manifest::document::effect::{Change, Facts, PreviewState, Step};
use countersign_manifest::document::operation::{Action, Operation};
use countersign_manifest::{object, subset};
use countersign_plan::Plan;
use countersign_remote::kubernetes::{FIELD_MANAGER, ObjectRef, ServedKinds};
use countersign_target::values::digest;
use serde_json::Value;

use super::error::ClusterError;
use super::rollout_status::{Readiness, readiness};
use super::{compare, field_managers};
use crate::preview::{Normalizer, is_json_patch, object_ref, overwritten_fields};

/// What is done to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    Create,
    Update,
    Delete,
    /// Deleted, then recreated once it is gone.
    Replace,
}

/// What a write needs from the last read of its object.
#[derive(Clone, Debug)]
pub(super) struct LastRead {
    /// Normalizes the object. Depends on which other managers write to it.
    pub(super) lens: Normalizer,
    /// Its uid and version, if it has them; `None` if the object does not exist.
    pub(super) version: Option<Value>,
    /// The time of our last write, from `managedFields`.
    pub(super) last_write_time: Option<String>,
    /// Its `managedFields` with `kubectl`'s fields transferred to us, if the change needs that.
    pub(super) handover: Option<Value>,
}

impl LastRead {
    pub(super) fn new(lens: Normalizer, live: Option<&Value>) -> Self {
        Self {
            lens,
            version: live.map(version_metadata),
            last_write_time: live.and_then(last_write_time),
            handover: None,
        }
    }
}

/// The time of our last write to an object, from `managedFields`. Also `None` once other managers
/// own all the fields that we wrote.
pub(super) fn last_write_time(live: &Value) -> Option<String> {
    let entries = live.pointer("/metadata/managedFields")?.as_array()?.iter();
    let text = |entry: &Value, member: &str| Some(entry.get(member)?.as_str()?.to_owned());
    let own = entries.filter(|entry| text(entry, "manager").as_deref() == Some(FIELD_MANAGER));
    own.filter_map(|entry| text(entry, "time")).max()
}

/// Reduces an object to its uid, version and generation.
fn version_metadata(live: &Value) -> Value {
    let of = |member: &str| live.get("metadata").and_then(|found| found.get(member)).cloned();
    let metadata = ["uid", "resourceVersion", "generation"]
        .into_iter()
        .filter_map(|member| Some((member.to_owned(), of(member)?)))
        .collect();
    serde_json::json!({ "metadata": Value::Object(metadata) })
}

/// The uid of an object.
pub(super) fn uid(object: &Value) -> Option<String> {
    object.pointer("/metadata/uid").and_then(Value::as_str).map(str::to_owned)
}

/// A request that a change still needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NextRequest {
    /// Transfers the fields that `kubectl` applied to us, so that they can be removed.
    Handover,
    /// An unforced dry run that finds field manager conflicts.
    ConflictCheck,
    /// Previews the result.
    DryRun,
    /// The write itself.
    Write,
}

/// The progress of a change.
#[derive(Debug)]
pub(super) enum TaskState {
    /// Not started, or finished.
    Idle,
    /// The object is being read again.
    Rereading(Recorded),
    /// A dry run is in flight, for the given purpose.
    DryRunSent(Recorded, NextRequest),
    /// The fields of `kubectl` are being handed over.
    HandingOver,
    /// The write is in flight.
    Sent,
    /// Waiting for the deleted object to disappear.
    AwaitingDeletion(Recorded, std::time::Instant),
    /// Reading the object to learn whether an unanswered write took effect.
    ReadingBack(UnansweredRequest),
}

/// A write without a conclusive response.
#[derive(Debug)]
pub(super) struct UnansweredRequest {
    pub(super) recorded: Recorded,
    /// When the request failed.
    pub(super) since: std::time::Instant,
    /// The error message.
    pub(super) why: String,
}

/// One change and its execution state.
#[derive(Debug)]
pub(super) struct ChangeTask<'p> {
    pub(super) id: String,
    pub(super) change: &'p Change,
    pub(super) operation: &'p Operation,
    /// The facts that its class is based on.
    pub(super) facts: &'p Facts,
    pub(super) verb: Verb,
    pub(super) place: Option<ObjectRef>,
    pub(super) last_read: Option<LastRead>,
    pub(super) pending_requests: VecDeque<NextRequest>,
    pub(super) state: TaskState,
    /// Field manager conflicts from the last unforced dry run.
    pub(super) conflicts: Vec<(String, String)>,
    /// How many times the object was read again because it had changed.
    pub(super) rereads: usize,
    /// When the request was first postponed, for example by a busy or unreachable server.
    pub(super) postponed_since: Option<std::time::Instant>,
    /// The uid of the object that a replacement has deleted.
    pub(super) deleted_uid: Option<String>,
    /// The uid of the resulting object.
    pub(super) result_uid: Option<String>,
    /// The resulting object, normalized and masked, if the plan does not show all of it.
    pub(super) result: Option<Value>,
    /// Whether it is a hook that succeeded in an earlier attempt, which began to delete it.
    pub(super) hook_succeeded: bool,
    /// Whether it is known to be ready, or to be gone.
    pub(super) settled: bool,
    /// The plan's change of its CRD, which may add defaults that could not be previewed.
    pub(super) crd_change: Option<&'p Change>,
}

impl<'p> ChangeTask<'p> {
    /// One task for each change that has actions, grouped by wave.
    ///
    /// # Errors
    /// [`ClusterError::Plan`].
    pub(super) fn from_plan(plan: &'p Plan) -> Result<Vec<Vec<Self>>, ClusterError> {
        let document = plan.document();
        let changes: BTreeMap<&ResourceId, &Change> =
            document.effect.changes.iter().map(|change| (&change.id, change)).collect_map();
        let operations: BTreeMap<&Label, &Operation> =
            document.proposal.operations.iter().map(|one| (&one.id, one)).collect_map();
        let defined = changed_crd_kinds(&document.effect.changes);
        let task = |id: &ResourceId| {
            let odd = |what: &str| ClusterError::Plan(format!("{} {what}", object::display_id(id)));
            let change = changes.get(id).ok_or_else(|| odd("is no change of the plan"))?;
            let operation = operations.get(&change.operation);
            let operation = operation.ok_or_else(|| odd("belongs to no operation"))?;
            let verb = match change.actions.as_slice() {
                [Step::Create] => Verb::Create,
                [Step::Update] => Verb::Update,
                [Step::Delete] => Verb::Delete,
                [Step::Delete, Step::Create] => Verb::Replace,
                _ => return Err(odd("asks for steps that no object can take")),
            };
            let crd_change = defined.get(&(id.group.as_str(), id.kind.as_str())).copied();
            let task = Self::new(change, (operation, &document.effect.facts), verb);
            Ok(Self { crd_change, ..task })
        };
        let wave = |ids: &Vec<ResourceId>| ids.iter().map(task).collect();
        document.effect.waves.iter().map(wave).collect()
    }

    fn new(change: &'p Change, (operation, facts): (&'p Operation, &'p Facts), verb: Verb) -> Self {
        Self {
            id: change.id.to_string(),
            change,
            operation,
            facts,
            verb,
            place: None,
            last_read: None,
            pending_requests: VecDeque::new(),
            state: TaskState::Idle,
            conflicts: Vec::new(),
            rereads: 0,
            postponed_since: None,
            deleted_uid: None,
            result_uid: None,
            result: None,
            hook_succeeded: false,
            settled: false,
            crd_change: None,
        }
    }

    /// Resolves the kind. If the cluster serves only another version, uses that one so that the
    /// object can be read.
    pub(super) fn resolve_kind(&mut self, kinds: &ServedKinds) {
        let resource = &self.change.resource;
        let kind = kinds
            .find(&resource.api_version, &resource.kind)
            .or_else(|| kinds.preferred(resource.group(), &resource.kind));
        self.place = kind.map(|kind| object_ref(kind, resource));
    }

    /// Whether the cluster serves its kind in the version that is written.
    pub(super) fn is_served(&self) -> bool {
        let resource = &self.change.resource;
        self.place.as_ref().is_some_and(|ObjectRef { kind, .. }| {
            resource.api_version.rsplit('/').next() == Some(kind.version.as_str())
        })
    }

    /// Whether the result could not be fully previewed at plan time.
    pub(super) fn is_deferred(&self) -> bool {
        self.crd_change.is_some() || self.change.preview.state == PreviewState::Deferred
    }

    /// Whether the object is unmodified since this apply last compared it.
    pub(super) fn is_same_version(&self, live: &Value) -> bool {
        let known = self.last_read.as_ref().and_then(|known| known.version.as_ref());
        known == Some(&version_metadata(live))
    }

    /// Whether its object is a Job that the cluster deletes once it has finished.
    pub(super) fn removes_itself(&self) -> bool {
        let Change { id, after, .. } = self.change;
        (id.group.as_str(), id.kind.as_str()) == ("batch", "Job")
            && after.pointer("/spec/ttlSecondsAfterFinished").is_some_and(Value::is_number)
    }

    /// The readiness of its object. A hook must run to its end: a ready Pod or a suspended Job has not.
    pub(super) fn readiness(&self, live: &Value, waited: std::time::Duration) -> Readiness {
        let is_hook = self.operation.hook.is_some();
        let runs = is_hook
            && self.change.id.kind == "Pod"
            && live.pointer("/status/phase").is_none_or(|phase| phase != "Succeeded");
        let found = readiness(live, waited);
        if found == Readiness::Ready && runs {
            return Readiness::Waiting("it is still running".to_owned());
        }
        if found == Readiness::Silent && is_hook && self.change.id.kind == "Job" {
            return Readiness::Waiting("it is suspended".to_owned());
        }
        found
    }

    /// Whether it creates an object.
    pub(super) fn creates(&self) -> bool {
        matches!(self.verb, Verb::Create | Verb::Replace)
    }

    /// Whether its next write is a deletion.
    pub(super) fn deletes(&self) -> bool {
        match self.verb {
            Verb::Delete => true,
            Verb::Replace => self.deleted_uid.is_none(),
            Verb::Create | Verb::Update => false,
        }
    }

    /// Whether it changes more than metadata, which increments `generation` on objects that have
    /// one. The generation of a PriorityClass never changes.
    pub(super) fn bumps_generation(&self) -> bool {
        let Change { before, after, .. } = self.change;
        let members = |object| {
            let members = Value::as_object(object).into_iter().flatten();
            members.filter(|(name, _)| *name != "metadata")
        };
        members(before).ne(members(after)) && self.change.resource.kind != "PriorityClass"
    }

    pub(super) fn is_patch(&self) -> bool {
        matches!(self.operation.action, Action::Patch(_))
    }

    /// Describes how a patch's field manager conflicts differ from the planned ones.
    pub(super) fn describe_conflict_drift(&self, live: &Value) -> Option<String> {
        let Change { before, after, force, .. } = self.change;
        let held = overwritten_fields(&self.operation.action, live, before, after);
        if self.is_patch() { field_managers::describe_difference(force, &held) } else { None }
    }

    /// Whether a generic rejection might just mean that the object has changed.
    pub(super) fn has_ambiguous_errors(&self) -> bool {
        // A failed `test` looks like any other invalid request.
        is_json_patch(&self.operation.action)
    }

    /// All requests that the change needs, in order. With `again`, the dry run is repeated.
    pub(super) fn required_requests(&self, again: bool) -> VecDeque<NextRequest> {
        let mut needs = VecDeque::new();
        if !self.deletes() {
            let handed = self.last_read.as_ref().is_some_and(|known| known.handover.is_some());
            if handed {
                needs.push_back(NextRequest::Handover);
            }
            // Without a preview, the conflicts are unknown.
            let unknown = self.is_deferred() && self.verb == Verb::Update;
            let takes = (!self.change.force.is_empty() || unknown) && !self.is_patch();
            if takes {
                needs.push_back(NextRequest::ConflictCheck);
            }
            if again || handed || takes || self.is_deferred() || self.deleted_uid.is_some() {
                needs.push_back(NextRequest::DryRun);
            }
        }
        needs.push_back(NextRequest::Write);
        needs
    }

    /// Digests of the object before and after, as they are recorded.
    pub(super) fn digests(&self) -> (Option<Digest>, Option<Digest>) {
        (digest(&self.change.before), digest(&self.change.after))
    }

    /// The paths at which a result differs from the plan.
    pub(super) fn differing_paths(&self, seen: &Value) -> Vec<Pointer> {
        if self.is_deferred() {
            return subset::missing(&self.change.after, seen);
        }
        compare::differences_ignoring(&self.change.after, seen, &self.change.unknown)
    }

    /// Whether an object is the planned result plus only new fields, such as controllers add (a
    /// claim's volume, a pod's node). This proves that the change was made only if it is known to
    /// have started.
    pub(super) fn only_gained_fields(&self, seen: &Value) -> bool {
        if self.is_deferred() {
            return false;
        }
        let Change { before, after, unknown, .. } = self.change;
        compare::additions(after, seen, unknown)
            .is_some_and(|added| added.iter().all(|path| before.pointer(path.as_str()).is_none()))
    }

    /// The object's name in messages, such as `Deployment shop/web`.
    pub(super) fn display_name(&self) -> String {
        object::display_id(&self.change.id)
    }
}

/// The changes of the CRDs that a plan writes, by the group and kind that they define.
fn changed_crd_kinds(changes: &[Change]) -> BTreeMap<(&str, &str), &Change> {
    let definitions = changes.iter().filter(|change| {
        (change.id.group.as_str(), change.id.kind.as_str())
            == ("apiextensions.k8s.io", "CustomResourceDefinition")
            && !change.actions.is_empty()
    });
    fn text<'c>(change: &'c Change, at: &str) -> Option<&'c str> {
        change.after.pointer(at).and_then(Value::as_str)
    }
    definitions
        .filter_map(|change| {
            Some(((text(change, "/spec/group")?, text(change, "/spec/names/kind")?), change))
        })
        .collect_map()
}
