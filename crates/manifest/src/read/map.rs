//! Builds a map during parsing, handling duplicate keys and `<<` merges.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use serde_json::{Map, Value};

use crate::span::{Node, NodeKind};

/// A member in the source: its key, the key's byte range and its value.
type Member = (String, Range<usize>, Node);

/// A map that is still being parsed.
#[derive(Default)]
pub(super) struct OpenMap {
    values: Map<String, Value>,
    members: Vec<Member>,
    merges: Vec<(Range<usize>, Node)>,
    /// Keys whose current value comes from a merge.
    inherited: BTreeSet<String>,
    /// Overridden keys, each with the index of the first member that is not overridden.
    overridden: Vec<(String, usize)>,
    key: Option<Key>,
    /// Set if the apparent map is really a plain scalar, like the item in `[fd00::]`.
    pub(super) as_scalar: Option<String>,
}

/// A key that is waiting for its value.
pub(super) enum Key {
    /// An ordinary key.
    Name(String, Range<usize>),
    /// `<<`.
    Merge(Range<usize>),
}

/// Why a merge is invalid or ambiguous.
pub(super) enum MergeError {
    /// The merged value is neither a map nor a list of maps.
    NotAMap,
    /// This key is also set above the merge. Parsers disagree on which value wins.
    OverridesKey(String),
}

impl OpenMap {
    /// Whether a key comes next.
    pub(super) fn expects_key(&self) -> bool {
        self.key.is_none()
    }

    /// The key that is waiting for its value.
    pub(super) fn pending_key(&self) -> Option<&str> {
        match &self.key {
            Some(Key::Name(name, _)) => Some(name),
            Some(Key::Merge(_)) => Some("<<"),
            None => None,
        }
    }

    /// Whether the key has been set explicitly, not by a merge.
    pub(super) fn has_explicit_key(&self, name: &str) -> bool {
        self.values.contains_key(name) && !self.inherited.contains(name)
    }

    /// Whether the map already has a merge key.
    pub(super) fn has_merge(&self) -> bool {
        !self.merges.is_empty()
    }

    /// Sets the key for the next value.
    pub(super) fn set_key(&mut self, key: Key) {
        self.key = Some(key);
    }

    /// The pending key and its byte range.
    pub(super) fn pending_key_mut(&mut self) -> Option<(&mut String, &mut Range<usize>)> {
        match &mut self.key {
            Some(Key::Name(name, span)) => Some((name, span)),
            Some(Key::Merge(_)) | None => None,
        }
    }

    /// Adds the value for the pending key. It overrides any earlier value, merged or explicit.
    ///
    /// # Errors
    /// [`MergeError`]. The map remains usable.
    pub(super) fn insert_value(&mut self, value: Value, node: Node) -> Result<(), MergeError> {
        match self.key.take() {
            Some(Key::Name(name, span)) => {
                if self.values.insert(name.clone(), value).is_some()
                    && !self.inherited.remove(&name)
                {
                    self.overridden.push((name.clone(), self.members.len()));
                }
                self.members.push((name, span, node));
                Ok(())
            }
            Some(Key::Merge(span)) => {
                let merged = merged_members(value, &node);
                self.merges.push((span, node));
                self.merge(merged.ok_or(MergeError::NotAMap)?)
            }
            None => Ok(()),
        }
    }

    fn merge(&mut self, merged: Map<String, Value>) -> Result<(), MergeError> {
        let mut above = None;
        for (name, value) in merged {
            if self.has_explicit_key(&name) {
                self.overridden.push((name.clone(), self.members.len()));
                above.get_or_insert_with(|| name.clone());
            }
            self.inherited.insert(name.clone());
            self.values.insert(name, value);
        }
        above.map_or(Ok(()), |name| Err(MergeError::OverridesKey(name)))
    }

    /// Returns the value and its syntax node. Overridden members are left out, and their byte
    /// ranges are added to `dead`.
    pub(super) fn finish(self, flow: bool, dead: &mut Vec<Range<usize>>) -> (Value, NodeKind) {
        let Self { values, mut members, merges, overridden: replaced, .. } = self;
        if !replaced.is_empty() {
            // The last entry for a key has the highest index.
            let from: HashMap<String, usize> = replaced.into_iter().collect();
            let mut number = 0..;
            members.retain(|(name, span, node)| {
                let number = number.next();
                let counts = from.get(name).is_none_or(|from| number >= Some(*from));
                if !counts {
                    dead.push(span.start..node.span.end.max(span.end));
                }
                counts
            });
        }
        (Value::Object(values), NodeKind::Map { flow, members, merges })
    }
}

/// The members that `<<` merges from a map or a list of maps. Earlier maps take precedence.
fn merged_members(value: Value, node: &Node) -> Option<Map<String, Value>> {
    match (value, &node.kind) {
        (Value::Object(members), _) => Some(members),
        (Value::Array(maps), NodeKind::List { .. }) => {
            let mut merged = Map::new();
            for map in maps.into_iter().rev() {
                let Value::Object(members) = map else { return None };
                merged.extend(members);
            }
            Some(merged)
        }
        _ => None,
    }
}
