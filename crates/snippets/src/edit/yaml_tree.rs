//! Makes the tree of a YAML file, and writes edits of that tree back into its text.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::{list, text};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::read::{self, Document};
use countersign_manifest::{Limits, emit};
use countersign_render::schema;
use countersign_target::editor;
use serde_json::Value;

use super::compare::Edit;
use super::marks::Marked;
use super::node::{Node, Shape};
use super::readings::Format;
use super::yaml::has_identity;
use super::{EditError, indent, line_start, shortened_text};

/// What says which object a document is.
const IDENTITY: [&str; 4] = ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"];

/// Fields of `spec` that Flux and Argo CD require, by the end of the kind's API group.
const REQUIRED: [(&str, &[&str]); 2] = [
    (
        "fluxcd.io",
        &["interval", "prune", "url", "sourceRef/kind", "sourceRef/name", "chart/spec/chart"],
    ),
    ("argoproj.io", &["project", "destination", "source/repoURL", "generators", "template"]),
];

/// The trees of the documents of a text. `marks` are those of a snippet.
pub(super) fn trees(source: &str, documents: &[Document], marks: Option<&Marked>) -> Vec<Node> {
    let tree = |document: &Document| {
        TreeBuilder { source, document, marks }.build("", &document.value, &Pointer::default())
    };
    documents.iter().map(tree).collect()
}

struct TreeBuilder<'t> {
    source: &'t str,
    document: &'t Document,
    marks: Option<&'t Marked>,
}

impl TreeBuilder<'_> {
    fn build(&self, key: &str, value: &Value, pointer: &Pointer) -> Node {
        let (shape, children) = match value {
            Value::Object(members) => {
                let mut members: Vec<_> = members.iter().collect();
                members
                    .sort_by_cached_key(|(key, _)| self.document.node.name_at(&pointer.join(key)));
                let member =
                    |(key, value): (&String, _)| self.build(key, value, &pointer.join(key));
                (Shape::Map, members.into_iter().map(member).collect())
            }
            Value::Array(items) => {
                let item = |(index, value): (usize, _)| {
                    self.build("", value, &pointer.join(&index.to_string()))
                };
                (Shape::List, items.iter().enumerate().map(item).collect())
            }
            Value::Null if self.is_elided(key) => (Shape::Elided, Vec::new()),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                (Shape::Scalar, Vec::new())
            }
        };
        let offset = self.document.node.value_at(pointer);
        let column = offset - line_start(self.source, offset);
        let is_item_name = key == "name"
            && pointer.as_str().rsplit('/').nth(1).is_some_and(|at| at.parse::<usize>().is_ok());
        let is_bare_metadata = pointer.as_str() == "/metadata"
            && children.iter().all(|member: &Node| member.is_identity);
        let is_marked = if children.is_empty() {
            shape == Shape::Elided && self.has_comment_for_value(pointer)
        } else {
            self.has_mark(offset, column) || (value.is_array() && self.has_mark_above_items(offset))
        };
        Node {
            key: key.to_owned(),
            is_identity: IDENTITY.contains(&pointer.as_str()) || is_item_name || is_bare_metadata,
            is_marked,
            value: value.clone(),
            shape,
            children,
            column,
            ..Node::default()
        }
    }

    /// Whether a snippet has nothing after the key. A `null` that is written out is a value.
    fn is_elided(&self, key: &str) -> bool {
        let is_written = |null: &&str| self.source.contains(&format!("{key}: {null}"));
        self.marks.is_some() && !key.is_empty() && !["null", "~"].iter().any(is_written)
    }

    /// Whether a comment is where the value of a key would be: beside it, or indented below it.
    fn has_comment_for_value(&self, pointer: &Pointer) -> bool {
        let start = self.document.node.name_at(pointer);
        let column = start - line_start(self.source, start);
        let mut lines = self.source.get(start..).unwrap_or_default().lines();
        let is_value = |line: &str| {
            line.trim_start().starts_with('#') && (indent(line) > column || line.trim() == "# ...")
        };
        lines.next().is_some_and(|line| line.contains(" #")) || lines.next().is_some_and(is_value)
    }

    /// Whether a mark is on the line above the first item of a list, at the column of its dash.
    fn has_mark_above_items(&self, start: usize) -> bool {
        let first_line = line_start(self.source, start);
        let item = self.source.get(first_line..).unwrap_or_default();
        let above = line_start(self.source, first_line.saturating_sub(1));
        item.trim_start().starts_with("- ")
            && self.marks.is_some_and(|marks| marks.offsets.contains(&(above + indent(item))))
    }

    /// Whether a mark is among the children that begin at this offset and column.
    fn has_mark(&self, start: usize, column: usize) -> bool {
        // A mark above the dash of an item is the end of the previous item.
        let start_of_line =
            self.source.get(line_start(self.source, start)..start).unwrap_or_default();
        let is_item = !start_of_line.trim().is_empty();
        let is_among = |mark: &usize| {
            let from = line_start(self.source, start.min(*mark));
            let lines = self.source.get(from..line_start(self.source, start.max(*mark)));
            // The first of these lines is the mark, or the first child.
            let mut between = lines.unwrap_or_default().lines().skip(1);
            let is_comment = |line: &str| line.trim().is_empty() || line.trim().starts_with('#');
            mark - line_start(self.source, *mark) == column
                && !(is_item && *mark < start)
                && between.all(|line| is_comment(line) || (*mark > start && indent(line) >= column))
        };
        self.marks.is_some_and(|marks| marks.offsets.iter().any(is_among))
    }
}

/// A YAML file that a snippet is applied to.
pub(super) struct YamlFile<'f> {
    pub(super) text: &'f str,
    pub(super) is_json: bool,
    /// Its children are the documents.
    pub(super) root: &'f Node,
    /// The snippet and its documents, if it has no marks. It is used as it is where it can be.
    pub(super) verbatim: Option<(&'f str, Vec<Value>)>,
}

impl YamlFile<'_> {
    /// The violations of schemas that edits bring about.
    pub(super) fn mismatches(&self, edits: &[Edit<'_>]) -> Vec<schema::Mismatch> {
        let of_document = |old: &Node| schema::introduced(&old.value, &edited_value(old, edits));
        self.root.children.iter().flat_map(of_document).collect()
    }
}

impl Format for YamlFile<'_> {
    fn original(&self) -> &str {
        self.text
    }

    fn render(&self, edits: &[Edit<'_>]) -> Result<String, EditError> {
        let unclear = |error: editor::EditError| EditError::Unclear(error.to_string());
        let documents = &self.root.children;
        let values: Vec<Value> = documents.iter().map(|old| edited_value(old, edits)).collect();
        let added = inserted(self.root, edits, |_| true);
        let kept = documents.iter().zip(&values).filter(|(old, _)| !is_removed(old, edits));
        let result: Vec<&Value> = kept.map(|(_, value)| value).chain(&added).collect();
        if let Some((snippet, parts)) = &self.verbatim
            && parts.iter().eq(result)
            && has_comments_of(snippet, self.text)
        {
            return Ok((*snippet).to_owned());
        }

        let edited = editor::edit_values(self.text, &values, self.is_json).map_err(unclear)?;
        let mut edited = edited.unwrap_or_default();
        let removals: BTreeMap<_, _> = (documents.iter().filter(|old| is_removed(old, edits)))
            .filter_map(|old| ResourceRef::from_object(&old.value))
            .map(|resource| (resource.id(), editor::Edit::Remove))
            .collect_map();
        if !removals.is_empty() {
            let parsed = read::documents(&edited, &Limits::default()).unwrap_or_default();
            let rest = editor::edit_documents(&edited, &parsed, &removals, self.is_json);
            edited = rest.map_err(unclear)?.unwrap_or_default();
        }
        for object in &added {
            let own = match &self.verbatim {
                Some((snippet, parts)) if parts.len() == 1 => {
                    snippet.trim_start_matches("---\n").to_owned()
                }
                _ => emit::document(object),
            };
            edited.extend([if edited.ends_with('\n') { "" } else { "\n" }, "---\n", &own]);
        }
        Ok(edited)
    }

    fn faults(&self, edits: &[Edit<'_>]) -> Vec<String> {
        let mut found = Vec::new();
        for old in &self.root.children {
            let (before, after) = (&old.value, edited_value(old, edits));
            if *before == after {
                continue;
            }
            let mismatches = schema::introduced(before, &after);
            let all = mismatches.into_iter().chain(schema::pods::introduced(before, &after));
            found.extend(all.map(|one| format!("{}: {}", one.pointer, one.message)));
            found.extend(lost_requirements(before, &after));
            found.extend(stray_node_ports(&after));
        }
        found
    }
}

/// Whether a snippet has every comment of a file. One can be a licence, or a marker for a tool.
fn has_comments_of(snippet: &str, file: &str) -> bool {
    let mut comments = file.lines().filter_map(|line| line.split_once("# "));
    comments.all(|(_, comment)| snippet.contains(comment.trim()))
}

/// The ports of a Service that have a `nodePort`, although its type has none.
fn stray_node_ports(object: &Value) -> Vec<String> {
    let is_internal =
        text(object, "/kind") == "Service" && text(object, "/spec/type") == "ClusterIP";
    let ports = list(object, "/spec/ports").iter().filter(|_| is_internal);
    ports
        .filter_map(|port| {
            Some(format!("`ClusterIP` excludes the node port {}", port.get("nodePort")?))
        })
        .collect()
}

/// What an object had and needs, although no schema here says so.
fn lost_requirements(before: &Value, after: &Value) -> Vec<String> {
    let group = text(before, "/apiVersion").split('/').next().unwrap_or_default();
    let fields = REQUIRED.iter().filter(|(end, _)| group.ends_with(end)).flat_map(|(_, all)| *all);
    let mut needed: Vec<String> = fields.map(|field| format!("/spec/{field}")).collect();
    if after.pointer("/spec/chart/spec").is_some() {
        needed.push("/spec/chart/spec/sourceRef".to_owned());
    }
    if after.pointer("/spec/chartRef").is_some() {
        needed.retain(|pointer| !pointer.starts_with("/spec/chart/"));
    }
    if has_identity(before) {
        needed.extend(["/metadata/name", "/spec"].map(str::to_owned));
    }
    if text(before, "/kind") == "PersistentVolumeClaim" {
        needed.extend(["/spec/accessModes", "/spec/resources"].map(str::to_owned));
    }
    // Pods must have the labels that select them.
    let selector = after.pointer("/spec/selector/matchLabels").and_then(Value::as_object);
    for label in selector.into_iter().flat_map(|labels| labels.keys()) {
        needed.push(format!("/spec/template/metadata/labels{}", Pointer::default().join(label)));
    }
    needed.retain(|pointer| before.pointer(pointer).is_some() && after.pointer(pointer).is_none());
    needed.into_iter().map(|pointer| format!("{pointer}: missing required field")).collect()
}

fn is_removed(node: &Node, edits: &[Edit<'_>]) -> bool {
    edits.iter().any(|edit| matches!(edit, Edit::Remove(old) if old.is(node)))
}

/// The new children of a node, at the positions that `is_here` accepts.
fn new_children<'n>(
    node: &Node,
    edits: &[Edit<'n>],
    is_here: impl Fn(Option<&Node>) -> bool,
) -> Vec<&'n Node> {
    let new_child = |edit: &Edit<'n>| match edit {
        Edit::Insert { parent, before, new } if parent.is(node) && is_here(*before) => Some(*new),
        Edit::Insert { .. } | Edit::Replace { .. } | Edit::Extend { .. } | Edit::Remove(_) => None,
    };
    edits.iter().filter_map(new_child).collect()
}

fn inserted(
    node: &Node,
    edits: &[Edit<'_>],
    is_here: impl Fn(Option<&Node>) -> bool,
) -> Vec<Value> {
    new_children(node, edits, is_here).into_iter().map(|new| new.value.clone()).collect()
}

/// The value of a node after the edits.
fn edited_value(node: &Node, edits: &[Edit<'_>]) -> Value {
    for edit in edits {
        match edit {
            Edit::Replace { old, new } if old.is(node) => {
                let filled = shortened_text::fill(old, new);
                return filled.map_or_else(|| new.value.clone(), |text| text.removing.into());
            }
            Edit::Extend { old, new } if old.is(node) => {
                let filled = shortened_text::fill(old, new);
                return filled.map_or_else(|| extended(old, new), |text| text.keeping).into();
            }
            Edit::Replace { .. } | Edit::Extend { .. } | Edit::Remove(_) | Edit::Insert { .. } => {}
        }
    }
    match node.shape {
        Shape::Map => {
            let kept = node.children.iter().filter(|member| !is_removed(member, edits));
            let kept = kept.map(|member| (member.key.clone(), edited_value(member, edits)));
            let added = new_children(node, edits, |_| true).into_iter();
            Value::Object(
                kept.chain(added.map(|new| (new.key.clone(), new.value.clone()))).collect(),
            )
        }
        Shape::List => {
            let mut items = Vec::new();
            for item in &node.children {
                items.extend(inserted(node, edits, |next| next.is_some_and(|next| next.is(item))));
                if !is_removed(item, edits) {
                    items.push(edited_value(item, edits));
                }
            }
            items.extend(inserted(node, edits, |next| next.is_none()));
            Value::Array(items)
        }
        Shape::Scalar | Shape::Blocks | Shape::Call(_) | Shape::Elided => node.value.clone(),
    }
}

/// A text, followed by the lines of another that it lacks.
fn extended(old: &Node, new: &Node) -> String {
    let (old, new) = (text(&old.value, ""), text(&new.value, ""));
    let is_new = |line: &&str| !old.lines().any(|own| own == *line);
    if !new.lines().any(|line| is_new(&line)) {
        return old.to_owned();
    }
    let more = new.lines().skip_while(|line| !is_new(line));
    old.lines().chain(more).flat_map(|line| [line, "\n"]).collect()
}
