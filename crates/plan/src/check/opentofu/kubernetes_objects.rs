//! Sends the objects in `kubernetes_manifest` and `kubectl_manifest` through the Kubernetes rules.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::effect::{
    Because, Certainty, Class, Preview, PreviewState, Step,
};
use countersign_manifest::document::json::text;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{Limits, builtin_kinds, mask, read};
use countersign_risk::objects::assessment::{Assessment, ChangeView};
use countersign_risk::objects::class::rule_context::Findings;
use countersign_risk::objects::class::{self, ObjectDiff};
use countersign_risk::objects::facts::{self, Coverage};
use countersign_risk::objects::observed::RelatedObjects;
use serde_json::Value;

/// The attributes that have a resource's object, by type. The kubectl provider marks `yaml_body` as
/// sensitive, and repeats it without the values of Secrets.
fn object_attributes(kind: &str) -> &'static [&'static str] {
    match kind {
        "kubernetes_manifest" => &["manifest"],
        "kubectl_manifest" => &["yaml_body", "yaml_body_parsed"],
        _ => &[],
    }
}

/// What the Kubernetes rules say about the objects of a module, by the id of their resource.
pub(super) struct ObjectAssessments(BTreeMap<ResourceId, Vec<Assessment>>);

/// The change of one object. A resource whose object gets another name has two.
struct ObjectChange<'c> {
    of: &'c ChangeView<'c>,
    object: ResourceRef,
    actions: &'c [Step],
    before: Value,
    after: Value,
}

impl ObjectAssessments {
    /// Assesses the objects together, so that a binding is judged by the role that comes with it.
    pub(super) fn of(changes: &[ChangeView<'_>]) -> Self {
        let objects: Vec<ObjectChange<'_>> =
            changes.iter().filter_map(object_changes).flatten().collect();
        let preview =
            Preview { state: PreviewState::Local, because: Because::Evaluated, by: String::new() };
        let views: Vec<ChangeView<'_>> = objects.iter().map(|one| one.view(&preview)).collect();
        // As in a folder, an object that the module lacks may exist anyway.
        let facts = facts::extract(&views, &RelatedObjects::default(), Coverage::Tree);
        let mut by_resource: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (object, assessment) in objects.iter().zip(class::classify(&views, &facts)) {
            by_resource.entry(object.of.id.clone()).or_default().push(assessment);
        }
        Self(by_resource)
    }

    /// Adds the findings for a resource. Returns `false` if it has no object that can be read.
    pub(super) fn add_findings(&self, change: &ChangeView<'_>, out: &mut Findings) -> bool {
        let Some(assessments) = self.0.get(&change.id) else { return false };
        for assessment in assessments {
            out.add(assessment.class, assessment.certainty, "module.object", "");
            for reason in &assessment.reasons {
                out.add(reason.class, reason.certainty, &reason.rule, reason.says.clone());
            }
            out.flags(&Vec::from_iter(assessment.flags.iter().copied()));
            if assessment.unexamined {
                out.mark_unexamined();
            }
        }
        if change.actions == [Step::Update] {
            out.add(Class::Mutating, Certainty::Certain, "module.update", "");
        }
        if let Some(at) = unknown_part(change) {
            let says = "a part of its object is known only during the apply";
            let class = out.worst().map_or(Class::Additive, |(class, _)| class);
            out.add_at(at, class, Certainty::Unknown, "module.unexamined", says);
            out.mark_unexamined();
        }
        true
    }
}

impl ObjectChange<'_> {
    fn view<'v>(&'v self, preview: &'v Preview) -> ChangeView<'v> {
        ChangeView {
            id: self.object.id(),
            resource: &self.object,
            actions: self.actions,
            preview,
            before: &self.before,
            after: &self.after,
            difference: Arc::new(ObjectDiff::between(&self.object, &self.before, &self.after)),
            unknown: &[],
            uid: "",
            propagation: None,
            rules: self.of.rules,
        }
    }
}

fn unknown_part<'c>(change: &ChangeView<'c>) -> Option<&'c Pointer> {
    let attribute = object_attributes(&change.resource.kind).first()?;
    change.unknown.iter().find(|at| at.segments().next().as_deref() == Some(*attribute))
}

/// `None` unless each side of the resource has an object that can be read.
fn object_changes<'c>(change: &'c ChangeView<'c>) -> Option<Vec<ObjectChange<'c>>> {
    let read_side = |attributes: &Value| {
        if attributes.is_null() {
            return Some(None);
        }
        read_object(&change.resource.kind, attributes).map(Some)
    };
    let new_change = |object, actions, before, after| ObjectChange {
        of: change,
        object,
        actions,
        before,
        after,
    };
    Some(match (read_side(change.before)?, read_side(change.after)?) {
        _ if change.actions.is_empty() => return None,
        (Some((old, before)), Some((new, after))) if old.id() == new.id() => {
            let is_replaced = change.actions.contains(&Step::Delete);
            let actions: &[Step] =
                if is_replaced { &[Step::Delete, Step::Create] } else { &[Step::Update] };
            vec![new_change(new, actions, before, after)]
        }
        (old, new) => {
            let deletion =
                old.map(|(old, before)| new_change(old, &[Step::Delete], before, Value::Null));
            let creation =
                new.map(|(new, after)| new_change(new, &[Step::Create], Value::Null, after));
            deletion.into_iter().chain(creation).collect()
        }
    })
}

/// The object among a resource's attributes, and its identity.
fn read_object(kind: &str, attributes: &Value) -> Option<(ResourceRef, Value)> {
    let object = object_attributes(kind).iter().find_map(|name| {
        let value = attributes.get(name)?;
        if let Value::String(yaml) = value {
            let mut documents = read::documents(yaml, &Limits::default()).ok()?;
            documents
                .pop()
                .map(|last| last.value)
                .filter(|one| one.is_object() && documents.is_empty())
        } else {
            Some(value.clone()).filter(Value::is_object)
        }
    })?;
    let mut identity = ResourceRef {
        api_version: text(&object, "/apiVersion").to_owned(),
        kind: text(&object, "/kind").to_owned(),
        namespace: String::new(),
        name: text(&object, "/metadata/name").to_owned(),
    };
    let is_known = |part: &String| !part.is_empty() && !mask::occurs_in_text(part);
    if !is_known(&identity.api_version) || !is_known(&identity.kind) || identity.name.is_empty() {
        return None;
    }
    let named = [text(attributes, "/override_namespace"), text(&object, "/metadata/namespace")];
    let named = named.into_iter().find(|namespace| !namespace.is_empty());
    identity.namespace = match builtin_kinds::is_cluster_scoped(identity.group(), &identity.kind) {
        Some(true) => "",
        Some(false) => named.unwrap_or("default"),
        None => named.unwrap_or_default(),
    }
    .to_owned();
    Some((identity, object))
}
