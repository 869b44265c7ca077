//! Replaces each reference of a kustomization with a copy. An entry that cannot be found or needs
//! a plugin is left out, as a gap. Source: Kustomize, `api/types/kustomization.go`.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_manifest::document::json::strings_mut;
use countersign_manifest::emit;
use countersign_manifest::kustomization::split;
use serde_json::{Value, json};

use super::charts::has_unknown_field;
use super::{Overlay, Place};
use crate::gitops::download::{Revision, address};
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::output::{Object, parse_documents, to_file};
use crate::gitops::tree::{Blob, Files, locate};
use crate::gitops::value::{Fields, digest, normalize, start};

/// Lists of files and folders.
const PATH_LISTS: [&str; 5] = ["resources", "bases", "components", "crds", "configurations"];
/// Lists of maps that may name files.
const MAP_LISTS: [&str; 5] =
    ["patches", "patchesJson6902", "replacements", "configMapGenerator", "secretGenerator"];
/// Lists of plugin configurations.
const PLUGIN_LISTS: [&str; 3] = ["generators", "transformers", "validators"];
/// The other fields that are read here.
const OTHER_FIELDS: [&str; 5] =
    ["patchesStrategicMerge", "openapi", "helmCharts", "helmGlobals", "namespace"];

/// The fields of patches, generators and plugins that name files.
const FILE_FIELDS: [&str; 7] =
    ["envs", "paths", "replacements", "files", "path", "env", "targetFilePath"];

/// Rewrites one kustomization.
pub(super) struct Rewriter<'r> {
    pub(super) engine: &'r Engine,
    pub(super) place: Place<'r>,
    pub(super) inputs: &'r mut Inputs,
    above: &'r [String],
    files: Files,
    entries: BTreeMap<String, String>,
    bases: Vec<(String, Arc<Overlay>)>,
    /// The files with the output of charts.
    inflated: Vec<String>,
}

impl<'r> Rewriter<'r> {
    pub(super) fn new(
        engine: &'r Engine,
        place: Place<'r>,
        above: &'r [String],
        inputs: &'r mut Inputs,
    ) -> Self {
        let (files, entries, bases, inflated) = Default::default();
        Self { engine, place, inputs, above, files, entries, bases, inflated }
    }

    pub(super) fn rewrite(mut self, written: Value) -> Overlay {
        if self.place.tree.is_local {
            self.inputs.nearby.insert(self.place.folder.to_owned());
        }
        // Kustomize refuses a base without any setting, and must get the chance to.
        let is_empty_base = !self.above.is_empty() && super::has_no_setting(&written);
        let mut value = if is_empty_base { json!({}) } else { json!({"resources": []}) };
        // Go matches the names of fields in any case.
        for (name, member) in written.members("").into_iter().filter(|(_, one)| !one.is_null()) {
            let mut known =
                PATH_LISTS.iter().chain(&MAP_LISTS).chain(&PLUGIN_LISTS).chain(&OTHER_FIELDS);
            let known = known.find(|known| known.to_uppercase() == name.to_uppercase());
            if known.is_some_and(|known| known != name && written.has(known)) {
                self.inputs.record(self.place.tree, "");
                self.inputs
                    .gaps
                    .insert(Failure::new(format!("a kustomization has `{name}` twice")));
            }
            value.put(known.copied().unwrap_or(name), member.clone());
        }
        PATH_LISTS.iter().for_each(|name| self.each(&mut value, name, Self::path));
        self.each(&mut value, "patchesStrategicMerge", Self::patch);
        MAP_LISTS.iter().for_each(|name| self.each(&mut value, name, Self::named_files));
        self.each(&mut value, "generators", Self::generators);
        self.each(&mut value, "transformers", Self::other_plugins);
        self.each(&mut value, "validators", Self::other_plugins);
        if let Some(schema) = value.get_mut("openapi") {
            let copied = self.named_files(schema);
            if self.inputs.tolerate(copied).is_none() {
                value.delete("openapi");
            }
        }
        let globals = value.delete("helmGlobals");
        for chart in value.delete("helmCharts").list("") {
            // Kustomize refuses this in its own words, before it looks for any chart.
            if self.engine.setup.reads_more && has_unknown_field(chart) {
                value.slot("helmCharts").push(chart.clone());
                continue;
            }
            let mut chart = chart.clone();
            chart.put("chartHome", globals.at("chartHome").clone());
            if !chart.has("namespace") {
                chart.put("namespace", value.at("namespace").clone());
            }
            self.add_chart(&chart);
        }
        self.inflated.drain(..).for_each(|file| value.slot("resources").push(file));
        if !self.inputs.gaps.is_empty() {
            self.make_patches_optional(&mut value);
        }
        self.files.insert("kustomization.yaml".to_owned(), Blob::new(value.to_string()));
        let label = start(&normalize(split(self.place.folder).1), 40);
        let name = format!("{label}_{}", digest(&self.files));
        Overlay {
            name,
            files: self.files,
            bases: self.bases,
            folder: self.place.folder.to_owned(),
            entries: self.entries,
            has_build_metadata: value.has("buildMetadata"),
        }
    }

    /// A patch may be for an object that was left out. With a `target`, it need not match any.
    fn make_patches_optional(&self, value: &mut Value) {
        let older = value.delete("patchesStrategicMerge");
        let older = older.texts("").into_iter().map(|entry| json!({"path": entry}));
        for patch in older.chain(value.delete("patches").list("").to_vec()) {
            let inline = Blob::new(patch.text("patch"));
            let blob = self.files.get(patch.text("path")).unwrap_or(&inline);
            let parts = || parse_documents("a patch", self.engine.bytes(blob)?);
            let Some(Ok(parts)) = (!patch.has("target")).then(parts) else {
                value.slot("patches").push(patch);
                continue;
            };
            for part in parts.into_iter().map(|one| one.value) {
                let [kind, namespace, name] = part.identity().map(regex::escape);
                let target = json!({"kind": kind, "namespace": namespace, "name": name});
                value
                    .slot("patches")
                    .push(json!({"patch": emit::document(&part), "target": target}));
            }
        }
    }

    /// Edits the items of a list, and removes those that fail or become null.
    fn each(
        &mut self,
        value: &mut Value,
        name: &str,
        edit: fn(&mut Self, &mut Value) -> Built<()>,
    ) {
        if let Some(items) = value.get_mut(name).and_then(Value::as_array_mut) {
            items.retain_mut(|item| {
                let edited = edit(self, item);
                self.inputs.tolerate(edited).is_some() && !item.is_null()
            });
        }
    }

    /// Stores a copy, and returns its name.
    fn add(&mut self, entry: &str, blob: Blob) -> String {
        let name = format!("{}-{}", self.files.len(), start(&normalize(split(entry).1), 80));
        self.files.insert(name.clone(), blob);
        self.entries.insert(name.clone(), entry.to_owned());
        name
    }

    fn add_chart(&mut self, chart: &Value) {
        let built = self.inflate(chart);
        if let Some(blob) = self.inputs.tolerate(built) {
            let file = self.add(chart.text("name"), blob);
            self.inflated.push(file);
        }
    }

    /// The file at a relative path or a URL.
    pub(super) fn file(&mut self, entry: &str) -> Built<Blob> {
        match entry.contains("://") {
            true => self.engine.download_file(entry, self.inputs),
            false => {
                let path = locate(self.place.folder, entry)?;
                self.engine.plain_file(self.place.tree, &path, self.inputs)
            }
        }
    }

    /// The base that an entry names; `None` if it names a file.
    fn base(&mut self, entry: &str) -> Built<Option<Arc<Overlay>>> {
        let Place { tree, folder } = self.place;
        if let Ok(path) = locate(folder, entry) {
            let folder = &tree.follow(&path, self.inputs)?;
            if tree.is_folder(folder) {
                return self
                    .engine
                    .overlay(Place { tree, folder }, self.above, self.inputs)
                    .map(Some);
            } else if tree.contains(folder) {
                return Ok(None);
            }
        }
        let Some(base) = address::git_base(entry) else { return Ok(None) };
        let revision = Revision::Name(&base.revision);
        let downloaded;
        let tree = if tree.is_local && self.engine.is_this_repository(&base.url, revision) {
            tree
        } else {
            downloaded = self.engine.download_commit(&base.url, revision, self.inputs)?;
            &downloaded
        };
        let folder = &tree.follow(&locate("", &base.folder)?, self.inputs)?;
        self.engine.overlay(Place { tree, folder }, self.above, self.inputs).map(Some)
    }

    fn path(&mut self, item: &mut Value) -> Built<()> {
        let Some(entry) = item.as_str().filter(|entry| !entry.is_empty()) else { return Ok(()) };
        *item = Value::from(match self.base(entry)? {
            Some(base) => self.add_base(entry, base),
            None => self.file(entry).map(|blob| self.add(entry, blob))?,
        });
        Ok(())
    }

    /// A patch, or the path of one.
    fn patch(&mut self, item: &mut Value) -> Built<()> {
        if !is_inline(item.text("")) {
            return self.path(item);
        }
        *item = self.add("patch.yaml", Blob::new(item.text(""))).into();
        Ok(())
    }

    fn add_base(&mut self, entry: &str, base: Arc<Overlay>) -> String {
        let path = format!("../{}", base.name);
        self.bases.push((entry.to_owned(), base));
        path
    }

    /// Copies the files of a patch, a generator or a built-in plugin.
    fn named_files(&mut self, item: &mut Value) -> Built<()> {
        let is_misspelled = |name: &String| {
            FILE_FIELDS
                .iter()
                .any(|known| known != name && known.to_uppercase() == name.to_uppercase())
        };
        if let Some((name, _)) = item.members("").into_iter().find(|(name, _)| is_misspelled(name))
        {
            self.inputs.record(self.place.tree, "");
            return Err(Failure::new(format!("a kustomization has `{name}` in an unusual case")));
        }
        self.each(item, "envs", Self::path);
        self.each(item, "paths", Self::patch);
        self.each(item, "replacements", Self::named_files);
        self.each(item, "files", |this, item| {
            let entry = item.text("");
            let (key, path) = entry.split_once('=').unwrap_or((split(entry).1, entry));
            let blob = this.file(path)?;
            *item = Value::from(format!("{key}={}", this.add(path, blob)));
            Ok(())
        });
        ["path", "env", "targetFilePath"]
            .iter()
            .try_for_each(|name| item.get_mut(name).map_or(Ok(()), |path| self.path(path)))
    }

    fn generators(&mut self, item: &mut Value) -> Built<()> {
        let mut configurations = Vec::new();
        for generator in self.read_plugins(item.text(""))? {
            let replacements = self.replace_ksops(&generator.value);
            configurations.extend(replacements.unwrap_or_else(|| vec![generator]));
        }
        *item = self.copy_builtin_plugins(configurations).into();
        Ok(())
    }

    fn other_plugins(&mut self, item: &mut Value) -> Built<()> {
        let configurations = self.read_plugins(item.text(""))?;
        *item = self.copy_builtin_plugins(configurations).into();
        Ok(())
    }

    fn read_plugins(&mut self, entry: &str) -> Built<Vec<Object>> {
        if is_inline(entry) {
            parse_documents("an inline plugin", entry.as_bytes())
        } else if let Some(base) = self.base(entry)? {
            self.engine.objects(&*self.engine.build_overlay(&base)?)
        } else {
            parse_documents(entry, self.engine.bytes(&self.file(entry)?)?)
        }
    }

    /// Returns the name of the file that has them; `None` if none is left.
    fn copy_builtin_plugins(&mut self, configurations: Vec<Object>) -> Option<String> {
        let mut kept = Vec::new();
        for mut one in configurations {
            if one.value.text("apiVersion") != "builtin" {
                self.skip_plugin(one.value);
            } else if one.value.text("kind") == "HelmChartInflationGenerator" {
                self.add_chart(&one.value);
            } else {
                let copied = self.named_files(&mut one.value);
                kept.extend(self.inputs.tolerate(copied).map(|()| one));
            }
        }
        (!kept.is_empty()).then(|| self.add("plugins.yaml", to_file(&kept)))
    }

    /// Records the plugin's folder, and every file that its configuration may name.
    fn skip_plugin(&mut self, mut plugin: Value) {
        let Place { tree, folder } = self.place;
        let reason = format!("it needs the Kustomize plugin {}", plugin.text("kind"));
        let why = "plugins are never run; move what needs one out of this kustomization";
        self.inputs.gaps.insert(Failure::external(reason).because(why));
        self.inputs.record(tree, folder);
        let words = strings_mut(&mut plugin).into_iter().flat_map(|text| text.split_whitespace());
        for path in words.filter_map(|word| locate(folder, word).ok()) {
            if tree.contains(&path) {
                let _recorded = self.inputs.file(tree, &path);
            }
        }
    }
}

fn is_inline(entry: &str) -> bool {
    entry.is_empty() || entry.contains('\n') || entry.starts_with('{')
}
