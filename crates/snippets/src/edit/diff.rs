//! Parses unified diffs, Codex's `*** Begin Patch` and `<<<<<<< SEARCH` blocks into hunks. Counts
//! in headers are ignored, because models get them wrong.

use countersign_change::proposal::ensure_complete;
use countersign_manifest::diagnostic::Problem;

use super::hunk::{Hunk, Line};
use super::{EditError, join_lines};
use crate::steps::Location;
use crate::steps::prose::only_path;

/// The changes of one file.
#[derive(Clone, Debug, Default)]
pub struct FileDiff {
    /// How many lines of the block come before it.
    pub offset: u32,
    /// The file.
    pub location: Location,
    /// Whether the file is new.
    pub creates: bool,
    /// Whether the file is deleted.
    pub deletes: bool,
    /// Its new path, if it is renamed.
    pub renamed: Option<String>,
    hunks: Vec<Hunk>,
}

impl FileDiff {
    /// A diff that replaces one text with another.
    pub fn replacing(old: &str, new: &str) -> Self {
        Self { hunks: vec![Hunk::replacing(old, new)], ..Self::default() }
    }

    /// The text after all hunks.
    ///
    /// # Errors
    /// A hunk fits nowhere, or in several places.
    pub fn apply(&self, text: &str) -> Result<String, EditError> {
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        let count = lines.len();
        for (number, hunk) in (1..).zip(self.hunks.iter().filter(|hunk| hunk.changes())) {
            let shift = lines.len().checked_signed_diff(count).unwrap_or_default();
            hunk.apply(&mut lines, shift, number)?;
        }
        let mut edited = join_lines(&lines);
        // A file keeps its lack of a final line feed, which a hash of its contents would show.
        if !text.is_empty()
            && !text.ends_with('\n')
            && text.lines().last() == lines.last().map(String::as_str)
        {
            edited.pop();
        }
        Ok(edited)
    }

    /// Refuses added lines that stand for other text.
    ///
    /// # Errors
    /// As [`ensure_complete`].
    pub fn ensure_complete(&self, line: u32, original: &str) -> Result<(), Problem> {
        let added = self.hunks.iter().flat_map(|hunk| &hunk.lines).filter_map(Line::added);
        ensure_complete(&added.collect::<Vec<_>>().join("\n"), line, original)
            .map_err(|problem| problem.at(line, 1))
    }
}

/// Whether a text begins with the header of a file's diff.
pub(crate) fn starts_with_header(text: &str) -> bool {
    let mut lines = text.lines().skip_while(|line| line.trim().is_empty());
    let (first, second) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    first.starts_with("diff -")
        || first.starts_with("*** Begin Patch")
        || (first.starts_with("--- ") && second.starts_with("+++ "))
}

pub(crate) fn is_search_marker(line: &str) -> bool {
    line.starts_with("<<<<<") && line.trim_start_matches('<').trim() == "SEARCH"
}

fn is_replace_marker(line: &str) -> bool {
    line.starts_with(">>>>>") && line.trim_end().ends_with("REPLACE")
}

/// The numbered lines that are in no search and replace block.
pub(crate) fn outside_replacements<'t>(lines: &[(u32, &'t str)]) -> Vec<(u32, &'t str)> {
    let (mut outside, mut is_inside) = (Vec::new(), false);
    for (number, line) in lines.iter().copied() {
        is_inside |= is_search_marker(line);
        if !is_inside {
            outside.push((number, line));
        }
        is_inside &= !is_replace_marker(line);
    }
    outside
}

/// The path of a header line; `None` for `/dev/null`.
fn header_path(text: &str) -> Option<String> {
    let path = text.split('\t').next().unwrap_or_default().trim().trim_matches('"');
    (path != "/dev/null")
        .then(|| path.strip_prefix("a/").or(path.strip_prefix("b/")).unwrap_or(path).to_owned())
}

/// Parses a diff. Hunks without a header belong to `location`.
pub(crate) fn parse(text: &str, location: &Location) -> Result<Vec<FileDiff>, Problem> {
    let mut files: Vec<FileDiff> = Vec::new();
    let mut lines = (0_u32..).zip(text.trim_end_matches('\n').lines()).peekable();
    while let Some((offset, line)) = lines.next() {
        let file = |named: Option<String>| FileDiff {
            offset,
            location: Location { named, ..location.clone() },
            ..FileDiff::default()
        };
        let starts = |all: &[&str]| all.iter().any(|start| line.starts_with(start));
        if let Some(old) = line.strip_prefix("--- ")
            && let Some((_, new)) = lines.next_if(|(_, next)| next.starts_with("+++ "))
        {
            let (old, new) = (header_path(old), header_path(new.get(4..).unwrap_or_default()));
            let (creates, deletes) = (old.is_none(), new.is_none());
            // `diff -u web.yaml.orig web.yaml` renames nothing: only Git's own header does.
            let renames = |last: &FileDiff| {
                last.hunks.is_empty() && last.renamed.is_some() && last.renamed == new
            };
            if !files.last().is_some_and(renames) {
                files.push(FileDiff { creates, deletes, ..file(new.or(old)) });
            }
        } else if let Some((verb, path)) =
            line.strip_prefix("*** ").and_then(|rest| rest.split_once(" File: "))
        {
            files.push(FileDiff {
                creates: verb == "Add",
                deletes: verb == "Delete",
                ..file(Some(path.trim().to_owned()))
            });
        } else if let Some(path) = line.strip_prefix("rename from ") {
            files.push(file(Some(path.to_owned())));
        } else if let (Some(path), Some(last)) = (
            line.strip_prefix("rename to ").or(line.strip_prefix("*** Move to: ")),
            files.last_mut(),
        ) {
            last.renamed = Some(path.trim().to_owned());
        } else if starts(&[
            "old mode",
            "new file mode 12",
            "new file mode 16",
            "new file mode 1007",
            "Binary files",
            "GIT binary",
            "copy from",
        ]) {
            let problem = Problem::new("this diff changes more than the text of a plain file")
                .at(offset + 1, 1);
            return Err(problem.hint("make that change by hand, then run `countersign plan`"));
        } else if let Some(path) = only_path(line).filter(|_| line.starts_with("# ")) {
            files.push(file(Some(path)));
        } else if !starts(&[
            "diff -",
            "index ",
            "new file mode",
            "deleted file mode",
            "similarity index",
            "*** ",
            "\\ No newline",
        ]) {
            if files.is_empty() {
                files.push(file(location.named.clone()));
            }
            if let Some(last) = files.last_mut() {
                add_line(&mut last.hunks, line);
            }
        }
    }
    files.retain(|file| {
        file.deletes || file.renamed.is_some() || file.hunks.iter().any(Hunk::changes)
    });
    match files.is_empty() {
        true => Err(Problem::new("this diff has no line with + or -")
            .at(1, 1)
            .hint("mark the lines that change")),
        false => Ok(files),
    }
}

fn add_line(hunks: &mut Vec<Hunk>, line: &str) {
    let is_gap = !line.starts_with(['+', '-'])
        && matches!(line.trim().trim_start_matches(['#', ' ']), "..." | "\u{2026}");
    if line.starts_with("@@") || is_gap {
        let start =
            line.strip_prefix("@@ -").and_then(|rest| rest.split([',', ' ']).next()?.parse().ok());
        return hunks.push(Hunk { start, lines: Vec::new() });
    }
    if hunks.is_empty() {
        hunks.push(Hunk::default());
    }
    let rest = line.get(1..).unwrap_or_default().to_owned();
    let line = match line.chars().next() {
        Some('+') => Line::Added(rest),
        Some('-') => Line::Removed(rest),
        Some(' ') => Line::Kept(rest),
        Some(_) | None => Line::Kept(line.to_owned()),
    };
    if let Some(hunk) = hunks.last_mut() {
        hunk.lines.push(line);
    }
}

/// Parses search and replace blocks. Each belongs to the last path on a line of its own.
pub(crate) fn parse_replacements(
    text: &str,
    location: &Location,
) -> Result<Vec<FileDiff>, Problem> {
    let (mut found, mut location) = (Vec::new(), location.clone());
    let mut lines = (0_u32..).zip(text.lines());
    while let Some((offset, line)) = lines.next() {
        if !is_search_marker(line) {
            location.named = only_path(line).or(location.named);
            continue;
        }
        let mut until = |is_end: fn(&str) -> bool| {
            let mut part = String::new();
            for (_, line) in lines.by_ref() {
                if is_end(line.trim_end()) {
                    return Ok(part);
                }
                part.extend([line, "\n"]);
            }
            let problem = Problem::new("this SEARCH block has no end").at(offset + 1, 1);
            Err(problem
                .hint("the answer may have been cut off; it needs `=======` and `>>>>>>> REPLACE`"))
        };
        let old = until(|line| line.len() >= 5 && line.bytes().all(|c| c == b'='))?;
        let new = until(is_replace_marker)?;
        found.push(FileDiff {
            offset,
            location: location.clone(),
            creates: old.is_empty(),
            ..FileDiff::replacing(&old, &new)
        });
    }
    Ok(found)
}
