//! Asks Helm which values a chart ignores: those that a new version no longer reads, and new ones that
//! change nothing.
//!
//! A key is ignored if the chart renders the same without it, and with another value. Each question
//! takes a run of Helm, so the text of the chart first selects the keys that are in doubt.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex::Regex;
use serde_json::{Value, json};

use super::value_names::{Naming, ValueNames};
use super::{ChartRelease, Release};
use crate::gitops::engine::Engine;
use crate::gitops::failure::Built;
use crate::gitops::tree::Blob;
use crate::gitops::value::{Fields, digest, merge, parse};

/// How many keys of one release Helm is asked about.
const MAX_QUESTIONS: usize = 24;

/// Matches a top-level key with a YAML anchor in it. Other keys may use its values.
static ANCHOR: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?m)^([A-Za-z0-9_-]+):(?: +&|\n(?: .*\n|\n)*? .*[:-] &)").ok());

/// The ignored keys of a release, as dotted paths.
#[derive(Debug, Default)]
pub(in crate::gitops) struct IgnoredValues {
    /// The old chart used them.
    no_longer_read: BTreeSet<String>,
    /// The change adds or edits them.
    without_effect: BTreeSet<String>,
    /// They are in doubt, but there are too many to ask about.
    untried: Vec<String>,
}

impl IgnoredValues {
    /// One warning for each kind, however many keys it has.
    pub(in crate::gitops) fn messages(self) -> Vec<String> {
        let mut messages = Vec::new();
        if let Some(values) = name_values(self.no_longer_read, "any") {
            messages.push(format!(
                "the new chart no longer reads {values}; look for its new name in the chart's values"
            ));
        }
        if let Some(values) = name_values(self.without_effect, "each") {
            messages.push(format!(
                "{values} changes nothing that the chart renders; it is misspelled, wrongly indented, needless or for another chart"
            ));
        }
        if let Some(first) = self.untried.first() {
            let count = self.untried.len();
            messages.push(format!(
                "the chart may ignore too many values to try them all; check the remaining {count}, such as {first}"
            ));
        }
        messages
    }
}

/// `the value a`, or `each of the values a, b`.
fn name_values(keys: BTreeSet<String>, quantifier: &str) -> Option<String> {
    match Vec::from_iter(keys).as_slice() {
        [] => None,
        [key] => Some(format!("the value {key}")),
        keys => Some(format!("{quantifier} of the values {}", keys.join(", "))),
    }
}

/// The ids of the values files that several charts get. Each chart reads only a part of such a file.
#[derive(Debug, Default)]
pub(in crate::gitops) struct SharedValues(BTreeSet<String>);

impl SharedValues {
    pub(in crate::gitops) fn among<'r>(releases: impl Iterator<Item = &'r ChartRelease>) -> Self {
        let mut first_charts = BTreeMap::new();
        let mut shared = BTreeSet::new();
        let mut given = BTreeSet::new();
        for source in releases {
            let chart = &source.chart.digest;
            given.extend(source.release.values.iter().map(Blob::id));
            for file in source.values_files() {
                if *first_charts.entry(file.id()).or_insert(chart) != chart {
                    shared.insert(file.id().to_owned());
                }
            }
        }
        // Two charts may have equal defaults, and neither gets those of the other.
        shared.retain(|id| given.contains(id.as_str()));
        Self(shared)
    }
}

/// A release before or after the change.
struct Side<'r> {
    source: &'r ChartRelease,
    /// What the user has set. That includes the defaults of a chart in the repository.
    values: Value,
    names: ValueNames,
}

/// Why a key is in doubt.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    /// The new chart names it less clearly than the old one.
    Dropped,
    /// It is new, and the chart does not name it.
    Added,
    /// It has another value, and the chart does not name it.
    Edited,
}

/// Finds the keys in doubt.
struct Search<'s, 'r> {
    old: Option<&'s Side<'r>>,
    new: &'s Side<'r>,
    /// The keys that need no question, with all below them.
    settled: BTreeSet<String>,
    doubts: Vec<(Doubt, Vec<String>)>,
}

impl Search<'_, '_> {
    fn visit(&mut self, path: &[String], value: &Value) {
        if self.settled.contains(&path.join(".")) {
            return;
        }
        if let Some(doubt) = self.doubt_about(path, value) {
            self.doubts.push((doubt, path.to_vec()));
            return;
        }
        for (key, member) in value.members("") {
            self.visit(&[path, std::slice::from_ref(key)].concat(), member);
        }
    }

    fn doubt_about(&self, path: &[String], value: &Value) -> Option<Doubt> {
        // Null removes a default, and an empty map or list sets nothing.
        if path.is_empty() || altered(value) == *value {
            return None;
        }
        let earlier = self.old.and_then(|old| Some((old, value_at(&old.values, path)?)));
        let is_same_chart =
            |old: &Side<'_>| old.source.chart.digest == self.new.source.chart.digest;
        if earlier.is_some_and(|(old, earlier)| earlier == value && is_same_chart(old)) {
            return None;
        }
        let naming = self.new.names.naming(path);
        match earlier {
            None if !value.is_object() && self.new.names.passes_over(path) => Some(Doubt::Added),
            _ if naming == Naming::Path => None,
            None => Some(Doubt::Added),
            Some((old, _)) if naming < old.names.naming(path) => Some(Doubt::Dropped),
            Some((_, earlier)) => (earlier != value && !value.is_object()).then_some(Doubt::Edited),
        }
    }
}

impl Engine {
    /// What the `new` release ignores since the change. `old` is `None` for a new release.
    pub(in crate::gitops) fn ignored_values(
        &self,
        old: Option<&ChartRelease>,
        new: &ChartRelease,
        shared: &SharedValues,
    ) -> Built<IgnoredValues> {
        let old = old.map(|old| self.side(old)).transpose()?;
        let new = self.side(new)?;
        let settled = self.settled_keys(&new)?;
        let mut search = Search { old: old.as_ref(), new: &new, settled, doubts: Vec::new() };
        search.visit(&[], &new.values);
        let mut doubts = search.doubts;
        for file in new.source.values_files().filter(|file| shared.0.contains(file.id())) {
            let values = parse("values", self.bytes(file)?)?;
            doubts.retain(|(doubt, path)| {
                *doubt == Doubt::Dropped || value_at(&values, path).is_none()
            });
        }
        // The usual edit shows its effect without another run of Helm.
        if let Some(old) = &old
            && doubts.iter().any(|(doubt, _)| *doubt == Doubt::Edited)
            && self.rendered(old.source)? != self.rendered(new.source)?
        {
            doubts.retain(|(doubt, _)| *doubt != Doubt::Edited);
        }
        doubts.sort();
        if new.source.chart.is_local && !doubts.is_empty() {
            self.drop_switched_off(&new, &mut doubts)?;
        }

        let mut ignored = IgnoredValues::default();
        // One answer does for a whole block, such as one that is indented wrongly.
        for block in new_blocks(&doubts, old.as_ref()).iter().take(MAX_QUESTIONS) {
            if self.ignores(new.source, block)? {
                ignored.without_effect.insert(block.join("."));
                doubts.retain(|(_, path)| !path.starts_with(block));
            }
        }
        for (doubt, path) in doubts.iter().take(MAX_QUESTIONS) {
            if !self.ignores(new.source, path)? {
                continue;
            }
            if *doubt != Doubt::Dropped {
                ignored.without_effect.insert(path.join("."));
            } else if let Some(old) = &old
                && self.differs_without(old.source, path)?
            {
                ignored.no_longer_read.insert(path.join("."));
            }
        }
        ignored.untried =
            doubts.iter().skip(MAX_QUESTIONS).map(|(_, path)| path.join(".")).collect();
        Ok(ignored)
    }

    /// The defaults of a chart also serve features that only its users switch on. Such a block is named by
    /// the templates and changes nothing as a whole, or it is for a subchart and has `enabled: false`.
    fn drop_switched_off(
        &self,
        side: &Side<'_>,
        doubts: &mut Vec<(Doubt, Vec<String>)>,
    ) -> Built<()> {
        let mut blocks = BTreeSet::from_iter(
            doubts.iter().filter_map(|(_, path)| Some(path.get(..1)?.to_vec())),
        );
        for file in &side.source.release.values {
            let given = parse("values", self.bytes(file)?)?;
            blocks.retain(|block| value_at(&given, block).is_none());
        }
        for block in blocks.iter().take(MAX_QUESTIONS) {
            let is_disabled = side.names.dependencies().any(|name| block.contains(name))
                && value_at(&side.values, block)
                    .is_some_and(|settings| settings.at("enabled") == &Value::Bool(false));
            if side.names.naming(block) == Naming::Path
                && (is_disabled || self.ignores(side.source, block)?)
            {
                doubts.retain(|(doubt, path)| *doubt == Doubt::Dropped || !path.starts_with(block));
            }
        }
        Ok(())
    }

    fn side<'r>(&self, source: &'r ChartRelease) -> Built<Side<'r>> {
        let mut values = json!({});
        for file in source.values_files() {
            merge(&mut values, &parse("values", self.bytes(file)?)?);
        }
        Ok(Side { source, values, names: self.value_names(&source.chart)? })
    }

    /// The keys that are used in a way that no run of Helm can show here.
    fn settled_keys(&self, side: &Side<'_>) -> Built<BTreeSet<String>> {
        let mut keys = BTreeSet::new();
        for text in self.texts(side.source.values_files().collect())? {
            let anchored = ANCHOR.iter().flat_map(|pattern| pattern.captures_iter(&text));
            keys.extend(anchored.filter_map(|found| Some(found.get(1)?.as_str().to_owned())));
        }
        if side.source.chart.is_partial {
            keys.extend(side.names.dependencies().cloned());
            keys.insert("global".to_owned());
        }
        Ok(keys)
    }

    fn ignores(&self, source: &ChartRelease, path: &[String]) -> Built<bool> {
        // A value that equals a default in a template is read, although leaving it out changes nothing.
        Ok(!self.differs_without(source, path)?
            && !self.differs_with(source, path, |value| Some(altered(value)))?)
    }

    fn differs_without(&self, source: &ChartRelease, path: &[String]) -> Built<bool> {
        self.differs_with(source, path, |_| None)
    }

    /// Whether the chart renders something else, or fails, if a key is replaced or removed.
    fn differs_with(
        &self,
        source: &ChartRelease,
        path: &[String],
        replacement: fn(&Value) -> Option<Value>,
    ) -> Built<bool> {
        let mut trial = source.clone();
        let defaults = trial.chart.files.get_mut("values.yaml").filter(|_| source.chart.is_local);
        for file in defaults.into_iter().chain(&mut trial.release.values) {
            let mut values = parse("values", self.bytes(file)?)?;
            if replace_at(&mut values, path, replacement).is_some() {
                *file = Blob::new(values.to_string());
            }
        }
        trial.chart.digest = digest(&trial.chart.files);
        Ok(self.rendered(&trial).ok() != Some(self.rendered(source)?))
    }

    /// A digest of the objects that leaves out random values.
    fn rendered(&self, source: &ChartRelease) -> Built<String> {
        let release = Release { checks_schema: false, ..source.release.clone() };
        let output = self.template(&source.chart, &release)?;
        self.cached(&self.entry(&output.key, "steady-texts"), || {
            Ok(digest(&self.steady_texts(&output)?))
        })
    }
}

/// The outermost new maps that have several keys in doubt.
fn new_blocks(doubts: &[(Doubt, Vec<String>)], old: Option<&Side<'_>>) -> Vec<Vec<String>> {
    let mut counts: BTreeMap<&[String], usize> = BTreeMap::new();
    for (_, path) in doubts {
        let mut parents = (1..path.len()).filter_map(|length| path.get(..length));
        let block =
            parents.find(|parent| old.is_none_or(|old| value_at(&old.values, parent).is_none()));
        if let Some(block) = block {
            *counts.entry(block).or_default() += 1;
        }
    }
    counts.into_iter().filter(|(_, count)| *count > 1).map(|(block, _)| block.to_vec()).collect()
}

pub(super) fn value_at<'v>(values: &'v Value, path: &[String]) -> Option<&'v Value> {
    path.iter().try_fold(values, |value, key| value.get(key))
}

/// `None` if the values lack the key.
fn replace_at(
    values: &mut Value,
    path: &[String],
    replacement: fn(&Value) -> Option<Value>,
) -> Option<()> {
    let (key, parents) = path.split_last()?;
    let parent = parents.iter().try_fold(values, |value, key| value.get_mut(key))?;
    let members = parent.as_object_mut()?;
    if let Some(value) = replacement(&members.remove(key)?) {
        members.insert(key.clone(), value);
    }
    Some(())
}

/// A value of the same shape in which every scalar differs.
fn altered(value: &Value) -> Value {
    match value {
        Value::Null => Value::Null,
        Value::Bool(switch) => Value::Bool(!switch),
        Value::Number(number) => json!(if number.as_u64() == Some(1) { 2 } else { 1 }),
        Value::String(text) => format!("{text}x").into(),
        Value::Array(items) => items.iter().map(altered).collect(),
        Value::Object(members) => {
            members.iter().map(|(key, member)| (key.clone(), altered(member))).collect()
        }
    }
}
