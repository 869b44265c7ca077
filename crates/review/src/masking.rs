//! Hides secrets in reviews that leave the machine: comments, job logs and results for agents.
//!
//! A plan keeps committed text as it is, and approvers read it so. Here it is masked before it is
//! compared, shortened or wrapped, each of which could separate a secret from its name.

use std::ops::Range;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Change, FileChange};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::span::{Node, NodeKind};
use countersign_manifest::{Limits, parallel, read};
use countersign_project::custody::masked::Masker;
use countersign_project::secrets::{Field, values};
use serde_json::Value;

use super::inline_secrets::InlineSecrets;
use super::source_diffs::PLACEHOLDERS;
use super::span::{Line, Span};
use super::untrusted::Untrusted;
use super::view_model::Quote;

/// The maskers for one plan.
#[derive(Debug)]
pub(super) struct PageMasker {
    /// Also knows the secrets that the objects had before, wherever the change puts them. It does
    /// not know new ones, with which an author could blank out any other text.
    data: Masker,
    /// Knows the secrets of both sides, which a policy or a server may quote.
    messages: Masker,
    inline_secrets: InlineSecrets,
}

impl PageMasker {
    pub(super) fn new(plan: &PlanDocument, masker: &Masker) -> Self {
        let secrets = |side: fn(&Change) -> &Value| {
            parallel::map(&plan.effect.changes, |change| {
                let mut found = Vec::new();
                masker.detector().for_each_secret(&Field::ROOT, side(change), |_, secret| {
                    found.extend(values::is_distinctive(secret).then(|| secret.to_owned()));
                });
                found
            })
            .concat()
        };
        let data = masker.with_more(&secrets(|change| &change.before));
        Self {
            messages: data.with_more(&secrets(|change| &change.after)),
            inline_secrets: InlineSecrets::find(plan),
            data,
        }
    }

    /// For text that belongs to no plan.
    pub(super) fn without_plan(masker: &Masker) -> Self {
        let (data, messages) = (masker.with_more(&[]), masker.with_more(&[]));
        Self { data, messages, inline_secrets: InlineSecrets::default() }
    }

    pub(super) fn change(&self, change: &Change) -> Change {
        let [before, after] = [&change.before, &change.after].map(|side| {
            // A review keeps the result, and most objects have no secret.
            let masked = self.inline_secrets.mask(&change.id, side, &self.data);
            if masked == **side { side.clone() } else { masked.into() }
        });
        Change { before, after, ..change.clone() }
    }

    pub(super) fn file(&self, file: &FileChange) -> FileChange {
        // The path may begin with the folder of the project.
        let folder_ends = file.path.match_indices('/').map(|(at, _)| at + 1);
        let mut tails = [0].into_iter().chain(folder_ends).filter_map(|at| file.path.get(at..));
        if !tails.any(|path| self.data.declared().is_withheld(path)) {
            return mask_file(file, &self.data);
        }
        let hide =
            |text: &Option<String>, side| text.as_ref().map(|_| format!("(hidden, {side})\n"));
        let (before, after) = (hide(&file.before, "old"), hide(&file.after, "new"));
        FileChange { path: file.path.clone(), before, after }
    }

    pub(super) fn quote(&self, quote: &mut Quote) {
        let lines: Vec<_> = quote.lines.iter_mut().map(|line| line.text_mut().as_str()).collect();
        let masked = self.messages.mask_text(&lines.join("\n"));
        // Masking drops control sequences, which a review should rather show.
        if masked.as_str().contains("<hidden ") {
            quote.lines = masked.as_str().lines().map(Untrusted::prose).collect();
        }
    }

    pub(super) fn line(&self, line: &mut Line) {
        for span in line {
            let (text, masker) = match span {
                Span::Untrusted(text) => (text.text_mut(), &self.messages),
                Span::Text(text) => (text, &self.data),
                Span::Label(_) | Span::Object(_) | Span::Command(_) => continue,
            };
            *text = masker.mask_message(text).to_string();
        }
    }
}

/// Masks both texts of a file: its values as they parse, and whatever else its text shows.
pub fn mask_file(file: &FileChange, masker: &Masker) -> FileChange {
    let mask = |text: &String| {
        let mut found = masker.declared().ranges_in(&file.path, text);
        for document in read::documents(text, &Limits::default()).unwrap_or_default() {
            masker.detector().for_each_secret(&Field::ROOT, &document.value, |field, secret| {
                found.extend(locate(text, &document.node, field, secret));
            });
        }
        // A number for what the plan has hidden already would make different secrets look equal.
        found.retain(|range| !PLACEHOLDERS.contains(&text.get(range.clone()).unwrap_or_default()));
        masker.mask_source(text, found).to_string()
    };
    let (before, after) = (file.before.as_ref().map(mask), file.after.as_ref().map(mask));
    FileChange { path: file.path.clone(), before, after }
}

/// Where the source has a secret of a field. If it is escaped or folded, that is the whole scalar.
fn locate(text: &str, root: &Node, field: &Field<'_>, secret: &str) -> Vec<Range<usize>> {
    let at: Pointer = field.pointer().parse().unwrap_or_default();
    // The text of an alias is elsewhere.
    let scalar = root.descendant(&at).filter(|node| matches!(node.kind, NodeKind::Scalar(_)));
    let span = scalar.map_or(0..text.len(), |node| node.span.clone());
    let source = text.get(span.clone()).unwrap_or_default().trim_end();
    let starts = source.match_indices(secret).map(|(start, _)| span.start + start);
    let mut found: Vec<_> = starts.map(|start| start..start + secret.len()).collect();
    if found.is_empty() && scalar.is_some() {
        found.push(span.start..span.start + source.len());
    }
    found
}
