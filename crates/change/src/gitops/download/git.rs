//! Gets the files of a Git source: this repository's, or a downloaded commit's.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use countersign_core::error_chain;
use countersign_project::git::{GitEnvironment, GitError, ObjectId, Remote, Repository};

use super::{Fetched, Revision, address, http};
use crate::gitops::engine::Engine;
use crate::gitops::failure::Built;
use crate::gitops::inputs::{Download, Inputs};
use crate::gitops::tree::Tree;

fn describe(error: GitError) -> String {
    error_chain::to_line(&error)
}

/// The size of what git has received so far.
fn received_bytes(repository: &Path) -> u64 {
    let packs = std::fs::read_dir(repository.join("objects/pack")).into_iter().flatten().flatten();
    packs.filter_map(|pack| pack.metadata().ok()).map(|pack| pack.len()).sum()
}

impl Engine {
    /// Whether a source is the branch that pull requests are merged into.
    pub(in crate::gitops) fn is_this_repository(&self, url: &str, revision: Revision<'_>) -> bool {
        let mut own = self.setup.settings.repositories.iter();
        self.is_protected_branch(revision) && own.any(|own| address::is_same_repository(own, url))
    }

    pub(in crate::gitops) fn is_protected_branch(&self, revision: Revision<'_>) -> bool {
        let branch = revision.text().trim_start_matches("refs/heads/");
        matches!(branch, "" | "HEAD")
            || self.setup.settings.branches.iter().any(|one| one == branch)
    }

    /// Whether this repository has the commit that was downloaded.
    pub(in crate::gitops) fn has_commit_of(&self, tree: &Tree) -> bool {
        self.downloads.own_commits.get_or(&tree.id, || {
            let commit = tree.id.split(' ').next().and_then(|id| id.parse::<ObjectId>().ok());
            commit.is_some_and(|commit| self.setup.repository.contains(&commit).unwrap_or(true))
        })
    }

    pub(in crate::gitops) fn download_commit(
        &self,
        url: &str,
        revision: Revision<'_>,
        inputs: &mut Inputs,
    ) -> Built<Arc<Tree>> {
        self.download(url, revision.text(), "commit", inputs, |url| {
            let remote: Remote = url.parse().map_err(describe)?;
            let pinned = revision.text().parse::<ObjectId>().ok();
            let commit = match pinned.clone().filter(|commit| self.clone_of(commit).exists()) {
                Some(commit) => commit,
                None => self.fetch(&remote, revision)?,
            };
            let environment = self.setup.repository.environment().clone();
            let tree = Repository::open(&self.clone_of(&commit), environment).and_then(|clone| {
                Tree::of_commit(&clone, &commit, false, None, self.setup.max_bytes)
            });
            let download = Download { digest: format!("git:{commit}"), pinned: pinned.is_some() };
            Ok((tree.map_err(describe)?, download))
        })
    }

    fn clone_of(&self, commit: &ObjectId) -> std::path::PathBuf {
        self.cache.path(&format!("git-{commit}"))
    }

    /// Resolves the revision, and puts its commit into the cache.
    fn fetch(&self, remote: &Remote, revision: Revision<'_>) -> Fetched<ObjectId> {
        let scratch = self.cache.temp_folder().map_err(|error| self.abort(error).reason)?;
        let (folder, limit) = (scratch.path().to_owned(), self.setup.settings.max_download_bytes);
        let usual = self.setup.repository.environment().clone();
        let interrupted = Arc::clone(&usual.interrupted);
        let environment = GitEnvironment {
            timeout: Duration::from_secs(self.setup.settings.max_download_seconds),
            interrupted: Arc::new(move || interrupted() || received_bytes(&folder) > limit),
            ..usual
        };
        let clone = Repository::create_bare(scratch.path(), environment).map_err(describe)?;
        let commit = revision.text().parse().or_else(|_| resolve(&clone, remote, revision))?;
        let cached = self.clone_of(&commit);
        if cached.exists() {
            return Ok(commit);
        }
        let fetched = clone.fetch_commit(remote, &commit);
        if received_bytes(scratch.path()) > limit {
            return Err(http::too_large(limit));
        }
        fetched.map_err(describe)?;
        match std::fs::rename(scratch.path(), &cached) {
            Err(error) if !cached.exists() => Err(error.to_string()),
            // Another download may have been faster.
            Ok(()) | Err(_) => Ok(commit),
        }
    }
}

fn resolve(clone: &Repository, remote: &Remote, revision: Revision<'_>) -> Fetched<ObjectId> {
    let refs = clone.list_remote(remote).map_err(describe)?;
    let named = |name: &str| {
        let starts = ["", "refs/tags/", "refs/heads/"];
        starts.iter().find_map(|start| refs.get(&format!("{start}{name}"))).cloned()
    };
    let tags = refs.keys().filter_map(|name| name.strip_prefix("refs/tags/"));
    named(if revision.text().is_empty() { "HEAD" } else { revision.text() })
        .or_else(|| named(revision.select(tags).ok()?))
        .ok_or_else(|| "there is no such branch or tag".to_owned())
}
