//! Turns edits to a cluster's manifests into a proposal with one operation per changed object.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::json::walk;
use countersign_manifest::document::operation::{Action, Operation, ResourceRef};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::{object, secret_values};
use countersign_plan::check::directory::edited_objects;
use countersign_project::config::Limits;
use countersign_render::ascii_json;
use serde_json::{Value, json};

use super::annotations::apply_annotations;
use super::error::RequestError;
use super::proposal::ProposalMetadata;
use crate::proposal::{self, Defaults, Source};

/// Builds a cluster proposal from these edits. Objects without a namespace are in `namespace`, which
/// is filled in when the cluster is read.
///
/// # Errors
/// [`RequestError`], including for an edit that changes something other than objects.
pub fn object_proposal(
    names: ProposalMetadata,
    edits: &[FileChange],
    namespace: Option<&Label>,
    limits: &Limits,
) -> Result<Proposal, RequestError> {
    let place = |named: &ResourceRef| {
        object::with_default_namespace(named, namespace).unwrap_or_else(|| named.clone())
    };
    let changed = edited_objects(edits, &place).map_err(RequestError::Objects)?;
    let mut operations = Vec::new();
    for one in &changed {
        if let Some(path) = edited_file::path_of(&one.resource.id()) {
            let message = format!("{path} has an edit of something that is not an object");
            return Err(RequestError::Objects(message));
        }
        if contains_placeholder(&one.after) {
            let message = format!("Secret {} has values in clear text", one.resource.name);
            return Err(RequestError::Objects(message));
        }
        if !one.after.is_null() {
            operations.push(json!({"apply": one.after}));
            continue;
        }
        let ResourceRef { api_version, kind, namespace, name } =
            ResourceRef::from_object(&one.before).unwrap_or_else(|| one.resource.clone());
        let mut object = json!({"apiVersion": api_version, "kind": kind, "name": name});
        if let (false, Value::Object(members)) = (namespace.is_empty(), &mut object) {
            members.insert("namespace".to_owned(), Value::from(namespace));
        }
        operations.push(json!({"delete": object}));
    }
    if operations.is_empty() {
        return Err(RequestError::NoObject);
    }
    let mut proposal = operations_proposal(names, operations, limits)?;
    let manifests =
        changed.iter().map(|one| if one.after.is_null() { &one.before } else { &one.after });
    apply_annotations(&mut proposal.operations, manifests)?;
    Ok(proposal)
}

/// Whether a plan has the operation that a manifest asks for. The cluster decides whether an object has
/// a namespace, and the planner may have supplied it.
pub fn is_planned_as(asked: &Action, planned: &Action) -> bool {
    let (Some(one), Some(other)) = (asked.resource(), planned.resource()) else { return false };
    let without_namespace = |body: &Value| {
        let mut body = body.clone();
        body.get_mut("metadata")
            .and_then(Value::as_object_mut)
            .map(|metadata| metadata.remove("namespace"));
        body
    };
    is_same_object(&one, &other.id())
        && match (asked, planned) {
            (Action::Apply(one), Action::Apply(other)) => {
                without_namespace(one) == without_namespace(other)
            }
            (Action::Delete(_), Action::Delete(_)) => true,
            _ => false,
        }
}

/// Whether a manifest names an object. The cluster decides whether that has a namespace.
pub fn is_same_object(asked: &ResourceRef, id: &ResourceId) -> bool {
    (asked.group(), &asked.kind, &asked.name) == (&id.group, &id.kind, &id.name)
        && (asked.namespace == id.namespace
            || asked.namespace.is_empty()
            || id.namespace.is_empty())
}

/// Whether a plan has exactly the operations that manifests ask for, with whatever options. It may
/// forget an object that is gone, instead of deleting it.
pub fn has_operations<'o>(
    asked: &[Operation],
    planned: impl Iterator<Item = &'o Operation>,
    forgets: &BTreeSet<ResourceId>,
) -> bool {
    let name =
        |one: &Operation| one.action.resource().map(|resource| (resource.kind, resource.name));
    let mut open: BTreeMap<_, Vec<&Operation>> = BTreeMap::new();
    planned.for_each(|one| open.entry(name(one)).or_default().push(one));
    let mut take = |one: &Operation| {
        let alike = open.entry(name(one)).or_default();
        let found = alike
            .iter()
            .position(|other| other.hook == one.hook && is_planned_as(&one.action, &other.action));
        found.map(|at| alike.remove(at)).is_some()
            || matches!(&one.action, Action::Delete(body) if forgets.iter().any(|id| is_same_object(&body.resource, id)))
    };
    asked.iter().all(&mut take) && open.values().all(Vec::is_empty)
}

/// Builds a proposal from these operations, with the same intake checks as a handwritten one.
///
/// # Errors
/// [`RequestError::Objects`].
pub(super) fn operations_proposal(
    names: ProposalMetadata,
    operations: Vec<Value>,
    limits: &Limits,
) -> Result<Proposal, RequestError> {
    let ProposalMetadata { project, name, environment, target, planner, requested_by, sources } =
        names;
    let document = json!({
        "apiVersion": "countersign/v1", "kind": "Proposal", "name": name,
        "environment": environment, "target": target,
        "intent": {"request": "", "summary": ""}, "operations": operations,
    });
    let source = Source { name: "edits".to_owned(), bytes: ascii_json(&document).into_bytes() };
    let defaults = Defaults {
        project,
        planner,
        name: None,
        environment: None,
        target: None,
        only_target: None,
        requested_by,
        stack: None,
        has_default_namespace: true,
        not_secret: Default::default(),
        wait: None,
        namespace: None,
    };
    let read = proposal::read(&[source], &defaults, limits);
    read.map(|read| Proposal { sources, ..read.proposal })
        .map_err(|error| RequestError::Objects(error.to_string()))
}

fn contains_placeholder(value: &Value) -> bool {
    walk(value).any(|inner| inner.is_string() && secret_values::is_placeholder(inner))
}
