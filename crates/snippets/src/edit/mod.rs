//! Applies a model's edits to the text of a file. A diff applies where it fits in exactly one way.
//! A snippet can mean several things, so it yields each of its [`Reading`]s.

mod compare;
mod compare_lists;
pub mod diff;
#[cfg(feature = "opentofu")]
pub mod hcl;
#[cfg(feature = "opentofu")]
mod hcl_text;
mod hunk;
pub mod lines;
pub mod loss;
mod marks;
mod node;
mod place;
mod readings;
mod shortened_text;
pub mod struck_lines;
mod versions;
pub mod yaml;
mod yaml_tree;

pub use self::readings::{Reading, Standing};

/// Why an edit was not applied. No message has text of the file, which may be secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EditError {
    /// It is not about this file.
    DoesNotFit(String),
    /// It is about this file, but has no result that could be offered.
    Unclear(String),
    /// It fits at several places of this file.
    Ambiguous(String),
}

/// What a snippet can mean for a file.
#[derive(Clone, Debug)]
pub struct Fit {
    /// At least one reading, each with another result. The most cautious comes first.
    pub readings: Vec<Reading>,
    /// Whether the snippet has something that the file has too, which shows that it is about this file.
    pub is_anchored: bool,
}

impl Fit {
    /// What the snippet shows of a file, if it can be read as showing the file as it is.
    pub fn shown_unchanged(&self, file: &str) -> &[String] {
        let is_unchanged = |reading: &&Reading| reading.text.trim_end() == file.trim_end();
        self.readings.iter().find(is_unchanged).map_or(&[], |reading| &reading.shown)
    }
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start_matches([' ', '\t']).len()
}

/// Moves a line right or left by the distance between two columns.
fn reindent(line: &str, from: usize, to: usize) -> String {
    match line.trim().is_empty() {
        true => String::new(),
        false if to >= from => format!("{}{line}", " ".repeat(to - from)),
        false => line.get((from - to).min(indent(line))..).unwrap_or_default().to_owned(),
    }
}

fn join_lines(lines: &[String]) -> String {
    lines.iter().map(|line| format!("{line}\n")).collect()
}

/// Where the line of a byte offset begins.
fn line_start(text: &str, offset: usize) -> usize {
    text.get(..offset).and_then(|before| before.rfind('\n')).map_or(0, |at| at + 1)
}

/// The column of a snippet's outermost lines. Comments do not count.
fn margin(snippet: &str) -> usize {
    let is_content = |line: &&str| !line.trim().is_empty() && !line.trim_start().starts_with('#');
    snippet.lines().filter(is_content).map(indent).min().unwrap_or_default()
}
