//! Validates the objects that a change leaves alone against the stricter definition of their kind.
//!
//! They stay in the cluster as they are, so the change applies. But they cannot be created again.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Change, Class, Effect, PlanWarning};
use countersign_manifest::document::json::text;
use countersign_manifest::{Limits, read};
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use super::Origin;
use super::objects::warning;
use crate::schema::{self, CustomKind};

pub(super) fn find(effect: &Effect, origin: &Origin) -> Result<Vec<PlanWarning>, WorkflowError> {
    let mut warnings = Vec::new();
    for definition in effect.changes.iter().filter(|change| may_be_stricter(change)) {
        let kind = text(&definition.after, "/spec/names/kind");
        let mut by_version = BTreeMap::new();
        for object in unchanged_objects(effect, origin, kind)? {
            let api_version = text(&object, "/apiVersion");
            let schemas = by_version.entry(api_version.to_owned()).or_insert_with(|| {
                let old = CustomKind::from_definition(&definition.before, api_version, kind)?;
                Some((old, CustomKind::from_definition(&definition.after, api_version, kind)?))
            });
            let Some((old, new)) = schemas else { continue };
            if let Some(mismatch) = schema::newly_refused(&object, old, new).first() {
                warnings.push(warning(
                    &object,
                    "does not fit the new definition of its kind",
                    mismatch,
                ));
            }
        }
    }
    Ok(warnings)
}

fn may_be_stricter(change: &Change) -> bool {
    change.id.kind == "CustomResourceDefinition"
        && change.class >= Class::Disruptive
        && !change.before.is_null()
        && !change.after.is_null()
}

/// The objects of a kind among the dependents, as they are built or else as Git has them.
fn unchanged_objects(
    effect: &Effect,
    origin: &Origin,
    kind: &str,
) -> Result<Vec<Value>, WorkflowError> {
    let dependents: BTreeSet<&ResourceId> =
        effect.impact.dependents.iter().filter(|id| id.kind == kind).collect();
    if dependents.is_empty() {
        return Ok(Vec::new());
    }
    let texts = match &origin.repository {
        Some(repository) if effect.target.unrendered_folder().is_some() => {
            repository.manifests_containing(kind)?
        }
        Some(_) | None => {
            origin.report.other_objects.iter().filter(|text| text.contains(kind)).cloned().collect()
        }
    };
    let is_dependent = |object: &Value| {
        let namespace = text(object, "/metadata/namespace");
        text(object, "/kind") == kind
            && dependents.iter().any(|id| {
                id.name == text(object, "/metadata/name")
                    && (namespace.is_empty() || id.namespace == namespace)
            })
    };
    let documents =
        texts.iter().flat_map(|text| read::documents(text, &Limits::default()).unwrap_or_default());
    Ok(documents.map(|document| document.value).filter(is_dependent).collect())
}
