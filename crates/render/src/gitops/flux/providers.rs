//! Finds the inputs of a ResourceSet, as far as Git has them. Source: the Flux Operator, `docs/api/v1`
//! and `callExternalArtifactProvider`.

use std::collections::BTreeSet;

use countersign_core::collect::CollectMap as _;
use serde_json::{Value, json};

use super::generators::{self, Artifact};
use super::source::not_in_git;
use crate::gitops::application::Application;
use crate::gitops::argocd::clusters::selects;
use crate::gitops::context::Context;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::value::{Fields, plain, unknown};

const PROVIDER: &str = "ResourceSetInputProvider";
/// A provider without `filter.limit` gives at most this many sets of inputs.
const DEFAULT_LIMIT: usize = 100;

/// The set itself or a provider, with its sets of inputs.
pub(super) struct Provider {
    pub(super) name: String,
    pub(super) inputs: Vec<Value>,
}

/// The set itself, and then its providers by name.
pub(super) fn providers(
    context: &Context<'_>,
    set: &Application,
    inputs: &mut Inputs,
) -> Built<Vec<Provider>> {
    let provider = |kind: &str, name: &str, mut sets: Vec<Value>| {
        let origin = json!({
            "apiVersion": "fluxcd.controlplane.io/v1", "kind": kind, "name": name, "namespace": set.namespace(),
        });
        sets.iter_mut().for_each(|values| values.put("provider", origin.clone()));
        Provider { name: name.to_owned(), inputs: sets }
    };
    let mut all = vec![provider("ResourceSet", set.name(), set.spec().list("inputs").to_vec())];
    for name in &provider_names(context, set)? {
        let reference = json!({"kind": PROVIDER, "name": name});
        let object =
            context.lookup(set, &reference, inputs).ok_or_else(|| not_in_git(&reference))?;
        let spec = object.at("spec");
        let sets = match spec.text("type") {
            "Static" => {
                let mut values = spec.at("defaultValues").clone();
                // The operator derives it from the provider's UID.
                values.put("id", unknown(&format!("{name}-id")));
                vec![values]
            }
            generators::ARTIFACT => inputs_of_artifacts(context, set, spec, inputs)?,
            _ => {
                let reason = format!("the Flux Operator gets the inputs of {name} from a service");
                return Err(Failure::new(reason));
            }
        };
        all.push(provider(PROVIDER, name, sets));
    }
    Ok(all)
}

/// The providers that `inputsFrom` names, and those in Git that it selects.
fn provider_names(context: &Context<'_>, set: &Application) -> Built<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for reference in set.spec().list("inputsFrom") {
        if !reference.text("name").is_empty() {
            names.insert(reference.text("name").to_owned());
            continue;
        }
        let in_cluster = context.names_in_cluster(set, PROVIDER).into_iter();
        let neighbors = in_cluster.filter(|[namespace, _]| namespace == set.namespace());
        let mut selected = Vec::from_iter(neighbors.map(|[_, name]| name));
        selected.retain(|name| {
            let named = json!({"kind": PROVIDER, "name": name});
            // Only the selected ones are inputs of the set.
            context.lookup(set, &named, &mut Inputs::default()).is_some_and(|provider| {
                let labels = provider.members("metadata/labels").into_iter();
                let labels = labels.map(|(name, value)| (name.clone(), plain(value))).collect_map();
                selects(reference.at("selector"), &labels)
            })
        });
        if selected.is_empty() {
            let reason = "the Flux Operator selects its inputs among the providers in the cluster";
            return Err(Failure::new(reason).because("no provider in Git has those labels"));
        }
        names.extend(selected);
    }
    Ok(names)
}

/// One set of inputs for each generated artifact that a provider selects.
fn inputs_of_artifacts(
    context: &Context<'_>,
    set: &Application,
    spec: &Value,
    inputs: &mut Inputs,
) -> Built<Vec<Value>> {
    let selectors = spec.list("selectors");
    let generators = generators::artifacts(context, set, inputs);
    if let Some(gap) = inputs.gaps.pop_first() {
        return Err(gap);
    }
    let mut artifacts = Vec::from_iter(generators.iter().flat_map(|own| own.values()));
    artifacts.retain(|artifact| {
        selectors.iter().any(|selector| selects_artifact(selector, artifact, set.namespace()))
    });
    if artifacts.is_empty()
        || artifacts.iter().copied().any(Artifact::exports_inputs)
        || selectors.iter().any(|selector| selector.has("namespaceSelector"))
    {
        let reason = "the Flux Operator gets its inputs from the ExternalArtifacts in the cluster";
        return Err(Failure::new(reason));
    }
    artifacts.sort_by(|a, b| (&a.namespace, &a.name).cmp(&(&b.namespace, &b.name)));
    let limit = spec.at("filter/limit").as_u64().and_then(|limit| usize::try_from(limit).ok());
    artifacts.truncate(limit.filter(|limit| *limit > 0).unwrap_or(DEFAULT_LIMIT));

    let mut sets = Vec::new();
    for artifact in &artifacts {
        let Artifact { namespace, name, .. } = artifact;
        let mut values = spec.at("defaultValues").clone();
        for (label, value) in artifact.labels() {
            values.put(&label, value);
        }
        values.put("id", adler32(&format!("{namespace}/{name}")).to_string());
        values.put("name", name.as_str());
        values.put("namespace", namespace.as_str());
        values.put("revision", unknown(&format!("{name}-revision")));
        sets.push(values);
    }
    Ok(sets)
}

fn selects_artifact(selector: &Value, artifact: &Artifact, own_namespace: &str) -> bool {
    let namespace = selector.text_or("namespace", own_namespace);
    let is_wanted = match selector.text("name") {
        "" => selects(selector, &artifact.labels()),
        name => name == artifact.name,
    };
    is_wanted && (namespace == "*" || namespace == artifact.namespace)
}

/// The checksum of RFC 1950.
pub(super) fn adler32(text: &str) -> u32 {
    const MODULUS: u32 = 65_521;
    let (mut low, mut high) = (1, 0);
    for byte in text.bytes() {
        low = (low + u32::from(byte)) % MODULUS;
        high = (high + low) % MODULUS;
    }
    (high << 16) | low
}
