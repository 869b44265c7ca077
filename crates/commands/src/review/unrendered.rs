//! Warns in a review if a plan shows the sources of Kustomize or Helm in place of what they build,
//! because its target has no `render`.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{FileChange, Renderer};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::kustomization::{
    first_document, is_within, resolve, revert_file_entries, split, transforms,
};
use countersign_manifest::object;
use countersign_project::files::{self, Folder, join_path};
use countersign_project::trusted::read_settings;
use serde_json::Value;

use crate::Context;

/// Larger kustomizations are not read.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// The note for a plan whose files are built before they are deployed. A patch looks like any other
/// manifest, so the folders around the files are looked at, too.
pub(crate) fn render_note(plan: &PlanDocument, context: &Context) -> Option<String> {
    let path = plan.effect.target.unrendered_folder()?;
    let files = plan.effect.files();
    let (renderer, folder) = build_of_edits(files).or_else(|| {
        let project = files::open_folder(&context.project().ok()?).ok()?;
        build_around(files, &project.folder(path).ok()?)
    })?;
    let folder = resolve(path, &folder)?;
    if is_rendered_elsewhere(&folder, context) {
        return None;
    }
    let tool = renderer.name();
    Some(format!(
        "NOT RENDERED: {tool} renders {}, and its target lacks `render = \"{}\"`. The deployed objects may differ from those that are shown and checked here; see `countersign doctor`.",
        if folder.is_empty() { "the project" } else { &folder },
        tool.to_lowercase(),
    ))
}

/// Whether another target builds the folder, and so has a plan of its own for the same edits.
fn is_rendered_elsewhere(folder: &str, context: &Context) -> bool {
    let settings = context.trusted_folder(false).ok().and_then(|path| read_settings(&path).ok());
    let Some((config, _)) = settings else { return false };
    config.all_targets().filter_map(|(.., target)| target.render_settings()).any(|built| {
        built.renderer.is_controller()
            || is_within(folder, built.folder.prefix().trim_end_matches('/'))
    })
}

/// The chart or overlay whose `Chart.yaml` or kustomization the plan changes.
fn build_of_edits(files: &[FileChange]) -> Option<(Renderer, String)> {
    let paths_where = |wanted: fn(&FileChange) -> bool| -> BTreeSet<&str> {
        files.iter().filter(|file| wanted(file)).map(|file| file.path.as_str()).collect()
    };
    let added = paths_where(|file| file.before.is_none());
    let removed = paths_where(|file| file.after.is_none());
    for file in files {
        let (folder, name) = split(&file.path);
        if name == "Chart.yaml" {
            return Some((Renderer::Helm, folder.to_owned()));
        }
        if !object::is_kustomization_name(name) {
            continue;
        }
        let [before, after] = [&file.before, &file.after]
            .map(|text| parse(text.as_deref().unwrap_or_default().as_bytes()));
        // The plan shows the objects of files that come and go, but not of those that are only unlisted.
        let changes_list = file.before.is_some()
            && file.after.is_some()
            && revert_file_entries(folder, (&before, &after), &added, &removed) != before;
        if changes_list || transforms(folder, &before) || transforms(folder, &after) {
            return Some((Renderer::Kustomize, folder.to_owned()));
        }
    }
    None
}

/// The outermost chart or overlay in the target that contains one of the files.
fn build_around(files: &[FileChange], target: &Folder) -> Option<(Renderer, String)> {
    let mut folders = BTreeSet::new();
    for file in files {
        let mut above = resolve(&file.path, "..");
        while let Some(folder) = above.take().filter(|folder| !folders.contains(folder)) {
            above = resolve(&folder, "..");
            folders.insert(folder);
        }
    }
    folders.iter().find_map(|folder| {
        let read = |name| target.read_below(&join_path(folder, name), MAX_FILE_BYTES).ok()?;
        if read("Chart.yaml").is_some() {
            return Some((Renderer::Helm, folder.to_owned()));
        }
        let kustomization = parse(&object::KUSTOMIZATION_NAMES.into_iter().find_map(read)?);
        transforms(folder, &kustomization).then(|| (Renderer::Kustomize, folder.clone()))
    })
}

fn parse(kustomization: &[u8]) -> Value {
    first_document(kustomization).ok().flatten().unwrap_or_default()
}
