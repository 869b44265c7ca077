//! Finds this repository's own tags and commits in the checkout. A job's only login to the repository is
//! often in the checkout's configuration, where a new clone does not see it.

use countersign_manifest::source_url::is_same_repository;
use countersign_project::git::ObjectId;

use super::Revision;
use super::git::{is_commit_prefix, select_ref};
use crate::gitops::engine::Engine;

impl Engine {
    /// The commit that a revision of this repository means, if the checkout has it or can fetch it.
    pub(super) fn own_commit(&self, url: &str, revision: Revision<'_>) -> Option<ObjectId> {
        let own = &self.setup.settings.repositories;
        if !own.iter().any(|own| is_same_repository(own, url)) {
            return None;
        }
        self.downloads.own_revisions.get_or(&format!("{url} {revision:?}"), || {
            self.tag_or_commit(revision.text())
                .or_else(|| self.commit_of_origin(url, revision))
                .or_else(|| self.highest_tag(revision))
        })
    }

    /// Only for what cannot be the name of a branch, as `v2` and `1.x` can.
    fn highest_tag(&self, revision: Revision<'_>) -> Option<ObjectId> {
        let is_range = matches!(revision, Revision::Range { .. })
            || revision.text().contains(['*', '^', '~', '<', '>', ' ']);
        is_range.then(|| select_ref(&self.setup.repository.tags().ok()?, revision)).flatten()
    }

    fn tag_or_commit(&self, name: &str) -> Option<ObjectId> {
        let repository = &self.setup.repository;
        let tag = format!("refs/tags/{}", name.strip_prefix("refs/tags/").unwrap_or(name));
        if let Some(commit) = repository.tags().ok()?.remove(&tag) {
            return Some(commit);
        }
        let commit = is_commit_prefix(name).then(|| repository.resolve_revision(name).ok()?);
        // A local branch may have such a name.
        commit.flatten().filter(|commit| commit.as_str().starts_with(name))
    }

    /// Branches move and ranges get new tags, so the server is asked for those.
    fn commit_of_origin(&self, url: &str, revision: Revision<'_>) -> Option<ObjectId> {
        let repository = &self.setup.repository;
        let origin = repository.default_remote().ok()?;
        let configured = repository.default_remote_url().ok()??;
        if !is_same_repository(&configured, url) {
            return None;
        }
        let commit = match revision.text().parse() {
            Ok(commit) => commit,
            Err(_) => select_ref(&repository.list_remote(&origin).ok()?, revision)?,
        };
        if !repository.contains(&commit).ok()? {
            repository.fetch_commits(&origin, &[&commit]).ok()?;
        }
        Some(commit)
    }
}
