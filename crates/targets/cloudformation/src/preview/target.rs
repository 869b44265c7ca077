//! Implements `Preview` for CloudFormation.

use countersign_gate::observe::{DriftInput, ObserveError, Preview};
use countersign_ledger::applied::Drift;
use countersign_manifest::document::effect::Effect;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::check::Observed;
use countersign_project::config::CloudformationTarget;
use countersign_target::Inspect;
use countersign_target::evidence::{FactSet, Question};

use super::{AwsConnector, evidence, notes, observe};

/// A set of stacks in one account and region.
#[derive(Debug)]
pub struct StackTarget<'a> {
    /// The target's trusted configuration.
    pub target: &'a CloudformationTarget,
    /// The connection to its account.
    pub connector: AwsConnector,
}

impl Preview for StackTarget<'_> {
    fn identify(&self) -> Result<(), ObserveError> {
        self.connector.connection(self.target)?;
        Ok(())
    }

    fn observe(&self, proposal: Proposal) -> Result<Observed, ObserveError> {
        Ok(observe(proposal, self.target, &self.connector)?)
    }

    fn drift(&self, input: DriftInput<'_>) -> Result<Drift, ObserveError> {
        super::applied::compare(self, input.record)
    }

    fn notes(&self, effect: &Effect) -> Vec<String> {
        notes::notes(effect, self.target, &self.connector)
    }
}

impl Inspect for StackTarget<'_> {
    fn evidence(&self, question: &Question) -> Result<FactSet, ObserveError> {
        Ok(evidence::gather(question, self.target, &self.connector)?)
    }

    fn proposal_guide(&self) -> &'static str {
        include_str!("proposal_guide.txt")
    }
}
