//! Annotations with which a manifest in a cluster's `source` sets the options of its operation.

use countersign_core::document::ids::Label;
use countersign_manifest::document::operation::{Action, Operation, ResourceRef, Wait};
use countersign_render::annotation;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::RequestError;

/// The longest wait, as in a proposal.
const MAX_WAIT_SECONDS: u32 = 86_400;

/// Waiting for this many seconds; 0 is not at all.
pub fn wait_for(seconds: u32) -> Wait {
    match seconds {
        0 => Wait { ready: false, ..Wait::default() },
        timeout_seconds => Wait { ready: true, timeout_seconds },
    }
}

/// Gives each operation the options that its manifest asks for.
pub(super) fn apply_annotations<'m>(
    operations: &mut [Operation],
    manifests: impl Iterator<Item = &'m Value>,
) -> Result<(), RequestError> {
    let all: Vec<(Label, ResourceRef)> = operations
        .iter()
        .filter_map(|one| Some((one.id.clone(), one.action.resource()?)))
        .collect();
    for ((operation, manifest), (_, own)) in operations.iter_mut().zip(manifests).zip(&all) {
        let names = manifest
            .pointer("/metadata/annotations")
            .and_then(Value::as_object)
            .into_iter()
            .flatten();
        for (name, _) in names {
            let Some(option) = name.strip_prefix("countersign/") else { continue };
            let text = annotation(manifest, name).ok_or("a string");
            text.and_then(|text| set_option(operation, option, text, (own, &all))).map_err(
                |expected| {
                    RequestError::Objects(format!(
                        "{} {}: the annotation {name} must be {expected}",
                        own.kind, own.name
                    ))
                },
            )?;
        }
    }
    Ok(())
}

/// Fails with what was expected.
fn set_option(
    operation: &mut Operation,
    option: &str,
    text: &str,
    (own, all): (&ResourceRef, &[(Label, ResourceRef)]),
) -> Result<(), &'static str> {
    let is_deletion = matches!(operation.action, Action::Delete(_));
    match option {
        "force" | "replace" => {
            let consent = keyword(text).ok_or("`allowed` or `refused`")?;
            let slot =
                if option == "force" { &mut operation.force } else { &mut operation.replace };
            if !is_deletion {
                *slot = consent;
            }
        }
        "reason" => text.clone_into(&mut operation.reason),
        "wait" => {
            let seconds = text.parse().ok().filter(|seconds| *seconds <= MAX_WAIT_SECONDS);
            operation.wait = wait_for(seconds.ok_or("a number of seconds up to 86400")?);
        }
        "propagation" => {
            let propagation = keyword(text).ok_or("Background, Foreground or Orphan")?;
            if let Action::Delete(body) = &mut operation.action {
                body.propagation = propagation;
            }
        }
        "depends-on" => {
            for named in text.split(',').filter(|_| !is_deletion) {
                let (kind, namespace, name) = match *named.trim().split('/').collect::<Vec<_>>() {
                    [kind, name] => (kind, own.namespace.as_str(), name),
                    [kind, namespace, name] => (kind, namespace, name),
                    _ => return Err("a list of KIND/NAME or KIND/NAMESPACE/NAME"),
                };
                // An object that the plan does not change is there already.
                let found = all.iter().filter(|(id, other)| {
                    (other.kind.as_str(), other.name.as_str()) == (kind, name)
                        && (other.namespace == namespace
                            || other.namespace.is_empty()
                            || namespace.is_empty())
                        && *id != operation.id
                });
                operation.depends_on.extend(found.map(|(id, _)| id.clone()));
            }
        }
        _ => return Err("one of force, replace, wait, depends-on, reason and propagation"),
    }
    Ok(())
}

fn keyword<T: DeserializeOwned>(text: &str) -> Option<T> {
    serde_json::from_value(text.into()).ok()
}
