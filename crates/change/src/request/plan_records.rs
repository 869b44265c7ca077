//! Finds what Git has beside one plan: its change, and the records of other projects.

use std::collections::{BTreeMap, BTreeSet};

use countersign_project::attestations::MAX_CHANGE_SIZE;
use countersign_project::config::Config;
use countersign_project::files::Scratch;
use countersign_project::git::{Difference, ObjectId};
use countersign_verify::change::{Change, NAME_SUFFIX};
use countersign_verify::records::{
    CHANGE_FILE, PLAN_FILE, PLANS, crlf_to_lf, project_of_record, split_plan_path,
};

use super::plain_files::find_manifests;
use super::{RequestError, WorkTree, export_path};

/// Whether a file of the folder `plans/NAME` is the document that people sign there.
pub fn is_document(name: &str, file: &str) -> bool {
    file == PLAN_FILE || (file == CHANGE_FILE && name.ends_with(NAME_SUFFIX))
}

impl WorkTree {
    /// The change in `plans/NAME` of a commit; `None` if that has no valid one.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn change_at(&self, commit: &ObjectId, name: &str) -> Result<Option<Change>, RequestError> {
        if !name.ends_with(NAME_SUFFIX) {
            return Ok(None);
        }
        let path = format!("{}{PLANS}/{name}/{CHANGE_FILE}", self.prefix());
        let bytes = self.repository().file(commit, &path, MAX_CHANGE_SIZE)?;
        Ok(bytes.and_then(|bytes| Change::parse(&crlf_to_lf(bytes)).ok()))
    }

    /// The folder name of the change in a commit that lists the plan `name`.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn change_listing(
        &self,
        commit: &ObjectId,
        name: &str,
    ) -> Result<Option<String>, RequestError> {
        let Ok(plan) = name.parse() else { return Ok(None) };
        let mut entries =
            self.repository().tree(commit, Some(&format!("{}{PLANS}", self.prefix())))?;
        entries.retain(|entry| entry.path.ends_with(&format!("{NAME_SUFFIX}/{CHANGE_FILE}")));
        if entries.is_empty() {
            return Ok(None);
        }
        let ids: Vec<ObjectId> = entries.iter().map(|entry| entry.id.clone()).collect();
        for (entry, bytes) in entries.iter().zip(self.repository().blobs(&ids, MAX_CHANGE_SIZE)?) {
            let change = bytes.and_then(|bytes| Change::parse(&crlf_to_lf(bytes)).ok());
            if change.is_some_and(|change| change.content().plans.contains_key(&plan)) {
                let inner = entry.path.strip_prefix(self.prefix()).and_then(split_plan_path);
                return Ok(inner.map(|(folder, _)| folder.to_owned()));
            }
        }
        Ok(None)
    }

    /// The plans that a signature in `plans/NAME` of a commit is about. For a change, those are the plans
    /// that it lists, and itself if it signs other paths.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn plans_signed_in(
        &self,
        commit: &ObjectId,
        name: &str,
    ) -> Result<Vec<String>, RequestError> {
        let Some(change) = self.change_at(commit, name)? else { return Ok(vec![name.to_owned()]) };
        let listed = change.content().plans.keys().map(ToString::to_string);
        Ok(listed.chain(change.has_other_paths().then(|| name.to_owned())).collect())
    }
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
        for manifest in find_manifests(files, tree.repository(), limit)? {
            records.remove(&manifest);
        }
    }
    Ok(records)
}

/// Copies the folder of the change that lists a plan in a commit, if there is one, and returns its name.
///
/// # Errors
/// [`RequestError`].
pub fn export_change_of(
    plan: &str,
    commit: &ObjectId,
    tree: &WorkTree,
    copy: &Scratch,
) -> Result<Option<String>, RequestError> {
    let Some(name) = tree.change_listing(commit, plan)? else { return Ok(None) };
    if !copy.path().join(PLANS).join(&name).exists() {
        export_path(tree, commit, &format!("{}{PLANS}/{name}", tree.prefix()), copy)?;
    }
    Ok(Some(name))
}
