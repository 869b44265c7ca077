//! The result of one build step. Its objects stay in the cache until a plan needs them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::{Limits, object, read, text};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::RenderError;
use super::application::Kind;
use super::capabilities::{apis_of, disables_chart_digests, is_lenient_flux};
use super::engine::Engine;
use super::failure::{Built, Failure};
use super::flux::generators::GENERATOR;
use super::prune::is_old_argo_cd;
use super::tree::Blob;
use super::value::{Fields, digest};

/// Whether each custom kind, as `Kind.group`, is cluster-scoped.
pub(super) type Scopes = BTreeMap<String, bool>;

/// One built object.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Object {
    pub(super) value: Value,
    /// Its YAML, if it may have variables. Flux substitutes them in the text.
    pub(super) text: Option<String>,
    /// Whether it is from the `crds` folder of a chart.
    pub(super) is_chart_crd: bool,
    /// The file that it was parsed from, or a description of the output that had it.
    pub(super) file: String,
    /// The template that Helm names for it, from the root of the chart; or else empty.
    pub(super) template: String,
    /// The path of the first key that this template prints twice. `value` has the last of its values.
    pub(super) duplicate_key: Option<String>,
}

/// What discovery needs to know about built objects.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Output {
    /// The digest of the step's inputs.
    pub(super) key: String,
    /// The digest of the objects.
    pub(super) digest: String,
    /// The objects that deploy others, and the sources and clusters that they name.
    pub(super) controls: Vec<Value>,
    /// The kind, namespace and name of each ConfigMap and Secret.
    pub(super) settings: Vec<[String; 3]>,
    /// The values of its Secrets.
    pub(super) secret_values: BTreeSet<String>,
    /// The custom kinds that it defines.
    pub(super) scopes: Scopes,
    /// The APIs that it adds to a cluster, and whether Helm installs each before it renders.
    pub(super) apis: BTreeMap<String, bool>,
    /// Whether it has a kustomize-controller that takes an unset variable for an empty one.
    pub(super) has_lenient_flux: bool,
    /// Whether it has a helm-controller that adds no digest to the version of a chart.
    pub(super) disables_chart_digests: bool,
    /// Whether it has an Argo CD that reads `Prune=` and `Delete=` only from objects.
    pub(super) has_old_argo_cd: bool,
    /// The custom kinds that it uses.
    pub(super) custom_kinds: BTreeSet<String>,
    /// The kind and name of each object that has no `apiVersion`.
    pub(super) without_api_version: BTreeSet<[String; 2]>,
    /// The template and the path of each key that a chart prints twice, except in hooks.
    pub(super) duplicate_keys: BTreeSet<[String; 2]>,
}

impl From<Value> for Object {
    fn from(value: Value) -> Self {
        Self { value, ..Self::default() }
    }
}

pub(super) fn is_cluster_secret(object: &Value) -> bool {
    object.text("kind") == "Secret" && object.label("argocd.argoproj.io/secret-type") == "cluster"
}

/// The values of a Secret, encoded and decoded; none for any other object.
pub fn secret_values(object: &Value) -> Vec<String> {
    if object.text("kind") != "Secret" {
        return Vec::new();
    }
    let strings = |field| object.members(field).into_iter().filter_map(|(_, value)| value.as_str());
    let mut values: Vec<String> = strings("stringData").map(str::to_owned).collect();
    for encoded in strings("data") {
        // Kustomize wraps long values.
        let decoded = STANDARD.decode(encoded.replace('\n', "")).unwrap_or_default();
        values.extend([encoded.to_owned(), String::from_utf8_lossy(&decoded).into_owned()]);
    }
    // Helm prints the number 91827364 of a values file as 9.1827364e+07.
    let exponents = values.iter().filter(|value| value.contains("e+"));
    let numbers = Vec::from_iter(exponents.filter_map(|value| value.parse::<f64>().ok()));
    values.extend(numbers.iter().map(f64::to_string));
    values
}

impl Output {
    fn summarize(key: &str, objects: &[Object]) -> Self {
        let values: Vec<&Value> = objects.iter().map(|one| &one.value).collect();
        let mut found = Self { key: key.to_owned(), digest: digest(&values), ..Self::default() };
        for Object { value, is_chart_crd, template, duplicate_key, .. } in objects {
            let (group, kind) = value.group_kind();
            found.apis.extend(apis_of(value).into_iter().map(|api| (api, *is_chart_crd)));
            found.has_lenient_flux |= is_lenient_flux(value);
            found.disables_chart_digests |= disables_chart_digests(value);
            found.has_old_argo_cd |= is_old_argo_cd(value);
            found.secret_values.extend(secret_values(value));
            if value.text("apiVersion").is_empty() {
                let name = [kind, value.text("metadata/name")].map(str::to_owned);
                found.without_api_version.insert(name);
            }
            if let Some(path) = duplicate_key
                && value.annotation("helm.sh/hook").is_empty()
            {
                found.duplicate_keys.insert([template.clone(), path.clone()]);
            }
            let is_source = matches!(group, "source.toolkit.fluxcd.io" | "fluxcd.controlplane.io")
                || (group, kind) == GENERATOR;
            if is_source || Kind::of(value).is_some() || is_cluster_secret(value) {
                found.controls.push(value.clone());
            }
            if matches!((group, kind), ("", "ConfigMap" | "Secret")) {
                found.settings.push(value.identity().map(str::to_owned));
            } else if (group, kind) == ("apiextensions.k8s.io", "CustomResourceDefinition") {
                let name = [value.text("spec/names/kind"), value.text("spec/group")].join(".");
                found.scopes.insert(name, value.text("spec/scope") == "Cluster");
            } else if object::is_cluster_scoped(group, kind).is_none() {
                found.custom_kinds.insert(format!("{kind}.{group}"));
            }
        }
        found
    }
}

impl Engine {
    /// Runs `build`, unless its result is cached. `inputs` must cover everything that it reads.
    pub(super) fn step(
        &self,
        inputs: &impl Serialize,
        build: impl FnOnce(&str) -> Built<Vec<Object>>,
    ) -> Built<Arc<Output>> {
        let key = digest(inputs);
        self.outputs.get_or(&key, || {
            let (summary, body) = (self.entry(&key, "summary"), self.entry(&key, "objects"));
            if let Some(found) =
                self.cache.load(&summary).filter(|_| self.cache.path(&body).exists())
            {
                return Ok(found);
            }
            // A failure is not stored: it may be this machine's.
            let objects = build(&key)?;
            let output = Output::summarize(&key, &objects);
            self.cache.store(&body, &objects).map_err(|error| self.abort(error))?;
            self.cache.store(&summary, &output).map_err(|error| self.abort(error))?;
            Ok(Arc::new(output))
        })
    }

    /// An output without objects.
    pub(super) fn nothing(&self) -> Built<Arc<Output>> {
        self.step(&"nothing", |_| Ok(Vec::new()))
    }

    pub(super) fn objects(&self, output: &Output) -> Built<Vec<Object>> {
        let name = self.entry(&output.key, "objects");
        self.cache.load(&name).ok_or_else(|| self.abort(RenderError::Cache(self.cache.path(&name))))
    }
}

/// Objects as the input of another renderer.
pub(super) fn to_file(objects: &[Object]) -> Blob {
    let document =
        |one: &Object| format!("---\n{}", countersign_manifest::emit::document(&one.value));
    Blob::new(objects.iter().map(document).collect::<String>())
}

/// The output of a program as text, and its documents.
pub(crate) fn parse_output(output: &[u8]) -> Result<(&str, Vec<read::Document>), RenderError> {
    let text = text::utf8(output).map_err(RenderError::Manifests)?;
    let limits = Limits { max_bytes: output.len(), ..Limits::default() };
    let documents = read::documents(text, &limits).map_err(|problems| {
        let first = problems.into_iter().next();
        RenderError::Manifests(first.unwrap_or_else(|| Problem::new("not YAML")))
    })?;
    Ok((text, documents))
}

/// Parses the documents of `name`, and the items of its lists.
pub(super) fn parse_documents(name: &str, bytes: &[u8]) -> Built<Vec<Object>> {
    let invalid = || Failure::in_files(format!("{name} is not valid YAML"));
    let decoded = text::decode(bytes).map_err(|problem| invalid().because(problem))?;
    let text = decoded.content();
    let limits = Limits::default();
    let limits = Limits { max_bytes: limits.max_bytes.max(text.len()), ..limits };
    let documents = read::documents(text, &limits)
        .map_err(|problems| problems.first().into_iter().fold(invalid(), Failure::because))?;
    let (mut found, mut is_chart_crd) = (Vec::new(), false);
    let mut template = "";
    let mut end = 0;
    for document in documents {
        // Helm names a file of `crds` once, before its first document, which may be empty.
        let lines = text.get(end..document.span.end).unwrap_or_default().lines();
        let header = lines.take_while(|line| line.is_empty() || line.starts_with(['#', '-']));
        if let Some(source) = header.filter_map(|line| line.strip_prefix("# Source: ")).last() {
            is_chart_crd = source.contains("/crds/") && !source.contains("/templates/");
            template = source.split_once('/').map_or("", |(_chart, path)| path);
        }
        end = document.span.end;
        let own_text = text.get(document.span);
        let written = own_text.filter(|text| text.contains('$'));
        let duplicate_key = own_text
            .filter(|_| !template.is_empty() && !is_chart_crd)
            .and_then(|text| read::find_duplicate_key(text, &limits));
        let origin = Object {
            file: name.to_owned(),
            template: template.to_owned(),
            duplicate_key: duplicate_key.map(|problem| problem.pointer.to_string()),
            ..Object::default()
        };
        match object::into_list_items(document.value) {
            Ok(items) => {
                found.extend(items.into_iter().map(|value| Object { value, ..origin.clone() }))
            }
            Err(Value::Null) => {}
            Err(value) => {
                let is_chart_crd = is_chart_crd && value.text("kind") == "CustomResourceDefinition";
                found.push(Object {
                    value,
                    text: written.map(str::to_owned),
                    is_chart_crd,
                    ..origin
                });
            }
        }
    }
    Ok(found)
}
