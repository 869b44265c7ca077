//! Applies a YAML snippet to a YAML file: as the whole file, as some of its objects, or as a part.

use countersign_change::schema;
use countersign_core::document::json::text;
use countersign_core::document::operation::ResourceRef;
use countersign_plan::manifest::read::{self, Document};
use countersign_plan::manifest::{Limits, emit, object};
use countersign_target::editor;
use serde_json::{Value, json};

use super::loss::{Loss, Reading};
use super::yaml_merge::{self, Placement};
use super::{EditError, Edited, indent, reindent};
use crate::intake::Cues;

/// Parses a snippet at any indentation; `None` unless it consists of maps or lists.
pub fn parse(snippet: &str) -> Option<Vec<Value>> {
    let documents =
        read::parse_strict(&dedent(snippet).1, &Limits::default()).into_result().ok()?;
    let values: Vec<Value> = documents.into_iter().map(|document| document.value).collect();
    (!values.is_empty() && values.iter().all(|value| value.is_object() || value.is_array()))
        .then_some(values)
}

fn dedent(snippet: &str) -> (usize, String) {
    let content = snippet
        .lines()
        .filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with('#'));
    match content.map(indent).min().unwrap_or_default() {
        0 => (0, snippet.to_owned()),
        column => (column, snippet.lines().map(|line| reindent(line, column, 0) + "\n").collect()),
    }
}

/// Whether a snippet's document names this object. Either may leave the namespace out.
pub fn names_object(part: &Value, object: &Value) -> bool {
    let same = |pointer| text(part, pointer) == text(object, pointer);
    let lacks_namespace =
        [part, object].iter().any(|one| text(one, "/metadata/namespace").is_empty());
    same("/kind") && same("/metadata/name") && (lacks_namespace || same("/metadata/namespace"))
}

/// Whether a document says which object it is.
pub fn has_identity(value: &Value) -> bool {
    !text(value, "/kind").is_empty() && !text(value, "/metadata/name").is_empty()
}

/// Whether an object lacks nothing that its kind requires.
pub fn is_complete(value: &Value) -> bool {
    ResourceRef::from_object(value).is_some() && !schema::lacks_required(value)
}

/// The file after the snippet, which has these `parts`.
///
/// # Errors
/// [`EditError`].
pub fn apply(
    path: &str,
    file: &str,
    (snippet, parts): (&str, &[Value]),
    cues: Cues,
) -> Result<Edited, EditError> {
    let documents = read::documents(file, &Limits::default())
        .map_err(|_| EditError::DoesNotFit("it is not valid YAML".to_owned()))?;
    let is_kustomization =
        object::is_kustomization_name(path.rsplit('/').next().unwrap_or_default());
    let (column, whole) = dedent(snippet);
    let mut values: Vec<Value> = documents.iter().map(|document| document.value.clone()).collect();
    let (mut added, mut replaced, mut is_anchored) = (String::new(), 0, false);
    for part in parts {
        if part.get("kind").is_some_and(|kind| *kind == "Kustomization")
            && !has_identity(part)
            && !is_kustomization
        {
            return Err(EditError::DoesNotFit("it is not a kustomization".to_owned()));
        }
        if has_identity(part) && !is_kustomization {
            let has_objects = values.iter().all(has_identity);
            match values.iter_mut().find(|value| names_object(part, value)) {
                Some(value) => {
                    // A patch is as incomplete as a snippet of it.
                    let could_be_whole = is_complete(part) || !is_complete(value);
                    replaced += usize::from(
                        update(
                            value,
                            part,
                            could_be_whole,
                            false,
                            Cues { is_whole: cues.is_whole && could_be_whole, ..cues },
                        )? == Reading::Whole,
                    );
                    is_anchored = true;
                }
                None if has_objects => added.push_str(&format!(
                    "---\n{}",
                    if parts.len() == 1 {
                        whole.trim_start_matches("---\n").to_owned()
                    } else {
                        emit::document(part)
                    }
                )),
                None => return Err(EditError::DoesNotFit("it has no objects".to_owned())),
            }
            continue;
        }
        if has_identity(part) && !object::is_kustomization(part) {
            return Err(EditError::DoesNotFit("it has no objects".to_owned()));
        }
        let part = match part.as_array().filter(|_| is_kustomization) {
            Some(items) => {
                &json!({if items.iter().all(Value::is_string) { "resources" } else { "patches" }: items})
            }
            None => part,
        };
        match values.as_mut_slice() {
            [] => return Ok(Edited { text: whole, is_anchored: false }),
            [only]
                if column == 0
                    && part.is_object()
                    && (is_kustomization || starts_at_top(only, part)) =>
            {
                is_anchored |= part
                    .as_object()
                    .is_some_and(|members| members.keys().any(|name| only.get(name).is_some()));
                let cues = Cues { is_whole: cues.is_whole && parts.len() == 1, ..cues };
                replaced += usize::from(
                    update(only, part, part.get("kind").is_some(), is_kustomization, cues)?
                        == Reading::Whole,
                );
            }
            _ => {
                is_anchored |=
                    place(&mut values, &documents, (file, column), part, is_kustomization, cues)?
            }
        }
    }
    if replaced == values.len() && parse(&whole).is_some_and(|all| all.iter().all(Value::is_object))
    {
        return Ok(Edited { text: whole, is_anchored });
    }
    let edited = editor::edit_values(file, &values, path.ends_with(".json"))
        .map_err(|error| EditError::Unclear(error.to_string()))?;
    let text = edited.unwrap_or_default();
    let separator = if added.is_empty() || text.ends_with('\n') { "" } else { "\n" };
    Ok(Edited { text: format!("{text}{separator}{added}"), is_anchored })
}

/// Whether a part without indentation is meant for the top of a file of values.
fn starts_at_top(document: &Value, part: &Value) -> bool {
    !has_identity(document)
        && part
            .as_object()
            .is_some_and(|members| members.keys().any(|name| document.get(name).is_some()))
}

fn update(
    value: &mut Value,
    part: &Value,
    could_be_whole: bool,
    is_kustomization: bool,
    cues: Cues,
) -> Result<Reading, EditError> {
    let reading = Loss::between(value, part).reading(could_be_whole, cues)?;
    *value = match reading {
        Reading::Whole => part.clone(),
        Reading::Part => {
            ensure_valid(value, yaml_merge::merge(value, part, is_kustomization, cues)?)?
        }
    };
    Ok(reading)
}

/// Refuses a merge that keeps a field which the part was meant to replace.
fn ensure_valid(before: &Value, after: Value) -> Result<Value, EditError> {
    match schema::pods::introduced(before, &after).first() {
        Some(wrong) => Err(EditError::Unclear(format!(
            "with what it leaves out, {}: {}",
            wrong.pointer, wrong.message
        ))),
        None => Ok(after),
    }
}

/// Merges a part into the one place that it fits best. Returns whether they had anything in common.
fn place(
    values: &mut [Value],
    documents: &[Document],
    (file, column): (&str, usize),
    part: &Value,
    is_kustomization: bool,
    cues: Cues,
) -> Result<bool, EditError> {
    let of_document = |(index, value): (usize, &Value)| {
        yaml_merge::placements(value, part, is_kustomization, cues)
            .into_iter()
            .map(move |one| (index, one))
    };
    let mut found: Vec<(usize, Placement)> =
        values.iter().enumerate().flat_map(of_document).collect();
    // The column of a map's keys, or of a list's dashes.
    let is_aligned = |(index, one): &(usize, Placement)| {
        let start = documents.get(*index).map(|document| document.node.value_at(&one.pointer));
        let before = start
            .and_then(|start| file.get(..start))
            .map(|before| before.rsplit('\n').next().unwrap_or_default().len());
        before == Some(column) && column > 0
    };
    let is_at_top = |(index, one): &(usize, Placement)| {
        column == 0
            && one.pointer.as_str().is_empty()
            && values.get(*index).is_some_and(|value| !has_identity(value))
    };
    // A new key at the margin of a file of values is a new value, even if something below has its name.
    let rank = |one: &(usize, Placement)| (is_at_top(one), one.1.score, is_aligned(one));
    let best = found.iter().map(rank).max();
    if best.is_some_and(|(at_top, ..)| at_top) && found.iter().any(|(_, one)| one.score > 0) {
        found.retain(|one| is_at_top(one) || one.1.score > 0);
    } else {
        found.retain(|one| Some(rank(one)) == best);
    }
    if found.len() > 1 {
        let places: Vec<String> = found
            .iter()
            .take(3)
            .map(|(_, one)| format!("/{}", one.pointer.as_str().trim_start_matches('/')))
            .collect();
        let message = format!("it fits at {}", places.join(" and at "));
        return Err(if found.iter().any(|(_, one)| one.score > 0) {
            EditError::Unclear(message)
        } else {
            EditError::DoesNotFit(message)
        });
    }
    let (index, Placement { score, merged, .. }) =
        found.pop().ok_or_else(|| EditError::DoesNotFit("it fits nowhere in it".to_owned()))?;
    if let Some(value) = values.get_mut(index) {
        *value = ensure_valid(value, merged?)?;
    }
    Ok(score > 0)
}
