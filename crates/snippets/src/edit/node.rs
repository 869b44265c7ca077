//! The tree that YAML and HCL have in common, on which a snippet is compared with a file.

use std::ops::Range;

use serde_json::Value;

/// What kind of value a node is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Shape {
    #[default]
    Scalar,
    Map,
    List,
    /// The nested blocks of one type in HCL: a list without brackets of its own.
    Blocks,
    /// A call of the function with this name. Its children are the arguments.
    Call(String),
    /// A key of a snippet whose value is left out.
    Elided,
}

/// A value of a file or a snippet.
#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    /// Its key in a map; empty in a list.
    pub(super) key: String,
    /// Where it is, for people: `spec.containers[web].image`.
    pub(super) path: String,
    pub(super) shape: Shape,
    pub(super) value: Value,
    /// In the order of the text.
    pub(super) children: Vec<Node>,
    /// The column of its children.
    pub(super) column: usize,
    /// In HCL, the bytes of its value, and those of its key and value.
    pub(super) span: Range<usize>,
    pub(super) entry: Range<usize>,
    /// Whether it says which object or item its parent is. Repeating or omitting it means nothing.
    pub(super) is_identity: bool,
    /// Whether a mark such as `# ...` says that it has more children than are shown, or
    /// stands for its value.
    pub(super) is_marked: bool,
    /// Whether the snippet breaks off in it, with a mark for the value of its last key.
    pub(super) is_broken_off: bool,
}

impl Node {
    /// Whether both are the same node, and not merely equal.
    pub(super) fn is(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }

    pub(super) fn is_list(&self) -> bool {
        matches!(self.shape, Shape::List | Shape::Blocks)
    }

    pub(super) fn child(&self, key: &str) -> Option<&Self> {
        self.children.iter().find(|child| child.key == key)
    }

    /// This node and all below it.
    pub(super) fn descendants(&self) -> Vec<&Self> {
        let mut found = vec![self];
        found.extend(self.children.iter().flat_map(Self::descendants));
        found
    }

    /// How many values it has.
    pub(super) fn size(&self) -> usize {
        if self.is_identity || matches!(self.shape, Shape::Elided) {
            0
        } else if self.children.is_empty() {
            1
        } else {
            self.children.iter().map(Self::size).sum()
        }
    }

    /// Whether this node of a snippet is a node of a file, apart from what its marks stand for.
    pub(super) fn abbreviates(&self, whole: &Self) -> bool {
        let is_in_whole = |child: &Self| {
            whole.children.iter().any(|own| own.key == child.key && child.abbreviates(own))
        };
        let has_all_or_mark = self.is_marked || self.children.len() == whole.children.len();
        self.value == whole.value
            || (self.shape == Shape::Elided && self.is_marked)
            || (self.shape == whole.shape
                && !self.children.is_empty()
                && has_all_or_mark
                && self.children.iter().all(is_in_whole))
    }

    /// Finds out whether a snippet breaks off, and notes that in the nodes that lead to its end.
    pub(super) fn note_break(&mut self) -> bool {
        self.is_broken_off = match self.children.last_mut() {
            Some(last) => last.note_break(),
            None => self.shape == Shape::Elided && self.is_marked,
        };
        self.is_broken_off
    }

    /// What a sentence would call it.
    pub(super) fn names(&self) -> Vec<&str> {
        let name = self.value.get("name").or(self.value.pointer("/metadata/name"));
        let mut names: Vec<&str> = name.and_then(Value::as_str).into_iter().collect();
        if self.key.is_empty() {
            names.extend(self.value.as_str().and_then(|text| text.split('=').next()));
        } else {
            names.push(&self.key);
            names.extend(self.key.rsplit(['.', '/']).next());
            names.extend(self.value.get("kind").and_then(Value::as_str));
        }
        names
    }

    /// Gives this node and all below it their paths.
    pub(super) fn set_paths(&mut self, path: String) {
        for (index, child) in self.children.iter_mut().enumerate() {
            let own = match (child.key.as_str(), child.value.get("name").and_then(Value::as_str)) {
                ("", Some(name)) => format!("{path}[{name}]"),
                ("", None) => format!("{path}[{index}]"),
                (key, _) if path.is_empty() => key.to_owned(),
                (key, _) => format!("{path}.{key}"),
            };
            child.set_paths(own);
        }
        self.path = path;
    }
}

/// What a part of a snippet has in common with a node of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Overlap {
    /// Values that are equal, or are versions of the same thing.
    pub(super) values: usize,
    pub(super) keys: usize,
}

impl Overlap {
    pub(super) fn between(old: &Node, new: &Node) -> Self {
        if old.shape != new.shape {
            return Self::default();
        }
        if new.shape == Shape::Scalar {
            let is_related = old.value == new.value || is_same_setting(old, new);
            return Self { values: usize::from(is_related), keys: 0 };
        }
        let mut total = Self::default();
        for child in &new.children {
            let is_counterpart = |own: &&Node| {
                own.key == child.key
                    && (!new.is_list() || own.value.get("name") == child.value.get("name"))
            };
            let counterparts = old.children.iter().filter(is_counterpart);
            if let Some(best) = counterparts.map(|own| Self::between(own, child)).max() {
                total.values += best.values;
                total.keys += best.keys + usize::from(!child.key.is_empty());
            }
        }
        total
    }

    pub(super) fn is_empty(self) -> bool {
        self == Self::default()
    }
}

/// Whether two texts differ only in what they assign: `--level=info` and `--level=debug`, or
/// `web:1.4` and `web:1.5`.
pub(super) fn is_same_setting(old: &Node, new: &Node) -> bool {
    fn name(node: &Node) -> Option<&str> {
        let text = node.value.as_str().filter(|text| !text.contains('\n'))?;
        let versioned = || text.rsplit_once(':').filter(|(_, version)| !version.contains('/'));
        text.split_once('=').or_else(versioned).map(|(name, _)| name)
    }
    name(old).is_some() && name(old) == name(new)
}
