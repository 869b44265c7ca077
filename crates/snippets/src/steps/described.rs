//! Finds the edits that an answer describes in a sentence and shows in no block. What such a
//! sentence can mean is always put to its author.

use std::sync::LazyLock;

use regex::Regex;

use super::{Change, Doubt, Location, Reader, prose, wording};

/// An order to edit, perhaps after the place: "In `web.yaml`, change ...".
static ORDER: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let verbs =
        "add|bump|change|delete|do|drop|lower|make|raise|remove|rename|repeat|replace|set|update";
    let opening = r"(?:(?:also|and|finally|next|now|then),? |in [^,]{1,200}, )*";
    Regex::new(&format!(r"(?i)^[\W\d]*{opening}({verbs})\b")).ok()
});
static REPLACEMENT: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"`([^`]+)` (?:to|with) `([^`]+)`").ok());

/// A sentence that tells its reader to edit something.
#[derive(Clone, Debug)]
pub struct DescribedEdit {
    /// The files that it and the text before it name.
    pub location: Location,
    /// Its code spans.
    pub quotes: Vec<String>,
    /// The old and the new text of "change `old` to `new`".
    pub replacement: Option<(String, String)>,
    /// Whether it is about taking something out.
    pub removes: bool,
    /// Whether it asks for "the same" as an earlier step.
    pub repeats: bool,
}

impl Reader {
    /// Reads text that introduces no step. `earlier` are the files named so far.
    pub(super) fn read_described_edits(&mut self, lines: &[(u32, &str)], earlier: &[String]) {
        for (number, line) in lines {
            let sentences = wording::sentences(line);
            for (index, sentence) in sentences.iter().enumerate() {
                let Some(edit) = DescribedEdit::parse(sentence, earlier) else { continue };
                // The sentences before it may have made it a rollback or an alternative.
                let lead = sentences.get(..index).unwrap_or_default().join(". ");
                let is_aside = self.section.is_some() || Doubt::raised_by(&lead).is_some();
                if self.reads_sentences && !is_aside {
                    self.hedge = None;
                    self.add_step(*number, Change::Described(edit));
                }
            }
        }
    }
}

/// The lines that do not lead into the next block: those before its paragraph, and before a label
/// such as "Before:".
pub(super) fn without_introduction<'l>(mut lines: &'l [(u32, &'l str)]) -> &'l [(u32, &'l str)] {
    let mut words = 0;
    while let Some(((_, last), rest)) = lines.split_last() {
        if last.trim().is_empty() && words > 3 {
            break;
        }
        words += last.split_whitespace().count();
        lines = rest;
    }
    lines
}

impl DescribedEdit {
    fn parse(sentence: &str, earlier: &[String]) -> Option<Self> {
        let verb = ORDER.as_ref()?.captures(sentence)?.get(1)?.as_str().to_lowercase();
        let quotes: Vec<String> =
            sentence.split('`').skip(1).step_by(2).map(str::to_owned).collect();
        let replacement = REPLACEMENT.as_ref()?.captures(sentence).map(|found| {
            let (_, [old, new]) = found.extract();
            (old.to_owned(), new.to_owned())
        });
        let repeats =
            wording::words(sentence).iter().any(|word| ["repeat", "same"].contains(&word.as_str()));
        // "Do" and "make" begin many other sentences.
        let is_edit = !quotes.is_empty() && (repeats || !matches!(verb.as_str(), "do" | "make"));
        is_edit.then(|| Self {
            location: prose::locate("", sentence, earlier, &[]),
            quotes,
            replacement,
            removes: matches!(verb.as_str(), "delete" | "drop" | "remove"),
            repeats,
        })
    }
}
