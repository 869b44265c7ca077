//! Remembers what Git has said about objects that were named by their ids, which cannot change. The steps
//! of one command read the same commits and trees many times, and each read would start a process.

use std::collections::HashMap;
use std::sync::PoisonError;

use super::run::{GitCommand, GitOutput};
use super::{GitError, Repository};

/// Beyond this, reading the answer takes longer than starting Git.
const MAX_ANSWER_BYTES: usize = 64 << 10;
/// A walk through a long history asks few things twice, and must not fill the memory.
const MAX_ANSWERS: usize = 128;

/// The answers so far. A command includes its input and its limit on the output.
pub(super) type Answers = HashMap<GitCommand, GitOutput>;

impl Repository {
    /// As [`Self::run_or_recall`], for a command that follows the parents of commits. A shallow clone is
    /// asked each time, because it can get more of them.
    pub(super) fn walk_or_recall(&self, call: GitCommand) -> Result<GitOutput, GitError> {
        if self.shallow { self.run(call) } else { self.run_or_recall(call) }
    }

    /// Runs a command that reads only objects that it names by id, or repeats its answer.
    pub(super) fn run_or_recall(&self, call: GitCommand) -> Result<GitOutput, GitError> {
        if let Some(answer) = self.answers.lock().unwrap_or_else(PoisonError::into_inner).get(&call)
        {
            return Ok(answer.clone());
        }
        let answer = self.run(call.clone())?;
        // A missing object may be fetched later.
        if answer.code == Some(0) && answer.stdout.len() <= MAX_ANSWER_BYTES {
            let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
            if answers.len() >= MAX_ANSWERS {
                answers.clear();
            }
            answers.insert(call, answer.clone());
        }
        Ok(answer)
    }
}
