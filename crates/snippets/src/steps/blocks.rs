//! Walks through the fenced blocks of an answer and the text between them. Each block and each
//! command in a sentence becomes a step, or is listed as ignored.

use countersign_change::proposal::fenced_block::{Block, Blocks};
use countersign_change::proposal::undo_typography;
use countersign_manifest::diagnostic::Problem;

use super::described::without_introduction;
use super::wording::{self, Doubt, Wording};
use super::{Change, Hedge, Location, MAX_STEPS, Reader, Snippet, prose, script};
use crate::edit::diff;

const SHELLS: [&str; 14] = [
    "bash",
    "cmd",
    "console",
    "fish",
    "kubectl",
    "powershell",
    "pwsh",
    "sh",
    "sh-session",
    "shell",
    "shell-session",
    "shellscript",
    "terminal",
    "zsh",
];
/// An answer quotes these to explain its change.
const PROGRAMMING_LANGUAGES: [&str; 12] = [
    "csharp",
    "dockerfile",
    "go",
    "java",
    "javascript",
    "js",
    "promql",
    "py",
    "python",
    "ruby",
    "ts",
    "typescript",
];
/// The languages of fences that say nothing about their text.
const UNTYPED: [&str; 7] = ["", "log", "none", "output", "plaintext", "text", "txt"];

/// A block in doubt, to which the next ones may belong.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Aside {
    /// A rollback can have any number of steps, up to the next heading.
    Fallback,
    /// An alternative goes on where the text says so.
    Other,
}

/// Whether a block is a diff, whatever its fence says. No line of YAML begins with a plus sign.
fn is_diff(language: &str, text: &str) -> bool {
    let may_be_mislabelled = language.is_empty() || matches!(language, "yaml" | "yml" | "hcl");
    // The borders of a table do, in a program's output.
    let is_marked =
        |line: &str| (line.starts_with('+') && !line.starts_with("+-")) || line.starts_with("@@ ");
    matches!(language, "diff" | "patch" | "udiff")
        || diff::starts_with_header(text)
        || (may_be_mislabelled && text.lines().any(is_marked) && !script::has_commands(text))
}

/// The text of some lines. Spaces at their ends would hide where a paragraph ends.
fn join(lines: &[(u32, &str)]) -> String {
    lines.iter().flat_map(|(_, line)| [line.trim_end(), "\n"]).collect()
}

impl Reader {
    /// Reads the blocks that are `wanted`, and the commands in sentences.
    pub(super) fn read_blocks(&mut self, blocks: &Blocks<'_>, wanted: fn(&Block<'_>) -> bool) {
        let text_between = |from: u32, to: u32| -> Vec<(u32, &str)> {
            blocks
                .around
                .iter()
                .copied()
                .filter(|(number, _)| (from..to).contains(number))
                .collect()
        };
        let sparing = wording::sparing_clauses(&join(&blocks.around));
        let (mut earlier, mut previous) = (Vec::new(), 0);
        let mut folders = Vec::new();
        for (index, block) in blocks.blocks.iter().enumerate().take(MAX_STEPS + 1) {
            let lines = text_between(previous, block.line);
            previous = block.line;
            let (remarks, introduction) = lines.split_at(without_introduction(&lines).len());
            self.read_described_edits(remarks, &earlier);
            self.read_sentences(&lines, true);
            let lead = join(&lines);
            let mut location = prose::locate(block.fence.info, &lead, &earlier, &sparing);
            // A folder holds for the following blocks too, until another is named.
            if !location.folders.is_empty() {
                folders.clone_from(&location.folders);
            }
            location.folders.clone_from(&folders);
            earlier.extend(
                location.mentioned.iter().take(2).flatten().chain(&location.named).cloned(),
            );
            let next = blocks.blocks.get(index + 1).map(|next| next.line);
            let after = join(&text_between(block.line, next.unwrap_or(u32::MAX)));
            // The last paragraph before the next block is about that one.
            let after = match next {
                Some(_) => after.trim_end().rsplit_once("\n\n").map_or("", |(own, _)| own),
                None => &after,
            };
            if wanted(block) {
                self.read_block_after(&lead, block, after, location);
                // Commands that only deliver or check cannot be the edit that leads into them.
                if self.follows_commands && self.hedge.is_none() {
                    self.read_described_edits(introduction, &earlier);
                }
            }
        }
        let rest = text_between(previous, u32::MAX);
        self.read_described_edits(&rest, &earlier);
        self.read_sentences(&rest, !blocks.blocks.is_empty());
        if blocks.blocks.len() > MAX_STEPS {
            self.problems.push(
                Problem::new(format!("it has more than {MAX_STEPS} blocks")).hint("split it"),
            );
        }
    }

    /// The hedge of what starts at a line. The first step is what was asked for, even a rollback.
    pub(super) fn hedge_for(&self, line: u32, doubt: Option<Doubt>) -> Option<Hedge> {
        let own = doubt.filter(|doubt| *doubt == Doubt::Warning || self.has_step());
        match (own, &self.section) {
            (None | Some(Doubt::Condition), Some(section)) => Some(section.hedge),
            (own, _) => own.map(|doubt| Hedge { line, doubt }),
        }
    }

    /// Whether there is a step so far. A sentence may turn out to be none.
    fn has_step(&self) -> bool {
        self.answer.steps.iter().any(
            |step| !matches!(&step.change, Change::Described(edit) if edit.replacement.is_none()),
        )
    }

    /// Reads a block with the doubt that the text before it raises, or that it inherits.
    fn read_block_after(&mut self, lead: &str, block: &Block<'_>, after: &str, location: Location) {
        let inherited = self
            .aside
            .take()
            .filter(|aside| *aside == Aside::Fallback || wording::continues_previous_step(lead));
        let sequel = inherited.map(|_| Hedge { line: block.line, doubt: Doubt::Sequel });
        let hedge = self.hedge_for(block.line, Doubt::raised_by(lead)).or(sequel);
        let count_writes = |reader: &Self| {
            reader.answer.steps.len()
                + reader.answer.ignored.iter().filter(|one| one.writes).count()
        };
        let writes_before = count_writes(self);
        self.hedge = hedge;
        self.read_block(block, lead, after, location);

        let own = if wording::offers_fallback(lead) { Aside::Fallback } else { Aside::Other };
        let begins_aside = hedge.is_some() && count_writes(self) > writes_before;
        self.aside = inherited.or(begins_aside.then_some(own));
    }

    fn read_block(&mut self, block: &Block<'_>, lead: &str, after: &str, location: Location) {
        let (text, line) = (block.contents(), block.line.saturating_add(1));
        let language =
            block.fence.info.split([' ', ':', '{']).next().unwrap_or_default().to_ascii_lowercase();
        let is_untyped = UNTYPED.contains(&language.as_str());
        let mut near = location.mentioned.iter().take(2).flatten().chain(&location.named);
        let is_file = text.starts_with("#!") && near.any(|path| path.ends_with(".sh"));
        let is_commands = (SHELLS.contains(&language.as_str()) && !is_file)
            || (is_untyped && script::has_commands(&text));
        let is_unnamed =
            location.named.is_none() && location.mentioned.first().is_none_or(Vec::is_empty);
        let follows_commands = std::mem::take(&mut self.follows_commands);
        if is_unnamed && !is_commands && wording::announces_result(lead) {
            if follows_commands && wording::only_announces_result(lead) {
                return self.ignore(
                    line,
                    "this block",
                    "it shows the output of the commands above",
                );
            }
            self.hedge = self.hedge.or(self.hedge_for(block.line, Some(Doubt::Result)));
        }

        if !block.closed {
            let problem = Problem::new("this fence is opened and never closed").at(block.line, 1);
            self.problems.push(
                problem.hint("the answer may have been cut off; if it is whole, close the fence"),
            );
        } else if text.lines().any(diff::is_search_marker) {
            self.add_diffs(diff::parse_replacements(&text, &location), line);
        } else if is_diff(&language, &text) {
            self.add_diffs(diff::parse(&text, &location), line);
        } else if is_commands {
            let count = self.answer.steps.len();
            self.read_script(&text, line);
            self.follows_commands = self.answer.steps.len() == count;
        } else if is_unnamed && PROGRAMMING_LANGUAGES.contains(&language.as_str()) {
            self.ignore(line, "this block", "it shows the code of a program, and names no file");
        } else if !self.read_clanker(&text, line) {
            let language = if is_untyped { String::new() } else { language };
            let snippet = Snippet { language, text, location, wording: Wording::default() };
            self.add_snippets(snippet, line, lead, after);
        }
    }

    /// Adds a step for each file that a block has.
    fn add_snippets(&mut self, mut block: Snippet, line: u32, lead: &str, after: &str) {
        let is_yaml = matches!(block.language.as_str(), "yaml" | "yml" | "json");
        if let Some((text, undone)) = undo_typography(&block.text).filter(|_| is_yaml) {
            undone.into_iter().for_each(|what| self.note(line, what));
            block.text = text;
        }
        for (offset, named, text) in prose::split_files(&block.text) {
            let named = named.or_else(|| block.location.named.clone());
            let comments = text.lines().filter_map(|line| line.split_once("# "));
            let remarks: String = comments.flat_map(|(_, comment)| [comment, "\n\n"]).collect();
            let snippet = Snippet {
                language: block.language.clone(),
                location: Location { named, ..block.location.clone() },
                wording: Wording::new(lead, &(remarks + after)),
                text,
            };
            self.add_step(line.saturating_add(offset), Change::Snippet(snippet));
        }
    }
}
