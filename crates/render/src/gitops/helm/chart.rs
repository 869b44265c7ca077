//! Assembles a chart with its dependencies, as `helm dependency build` does.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use countersign_manifest::kustomization::split;
use ignore::gitignore::GitignoreBuilder;
use regex::bytes::Regex;
use serde_json::{Value, json};

use super::Release;
use crate::gitops::download::{archive, version};
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::kustomize::Place;
use crate::gitops::tree::{Blob, Files, join, locate};
use crate::gitops::value::{Fields, digest, normalize, parse, plain};

/// The maximum nesting of dependencies.
const MAX_DEPTH: usize = 6;

/// Matches `.Files`, by which a template can read any file of its chart.
static FILES: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r#"(?-u)[."`]Files\b"#).ok());

/// What Helm itself reads in the folder of a chart. Source: Helm, `pkg/chart/v2/loader/load.go`.
const HELM_READS: [&str; 9] = [
    "Chart.yaml",
    "Chart.lock",
    "values.yaml",
    "values.schema.json",
    "requirements.yaml",
    "requirements.lock",
    "templates",
    "charts",
    "crds",
];

/// A chart that Helm can render offline.
#[derive(Clone, Debug)]
pub(in crate::gitops) struct Chart {
    pub(in crate::gitops) files: Files,
    pub(super) digest: String,
    /// Whether an empty chart stands in for a dependency that could not be downloaded.
    pub(super) is_partial: bool,
    /// Whether it is in the repository that is being planned.
    pub(super) is_local: bool,
}

impl Chart {
    fn with_files(&self, files: Files) -> Arc<Self> {
        Arc::new(Self { digest: digest(&files), files, ..*self })
    }

    pub(in crate::gitops) fn digest(&self) -> &str {
        &self.digest
    }

    /// The same chart with other content in one file.
    pub(in crate::gitops) fn with_file(&self, name: &str, content: &Value) -> Arc<Self> {
        let mut files = self.files.clone();
        files.insert(name.to_owned(), Blob::new(content.to_string()));
        self.with_files(files)
    }
}

fn is_read_by_helm(path: &str) -> bool {
    HELM_READS.contains(&path.split('/').next().unwrap_or(path))
}

/// Whether a path in a chart is a values file that only counts for the releases that name it.
pub(in crate::gitops) fn is_side_values_file(path: &str) -> bool {
    (path.ends_with(".yaml") || path.ends_with(".yml"))
        && !split(path).1.starts_with('.')
        && !is_read_by_helm(path)
}

/// Whether a file of a chart or subchart can give objects. A name with `_` marks helpers.
fn has_objects(path: &str) -> bool {
    let (folder, name) = split(path);
    folder.split('/').any(|part| matches!(part, "templates" | "crds"))
        && !name.starts_with('_')
        && name != "NOTES.txt"
}

/// Stands in for a dependency, so that Helm renders the rest.
fn empty_chart(name: &str) -> Files {
    let metadata = json!({"apiVersion": "v2", "name": name, "version": "0.0.0"});
    Files::from([("Chart.yaml".to_owned(), Blob::new(metadata.to_string()))])
}

fn nest(files: &mut Files, folder: &str, inner: &Files) {
    files.extend(inner.iter().map(|(path, blob)| (join(folder, path), blob.clone())));
}

impl Engine {
    /// The chart in a folder, or in a `.tgz` file. A dependency that cannot be downloaded is a gap.
    pub(in crate::gitops) fn chart(
        &self,
        place: Place<'_>,
        inputs: &mut Inputs,
    ) -> Built<Arc<Chart>> {
        let traced = self.charts.get_or(&format!("{} {}", place.tree.id, place.folder), || {
            let mut own = Inputs::default();
            let chart =
                self.assemble(place, 0, &mut own).and_then(|files| match own.gaps.first() {
                    Some(gap) if !files.keys().any(|path| has_objects(path)) => Err(gap.clone()),
                    gap => Ok(Arc::new(Chart {
                        digest: digest(&files),
                        files,
                        is_partial: gap.is_some(),
                        is_local: place.tree.is_local,
                    })),
                });
            own.is_partial = chart.as_ref().is_ok_and(|chart| chart.is_partial);
            if let Ok(chart) = &chart
                && place.tree.is_local
                && place.tree.is_folder(place.folder)
                && self.uses_files(chart) == Ok(false)
            {
                own.charts_without_files.insert(place.folder.to_owned());
            }
            Arc::new((chart, own))
        });
        inputs.extend(&traced.1);
        traced.0.clone()
    }

    /// A chart of this repository without the files that only `.Files` could read; `None` if the
    /// release may use them.
    pub(in crate::gitops) fn without_unused_files(
        &self,
        chart: &Chart,
        release: &Release,
        inputs: &mut Inputs,
    ) -> Built<Option<Arc<Chart>>> {
        if inputs.charts_without_files.is_empty() || self.uses_files(chart)? {
            return Ok(None);
        }
        // With `tpl`, a value is a template too.
        let entry = self.entry(&digest(release), "reads-files");
        let values =
            release.values.iter().chain(release.file_parameters.iter().map(|(_, file)| file));
        if release.parameters.iter().any(|(_, assignment)| assignment.contains(".Files"))
            || self.cached(&entry, || self.mention_files(values))?
        {
            inputs.charts_without_files.clear();
            return Ok(None);
        }
        let mut files = chart.files.clone();
        files.retain(|path, _| is_read_by_helm(path));
        Ok(Some(chart.with_files(files)))
    }

    /// A subchart counts too, because a library's templates get the files of its parent.
    fn uses_files(&self, chart: &Chart) -> Built<bool> {
        self.cached(&self.entry(&chart.digest, "reads-files"), || {
            let used = chart.files.iter().filter(|(path, _)| is_read_by_helm(path));
            let used = used.filter(|(path, _)| !path.ends_with("README.md"));
            self.mention_files(used.map(|(_, blob)| blob))
        })
    }

    /// Whether any of these texts has `.Files`.
    fn mention_files<'b>(&self, texts: impl Iterator<Item = &'b Blob> + Clone) -> Built<bool> {
        self.load(texts.clone())?;
        let Some(pattern) = FILES.as_ref() else { return Ok(true) };
        Ok(texts.map(Blob::loaded).any(|text| text.is_none_or(|text| pattern.is_match(text))))
    }

    /// Parses one file of a chart; null if it is absent.
    pub(in crate::gitops) fn chart_file(&self, files: &Files, name: &str) -> Built<Value> {
        files.get(name).map_or(Ok(Value::Null), |blob| parse(name, self.bytes(blob)?))
    }

    fn unpack_chart(&self, blob: &Blob) -> Built<Files> {
        let files = archive::unpack(self.bytes(blob)?, self.setup.settings.max_download_bytes);
        Ok(archive::chart_root(
            files.map_err(|why| Failure::new("a packed chart cannot be read").because(why))?,
        ))
    }

    /// Left to Helm, the patterns would also hide files of the dependencies that are unpacked here.
    fn apply_helmignore(&self, files: &mut Files) -> Built<()> {
        let Some(patterns) = files.remove(".helmignore") else { return Ok(()) };
        let mut builder = GitignoreBuilder::new("");
        for line in String::from_utf8_lossy(self.bytes(&patterns)?).lines() {
            // Helm reads braces and `!` differently. In doubt, a file stays.
            if !line.contains(['{', '!']) {
                let _invalid = builder.add_line(None, line.trim());
            }
        }
        if let Ok(ignored) = builder.build() {
            files.retain(|path, _| !ignored.matched_path_or_any_parents(path, false).is_ignore());
        }
        Ok(())
    }

    fn assemble(&self, place: Place<'_>, depth: usize, inputs: &mut Inputs) -> Built<Files> {
        let Place { tree, folder } = place;
        if depth > MAX_DEPTH {
            return Err(Failure::in_files("charts depend on each other"));
        }
        let mut files = tree.subtree(folder, inputs)?;
        if let Some(packed) = files.get("") {
            files = self.unpack_chart(packed)?;
        }
        if tree.is_local {
            files.retain(|path, _| !self.is_plan_file(&join(folder, path)));
        }
        if !files.contains_key("Chart.yaml") {
            return Err(Failure::missing(&join(folder, "Chart.yaml")));
        }
        self.apply_helmignore(&mut files)?;
        self.drop_encrypted_templates(tree, folder, &mut files, inputs);
        // Unpacked, their templates can be searched for random values.
        let is_packed =
            |path: &String| split(split(path).0).1 == "charts" && path.ends_with(".tgz");
        for (path, blob) in files.extract_if(.., |path, _| is_packed(path)).collect::<Vec<_>>() {
            nest(&mut files, path.trim_end_matches(".tgz"), &self.unpack_chart(&blob)?);
        }
        let mut present = BTreeSet::new();
        for path in files.keys() {
            if let ["charts", _, "Chart.yaml"] = path.split('/').collect::<Vec<_>>().as_slice() {
                let chart = self.chart_file(&files, path)?;
                present.insert(chart.text("name").to_owned());
            }
        }
        let listed = |names: [&str; 2]| -> Built<Vec<Value>> {
            let [new, old] = names.map(|name| self.chart_file(&files, name));
            Ok([new?.list("dependencies"), old?.list("dependencies")].concat())
        };
        let locked = listed(["Chart.lock", "requirements.lock"])?;
        let mut failure = None;
        for wanted in listed(["Chart.yaml", "requirements.yaml"])? {
            let (name, url) = (wanted.text("name"), wanted.text("repository"));
            if present.contains(name) {
                continue;
            }
            let range = plain(wanted.at("version"));
            let locked = locked.iter().filter(|one| one.text("name") == name);
            let version = version::highest(&range, locked.map(|one| one.text("version")));
            let version = version.unwrap_or(&range);
            let found = match url.strip_prefix("file://") {
                Some(path) => locate(folder, path).and_then(|folder| {
                    self.assemble(Place { tree, folder: &folder }, depth + 1, inputs)
                }),
                None => self.download_chart(url, name, version, inputs).and_then(|tree| {
                    self.assemble(Place { tree: &tree, folder: "" }, depth + 1, inputs)
                }),
            };
            let to = format!("charts/{}", normalize(&format!("{name}-{version}")));
            match found {
                Ok(inner) => nest(&mut files, &to, &inner),
                Err(gap) if gap.is_external() && self.setup.reads_more => {
                    inputs.gaps.insert(gap);
                    nest(&mut files, &to, &empty_chart(name));
                }
                // The other dependencies must still be recorded.
                Err(found) => _ = failure.get_or_insert(found),
            }
        }
        failure.map_or(Ok(files), Err)
    }
}
