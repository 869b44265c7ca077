//! What a connection to a target offers besides the previews and writes that the gate knows.

use countersign_gate::apply::Execute;
use countersign_gate::observe::{ObserveError, UnreachableError};

use crate::evidence::{FactSet, Inventory, ObjectQuery, Question};

/// How a language model writes a Proposal for Kubernetes objects.
const PROPOSAL_GUIDE: &str = include_str!("proposal_guide.txt");

/// A connection to a target of any kind.
pub trait Connection: Execute + Inspect {}

impl<T: Execute + Inspect> Connection for T {}

/// Answers questions about a target, for a person or a model. Never writes.
pub trait Inspect {
    /// Gathers evidence about the target's current state.
    ///
    /// # Errors
    /// [`ObserveError`]. Anything that the user may not read is left out of the result.
    fn evidence(&self, question: &Question) -> Result<FactSet, ObserveError>;

    /// Looks up Kubernetes objects.
    ///
    /// # Errors
    /// [`ObserveError`], including when the target has none.
    fn objects(&self, _query: &ObjectQuery) -> Result<Inventory, ObserveError> {
        Err(UnreachableError("it has no Kubernetes objects".to_owned()).into())
    }

    /// Instructions for a language model on writing a Proposal for this target, with an example.
    fn proposal_guide(&self) -> &'static str {
        PROPOSAL_GUIDE
    }
}
