//! Finds the HelmRepository of a release in a catalog. Such a repository has a directory for each release
//! and one for all sources, and clusters elsewhere combine them.

use std::sync::Arc;

use countersign_manifest::kustomization::is_within;
use countersign_manifest::object::is_manifest_name;
use serde_json::{Value, json};

use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::inputs::Inputs;
use crate::gitops::output::parse_documents;
use crate::gitops::value::Fields;

const KIND: &str = "HelmRepository";

/// The definition outside the entry point, if all of that name have the same URL. A project has to
/// declare where its clusters start, and so gets no guess.
pub(super) fn helm_repository(
    context: &Context<'_>,
    by: &Application,
    reference: &Value,
    inputs: &mut Inputs,
) -> Option<Arc<Value>> {
    let Context { engine, local, .. } = *context;
    if !engine.setup.settings.is_discovered || by.parent != Some(0) || context.has_any(KIND) {
        return None;
    }
    let key = format!("{} {KIND}", local.id);
    let all = engine.referenced.get_or(&key, || Some(Arc::new(definitions(context))))?;
    let wanted = [KIND, reference.text_or("namespace", by.namespace()), reference.text("name")];
    let own_folder = context.folder();
    let mut found = all.as_array()?.iter().filter(|definition| {
        definition.at("object").identity() == wanted
            && !is_within(definition.text("path"), &own_folder)
    });
    let first = found.next()?;
    if found.any(|other| other.at("object/spec/url") != first.at("object/spec/url")) {
        return None;
    }
    inputs.record(local, first.text("path"));
    Some(Arc::new(first.at("object").clone()))
}

/// Each HelmRepository of the repository as `object`, with the `path` of its file.
fn definitions(context: &Context<'_>) -> Value {
    let files = context.local.own_files().filter(|(path, _)| is_manifest_name(path));
    // A failure ends the whole command.
    let _aborted = context.engine.load(files.clone().map(|(_, blob)| blob));
    let mut found = Vec::new();
    for (path, bytes) in files.filter_map(|(path, blob)| Some((path, blob.loaded()?))) {
        if String::from_utf8_lossy(bytes).contains("source.toolkit.fluxcd.io/") {
            let objects = parse_documents(path, bytes).unwrap_or_default();
            let repositories =
                objects.into_iter().filter(|object| object.value.text("kind") == KIND);
            found.extend(repositories.map(|object| json!({"path": path, "object": object.value})));
        }
    }
    found.into()
}
