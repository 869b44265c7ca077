//! Reads an HCL snippet against a file. A block at the top stands for the block with the same type
//! and labels. Attributes and nested blocks stand for a part of the block that they fit.

use std::ops::Range;

use hcl_edit::Span;
use hcl_edit::expr::Expression;
use hcl_edit::structure::{Block, Body, Structure};
use serde_json::{Value, json};

use super::hcl_text::HclFile;
use super::marks::Marked;
use super::node::{Node, Overlap, Shape};
use super::place::{self, Admission, Place};
use super::{EditError, Fit, indent, line_start, lines, margin};
use crate::Wording;

/// The parser recurses.
const MAX_BRACKETS: usize = 32;

/// Blocks that belong at the top of a file. A snippet with others is the inside of a block.
const TOP_LEVEL: [&str; 13] = [
    "check",
    "data",
    "ephemeral",
    "import",
    "locals",
    "module",
    "moved",
    "output",
    "provider",
    "removed",
    "resource",
    "terraform",
    "variable",
];

/// Nested blocks of which the language allows only one. Providers decide that for all others.
const SINGLE: [&str; 6] =
    ["cloud", "connection", "content", "lifecycle", "required_providers", "timeouts"];

pub(super) fn parse(text: &str) -> Option<Body> {
    let depths = text.chars().scan(0_usize, |depth, letter| {
        *depth = (*depth + usize::from("{[(".contains(letter)))
            .saturating_sub(usize::from("}])".contains(letter)));
        Some(*depth)
    });
    (depths.max().unwrap_or_default() <= MAX_BRACKETS).then(|| text.parse().ok()).flatten()
}

/// The type and labels of a block, and what else tells blocks of one type apart.
fn identity(block: &Block) -> String {
    let labels = block.labels.iter().map(|label| label.as_str().to_owned());
    let members = ["alias", "from", "to"]
        .into_iter()
        .filter(|_| matches!(block.ident.as_str(), "provider" | "moved" | "removed" | "import"));
    let members = members.filter_map(|name| {
        Some(block.body.get_attribute(name)?.value.to_string().trim().to_owned())
    });
    std::iter::once(block.ident.as_str().to_owned())
        .chain(labels)
        .chain(members)
        .collect::<Vec<_>>()
        .join(".")
}

/// What a snippet can mean for a file.
///
/// # Errors
/// [`EditError`].
pub fn read(file: &str, snippet: &str, wording: &Wording) -> Result<Fit, EditError> {
    let marked = Marked::new(snippet, file);
    let (Some(old), Some(new)) = (parse(file), parse(&marked.text)) else {
        return lines::read(file, snippet, wording);
    };
    let root = TreeBuilder { source: file, marks: &[] }.root(&old);
    let mut part = TreeBuilder { source: &marked.text, marks: &marked.offsets }.root(&new);
    part.column = margin(&marked.text);
    let format = HclFile { text: file, snippet: &marked.text, root: &root };

    let is_top_block = |block: &Block| TOP_LEVEL.contains(&block.ident.as_str());
    let has_settings = old.attributes().next().is_some() || old.is_empty();
    let top = Place::new(&root, &part);
    let mut places = Vec::new();
    if !new.blocks().any(is_top_block) && (top.overlap.is_empty() || part.column > 0) {
        places = find_places(&root, &part, wording);
    }
    if new.blocks().any(is_top_block) || (has_settings && (part.column == 0 || places.is_empty())) {
        places.push(top);
    }
    place::read_at(&places, &part, &[&root], &format, wording)
}

/// The places of a snippet that is the inside of a block.
fn find_places<'n>(root: &'n Node, part: &Node, wording: &Wording) -> Vec<Place<'n>> {
    let is_named = |block: &&Node| {
        let address = block.key.trim_start_matches("resource.");
        address.contains('.') && wording.names(address)
    };
    let named: Vec<&Node> = root.children.iter().filter(is_named).collect();
    // Another block is a rival of the named one only if it has values of the snippet.
    let is_candidate = |block: &&Node| {
        let has_values = |node: &&Node| Overlap::between(node, part).values > 0;
        named.is_empty() || is_named(block) || block.descendants().iter().any(has_values)
    };
    let nodes = root.children.iter().filter(is_candidate).flat_map(Node::descendants).collect();
    let admit = |node: &Node| {
        if named.iter().any(|block| block.is(node)) {
            Admission::Expected
        } else {
            Admission::Unknown
        }
    };
    let mut places = place::find(nodes, part, &admit);
    for block in named {
        let within = block.descendants();
        if !places.iter().any(|place| within.iter().any(|node| node.is(place.node))) {
            places.push(Place::new(block, part));
        }
    }
    places
}

struct TreeBuilder<'t> {
    source: &'t str,
    marks: &'t [usize],
}

fn span_of(item: &impl Span) -> Range<usize> {
    item.span().unwrap_or_default()
}

impl TreeBuilder<'_> {
    fn root(&self, body: &Body) -> Node {
        let mut root = self.body(body, 0..self.source.len(), true);
        root.set_paths(String::new());
        root
    }

    fn body(&self, body: &Body, span: Range<usize>, is_root: bool) -> Node {
        let mut members: Vec<Node> = Vec::new();
        for structure in body {
            match structure {
                Structure::Attribute(attribute) => {
                    let key = attribute.key.as_str().to_owned();
                    let value = self.expression(&attribute.value);
                    let entry = span_of(&attribute.key).start..value.span.end;
                    members.push(Node { key, entry, ..value });
                }
                Structure::Block(block) => {
                    let (key, node) =
                        (identity(block), self.body(&block.body, span_of(block), false));
                    let is_top = is_root && TOP_LEVEL.contains(&block.ident.as_str());
                    if is_top || block.is_labeled() || SINGLE.contains(&key.as_str()) {
                        members.push(Node { key, ..node });
                    } else if let Some(blocks) = members.iter_mut().find(|own| own.key == key) {
                        blocks.children.push(node);
                    } else {
                        let children = vec![node];
                        members.push(Node {
                            key,
                            shape: Shape::Blocks,
                            children,
                            ..Node::default()
                        });
                    }
                }
            }
        }
        let is_marked = self.has_mark(&span, &members);
        for blocks in members.iter_mut().filter(|member| member.shape == Shape::Blocks) {
            blocks.value = blocks.children.iter().map(|block| block.value.clone()).collect();
            blocks.is_marked = is_marked;
        }
        self.collection(Shape::Map, span, members)
    }

    fn expression(&self, expression: &Expression) -> Node {
        let span = span_of(expression);
        if let Expression::Object(object) = expression {
            let members = object.iter().map(|(key, value)| {
                let (name, value) = (span_of(key), self.expression(value.expr()));
                let key = self.text(&name).trim_matches('"').to_owned();
                Node { key, entry: name.start..value.span.end, ..value }
            });
            return self.collection(Shape::Map, span, members.collect());
        }
        if let Expression::Array(items) = expression {
            let items = items.iter().map(|item| self.expression(item));
            return self.collection(Shape::List, span, items.collect());
        }
        if let Expression::FuncCall(call) = expression {
            let name = self.text(&span).split('(').next().unwrap_or_default().to_owned();
            let arguments = call.args.iter().map(|argument| self.expression(argument));
            return self.collection(Shape::Call(name), span, arguments.collect());
        }
        // On one line, so that indentation makes no difference.
        let lines: Vec<&str> = self.text(&span).lines().map(str::trim).collect();
        let value = match expression.as_str() {
            Some(text) => text.replace('\n', "\\n").into(),
            None => json!([lines.join(" ")]),
        };
        Node { value, entry: span.clone(), span, ..Node::default() }
    }

    fn collection(&self, shape: Shape, span: Range<usize>, children: Vec<Node>) -> Node {
        let values = children.iter().map(|child| child.value.clone());
        let value = match &shape {
            Shape::Map => {
                Value::Object(children.iter().map(|own| own.key.clone()).zip(values).collect())
            }
            Shape::Call(name) => json!({format!("{name}()"): values.collect::<Value>()}),
            Shape::List | Shape::Blocks | Shape::Scalar | Shape::Elided => values.collect(),
        };
        let first = children.iter().flat_map(written_entries).next();
        let line =
            first.and_then(|own| self.source.get(line_start(self.source, own.entry.start)..));
        let is_marked = self.has_mark(&span, &children);
        let (column, entry) = (line.map_or(0, indent), span.clone());
        Node { shape, value, children, column, span, entry, is_marked, ..Node::default() }
    }

    /// Whether a mark is between the brackets, and in none of the children.
    fn has_mark(&self, span: &Range<usize>, children: &[Node]) -> bool {
        let is_deeper = |mark: &usize| {
            children.iter().flat_map(written_entries).any(|child| child.entry.contains(mark))
        };
        self.marks.iter().any(|mark| span.contains(mark) && !is_deeper(mark))
    }

    fn text(&self, span: &Range<usize>) -> &str {
        self.source.get(span.clone()).unwrap_or_default()
    }
}

/// The nodes that have the text of a member: itself, or each of its blocks.
pub(super) fn written_entries(member: &Node) -> Vec<&Node> {
    if member.shape == Shape::Blocks { member.children.iter().collect() } else { vec![member] }
}
