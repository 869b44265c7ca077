//! Finds the settings of a program that an edit changes, wherever they are written: in fields,
//! variables, options or the text of a configuration file. `risk/settings-*.risk.toml` know the names
//! that mean the same in most programs.

use countersign_core::document::ids::Pointer;
use countersign_manifest::mask;
use serde_json::{Value, json};

use super::diff::pair_items;
use super::equivalent::are_equivalent;
use super::pattern::{is_present, items};
use super::setting_syntax::{parse_file, parse_options};
use super::{Match, RuleSet, Subject};

/// The type under which rule files describe the settings of any program.
const SETTING: &str = "program/setting";

/// How many names of a setting's path its rules and its sentence get.
const MAX_NAMES: usize = 3;

/// Text inside text is parsed to this depth: a file, and the options in one of its values.
const MAX_TEXT_DEPTH: usize = 2;

/// A value before and after; `None` where it is absent.
type Sides<'v> = [Option<&'v Value>; 2];

/// A changed value, or a list item that exists on one side only.
#[derive(Debug)]
pub(crate) struct Setting {
    /// The last names of its path, such as `layout.shardsCount`, `--policy` or `LOG_LEVEL`.
    pub(crate) name: String,
    /// The field that has it.
    pub(crate) at: Pointer,
    pub(crate) before: Option<Value>,
    pub(crate) after: Option<Value>,
}

impl Setting {
    /// The list item that is added or removed, if it is one.
    pub(crate) fn lone_item(&self) -> Option<&Value> {
        self.before.as_ref().xor(self.after.as_ref()).filter(|value| value.is_object())
    }

    /// Its own name, without those of the fields around it.
    pub(crate) fn last_name(&self) -> &str {
        self.name.rsplit('.').next().unwrap_or_default()
    }

    /// What the rule files say about a setting with this name. `program` is an image or a kind.
    pub(crate) fn evaluate<'r>(&self, rules: &'r RuleSet, program: &str) -> Vec<Match<'r>> {
        // A name is only a hint, so it must not turn a value that nobody can read into the worst.
        let is_unreadable = |value: &Value| {
            mask::occurs_in(value) || value.as_str().is_some_and(|text| text.contains('$'))
        };
        if self.lone_item().is_some() || self.before.iter().chain(&self.after).any(is_unreadable) {
            return Vec::new();
        }
        let letters = self.name.chars().filter(char::is_ascii_alphanumeric);
        let name: String = letters.collect();
        let [before, after] = [&self.before, &self.after]
            .map(|value| json!({"name": name, "program": program, "value": {&self.name: value}}));
        let mut matches = rules.evaluate(&Subject::new(SETTING, &before, &after)).matches;
        for matched in &mut matches {
            matched.path = self.at.clone();
        }
        matches
    }
}

/// The settings that differ between two versions of the field `at`, of an object in `namespace`.
pub(crate) fn changed_settings(at: &Pointer, sides: Sides<'_>, namespace: &str) -> Vec<Setting> {
    let mut walker = Walker { namespace, found: Vec::new() };
    walker.compare(&Place { at: at.clone(), names: Vec::new(), text_depth: 0 }, sides);
    walker.found
}

/// Where a value is.
#[derive(Clone)]
struct Place {
    at: Pointer,
    names: Vec<String>,
    /// How often text was parsed on the way. A pointer ends at the first.
    text_depth: usize,
}

impl Place {
    fn item(&self, segment: &str) -> Self {
        let at = if self.text_depth == 0 { self.at.join(segment) } else { self.at.clone() };
        Self { at, ..self.clone() }
    }

    fn member(&self, name: &str) -> Self {
        let mut inner = self.item(name);
        inner.names.push(name.to_owned());
        inner
    }

    /// The names in a file or among options stand alone.
    fn inside_text(&self) -> Self {
        Self { at: self.at.clone(), names: Vec::new(), text_depth: self.text_depth + 1 }
    }
}

struct Walker<'n> {
    namespace: &'n str,
    found: Vec<Setting>,
}

impl Walker<'_> {
    // Recursion is bounded by the depth limit that applies when a document is parsed.
    fn compare(&mut self, place: &Place, sides: Sides<'_>) {
        let sides = sides.map(|side| side.filter(|value| is_present(value)));
        let name = place.names.last().map_or("", String::as_str);
        let is_same = match sides {
            [Some(old), Some(new)] => are_equivalent(name, old, new, self.namespace),
            [old, new] => old == new,
        };
        if is_same {
            return;
        }
        let values = || sides.into_iter().flatten();
        if values().all(Value::is_object) {
            self.compare_members(place, sides);
        } else if values().all(Value::is_array) && values().flat_map(items).all(Value::is_object) {
            self.compare_items(place, sides);
        } else if let Some([old, new]) = parse_both(place, sides) {
            self.compare(&place.inside_text(), [old.as_ref(), new.as_ref()]);
        } else {
            self.record(place, sides);
        }
    }

    fn compare_members(&mut self, place: &Place, sides: Sides<'_>) {
        let maps = sides.into_iter().flatten().filter_map(Value::as_object);
        let names: std::collections::BTreeSet<&String> = maps.flat_map(|map| map.keys()).collect();
        for name in names {
            self.compare(&place.member(name), sides.map(|side| side?.get(name)));
        }
    }

    fn compare_items(&mut self, place: &Place, sides: Sides<'_>) {
        let [before, after] = sides.map(|side| side.map_or(&[][..], items));
        for (position, pair) in pair_items(before, after) {
            let item = place.item(&position.to_string());
            if let Some(name) = variable_name(pair) {
                let variable = Place { names: vec![name.to_owned()], ..item };
                self.compare(&variable, pair.map(|side| side?.get("value")));
            } else if pair.contains(&None) {
                self.record(&item, pair);
            } else {
                self.compare(&item, pair);
            }
        }
    }

    fn record(&mut self, place: &Place, sides: Sides<'_>) {
        let last = place.names.iter().skip(place.names.len().saturating_sub(MAX_NAMES));
        let name = last.map(String::as_str).collect::<Vec<_>>().join(".");
        let [before, after] = sides.map(Option::<&Value>::cloned);
        self.found.push(Setting { name, at: place.at.clone(), before, after });
    }
}

/// The name of an item that has a `name` and a `value` on each side on which it exists.
fn variable_name<'v>(pair: Sides<'v>) -> Option<&'v str> {
    let mut sides = pair.into_iter().flatten();
    let name = sides.clone().next()?.get("name")?.as_str()?;
    sides.all(|item| item.get("value").is_some()).then_some(name)
}

/// Both sides as maps of settings, if each is absent, a file or a list of options.
fn parse_both(place: &Place, sides: Sides<'_>) -> Option<[Option<Value>; 2]> {
    if place.text_depth >= MAX_TEXT_DEPTH {
        return None;
    }
    let is_command = place.names.last().is_some_and(|name| name == "args" || name == "command");
    let [old, new] = sides.map(|side| match side {
        Some(value) => parse_options(value, is_command).or_else(|| parse_file(value)).map(Some),
        None => Some(None),
    });
    Some([old?, new?])
}
