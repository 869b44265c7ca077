//! The parameters that the generators of an ApplicationSet produce.
//! Source: Argo CD, `applicationset/generators`.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::kustomization::split;
use countersign_project::config::GitopsCluster;
use serde_json::{Value, json};

use super::clusters;
use super::template::Syntax;
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::download::Revision;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::pattern::{Wildcard, fixed_part, glob};
use crate::gitops::value::{Fields, merge, normalize, parse, plain};

const MAX_COMBINATIONS: usize = 10_000;

pub(super) struct Generators<'g> {
    pub(super) context: &'g Context<'g>,
    pub(super) set: &'g Application,
    pub(super) syntax: Syntax,
}

/// Nested parameters under names such as `a.b.0`.
fn flatten(value: &Value) -> BTreeMap<String, String> {
    let items = value.list("").iter().enumerate().map(|(at, one)| (at.to_string(), one));
    let mut flat = BTreeMap::new();
    for (name, one) in
        value.members("").into_iter().map(|(name, one)| (name.clone(), one)).chain(items)
    {
        match one.is_object() || one.is_array() {
            true => flat.extend(
                flatten(one).into_iter().map(|(inner, text)| (format!("{name}.{inner}"), text)),
            ),
            false => _ = flat.insert(name, plain(one)),
        }
    }
    flat
}

impl Generators<'_> {
    /// One map for each Application. `named` are clusters that an enclosing generator mentions.
    pub(super) fn run(
        &self,
        generator: &Value,
        named: &[String],
        inputs: &mut Inputs,
    ) -> Built<Vec<Value>> {
        let selector = generator.at("selector");
        let named = &[named, clusters::selected_names(selector).as_slice()].concat();
        let mut all = Vec::new();
        for (kind, settings) in generator.members("").into_iter().filter(|(_, one)| !one.is_null())
        {
            all.extend(match kind.as_str() {
                "selector" => continue,
                "list" => self.list(settings)?,
                "git" => self.git(settings, inputs)?,
                "clusters" => self.clusters(settings, named, inputs)?,
                "matrix" => self.matrix(settings, named, inputs)?,
                "merge" => self.merge(settings, named, inputs)?,
                _ => return Err(Failure::new(format!("its generator {kind} asks a live system"))),
            });
        }
        if !selector.is_null() {
            if selector.to_string().contains("\"server\"")
                && all.iter().any(|one| one.text("name") == clusters::any_name())
            {
                return Err(undeclared_clusters());
            }
            all.retain(|one| clusters::selects(selector, &flatten(one)));
        }
        Ok(all)
    }

    /// Go templates get nested parameters, the others flat ones.
    fn shape(&self, parameters: Value) -> Value {
        if self.syntax == Syntax::Plain { json!(flatten(&parameters)) } else { parameters }
    }

    /// Adds the generator's `values`, which may use the other parameters.
    fn with_values(&self, parameters: Value, settings: &Value) -> Built<Value> {
        let mut parameters = self.shape(parameters);
        if !settings.members("values").is_empty() {
            let values = self.syntax.fill(settings.at("values"), &parameters)?;
            parameters.put("values", values);
        }
        Ok(self.shape(parameters))
    }

    fn list(&self, settings: &Value) -> Built<Vec<Value>> {
        let more = parse("`elementsYaml`", settings.text("elementsYaml").as_bytes())?;
        let all = settings.list("elements").iter().chain(more.list(""));
        Ok(all.map(|one| self.shape(one.clone())).collect())
    }

    fn clusters(
        &self,
        settings: &Value,
        named: &[String],
        inputs: &mut Inputs,
    ) -> Built<Vec<Value>> {
        let declared = clusters::declared(self.context, &self.set.home);
        let found = if declared.is_empty() {
            // All clusters get the same, unless the set tells them apart.
            let text = self.set.spec().to_string();
            let is_logic =
                ["if ", "eq ", "index ", "dig ", "|"].iter().any(|word| text.contains(word));
            if text.contains("metadata.") || (self.syntax != Syntax::Plain && is_logic) {
                return Err(undeclared_clusters());
            }
            inputs.assumes_clusters = true;
            let names: BTreeSet<String> =
                named.iter().cloned().chain([clusters::any_name()]).collect();
            names.iter().map(|name| clusters::assumed(name)).collect()
        } else {
            clusters::select(declared, settings.at("selector"))
        };
        let parameters = |GitopsCluster { name, server, labels, annotations, .. }| {
            let own = json!({
                "nameNormalized": normalize(&name), "name": name, "server": server, "project": "",
                "metadata": {"labels": labels, "annotations": annotations},
            });
            self.with_values(own, settings)
        };
        let all = found.into_iter().map(parameters).collect::<Built<Vec<_>>>()?;
        Ok(if settings.is_true("flatList") { vec![json!({"clusters": all})] } else { all })
    }

    fn git(&self, settings: &Value, inputs: &mut Inputs) -> Built<Vec<Value>> {
        let of_files = settings.list("directories").is_empty();
        let patterns = settings.list(if of_files { "files" } else { "directories" });
        let probe = patterns.first().map_or("", |one| fixed_part(one.text("path")));
        let revision = Revision::Name(settings.text("revision"));
        let tree = self.context.git_source(settings.text("repoURL"), revision, probe, inputs)?;
        let matchers = |excludes: bool| {
            // Files are listed by Git, folders matched by Go's `path.Match`. Neither knows `**`.
            let wildcard = if of_files { Wildcard::AcrossFolders } else { Wildcard::WithinFolder };
            let chosen = patterns.iter().filter(|one| one.is_true("exclude") == excludes);
            let texts =
                chosen.map(|one| one.text("path").trim_start_matches("./").replace("**", "*"));
            texts.map(|text| glob(&text, wildcard)).collect::<Built<Vec<_>>>()
        };
        let (included, excluded) = (matchers(false)?, matchers(true)?);
        let mut paths = match of_files {
            true => tree.entries("").map(|(path, _)| path.as_str()).collect(),
            false => tree.folders(),
        };
        paths.retain(|path| {
            let is_hidden = !of_files && path.split('/').any(|name| name.starts_with('.'));
            included.iter().any(|one| one.is_match(path))
                && !excluded.iter().any(|one| one.is_match(path))
                && !is_hidden
        });
        self.context.engine.load(paths.iter().filter_map(|path| tree.files.get(*path)))?;
        let mut all = Vec::new();
        for path in paths {
            let (content, (folder, file)) = match of_files {
                true => (self.context.engine.document(&tree, path, inputs)?, split(path)),
                false => (json!({}), (path, "")),
            };
            for one in content.as_array().cloned().unwrap_or_else(|| vec![content]) {
                let mut one = self.shape(one);
                let own = self.path_parameters(folder, file, settings.text("pathParamPrefix"));
                own.members("").into_iter().for_each(|(name, value)| one.put(name, value.clone()));
                all.push(self.with_values(one, settings)?);
            }
        }
        Ok(all)
    }

    fn path_parameters(&self, folder: &str, file: &str, prefix: &str) -> Value {
        let folder = if folder.is_empty() { "." } else { folder };
        let mut names =
            json!({"basename": split(folder).1, "basenameNormalized": normalize(split(folder).1)});
        if !file.is_empty() {
            merge(&mut names, &json!({"filename": file, "filenameNormalized": normalize(file)}));
        }
        let mut all = self.shape(json!({"path": names}));
        if self.syntax == Syntax::Plain {
            all.put("path", folder);
            folder
                .split('/')
                .enumerate()
                .for_each(|(at, name)| all.put(&format!("path[{at}]"), name));
        } else {
            let segments: Vec<&str> = folder.split('/').collect();
            merge(all.slot("path"), &json!({"path": folder, "segments": segments}));
        }
        if prefix.is_empty() { all } else { self.shape(json!({prefix: all})) }
    }

    fn matrix(&self, settings: &Value, named: &[String], inputs: &mut Inputs) -> Built<Vec<Value>> {
        let [first, second] = settings.list("generators") else {
            return Err(Failure::new("a matrix needs two generators"));
        };
        // An empty list turns a matrix off, whatever its other generator would find.
        let list = second.at("list");
        let is_off =
            list.is_object() && list.list("elements").is_empty() && !list.has("elementsYaml");
        if is_off && self.context.engine.setup.reads_more {
            return Ok(Vec::new());
        }
        let mut all = Vec::new();
        for outer in self.run(first, named, inputs)? {
            let second = self.syntax.fill(second, &outer)?;
            if second.at("git").to_string().contains(&clusters::any_name()) {
                return Err(undeclared_clusters());
            }
            for mut inner in self.run(&second, named, inputs)? {
                merge(&mut inner, &outer);
                all.push(inner);
            }
            if all.len() > MAX_COMBINATIONS {
                return Err(Failure::new("a matrix has too many combinations"));
            }
        }
        Ok(all)
    }

    fn merge(&self, settings: &Value, outer: &[String], inputs: &mut Inputs) -> Built<Vec<Value>> {
        let Some((base, others)) = settings.list("generators").split_first() else {
            return Err(Failure::new("a merge needs generators"));
        };
        let overrides = others.iter().map(|one| self.run(one, &[], inputs));
        let overrides = overrides.collect::<Built<Vec<_>>>()?.concat();
        let keys = settings.texts("mergeKeys");
        let by_name = keys.iter().find(|key| matches!(**key, "name" | "nameNormalized"));
        let named: Vec<String> =
            overrides.iter().filter_map(|one| one.get(by_name?).map(plain)).collect();
        let mut all = self.run(base, &[outer, named.as_slice()].concat(), inputs)?;
        // Which of the undeclared clusters a selector or a server means is not known.
        let has_any =
            |all: &[Value]| all.iter().any(|one| one.text("name") == clusters::any_name());
        if has_any(&overrides)
            || (has_any(&all) && keys.contains(&"server") && !overrides.is_empty())
        {
            return Err(undeclared_clusters());
        }
        for over in &overrides {
            let same =
                all.iter_mut().filter(|one| keys.iter().all(|key| one.get(key) == over.get(key)));
            same.for_each(|one| merge(one, over));
        }
        Ok(all)
    }
}

fn undeclared_clusters() -> Failure {
    Failure::new("it depends on clusters that are not declared").because(clusters::HOW_TO_DECLARE)
}
