//! Updates the file lists of a Kustomization when files are added or removed.

use std::collections::BTreeSet;

use countersign_manifest::kustomization::{split, with_updated_lists};
use countersign_manifest::{Limits, read};
use serde_json::Value;

use super::{EditError, edit_values};

/// Updates the Kustomization at `path` for added and removed files, all given as root-relative
/// paths. Returns `None` if nothing changes.
///
/// A new file is added to the Kustomization in its own folder, and to one in a parent folder that
/// already lists its siblings.
///
/// # Errors
/// [`EditError`], if the text cannot be read or changed.
pub fn update_file_lists(
    path: &str,
    text: &str,
    added: &BTreeSet<&str>,
    removed: &BTreeSet<&str>,
) -> Result<Option<String>, EditError> {
    let documents = read::documents(text, &Limits::default()).map_err(EditError::Read)?;
    let (folder, _) = split(path);
    // Kustomize ignores all documents but the first.
    let mut values: Vec<Value> = documents.into_iter().map(|document| document.value).collect();
    let Some(first) = values.first_mut() else { return Ok(None) };
    let next = with_updated_lists(folder, first, added, removed);
    if next == *first {
        return Ok(None);
    }
    *first = next;
    edit_values(text, &values, false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(path: &str, text: &str, added: &[&str], removed: &[&str]) -> Option<String> {
        let (added, removed) = (added.iter().copied().collect(), removed.iter().copied().collect());
        update_file_lists(path, text, &added, &removed).unwrap()
    }

    #[test]
    fn a_list_follows_its_files_and_keeps_the_rest() {
        let text = "# Ours.\nresources:\n- web.yaml  # the site\n- old.yaml\nnamePrefix: a-\n";
        let found = after("kustomization.yaml", text, &["new.yaml"], &["old.yaml"]).unwrap();
        assert_eq!(
            found,
            "# Ours.\nresources:\n- web.yaml  # the site\n- new.yaml\nnamePrefix: a-\n"
        );
        let gone = after("base/kustomization.yaml", text, &[], &["base/old.yaml"]).unwrap();
        assert_eq!(gone, text.replace("- old.yaml\n", ""));
        // Files in other folders, and files that are already listed.
        for added in [&["other/new.yaml"][..], &["web.yaml"], &[]] {
            assert_eq!(after("kustomization.yaml", text, added, &["other/old.yaml"]), None);
        }
    }

    #[test]
    fn a_patch_that_is_gone_is_named_no_more() {
        let text = "resources: [../base]\npatches:\n- path: replicas.yaml\n- path: image.yaml\n  target: {kind: Deployment}\npatchesStrategicMerge: [limits.yaml]\n";
        let removed = ["prod/image.yaml", "prod/limits.yaml"];
        let found = after("prod/kustomization.yaml", text, &[], &removed).unwrap();
        assert_eq!(found, "resources: [../base]\npatches:\n- path: replicas.yaml\n");
    }

    #[test]
    fn files_of_a_folder_beneath_are_listed_where_others_of_it_are() {
        let text = "resources:\n- shop/web.yaml\n";
        let found = after("kustomization.yaml", text, &["shop/api.yaml", "team/x.yaml"], &[]);
        assert_eq!(found.unwrap(), "resources:\n- shop/web.yaml\n- shop/api.yaml\n");
    }

    #[test]
    fn the_last_resource_leaves_an_empty_list_and_the_first_makes_one() {
        let found = after("kustomization.yaml", "resources:\n- a.yaml\n", &[], &["a.yaml"]);
        assert_eq!(found.unwrap(), "resources: []\n");
        let found = after("kustomization.yaml", "namespace: shop\n", &["a.yaml"], &[]).unwrap();
        assert_eq!(found, "namespace: shop\nresources:\n  - a.yaml\n");
    }
}
