//! Makes the hunks of a source edit. The verifier applies them.

use std::collections::HashMap;
use std::ops::Range;

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::{PlacedHunk, SourceEdit, SourceKind, SourceLine};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::plan::PlanDocument;
use countersign_verify::hunks::{LineIndex, lines};
use countersign_verify::path_change::{PathChange, Version};
use countersign_verify::place::Places;
use similar::{Algorithm, DiffOp, capture_diff_slices};

use crate::check;

/// One side of an edit.
#[derive(Clone, Copy, Debug, Default)]
pub struct SourceText<'t> {
    /// The whole text; empty for a file that does not exist.
    pub text: &'t str,
    /// The byte ranges that must stay out of the plan, sorted and disjoint.
    pub secrets: &'t [Range<usize>],
}

/// Lines that differ.
struct Replacement {
    old: Range<usize>,
    new: Range<usize>,
}

/// The old lines of a hunk, and the replacements among them.
struct Window {
    lines: Range<usize>,
    replacements: Vec<Replacement>,
}

/// The hunks that turn `before` into `after`, with their places. Each has `context` unchanged lines on
/// both sides, and more where its old lines would otherwise occur twice.
pub fn hunks(before: SourceText<'_>, after: SourceText<'_>, context: usize) -> Vec<PlacedHunk> {
    let old = Side::new(before);
    let new = Side::new(after);
    let mut places = Places::new(&old.lines);
    let mut hunks = Vec::new();
    for window in windows(&old.lines, &new.lines, context) {
        let mut hunk = Vec::new();
        let mut next = window.lines.start;
        for replacement in window.replacements {
            hunk.extend(old.lines_with_sign(' ', next..replacement.old.start));
            next = replacement.old.end;
            hunk.extend(old.lines_with_sign('-', replacement.old));
            hunk.extend(new.lines_with_sign('+', replacement.new));
        }
        hunk.extend(old.lines_with_sign(' ', next..window.lines.end));
        let place = places.of_hunk(window.lines.start, hunk.iter().map(|(text, _)| *text));
        hunks.push(PlacedHunk {
            place: place.iter().map(|line| old.signed(' ', line.number, line.text)).collect(),
            lines: hunk.into_iter().map(|(_, signed)| signed).collect(),
        });
    }
    hunks
}

/// The diffs of a plan, without those that say the same as one of its whole texts.
pub fn beyond_whole_texts(plan: &PlanDocument) -> Vec<&SourceEdit> {
    let target = &plan.effect.target;
    let mut edits = Vec::from_iter(&plan.proposal.sources);
    if check::of(target).has_built_files(target) {
        return edits;
    }
    let files: HashMap<String, &FileChange> =
        plan.effect.files().iter().map(|file| (target.path_in_project(&file.path), file)).collect();
    let file_of = |edit: &SourceEdit| {
        // The project may be in a directory of the repository, which the plan does not name.
        let below =
            edit.path.match_indices('/').filter_map(|(slash, _)| edit.path.get(slash + 1..));
        let mut candidates = [edit.path.as_str()].into_iter().chain(below);
        candidates
            .find_map(|path| files.get_key_value(path).filter(|(_, file)| is_edit_of(edit, file)))
    };
    let matches: Vec<Option<&String>> = edits.iter().map(|edit| Some(file_of(edit)?.0)).collect();
    let mut counts: HashMap<&String, usize> = HashMap::new();
    for file in matches.iter().flatten() {
        *counts.entry(file).or_default() += 1;
    }
    // If two paths end like one file, only one of them is that file.
    let mut matches = matches.into_iter();
    edits.retain(|_| matches.next().flatten().is_none_or(|file| counts.get(file) != Some(&1)));
    edits
}

fn is_edit_of(edit: &SourceEdit, file: &FileChange) -> bool {
    let version = |text: &Option<String>| {
        text.clone().map(|text| Version { kind: SourceKind::File, bytes: text.into() })
    };
    let change = PathChange {
        path: edit.path.clone(),
        before: version(&file.before),
        after: version(&file.after),
    };
    change.is_result_of(&[edit])
}

fn windows(old: &[&str], new: &[&str], context: usize) -> Vec<Window> {
    let index = LineIndex::new(old);
    let mut windows: Vec<Window> = Vec::new();
    for operation in capture_diff_slices(Algorithm::Myers, old, new) {
        if matches!(operation, DiffOp::Equal { .. }) {
            continue;
        }
        let replacement = Replacement { old: operation.old_range(), new: operation.new_range() };
        let with_context = |context: usize| {
            replacement.old.start.saturating_sub(context)
                ..(replacement.old.end + context).min(old.len())
        };
        let joins_previous = |lines: &Range<usize>| {
            windows.last().is_some_and(|previous| lines.start < previous.lines.end)
        };
        // Whatever contains a unique window is unique too, and so is the whole text.
        let mut width = context.max(1);
        let mut lines = with_context(width);
        while !joins_previous(&lines)
            && lines.len() < old.len()
            && index.only_position(old.get(lines.clone()).unwrap_or_default()).is_none()
        {
            width *= 2;
            lines = with_context(width);
        }
        let mut window = Window { lines, replacements: vec![replacement] };
        while let Some(mut previous) = windows.pop_if(|last| window.lines.start < last.lines.end) {
            previous.lines.start = previous.lines.start.min(window.lines.start);
            previous.lines.end = previous.lines.end.max(window.lines.end);
            previous.replacements.append(&mut window.replacements);
            window = previous;
        }
        windows.push(window);
    }
    windows
}

/// The lines of one side, and where a secret begins in them.
struct Side<'t> {
    lines: Vec<&'t str>,
    secret_from: HashMap<usize, usize>,
}

impl<'t> Side<'t> {
    fn new(SourceText { text, secrets }: SourceText<'t>) -> Self {
        let lines = lines(text);
        let mut secret_from = HashMap::new();
        let mut start = 0;
        for (number, line) in lines.iter().enumerate() {
            let next = secrets.get(secrets.partition_point(|secret| secret.end <= start));
            if let Some(secret) = next.filter(|secret| secret.start < start + line.len()) {
                secret_from.insert(number, secret.start.saturating_sub(start));
            }
            start += line.len();
        }
        Self { lines, secret_from }
    }

    /// These lines, each as its text and as a hunk has it.
    fn lines_with_sign(
        &self,
        sign: char,
        numbers: Range<usize>,
    ) -> impl Iterator<Item = (&'t str, SourceLine)> {
        numbers.filter_map(move |number| {
            let text = *self.lines.get(number)?;
            Some((text, self.signed(sign, number, text)))
        })
    }

    /// `text` is a line, or its beginning.
    fn signed(&self, sign: char, number: usize, text: &str) -> SourceLine {
        match self.secret_from.get(&number).filter(|from| **from < text.len()) {
            None => SourceLine::Shown(format!("{sign}{text}")),
            Some(from) => SourceLine::Hidden {
                start: format!("{sign}{}", text.get(..*from).unwrap_or_default()),
                sha256: Digest::of(text.as_bytes()),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use countersign_core::document::source_edit::Hunk;
    use countersign_verify::hunks::KnownLines;

    use super::*;

    fn diff(before: &str, after: &str) -> Vec<PlacedHunk> {
        let side = |text| SourceText { text, secrets: &[] };
        hunks(side(before), side(after), 1)
    }

    fn apply<'t>(
        hunks: &'t [PlacedHunk],
        text: &[&'t str],
        known: &KnownLines<'t>,
    ) -> Option<Vec<&'t str>> {
        let views = hunks.iter().map(|hunk| Hunk { place: Some(&hunk.place), lines: &hunk.lines });
        countersign_verify::hunks::apply(&Vec::from_iter(views), text, known)
    }

    fn applied(hunks: &[PlacedHunk], text: &str) -> Option<String> {
        apply(hunks, &lines(text), &KnownLines::default()).map(|lines| lines.concat())
    }

    #[test]
    fn a_hunk_fits_only_under_its_section_and_its_parents() {
        for (staging, prod) in
            [("[staging]", "[prod]"), ("staging:", "prod:"), ("- name: a", "- name: b")]
        {
            let text = |header: &str, wipe| format!("{header}\n  a: 1\n  b: 1\n  wipe: {wipe}\n");
            let signed = diff(&text(staging, false), &text(staging, true));
            assert_eq!(applied(&signed, &text(staging, false)), Some(text(staging, true)));
            assert_eq!(applied(&signed, &text(prod, false)), None, "{prod}");
        }
    }

    #[test]
    fn a_secret_in_a_place_is_hidden() {
        let text = |size| format!("- token: abc\n  a: 1\n  size: {size}\n");
        let (before, after) = (text(1), text(2));
        let secrets = std::slice::from_ref(&(9..12));
        let side = |text| SourceText { text, secrets };
        let signed = hunks(side(&before), side(&after), 1);
        assert!(!serde_json::to_string(&signed).unwrap().contains("abc\""));
        assert_eq!(applied(&signed, &before), Some(after.clone()));
        assert_eq!(applied(&signed, &before.replace("abc", "xyz")), None);
    }

    #[test]
    fn hunks_give_the_new_text_for_all_short_texts() {
        let mut texts = vec![String::new()];
        for at in 0..63 {
            let longer = ["a\n", "b\n"].map(|line| format!("{}{line}", texts[at]));
            texts.extend(longer);
        }
        texts.extend(["a", "a\nb", "a\r\n"].map(str::to_owned));
        for before in &texts {
            for after in &texts {
                let result = applied(&diff(before, after), before);
                assert_eq!(result.as_ref(), Some(after), "from {before:?}");
            }
        }
    }

    #[test]
    fn an_edit_two_lines_away_leaves_a_hunk_as_it_is() {
        let images = |api, web| format!("- name: api\n  tag: {api}\n- name: web\n  tag: {web}\n");
        let signed = diff(&images(1, 1), &images(1, 2));
        assert_eq!(applied(&signed, &images(7, 1)), Some(images(7, 2)));
        assert_eq!(diff(&images(7, 1), &images(7, 2)), signed);
    }

    #[test]
    fn a_hunk_that_fits_twice_or_nearly_fits_nowhere() {
        let signed = diff("a\nx\nb\n", "a\ny\nb\n");
        assert_eq!(applied(&signed, "a\nx\nb\na\nx\nb\n"), None);
        assert_eq!(applied(&signed, "a \nx\nb\n"), None);
        assert_eq!(applied(&diff("", "new\n"), "old\n"), None);
    }

    #[test]
    fn a_hidden_line_stands_for_one_line_that_begins_as_shown() {
        let (before, after) = ("a\npassword: one\n", "a\npassword: two\n");
        let secrets = std::slice::from_ref(&(12..15));
        let mut signed =
            hunks(SourceText { text: before, secrets }, SourceText { text: after, secrets }, 1);
        let written = serde_json::to_string(&signed).unwrap();
        assert!(written.contains("+password: ") && !written.contains("two"), "{written}");
        let known = KnownLines::of([before, after]);
        assert_eq!(apply(&signed, &lines(before), &known), Some(lines(after)));

        let other = KnownLines::of([before, "a\npassword: three\n"]);
        assert_eq!(apply(&signed, &lines(before), &other), None);
        let sha256 = Digest::of(b"password: two\n");
        signed[0].lines[2] = SourceLine::Hidden { start: "+# a comment ".to_owned(), sha256 };
        assert_eq!(apply(&signed, &lines(before), &KnownLines::of([before, after])), None);
    }
}
