//! Normalizes and masks live objects, and builds requests, exactly as planning did.

use serde_json::{Value, json};

use super::Patience;
use super::change_task::{ChangeTask, Known};
use crate::config::KubernetesTarget;
use crate::document::effect::Change;
use crate::targets::kubernetes::client::{Call, Cluster, Failure, Place};
use crate::targets::kubernetes::preview::{
    Lens, REPLICAS, Reach, call, deletion, is_aggregated, patched, shown,
};

/// A cluster connection and the secrets to send over it.
#[derive(Clone, Copy)]
pub(super) struct ClusterContext<'r> {
    pub(super) target: &'r KubernetesTarget,
    pub(super) reach: &'r Reach,
    pub(super) cluster: &'r Cluster,
    pub(super) patience: Patience,
}

impl ClusterContext<'_> {
    /// The normalizer for a change's live object. It keeps the replica count if the plan does.
    pub(super) fn lens(&self, task: &ChangeTask<'_>, live: Option<&Value>) -> Lens {
        let action = &task.operation.action;
        let lens = Lens::of(self.target, action, live);
        let Some(live) = live else { return lens };
        let Change { before, after, .. } = task.change;
        let planned = if before.is_null() { after } else { before };
        lens.with_replicas(planned.pointer(REPLICAS).is_some(), action, live)
    }

    /// Normalizes and masks an object.
    ///
    /// # Errors
    /// A message if it cannot be masked.
    pub(super) fn seen(
        &self,
        task: &ChangeTask<'_>,
        lens: &Lens,
        object: &Value,
    ) -> Result<Value, String> {
        let (action, resource) = (&task.operation.action, &task.change.resource);
        let mut seen = lens.look(object);
        if is_aggregated(&seen)
            && let Some(members) = seen.as_object_mut()
        {
            // A controller aggregates the rules from other roles, which this plan may change.
            members.remove("rules");
            let planned = task.change.after.get("rules");
            members.extend(planned.map(|rules| ("rules".to_owned(), rules.clone())));
        }
        shown(self.reach.vault(), action, resource, seen)
    }

    /// Builds the request that transfers `kubectl`'s fields to us.
    ///
    /// # Errors
    /// A message if the request cannot be built.
    pub(super) fn handover(&self, place: &Place, known: &Known) -> Result<Call, String> {
        let (Some(live), Some(managed)) = (&known.version, &known.handover) else {
            return Err("there is no object whose fields could be handed over".to_owned());
        };
        let path = "/metadata/managedFields";
        patched(place, live, vec![json!({"op": "replace", "path": path, "value": managed})])
    }

    /// Builds the request for a change, conditional on the version that was read.
    ///
    /// # Errors
    /// A message if the request cannot be built.
    pub(super) fn call(
        &self,
        task: &ChangeTask<'_>,
        place: &Place,
        live: Option<&Value>,
        force: bool,
    ) -> Result<Call, String> {
        call(&task.operation.action, place, live, force, self.reach.vault())
    }

    /// Builds the deletion that starts a replacement.
    ///
    /// # Errors
    /// A message if the request cannot be built.
    pub(super) fn deletion(
        &self,
        task: &ChangeTask<'_>,
        place: &Place,
        live: &Value,
    ) -> Result<Call, String> {
        let propagation = task.change.propagation;
        let propagation =
            propagation.ok_or("the plan does not say what becomes of what the object owns")?;
        deletion(place, live, propagation)
    }

    /// Describes a failure, with secrets redacted.
    pub(super) fn said(&self, failure: &Failure) -> String {
        let vault = self.reach.vault();
        match failure {
            Failure::Refused(refused) if refused.message.is_empty() => {
                vault.filter(&refused.to_string())
            }
            Failure::Refused(refused) => vault.filter(&format!("{refused}: {}", refused.message)),
            Failure::Unanswered(unanswered) => vault.filter(&unanswered.to_string()),
        }
    }

    /// Redacts secrets in text from the cluster.
    pub(super) fn filter(&self, text: &str) -> String {
        self.reach.vault().filter(text)
    }
}
