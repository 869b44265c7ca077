//! Gets the files of a Git source: this repository's, or a downloaded commit's.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use countersign_core::error_chain;
use countersign_manifest::source_url::is_same_repository;
use countersign_project::git::{GitEnvironment, GitError, ObjectId, Remote, Repository};

use super::http::{self, Place, Redirects, Request};
use super::retry::{Attempt, is_busy};
use super::{Fetched, Revision, source_name};
use crate::gitops::engine::{Engine, Setup};
use crate::gitops::failure::Built;
use crate::gitops::inputs::{Download, Inputs};
use crate::gitops::tree::Tree;

/// What Git asks a server first, below the URL of a repository.
const DISCOVERY: &str = "/info/refs?service=git-upload-pack";
const MAX_REDIRECTS: usize = 3;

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
        self.is_protected_branch(revision) && own.any(|own| is_same_repository(own, url))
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
        let pinned = revision.text().parse::<ObjectId>().ok();
        let record = |commit: &ObjectId| Download {
            digest: format!("git:{commit}"),
            pinned: pinned.is_some(),
        };
        if let Some(commit) = self.own_commit(url, revision) {
            inputs.downloads.insert(source_name(url, revision.text()), record(&commit));
            return self.trees.get_or(&format!("{commit} as a source"), || {
                let Setup { repository, max_bytes, .. } = &self.setup;
                let tree = Tree::of_commit(repository, &commit, false, None, *max_bytes);
                tree.map(Arc::new).map_err(|error| self.abort(error))
            });
        }
        self.download(url, revision.text(), "commit", inputs, |url| {
            let commit = match pinned.clone().filter(|commit| self.clone_of(commit).exists()) {
                Some(commit) => commit,
                None => self.fetch(url, revision)?,
            };
            let environment = self.setup.repository.environment().clone();
            let tree = Repository::open(&self.clone_of(&commit), environment).and_then(|clone| {
                Tree::of_commit(&clone, &commit, false, None, self.setup.max_bytes)
            });
            Ok((tree.map_err(describe)?, record(&commit)))
        })
    }

    fn clone_of(&self, commit: &ObjectId) -> std::path::PathBuf {
        self.cache.path(&format!("git-{commit}"))
    }

    /// Resolves the revision, and puts its commit into the cache.
    fn fetch(&self, url: &str, revision: Revision<'_>) -> Fetched<ObjectId> {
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
        let commit = self.ask_git_server(url, |remote| {
            let Some(commit) = resolve(&clone, remote, revision)? else { return Ok(None) };
            if !self.clone_of(&commit).exists() && !clone.contains(&commit)? {
                clone.fetch_commit(remote, &commit)?;
            }
            Ok(Some(commit))
        });
        if received_bytes(scratch.path()) > limit {
            return Err(http::too_large(limit));
        }
        let commit = commit?.ok_or("there is no such branch, tag or commit")?;
        let cached = self.clone_of(&commit);
        if cached.exists() {
            return Ok(commit);
        }
        match std::fs::rename(scratch.path(), &cached) {
            Err(error) if !cached.exists() => Err(error.to_string()),
            // Another download may have been faster.
            Ok(()) | Err(_) => Ok(commit),
        }
    }

    /// Runs `ask` again while the server is busy, and at the new address if it redirects to an allowed one.
    /// Git itself would follow a redirect to anywhere.
    fn ask_git_server<T>(
        &self,
        url: &str,
        ask: impl Fn(&Remote) -> Result<T, GitError>,
    ) -> Fetched<T> {
        let mut url = url.to_owned();
        for _ in 0..=MAX_REDIRECTS {
            let remote: Remote = url.parse().map_err(describe)?;
            let answer = self.with_retries(&source_name(&url, ""), || match ask(&remote) {
                Ok(answer) => Attempt::Final(Ok(Some(answer))),
                Err(error) => match error.http_status() {
                    Some(status) if is_busy(status) => Attempt::Busy(status, None),
                    Some(300..=399) => Attempt::Final(Ok(None)),
                    Some(_) | None => Attempt::Final(Err(describe(error))),
                },
            })?;
            match answer {
                Some(answer) => return Ok(answer),
                None => url = self.moved_repository(&url)?,
            }
        }
        Err("it redirects too often".to_owned())
    }

    /// Git does not say where it was redirected to, so its first request is made again.
    fn moved_repository(&self, url: &str) -> Fetched<String> {
        let place = Place::allowed(&format!("{}{DISCOVERY}", url.trim_end_matches('/')))?;
        let login = self.logins().for_file(url);
        let response =
            self.request_once(&place, Request::get(login.as_deref(), Redirects::Allowed))?;
        let link = response.redirect().and_then(|link| link.split_once("/info/refs"));
        let (repository, _) = link.ok_or("it redirects to something other than a repository")?;
        Ok(self.follow(&place, repository, Redirects::Allowed)?.url.into())
    }
}

/// Whether a text is a commit's id, or as much of its start as Argo CD takes for one.
pub(super) fn is_commit_prefix(text: &str) -> bool {
    text.len() >= 7 && text.bytes().all(|digit| digit.is_ascii_hexdigit())
}

/// The commit of the ref that a revision names, or of the highest tag in its range.
pub(super) fn select_ref(
    refs: &BTreeMap<String, ObjectId>,
    revision: Revision<'_>,
) -> Option<ObjectId> {
    let named = |name: &str| {
        let starts = ["", "refs/tags/", "refs/heads/"];
        starts.iter().find_map(|start| refs.get(&format!("{start}{name}"))).cloned()
    };
    let tags = refs.keys().filter_map(|name| name.strip_prefix("refs/tags/"));
    named(if revision.text().is_empty() { "HEAD" } else { revision.text() })
        .or_else(|| named(revision.select(tags).ok()?))
}

fn resolve(
    clone: &Repository,
    remote: &Remote,
    revision: Revision<'_>,
) -> Result<Option<ObjectId>, GitError> {
    if let Ok(commit) = revision.text().parse() {
        return Ok(Some(commit));
    }
    let found = select_ref(&clone.list_remote(remote)?, revision);
    if found.is_some() || !is_commit_prefix(revision.text()) {
        return Ok(found);
    }
    // Servers take only whole ids.
    clone.fetch_history(remote)?;
    clone.resolve_revision(revision.text())
}
