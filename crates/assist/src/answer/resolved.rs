//! What an answer comes to, once its steps are resolved.

use std::collections::BTreeSet;

use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::proposal::Intent;
use countersign_manifest::object;
use serde_json::Value;

use super::deploy::{Deployment, DeploymentKind};
use super::objects::PendingObject;
use super::question::Offer;

/// What an answer comes to.
pub(super) struct Resolved {
    /// Edits of files that targets are made from.
    pub(super) edits: Vec<FileChange>,
    /// The files that Kustomize or Helm is known to read.
    pub(super) built_from: BTreeSet<String>,
    /// Edits of files that only its commands read.
    pub(super) other_edits: Vec<FileChange>,
    /// Changes of objects. With `edits`, they are among those.
    pub(super) objects: Vec<PendingObject>,
    /// Whether all of `edits` stand for `objects`.
    pub(super) has_only_objects: bool,
    pub(super) deployment: Option<Deployment>,
    /// A name for the plan.
    pub(super) subject: String,
    pub(super) intent: Intent,
    pub(super) input: Digest,
}

impl Resolved {
    /// The same for answers that come to the same plan.
    pub(super) fn fingerprint(&self) -> String {
        let changed = self.objects.iter().filter(|one| one.after != one.found.value);
        // With edits, the objects are among them.
        let objects: Vec<_> = changed
            .filter(|_| self.edits.is_empty())
            .map(|one| (one.found.resource.id(), &one.after))
            .collect();
        let deployment = match self.deployment.as_ref().map(|one| (&one.place, &one.kind)) {
            Some((_, DeploymentKind::Module(options)))
                if !self.edits.is_empty() && is_plain_apply(options) =>
            {
                None
            }
            Some((place, DeploymentKind::Module(options))) => Some(format!("{place:?} {options}")),
            Some((place, DeploymentKind::Stack(command, _))) => {
                Some(format!("{place:?} {command:?}"))
            }
            Some((place, DeploymentKind::Files)) => Some(format!("{place:?}")),
            None => None,
        };
        format!("{:?} {:?} {objects:?} {deployment:?}", self.edits, self.other_edits)
    }

    /// Shows with an offer what the whole answer then does.
    pub(super) fn describe(&self, offer: &mut Offer) {
        offer.edits.clone_from(&self.edits);
        for object in self.objects.iter().filter(|one| one.after != one.found.value) {
            let verb = match (object.found.value.is_null(), object.after.is_null()) {
                (true, _) => "creates",
                (false, true) => "deletes",
                (false, false) => "changes",
            };
            let shown = object::display_id(&object.found.resource.id());
            offer.summary.push_str(&format!("; {verb} {shown}"));
        }
    }
}

/// Whether the options of a module's run are all empty.
fn is_plain_apply(options: &Value) -> bool {
    let mut values = options.as_object().into_iter().flat_map(|all| all.values());
    values.all(|value| matches!(value.to_string().as_str(), "{}" | "[]" | "false"))
}
