//! Finds a source of Flux that the entry point does not deploy. A catalog has a directory for each release
//! and one for all sources, and clusters elsewhere combine them. A bootstrap directory is applied by hand.

use std::sync::Arc;

use countersign_manifest::kustomization::is_within;
use countersign_manifest::object::is_manifest_name;
use serde_json::{Value, json};

use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::inputs::Inputs;
use crate::gitops::output::parse_documents;
use crate::gitops::value::Fields;

const GROUP: &str = "source.toolkit.fluxcd.io";

/// The definition outside the entry point, if all of that name have the same URL and revision. A project has
/// to declare where its clusters start, and so gets no guess.
pub(super) fn find_source(
    context: &Context<'_>,
    by: &Application,
    reference: &Value,
    inputs: &mut Inputs,
) -> Option<Arc<Value>> {
    let Context { engine, local, .. } = *context;
    if !engine.setup.settings.is_discovered {
        return None;
    }
    let key = format!("{} sources", local.id);
    let all = engine.referenced.get_or(&key, || Some(Arc::new(definitions(context))))?;
    let kind = reference.text("kind");
    let is_catalog = kind == "HelmRepository" && by.parent == Some(0) && !context.has_any(kind);
    let wanted = [kind, reference.text_or("namespace", by.namespace()), reference.text("name")];
    let own_folder = context.folder();
    let mut found = all.as_array()?.iter().filter(|definition| {
        let path = definition.text("path");
        // Anywhere else, the cluster may simply have forgotten to list the source.
        definition.at("object").identity() == wanted
            && !is_within(path, &own_folder)
            && (is_catalog || path.split('/').any(|name| name == "bootstrap"))
    });
    let first = found.next()?;
    let fields = ["object/spec/url", "object/spec/ref"];
    if found.any(|other| fields.iter().any(|field| other.at(field) != first.at(field))) {
        return None;
    }
    inputs.record(local, first.text("path"));
    Some(Arc::new(first.at("object").clone()))
}

/// Each source of the repository as `object`, with the `path` of its file.
fn definitions(context: &Context<'_>) -> Value {
    let files = context.local.own_files().filter(|(path, _)| is_manifest_name(path));
    // A failure ends the whole command.
    let _aborted = context.engine.load(files.clone().map(|(_, blob)| blob));
    let mut found = Vec::new();
    for (path, bytes) in files.filter_map(|(path, blob)| Some((path, blob.loaded()?))) {
        if String::from_utf8_lossy(bytes).contains(GROUP) {
            let objects = parse_documents(path, bytes).unwrap_or_default();
            let sources = objects.into_iter().filter(|object| object.value.group_kind().0 == GROUP);
            found.extend(sources.map(|object| json!({"path": path, "object": object.value})));
        }
    }
    found.into()
}
