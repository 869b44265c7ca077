//! Reads a block that only repeats lines of a file. It may show where a change goes, or what is to
//! be deleted, or what the next block replaces.

use countersign_change::proposal::{ensure_complete, shortened_lines};
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::Snippet;
use countersign_snippets::edit::diff::FileDiff;
use countersign_snippets::edit::{EditError, Fit, Reading, Standing, yaml};
use serde_json::Value;

use super::Resolver;
use super::candidates::Candidate;
use super::snippets::Syntax;

/// A block whose lines are in a file as they are, in one place.
pub(super) struct Quote {
    pub(super) path: String,
    text: String,
    line: u32,
    /// Whether the block has a mark such as `# ...` above or below these lines.
    is_shortened: bool,
    /// What else it can mean, as a part of that file.
    readings: Vec<Reading>,
}

/// The text of a file with other lines in place of quoted ones, if it is still well-formed.
fn replace(path: &str, file: &str, quoted: &str, new: &str) -> Option<String> {
    let text = FileDiff::replacing(quoted, new).apply(file).ok()?;
    let Some(before) = yaml::parse_file(file).filter(|_| Syntax::of(path) == Syntax::Yaml) else {
        return Some(text);
    };
    let are_objects = |documents: &[Value]| documents.iter().all(yaml::has_identity);
    yaml::parse_edited(file, &text)
        .filter(|after| are_objects(after) || !are_objects(&before))
        .map(|_| text)
}

/// Whether a file has these lines exactly once, at any indentation.
pub(super) fn is_quoted(file: &str, block: &str) -> bool {
    FileDiff::replacing(block, "").apply(file).is_ok()
}

/// A block without the marks above its first line and below its last. They only say that the file
/// goes on.
pub(super) fn without_outer_marks(block: &str, file: &str) -> String {
    let marks = shortened_lines(block, file);
    let lines: Vec<&str> = block.lines().collect();
    let is_outer_mark = |index: usize, line: &str| {
        marks.contains(&index) && line.trim_start().starts_with(['#', '.', '/'])
    };
    let is_content =
        |(index, line): (usize, &&str)| !line.trim().is_empty() && !is_outer_mark(index, line);
    let first = lines.iter().enumerate().position(is_content);
    let last = lines.iter().enumerate().rposition(is_content);
    match first.zip(last).and_then(|(first, last)| lines.get(first..=last)) {
        Some(inner) if !marks.is_empty() => inner.join("\n") + "\n",
        _ => block.to_owned(),
    }
}

impl Resolver<'_, '_, '_> {
    /// Keeps a quote until the next step tells what it is for.
    pub(super) fn hold_quote(&mut self, candidate: Candidate, block: &str) {
        let Candidate { path, readings, current, .. } = candidate;
        let text = without_outer_marks(block, &current);
        let is_shortened = text != block;
        self.quote = Some(Quote { path, text, line: self.line, is_shortened, readings });
    }

    /// What a block can mean for a file, of which earlier blocks may have shown the old version.
    pub(super) fn read_as_later_block(
        &self,
        snippet: &Snippet,
        path: &str,
        file: &str,
    ) -> Result<Fit, EditError> {
        let mut snippet = snippet.clone();
        for (_, earlier) in self.old_versions.iter().filter(|(own, _)| own == path) {
            if let Ok(fit) = super::snippets::read(earlier, path, file) {
                snippet.wording.shown_earlier.extend(fit.shown_unchanged(file).iter().cloned());
            }
        }
        super::snippets::read(&snippet, path, file)
    }

    /// Forgets a quote whose lines a diff changes: it only shows how things are.
    pub(super) fn drop_quote_before(&mut self, diff: &FileDiff) {
        self.quote.take_if(|quote| {
            let edited = diff.apply(&self.files.read(&quote.path).unwrap_or_default());
            edited.is_ok_and(|edited| !is_quoted(&edited, &quote.text))
        });
    }

    /// Reads a quote that no block replaces.
    pub(super) fn settle_quote(&mut self) -> Result<(), WorkflowError> {
        let Some(Quote { path, text, line, readings: as_part, .. }) = self.quote.take() else {
            return Ok(());
        };
        let current = self.files.read(&path).unwrap_or_default();
        let mut readings = vec![Reading::new("keep", Standing::Likely, current.clone())];
        // A file is quoted to show it. Deleting it takes a command or a diff.
        let is_whole_file = current.trim() == text.trim();
        if let Some(rest) = replace(&path, &current, &text, "").filter(|_| !is_whole_file) {
            let removed = vec!["the lines of the block".to_owned()];
            readings.push(Reading { removed, ..Reading::new("delete", Standing::Possible, rest) });
        }
        as_part.into_iter().for_each(|reading| reading.add_to(&mut readings));
        let next = std::mem::replace(&mut self.line, line);
        self.apply_one_of(vec![Candidate { path, current, readings, is_anchored: true }])?;
        self.line = next;
        Ok(())
    }

    /// Reads a block that follows a quote. Returns whether it is about the same file.
    pub(super) fn add_after_quote(&mut self, snippet: &Snippet) -> Result<bool, WorkflowError> {
        let Some(quote) = &self.quote else { return Ok(false) };
        let (path, location) = (quote.path.clone(), &snippet.location);
        let mut named = location.named.iter().chain(location.mentioned.iter().take(1).flatten());
        let current = self.files.read(&path).unwrap_or_default();
        if named.any(|typed| !self.existing_files(typed).contains(&path))
            || !super::snippets::suits(snippet, &path)
        {
            return Ok(false);
        }
        let text = if quote.is_shortened {
            without_outer_marks(&snippet.text, &current)
        } else {
            snippet.text.clone()
        };
        let is_complete = ensure_complete(&text, self.line, &current).is_ok();
        let replaced = replace(&path, &current, &quote.text, &text).filter(|_| is_complete);
        let Some(replaced) = replaced else { return Ok(false) };
        let as_part =
            |file: &str| super::snippets::read(snippet, &path, file).map(|fit| fit.readings);
        let as_part_now = as_part(&current).unwrap_or_default();

        let drops_settings =
            settings(&quote.text).iter().any(|line| !settings(&text).contains(line));
        let may_be_addition = snippet.wording.speaks_of_adding() && drops_settings;
        let is_new_version = (is_new_version(&quote.text, &text)
            || only_drops_lines(&quote.text, &text))
            && !may_be_addition;
        let removed = vec![format!("the lines of the block at line {}", quote.line)];
        let mut readings = vec![Reading {
            removed: removed.clone(),
            ..Reading::new("replace", Standing::Likely, replaced)
        }];
        if !is_new_version {
            let both = format!("{}{text}", quote.text);
            let added = replace(&path, &current, &quote.text, &both);
            let rest = replace(&path, &current, &quote.text, "");
            let moved = rest.and_then(|rest| as_part(&rest).ok()?.into_iter().next());
            let agrees =
                as_part_now.first().zip(readings.first()).is_some_and(|(a, b)| a.text == b.text);
            let standing = if agrees { Standing::Remote } else { Standing::Possible };
            for reading in as_part_now {
                Reading { standing: reading.standing.max(standing), ..reading }
                    .add_to(&mut readings);
            }
            let others = added.map(|text| Reading::new("add", standing, text)).into_iter();
            let moved = moved.map(|reading| Reading { name: "move", standing, removed, ..reading });
            others.chain(moved).for_each(|reading| reading.add_to(&mut readings));
        }
        // The quote was the last block, and this one has dealt with it.
        self.quote = None;
        self.old_versions.pop();
        self.apply_one_of(vec![Candidate { path, current, readings, is_anchored: true }])?;
        Ok(true)
    }
}

/// Whether a block has an entry of the quote, and repeats one of its values or all of its keys. A
/// further port or probe can repeat a value too, but it is another entry.
fn is_new_version(quote: &str, block: &str) -> bool {
    let keys = |text: &str| -> Vec<String> {
        text.lines().map(key).filter(|key| !key.is_empty()).map(str::to_owned).collect()
    };
    let has_items = block.lines().any(|line| line.trim().starts_with("- ") || line.ends_with('{'));
    let has_same_keys = !has_items && keys(quote) == keys(block);
    let (old_entries, old_settings) = (entries(quote), settings(quote));
    entries(block).iter().any(|entry| old_entries.contains(entry))
        && (has_same_keys || settings(block).iter().any(|line| old_settings.contains(line)))
}

/// Whether a block is the quote without a few of its lines. As a further item it would add nothing.
fn only_drops_lines(quote: &str, block: &str) -> bool {
    let [old, new] = [quote, block].map(|text| text.lines().map(str::trim).collect::<Vec<_>>());
    let mut rest = old.iter();
    old.first() == new.first()
        && new.len() * 2 > old.len()
        && new.iter().all(|line| rest.any(|own| own == line))
}

fn key(line: &str) -> &str {
    line.split([':', '=']).next().unwrap_or_default().trim()
}

/// What identifies each outermost entry of a block: its key, its name, or else all of its lines.
fn entries(block: &str) -> Vec<String> {
    let is_content =
        |line: &&str| !line.trim().is_empty() && !line.trim().starts_with(['#', '}', ']']);
    let lines: Vec<&str> = block.lines().filter(is_content).collect();
    let indent = |line: &str| line.len() - line.trim_start().len();
    let margin = lines.iter().map(|line| indent(line)).min().unwrap_or_default();
    let identity = |entry: &[&str]| {
        let entry: Vec<&str> = entry.iter().map(|line| line.trim()).collect();
        let head = entry.first().copied().unwrap_or_default();
        // In HCL, a block without labels can be repeated like an item.
        let is_item = head.starts_with("- ") || (head.ends_with('{') && !head.contains(['"', '=']));
        if !is_item {
            key(head).to_owned()
        } else if head.starts_with("- name:") {
            head.to_owned()
        } else {
            entry.join("\n")
        }
    };
    lines.chunk_by(|_, next| indent(next) > margin).map(identity).collect()
}

/// The lines that have a value, and do not merely open or close something.
fn settings(text: &str) -> Vec<&str> {
    let lines = text.lines().map(str::trim);
    lines
        .filter(|line| {
            line.contains(char::is_alphanumeric) && !line.ends_with([':', '{', '[', '|'])
        })
        .collect()
}
