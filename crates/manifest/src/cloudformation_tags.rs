//! YAML dialects. In CloudFormation templates, short-form tags (`!Ref Queue`) are expanded to the
//! long form (`{"Ref": "Queue"}`).
//!
//! Source: AWS CloudFormation Template Reference, intrinsic functions.

use std::ops::Range;

use countersign_core::document::ids::Pointer;
use serde_json::{Map, Value, json};

use crate::span::{Node, NodeKind};

/// The rules by which YAML is parsed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    /// Resolves values exactly as Kubernetes does, even where other parsers disagree.
    #[default]
    Kubernetes,
    /// For Countersign's own input. Rejects syntax that parsers disagree on and suggests a fix.
    Strict,
    /// For a Proposal or manifests to plan. Strict, but allows templates at
    /// `/operations/*/stack/template`.
    Proposal,
    /// A CloudFormation template.
    Template,
    /// A deployed template. CloudFormation has accepted it, so ambiguous scalars are strings.
    Deployed,
}

impl Dialect {
    /// Whether input in this dialect can be or contain a template.
    pub(super) fn has_templates(self) -> bool {
        !matches!(self, Self::Kubernetes | Self::Strict)
    }

    /// Whether the value at a pointer belongs to a template.
    pub(super) fn is_template(self, at: &Pointer) -> bool {
        match self {
            Self::Kubernetes | Self::Strict => false,
            Self::Template | Self::Deployed => true,
            Self::Proposal => {
                let segments: Vec<String> = at.segments().take(4).collect();
                let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
                matches!(segments.as_slice(), ["operations", _, "stack", "template"])
            }
        }
    }
}

/// The short and long form of each intrinsic function.
const FUNCTIONS: [(&str, &str); 21] = [
    ("And", "Fn::And"),
    ("Base64", "Fn::Base64"),
    ("Cidr", "Fn::Cidr"),
    ("Condition", "Condition"),
    ("Equals", "Fn::Equals"),
    ("FindInMap", "Fn::FindInMap"),
    ("GetAZs", "Fn::GetAZs"),
    ("GetAtt", "Fn::GetAtt"),
    ("If", "Fn::If"),
    ("ImportValue", "Fn::ImportValue"),
    ("Join", "Fn::Join"),
    ("Length", "Fn::Length"),
    ("Not", "Fn::Not"),
    ("Or", "Fn::Or"),
    ("Ref", "Ref"),
    ("Select", "Fn::Select"),
    ("Split", "Fn::Split"),
    ("Sub", "Fn::Sub"),
    ("ToJsonString", "Fn::ToJsonString"),
    ("Transform", "Fn::Transform"),
    ("ValueOf", "Fn::ValueOf"),
];

/// The long form of the intrinsic function for a tag, given without its `!`.
pub(super) fn intrinsic_function(tag: &str) -> Option<&'static str> {
    FUNCTIONS.iter().find(|(short, _)| *short == tag).map(|(_, long)| *long)
}

/// Builds the long form of a function call and its syntax node.
pub(super) fn expand_call(name: &'static str, argument: Value, inner: Node) -> (Value, Node) {
    let argument = match (name, argument) {
        ("Fn::GetAtt", Value::String(text)) => match text.split_once('.') {
            Some((resource, attribute)) => json!([resource, attribute]),
            None => Value::String(text),
        },
        (_, argument) => argument,
    };
    let (span, start): (Range<usize>, usize) = (inner.span.clone(), inner.span.start);
    let members = vec![(name.to_owned(), start..start, inner)];
    let value = Value::Object(Map::from_iter([(name.to_owned(), argument)]));
    (value, Node::new(span, NodeKind::Map { flow: true, members, merges: Vec::new() }))
}
