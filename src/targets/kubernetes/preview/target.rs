//! A cluster as a target.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::set_members::members;
use super::{Reach, exceeded_quotas, gather, observe, surroundings};
use crate::config::KubernetesTarget;
use crate::document::effect::Effect;
use crate::document::ids::ResourceId;
use crate::document::proposal::Proposal;
use crate::evidence::{Gathered, Question};
use crate::objects::observed::{ResourceList, Surroundings};
use crate::target::{ObserveError, Observed, Preview, SetMembers};

/// A Kubernetes target and its connection.
#[derive(Debug)]
pub struct ClusterTarget<'a> {
    /// The target, from the trusted configuration.
    pub target: &'a KubernetesTarget,
    /// The connection to its cluster.
    pub reach: Reach,
}

impl Preview for ClusterTarget<'_> {
    fn identify(&self) -> Result<(), ObserveError> {
        self.reach.cluster(self.target)?;
        Ok(())
    }

    fn observe(&self, proposal: Proposal) -> Result<Observed, ObserveError> {
        Ok(observe(proposal, self.target, &self.reach)?)
    }

    fn members(&self, selector: &str) -> Result<SetMembers, ObserveError> {
        Ok(members(self.target, &self.reach, selector.to_owned())?)
    }

    fn has_lists(&self) -> bool {
        true
    }

    fn lists(
        &self,
        wanted: &BTreeSet<ResourceList>,
        known: &Arc<BTreeSet<ResourceId>>,
    ) -> Result<Surroundings, ObserveError> {
        Ok(surroundings(wanted, known, self.target, &self.reach)?)
    }

    fn evidence(&self, question: &Question) -> Result<Gathered, ObserveError> {
        Ok(gather(question, self.target, &self.reach)?)
    }

    fn notes(&self, effect: &Effect) -> Vec<String> {
        exceeded_quotas(&effect.changes, self.target, &self.reach)
            .unwrap_or_else(|error| vec![format!("Quotas were not read: {error}.")])
    }
}
