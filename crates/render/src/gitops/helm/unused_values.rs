//! Lists the keys in the values of a local chart that no template names. The list is one of the built
//! files, so it must stay as stored plans have it. `ignored_values` asks Helm about all other keys.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;
use serde_json::{Value, json};

use super::{Chart, Release};
use crate::gitops::engine::Engine;
use crate::gitops::failure::Built;
use crate::gitops::value::{Fields, digest, merge, parse};

/// Matches `.Values` with the path after it, and `"Values"` as an argument of `index`.
static MENTION: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"(?-u)[."]Values\b((?:\.\w+)*)"#).ok());

/// Matches a top-level key with a YAML anchor in it. Other keys may use its values.
pub(super) static ANCHOR: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?m)^([A-Za-z0-9_-]+):(?: +&|\n(?: .*\n|\n)*? .*[:-] &)").ok());

/// Paths of keys. A chart may use all that is below one of them.
type Paths = BTreeSet<Vec<String>>;

fn segments(path: &str) -> Vec<String> {
    path.split('.').filter(|segment| !segment.is_empty()).map(str::to_owned).collect()
}

impl Engine {
    /// The unused keys of a chart in this repository, as dotted paths. Other charts have none.
    pub(in crate::gitops) fn unused_values(
        &self,
        chart: &Chart,
        release: &Release,
    ) -> Built<BTreeSet<String>> {
        if !chart.is_local || !self.setup.reads_more {
            return Ok(BTreeSet::new());
        }
        self.cached(&self.entry(&digest(&(&chart.digest, release)), "unused"), || {
            let mut values = json!({});
            for file in chart.files.get("values.yaml").into_iter().chain(&release.values) {
                // Helm reports a file that does not parse.
                merge(&mut values, &parse("values", self.bytes(file)?).unwrap_or(json!({})));
            }
            let mut unused = BTreeSet::new();
            collect_unused(&values, &[], &self.used_paths(chart, release)?, &mut unused);
            Ok(unused)
        })
    }

    fn used_paths(&self, chart: &Chart, release: &Release) -> Built<Paths> {
        // With `tpl`, a value or any other file may be a template too.
        let files = chart.files.iter().filter(|(path, _)| !path.ends_with(".md"));
        let texts = self.texts(files.map(|(_, blob)| blob).chain(&release.values).collect())?;
        let mut used = Paths::from([segments("global"), segments("tags")]);
        for pattern in MENTION.iter().chain(ANCHOR.iter()) {
            let captures = texts.iter().flat_map(|text| pattern.captures_iter(text));
            used.extend(captures.filter_map(|found| Some(segments(found.get(1)?.as_str()))));
        }
        // A subchart gets the values below its name.
        for path in chart.files.keys().filter(|path| path.ends_with("Chart.yaml")) {
            let Ok(metadata) = self.chart_file(&chart.files, path) else { continue };
            if path != "Chart.yaml" {
                used.insert(vec![metadata.text("name").to_owned()]);
            }
        }
        for file in ["Chart.yaml", "requirements.yaml"] {
            for dependency in self.chart_file(&chart.files, file)?.list("dependencies") {
                used.insert(vec![dependency.text("alias").to_owned()]);
                let conditions = dependency.text("condition").split([',', ' ']);
                used.extend(conditions.filter(|path| !path.is_empty()).map(segments));
            }
        }
        Ok(used)
    }
}

/// Adds the outermost keys at or below `path` that are neither in a used path nor lead to one.
fn collect_unused(value: &Value, path: &[String], used: &Paths, unused: &mut BTreeSet<String>) {
    if used.contains(path) || value.is_null() {
        return;
    }
    if !used.iter().any(|longer| longer.starts_with(path)) {
        unused.insert(path.join("."));
        return;
    }
    for (key, member) in value.members("") {
        collect_unused(member, &[path, std::slice::from_ref(key)].concat(), used, unused);
    }
}
