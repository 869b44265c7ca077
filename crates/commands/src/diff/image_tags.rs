//! The standing approval that a history is measured against.

use std::collections::BTreeSet;

use countersign_gate::standing::{Field, FieldChange, IMAGE_FIELDS, StandingKind, Terms};
use countersign_manifest::document::effect::{Class, Flag};
use countersign_manifest::document::plan::ApiVersion;
use countersign_project::workflow_error::WorkflowError;

use super::Rules;
use crate::Context;
use crate::session::keys;

/// Where a HelmRelease of Flux usually has the images that its chart puts into containers.
const VALUE_FIELDS: [(&str, FieldChange); 2] = [
    ("/spec/values/**/image", FieldChange::ImageTag),
    ("/spec/values/**/tag", FieldChange::Version),
];

/// Terms that let any image of any object get another tag.
pub(super) fn terms(rules: &Rules, context: &Context) -> Result<Terms, WorkflowError> {
    let mut fields = Vec::new();
    for (path, change) in
        IMAGE_FIELDS.map(|path| (path, FieldChange::ImageTag)).into_iter().chain(VALUE_FIELDS)
    {
        fields.push(Field { path: path.parse().map_err(WorkflowError::general)?, change });
    }
    let name = super::rules::label("image-tags")?;
    Ok(Terms {
        api_version: ApiVersion::V1,
        kind: StandingKind::StandingApproval,
        id: keys::random_id()?,
        project: rules.config().name.clone(),
        requested_by: name.clone(),
        environment: name.clone(),
        name,
        reason: String::new(),
        objects: vec!["*/*/*/*".parse().map_err(WorkflowError::general)?],
        fields,
        sources: None,
        charts: Vec::new(),
        class: Class::Disruptive,
        flags: BTreeSet::from([Flag::UnpinnedImage]),
        expires_at: context.now(),
        policy_digest: rules.trusted.bundle.digest(),
    })
}
