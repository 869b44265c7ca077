//! A cluster as a target.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::document::ids::ResourceId;
use countersign_gate::observe::{DriftInput, LiveObjects, ObserveError, Preview};
use countersign_ledger::applied::Drift;
use countersign_manifest::document::effect::Effect;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::check::Observed;
use countersign_project::config::KubernetesTarget;
use countersign_risk::objects::observed::{RelatedObjects, ResourceList};
use countersign_target::Inspect;
use countersign_target::evidence::{FactSet, Inventory, ObjectQuery, Question};

use super::evidence::gather;
use super::quota::exceeded_quotas;
use super::{ClusterConnection, list_related_objects, observe};

/// A Kubernetes target and its connection.
#[derive(Debug)]
pub struct ClusterTarget<'a> {
    /// The target, from the trusted configuration.
    pub target: &'a KubernetesTarget,
    /// The connection to its cluster.
    pub connection: ClusterConnection,
}

impl Preview for ClusterTarget<'_> {
    fn identify(&self) -> Result<(), ObserveError> {
        self.connection.cluster(self.target)?;
        Ok(())
    }

    fn observe(&self, proposal: Proposal) -> Result<Observed, ObserveError> {
        Ok(observe(proposal, self.target, &self.connection)?)
    }

    fn drift(&self, input: DriftInput<'_>) -> Result<Drift, ObserveError> {
        super::drift::compare(self, input)
    }

    fn live_objects(&self) -> Option<&dyn LiveObjects> {
        Some(self)
    }

    fn can_list_related(&self) -> bool {
        true
    }

    fn list_related(
        &self,
        wanted: &BTreeSet<ResourceList>,
        known: &Arc<BTreeSet<ResourceId>>,
    ) -> Result<RelatedObjects, ObserveError> {
        Ok(list_related_objects(wanted, known, self.target, &self.connection)?)
    }

    fn notes(&self, effect: &Effect) -> Vec<String> {
        exceeded_quotas(&effect.changes, self.target, &self.connection)
            .unwrap_or_else(|error| vec![format!("Quotas were not read: {error}.")])
    }
}

impl Inspect for ClusterTarget<'_> {
    fn evidence(&self, question: &Question) -> Result<FactSet, ObserveError> {
        Ok(gather(question, self.target, &self.connection)?)
    }

    fn objects(&self, query: &ObjectQuery) -> Result<Inventory, ObserveError> {
        Ok(super::inventory::find(query, self.target, &self.connection)?)
    }
}
