//! Finds the free text that both sides of a change have. Where it is decides that, never how it looks.

use countersign_manifest::document::effect::Change;
use countersign_manifest::document::json::item_name;
use countersign_manifest::mask::SECRET_DATA_FIELDS;
use countersign_manifest::object::is_builtin;
use serde_json::{Map, Value};

/// Everything below these members is free text.
const FREE_TEXT: [&str; 5] = ["annotations", "args", "binaryData", "command", "data"];
/// The same in custom resources, which pass settings on to a chart or a program.
const CUSTOM_FREE_TEXT: [&str; 12] = [
    "arguments",
    "config",
    "configs",
    "configuration",
    "env",
    "extraArgs",
    "options",
    "parameters",
    "settings",
    "substitute",
    "values",
    "valuesObject",
];
/// Nothing below these is free text: they select objects, or describe a format.
const STRUCTURAL: [&str; 6] =
    ["labels", "matchExpressions", "matchLabels", "openAPIV3Schema", "selector", "valueFrom"];
/// Annotations that say who manages an object. The record and the built-in policies read them.
const MANAGEMENT_ANNOTATIONS: [&str; 6] = [
    "argocd.argoproj.io/hook",
    "countersign/replace",
    "helm.sh/hook",
    "helm.sh/resource-policy",
    "meta.helm.sh/release-name",
    "meta.helm.sh/release-namespace",
];

/// A string that a change leaves as it is.
#[derive(Debug)]
pub(super) struct UntouchedText {
    /// The name of its member, list or variable.
    pub(super) name: String,
    /// Its JSON pointer in `before`.
    pub(super) before: String,
    /// Its JSON pointer in `after`.
    pub(super) after: String,
}

/// The untouched free text of a change. `guide` has the shape of the object, and `is_wanted` decides by
/// what that has in the place of each text.
pub(super) fn find(
    change: &Change,
    guide: Option<&Value>,
    is_wanted: fn(Option<&Value>) -> bool,
) -> Vec<UntouchedText> {
    let mut finder = Finder {
        is_custom: !is_builtin(change.resource.group()),
        is_secret: change.resource.is_secret(),
        is_wanted,
        path: Vec::new(),
        found: Vec::new(),
    };
    let root =
        Field { before: &change.before, after: &change.after, guide, name: "", is_free: false };
    finder.visit(root);
    finder.found
}

/// The position in `others` of each of the `items`: by name if it has one, and else the same position.
pub(super) fn counterparts(items: &[Value], others: &[Value]) -> Vec<Option<usize>> {
    if items.iter().map(item_name).eq(others.iter().map(item_name)) {
        return (0..items.len()).map(Some).collect();
    }
    let counterpart = |(position, item): (usize, &Value)| {
        let Some(name) = item_name(item) else { return others.get(position).map(|_| position) };
        // A variable can be given twice.
        let earlier =
            items.iter().take(position).filter(|one| item_name(one) == Some(name)).count();
        let namesakes = others.iter().enumerate().filter(|(_, one)| item_name(one) == Some(name));
        namesakes.map(|(position, _)| position).nth(earlier)
    };
    items.iter().enumerate().map(counterpart).collect()
}

/// The same field on both sides of a change.
#[derive(Clone, Copy)]
struct Field<'v> {
    before: &'v Value,
    after: &'v Value,
    guide: Option<&'v Value>,
    name: &'v str,
    is_free: bool,
}

enum Step<'v> {
    Member(&'v str),
    Item { before: usize, after: usize },
}

struct Finder<'v> {
    is_custom: bool,
    is_secret: bool,
    is_wanted: fn(Option<&Value>) -> bool,
    path: Vec<Step<'v>>,
    found: Vec<UntouchedText>,
}

impl<'v> Finder<'v> {
    fn visit(&mut self, field: Field<'v>) {
        match (field.before, field.after) {
            (Value::Object(old), Value::Object(new)) => self.visit_members(field, old, new),
            (Value::Array(old), Value::Array(new)) => self.visit_items(field, old, new),
            (Value::String(old), Value::String(new)) => {
                // Several lines are a file or a script, whatever the member is called.
                let is_free = field.is_free || new.contains('\n');
                if is_free && old == new && !new.is_empty() && (self.is_wanted)(field.guide) {
                    self.found.push(self.text_here(field.name));
                }
            }
            _ => {}
        }
    }

    fn visit_members(
        &mut self,
        outer: Field<'v>,
        old: &'v Map<String, Value>,
        new: &'v Map<String, Value>,
    ) {
        let is_item = matches!(self.path.last(), Some(Step::Item { .. }));
        let own_name = item_name(outer.after).filter(|_| is_item);
        for (key, after) in new {
            let Some(before) = old.get(key) else { continue };
            let key = key.as_str();
            // Items are paired by their names, so those must stay.
            if (key == "name" && own_name.is_some()) || self.stays(outer, key, after) {
                continue;
            }
            let variable = own_name.filter(|_| key == "value");
            let is_free = outer.is_free
                || variable.is_some()
                || FREE_TEXT.contains(&key)
                || (self.is_custom && CUSTOM_FREE_TEXT.contains(&key));
            let guide = outer.guide.and_then(|guide| guide.get(key));
            self.path.push(Step::Member(key));
            self.visit(Field { before, after, guide, name: variable.unwrap_or(key), is_free });
            self.path.pop();
        }
    }

    fn stays(&self, outer: Field<'v>, key: &str, value: &Value) -> bool {
        (STRUCTURAL.contains(&key) && !value.is_string())
            || (outer.name == "annotations" && MANAGEMENT_ANNOTATIONS.contains(&key))
            // These are masks, and a plan is stale if they change.
            || (self.is_secret && self.path.is_empty() && SECRET_DATA_FIELDS.contains(&key))
    }

    fn visit_items(&mut self, outer: Field<'v>, old: &'v [Value], new: &'v [Value]) {
        // A list of words, such as a command line, is one value: who changes it must see all of it.
        if !new.iter().all(Value::is_object) && old != new {
            return;
        }
        let guides = outer.guide.and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
        let positions = counterparts(new, old).into_iter().zip(counterparts(new, guides));
        for (position, (after, (in_old, in_guide))) in new.iter().zip(positions).enumerate() {
            let Some((in_old, before)) = in_old.and_then(|at| Some((at, old.get(at)?))) else {
                continue;
            };
            let guide = in_guide.and_then(|at| guides.get(at));
            self.path.push(Step::Item { before: in_old, after: position });
            self.visit(Field { before, after, guide, ..outer });
            self.path.pop();
        }
    }

    fn text_here(&self, name: &str) -> UntouchedText {
        let mut text =
            UntouchedText { name: name.to_owned(), before: String::new(), after: String::new() };
        for step in &self.path {
            let (before, after) = match step {
                Step::Member(key) => {
                    let segment = key.replace('~', "~0").replace('/', "~1");
                    (segment.clone(), segment)
                }
                Step::Item { before, after } => (before.to_string(), after.to_string()),
            };
            text.before.extend(["/", &before]);
            text.after.extend(["/", &after]);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{Field, Finder};

    /// The untouched text of a custom resource with these `sources`.
    fn untouched(before: &Value, after: &Value) -> Vec<String> {
        let (before, after) = (json!({"sources": before}), json!({"sources": after}));
        let mut finder = Finder {
            is_custom: true,
            is_secret: false,
            is_wanted: |_| true,
            path: Vec::new(),
            found: Vec::new(),
        };
        let root = Field { before: &before, after: &after, guide: None, name: "", is_free: false };
        finder.visit(root);
        finder.found.into_iter().map(|text| text.after).collect()
    }

    #[test]
    fn objects_without_names_are_paired_by_position() {
        let source = |revision: &str, values: &str| json!({"revision": revision, "values": values});
        let before = json!([source("1", "a"), source("1", "b")]);
        let both = ["/sources/0/values", "/sources/1/values"];
        assert_eq!(untouched(&before, &json!([source("2", "a"), source("1", "b")])), both);
        let longer = json!([source("1", "a"), source("1", "b"), source("1", "c")]);
        assert_eq!(untouched(&before, &longer), both);
        let edited = json!([source("1", "c"), source("1", "b")]);
        assert_eq!(untouched(&before, &edited), ["/sources/1/values"]);
    }

    #[test]
    fn a_command_line_that_changes_is_shown_whole() {
        let source = |level: &str| json!([{"args": ["--level", level], "values": "a"}]);
        assert_eq!(untouched(&source("info"), &source("debug")), ["/sources/0/values"]);
    }
}
