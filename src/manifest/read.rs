//! Parses YAML and JSON into values with source positions, within size limits. Manifest files are
//! parsed as Kubernetes parses them, and Countersign's own input strictly; see [`Dialect`].
//!
//! One parser produces both values and positions, so validation, policy evaluation and editing
//! cannot interpret a file differently.

mod document;
mod map;
mod key;
mod scalar;

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;

use granit_parser::{Event, Options, Parser, ScalarStyle, Span, StructureStyle, Tag, options};
use serde_json::Value;

use self::map::{Key, MergeError, OpenMap};
use super::Limits;
use super::cloudformation_tags::{Dialect, called, function};
use super::diagnostic::Problem;
use super::limits::{depth, weight};
use super::span::{Node, NodeKind};
use super::text::{number, position};
use crate::document::ids::Pointer;
use crate::document::merge_conflict;

pub use self::scalar::beyond;

/// Parsing stops after this many problems.
const MOST_PROBLEMS: usize = 100;

/// The prefix of standard YAML tags, abbreviated as `!!`.
const OWN_TAGS: &str = "tag:yaml.org,2002:";

/// One parsed YAML document.
#[derive(Clone, Debug)]
pub struct Document {
    /// The parsed value.
    pub value: Value,
    /// Its byte range, including its `---`, comments and everything up to the next document.
    pub span: Range<usize>,
    /// The 1-based line on which its content starts.
    pub line: u32,
    /// The syntax tree.
    pub node: Node,
    /// Whether it contains anchors or aliases.
    pub aliased: bool,
    /// Bytes that its anchors and aliases expand to.
    pub expanded: usize,
    /// Number of comments in `span`.
    pub comments: u32,
    /// The first integer outside +-(2^53-1), which a plan cannot represent. This only matters if
    /// the document changes.
    pub beyond: Option<Problem>,
    /// The byte ranges of members that a later duplicate key or merge overrides.
    pub replaced: Vec<Range<usize>>,
}

/// The documents that could be parsed, and all problems found.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    /// The documents that were parsed completely.
    pub documents: Vec<Document>,
    /// If there are any problems, the documents must not be used.
    pub problems: Vec<Problem>,
}

impl Reading {
    /// Returns the documents if there were no problems.
    ///
    /// # Errors
    /// Every [`Problem`].
    pub fn complete(self) -> Result<Vec<Document>, Vec<Problem>> {
        if self.problems.is_empty() { Ok(self.documents) } else { Err(self.problems) }
    }
}

/// Parses every document of a file as Kubernetes does, skipping empty ones.
///
/// # Errors
/// Every [`Problem`] found. Parsing stops at the first syntax error.
pub fn documents(text: &str, limits: &Limits) -> Result<Vec<Document>, Vec<Problem>> {
    reading_as(text, limits, Dialect::Kubernetes).complete()
}

/// Parses as much as possible in [`Dialect::Strict`].
pub fn reading(text: &str, limits: &Limits) -> Reading {
    reading_as(text, limits, Dialect::Strict)
}

/// Finds the first duplicate key. Kubernetes uses the last value, but Kustomize rejects the file.
pub fn member_that_stands_twice(text: &str, limits: &Limits) -> Option<Problem> {
    let found = reading_as(text, limits, Dialect::Proposal).problems.into_iter();
    found.into_iter().find(|problem| problem.message == key::TWICE)
}

/// Parses as much as possible in the given dialect.
pub fn reading_as(text: &str, limits: &Limits, dialect: Dialect) -> Reading {
    let refused = |problem| Reading { documents: Vec::new(), problems: vec![problem] };
    if text.len() > limits.max_bytes {
        let message = format!("{} bytes, and at most {} are read", text.len(), limits.max_bytes);
        return refused(Problem::new(message));
    }
    if let Some(at) = text.find('\0') {
        let (line, column) = position(text, at);
        return refused(Problem::new("a NUL byte").at(line, column));
    }
    let mut reader = Reader::new(text, limits, dialect);
    let parser = Parser::new_from_str_with_options(text, parser_options(limits));
    for event in parser {
        match event {
            Ok((event, span)) => {
                if reader.take(event, span).is_none() {
                    break;
                }
            }
            Err(error) => {
                let mark = error.marker();
                reader.problems.push(match merge_conflict::line(text.as_bytes()) {
                    Some(line) => Problem::new(merge_conflict::MESSAGE)
                        .at(number(line), 1)
                        .hint(merge_conflict::HINT),
                    None => Problem::new(format!("not YAML: {}", error.info()))
                        .at(number(mark.line()), number(mark.col() + 1))
                        .hint("check the indentation, quotes and brackets here and above"),
                });
                break;
            }
        }
    }
    reader.finish()
}

fn parser_options(limits: &Limits) -> Options {
    let depth = limits.max_depth + 1;
    // Allow any number of consecutive comments.
    let comments = limits.max_bytes;
    options! {
        flow_nesting_limit: depth,
        block_nesting_limit: depth,
        max_buffered_comment_events: comments,
    }
}

/// A list or map that is being read.
struct Open {
    kind: OpenKind,
    start: usize,
    flow: bool,
    anchor: usize,
    /// The intrinsic function that this collection is the argument of.
    function: Option<&'static str>,
}

/// The value of an anchor.
#[derive(Clone)]
struct Anchored {
    value: Value,
    /// Its estimated size with aliases expanded.
    size: usize,
    depth: usize,
}

enum OpenKind {
    List(Vec<Value>, Vec<Node>),
    Map(OpenMap),
}

/// How a tag affects its value.
enum Tagged {
    /// No tag, or one without effect.
    Plain,
    /// A standard YAML tag.
    Own(String),
    /// A tag that Kubernetes does not know. A scalar is read as a string.
    Unknown,
    /// The value is the argument of this CloudFormation intrinsic function.
    Function(&'static str),
}

struct Reader<'t> {
    text: &'t str,
    limits: Limits,
    dialect: Dialect,
    stack: Vec<Open>,
    anchors: HashMap<usize, Anchored>,
    /// Bytes that anchors and aliases expanded to: in total, and before the current document.
    expanded: usize,
    settled: usize,
    found: Vec<Document>,
    root: Option<(Value, Node)>,
    start: usize,
    line: u32,
    comments: u32,
    aliased: bool,
    beyond: Option<Problem>,
    replaced: Vec<Range<usize>>,
    problems: Vec<Problem>,
}

impl<'t> Reader<'t> {
    fn new(text: &'t str, limits: &Limits, dialect: Dialect) -> Self {
        Self {
            text,
            limits: *limits,
            dialect,
            stack: Vec::new(),
            anchors: HashMap::new(),
            expanded: 0,
            settled: 0,
            found: Vec::new(),
            root: None,
            start: 0,
            line: 0,
            comments: 0,
            aliased: false,
            beyond: None,
            replaced: Vec::new(),
            problems: Vec::new(),
        }
    }

    /// Handles one parser event. Returns `None` to stop parsing.
    fn take(&mut self, event: Event<'_>, span: Span) -> Option<()> {
        let bytes = span.byte_range().unwrap_or(0..0);
        match event {
            Event::DocumentStart(explicit, _) => {
                let at = match explicit {
                    true => self.line_start(bytes.start),
                    false => self.behind_end_marker(bytes.start),
                };
                self.close_document(at);
                self.line = 0;
            }
            Event::Comment(..) => self.comments += 1,
            Event::Scalar(text, style, anchor, tag) => {
                self.begin(&span);
                let node = Node::new(bytes, NodeKind::Scalar(style));
                // Go programs write merge keys as `!!merge <<`.
                let merge =
                    |tag: &Tag| tag.suffix_in_namespace(OWN_TAGS).as_deref() == Some("merge");
                if anchor == 0 && tag.as_deref().is_none_or(merge) && self.expects_key() {
                    self.name(&text, style, node.span, &span);
                    return self.go_on();
                }
                if node.span.is_empty() && tag.is_none() {
                    self.colon_in_flow(&span);
                }
                let tagged = self.tagged(tag.as_deref(), &span);
                let (value, node) = match tagged {
                    // A scalar argument of a function is always a string.
                    Tagged::Function(name) => called(name, text.into_owned().into(), node),
                    Tagged::Plain => (self.scalar(text, style, &span), node),
                    Tagged::Own(tag) => (self.tagged_scalar(&tag, text, &span), node),
                    Tagged::Unknown => (Value::String(text.into_owned()), node),
                };
                self.place(value, node, anchor, &span)?;
            }
            Event::SequenceStart(style, anchor, tag) => {
                let list = OpenKind::List(Vec::new(), Vec::new());
                self.open(list, style, (anchor, tag.as_deref()), &span)?;
            }
            Event::MappingStart(style, anchor, tag) => {
                let map = OpenKind::Map(OpenMap::default());
                self.open(map, style, (anchor, tag.as_deref()), &span)?;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let open = self.stack.pop()?;
                let span_of = open.start..bytes.end.max(open.start);
                let flow = open.flow;
                let (value, kind) = match open.kind {
                    OpenKind::List(values, items) => {
                        (Value::Array(values), NodeKind::List { flow, items })
                    }
                    // `[fd00::]`
                    OpenKind::Map(OpenMap { lone: Some(text), .. }) => {
                        (text.into(), NodeKind::Scalar(ScalarStyle::Plain))
                    }
                    OpenKind::Map(map) => map.finish(flow, &mut self.replaced),
                };
                let node = Node::new(span_of, kind);
                let (value, node) = match open.function {
                    Some(function) => called(function, value, node),
                    None => (value, node),
                };
                self.place(value, node, open.anchor, &span)?;
            }
            Event::Alias(id) => {
                self.begin(&span);
                let value = self.repeated(id, &span)?;
                self.place(value, Node::new(bytes, NodeKind::Alias(id)), 0, &span)?;
            }
            Event::StreamStart
            | Event::StreamEnd
            | Event::DocumentEnd
            | Event::Anchor(..)
            | Event::UnresolvedAlias(_)
            | _ => {}
        }
        self.go_on()
    }

    /// `None` once there are too many problems.
    fn go_on(&self) -> Option<()> {
        (self.problems.len() < MOST_PROBLEMS).then_some(())
    }

    fn begin(&mut self, span: &Span) {
        if self.line == 0 {
            self.line = number(span.start.line());
        }
    }

    /// Expands an alias within the size and depth limits.
    fn repeated(&mut self, id: usize, span: &Span) -> Option<Value> {
        self.aliased = true;
        let hint = "write the value out";
        let Some(Anchored { size, depth, .. }) = self.anchors.get(&id) else {
            self.problem("an alias inside its own anchor", hint, span);
            return None;
        };
        let (size, depth) = (*size, *depth);
        self.expanded = self.expanded.saturating_add(size);
        if self.expanded > self.limits.max_bytes {
            self.problem("aliases expand beyond the size limit", hint, span);
            return None;
        }
        if self.stack.len() + depth > self.limits.max_depth {
            let most = self.limits.max_depth;
            self.problem(format!("aliases nest deeper than {most} levels"), hint, span);
            return None;
        }
        // Clone only after the size check.
        self.anchors.get(&id).map(|known| known.value.clone())
    }

    fn finish(mut self) -> Reading {
        self.close_document(self.text.len());
        if let Some(last) = self.found.last_mut() {
            last.span.end = self.text.len();
        }
        Reading { documents: self.found, problems: self.problems }
    }

    /// The pointer of the value that comes next.
    fn pointer(&self) -> Pointer {
        self.stack.iter().fold(Pointer::default(), |path, open| {
            let path = open.function.map_or(path.clone(), |function| path.join(function));
            match &open.kind {
                OpenKind::List(values, _) => path.join(&values.len().to_string()),
                OpenKind::Map(map) => map.name().map_or(path.clone(), |name| path.join(name)),
            }
        })
    }

    /// Whether the value that comes next belongs to a template.
    fn in_template(&self) -> bool {
        self.dialect.has_templates() && self.dialect.is_template(&self.pointer())
    }

    fn problem(&mut self, message: impl Into<String>, hint: &str, span: &Span) {
        let problem = self.placed(message, hint, span);
        self.problems.push(problem);
    }

    fn placed(&self, message: impl Into<String>, hint: &str, span: &Span) -> Problem {
        let at = (number(span.start.line()), number(span.start.col() + 1));
        Problem::new(message).at(at.0, at.1).within(self.pointer()).hint(hint)
    }

    fn tagged(&mut self, tag: Option<&Tag>, span: &Span) -> Tagged {
        let Some(tag) = tag else { return Tagged::Plain };
        let own = tag.suffix_in_namespace(OWN_TAGS).map(Cow::into_owned);
        if self.dialect == Dialect::Kubernetes {
            return own.map_or(Tagged::Unknown, Tagged::Own);
        }
        if tag.handle() == "!" && self.in_template() {
            if let Some(known) = function(tag.suffix()) {
                return Tagged::Function(known);
            }
            let shown: String = tag.suffix().chars().take(60).collect();
            let message = format!("`!{shown}` is not a CloudFormation function");
            self.problem(message, "write its long form, or a value", span);
            return Tagged::Plain;
        }
        if let Some(same @ ("str" | "seq" | "map")) = own.as_deref() {
            return Tagged::Own(same.to_owned());
        }
        let message = "a tag (`!...`), which readers treat differently";
        self.problem(message, "leave the tag out", span);
        Tagged::Plain
    }

    fn open(
        &mut self,
        kind: OpenKind,
        style: StructureStyle,
        (anchor, tag): (usize, Option<&Tag>),
        span: &Span,
    ) -> Option<()> {
        self.begin(span);
        let function = match self.tagged(tag, span) {
            Tagged::Function(function) => Some(function),
            Tagged::Plain | Tagged::Own(_) | Tagged::Unknown => None,
        };
        if self.stack.len() >= self.limits.max_depth {
            self.problem(format!("nested deeper than {} levels", self.limits.max_depth), "", span);
            return None;
        }
        if self.expects_key() {
            self.problem("a list or map as the name of a member", "names are texts", span);
            return None;
        }
        let start = span.byte_range().unwrap_or(0..0).start;
        let flow = style == StructureStyle::Flow;
        self.stack.push(Open { kind, start, flow, anchor, function });
        Some(())
    }

    fn expects_key(&self) -> bool {
        match self.stack.last() {
            Some(Open { kind: OpenKind::Map(map), .. }) => map.expects_key(),
            Some(_) | None => false,
        }
    }

    /// Adds a finished value as a key, a map value, a list item or the document root.
    fn place(&mut self, value: Value, mut node: Node, anchor: usize, span: &Span) -> Option<()> {
        node.anchor = anchor;
        if anchor > 0 {
            // Anchors count too: each stores a copy, and nested anchors copy the same data again.
            let left = self.limits.max_bytes.saturating_sub(self.expanded);
            let Some(size) = weight(&value, left) else {
                let hint = "leave out the anchors around it";
                self.problem("anchors and aliases expand beyond the size limit", hint, span);
                return None;
            };
            self.expanded += size;
            let (depth, value) = (depth(&value), value.clone());
            self.anchors.insert(anchor, Anchored { value, size, depth });
            self.aliased = true;
        }
        if self.expects_key() {
            self.value_as_name(value, node.span, span);
            return Some(());
        }
        match self.stack.last_mut() {
            None => self.root = Some((value, node)),
            Some(Open { kind: OpenKind::List(values, items), .. }) => {
                values.push(value);
                items.push(node);
            }
            Some(Open { kind: OpenKind::Map(map), .. }) => {
                if let Err(error) = map.value(value, node) {
                    self.unmerged(&error, span);
                }
            }
        }
        Some(())
    }

    fn unmerged(&mut self, error: &MergeError, span: &Span) {
        match error {
            MergeError::NoMap => {
                self.problem("`<<` with what is no map", "give it `*name` of a map", span);
            }
            MergeError::Above(_) if self.dialect == Dialect::Kubernetes => {}
            MergeError::Above(name) => {
                let name: String = name.chars().take(60).collect();
                let message = format!("`<<` merges the key `{name}`, which is already set above");
                let hint = "put `<<` first: parsers disagree on which value wins";
                self.problem(message, hint, span);
            }
        }
    }
}
