//! Translates the `helm` options of a source. Source: Argo CD, `util/helm/cmd.go`.

use std::sync::Arc;

use serde_json::Value;

use super::application::{Source, files};
use super::{helm_secrets, sources};
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::output::Output;
use crate::gitops::pattern::{Wildcard, fixed_part, glob};
use crate::gitops::tree::{Blob, Tree, locate};
use crate::gitops::value::{Fields, plain, start};

pub(super) fn build(source: &Source<'_>, inputs: &mut Inputs) -> Built<Arc<Output>> {
    let Source { context, application, settings, place } = *source;
    let options = settings.at("helm");
    let name = start(application.name(), 53);
    let name = options.text_or("releaseName", name.trim_end_matches(['-', '.']));
    let namespace = options.text_or("namespace", application.default_namespace());
    let mut release =
        context.engine.release(name, namespace, &context.entry.helm).with_capabilities(options);
    release.skip_crds = options.is_true("skipCrds");
    release.skips_schema = options.is_true("skipSchemaValidation");
    for entry in options.texts("valueFiles") {
        let found = find_files(source, entry, inputs)?;
        if found.is_empty() && !options.is_true("ignoreMissingValueFiles") {
            return Err(missing_values(source, entry));
        }
        release.values.extend(found);
    }
    let inline = ["valuesObject", "values"].into_iter().find(|field| options.has(field));
    release.values.extend(inline.map(|field| Blob::new(plain(options.at(field)))));
    for parameter in options.list("parameters") {
        let flag = if parameter.is_true("forceString") { "--set-string" } else { "--set" };
        let mut value = source.expand(&plain(parameter.at("value")));
        if !(value.starts_with('{') && value.ends_with('}')) {
            value = value.replace("\\,", ",").replace(',', "\\,");
        }
        release.parameters.push((flag, format!("{}={value}", parameter.text("name"))));
    }
    for parameter in options.list("fileParameters") {
        let (name, path) = (parameter.text("name"), parameter.text("path"));
        if name.contains(['=', ',']) {
            return Err(Failure::new("the name of a file parameter has an assignment in it"));
        }
        let file = find_files(source, path, inputs)?.pop().ok_or_else(|| Failure::missing(path))?;
        release.file_parameters.push((name.to_owned(), file));
    }
    let chart = context.engine.chart(place, inputs)?;
    // Argo CD tells only its own Helm about the cluster's APIs, unless the source lists others.
    if !options.has("apiVersions") && !settings.has("plugin") {
        context.add_apis(application, &chart, &mut release, inputs)?;
    }
    context.helm(application, &chart, &release, inputs)
}

/// Stored plans have the entry as it is written, so only the detail says where the file was sought.
fn missing_values(source: &Source<'_>, entry: &str) -> Failure {
    let is_relative = !entry.starts_with(['/', '$']) && !entry.contains("://");
    match locate(source.place.folder, entry) {
        Ok(path) if is_relative && path != entry => {
            Failure::missing(entry).because(format!("Argo CD looks for it at {path}"))
        }
        Ok(_) | Err(_) => Failure::missing(entry),
    }
}

/// For `$NAME/PATH`, the source with that `ref` and the path.
fn reference<'r>(application: &'r Application, entry: &'r str) -> Option<(&'r Value, &'r str)> {
    let (name, path) = entry.strip_prefix('$')?.split_once('/')?;
    Some((sources(application.spec()).iter().find(|one| one.text("ref") == name)?, path))
}

/// Among several sources, a leading `$` is always a reference, and no variable. Argo CD checks that before it
/// fetches the chart. Source: `resolveReferencedSources` in `reposerver/repository/repository.go`.
pub(super) fn check_references(application: &Application, source: &Value) -> Built<()> {
    let all = application.spec().list("sources");
    let entries = source.texts("helm/valueFiles").into_iter().filter(|_| all.len() > 1);
    for name in entries.filter_map(|entry| entry.strip_prefix('$')?.split('/').next()) {
        if !all.iter().any(|other| other.text("ref") == name) {
            let reason = format!("its `valueFiles` name ${name}, but no source has `ref: {name}`");
            return Err(Failure::in_files(reason));
        }
    }
    Ok(())
}

/// Records the sources that the values come from, when the chart is unavailable.
pub(super) fn find_references(
    context: &Context<'_>,
    application: &Application,
    source: &Value,
    inputs: &mut Inputs,
) {
    let entries = source.texts("helm/valueFiles").into_iter();
    for (other, path) in entries.filter_map(|entry| reference(application, entry)) {
        let found = files(context, other, fixed_part(path), inputs);
        inputs.tolerate(found);
    }
}

/// The files that a path, pattern or URL names.
fn find_files(source: &Source<'_>, entry: &str, inputs: &mut Inputs) -> Built<Vec<Blob>> {
    if let Some((other, path)) = reference(source.application, entry) {
        let path = locate("", source.expand(path).trim_start_matches('/'))?;
        return matching(&*files(source.context, other, fixed_part(&path), inputs)?, &path, inputs);
    }
    let entry = source.expand(entry);
    match entry.split_once("://") {
        Some(("http" | "https", _)) => {
            Ok(vec![source.context.engine.download_file(&entry, inputs)?])
        }
        Some((scheme, rest)) => {
            let engine = source.context.engine;
            let encrypted = helm_secrets::path_in(scheme, rest);
            if let Some(path) = encrypted.filter(|_| engine.setup.settings.helm_secrets) {
                let files = find_files(source, path, inputs)?.into_iter();
                return files
                    .map(|file| helm_secrets::without_ciphertext(engine, path, file, inputs))
                    .collect();
            }
            let paths = rest.split('?').filter_map(|path| locate(source.place.folder, path).ok());
            paths.for_each(|path| inputs.record(source.place.tree, &path));
            let failure = Failure::new(format!("it needs the Helm plugin for {scheme}://"));
            Err(match encrypted {
                Some(_) => {
                    failure.because("set `helm-secrets = true` in `[gitops]` to read such files")
                }
                None => failure,
            })
        }
        None => {
            let folder = if entry.starts_with('/') { "" } else { source.place.folder };
            matching(source.place.tree, &locate(folder, entry.trim_start_matches('/'))?, inputs)
        }
    }
}

fn matching(tree: &Tree, path: &str, inputs: &mut Inputs) -> Built<Vec<Blob>> {
    if !path.contains(['*', '?', '[']) {
        let real = tree.follow(path, inputs)?;
        return Ok(inputs.file(tree, &real).into_iter().collect());
    }
    let pattern = glob(path, Wildcard::WithinFolder)?;
    let all = tree.entries(fixed_part(path)).map(|(path, _)| path);
    let mut paths: Vec<&String> = all.filter(|path| pattern.is_match(path)).collect();
    // The files of a folder come before those of its subfolders.
    paths.sort_by_key(|path| path.rsplit_once('/').unwrap_or(("", path)));
    paths.into_iter().map(|path| inputs.file(tree, path)).collect()
}
