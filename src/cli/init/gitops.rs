//! Derives targets from Argo CD and Flux manifests, which say which folders are built and how.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::DiscoveredTarget;
use super::detect::label;
use crate::document::effect::Renderer;
use crate::document::exit_code::Code;
use crate::document::ids::Label;
use crate::files::{FileError, Folder, RawEntry, RawEntryKind};
use crate::manifest::kustomization::{resolve, split};
use crate::manifest::{Limits, object, read, text};
use crate::workflow::WorkflowError;
use crate::workflow::plan_folder::file_error;

/// The size limit for a manifest.
const MAX_MANIFEST_BYTES: u64 = 4 << 20;
/// Only files that mention one of these API groups are parsed.
const GROUPS: [&[u8]; 2] = [b"argoproj.io/", b"toolkit.fluxcd.io/"];

/// The targets that Argo CD and Flux deploy from this repository.
pub(super) struct Gitops {
    targets: Vec<DeployedFolder>,
    /// Descriptions of settings that could not be imported.
    unsupported: Vec<String>,
    /// The project's path from the repository root.
    prefix: String,
    /// Settings that affect rendering but are ignored.
    ignored: BTreeSet<&'static str>,
}

/// A folder that is deployed.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct DeployedFolder {
    name: String,
    path: String,
    namespace: Option<String>,
    renderer: Option<&'static str>,
    release: Option<String>,
    values: Vec<String>,
    /// Folders within it that are targets of their own.
    exclude: Vec<String>,
}

/// Reads every Application, ApplicationSet, Kustomization and HelmRelease of the project.
///
/// Their paths are relative to the repository root. `prefix` is the project's path from there.
pub(super) fn find(root: &Folder, prefix: &str) -> Result<Gitops, WorkflowError> {
    let mut files = BTreeSet::new();
    walk(root, "", &mut files).map_err(|error| file_error(&error))?;
    let mut found = Gitops {
        targets: Vec::new(),
        unsupported: Vec::new(),
        ignored: BTreeSet::new(),
        prefix: prefix.to_owned(),
    };
    for file in files.iter().filter(|path| object::is_manifest_name(path)) {
        let (above, name) = split(file);
        let Ok(bytes) = root.folder(above).and_then(|folder| folder.read(name, MAX_MANIFEST_BYTES))
        else {
            continue;
        };
        let has = |word: &&[u8]| bytes.windows(word.len()).any(|part| part == *word);
        if !GROUPS.iter().any(has) {
            continue;
        }
        let documents =
            text::utf8(&bytes).ok().map(|text| read::documents(text, &Limits::default()));
        let Some(Ok(documents)) = documents else { continue };
        for document in &documents {
            found.add(file, &document.value, &files);
        }
    }
    if !found.ignored.is_empty() {
        let ignored = found.ignored.iter().copied().collect::<Vec<_>>().join(", ");
        found
            .unsupported
            .push(format!("{ignored} of Kustomizations of Flux, which are the same on both sides"));
    }
    found.targets.sort();
    found.targets.dedup();
    let paths: BTreeSet<String> = found.targets.iter().map(|one| one.path.clone()).collect();
    for plain in found.targets.iter_mut().filter(|one| one.renderer.is_none()) {
        let prefix = if plain.path == "." { String::new() } else { format!("{}/", plain.path) };
        let inner = paths.iter().filter(|path| **path != plain.path && *path != ".");
        let inner = inner.filter_map(|path| path.strip_prefix(&prefix));
        plain.exclude = inner.map(|path| format!("/{path}")).collect();
    }
    if found.targets.is_empty() {
        let message = "no manifest of Argo CD or Flux deploys a folder of this project";
        let none = WorkflowError::new(Code::Error, message);
        let none = found.unsupported.into_iter().fold(none, WorkflowError::because);
        return Err(none.hint("without `--gitops`, init looks for the manifests themselves"));
    }
    Ok(found)
}

/// The paths of all plain files, without hidden ones.
fn walk(folder: &Folder, prefix: &str, files: &mut BTreeSet<String>) -> Result<(), FileError> {
    for RawEntry { name, kind } in folder.raw_entries()? {
        let path = format!("{prefix}{name}");
        match kind {
            _ if name.starts_with('.') => {}
            RawEntryKind::File => _ = files.insert(path),
            RawEntryKind::Folder => walk(&folder.folder(&name)?, &format!("{path}/"), files)?,
            RawEntryKind::Symlink | RawEntryKind::Other => {}
        }
    }
    Ok(())
}

fn string_at<'v>(value: &'v Value, pointer: &str) -> Option<&'v str> {
    value.pointer(pointer).and_then(Value::as_str)
}

impl Gitops {
    fn add(&mut self, file: &str, manifest: &Value, files: &BTreeSet<String>) {
        let group = string_at(manifest, "/apiVersion").unwrap_or_default().split('/').next();
        let kind = string_at(manifest, "/kind").unwrap_or_default();
        let name = string_at(manifest, "/metadata/name").unwrap_or_default();
        match (group.unwrap_or_default(), kind) {
            ("argoproj.io", "Application") => {
                let spec = manifest.get("spec");
                let written = spec.unwrap_or(&Value::Null);
                self.add_application((&format!("{file}#/spec"), written), name, spec, files);
            }
            ("argoproj.io", "ApplicationSet") => self.add_application_set(file, manifest, files),
            ("kustomize.toolkit.fluxcd.io", "Kustomization") => {
                let path = string_at(manifest, "/spec/path").unwrap_or(".");
                let namespace = string_at(manifest, "/spec/targetNamespace").map(str::to_owned);
                self.add_target(
                    DeployedFolder { namespace, ..DeployedFolder::new(name, path) },
                    files,
                );
                let ignored = ["components", "images", "patches", "postBuild"];
                let ignored = ignored.into_iter().filter(|one| manifest["spec"].get(one).is_some());
                self.ignored.extend(ignored);
            }
            ("helm.toolkit.fluxcd.io", "HelmRelease") => {
                let chart = string_at(manifest, "/spec/chart/spec/chart").unwrap_or_default();
                if string_at(manifest, "/spec/chart/spec/sourceRef/kind") != Some("GitRepository") {
                    return;
                }
                let values =
                    manifest.pointer("/spec/values").map(|_| format!("{file}#/spec/values"));
                let own = string_at(manifest, "/spec/targetNamespace")
                    .or_else(|| string_at(manifest, "/metadata/namespace"));
                let mut deployed = DeployedFolder {
                    namespace: own.map(str::to_owned),
                    release: string_at(manifest, "/spec/releaseName").map(str::to_owned),
                    ..DeployedFolder::new(name, chart)
                };
                let listed =
                    manifest.pointer("/spec/chart/spec/valuesFiles").and_then(Value::as_array);
                for named in listed.into_iter().flatten().filter_map(Value::as_str) {
                    self.add_values(&mut deployed, &format!("/{named}"), files);
                }
                deployed.values.extend(values);
                if manifest.pointer("/spec/valuesFrom").is_some() {
                    self.unsupported.push(format!("{name}: `valuesFrom`, which is in the cluster"));
                }
                self.add_target(deployed, files);
            }
            _ => {}
        }
    }

    /// `place` locates the spec in its file. `written` is the spec before template substitution.
    fn add_application(
        &mut self,
        (place, written): (&str, &Value),
        name: &str,
        spec: Option<&Value>,
        files: &BTreeSet<String>,
    ) {
        let Some(spec) = spec else { return };
        let namespace = string_at(spec, "/destination/namespace").map(str::to_owned);
        let one = spec.get("source").map(|source| ("/source".to_owned(), source));
        let several = spec.get("sources").and_then(Value::as_array).into_iter().flatten();
        let several = several.enumerate().map(|(at, one)| (format!("/sources/{at}"), one));
        for (at, source) in one.into_iter().chain(several) {
            // A chart from a registry is not built from local files.
            let Some(path) = string_at(source, "/path").filter(|_| source.get("chart").is_none())
            else {
                continue;
            };
            let mut deployed =
                DeployedFolder { namespace: namespace.clone(), ..DeployedFolder::new(name, path) };
            if let Some(helm) = source.get("helm") {
                deployed.release = string_at(helm, "/releaseName").map(str::to_owned);
                let listed = helm.get("valueFiles").and_then(Value::as_array).into_iter().flatten();
                for named in listed.filter_map(Value::as_str) {
                    self.add_values(&mut deployed, named, files);
                }
                for inner in ["values", "valuesObject", "parameters"] {
                    match (helm.get(inner), written.pointer(&format!("{at}/helm/{inner}"))) {
                        (None, _) => {}
                        (Some(value), Some(written)) if value == written => {
                            deployed.values.push(format!("{place}{at}/helm/{inner}"));
                        }
                        // The values differ for each generated Application.
                        (Some(_), _) => {
                            self.unsupported
                                .push(format!("{name}: `{inner}` has parameters of its set"));
                        }
                    }
                }
            }
            if source.get("kustomize").is_some() {
                self.unsupported.push(format!("{name}: the options in `kustomize` are not used"));
            }
            self.add_target(deployed, files);
        }
    }

    /// Adds a values file, whose path is relative to the chart or to the repository root.
    fn add_values(&mut self, deployed: &mut DeployedFolder, named: &str, files: &BTreeSet<String>) {
        let from_top = named.strip_prefix('/').or_else(|| {
            // `$values/FILE` refers to the source with that `ref`, usually this repository.
            named.strip_prefix('$').and_then(|rest| rest.split_once('/')).map(|(_, file)| file)
        });
        let path = match from_top {
            Some(file) => resolve("", file),
            None => resolve(&deployed.path, named),
        };
        let path = path.and_then(|path| path.strip_prefix(&self.prefix).map(str::to_owned));
        match path.filter(|path| files.contains(path)) {
            Some(path) => deployed.values.push(path),
            None => self.unsupported.push(format!("{}: its values {named}", deployed.name)),
        }
    }

    /// Adds a target for each Application that the set generates.
    fn add_application_set(&mut self, file: &str, manifest: &Value, files: &BTreeSet<String>) {
        let name = string_at(manifest, "/metadata/name").unwrap_or_default();
        let generators = manifest.pointer("/spec/generators").and_then(Value::as_array);
        for generator in generators.into_iter().flatten() {
            let Some(elements) = expand_generator(generator, &self.prefix, files) else {
                self.unsupported
                    .push(format!("{name} in {file}: its generator is not known to init"));
                continue;
            };
            for element in elements {
                let template = manifest.pointer("/spec/template").unwrap_or(&Value::Null);
                match fill_template(template, &element) {
                    Some(template) => {
                        let name =
                            string_at(&template, "/metadata/name").unwrap_or(name).to_owned();
                        let place = format!("{file}#/spec/template/spec");
                        let written =
                            manifest.pointer("/spec/template/spec").unwrap_or(&Value::Null);
                        self.add_application((&place, written), &name, template.get("spec"), files);
                    }
                    None => {
                        self.unsupported.push(format!("{name} in {file}: a parameter is not known"))
                    }
                }
            }
        }
    }

    fn add_target(&mut self, mut deployed: DeployedFolder, files: &BTreeSet<String>) {
        let inner = format!("{}/", deployed.path);
        if let Some(inner) = inner.strip_prefix(&self.prefix) {
            let inner = inner.trim_end_matches('/');
            deployed.path = if inner.is_empty() { ".".to_owned() } else { inner.to_owned() };
        }
        let beneath = format!("{}/", deployed.path);
        let of_folder = |file: &&String| deployed.path == "." || file.starts_with(&beneath);
        if !files.iter().any(|file| of_folder(&file)) {
            let DeployedFolder { name, path, .. } = deployed;
            self.unsupported.push(format!("{name}: {path} is not a folder of this project"));
            return;
        }
        let has = |is: &dyn Fn(&str) -> bool| {
            files.iter().filter(of_folder).any(|file| {
                let inner = file.strip_prefix(&beneath).unwrap_or(file);
                !inner.contains('/') && is(inner)
            })
        };
        deployed.renderer = if has(&|name| name == "Chart.yaml") {
            Some("helm")
        } else if has(&object::is_kustomization_name) {
            Some("kustomize")
        } else {
            None
        };
        if deployed.renderer != Some("helm") {
            (deployed.release, deployed.values) = (None, Vec::new());
        }
        self.targets.push(deployed);
    }
}

impl DeployedFolder {
    fn new(name: &str, path: &str) -> Self {
        let path = resolve("", path).filter(|path| !path.is_empty());
        Self {
            name: name.to_owned(),
            path: path.unwrap_or_else(|| ".".to_owned()),
            ..Self::default()
        }
    }

    fn toml(&self, environment: &Label, name: &Label) -> String {
        let quoted = |text: &str| toml::Value::from(text).to_string();
        let part = format!("environments.{environment}.targets.{name}");
        let mut lines = format!("[{part}]\nkind = \"directory\"\npath = {}\n", quoted(&self.path));
        if let Some(namespace) = &self.namespace {
            lines.push_str(&format!("namespace = {}\n", quoted(namespace)));
        }
        if !self.exclude.is_empty() {
            let folders: Vec<String> = self.exclude.iter().map(|one| quoted(one)).collect();
            lines.push_str(&format!(
                "exclude = [{}]   # targets of their own\n",
                folders.join(", ")
            ));
        }
        if let Some(renderer) = self.renderer {
            lines.push_str(&format!("render = {}\n", quoted(renderer)));
        }
        if self.release.is_some() || !self.values.is_empty() {
            lines.push_str(&format!("\n[{part}.helm]\n"));
        }
        if let Some(release) = &self.release {
            lines.push_str(&format!("release = {}\n", quoted(release)));
        }
        if !self.values.is_empty() {
            let values: Vec<String> = self.values.iter().map(|one| quoted(one)).collect();
            lines.push_str(&format!("values = [{}]\n", values.join(", ")));
        }
        lines
    }
}

/// The parameters of each generated Application; `None` for an unsupported generator.
fn expand_generator(
    generator: &Value,
    prefix: &str,
    files: &BTreeSet<String>,
) -> Option<Vec<BTreeMap<String, String>>> {
    if let Some(elements) = generator.pointer("/list/elements").and_then(Value::as_array) {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let element = |value: &Value| {
            let members = value.as_object().into_iter().flatten();
            members.map(|(name, value)| (name.clone(), text(value))).collect()
        };
        return Some(elements.iter().map(element).collect());
    }
    let patterns = generator.pointer("/git/directories").and_then(Value::as_array)?;
    // Patterns and parameters are relative to the repository root.
    let files: Vec<String> = files.iter().map(|file| format!("{prefix}{file}")).collect();
    let folders: BTreeSet<&str> = files
        .iter()
        .flat_map(|file| file.match_indices('/').filter_map(|(at, _)| file.get(..at)))
        .collect();
    let takes = |folder: &str, excluded: bool| {
        patterns.iter().any(|one| {
            let is_excluded = one.get("exclude").and_then(Value::as_bool).unwrap_or_default();
            let pattern = one.get("path").and_then(Value::as_str).unwrap_or_default();
            is_excluded == excluded && matches(pattern, folder)
        })
    };
    let chosen = folders.into_iter().filter(|one| takes(one, false) && !takes(one, true));
    let element = |folder: &str| {
        let name = split(folder).1;
        [("path", folder), ("path.path", folder), ("path.basename", name)]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into()
    };
    Some(chosen.map(element).collect())
}

/// Whether a folder matches a pattern. `*` matches within one path segment.
fn matches(pattern: &str, folder: &str) -> bool {
    let (patterns, names): (Vec<_>, Vec<_>) =
        (pattern.split('/').collect(), folder.split('/').collect());
    let fits = |(pattern, name): (&&str, &&str)| match pattern.split_once('*') {
        Some((start, end)) => {
            name.len() >= start.len() + end.len() && name.starts_with(start) && name.ends_with(end)
        }
        None => pattern == name,
    };
    patterns.len() == names.len() && patterns.iter().zip(&names).all(fits)
}

/// Substitutes parameters into a template; `None` if one is unknown.
fn fill_template(template: &Value, parameters: &BTreeMap<String, String>) -> Option<Value> {
    Some(match template {
        Value::String(text) => {
            let mut parts = text.split("{{");
            let mut filled = parts.next().unwrap_or_default().to_owned();
            for part in parts {
                let (name, rest) = part.split_once("}}")?;
                filled.push_str(parameters.get(name.trim().trim_start_matches('.'))?);
                filled.push_str(rest);
            }
            Value::String(filled)
        }
        Value::Array(items) => Value::Array(
            items.iter().map(|one| fill_template(one, parameters)).collect::<Option<_>>()?,
        ),
        Value::Object(members) => {
            let member = |(name, value): (&String, &Value)| {
                Some((name.clone(), fill_template(value, parameters)?))
            };
            Value::Object(members.iter().map(member).collect::<Option<_>>()?)
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => template.clone(),
    })
}

/// Appends a number to a name, shortening the name if the label would be too long.
fn numbered_name(name: &Label, number: u32) -> Option<Label> {
    let name = name.as_str();
    (1..=name.len()).rev().find_map(|end| format!("{}-{number}", name.get(..end)?).parse().ok())
}

impl DiscoveredTarget for Gitops {
    fn name(&self) -> Option<Label> {
        None
    }

    fn toml(&self, environment: &Label, first: &Label) -> String {
        let mut taken = BTreeSet::new();
        let blocks = self.targets.iter().map(|one| {
            let own = label(&one.name).unwrap_or_else(|| first.clone());
            let numbered = (2_u32..).filter_map(|number| numbered_name(&own, number));
            let mut names = std::iter::once(own.clone()).chain(numbered);
            let name = names.find(|name| taken.insert(name.clone())).unwrap_or(own.clone());
            one.toml(environment, &name)
        });
        blocks.collect::<Vec<_>>().join("\n")
    }

    fn describe(&self) -> String {
        /// The maximum number of folders to display. The configuration has all of them.
        const MAX_LISTED: usize = 5;
        let word = |one: &DeployedFolder| match one.renderer {
            Some("helm") => format!("{} ({})", one.path, Renderer::Helm.name()),
            Some(_) => format!("{} ({})", one.path, Renderer::Kustomize.name()),
            None => one.path.clone(),
        };
        let mut lines: Vec<String> = self.targets.iter().take(MAX_LISTED).map(word).collect();
        if let more @ 1.. = self.targets.len().saturating_sub(MAX_LISTED) {
            lines.push(format!("and {more} more"));
        }
        lines.extend(self.unsupported.iter().map(|one| format!("not taken: {one}")));
        let lines = lines.iter().map(|line| crate::review::sanitize::sanitize_prose(line));
        lines.collect::<Vec<_>>().join(", ")
    }

    fn describe_with_name(&self, _: &str) -> String {
        format!("what Argo CD or Flux deploys: {}", self.describe())
    }

    fn json(&self) -> Value {
        let one = |one: &DeployedFolder| json!({"name": one.name, "path": one.path, "render": one.renderer, "values": one.values});
        json!({"targets": self.targets.iter().map(one).collect::<Vec<_>>(), "notTaken": self.unsupported})
    }

    fn next_command(&self) -> String {
        "countersign plan".to_owned()
    }

    fn instructions(&self) -> &'static str {
        "commit these files, edit what one of the folders is built from, and plan it"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_name_is_shortened_to_fit_its_number() {
        let name = numbered_name(&"a".repeat(63).parse().unwrap(), 2).unwrap();
        assert_eq!(name.as_str(), format!("{}-2", "a".repeat(61)));
    }

    #[test]
    fn directory_generators_start_at_the_repository_root() {
        let generator = json!({"git": {"directories": [{"path": "infra/apps/*"}]}});
        let files = BTreeSet::from(["apps/web/web.yaml".to_owned()]);
        let found = expand_generator(&generator, "infra/", &files).unwrap();
        assert_eq!(found.len(), 1);
        assert_eq!(found[0]["path"], "infra/apps/web");
    }
}
