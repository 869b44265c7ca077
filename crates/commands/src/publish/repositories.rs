//! The publisher's own clone, and its two remotes. The clone has no checkout, and can be deleted.

use std::path::{Path, PathBuf};
use std::time::Duration;

use countersign_change::request::{
    WorkTree, export_trusted_side, fetch_records_from, refspecs_beside,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::ApprovalId;
use countersign_core::error_chain;
use countersign_project::files::{Scratch, failpoints, open_or_create_folder};
use countersign_project::git::{
    Depth, GitError, ObjectId, RefName, RefUpdate, Refspec, Remote, Repository,
};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::Route;
use crate::Session;
use crate::ledger::open::git_environment;
use crate::session::keys;

/// The first fetch of a large repository must fit.
const GIT_TIMEOUT: Duration = Duration::from_secs(15 * 60);
const SOURCE_REF: &str = "refs/countersign/source";
const PUBLISHED_REF: &str = "refs/countersign/published";
const CLONE: &str = "clone";
/// The folder for the clone of `--start`, beside that of the rounds.
const START: &str = "start";

pub(super) struct Repositories<'r> {
    pub(super) route: &'r Route,
    pub(super) tree: WorkTree,
    scratch: PathBuf,
}

impl<'r> Repositories<'r> {
    /// Opens or creates the clone in `folder`, which the caller has locked.
    pub(super) fn open(
        route: &'r Route,
        folder: &Path,
        project: &str,
        session: &Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let (clone, scratch) = (folder.join(CLONE), folder.join("scratch"));
        let project = open_or_create_folder(&clone)?.ensure_folder(project)?;
        // A round that was killed leaves these behind.
        let _absent = std::fs::remove_dir_all(&scratch);
        remove_lock_files(&clone.join(".git"));

        let environment = git_environment(GIT_TIMEOUT, session);
        Repository::create_in(&clone, environment.clone())?;
        Ok(Self { route, tree: WorkTree::discover(project.path(), &environment)?, scratch })
    }

    /// Opens a clone for `--start`, which lasts as long as the returned folder. It is fetched without the
    /// check for malformed objects, which an old history may not pass. So no round may use it.
    pub(super) fn open_for_start(
        route: &'r Route,
        folder: &Path,
        project: &str,
        session: &Session<'_>,
    ) -> Result<(Scratch, Self), WorkflowError> {
        let _absent = std::fs::remove_dir_all(folder.join(START));
        let own = Scratch::create(folder, START)?;
        let repositories = Self::open(route, own.path(), project, session)?;
        Ok((own, repositories))
    }

    /// From the clone of `--start`, gives the rounds in `folder` a new one with nothing but the history
    /// of `commit`.
    pub(super) fn hand_over(
        &self,
        commit: &ObjectId,
        folder: &Path,
        session: &Session<'_>,
    ) -> Result<(), WorkflowError> {
        let _absent = std::fs::remove_dir_all(folder.join(CLONE));
        Self::open(self.route, folder, "", session)?;
        // The whole path may have spaces, which an address must not.
        let clone: Remote = format!("../../{CLONE}").parse()?;
        let name: RefName = PUBLISHED_REF.parse()?;
        let update = RefUpdate { name, expected: None, new: commit.clone() };
        let Err(cause) = self.repository().update_remote_ref(&clone, update) else { return Ok(()) };
        let message = format!("{} cannot be filled", folder.join(CLONE).display());
        Err(WorkflowError::new(Code::Error, message)
            .because(cause.to_string())
            .hint("delete it, and start again"))
    }

    pub(super) fn repository(&self) -> &Repository {
        self.tree.repository()
    }

    pub(super) fn scratch(&self) -> Result<Scratch, WorkflowError> {
        let name: ApprovalId = keys::random_id()?;
        Ok(Scratch::create(&self.scratch, name.as_str())?)
    }

    /// The rules of a commit or tree.
    pub(super) fn rules(&self, files: &ObjectId) -> Result<Trusted, WorkflowError> {
        let folder = self.scratch()?;
        export_trusted_side(&self.tree, files, &folder)?;
        let mut rules = Trusted::load(folder.path())?;
        // Their commands are the repository's, and none of those runs here.
        rules.config.secrets.clear();
        Ok(rules)
    }

    /// Whether `later` descends from `earlier`, or is it. A commit that this clone lacks is in no history
    /// that it has.
    pub(super) fn is_ancestor(
        &self,
        earlier: &ObjectId,
        later: &ObjectId,
    ) -> Result<bool, GitError> {
        let repository = self.repository();
        Ok(repository.contains(earlier)?
            && repository.contains(later)?
            && repository.is_ancestor(earlier, later)?)
    }

    /// Fetches the published branch if this clone lacks `commit`.
    pub(super) fn ensure_has_published(&self, commit: &ObjectId) -> Result<(), WorkflowError> {
        if !self.repository().contains(commit)? && self.published_tip()?.is_some() {
            self.fetch(&self.route.to, PUBLISHED_REF)?;
        }
        Ok(())
    }

    /// Fetches the protected branch with the history that people vouch for when they start.
    pub(super) fn fetch_first_history(&self) -> Result<ObjectId, WorkflowError> {
        self.fetch(&self.route.from, SOURCE_REF)
    }

    /// Fetches the protected branch and the records of who pushed. Returns the tip.
    pub(super) fn fetch_source(
        &self,
        session: &mut Session<'_>,
    ) -> Result<ObjectId, WorkflowError> {
        session.progress("fetching the protected branch");
        self.repository().refuse_malformed_objects()?;
        let tip = self.fetch(&self.route.from, SOURCE_REF)?;
        // Whoever can push can delete those records too, so their absence stops nothing.
        if let Err(error) = fetch_records_from(self.repository(), &self.route.from) {
            let cause = error_chain::to_line(&error);
            session.warn(&format!("Who pushed the edits of pull requests is not known: {cause}"));
        }
        Ok(tip)
    }

    /// Fetches the plans and signatures that are kept beside the branch. An older copy may lack a rejection,
    /// so a failure is an error if the `rules` keep them there.
    pub(super) fn fetch_beside(&self, rules: &Trusted) -> Result<(), WorkflowError> {
        let from = &self.route.from;
        match self.repository().mirror_refs(from, &refspecs_beside(self.repository())?) {
            Err(error) if rules.config.keeps_records_in_refs() => {
                let message =
                    format!("the signatures of pull requests cannot be fetched from {from}");
                Err(WorkflowError::new(Code::Error, message)
                    .because(error_chain::to_line(&error))
                    .hint(
                        "if a ref below refs/countersign-requests/ is malformed, delete that ref",
                    ))
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn fetch(&self, remote: &Remote, to: &str) -> Result<ObjectId, WorkflowError> {
        let (from, to): (_, RefName) = (self.route.branch.clone(), to.parse()?);
        let refspec = Refspec { from, to: to.clone() };
        let fetched = self.repository().fetch(remote, &[refspec], Depth::Missing);
        fetched.map_err(|error| self.unreadable(remote, &error))?;
        let missing = format!("{} of {remote} is no commit", self.route.branch.short());
        self.repository().resolve(&to)?.ok_or(WorkflowError::new(Code::Error, missing))
    }

    /// Where the published branch is; `None` if it does not exist.
    pub(super) fn published_tip(&self) -> Result<Option<ObjectId>, WorkflowError> {
        let Route { to, branch, .. } = self.route;
        self.repository().remote_ref(to, branch).map_err(|error| self.unreadable(to, &error))
    }

    fn unreadable(&self, remote: &Remote, error: &GitError) -> WorkflowError {
        let branch = self.route.branch.short();
        WorkflowError::new(Code::Error, format!("{branch} of {remote} cannot be read"))
            .because(error_chain::to_line(error))
            .hint(format!(
                "as this user, `git ls-remote {remote} {branch}` must work without a prompt"
            ))
    }

    /// Moves the published branch forward, if it is at `expected`.
    pub(super) fn push(
        &self,
        expected: Option<ObjectId>,
        new: &ObjectId,
    ) -> Result<(), WorkflowError> {
        let Route { to, branch, .. } = self.route;
        let failed = WorkflowError::new(Code::Error, format!("{new} was not pushed to {to}"));
        // The lease would allow any move.
        if let Some(expected) = &expected
            && !self.is_ancestor(expected, new)?
        {
            return Err(failed.because(format!("it does not descend from {expected}")));
        }
        failpoints::step("publish: push");
        let update = RefUpdate { name: branch.clone(), expected, new: new.clone() };
        let Err(cause) = self.repository().update_remote_ref(to, update) else {
            failpoints::step("publish: pushed");
            return Ok(());
        };
        Err(failed
            .because(cause.to_string())
            .hint("let this user push to that branch; the next round tries again"))
    }
}

/// Git refuses to write beside the lock file of a process that was killed.
fn remove_lock_files(folder: &Path) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.extension().is_some_and(|extension| extension == "lock") {
            let _git_reports_it = std::fs::remove_file(path);
        } else if entry.file_name() != "objects"
            && entry.file_type().is_ok_and(|kind| kind.is_dir())
        {
            remove_lock_files(&path);
        }
    }
}
