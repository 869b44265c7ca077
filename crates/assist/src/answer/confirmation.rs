//! Has the author confirm each edit that was inferred from a part of a file, or that removes
//! something. Words around a block can make it an example of what not to do,
//! and no rule reads them reliably.

use countersign_manifest::document::effect::FileChange;
use countersign_snippets::edit::loss::Loss;
use countersign_snippets::edit::{Standing, yaml};
use countersign_snippets::{Answer, Change};

use super::losses::lines_only_in;
use super::question::{Choices, Offer, Question};
use super::snippets::Syntax;

/// The reply that accepts an inferred edit.
pub(super) const CONFIRM: &str = "confirm";

/// What a reading of the step at a line has done to a file or an object.
pub(super) struct Inference {
    pub(super) line: u32,
    pub(super) edit: FileChange,
}

/// One question for each block with inferred edits, unless its author has replied about it already.
pub(super) fn questions(
    inferences: &[Inference],
    answer: &Answer,
    chosen: &Choices,
) -> Vec<Question> {
    let mut questions = Vec::new();
    for step in &answer.steps {
        let id = step.line.to_string();
        let own = inferences.iter().filter(|inference| inference.line == step.line);
        let edits: Vec<FileChange> = own.map(|inference| inference.edit.clone()).collect();
        let is_answered = chosen.keys().any(|known| known.split('.').next() == Some(&id));
        if is_answered
            || edits.iter().all(|edit| is_literal(&step.change, edit) && !removes_something(edit))
        {
            continue;
        }
        let confirm = Offer::new(CONFIRM, Standing::Possible, "makes this edit".to_owned());
        let skip = Offer::new("skip", Standing::Possible, "leaves the block out".to_owned());
        questions.push(Question {
            id,
            line: step.line,
            subject: "is this the edit that the block asks for?".to_owned(),
            offers: vec![Offer { edits, ..confirm }, skip],
            is_about_steps: false,
        });
    }
    questions
}

/// Whether the step gives the whole new file, or manifests that the file then has as written.
fn is_literal(change: &Change, edit: &FileChange) -> bool {
    let Change::Snippet(snippet) = change else { return true };
    let after = edit.after.as_deref().unwrap_or_default();
    let (Some(written), Some(documents)) = (yaml::parse(&snippet.text), yaml::parse_file(after))
    else {
        return after.trim() == snippet.text.trim();
    };
    let is_in_file = |manifest| yaml::has_identity(manifest) && documents.contains(manifest);
    written == documents || written.iter().all(is_in_file)
}

/// A block can look like the whole file, and be meant as an addition. Only in YAML is it certain that
/// a line just gets another value.
fn removes_something(edit: &FileChange) -> bool {
    let [before, after] =
        [&edit.before, &edit.after].map(|text| text.as_deref().unwrap_or_default());
    let removed = lines_only_in(before, after);
    let (Some(old), Some(new), Syntax::Yaml) =
        (yaml::parse_file(before), yaml::parse_file(after), Syntax::of(&edit.path))
    else {
        return !removed.is_empty();
    };
    let is_kept = |document| {
        new.iter().any(|successor| {
            (!yaml::has_identity(document) || yaml::names_object(document, successor))
                && Loss::between(document, successor).paths.is_empty()
        })
    };
    removed.iter().any(|line| line.starts_with('#')) || !old.iter().all(is_kept)
}
