//! Write-ahead logging: every write to a target needs a [`Recorded`], which is only issued once its
//! journal line is durable.

use std::sync::{MutexGuard, PoisonError};

use countersign_core::document::canonical;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;

use crate::Ledger;
use crate::error::LedgerError;
use crate::record::{self, JournalLine};
use crate::spend::Spent;
use crate::store::Journal;

/// Permission for one journaled write, which consumes it. Only [`Ledger::begin`] and
/// [`Ledger::begin_all`] create one.
#[derive(Debug)]
pub struct Recorded {
    item: String,
    before: Option<Digest>,
    after: Option<Digest>,
}

impl Recorded {
    /// What may be written: a resource id, or the path of a file.
    pub fn item(&self) -> &str {
        &self.item
    }

    /// Digest of the expected old content; `None` if absent.
    pub fn before(&self) -> Option<Digest> {
        self.before
    }

    /// Digest of the new content; `None` if absent.
    pub fn after(&self) -> Option<Digest> {
        self.after
    }

    /// Consumes the permission after the write has been made.
    pub fn written(self) -> Written {
        Written { item: self.item }
    }
}

/// A write that was recorded, and then made.
#[derive(Debug)]
pub struct Written {
    item: String,
}

impl Ledger {
    /// Records durably that a write is about to be made.
    ///
    /// # Errors
    /// [`LedgerError::Unusable`], [`LedgerError::Lost`]: the caller must not write.
    /// [`LedgerError::Mismatch`].
    pub fn begin(
        &self,
        spent: &Spent,
        item: &str,
        before: Option<Digest>,
        after: Option<Digest>,
    ) -> Result<Recorded, LedgerError> {
        let recorded = Recorded { item: item.to_owned(), before, after };
        let line = self.encode_begun(spent, &recorded)?;
        lock_journal(spent).push(&line).map_err(|error| self.store_error(error))?;
        // The lease may have expired during the journal write.
        spent.lock.ensure_held()?;
        Ok(recorded)
    }

    /// Like [`Ledger::begin`] for several writes, with a single flush. Writes that never happen
    /// still appear as begun, which is harmless because a resume inspects the target.
    ///
    /// # Errors
    /// As [`Ledger::begin`]. The caller must not make any of the writes.
    pub fn begin_all<'i>(
        &self,
        spent: &Spent,
        items: impl IntoIterator<Item = (&'i str, Option<Digest>, Option<Digest>)>,
    ) -> Result<Vec<Recorded>, LedgerError> {
        let recorded =
            |(item, before, after): (&str, _, _)| Recorded { item: item.to_owned(), before, after };
        let recorded: Vec<Recorded> = items.into_iter().map(recorded).collect();
        let Some((last, others)) = recorded.split_last() else {
            return Ok(recorded);
        };
        let mut journal = lock_journal(spent);
        for one in others {
            let line = self.encode_begun(spent, one)?;
            journal.push_buffered(&line).map_err(|error| self.store_error(error))?;
        }
        let line = self.encode_begun(spent, last)?;
        journal.push(&line).map_err(|error| self.store_error(error))?;
        drop(journal);
        spent.lock.ensure_held()?;
        Ok(recorded)
    }

    fn encode_begun(&self, spent: &Spent, recorded: &Recorded) -> Result<Vec<u8>, LedgerError> {
        let Recorded { item, before, after } = recorded;
        let (item, before, after) = (item.clone(), *before, *after);
        self.encode_line(spent, &JournalLine::Begun { item, before, after })
    }

    /// Records that a write completed. The line is only durable after the next flush, which is
    /// enough because a resume inspects the target.
    ///
    /// # Errors
    /// As [`Ledger::begin`].
    pub fn record_done(&self, spent: &Spent, written: Written) -> Result<(), LedgerError> {
        let line = self.encode_line(spent, &JournalLine::Done { item: written.item })?;
        lock_journal(spent).push_buffered(&line).map_err(|error| self.store_error(error))
    }

    /// Durably records the ids of newly created objects, so that a resume can find them even if the
    /// target's own record of them is lost.
    ///
    /// # Errors
    /// As [`Ledger::begin`].
    pub fn record_created(
        &self,
        spent: &Spent,
        objects: &[(String, String)],
    ) -> Result<(), LedgerError> {
        let line = |(item, id): &(String, String)| {
            self.encode_line(spent, &JournalLine::Made { item: item.clone(), id: id.clone() })
        };
        let lines = objects.iter().map(line).collect::<Result<Vec<_>, _>>()?;
        let Some((last, others)) = lines.split_last() else { return Ok(()) };
        let mut journal = lock_journal(spent);
        for one in others {
            journal.push_buffered(one).map_err(|error| self.store_error(error))?;
        }
        journal.push(last).map_err(|error| self.store_error(error))
    }

    /// The journal of an attempt: the writes it started and completed.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn journal_lines(&self, apply_id: &ApprovalId) -> Result<Vec<JournalLine>, LedgerError> {
        let name = record::journal(apply_id);
        let lines = self.backend.journals.lines(&name).map_err(|error| self.store_error(error))?;
        let read = |line: &Vec<u8>| {
            let value = canonical::parse_strict(line).ok()?;
            serde_json::from_value(value).ok()
        };
        lines
            .iter()
            .map(|line| read(line).ok_or_else(|| self.damaged(&name, "a line is not readable")))
            .collect()
    }

    fn encode_line(&self, spent: &Spent, line: &JournalLine) -> Result<Vec<u8>, LedgerError> {
        if spent.ledger != *self.id() {
            return Err(LedgerError::Mismatch);
        }
        spent.lock.ensure_held()?;
        let name = record::journal(spent.apply_id());
        canonical::to_jcs(line).map_err(|_| self.damaged(&name, "a line cannot be written"))
    }
}

fn lock_journal(spent: &Spent) -> MutexGuard<'_, Box<dyn Journal>> {
    // A panic elsewhere does not corrupt the journal.
    spent.journal.lock().unwrap_or_else(PoisonError::into_inner)
}
