//! Diagnostics for input files: a message, a location and a hint.

use std::fmt;

use countersign_core::document::ids::Pointer;
use serde::{Deserialize, Serialize};

/// An error in an input file. Line and column are 1-based, or 0 if they do not apply.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Problem {
    /// The file name. Empty if there is no file or it is clear from the context.
    pub file: String,
    /// Line.
    pub line: u32,
    /// Column, in characters.
    pub column: u32,
    /// The location of the value within its document.
    pub pointer: Pointer,
    /// What is wrong.
    pub message: String,
    /// How to fix it. May be empty.
    pub hint: String,
}

impl Problem {
    /// Creates a problem without a location.
    pub fn new(message: impl Into<String>) -> Self {
        let (file, hint, pointer) = (String::new(), String::new(), Pointer::default());
        Self { file, line: 0, column: 0, pointer, message: message.into(), hint }
    }

    /// Creates a problem for a line of a file, or for the whole file if `line` is 0.
    pub fn in_file(file: impl Into<String>, line: u32, message: impl Into<String>) -> Self {
        Self { file: file.into(), line, ..Self::new(message) }
    }

    /// Sets the line and column.
    #[must_use]
    pub fn at(mut self, line: u32, column: u32) -> Self {
        (self.line, self.column) = (line, column);
        self
    }

    /// Sets the JSON pointer.
    #[must_use]
    pub fn at_pointer(mut self, pointer: Pointer) -> Self {
        self.pointer = pointer;
        self
    }

    /// Sets the hint.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = hint.into();
        self
    }

    /// Formats the problem, followed by its hint in parentheses.
    pub fn to_string_with_hint(&self) -> String {
        if self.hint.is_empty() { self.to_string() } else { format!("{self} ({})", self.hint) }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.file.as_str(), self.line, self.column) {
            ("", _, _) => {}
            (file, 1.., 0) => write!(f, "{file}:{}: ", self.line)?,
            (file, _, _) => write!(f, "{file}: ")?,
        }
        if self.column > 0 {
            write!(f, "line {}, column {}: ", self.line, self.column)?;
        }
        if !self.pointer.as_str().is_empty() {
            write!(f, "{}: ", self.pointer)?;
        }
        f.write_str(&self.message)
    }
}
