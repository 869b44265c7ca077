//! Reads a model's answer. An [`Answer`] with edits or commands becomes steps, which need the
//! project to be planned.

pub mod command;
pub mod edit;
mod shell;
mod steps;
mod model_answer;

pub use model_answer::{choices_in, extract_prose, requested_evidence_ids, writes_placeholder};
pub use steps::{
    Answer, Change, DescribedEdit, Doubt, Hedge, Ignored, Location, Snippet, Step, Wording,
    ensure_one_change,
};
