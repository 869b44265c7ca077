//! Finds the branches that applications follow, and that the reviewed commit has reached.

use std::collections::BTreeSet;

use countersign_manifest::object::is_manifest_name;
use countersign_project::config::Gitops;
use countersign_project::git::{ObjectId, Repository};
use countersign_render::discovery::repository::RepositoryFiles;

/// The fields by which Argo CD and Flux name a branch.
const BRANCH_FIELDS: [&str; 4] = ["branch", "ref", "revision", "targetRevision"];

/// How far back a branch is searched.
const MAX_COMMITS: usize = 10_000;

/// Those of `origin` that have `commit`, beside the usual default branches. Uncommitted files are on none.
pub(super) fn reached_by(
    commit: &ObjectId,
    changed: &[String],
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
    let named = named_revisions(files.paths(), files);
    // A branch that has only merged the commit may have other files. That matters if the change
    // switches an application to it or from it.
    let edits_revisions = !named_revisions(changed.iter().map(String::as_str), files).is_empty();
    files.read_ahead(changed.iter().map(String::as_str));
    let changed_texts = Vec::from_iter(changed.iter().filter_map(|path| files.text(path)));
    branches.retain(|branch| {
        let Some(tip) = named.get(branch).and_then(|_| tip_of(branch, repository)) else {
            return false;
        };
        // A patch or a variable has the name as the value of another field.
        if edits_revisions || changed_texts.iter().any(|text| has_word(text, branch)) {
            let steps = repository.branch_steps(&tip, MAX_COMMITS).unwrap_or_default();
            steps.iter().any(|step| step.id == *commit)
        } else {
            repository.is_ancestor(commit, &tip).unwrap_or(false)
        }
    });
    branches
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| c.is_whitespace() || "\"',:=[]{}".contains(c)).any(|own| own == word)
}

fn tip_of(branch: &str, repository: &Repository) -> Option<ObjectId> {
    repository.resolve_revision(&repository.tracking_ref(branch).ok()?).ok()?
}

/// The files are not parsed, so that the values of charts and templates count too.
fn named_revisions<'p>(
    paths: impl Iterator<Item = &'p str>,
    files: &RepositoryFiles,
) -> BTreeSet<String> {
    let manifests = Vec::from_iter(paths.filter(|path| is_manifest_name(path)));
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
