//! Reads the waiting commits with their records beside the branch. The publisher often sees a merge
//! before `ci merged` does, and admits nothing on the word of an entry.

use std::collections::BTreeSet;

use countersign_change::request::{Records, WorkTree};
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{Purpose, Statement};
use countersign_core::instant::Instant;
use countersign_gate::approval::verify_signature;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::Publisher;
use crate::history::{History, uses_refs};

/// The commits that waited when the round began.
pub(super) struct Backlog {
    pub(super) history: History,
    /// For each commit, the records of each merge that it may be a part of.
    pub(super) records: Vec<Vec<Records>>,
    /// The commits that are followed by more of their pull request.
    pub(super) unfinished: BTreeSet<usize>,
}

impl Publisher<'_> {
    /// Fetches the records of the commits up to `tip`. Returns whether those can have any beside the branch.
    pub(super) fn fetch_records(&self, tip: &ObjectId) -> Result<bool, WorkflowError> {
        let (tree, position) = (&self.repositories.tree, &self.record.position);
        if position.source == *tip {
            return Ok(false);
        }
        let rules = self.repositories.rules(&position.published)?;
        // The project may switch among the waiting commits.
        let has_records = rules.config.keeps_records_in_refs()
            || tree
                .repository()
                .first_parents_after(&position.source, tip)?
                .iter()
                .any(|commit| uses_refs(tree, commit));
        if has_records {
            self.repositories.fetch_beside(&rules)?;
        }
        Ok(has_records)
    }

    /// Reads the records of the waiting commits, and notes when their signatures were first seen.
    pub(super) fn read_backlog(
        &mut self,
        has_records: bool,
        now: Instant,
    ) -> Result<Backlog, WorkflowError> {
        let tree = &self.repositories.tree;
        let rules = self.repositories.rules(&self.record.position.published)?;
        let commits =
            Vec::from_iter(self.record.waiting.iter().map(|waiting| waiting.commit.clone()));
        let history = History::after(tree, &self.record.position.source, &commits, now)?;
        let mut all_records = if has_records {
            history.newest_records(&rules)
        } else {
            vec![Vec::new(); commits.len()]
        };
        let mut has_news = false;
        for (waiting, records) in self.record.waiting.iter_mut().zip(&mut all_records) {
            // Records that cannot be read admit nothing, and must not keep a revert from being judged.
            records.retain(|records| {
                let Ok(signatures) = list_signatures(records, tree, &rules) else { return false };
                has_news |= waiting.note_signatures(signatures, now);
                true
            });
        }
        if has_news {
            self.store.write(&self.record)?;
        }
        Ok(Backlog {
            unfinished: history.unfinished_commits(&rules),
            history,
            records: all_records,
        })
    }
}

/// The digests of all that could admit a change. The review of an emergency cannot.
fn list_signatures(
    records: &Records,
    tree: &WorkTree,
    rules: &Trusted,
) -> Result<BTreeSet<Digest>, WorkflowError> {
    let mut digests = BTreeSet::new();
    for file in records.decisions(tree)? {
        let is_review = verify_signature(&file, &rules.root).is_ok_and(|(bytes, _)| {
            matches!(Statement::from_bytes_with_purpose(&bytes), Ok((Purpose::Review, _)))
        });
        if !is_review {
            digests.insert(Digest::of(&[file.bytes, file.signature.unwrap_or_default()].concat()));
        }
    }
    Ok(digests)
}
