//! Remembers what policy workers have answered. A command often asks about one plan several times, and the
//! engine gives the same answer to the same bytes.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use countersign_core::document::ids::Digest;

use super::evaluate::WorkerLimits;

/// With these two limits, the responses take at most 16 MiB.
const MAX_RESPONSES: usize = 64;
const MAX_RESPONSE_BYTES: usize = 256 << 10;

static RESPONSES: Mutex<VecDeque<(Question, Vec<u8>)>> = Mutex::new(VecDeque::new());

/// Everything that a worker gets. It has no environment, files or clock.
#[derive(PartialEq, Eq)]
pub(super) struct Question {
    pub(super) program: PathBuf,
    pub(super) limits: WorkerLimits,
    pub(super) request: Digest,
    pub(super) plan: Digest,
}

pub(super) fn recall(question: &Question) -> Option<Vec<u8>> {
    let responses = RESPONSES.lock().unwrap_or_else(PoisonError::into_inner);
    responses.iter().find(|(asked, _)| asked == question).map(|(_, response)| response.clone())
}

pub(super) fn remember(question: Question, response: Vec<u8>) {
    if response.len() <= MAX_RESPONSE_BYTES {
        let mut responses = RESPONSES.lock().unwrap_or_else(PoisonError::into_inner);
        responses.truncate(MAX_RESPONSES - 1);
        responses.push_front((question, response));
    }
}
