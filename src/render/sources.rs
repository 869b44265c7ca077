//! Finds the repository files that a render job depends on. References to anything outside the
//! repository are rejected, whether they are URLs or paths.

use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsString;

use countersign_core::document::json::list;
use countersign_plan::manifest::kustomization::{
    first_document, is_within, patches, resolve, resources,
};
use countersign_plan::manifest::{Limits, object, read, text};
use serde_json::Value;

use super::probe::Files;
use super::snapshot::Listing;
use super::{RenderError, RenderJob, Snapshot, Tool};
use crate::git::EntryKind;

/// The inputs of a render job.
#[derive(Debug, Default)]
pub(super) struct Sources {
    /// Source folders and files, with symlinks resolved.
    pub(super) paths: BTreeSet<String>,
    /// The symlinks that lead to them.
    links: BTreeSet<String>,
    /// Helm values files, in configuration order.
    pub(super) values: Vec<String>,
    /// The first problem that prevents rendering, such as a missing or remote source.
    pub(super) error: Option<RenderError>,
}

impl Sources {
    /// Collects the job's sources that are in the repository.
    pub(super) fn collect(job: &RenderJob, snapshot: &Snapshot<'_>) -> Self {
        let mut sources = Self::default();
        let added = match job.tool {
            Tool::Kustomize | Tool::StandaloneKustomize => {
                sources.add_kustomizations(&job.folder, snapshot)
            }
            Tool::Helm => sources.add_chart(job, snapshot),
        };
        sources.error = added.err();
        sources
    }

    /// Whether an error cut the search short, so that unlisted files may affect the output.
    pub(super) fn is_incomplete(&self) -> bool {
        use RenderError::{Missing, NoBuildFile, Remote};
        !matches!(self.error, None | Some(NoBuildFile(..) | Missing { .. } | Remote { .. }))
    }

    /// Lists the files and symlinks without reading them.
    pub(super) fn listing(&self, snapshot: &Snapshot<'_>) -> Listing {
        let beneath = self.paths.iter().flat_map(|path| snapshot.entries_under(path));
        let links = self.links.iter().flat_map(|path| snapshot.entries_under(path));
        // Symlinks that point outside the repository are omitted.
        let all = beneath.chain(links).filter(|one| match one.kind {
            EntryKind::File | EntryKind::Executable => true,
            EntryKind::Symlink => {
                snapshot.resolve_symlinks(&one.path, &mut BTreeSet::new()).is_ok()
            }
            EntryKind::Submodule => false,
        });
        all.map(|one| (one.path.clone(), (one.kind, one.id.clone()))).collect()
    }

    /// Adds `path` and returns it with symlinks resolved; `None` if it does not exist.
    fn add(&mut self, path: &str, snapshot: &Snapshot<'_>) -> Result<Option<String>, RenderError> {
        let real = snapshot.resolve_symlinks(path, &mut self.links)?;
        let ends = real.match_indices('/').map(|(at, _)| at).chain([real.len()]);
        let mut above = ends.filter_map(|end| real.get(..end));
        if let Some(module) = above.find(|one| snapshot.kind(one) == Some(EntryKind::Submodule)) {
            return Err(RenderError::Submodule(module.to_owned()));
        }
        if !snapshot.contains(&real) {
            return Ok(None);
        }
        if !self.paths.iter().any(|known| is_within(&real, known)) {
            self.paths.insert(real.clone());
        }
        Ok(Some(real))
    }

    /// Adds a Kustomization's folder and everything it references. Continues past missing and
    /// remote entries, and reports the first one at the end.
    fn add_kustomizations(
        &mut self,
        folder: &str,
        snapshot: &Snapshot<'_>,
    ) -> Result<(), RenderError> {
        let nothing = || {
            let folder = if folder.is_empty() { "the project" } else { folder };
            RenderError::NoBuildFile(folder.to_owned(), "kustomization.yaml")
        };
        let real = self.add(folder, snapshot)?.ok_or_else(nothing)?;
        if self.kustomization(&real, snapshot)?.is_none() {
            return Err(nothing());
        }
        let mut wrong = None;
        let mut open = VecDeque::from([real]);
        let mut seen = BTreeSet::new();
        while let Some(folder) = open.pop_front() {
            if !seen.insert(folder.clone()) {
                continue;
            }
            let Some((file, bytes)) = self.kustomization(&folder, snapshot)? else { continue };
            let value = first_document(bytes).map_err(RenderError::Manifests)?.unwrap_or_default();
            for entry in plugin_inputs(&value, &folder, snapshot)? {
                resolve(&folder, &entry).map(|path| self.add(&path, snapshot)).transpose()?;
            }
            for entry in kustomization_entries(&value) {
                let path = resolve(&folder, &entry);
                let found = path.as_ref().map(|path| self.add(path, snapshot)).transpose()?;
                let file = file.clone();
                match found {
                    Some(Some(real)) => open.push_back(real),
                    Some(None) if !is_remote(&entry) => {
                        wrong.get_or_insert(RenderError::Missing { file, entry });
                    }
                    Some(None) | None => {
                        wrong.get_or_insert(RenderError::Remote { file, entry });
                    }
                }
            }
        }
        wrong.map_or(Ok(()), Err)
    }

    /// The Kustomization of a folder.
    fn kustomization<'s>(
        &mut self,
        folder: &str,
        snapshot: &'s Snapshot<'_>,
    ) -> Result<Option<(String, &'s [u8])>, RenderError> {
        for name in object::KUSTOMIZATION_NAMES {
            let path = if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") };
            if snapshot.kind(&path).is_none() {
                continue;
            }
            let Some(real) = self.add(&path, snapshot)? else { continue };
            // A symlink may point to a file with a different name, which was not preloaded.
            let bytes = snapshot.preloaded(&real).ok_or_else(|| RenderError::Link(path.clone()))?;
            return Ok(Some((path, bytes)));
        }
        Ok(None)
    }

    /// Adds a chart, its values files and its `file://` dependencies.
    fn add_chart(&mut self, job: &RenderJob, snapshot: &Snapshot<'_>) -> Result<(), RenderError> {
        for named in &job.helm.values {
            let missing = || RenderError::Values(named.clone());
            let file = value_file(job, named).ok_or_else(missing)?;
            let found = self.add(&file, snapshot)?.ok_or_else(missing)?;
            self.values.push(found);
        }
        let nothing = || RenderError::NoBuildFile(job.folder.clone(), "Chart.yaml");
        let mut open = VecDeque::from([self.add(&job.folder, snapshot)?.ok_or_else(nothing)?]);
        let mut seen = BTreeSet::new();
        while let Some(folder) = open.pop_front() {
            if !seen.insert(folder.clone()) {
                continue;
            }
            for one in snapshot.entries_under(&folder) {
                match one.kind {
                    EntryKind::Submodule => return Err(RenderError::Submodule(one.path.clone())),
                    EntryKind::Symlink => {
                        let gone = || RenderError::Link(one.path.clone());
                        open.push_back(self.add(&one.path, snapshot)?.ok_or_else(gone)?);
                    }
                    EntryKind::File | EntryKind::Executable => {}
                }
            }
            let chart = format!("{folder}/Chart.yaml");
            let Some(bytes) = snapshot.preloaded(chart.trim_start_matches('/')) else { continue };
            let value = first_document(bytes).map_err(RenderError::Manifests)?.unwrap_or_default();
            let listed = list(&value, "/dependencies").iter();
            let beside =
                listed.filter_map(|one| one.get("repository")?.as_str()?.strip_prefix("file://"));
            for path in beside.filter_map(|path| resolve(&folder, path)) {
                open.extend(self.add(&path, snapshot)?);
            }
        }
        Ok(())
    }
}

/// Everything a Kustomization may load. Any entry can be a URL. Source: Kustomize,
/// `api/types/kustomization.go` and `api/internal/loader/fileloader.go`.
pub(crate) fn kustomization_entries(value: &Value) -> Vec<String> {
    let mut found: Vec<String> =
        resources(value).chain(patches(value)).map(str::to_owned).collect();
    let text = |value: &Value| value.as_str().map(str::to_owned);
    found.extend(value.pointer("/openapi/path").and_then(text));
    for generator in ["/configMapGenerator", "/secretGenerator"] {
        for one in list(value, generator) {
            for file in list(one, "/files").iter().filter_map(Value::as_str) {
                // `KEY=FILE` stores the file under another key.
                found.push(file.split_once('=').map_or(file, |(_, path)| path).to_owned());
            }
            found.extend(list(one, "/envs").iter().filter_map(text));
            found.extend(one.get("env").and_then(text));
        }
    }
    found
}

/// The paths outside its folder that a Kustomization's charts and plugins may read.
fn plugin_inputs(
    value: &Value,
    folder: &str,
    snapshot: &Snapshot<'_>,
) -> Result<Vec<String>, RenderError> {
    let mut texts = Vec::new();
    for name in ["helmCharts", "helmGlobals", "generators", "transformers", "validators"] {
        let Some(field) = value.get(name) else { continue };
        texts.push(field.to_string());
        let files = field.as_array().into_iter().flatten().filter_map(Value::as_str);
        for path in files.filter_map(|entry| resolve(folder, entry)) {
            texts.extend(
                snapshot.read_text(&snapshot.resolve_symlinks(&path, &mut BTreeSet::new())?)?,
            );
        }
    }
    let words = texts
        .iter()
        .flat_map(|text| text.split(|c: char| c.is_whitespace() || "\"'\\,=[]{}".contains(c)));
    Ok(words.filter(|word| word.contains("..")).map(str::to_owned).collect())
}

fn is_remote(entry: &str) -> bool {
    let host = entry.split('/').next().unwrap_or_default();
    entry.contains("://")
        || entry.contains("?ref=")
        || entry.starts_with("git@")
        || entry.starts_with("git::")
        || (host.contains('.') && !host.starts_with('.') && entry.matches('/').count() > 1)
}

/// Builds the arguments for `helm template` and adds the values files to `files`.
pub(super) fn helm_arguments(
    job: &RenderJob,
    paths: &[String],
    files: &mut Files,
) -> Result<Vec<OsString>, RenderError> {
    let mut options = vec![job.release.clone(), "--namespace".to_owned(), job.namespace.clone()];
    for (number, (named, path)) in job.helm.values.iter().zip(paths).enumerate() {
        let pointer = named.split_once('#').map_or("", |(_, pointer)| pointer);
        let missing = || RenderError::Values(named.clone());
        let (_, bytes) = files.get(path).cloned().ok_or_else(missing)?;
        if pointer.is_empty() {
            options.extend(add_values_file(number, bytes, files));
            continue;
        }
        match values_at(&bytes, pointer).ok_or_else(missing)? {
            Value::String(text) => {
                options.extend(add_values_file(number, text.into_bytes(), files))
            }
            // Parameters of an Argo CD Application: `name` and `value`.
            Value::Array(items) => options.extend(items.iter().flat_map(set_arguments).flatten()),
            value @ (Value::Null | Value::Bool(_) | Value::Number(_) | Value::Object(_)) => {
                options.extend(add_values_file(number, value.to_string().into_bytes(), files))
            }
        }
    }
    if let Some(version) = &job.helm.kube_version {
        options.extend(["--kube-version".to_owned(), version.clone()]);
    }
    for version in &job.helm.api_versions {
        options.extend(["--api-versions".to_owned(), version.clone()]);
    }
    Ok(options.into_iter().map(OsString::from).collect())
}

/// The file path of a `values` entry.
fn value_file(job: &RenderJob, named: &str) -> Option<String> {
    let file = named.split_once('#').map_or(named, |(file, _)| file);
    resolve(job.prefix.trim_end_matches('/'), file)
}

/// Adds a values file to `files` and returns the Helm arguments that load it.
fn add_values_file(number: usize, bytes: Vec<u8>, files: &mut Files) -> [String; 2] {
    let name = format!(".values/{number}.yaml");
    files.insert(name.clone(), (EntryKind::File, bytes));
    ["--values".to_owned(), name]
}

/// Returns the value at `pointer` in the first document that has one.
fn values_at(bytes: &[u8], pointer: &str) -> Option<Value> {
    let documents = read::documents(text::utf8(bytes).ok()?, &Limits::default()).ok()?;
    documents.into_iter().find_map(|document| document.value.pointer(pointer).cloned())
}

fn set_arguments(item: &Value) -> Option<[String; 2]> {
    let text = |name: &str| item.get(name).and_then(Value::as_str);
    let force = item.get("forceString").and_then(Value::as_bool).unwrap_or_default();
    let option = if force { "--set-string" } else { "--set" };
    // Like Argo CD, escape commas so that they do not start another parameter.
    Some([option.to_owned(), format!("{}={}", text("name")?, text("value")?.replace(',', "\\,"))])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_generator_files_have_a_key() {
        let kustomization = json!({
            "resources": ["https://host/repo?ref=base", "env=prod/x.yaml"],
            "configMapGenerator": [{"files": ["key=a.txt"], "envs": ["env=prod/b.env"]}],
        });
        assert_eq!(
            kustomization_entries(&kustomization),
            ["https://host/repo?ref=base", "env=prod/x.yaml", "a.txt", "env=prod/b.env"]
        );
    }
}
