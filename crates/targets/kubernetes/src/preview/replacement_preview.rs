//! Previews a replacement. The name is still taken, so the dry run uses a temporary name, which is
//! then replaced with the real one in the result.

use std::collections::BTreeSet;

use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::Preview;
use countersign_manifest::document::json::map_texts;
use countersign_remote::kubernetes::{ApiError, ApiResponse, Mutation, ObjectRequest};
use countersign_risk::objects::observed::ObservedChange;
use serde_json::Value;

use super::error::ObserveError;
use super::preview_builder::PreviewBuilder;
use super::{field_path, request, server_generated};

/// How many digest digits make the temporary name unique.
const NAME_DIGEST_LENGTH: usize = 24;

/// The change for an object that is deleted and recreated. If the new object cannot be previewed
/// while the old one exists, the result is the requested body, with a warning.
///
/// # Errors
/// [`ObserveError`].
pub(super) async fn preview_replacement(
    builder: &PreviewBuilder<'_>,
    preview: Preview,
) -> Result<ObservedChange, ObserveError> {
    let PreviewBuilder { observer, subject, place, .. } = *builder;
    let vault = observer.vault();
    let call = request::operation_request(builder.action(), place, None, false, vault);
    let call = call.map_err(|message| subject.error(&message))?;
    let digest = Digest::of(subject.resource.id().to_string().as_bytes()).to_string();
    let other =
        format!("countersign-{}", digest.chars().take(NAME_DIGEST_LENGTH).collect::<String>());
    let call = with_name(call, &other);
    let mut own = |text: &str| text.replace(&other, &place.name);
    let (mut objects, mut warnings) = (Vec::new(), BTreeSet::new());
    for _ in 0..2 {
        match observer.cluster().dry_run().send(call.clone()).await {
            Ok(ApiResponse { object, warnings: said }) => {
                objects.push(builder.normalize(&map_texts(&object, &mut own)));
                warnings.extend(said.iter().map(|text| own(&vault.redact(text))));
            }
            Err(ApiError::Refused(refused)) => {
                let why = own(&vault.redact(&refused.to_string()));
                let warning = format!(
                    "the new object could not be previewed beside the old one ({why}): what the \
                     cluster fills in is not shown, and it may refuse the creation"
                );
                return Ok(ObservedChange {
                    warnings: vec![warning],
                    ..builder.change_to(builder.body(), preview)?
                });
            }
            Err(failure @ ApiError::Unanswered(_)) => return Err(observer.redact_error(failure)),
        }
    }
    let (Some(again), Some(mut after)) = (objects.pop(), objects.pop()) else {
        return builder.change_to(builder.body(), preview);
    };
    let (action, resource) = (builder.action(), &subject.resource);
    let unknown =
        match server_generated::find_fields(action, resource, &Value::Null, &after, Some(&again)) {
            Ok(unknown) => unknown,
            Err(place) => return builder.blocked(&server_generated::unstable_reason(&place)),
        };
    for pointer in &unknown {
        field_path::remove(&mut after, pointer);
    }
    let warnings = warnings.into_iter().collect();
    Ok(ObservedChange { unknown, warnings, ..builder.change_to(after, preview)? })
}

/// The same request for a different object name.
fn with_name(mut call: ObjectRequest, name: &str) -> ObjectRequest {
    name.clone_into(&mut call.place.name);
    if let Mutation::Apply { body, .. } = &mut call.change
        && let Some(own) = body.pointer_mut("/metadata/name")
    {
        *own = name.into();
    }
    call
}
