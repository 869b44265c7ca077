//! Tells how clearly the text of a chart names a key of its values. That proves nothing, and only
//! decides which keys Helm is asked about.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Chart;
use super::ignored_values::value_at;
use super::varying::asks_cluster;
use crate::gitops::engine::Engine;
use crate::gitops::failure::Built;
use crate::gitops::value::{Fields, parse};

/// How a chart names a key, from the weakest sign to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Naming {
    Nowhere,
    /// Some template has a field of that name.
    Word,
    /// The defaults or a template have the key in its place.
    Path,
}

/// What a chart and its subcharts name.
#[derive(Default)]
pub(super) struct ValueNames {
    /// The default values, each with the depth of its subchart.
    defaults: Vec<(usize, Value)>,
    /// The names and aliases of the subcharts.
    dependencies: BTreeSet<String>,
    /// Every field that a template selects.
    fields: BTreeSet<String>,
    /// Every two fields that follow each other, such as `Values` and `image`.
    steps: BTreeSet<(String, String)>,
    /// The paths below `.Values` that the chart's own templates select.
    selected: BTreeSet<Vec<String>>,
    /// The fields of each template that may render more in a cluster than it does here.
    conditional: Vec<BTreeSet<String>>,
}

impl ValueNames {
    pub(super) fn dependencies(&self) -> impl Iterator<Item = &String> {
        self.dependencies.iter()
    }

    pub(super) fn naming(&self, path: &[String]) -> Naming {
        let Some((key, parents)) = path.split_last() else { return Naming::Path };
        let is_top = parents.iter().all(|parent| self.dependencies.contains(parent));
        let parent = parents.last().filter(|_| !is_top).map_or("Values", String::as_str);
        let has_default = self.defaults.iter().any(|(depth, defaults)| {
            let below = path.get(*depth..).filter(|below| !below.is_empty());
            below.is_some_and(|below| value_at(defaults, below).is_some())
        });
        let is_step = |parent: &str| self.steps.contains(&(parent.to_owned(), key.clone()));
        // As in `with .Values.monitor`, for a kind that only the cluster has.
        let may_be_read_in_cluster = !is_top
            && self
                .conditional
                .iter()
                .any(|fields| fields.contains(parent) && fields.contains(key));
        if has_default
            || is_step(parent)
            || parents.last().is_some_and(|parent| is_step(parent))
            || (is_top && self.dependencies.contains(key))
            || may_be_read_in_cluster
        {
            Naming::Path
        } else if self.fields.contains(key) {
            Naming::Word
        } else {
            Naming::Nowhere
        }
    }

    /// Whether the chart's own templates select a key beside this one, but never this one or a map
    /// that has it. Defaults often keep such a key after its last use.
    pub(super) fn passes_over(&self, path: &[String]) -> bool {
        let [top, _, ..] = path else { return false };
        let Some((_, parent)) = path.split_last() else { return false };
        let is_for_subchart = top == "global" || self.dependencies.contains(top);
        !is_for_subchart
            && self.selected.iter().any(|other| other.starts_with(parent))
            && !self.selected.iter().any(|other| path.starts_with(other) || other.starts_with(path))
    }

    /// Adds the dotted names in a text, and returns their fields.
    fn add_text(&mut self, text: &str) -> BTreeSet<String> {
        let mut fields = BTreeSet::new();
        for word in dotted_names(text) {
            for (parent, field) in word.split('.').zip(word.split('.').skip(1)) {
                self.steps.insert((parent.to_owned(), field.to_owned()));
                fields.insert(field.to_owned());
            }
        }
        self.fields.extend(fields.iter().cloned());
        fields
    }
}

impl Engine {
    pub(super) fn value_names(&self, chart: &Chart) -> Built<ValueNames> {
        self.load(chart.files.values())?;
        let mut names = ValueNames::default();
        for (path, blob) in &chart.files {
            let bytes = self.bytes(blob)?;
            let (depth, own_path) = within_subchart(path);
            if own_path == "values.yaml" && (depth > 0 || !chart.is_local) {
                names.defaults.push((depth, parse(path, bytes).unwrap_or_default()));
            } else if matches!(own_path, "Chart.yaml" | "requirements.yaml") {
                let metadata = parse(path, bytes).unwrap_or_default();
                names.dependencies.extend((depth > 0).then(|| metadata.text("name").to_owned()));
                for dependency in metadata.list("dependencies") {
                    let name = dependency.text_or("alias", dependency.text("name"));
                    names.dependencies.insert(name.to_owned());
                    names.add_text(dependency.text("condition"));
                }
            } else if own_path.starts_with("templates/") {
                let text = String::from_utf8_lossy(bytes);
                if depth == 0 {
                    let paths = dotted_names(&text).filter_map(|name| name.split_once(".Values."));
                    names.selected.extend(
                        paths.map(|(_, path)| path.split('.').map(str::to_owned).collect()),
                    );
                }
                let fields = names.add_text(&text);
                if asks_cluster(bytes) {
                    names.conditional.push(fields);
                }
            }
        }
        Ok(names)
    }
}

fn dotted_names(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c));
    words.filter(|word| word.contains('.'))
}

/// How deep the subchart of a file is nested, and the path of the file in it.
fn within_subchart(mut path: &str) -> (usize, &str) {
    let mut depth = 0;
    while let Some((_, inner)) = path.strip_prefix("charts/").and_then(|rest| rest.split_once('/'))
    {
        depth += 1;
        path = inner;
    }
    (depth, path)
}
