//! Merges a part of a YAML document into the place that it fits.

use countersign_change::schema;
use countersign_core::document::ids::Pointer;
use countersign_plan::manifest::object;
use serde_json::Value;

use super::EditError;
use crate::intake::Cues;

/// Members that identify an item of a list.
const ITEM_KEYS: [&str; 3] = ["mountPath", "name", "topologyKey"];

/// A place where a part fits, with the document that results.
pub(super) struct Placement {
    pub(super) pointer: Pointer,
    /// How much of the part is already there.
    pub(super) score: usize,
    pub(super) merged: Result<Value, EditError>,
}

/// Every place of a document at which a part could be meant.
pub(super) fn placements(
    document: &Value,
    part: &Value,
    is_kustomization: bool,
    cues: Cues,
) -> Vec<Placement> {
    let mut found = Vec::new();
    let mut open = vec![(Pointer::default(), document)];
    let has_schema = schema::is_known(document);
    while let Some((pointer, node)) = open.pop() {
        match node {
            Value::Object(members) => {
                open.extend(members.iter().map(|(name, one)| (pointer.join(name), one)))
            }
            Value::Array(items) => open.extend(
                items.iter().enumerate().map(|(at, one)| (pointer.join(&at.to_string()), one)),
            ),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => continue,
        }
        let (score, is_root) = (overlap(node, part), pointer.as_str().is_empty());
        // Without anything in common, only a schema or the top level gives a part its place.
        if node.is_array() != part.is_array()
            || (score == 0 && !has_schema && !(is_root && document.get("spec").is_none()))
        {
            continue;
        }
        let merged = merge(node, part, is_kustomization, cues).map(|node| {
            let mut whole = document.clone();
            whole.pointer_mut(pointer.as_str()).into_iter().for_each(|slot| slot.clone_from(&node));
            whole
        });
        let is_misplaced = |whole: &Value| {
            schema::introduced(document, whole)
                .iter()
                .any(|one| one.pointer.segments().count() <= pointer.segments().count() + 2)
        };
        if merged.as_ref().map_or(score > 0, |whole| {
            !is_misplaced(whole) && object::identity(whole).ok() == object::identity(document).ok()
        }) {
            found.push(Placement { pointer, score, merged });
        }
    }
    found
}

/// Merges a part that starts at the top of a document.
pub(super) fn merge(
    document: &Value,
    part: &Value,
    is_kustomization: bool,
    cues: Cues,
) -> Result<Value, EditError> {
    Merger { cues, appends: is_kustomization }.merge(document, part, "")
}

/// The keys and values that a part has in common with a node.
fn overlap(node: &Value, part: &Value) -> usize {
    match (node, part) {
        (Value::Object(old), Value::Object(new)) => {
            new.iter().filter_map(|(name, one)| Some(1 + overlap(old.get(name)?, one))).sum()
        }
        (Value::Array(old), Value::Array(new)) => {
            let same = |a: &Value, b: &Value| a.get("name") == b.get("name");
            new.iter()
                .filter_map(|one| {
                    old.iter().filter(|item| same(item, one)).map(|item| overlap(item, one)).max()
                })
                .sum()
        }
        _ => usize::from(node == part),
    }
}

#[derive(Clone, Copy)]
struct Merger {
    cues: Cues,
    /// Whether unrelated items are additions, as in the lists of a kustomization.
    appends: bool,
}

impl Merger {
    fn merge(self, old: &Value, new: &Value, name: &str) -> Result<Value, EditError> {
        match (old, new) {
            (Value::Object(old), Value::Object(new)) if !new.is_empty() => {
                let mut merged = old.clone();
                for (name, one) in new {
                    merged.insert(
                        name.clone(),
                        old.get(name)
                            .map_or_else(|| Ok(one.clone()), |old| self.merge(old, one, name))?,
                    );
                }
                Ok(Value::Object(merged))
            }
            (Value::Array(old), Value::Array(new)) if !new.is_empty() => {
                self.merge_lists(old, new, name).map(Value::Array)
            }
            (Value::Object(_) | Value::Array(_), Value::Null) => Ok(old.clone()),
            _ => Ok(new.clone()),
        }
    }

    fn merge_lists(
        self,
        old: &[Value],
        new: &[Value],
        name: &str,
    ) -> Result<Vec<Value>, EditError> {
        if let Some(key) = ITEM_KEYS
            .into_iter()
            .find(|key| old.iter().chain(new).all(|item| item.get(key).is_some()))
        {
            let mut merged = old.to_vec();
            for item in new {
                match merged.iter_mut().find(|one| one.get(key) == item.get(key)) {
                    Some(one) => *one = self.merge(one, item, name)?,
                    None => merged.push(item.clone()),
                }
            }
            return Ok(merged);
        }
        let kept = old.iter().filter(|item| new.contains(item)).count();
        let (dropped, added) = (old.len() - kept, new.iter().filter(|item| !old.contains(item)));
        match () {
            () if dropped == 0 || (self.cues.removes && kept >= dropped) => Ok(new.to_vec()),
            () if added.clone().next().is_none() => Ok(old.to_vec()),
            () if self.appends
                && !self.cues.removes
                && (kept == 0 || new.len() < old.len() || self.cues.adds) =>
            {
                Ok(old.iter().chain(added).cloned().collect())
            }
            () if new.len() >= old.len() && kept >= dropped => Ok(new.to_vec()),
            () if new.len() == old.len() && !self.cues.adds => {
                old.iter().zip(new).map(|(old, new)| self.merge(old, new, name)).collect()
            }
            () => Err(EditError::Unclear(format!(
                "it does not say whether its items replace those of `{name}` or join them"
            ))),
        }
    }
}
