//! Input text with source positions, and the report that collects its problems.

use std::borrow::Cow;
use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::read::{self, Document, ParseOutput};
use countersign_manifest::span::Node;
use countersign_manifest::text;
use countersign_project::config;
use serde_json::Value;

use super::{IntakeError, MAX_PROBLEMS};

/// Maximum number of dropped fields listed in a note.
const MAX_LISTED_FIELDS: usize = 6;

/// The problems and notes collected for an input.
#[derive(Default)]
pub(super) struct Report {
    problems: Vec<Problem>,
    /// How many of the problems are values that resolve only at deploy time.
    unpinned_count: usize,
    /// Whether any target has a default namespace.
    has_default_namespace: bool,
    /// Template names that look like secrets but are not.
    not_secret: BTreeSet<String>,
    /// Informational notes for the user.
    notes: Vec<String>,
    /// The server-managed fields that were dropped, and the number of objects affected.
    dropped_fields: (BTreeSet<String>, usize),
}

impl Report {
    pub(super) fn new(places: bool, not_secret: BTreeSet<String>) -> Self {
        Self { has_default_namespace: places, not_secret, ..Self::default() }
    }

    pub(super) fn add(&mut self, file: &str, problem: Problem) {
        if self.problems.len() < MAX_PROBLEMS {
            self.problems.push(Problem { file: file.to_owned(), ..problem });
        }
    }

    pub(super) fn note(&mut self, note: String) {
        self.notes.push(note);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.problems.is_empty()
    }

    /// Whether the problem limit has been reached.
    pub(super) fn is_full(&self) -> bool {
        self.problems.len() >= MAX_PROBLEMS
    }

    /// Returns the notes, or an error if there are problems.
    pub(super) fn finish(self) -> Result<Vec<String>, IntakeError> {
        let Self { problems, unpinned_count, mut notes, dropped_fields: (names, objects), .. } =
            self;
        if !problems.is_empty() {
            let floats = unpinned_count == problems.len();
            return Err(IntakeError { problems, floats });
        }
        if !names.is_empty() {
            let named: Vec<&str> =
                names.iter().take(MAX_LISTED_FIELDS).map(String::as_str).collect();
            let more = if names.len() > named.len() { " and more" } else { "" };
            let (named, of) = (named.join(", "), if objects == 1 { "object" } else { "objects" });
            notes.push(format!("dropped server-managed fields from {objects} {of}: {named}{more}"));
        }
        Ok(notes)
    }
}

/// Text to parse as YAML: a whole file or one fenced block.
pub(super) struct SourceText<'s> {
    /// Its index among the input's texts.
    pub(super) index: usize,
    /// Name of the file.
    pub(super) file: Cow<'s, str>,
    /// The text.
    pub(super) text: Cow<'s, str>,
    /// Line of the file on which it begins.
    pub(super) first_line: u32,
    /// The number of characters stripped from the start of each line; empty if none were.
    pub(super) indents: Vec<u32>,
}

impl<'s> SourceText<'s> {
    pub(super) fn from_file(file: &'s str, text: &'s str) -> Self {
        Self { index: 0, file: file.into(), text: text.into(), first_line: 1, indents: Vec::new() }
    }

    pub(super) fn parse(&self, limits: &config::Limits, dialect: Dialect) -> ParseOutput {
        let limits = countersign_manifest::Limits {
            max_bytes: limits.max_bytes,
            max_depth: limits.max_depth,
        };
        read::parse_as(&self.text, &limits, dialect)
    }

    /// Parses the text, and reports what is wrong with it.
    pub(super) fn documents(
        &self,
        limits: &config::Limits,
        dialect: Dialect,
        report: &mut Report,
    ) -> Vec<Document> {
        let reading = self.parse(limits, dialect);
        for problem in reading.problems {
            report.add(&self.file, self.map_to_file(problem));
        }
        reading.documents
    }

    /// Converts a line number in the text to a line number in the file.
    pub(super) fn file_line(&self, line: u32) -> u32 {
        line.saturating_add(self.first_line).saturating_sub(1)
    }

    /// Converts a problem's position in the text to its position in the file.
    pub(super) fn map_to_file(&self, mut problem: Problem) -> Problem {
        if problem.line > 0 {
            let index = usize::try_from(problem.line - 1).unwrap_or(usize::MAX);
            problem.column += self.indents.get(index).copied().unwrap_or_default();
            problem.line = self.file_line(problem.line);
        }
        problem
    }

    /// Creates a reporter for one document in this text.
    pub(super) fn reporter<'p>(
        &'p self,
        node: Node,
        report: &'p mut Report,
    ) -> DocumentReporter<'p> {
        DocumentReporter { page: self, node, report }
    }
}

/// Reports problems in one document, with their positions.
pub(super) struct DocumentReporter<'p> {
    page: &'p SourceText<'p>,
    node: Node,
    report: &'p mut Report,
}

impl DocumentReporter<'_> {
    /// Reports that the value at a pointer is wrong.
    pub(super) fn refuse(&mut self, at: &Pointer, message: impl Into<String>, hint: &str) {
        self.refuse_at(Node::value_at, at, message.into(), hint);
    }

    /// Reports a key that is not allowed.
    pub(super) fn refuse_member(&mut self, at: &Pointer, message: impl Into<String>, hint: &str) {
        self.refuse_at(Node::name_at, at, message.into(), hint);
    }

    fn refuse_at(
        &mut self,
        offset: fn(&Node, &Pointer) -> usize,
        at: &Pointer,
        message: String,
        hint: &str,
    ) {
        // Computing a position scans the text, so skip problems that would be dropped.
        if !self.is_full() {
            let (line, column) = text::position(&self.page.text, offset(&self.node, at));
            let problem = Problem::new(message).at(line, column).at_pointer(at.clone()).hint(hint);
            self.report.add(&self.page.file, self.page.map_to_file(problem));
        }
    }

    /// Returns a value as a text, or reports that it is none.
    pub(super) fn expect_text(&mut self, at: &Pointer, value: &Value) -> Option<String> {
        if !value.is_string() {
            self.expected(at, value, "a text");
        }
        value.as_str().map(str::to_owned)
    }

    /// Reports a type mismatch at a pointer.
    pub(super) fn expected(&mut self, at: &Pointer, found: &Value, expected: &str) {
        let hint = match (expected, found) {
            ("a text", Value::Bool(_) | Value::Number(_)) => "quote it",
            ("a text", _) => "write a text, or leave the member out",
            ("a list", _) => "begin each item with `- `",
            ("true or false", _) => "write it without quotes",
            _ => "write its members as `name: value`",
        };
        self.refuse(at, format!("{}, where {expected} is expected", describe_type(found)), hint);
    }

    /// Reports a value that resolves only at deploy time.
    pub(super) fn report_unpinned(&mut self, at: &Pointer, message: impl Into<String>, hint: &str) {
        if !self.is_full() {
            self.refuse_member(at, message, hint);
            self.report.unpinned_count += 1;
        }
    }

    pub(super) fn note(&mut self, note: String) {
        self.report.note(note);
    }

    /// Records the fields dropped from an object.
    pub(super) fn record_dropped_fields(&mut self, names: Vec<String>) {
        let (all, objects) = &mut self.report.dropped_fields;
        *objects += usize::from(!names.is_empty());
        all.extend(names);
    }

    /// Whether the problem limit has been reached.
    pub(super) fn is_full(&self) -> bool {
        self.report.is_full()
    }

    /// Whether any target has a default namespace.
    pub(super) fn has_default_namespace(&self) -> bool {
        self.report.has_default_namespace
    }

    /// Template names that look like secrets but are not.
    pub(super) fn not_secret(&self) -> BTreeSet<String> {
        self.report.not_secret.clone()
    }

    /// The position of a value, for reporting problems later.
    pub(super) fn position(&self, at: &Pointer) -> InputPosition {
        InputPosition {
            text_index: self.page.index,
            byte: self.node.value_at(at),
            pointer: at.clone(),
        }
    }
}

/// A position in the input. The line number is computed on demand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InputPosition {
    pub(super) text_index: usize,
    pub(super) byte: usize,
    pub(super) pointer: Pointer,
}

impl InputPosition {
    /// Creates a problem at this position and returns it with the file name.
    pub(super) fn problem<'p>(
        &self,
        pages: &'p [SourceText<'_>],
        message: impl Into<String>,
    ) -> (&'p str, Problem) {
        let problem = Problem::new(message).at_pointer(self.pointer.clone());
        let Some(page) = pages.get(self.text_index) else {
            return ("", problem);
        };
        let (line, column) = text::position(&page.text, self.byte);
        (&page.file, page.map_to_file(problem.at(line, column)))
    }

    /// Formats the position as `file, line n`.
    pub(super) fn describe(&self, pages: &[SourceText<'_>]) -> String {
        let (file, problem) = self.problem(pages, "");
        format!("{file}, line {}", problem.line)
    }
}

/// The pointer to `inner` of the value at `at`.
pub(super) fn below(at: &Pointer, inner: &Pointer) -> Pointer {
    inner.segments().fold(at.clone(), |at, segment| at.join(&segment))
}

/// Describes a value's type for messages.
pub(super) fn describe_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "nothing",
        Value::Bool(_) => "true or false",
        Value::Number(_) => "a number",
        Value::String(_) => "a text",
        Value::Array(_) => "a list",
        Value::Object(_) => "a map",
    }
}
