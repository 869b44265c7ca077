//! Tells documents, and the records of other projects, from the other files of `plans/`.

use std::collections::{BTreeMap, BTreeSet};

use countersign_project::config::Config;
use countersign_project::git::{Difference, ObjectId};
use countersign_verify::change::NAME_SUFFIX;
use countersign_verify::records::{
    CHANGE_FILE, PLAN_FILE, has_harmless_content, project_of_record,
};

use super::plain_files::find_by_content;
use super::{RequestError, WorkTree};

/// Whether a file of the folder `plans/NAME` is the document that people sign there.
pub fn is_document(name: &str, file: &str) -> bool {
    file == PLAN_FILE || (file == CHANGE_FILE && name.ends_with(NAME_SUFFIX))
}

/// The files of plans of the repository's other projects, as they exist in `base`. If two projects had
/// to sign each other's plans and signatures, no request could ever pass both checks.
pub(super) fn records_of_other_projects<'d>(
    differences: impl Iterator<Item = &'d Difference>,
    tree: &WorkTree,
    base: &ObjectId,
    config: &Config,
) -> Result<BTreeSet<String>, RequestError> {
    let mut by_project: BTreeMap<&str, Vec<&Difference>> = BTreeMap::new();
    for difference in differences {
        let is_file = difference.after.as_ref().is_none_or(|entry| entry.kind.is_file());
        if is_file && let Some(project) = project_of_record(&difference.path) {
            by_project.entry(project).or_default().push(difference);
        }
    }
    let limit = config.limits.max_read_bytes();
    let (mut records, mut files) = (BTreeSet::new(), Vec::new());
    for (project, differences) in by_project {
        let marker = format!("{project}countersign.toml");
        if tree.repository().file(base, &marker, limit)?.is_some() {
            for Difference { path, after, .. } in differences {
                records.insert(path.clone());
                files.extend(after.clone().map(|entry| (path.clone(), entry)));
            }
        }
    }
    if !files.is_empty() {
        let manifests = find_by_content(files, tree.repository(), limit, |path, text| {
            !has_harmless_content(path, text)
        })?;
        for manifest in manifests {
            records.remove(&manifest);
        }
    }
    Ok(records)
}
