//! Finds the edits of a plain directory that do more than the changes of their plan say.
//!
//! A plan has no change for what only moves, and stored plans fix that rule. So neither the scope of its
//! target nor a policy sees such an edit.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::deployers;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::kustomization::split;
use countersign_manifest::object::{display_id, is_kustomization_name, is_manifest_name};
use countersign_plan::check::directory::{
    edited_objects, files_with_other_content, is_manifest_or_kustomization,
};
use countersign_project::config::{Config, DirectoryTarget};

const SHARED_TEXT: &str = "several environments share it, and the edit changes more than their objects; leave it out of all but one with `exclude`";
const RETYPED: &str = "its new name makes it another kind of file, and the plan does not show all its content; add a blank line to the renamed file, and plan again";

/// The files that a plan must not cover, by their paths in the project. Each has its reason.
pub(super) fn find(
    plan: &PlanDocument,
    target: &DirectoryTarget,
    config: &Config,
) -> BTreeMap<String, String> {
    let (effect, environment) = (&plan.effect, &plan.proposal.environment);
    let beyond_objects = BTreeSet::from_iter(
        effect.changes.iter().filter_map(|change| edited_file::path_of(&change.id)),
    );
    // A kustomization can list a file of any name.
    let has_kustomization =
        effect.files().iter().any(|file| is_kustomization_name(split(&file.path).1));
    let manifests = effect.files().iter().filter(|file| is_manifest_name(split(&file.path).1));
    let manifests = BTreeSet::from_iter(manifests.map(|file| (&file.before, &file.after)));
    let mut found = BTreeMap::new();
    for path in retyped_with_other_content(effect.files(), target) {
        found.insert(effect.target.path_in_project(path), RETYPED.to_owned());
    }
    for file in effect.files() {
        let path = effect.target.path_in_project(&file.path);
        if deployers(config, &path).iter().all(|target| target.environment == environment) {
            continue;
        }
        let (texts, objects): (Vec<_>, Vec<_>) = changed_ids(std::slice::from_ref(file), target)
            .partition(|id| id.group == edited_file::GROUP);
        // The objects of a manifest that is switched on or off by its name are in the plan.
        let may_be_listed = has_kustomization && !manifests.contains(&(&file.after, &file.before));
        // A kustomization that stays may list the new files of either environment.
        let moves_text = comes_or_goes(file)
            && (is_kustomization_name(split(&file.path).1)
                || texts.iter().any(|id| may_be_listed || !edited_file::is_plain(id)));
        if moves_text || beyond_objects.contains(&file.path) {
            found.insert(path, SHARED_TEXT.to_owned());
        } else if let Some(id) = objects.iter().find(|id| !target.covers(id)) {
            let because = format!(
                "the edit also moves {}, which is not of {environment}; move the objects of each environment in a pull request of their own",
                display_id(id)
            );
            found.insert(path, because);
        }
    }
    found
}

/// The files that start or cease to be manifests or kustomizations by a rename, and have more than objects of the plan.
fn retyped_with_other_content<'f>(
    files: &'f [FileChange],
    target: &DirectoryTarget,
) -> Vec<&'f str> {
    let role = |file: &FileChange| {
        let (_, name) = split(&file.path);
        (is_manifest_name(name), is_kustomization_name(name))
    };
    let mut roles: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for file in files.iter().filter(|file| comes_or_goes(file)) {
        roles.entry((&file.before, &file.after)).or_default().insert(role(file));
    }
    let is_retyped = |file: &&FileChange| {
        let of_other_name = roles.get(&(&file.after, &file.before));
        is_manifest_or_kustomization(split(&file.path).1)
            && of_other_name.is_some_and(|roles| !roles.contains(&role(file)))
    };
    let mut retyped =
        Vec::from_iter(files.iter().filter(is_retyped).map(|file| file.path.as_str()));
    if !retyped.is_empty()
        && let Ok(with_more) = files_with_other_content(files, &|named| target.place(named))
    {
        retyped.retain(|path| with_more.contains(path));
    }
    retyped
}

pub(super) fn comes_or_goes(file: &FileChange) -> bool {
    file.before.is_none() || file.after.is_none()
}

fn changed_ids(files: &[FileChange], target: &DirectoryTarget) -> impl Iterator<Item = ResourceId> {
    // The plan would not have opened if its files could not be read.
    let changed = edited_objects(files, &|named| target.place(named)).unwrap_or_default();
    changed.into_iter().map(|object| object.resource.id())
}
