//! Finds the boundaries between documents.

use super::{Document, Reader};

impl Reader<'_> {
    /// The start of a document without `---`: the line after the previous document's `...`.
    pub(super) fn after_end_marker(&self, at: usize) -> usize {
        let above = self.text.get(self.start..at).unwrap_or_default();
        let marker = above.rfind("\n...").filter(|_| self.root.is_some());
        let line =
            marker.and_then(|marker| above.get(marker + 1..)?.find('\n').map(|n| marker + n));
        line.map_or(self.start, |line| self.start + line + 2)
    }

    /// Ends the current document at offset `at`. An empty one becomes part of a neighbour's span.
    pub(super) fn close_document(&mut self, at: usize) {
        if let Some((value, node)) = self.root.take()
            && !value.is_null()
        {
            let Self { line, comments, aliased, .. } = *self;
            self.documents.push(Document {
                value,
                span: self.start..at,
                line,
                node,
                aliased,
                expanded: self.expanded - self.expanded_before,
                comments,
                overridden: std::mem::take(&mut self.overridden),
            });
            (self.start, self.comments, self.expanded_before) = (at, 0, self.expanded);
        }
        self.aliased = false;
        self.anchors.clear();
    }

    pub(super) fn line_start(&self, at: usize) -> usize {
        self.text.get(..at).and_then(|before| before.rfind(['\n', '\r'])).map_or(0, |end| end + 1)
    }
}
