//! Reads the entries of `helm.values`: a file, or `FILE#/POINTER` for values inside a manifest.

use serde_json::Value;

use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::helm::Release;
use crate::gitops::inputs::Inputs;
use crate::gitops::output::parse_documents;
use crate::gitops::tree::{Blob, Tree, locate};
use crate::gitops::value::{Fields, plain};

/// Adds the values that `entry` names to a release.
pub(super) fn add(
    engine: &Engine,
    tree: &Tree,
    entry: &str,
    release: &mut Release,
    inputs: &mut Inputs,
) -> Built<()> {
    let missing = |fault: &str| {
        Failure::new(format!("`values` names {entry}, which {fault}"))
            .because("name a file of the project, or FILE#/POINTER")
    };
    let (name, pointer) = entry.split_once('#').unwrap_or((entry, ""));
    let path = locate(&engine.setup.prefix, name)?;
    let file = inputs.file(tree, &path).map_err(|_| missing("is no file"))?;
    if pointer.is_empty() {
        release.values.push(file);
        return Ok(());
    }
    let documents = parse_documents(&path, engine.bytes(&file)?)?;
    let embedded = documents.iter().find_map(|document| document.value.pointer(pointer));
    let embedded = embedded.ok_or_else(|| missing("contains no values"))?;
    match embedded.as_array() {
        Some(parameters) => release.parameters.extend(parameters.iter().filter_map(flag)),
        None => release.values.push(Blob::new(plain(embedded))),
    }
    Ok(())
}

/// The flag and assignment for a parameter of an Argo CD Application.
fn flag(parameter: &Value) -> Option<(&'static str, String)> {
    let flag = if parameter.is_true("forceString") { "--set-string" } else { "--set" };
    let (name, value) = (parameter.at("name").as_str()?, parameter.at("value").as_str()?);
    // Like Argo CD, escape commas so that they do not start another parameter.
    Some((flag, format!("{name}={}", value.replace(',', "\\,"))))
}
