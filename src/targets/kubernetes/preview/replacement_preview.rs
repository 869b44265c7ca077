//! Previews a replacement. The name is still taken, so the dry run uses a temporary name, which is
//! then replaced with the real one in the result.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::error::ObserveError;
use super::field_path;
use super::preview_builder::{Scene, refuse};
use super::request;
use super::server_generated;
use crate::document::effect::Preview;
use crate::document::ids::Digest;
use crate::objects::observed::ObservedChange;
use crate::targets::kubernetes::client::{Answer, Call, Change, Failure};

/// How many digest digits make the temporary name unique.
const DIGITS: usize = 24;

/// The change for an object that is deleted and recreated. If the new object cannot be previewed
/// while the old one exists, the result is the requested body, with a warning.
///
/// # Errors
/// [`ObserveError`].
pub(super) async fn change(
    scene: &Scene<'_>,
    preview: Preview,
) -> Result<ObservedChange, ObserveError> {
    let Scene { observer, subject, place, .. } = *scene;
    let vault = observer.vault();
    let call = request::call(scene.action(), place, None, false, vault);
    let call = call.map_err(|message| refuse(subject, &message))?;
    let digest = Digest::of(subject.resource.id().to_string().as_bytes()).to_string();
    let other = format!("countersign-{}", digest.chars().take(DIGITS).collect::<String>());
    let call = under(call, &other);
    let own = |text: &str| text.replace(&other, &place.name);
    let (mut objects, mut warnings) = (Vec::new(), BTreeSet::new());
    for _ in 0..2 {
        match observer.cluster().dry_run().ask(call.clone()).await {
            Ok(Answer { object, warnings: said }) => {
                objects.push(scene.look(&named(&object, &own)));
                warnings.extend(said.iter().map(|text| own(&vault.filter(text))));
            }
            Err(Failure::Refused(refused)) => {
                let why = own(&vault.filter(&refused.to_string()));
                let warning = format!(
                    "the new object could not be previewed beside the old one ({why}): what the \
                     cluster fills in is not shown, and it may refuse the creation"
                );
                return Ok(ObservedChange {
                    warnings: vec![warning],
                    ..scene.becoming(scene.body(), preview)?
                });
            }
            Err(failure @ Failure::Unanswered(_)) => return Err(observer.failed(failure)),
        }
    }
    let (Some(again), Some(mut after)) = (objects.pop(), objects.pop()) else {
        return scene.becoming(scene.body(), preview);
    };
    let (action, resource) = (scene.action(), &subject.resource);
    let unknown =
        match server_generated::made_up(action, resource, &Value::Null, &after, Some(&again)) {
            Ok(unknown) => unknown,
            Err(place) => return scene.blocked(&server_generated::unstable(&place)),
        };
    for pointer in &unknown {
        field_path::remove(&mut after, pointer);
    }
    let warnings = warnings.into_iter().collect();
    Ok(ObservedChange { unknown, warnings, ..scene.becoming(after, preview)? })
}

/// The same request for a different object name.
fn under(mut call: Call, name: &str) -> Call {
    name.clone_into(&mut call.place.name);
    if let Change::Apply { body, .. } = &mut call.change
        && let Some(own) = body.pointer_mut("/metadata/name")
    {
        *own = name.into();
    }
    call
}

/// Restores the real name throughout an object; the cluster also copies names into labels.
fn named(value: &Value, own: &impl Fn(&str) -> String) -> Value {
    match value {
        Value::String(text) => own(text).into(),
        Value::Array(items) => items.iter().map(|item| named(item, own)).collect(),
        Value::Object(members) => {
            let member = |(name, value): (&String, &Value)| (own(name), named(value, own));
            Value::Object(members.iter().map(member).collect::<Map<_, _>>())
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
    }
}
