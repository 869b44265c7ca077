//! Applies a model's edits to the text of a file. An edit applies only where it fits in exactly one
//! way, and it never drops what it merely does not mention.

pub mod diff;
#[cfg(feature = "opentofu")]
pub mod hcl;
mod hunk;
pub mod lines;
pub mod loss;
pub mod yaml;
mod yaml_merge;

/// Why an edit was not applied. No message has text of the file, which may be secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EditError {
    /// It is not about this file.
    DoesNotFit(String),
    /// It is about this file, but can be read in more than one way.
    Unclear(String),
}

/// A file after an edit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edited {
    /// Its text.
    pub text: String,
    /// Whether the edit has something that the file has too, which shows that it is about this file.
    pub is_anchored: bool,
}

impl Edited {
    fn anchored(text: String) -> Self {
        Self { text, is_anchored: true }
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
