//! Reads a folder of plain manifests as Argo CD does.

use std::sync::Arc;

use serde_json::Value;

use super::jsonnet;
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::kustomize::Place;
use crate::gitops::output::{Output, parse_documents};
use crate::gitops::pattern::{Wildcard, glob};
use crate::gitops::tree::{Blob, Files, relative};
use crate::gitops::value::Fields;

/// Whether a source takes only some files of its directory, by their names.
pub(in crate::gitops) fn picks_files(source: &Value) -> bool {
    source.has("directory/include") || source.has("directory/exclude")
}

pub(in crate::gitops) fn build(
    engine: &Engine,
    Place { tree, folder }: Place<'_>,
    options: &Value,
    inputs: &mut Inputs,
) -> Built<Arc<Output>> {
    let pattern = |name| {
        // For Argo CD, `**/` does not match the folder itself.
        let text = Some(options.text(name)).filter(|text| !text.is_empty());
        text.map(|text| glob(&text.replace("**", "*"), Wildcard::AcrossFolders)).transpose()
    };
    let (include, exclude, recurse) =
        (pattern("include")?, pattern("exclude")?, options.is_true("recurse"));
    if recurse {
        tree.report_submodules(folder, inputs);
    }
    let mut paths = Vec::new();
    for (path, _) in tree.entries(folder) {
        let name = relative(path, folder);
        if (name.contains('/') && !recurse)
            || exclude.as_ref().is_some_and(|one| one.is_match(name))
            || include.as_ref().is_some_and(|one| !one.is_match(name))
        {
            continue;
        }
        if name.ends_with(".jsonnet") {
            let libraries = [vec![folder], options.texts("jsonnet/libs")].concat();
            jsonnet::record_imports(engine, tree, path, &libraries, inputs)?;
            inputs.gaps.insert(Failure::new("it needs Jsonnet"));
        } else if [".yaml", ".yml", ".json"].iter().any(|end| name.ends_with(end)) {
            paths.push(path);
        }
    }
    // Argo CD skips a file of settings, but a script may read it. In a project, people sign it anyway.
    if engine.setup.settings.is_discovered {
        engine.load(paths.iter().filter_map(|path| tree.files.get(*path)))?;
        paths.retain(|path| {
            !tree.files.get(*path).and_then(Blob::loaded).is_some_and(has_only_settings)
        });
    }
    let mut files = Files::new();
    for path in paths {
        let file = engine.plain_file(tree, path, inputs);
        files.extend(inputs.tolerate(file).map(|blob| (path.clone(), blob)));
    }
    inputs.paths.retain(|path| !engine.is_plan_file(path));
    engine.step(&("directory", &files), |_| {
        engine.load(files.values())?;
        let mut objects = Vec::new();
        for (path, blob) in &files {
            let bytes = engine.bytes(blob)?;
            let text = String::from_utf8_lossy(bytes);
            match parse_documents(path, bytes) {
                _ if text.contains("+argocd:skip-file-rendering") => {}
                Ok(found) => objects.extend(found),
                Err(failure) if text.contains("kind") || text.contains(['\\', '\0']) => {
                    return Err(failure);
                }
                Err(_not_a_manifest) => {}
            }
        }
        objects.retain(|one| one.value.has("kind") && one.value.has("metadata"));
        Ok(objects)
    })
}

/// Whether a file has content, and certainly no object. Escapes and other encodings could hide one.
fn has_only_settings(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let may_have_object = text.contains("kind") || text.contains(['\\', '\0']);
    !may_have_object && text.contains(':')
}
