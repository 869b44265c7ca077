//! Parses both syntaxes of HCL into one tree.

use std::borrow::Cow;
use std::ops::Range;

use hcl_edit::expr::{Expression, Object, ObjectKey, ObjectValue};
use hcl_edit::structure::{Attribute, Block, Body, Structure};
use hcl_edit::template::StringTemplate;
use hcl_edit::visit::{self, Visit};
use hcl_edit::{Ident, Span as _, Spanned, parser};
use serde_json::Value;

/// The blocks that matter in the JSON syntax: the enclosing type, the type, the number of labels.
const JSON_BLOCKS: [(&str, &str, usize); 18] = [
    ("", "data", 2),
    ("", "dependencies", 0),
    ("", "dependency", 1),
    ("", "ephemeral", 2),
    ("", "locals", 0),
    ("", "module", 1),
    ("", "output", 1),
    ("", "provider", 1),
    ("", "resource", 2),
    ("", "terraform", 0),
    ("", "variable", 1),
    ("resource", "provisioner", 1),
    ("terraform", "after_hook", 1),
    ("terraform", "backend", 1),
    ("terraform", "before_hook", 1),
    ("terraform", "cloud", 0),
    ("terraform", "encryption", 0),
    ("terraform", "error_hook", 1),
];

/// Each repeated key costs another pass over its file.
const MAX_REPEATED_KEYS: usize = 100;

/// Parses a file; `None` if it is invalid. The program reports that better.
pub(super) fn parse(path: &str, bytes: &[u8]) -> Option<Body> {
    let text = std::str::from_utf8(bytes).ok()?.trim_start_matches('\u{feff}');
    if !path.ends_with(".json") {
        return parse_native(text);
    }
    let parent = if path.ends_with(".tfvars.json") { "variables" } else { "" };
    Some(json_body(parent, &serde_json::from_str(text).ok()?))
}

/// The program accepts an object with a repeated key, and the parser does not. Negating the repetition
/// makes it a computed key, which may stand for any member.
fn parse_native(text: &str) -> Option<Body> {
    let mut text = Cow::Borrowed(text);
    for _ in 0..MAX_REPEATED_KEYS {
        let error = match parser::parse_body(&text) {
            Ok(body) => return Some(body),
            Err(error) => error,
        };
        let at = error.location().offset();
        if !error.message().contains("redefined object key") || !text.is_char_boundary(at) {
            return None;
        }
        text.to_mut().insert(at, '!');
    }
    None
}

fn json_body(parent: &str, value: &Value) -> Body {
    let mut body = Body::new();
    for item in value.as_array().into_iter().flatten() {
        body.extend(json_body(parent, item));
    }
    for (name, item) in value.as_object().into_iter().flatten() {
        let Ok(ident) = Ident::try_new(name.as_str()) else { continue };
        match JSON_BLOCKS.iter().find(|(outer, kind, _)| *outer == parent && kind == name) {
            Some((.., labels)) => add_json_blocks(&Block::new(ident), *labels, item, &mut body),
            None => body.push(Attribute::new(ident, json_expression(item))),
        }
    }
    body
}

fn add_json_blocks(head: &Block, labels: usize, value: &Value, body: &mut Body) {
    if let Some(items) = value.as_array() {
        items.iter().for_each(|item| add_json_blocks(head, labels, item, body));
    } else if head.labels.len() == labels {
        let mut block = head.clone();
        block.body = json_body(head.ident.as_str(), value);
        body.push(block);
    } else {
        for (label, item) in value.as_object().into_iter().flatten() {
            let mut head = head.clone();
            head.labels.push(label.as_str().into());
            add_json_blocks(&head, labels, item, body);
        }
    }
}

pub(super) fn json_expression(value: &Value) -> Expression {
    match value {
        Value::Null => Expression::null(),
        Value::Bool(value) => (*value).into(),
        Value::Number(number) => number.to_string().into(),
        Value::String(text) => match parser::parse_template(text) {
            Ok(template) if text.contains('{') => StringTemplate::from_iter(template).into(),
            Ok(_) | Err(_) => text.as_str().into(),
        },
        Value::Array(items) => Expression::Array(items.iter().map(json_expression).collect()),
        Value::Object(members) => {
            let mut object = Object::new();
            for (name, item) in members {
                object.insert(ObjectKey::Expression(name.as_str().into()), json_expression(item));
            }
            object.into()
        }
    }
}

/// The text of a key, unless it is computed.
pub(super) fn key_name(key: &ObjectKey) -> Option<&str> {
    match key {
        ObjectKey::Ident(name) => Some(name.as_str()),
        ObjectKey::Expression(expression) => expression.as_str(),
    }
}

/// A string literal and the name that it is assigned to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Literal {
    /// The attribute or key.
    pub name: String,
    /// The string, without quotes.
    pub text: String,
}

/// The named string literals of a file. An invalid file is read line by line, because the program
/// quotes its lines in errors.
pub fn literals(path: &str, bytes: &[u8]) -> Vec<Literal> {
    struct Collector(Vec<Literal>);
    impl Collector {
        fn add(&mut self, name: Option<&str>, value: &Expression) {
            if let Some((name, text)) = name.zip(value.as_str()) {
                self.0.push(Literal { name: name.to_owned(), text: text.to_owned() });
            }
        }
    }
    impl Visit for Collector {
        fn visit_attr(&mut self, node: &Attribute) {
            self.add(Some(node.key.as_str()), &node.value);
            visit::visit_attr(self, node);
        }

        fn visit_object_item(&mut self, key: &ObjectKey, value: &ObjectValue) {
            self.add(key_name(key), value.expr());
            visit::visit_object_item(self, key, value);
        }
    }
    let Some(body) = parse(path, bytes) else {
        let assignment = |line: &str| {
            let (name, value) = line.split_once('=')?;
            let name = name.split_whitespace().next_back()?.to_owned();
            Some(Literal { name, text: value.split('"').nth(1)?.to_owned() })
        };
        return String::from_utf8_lossy(bytes).lines().filter_map(assignment).collect();
    };
    let mut collector = Collector(Vec::new());
    collector.visit_body(&body);
    collector.0
}

/// Every string and number of a file, named after its top-level attribute or block; `None` if the file
/// is no HCL. Keys of objects are names, and are left out.
pub fn values(path: &str, bytes: &[u8]) -> Option<Vec<Literal>> {
    struct Collector(Vec<String>);
    impl Visit for Collector {
        fn visit_expr(&mut self, node: &Expression) {
            self.0.extend(node.as_str().map(str::to_owned));
            self.0.extend(node.as_number().map(ToString::to_string));
            visit::visit_expr(self, node);
        }

        fn visit_literal(&mut self, node: &Spanned<String>) {
            self.0.extend(node.lines().map(str::to_owned));
        }

        fn visit_object_item(&mut self, _: &ObjectKey, value: &ObjectValue) {
            self.visit_expr(value.expr());
        }
    }
    let mut found = Vec::new();
    for structure in parse(path, bytes)?.iter() {
        let name = match structure {
            Structure::Attribute(attribute) => attribute.key.as_str(),
            Structure::Block(block) => block.ident.as_str(),
        };
        let mut collector = Collector(Vec::new());
        collector.visit_structure(structure);
        found.extend(collector.0.into_iter().map(|text| Literal { name: name.to_owned(), text }));
    }
    Some(found)
}

/// Removes an attribute from the top-level blocks of a type and keeps the line numbers. Blocks that
/// have the attribute `unless` stay as they are. `None` if nothing was removed.
pub fn without_attribute(
    text: &str,
    block_type: &str,
    name: &str,
    unless: Option<&str>,
) -> Option<String> {
    let body = parser::parse_body(text).ok()?;
    let spans: Vec<Range<usize>> = body
        .get_blocks(block_type)
        .filter(|block| !unless.is_some_and(|other| block.body.has_attribute(other)))
        .filter_map(|block| block.body.get_attribute(name))
        .filter_map(|found| Some(found.key.span()?.start..found.value.span()?.end))
        .collect();
    let is_kept = |(at, letter): &(usize, char)| {
        *letter == '\n' || !spans.iter().any(|span| span.contains(at))
    };
    (!spans.is_empty()).then(|| text.char_indices().filter(is_kept).map(|(_, one)| one).collect())
}
