//! Journals stored as records in a shared store. Each flush writes one or more immutable pages, so
//! appending never needs a read.

use std::sync::Arc;

use crate::store::{Change, Journal, Journals, Name, Put, Store, StoreError};

/// A page ends at the first line break after this many bytes. Fits every kind of store.
const PAGE_SIZE: usize = 256 << 10;

/// The journals of a store.
#[derive(Debug)]
pub(super) struct StoreJournals {
    store: Arc<dyn Store>,
}

impl StoreJournals {
    pub(super) fn new(store: Arc<dyn Store>) -> Self {
        Self { store }
    }
}

impl Journals for StoreJournals {
    fn start(&self, name: &Name) -> Result<Box<dyn Journal>, StoreError> {
        // Nothing to check yet: only one writer can create the first page.
        let (store, name) = (Arc::clone(&self.store), name.clone());
        Ok(Box::new(PagedJournal { store, name, written: 0, buffer: Vec::new() }))
    }

    fn lines(&self, name: &Name) -> Result<Vec<Vec<u8>>, StoreError> {
        let names = self.store.names(name)?;
        let mut lines = Vec::new();
        for (at, (found, page)) in names.iter().zip(self.store.read(&names)?).enumerate() {
            let expected = self::page_name(name, at);
            let Some(page) = page.filter(|_| *found == expected) else {
                return Err(StoreError::Damaged(found.clone()));
            };
            let Some(text) = page.bytes.strip_suffix(b"\n") else {
                return Err(StoreError::Damaged(found.clone()));
            };
            lines.extend(text.split(|byte| *byte == b'\n').map(<[u8]>::to_vec));
        }
        Ok(lines)
    }
}

/// An open journal. Buffered lines become durable with the next push.
#[derive(Debug)]
struct PagedJournal {
    store: Arc<dyn Store>,
    name: Name,
    written: usize,
    buffer: Vec<u8>,
}

impl Journal for PagedJournal {
    fn push(&mut self, line: &[u8]) -> Result<(), StoreError> {
        self.push_buffered(line)?;
        let noted = std::mem::take(&mut self.buffer);
        let named = (self.written..).zip(split_pages(&noted));
        // One step per page, so that an interrupted write leaves no gap.
        let steps: Vec<_> = named
            .map(|(at, bytes)| {
                let (name, bytes) = (page_name(&self.name, at), bytes.to_vec());
                vec![Put { name, bytes, expected: None }]
            })
            .collect();
        let written = self.written.saturating_add(steps.len());
        let why = format!("Begin to write\n\nJournal: {}\n", self.name);
        self.store.write(&Change { message: why, steps, branch_update: None })?;
        self.written = written;
        Ok(())
    }

    fn push_buffered(&mut self, line: &[u8]) -> Result<(), StoreError> {
        self.buffer.extend_from_slice(line);
        self.buffer.push(b'\n');
        Ok(())
    }
}

/// Splits at line breaks into pages of about [`PAGE_SIZE`] bytes.
fn split_pages(mut lines: &[u8]) -> Vec<&[u8]> {
    let mut pages = Vec::new();
    while let Some(end) = lines.iter().skip(PAGE_SIZE).position(|byte| *byte == b'\n') {
        let (page, more) = lines.split_at(PAGE_SIZE + end + 1);
        pages.push(page);
        lines = more;
    }
    pages.extend((!lines.is_empty()).then_some(lines));
    pages
}

/// The record name of page `at`, counted from 0. Zero-padded so that names sort numerically.
fn page_name(journal: &Name, at: usize) -> Name {
    Name::from_segments(&[journal, &format!("{at:06}")])
}
