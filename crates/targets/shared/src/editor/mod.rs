//! Edits objects in a manifest while preserving other documents, comments, line endings and
//! quoting. The result is parsed again and must equal the desired value. If it does not, the
//! editor rewrites the offending value, then its parent, and the whole document as a last resort.
//! Does no I/O.

mod align;
mod anchors;
mod block_scalar;
mod collections;
mod document;
mod entries;
mod indent;
mod json;
mod file_lists;
mod folding;
mod quoted;
mod rewrite;
mod scalar;
mod scan;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use serde_json::Value;
use thiserror::Error;

pub use self::file_lists::update_file_lists;
use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::read::{self, Document};
use countersign_manifest::{Limits, emit, object};

/// The file being edited.
#[derive(Clone, Copy, Debug)]
pub(super) struct Source<'t> {
    text: &'t str,
    documents: &'t [Document],
    json: bool,
}

/// The desired state of one object in a file.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Edit<'v> {
    /// Sets the object to this value, or appends it if it is missing.
    Put(&'v Value),
    /// Removes the object.
    Remove,
}

/// Why a file cannot be edited.
#[derive(Debug, Error)]
pub enum EditError {
    /// The text is not a manifest.
    #[error("the text cannot be read: {}", .0.first().map(ToString::to_string).unwrap_or_default())]
    Read(Vec<Problem>),
    /// The object to remove does not exist.
    #[error("{} is not in this file", object::display_id(.0))]
    Absent(ResourceId),
    /// A lone carriage return, which only some programs treat as a line break.
    #[error(
        "line {line} ends with a carriage return and no line feed; save the file with LF or CRLF line ends"
    )]
    CarriageReturn {
        /// The 1-based line number.
        line: usize,
    },
    /// The result does not parse back to the desired value. This should never happen.
    #[error("the edited file would not parse back to the requested value")]
    Unfaithful,
}

/// Applies edits to `text`, which has these `documents`, and
/// which is `""` for a new file. If `json` is set, both the input and the
/// output are JSON. Returns the new text, or `None` if the last document was removed.
///
/// # Errors
/// [`EditError`]. Edits are never partially applied.
pub fn edit_documents(
    text: &str,
    documents: &[Document],
    edits: &BTreeMap<ResourceId, Edit<'_>>,
    json: bool,
) -> Result<Option<String>, EditError> {
    let mut open: BTreeMap<&ResourceId, Edit<'_>> =
        edits.iter().map(|(id, edit)| (id, *edit)).collect_map();
    let kept: Vec<(&Document, Cow<'_, Value>)> = documents
        .iter()
        .filter_map(|document| Some((document, edited_value(&document.value, edits, &mut open)?)))
        .collect();
    let mut added = Vec::with_capacity(open.len());
    for (id, edit) in open {
        match edit {
            Edit::Put(value) => added.push(value),
            Edit::Remove => return Err(EditError::Absent(id.clone())),
        }
    }
    render_verified(Source { text, documents, json }, &kept, &added)
}

/// Sets each document to the corresponding value, which need not be a Kubernetes object.
///
/// # Errors
/// Same as [`edit_documents`].
pub fn edit_values(text: &str, values: &[Value], json: bool) -> Result<Option<String>, EditError> {
    let documents = read::documents(text, &Limits::default()).map_err(EditError::Read)?;
    if documents.len() != values.len() {
        return Err(EditError::Unfaithful);
    }
    let kept: Vec<_> = documents.iter().zip(values.iter().map(Cow::Borrowed)).collect();
    render_verified(Source { text, documents: &documents, json }, &kept, &[])
}

fn render_verified(
    source: Source<'_>,
    kept: &[(&Document, Cow<'_, Value>)],
    added: &[&Value],
) -> Result<Option<String>, EditError> {
    if kept.is_empty() && added.is_empty() {
        return Ok(None);
    }
    let expected = || kept.iter().map(|(_, value)| value.as_ref()).chain(added.iter().copied());
    // In-place edits are almost always correct, so verify each one only if the result is wrong.
    for trust in [VerifyMode::WholeFile, VerifyMode::EachDocument] {
        let result = assemble_file(source, kept, added, trust);
        let Ok(again) = read::documents(&result, &Limits::default()) else { continue };
        // Reject new duplicate keys: the last one wins, which misleads a human reader.
        let replaced =
            |documents: &[Document]| documents.iter().map(|d| d.overridden.len()).sum::<usize>();
        let same = again.iter().map(|document| &document.value).eq(expected());
        if same && replaced(&again) <= replaced(source.documents) {
            return Ok(Some(result));
        }
    }
    Err(round_trip_error(source.text))
}

/// Explains a failed round trip. One cause is a lone carriage return, a line break in YAML.
fn round_trip_error(text: &str) -> EditError {
    let lone =
        |(at, _): &(usize, &str)| text.get(at + 1..).is_some_and(|rest| !rest.starts_with('\n'));
    let before = text.match_indices('\r').find(lone).and_then(|(at, _)| text.get(..at));
    before.map_or(EditError::Unfaithful, |before| EditError::CarriageReturn {
        line: before.matches('\n').count() + 1,
    })
}

/// When in-place edits are verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum VerifyMode {
    /// Only after the whole file is assembled.
    WholeFile,
    /// Also after each document is edited.
    EachDocument,
}

fn assemble_file(
    source: Source<'_>,
    kept: &[(&Document, Cow<'_, Value>)],
    added: &[&Value],
    trust: VerifyMode,
) -> String {
    let text = source.text;
    let mut result = String::with_capacity(text.len());
    if let Some((first, _)) = kept.first() {
        result.push_str(file_header(source, first));
    }
    for (at, (document, wanted)) in kept.iter().enumerate() {
        let written = text.get(document.span.clone()).unwrap_or_default();
        // Appending to a file without a final newline can change the value on its last line.
        let ends = added.is_empty() || at + 1 < kept.len() || written.ends_with('\n');
        if **wanted == document.value && (ends || trust == VerifyMode::WholeFile) {
            result.push_str(written);
        } else {
            result.push_str(&update_document(source, document, wanted, trust, ends));
        }
    }
    for value in added {
        let body = render_appended(source, &result, value);
        result.push_str(&body);
    }
    result
}

/// The header to keep if the first document is removed: a byte order mark, and comments that are
/// separated from the document by a blank line or `---`.
fn file_header<'t>(source: Source<'t>, kept: &Document) -> &'t str {
    let gone = source.documents.first().filter(|first| first.span.start < kept.span.start);
    let Some(above) = gone.and_then(|gone| source.text.get(..gone.node.span.start)) else {
        return "";
    };
    let marker = above.find("\n---").map(|end| end + 1);
    let blank = || above.rfind("\n\n").map(|end| end + 2);
    let blank = || blank().or_else(|| above.rfind("\r\n\r\n").map(|end| end + 4));
    let mark =
        if above.starts_with(scan::BYTE_ORDER_MARK) { scan::BYTE_ORDER_MARK.len_utf8() } else { 0 };
    let end = if above.get(mark..).is_some_and(|above| above.starts_with("---")) {
        mark
    } else {
        marker.or_else(blank).unwrap_or(mark)
    };
    let head = above.get(..end).unwrap_or_default();
    if head.contains('#') { head } else { above.get(..mark).unwrap_or_default() }
}

/// The value of a document after the edits, or `None` if the document is removed.
fn edited_value<'v>(
    value: &'v Value,
    edits: &BTreeMap<ResourceId, Edit<'v>>,
    open: &mut BTreeMap<&ResourceId, Edit<'v>>,
) -> Option<Cow<'v, Value>> {
    if let Some(items) = object::list_items(value) {
        let rest: Vec<Value> = items
            .iter()
            .filter_map(|item| edited_value(item, edits, open).map(Cow::into_owned))
            .collect();
        if rest.is_empty() && !items.is_empty() {
            return None;
        }
        let mut list = value.clone();
        if let Some(slot) = list.get_mut("items") {
            *slot = Value::Array(rest);
        }
        return Some(Cow::Owned(list));
    }
    let id = ResourceRef::from_object(value).map(|resource| resource.id());
    let Some((id, edit)) = id.as_ref().and_then(|id| edits.get_key_value(id)) else {
        return Some(Cow::Borrowed(value));
    };
    open.remove(id);
    match edit {
        Edit::Put(value) => Some(Cow::Borrowed(value)),
        Edit::Remove => None,
    }
}

/// Renders a document with a new value. `ends` is false if the document lacks a final newline and
/// needs one because more text follows.
fn update_document(
    source: Source<'_>,
    document: &Document,
    wanted: &Value,
    trust: VerifyMode,
    ends: bool,
) -> String {
    let mut whole = BTreeSet::new();
    // Each attempt rewrites more of the document, so the loop terminates.
    while let Some(mut spliced) = document::splice(source, document, wanted, &whole) {
        if !ends && !spliced.text.ends_with('\n') {
            spliced.text.push_str(scan::line_ending(source.text, document.span.start));
        }
        if trust == VerifyMode::WholeFile {
            return spliced.text;
        }
        match read::documents(&spliced.text, &Limits::default()).as_deref() {
            Ok([again]) => {
                let mut wrong = Vec::new();
                collect_differences(&Pointer::default(), wanted, &again.value, &mut wrong);
                if wrong.is_empty() {
                    // A new duplicate key can only be fixed by rewriting the whole document.
                    if again.overridden.len() <= document.overridden.len() {
                        return spliced.text;
                    }
                    break;
                }
                wrong.into_iter().for_each(|at| widen_rewrite(&mut whole, at));
            }
            Ok(_) => break,
            Err(problems) => {
                let at = problems.first().map(|problem| byte_offset(&spliced.text, problem));
                let before = spliced.edits.iter().rev().find(|(start, _)| Some(*start) <= at);
                let Some((_, at)) = before.or(spliced.edits.first()) else { break };
                widen_rewrite(&mut whole, at.clone());
            }
        }
    }
    rewrite_document(source, document, wanted)
}

/// Marks a value for rewriting or, if it is already marked, its nearest unmarked ancestor.
fn widen_rewrite(whole: &mut BTreeSet<Pointer>, mut at: Pointer) {
    while whole.contains(&at) {
        let around = at.as_str().rsplit_once('/').and_then(|(around, _)| around.parse().ok());
        let Some(around) = around else { break };
        at = around;
    }
    whole.insert(at);
}

/// Collects pointers to the innermost values that differ.
fn collect_differences(at: &Pointer, wanted: &Value, found: &Value, wrong: &mut Vec<Pointer>) {
    match (wanted, found) {
        _ if wanted == found => {}
        (Value::Object(wanted), Value::Object(found)) if wanted.keys().eq(found.keys()) => {
            for ((name, wanted), found) in wanted.iter().zip(found.values()) {
                if wanted != found {
                    collect_differences(&at.join(name), wanted, found, wrong);
                }
            }
        }
        (Value::Array(wanted), Value::Array(found)) if wanted.len() == found.len() => {
            for (index, (wanted, found)) in wanted.iter().zip(found).enumerate() {
                if wanted != found {
                    collect_differences(&at.join(&index.to_string()), wanted, found, wrong);
                }
            }
        }
        _ => wrong.push(at.clone()),
    }
}

/// The approximate byte offset of a problem.
fn byte_offset(text: &str, problem: &Problem) -> usize {
    let index = |count: u32| usize::try_from(count.saturating_sub(1)).unwrap_or(usize::MAX);
    let lines = text.split_inclusive('\n').take(index(problem.line));
    lines.map(str::len).sum::<usize>() + index(problem.column)
}

/// Rewrites a document from scratch, keeping the lines above its content.
fn rewrite_document(source: Source<'_>, document: &Document, wanted: &Value) -> String {
    let (start, content) = (document.span.start, document.node.span.start);
    let line = scan::line_start(source.text, content);
    let above = source.text.get(start..line).unwrap_or_default();
    // Content can start on the same line as the `---` marker.
    let marked = source.text.get(line..content).is_some_and(|line| line.starts_with("---"));
    let fresh = render_document(source, Some(document), wanted);
    // Keep a closing `...`: the next document may have no `---`.
    let old = source.text.get(document.span.clone()).unwrap_or_default();
    let closed = old.lines().any(|line| line.trim_end() == "..." || line.starts_with("... "));
    let (begin, close) = (if marked { "---\n" } else { "" }, if closed { "...\n" } else { "" });
    let end = scan::line_ending(source.text, start);
    format!("{above}{}", convert_line_endings(end, &format!("{begin}{fresh}{close}")))
}

/// Renders a document to append after `above`, with a separator if needed.
fn render_appended(source: Source<'_>, above: &str, value: &Value) -> String {
    let body = render_document(source, None, value);
    let separator = match above {
        "" => "",
        _ if above.ends_with('\n') => "---\n",
        _ => "\n---\n",
    };
    convert_line_endings(scan::line_ending(source.text, 0), &format!("{separator}{body}"))
}

fn render_document(source: Source<'_>, document: Option<&Document>, value: &Value) -> String {
    if !source.json {
        let node = document.map(|document| &document.node);
        return emit::document_with_indent(
            value,
            indent::detect(source.text, node, source.documents),
        );
    }
    let mut text = serde_json::to_string_pretty(value).unwrap_or_default();
    text.push('\n');
    text
}

/// Converts the line endings of `new` to `end`.
fn convert_line_endings(end: &str, new: &str) -> String {
    if end == "\n" { new.to_owned() } else { new.replace('\n', end) }
}
