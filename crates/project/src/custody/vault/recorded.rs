//! What a stored plan shows and what it hides.
//!
//! Before an apply, the target is observed again and compared with the plan. The detector may have
//! changed since, so each value takes the form in which the plan has it: in clear, as a mask, or
//! with masked parts. Masks are computed anew, so a changed value never takes a recorded form.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{BuildHasher, RandomState};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Effect;
use countersign_manifest::document::stack::Stack;
use countersign_manifest::mask::{self, is_masked};
use serde_json::Value;

/// An index of the values in a plan.
#[derive(Debug, Default)]
pub struct Recorded {
    hasher: RandomState,
    /// Hashes of all keys, strings and numbers. They only choose a form; values are compared later.
    clear: HashSet<u64>,
    masks: HashSet<String>,
    /// Strings with masked parts, by their change; `None` for the stack or module itself.
    partial: BTreeMap<Option<ResourceId>, BTreeSet<String>>,
    /// Variables and parameters that the plan shows, by the path of their nested stack.
    shown_inputs: BTreeMap<String, BTreeSet<String>>,
}

impl Recorded {
    /// Indexes the observed values of a plan.
    pub fn of(effect: &Effect) -> Self {
        let mut recorded = Self::default();
        for change in &effect.changes {
            recorded.add(Some(&change.id), &change.before);
            recorded.add(Some(&change.id), &change.after);
            let because = change.preview.because.as_str();
            let messages = change.warnings.iter().map(String::as_str).chain([because]);
            messages.for_each(|text| recorded.add_clear(text));
        }
        recorded.add(
            None,
            &serde_json::to_value((effect.stack(), effect.module())).unwrap_or_default(),
        );
        if let Some(module) = effect.module() {
            recorded.add_inputs("", module.variables.iter());
        }
        if let Some(stack) = effect.stack() {
            recorded.add_parameters("", stack);
        }
        recorded
    }

    /// Indexes one object of a plan.
    pub fn of_object(id: &ResourceId, object: &Value) -> Self {
        let mut recorded = Self::default();
        recorded.add(Some(id), object);
        recorded
    }

    fn add(&mut self, change: Option<&ResourceId>, value: &Value) {
        match value {
            Value::Null | Value::Bool(_) => {}
            Value::Number(number) => self.add_clear(&number.to_string()),
            Value::String(text) => {
                self.add_clear(text);
                if mask::is_mask(text) {
                    self.masks.insert(text.clone());
                } else if mask::occurs_in_text(text) {
                    self.partial.entry(change.cloned()).or_default().insert(text.clone());
                }
            }
            Value::Array(items) => items.iter().for_each(|item| self.add(change, item)),
            Value::Object(members) => {
                for (key, member) in members {
                    self.add_clear(key);
                    self.add(change, member);
                }
            }
        }
    }

    fn add_clear(&mut self, text: &str) {
        self.clear.insert(self.hasher.hash_one(text));
    }

    fn add_parameters(&mut self, path: &str, stack: &Stack) {
        let all = stack.deployed.iter().flat_map(|one| &one.parameters).chain(&stack.parameters);
        // An empty parameter stands for one that CloudFormation does not reveal.
        self.add_inputs(path, all.filter(|(_, value)| **value != ""));
        for (logical, nested) in &stack.nested {
            self.add_parameters(&format!("{path}.{logical}"), nested);
        }
    }

    fn add_inputs<'i>(
        &mut self,
        path: &str,
        inputs: impl Iterator<Item = (&'i String, &'i Value)>,
    ) {
        let shown = inputs.filter(|(_, value)| !is_masked(value));
        let names = shown.map(|(name, _)| name.clone());
        self.shown_inputs.entry(path.to_owned()).or_default().extend(names);
    }

    /// Whether the plan has this text in clear.
    pub fn shows(&self, text: &str) -> bool {
        !self.clear.is_empty() && self.clear.contains(&self.hasher.hash_one(text))
    }

    /// Whether the plan has all strings and numbers of a value in clear.
    pub fn shows_value(&self, value: &Value) -> bool {
        !self.clear.is_empty()
            && match value {
                Value::Null | Value::Bool(_) => true,
                Value::Number(number) => self.shows(&number.to_string()),
                Value::String(text) => self.shows(text),
                Value::Array(items) => items.iter().all(|item| self.shows_value(item)),
                Value::Object(members) => members.values().all(|member| self.shows_value(member)),
            }
    }

    /// Whether the plan shows a parameter of the named stack, or with `""` a variable of its module.
    pub fn shows_input(&self, stack: &str, name: &str) -> bool {
        let path = stack.trim_start_matches(|c| c != '.');
        self.shown_inputs.get(path).is_some_and(|names| names.contains(name))
    }

    pub(super) fn has_masks(&self) -> bool {
        !self.masks.is_empty() || !self.partial.is_empty()
    }

    pub(super) fn has_mask(&self, mask: &str) -> bool {
        self.masks.contains(mask)
    }

    /// The recorded string that is `text` with some parts replaced by their `mask_of`.
    pub(super) fn partial_form(
        &self,
        resource: &ResourceId,
        text: &str,
        mask_of: impl Fn(&str) -> Option<String>,
    ) -> Option<&String> {
        let forms = [Some(resource.clone()), None].map(|owner| self.partial.get(&owner));
        forms
            .into_iter()
            .flatten()
            .flatten()
            .find(|form| rest_after(form, text, &mask_of) == Some(""))
    }
}

/// What is left of `text` behind the part that `form` stands for.
fn rest_after<'t>(
    form: &str,
    text: &'t str,
    mask_of: impl Fn(&str) -> Option<String>,
) -> Option<&'t str> {
    let mut masks = mask::find(form).peekable();
    let mut rest = text.strip_prefix(form.get(..masks.peek()?.start)?)?;
    while let Some(range) = masks.next() {
        let follows = form.get(range.end..masks.peek().map_or(form.len(), |next| next.start))?;
        let mask = form.get(range)?;
        let is_end = |end: &usize| {
            let Some((part, behind)) = rest.split_at_checked(*end) else { return false };
            let fits =
                if follows.is_empty() { behind.is_empty() } else { behind.starts_with(follows) };
            fits && (part == mask || mask_of(part).as_deref() == Some(mask))
        };
        let end = (1..=rest.len()).find(is_end)?;
        rest = rest.get(end + follows.len()..)?;
    }
    Some(rest)
}
