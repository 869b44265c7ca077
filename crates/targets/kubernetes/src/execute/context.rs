//! Normalizes and masks live objects exactly as planning did.

use countersign_manifest::document::effect::Change;
use countersign_plan::live_text;
use countersign_project::config::KubernetesTarget;
use countersign_remote::kubernetes::{ApiError, Cluster};
use serde_json::Value;

use super::ApplyTimeouts;
use super::change_task::ChangeTask;
use crate::preview::{ClusterConnection, Normalizer, ObjectMasker, REPLICAS, is_aggregated};

/// A cluster connection and the secrets to send over it.
#[derive(Clone, Copy)]
pub(super) struct ClusterContext<'r> {
    pub(super) target: &'r KubernetesTarget,
    pub(super) connection: &'r ClusterConnection,
    pub(super) cluster: &'r Cluster,
    pub(super) timeouts: ApplyTimeouts,
}

impl ClusterContext<'_> {
    /// The normalizer for a change's live object. It keeps the replica count if the plan does.
    pub(super) fn normalizer(&self, task: &ChangeTask<'_>, live: Option<&Value>) -> Normalizer {
        let action = &task.operation.action;
        let lens = Normalizer::new(self.target, action, live);
        let Some(live) = live else { return lens };
        let Change { before, after, .. } = task.change;
        let planned = if before.is_null() { after } else { before };
        lens.with_replicas(planned.pointer(REPLICAS).is_some(), action, live)
    }

    /// Normalizes and masks an object, and takes out the text that the plan leaves alone. That text then
    /// causes no drift, and is in neither the ledger nor the digests of a receipt, which anyone could
    /// test guesses against.
    ///
    /// # Errors
    /// A message if it cannot be masked.
    pub(super) fn normalize_and_mask(
        &self,
        task: &ChangeTask<'_>,
        normalizer: &Normalizer,
        object: &Value,
    ) -> Result<Value, String> {
        let (action, resource) = (&task.operation.action, &task.change.resource);
        let mut seen = normalizer.normalize(object);
        if is_aggregated(&seen)
            && let Some(members) = seen.as_object_mut()
        {
            // A controller aggregates the rules from other roles, which this plan may change.
            members.remove("rules");
            let planned = task.change.after.get("rules");
            members.extend(planned.map(|rules| ("rules".to_owned(), rules.clone())));
        }
        let (vault, not_secret) = (self.connection.vault(), &self.target.not_secret);
        let mut seen = ObjectMasker::new(vault, not_secret, action, resource, &seen).mask(seen)?;
        live_text::withhold_as_in(&task.change.after, &mut seen);
        Ok(seen)
    }

    /// Describes a failure, with secrets redacted.
    pub(super) fn describe_failure(&self, failure: &ApiError) -> String {
        let vault = self.connection.vault();
        match failure {
            ApiError::Refused(refused) if refused.message.is_empty() => {
                vault.redact(&refused.to_string())
            }
            ApiError::Refused(refused) => vault.redact(&format!("{refused}: {}", refused.message)),
            ApiError::Unanswered(unanswered) => vault.redact(&unanswered.to_string()),
        }
    }

    /// Redacts secrets in text from the cluster.
    pub(super) fn redact(&self, text: &str) -> String {
        self.connection.vault().redact(text)
    }
}
