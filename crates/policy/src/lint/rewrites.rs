//! The edits of a module's text that steer the engine around its faults.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::protocol::ModuleFile;

#[derive(Debug)]
struct Replacement {
    end: usize,
    text: String,
}

/// Replacements that do not overlap, by file and byte offset.
#[derive(Debug, Default)]
pub(crate) struct Rewrites(BTreeMap<String, BTreeMap<usize, Replacement>>);

impl Rewrites {
    pub(super) fn replace(&mut self, module: &ModuleFile, bytes: Range<usize>, text: String) {
        let of_file = self.0.entry(module.file.clone()).or_default();
        of_file.insert(bytes.start, Replacement { end: bytes.end, text });
    }

    /// The text that the engine gets. Every rule stays on its line.
    pub(crate) fn apply(&self, module: &ModuleFile) -> String {
        let (mut rewritten, mut copied) = (String::new(), 0);
        for (start, Replacement { end, text }) in self.0.get(&module.file).into_iter().flatten() {
            rewritten.push_str(module.text.get(copied..*start).unwrap_or_default());
            rewritten.push_str(text);
            copied = *end;
        }
        rewritten + module.text.get(copied..).unwrap_or_default()
    }
}
