//! Finds the branches that applications follow, and that the reviewed commit has reached.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use countersign_manifest::object::is_manifest_name;
use countersign_project::config::Gitops;
use countersign_project::git::{ObjectId, Repository};
use countersign_render::discovery::repository::RepositoryFiles;

/// The fields by which Argo CD and Flux name a branch.
const BRANCH_FIELDS: [&str; 4] = ["branch", "ref", "revision", "targetRevision"];

/// How far back a branch is searched.
const MAX_COMMITS: usize = 10_000;

/// The edits of a change, seen from one of its sides.
#[derive(Clone, Copy, Default)]
pub(super) struct Edits<'e> {
    pub(super) paths: &'e [String],
    /// `None` if a commit is looked at alone.
    pub(super) other_side: Option<&'e ObjectId>,
}

/// Those of `origin` that have `commit`, beside the usual default branches. Uncommitted files are on none.
pub(super) fn reached_by(
    commit: &ObjectId,
    edits: Edits<'_>,
    files: &RepositoryFiles,
    repository: &Repository,
) -> Vec<String> {
    let mut branches = repository.fetched_branches().unwrap_or_default();
    let usual = Gitops::default().branches;
    branches.retain(|branch| branch != "HEAD" && !usual.contains(branch));
    if branches.is_empty() || !repository.contains(commit).unwrap_or(false) {
        return Vec::new();
    }
    // Each branch takes a walk through history, and most belong to pull requests.
    let named = named_revisions(files);
    branches.retain(|branch| named.contains(branch));
    // Only the old side has a patch that is deleted.
    let other_files =
        LazyCell::new(|| RepositoryFiles::of_tree(repository, edits.other_side?, "").ok());
    branches.retain(|branch| {
        let Some(tip) = tip_of(branch, repository) else { return false };
        // A branch that has only merged the commit may have other files.
        let mut sides = [files].into_iter().chain(other_files.as_ref());
        if sides.any(|side| may_switch_branch(edits.paths, branch, side)) {
            let steps = repository.branch_steps(&tip, MAX_COMMITS).unwrap_or_default();
            steps.iter().any(|step| step.id == *commit)
        } else {
            repository.is_ancestor(commit, &tip).unwrap_or(false)
        }
    });
    branches
}

/// Whether a change may point an application to a branch, or away from it.
fn may_switch_branch(changed: &[String], branch: &str, files: &RepositoryFiles) -> bool {
    files.read_ahead(changed.iter().map(String::as_str));
    let mut texts = changed.iter().filter_map(|path| files.text(path));
    texts.any(|text| {
        // A patch or a variable has the name as the value of another field.
        words(&text).any(|word| word == branch || is_pointer_to_revision(word))
            || text.lines().any(|line| revision_in(line).is_some())
    })
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "\"',:=[]{}".contains(c))
}

/// Whether a word is the `path` of a JSON patch, such as `/spec/source/targetRevision`.
fn is_pointer_to_revision(word: &str) -> bool {
    word.starts_with("/spec/")
        && word.rsplit('/').next().is_some_and(|field| BRANCH_FIELDS.contains(&field))
}

fn tip_of(branch: &str, repository: &Repository) -> Option<ObjectId> {
    repository.resolve_revision(&repository.tracking_ref(branch).ok()?).ok()?
}

/// The files are not parsed, so that the values of charts and templates count too.
fn named_revisions(files: &RepositoryFiles) -> BTreeSet<String> {
    let manifests = Vec::from_iter(files.paths().filter(|path| is_manifest_name(path)));
    files.read_ahead(manifests.iter().copied());
    let mut revisions = BTreeSet::new();
    for text in manifests.into_iter().filter_map(|path| files.text(path)) {
        revisions.extend(text.lines().filter_map(revision_in).map(str::to_owned));
    }
    revisions
}

fn revision_in(line: &str) -> Option<&str> {
    let (field, rest) = line.trim_start_matches([' ', '-']).split_once(": ")?;
    let value = rest.split_whitespace().next().filter(|_| BRANCH_FIELDS.contains(&field))?;
    Some(value.trim_matches(['"', '\'']).trim_start_matches("refs/heads/"))
}
