//! Builds an observed change from a live object, an operation and a dry-run response.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Because, Forced, Preview, PreviewState};
use countersign_manifest::document::operation::{Action, Consent};
use countersign_plan::check::kubernetes::yields_to;
use countersign_remote::kubernetes::{ManagedFields, ObjectRef};
use countersign_risk::objects::observed::ObservedChange;
use countersign_target::values::list_some;
use serde_json::Value;

use super::local_preview::estimate_result;
use super::mask::ObjectMasker;
use super::normalize::{Normalizer, REPLICAS};
use super::observer::Observer;
use super::patch_conflicts::overwritten_fields;
use super::request::{ABSENT_VERSION, ObjectVersion};
use super::resolve::ResolvedOperation;
use super::{ObserveError, field_path, gitops_owner, ineffective_removals, server_generated};

/// The masker for an operation on this live object.
pub(super) fn masker_for<'s>(
    observer: &'s Observer,
    subject: &'s ResolvedOperation,
    live: &Value,
) -> ObjectMasker<'s> {
    let (not_secret, action) = (&observer.target().not_secret, &subject.operation.action);
    ObjectMasker::new(observer.vault(), not_secret, action, &subject.resource, live)
}

/// A change without conflicts, warnings or a guard.
pub(super) fn plain_change(
    subject: &ResolvedOperation,
    before: Arc<Value>,
    after: Value,
    preview: Preview,
) -> ObservedChange {
    let resource = subject.resource.clone();
    ObservedChange::new(&subject.operation.id, resource, (before, after), preview)
}

pub(super) fn plain_preview(state: PreviewState, because: impl Into<Because>) -> Preview {
    Preview { state, because: because.into(), by: String::new() }
}

/// Builds the change for one preview attempt on one object.
pub(super) struct PreviewBuilder<'s> {
    pub(super) observer: &'s Observer,
    pub(super) subject: &'s ResolvedOperation,
    pub(super) place: &'s ObjectRef,
    pub(super) live: Option<&'s Value>,
    lens: Normalizer,
    masker: ObjectMasker<'s>,
    /// The live object, normalized and masked.
    before: Arc<Value>,
}

impl<'s> PreviewBuilder<'s> {
    /// Masks the object before anything is sent, because its values must be known before they can
    /// be redacted from server messages.
    pub(super) fn new(
        observer: &'s Observer,
        subject: &'s ResolvedOperation,
        place: &'s ObjectRef,
        live: Option<&'s Value>,
    ) -> Result<Self, ObserveError> {
        let action = &subject.operation.action;
        let mut lens = Normalizer::new(observer.target(), action, live);
        if let Some(live) = live.filter(|_| subject.external_writers.scaled) {
            lens = lens.with_replicas(false, action, live);
        }
        let before = live.map(|live| lens.normalize(live)).unwrap_or_default();
        let masker = masker_for(observer, subject, &before);
        let before = masker.mask(before).map_err(|message| subject.error(&message))?;
        let before = before.into();
        Ok(Self { observer, subject, place, live, lens, masker, before })
    }

    pub(super) fn action(&self) -> &Action {
        &self.subject.operation.action
    }

    fn mask(&self, object: Value) -> Result<Value, ObserveError> {
        self.masker.mask(object).map_err(|message| self.subject.error(&message))
    }

    /// Returns the normalized object.
    pub(super) fn normalize(&self, object: &Value) -> Value {
        self.lens.normalize(object)
    }

    /// The change from the live object to `after`.
    pub(super) fn change_to(
        &self,
        after: Value,
        preview: Preview,
    ) -> Result<ObservedChange, ObserveError> {
        let after = self.mask(after)?;
        Ok(with_uid_guard(
            plain_change(self.subject, self.before.clone(), after, preview),
            self.live,
        ))
    }

    /// A change whose result is estimated locally, because the cluster gave none.
    pub(super) fn without_result(&self, preview: Preview) -> Result<ObservedChange, ObserveError> {
        self.change_to(estimate_result(self.action(), self.live, &self.lens), preview)
    }

    /// The requested body alone.
    pub(super) fn body(&self) -> Value {
        estimate_result(self.action(), None, &self.lens)
    }

    pub(super) fn blocked(&self, because: &str) -> Result<ObservedChange, ObserveError> {
        self.without_result(plain_preview(PreviewState::Blocked, because))
    }

    /// The change that a dry run showed.
    pub(super) fn with_result(
        &self,
        object: &Value,
        again: Option<&Value>,
        taken: &[(String, String)],
        warnings: &[String],
    ) -> Result<ObservedChange, ObserveError> {
        let (operation, lens) = (&self.subject.operation, &self.lens);
        let warnings: BTreeSet<String> =
            warnings.iter().map(|text| self.observer.vault().redact(text)).collect();
        let warnings: Vec<String> = warnings.into_iter().collect();
        let preview = |fields: &[Forced]| match self.force_required_reason(fields) {
            Some(because) => plain_preview(PreviewState::Blocked, because),
            None => plain_preview(PreviewState::Server, Because::Evaluated),
        };
        let before = self.before.clone();
        if matches!(operation.action, Action::Delete(_)) {
            let change = plain_change(self.subject, before, Value::Null, preview(&[]));
            return Ok(ObservedChange { warnings, ..with_uid_guard(change, self.live) });
        }
        for object in [Some(object), again].into_iter().flatten() {
            self.ensure_not_persisted(object)?;
        }
        let mut after = lens.normalize(object);
        let again = again.map(|object| lens.normalize(object));
        let old = self.live.map(|live| lens.normalize(live)).unwrap_or_default();
        let resource = &self.subject.resource;
        let unknown = match server_generated::find_fields(
            &operation.action,
            resource,
            &old,
            &after,
            again.as_ref(),
        ) {
            Ok(unknown) => unknown,
            Err(place) => return self.blocked(&server_generated::unstable_reason(&place)),
        };
        let without_effect = match self.live {
            Some(live) => ineffective_removals::find(live, object, lens),
            None => Vec::new(),
        };
        for pointer in &unknown {
            field_path::remove(&mut after, pointer);
        }
        let after = self.mask(after)?;
        let warnings = self.autoscaler_warning(&after).into_iter().chain(warnings).collect();
        let mut fields = resolve_conflicts(taken, object);
        if let Some(live) = self.live {
            fields.extend(overwritten_fields(&operation.action, live, &before, &after));
        }
        let preview = preview(&fields);
        let force = if preview.state == PreviewState::Server { fields } else { Vec::new() };
        let change = plain_change(self.subject, before, after, preview);
        let change = ObservedChange { unknown, force, warnings, without_effect, ..change };
        Ok(with_uid_guard(change, self.live))
    }

    /// Warns that an autoscaler will undo a scale. Autoscalers are inactive at zero replicas.
    fn autoscaler_warning(&self, after: &Value) -> Option<String> {
        let scaler = self.subject.external_writers.scaler.as_ref()?;
        let (was, is) = (self.before.pointer(REPLICAS), after.pointer(REPLICAS)?);
        let changes = self.live.is_some() && was != Some(is) && is.as_i64() != Some(0);
        changes.then(|| format!("{scaler}, and will undo a scale to {is}"))
    }

    /// Checks that the server honored the dry run. A dry run echoes the version that was sent,
    /// even for a new object, while a stored write gets a new version.
    ///
    /// # Errors
    /// [`ObserveError::DryRunIgnored`].
    fn ensure_not_persisted(&self, object: &Value) -> Result<(), ObserveError> {
        let sent = self
            .live
            .and_then(ObjectVersion::from_object)
            .map_or(ABSENT_VERSION, |found| found.resource_version);
        let version = object.pointer("/metadata/resourceVersion").and_then(Value::as_str);
        if version.is_none_or(|version| version.is_empty() || version == sent) {
            return Ok(());
        }
        let (operation, object) = (self.subject.operation.id.clone(), self.subject.display_name());
        Err(ObserveError::DryRunIgnored { operation, object })
    }

    /// Why the operation needs `force: allowed`, if it does and lacks it.
    pub(super) fn force_required_reason(&self, fields: &[Forced]) -> Option<String> {
        if self.subject.operation.force == Consent::Allowed {
            return None;
        }
        let operation = &self.subject.operation;
        if let Some(because) =
            self.live.and_then(|live| gitops_owner::gitops_conflict(operation, live))
        {
            return Some(because);
        }
        let fields: Vec<&Forced> =
            fields.iter().filter(|field| !yields_to(&field.manager, operation)).collect();
        (!fields.is_empty()).then(|| describe_conflicts(&fields))
    }
}

/// Resolves conflicting fields to pointers into the forced result, sorted and deduplicated.
pub fn resolve_conflicts(taken: &[(String, String)], object: &Value) -> Vec<Forced> {
    let fields: BTreeSet<Forced> = taken
        .iter()
        .map(|(field, manager)| Forced {
            path: ManagedFields::pointer(field, object),
            manager: manager.clone(),
        })
        .collect();
    fields.into_iter().collect()
}

/// Ties a change to the uid of the object that was read.
fn with_uid_guard(mut change: ObservedChange, live: Option<&Value>) -> ObservedChange {
    if let Some(version) = live.and_then(ObjectVersion::from_object) {
        change.guard.insert("uid".to_owned(), version.uid.to_owned());
    }
    change
}

/// The immutable paths, sorted; the whole object if the cluster names none.
pub(super) fn immutable_paths(paths: &[Pointer]) -> Vec<Pointer> {
    let paths: BTreeSet<Pointer> = paths.iter().cloned().collect();
    if paths.is_empty() { vec![Pointer::default()] } else { paths.into_iter().collect() }
}

/// How many items a message lists; the rest are counted.
const MAX_LISTED: usize = 3;

fn describe_conflicts(fields: &[&Forced]) -> String {
    let one = |field: &&Forced| format!("{} is held by {}", field.path, field.manager);
    let words = list_some(fields, MAX_LISTED, one);
    format!("conflict: {words}; the operation lacks `force: allowed`")
}

pub(super) fn format_paths(paths: &[Pointer]) -> String {
    let one = |path: &Pointer| match path.as_str() {
        "" => "the object".to_owned(),
        path => path.to_owned(),
    };
    list_some(paths, MAX_LISTED, one)
}
