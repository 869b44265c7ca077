//! The Git checkout that a project is in.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use countersign_project::config::Config;
use countersign_project::git::{Edit, GitEnvironment, ObjectId, Repository, WorkTreeLocation};
use countersign_verify::records::{CHANGE_FILE, PLAN_FILE};

use super::error::RequestError;
use super::secret_generators::LastSearch;

/// The Git checkout that contains a project.
#[derive(Clone, Debug)]
pub struct WorkTree {
    repository: Repository,
    top: PathBuf,
    /// The project's path relative to the root of the checkout.
    prefix: String,
    pub(super) last_search: Arc<Mutex<LastSearch>>,
}

impl WorkTree {
    /// Finds the checkout that contains a project.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn discover(project: &Path, environment: &GitEnvironment) -> Result<Self, RequestError> {
        let within = WorkTreeLocation::discover(project, environment)?;
        let WorkTreeLocation { top, prefix } =
            within.ok_or_else(|| RequestError::NoCheckout(project.to_owned()))?;
        let repository = Repository::open(&top, environment.clone())?;
        Ok(Self { repository, top, prefix, last_search: Arc::default() })
    }

    /// The same checkout, with another time limit for each run of Git.
    #[must_use]
    pub fn with_timeout(self, timeout: std::time::Duration) -> Self {
        Self { repository: self.repository.with_timeout(timeout), ..self }
    }

    /// The same checkout, whose new Git objects go to `folder`, so that nothing in it changes.
    #[must_use]
    pub fn with_new_objects_in(self, folder: &Path) -> Self {
        Self { repository: self.repository.with_new_objects_in(folder), ..self }
    }

    /// The same checkout, with its root in place of the project.
    #[must_use]
    pub fn at_top(self) -> Self {
        Self { prefix: String::new(), ..self }
    }

    /// The same checkout, for the project at another [prefix](Self::prefix).
    #[must_use]
    pub fn in_project(self, prefix: &str) -> Self {
        Self { prefix: prefix.to_owned(), ..self }
    }

    /// Its repository.
    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    /// The root of the checkout.
    pub fn top(&self) -> &Path {
        &self.top
    }

    /// The project's path relative to the root of the checkout, each segment followed by `/`.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// The path of a plan's `plan.json` relative to the root of the checkout.
    pub fn plan_path(&self, name: &str) -> String {
        format!("{}plans/{name}/{PLAN_FILE}", self.prefix)
    }

    /// Where the document of `plans/NAME` may be, relative to the root of the checkout.
    pub fn document_paths(&self, name: &str) -> [String; 2] {
        [PLAN_FILE, CHANGE_FILE].map(|file| format!("{}plans/{name}/{file}", self.prefix))
    }

    /// The edit that writes a file of the project.
    pub fn put(&self, path: &str, bytes: Vec<u8>) -> Edit {
        Edit::Put { path: format!("{}{path}", self.prefix), bytes, executable: false }
    }

    /// The edit that removes a file or directory of the project.
    pub fn removal(&self, path: &str) -> Edit {
        Edit::Remove { path: format!("{}{path}", self.prefix) }
    }

    /// Whether a path, from the repository root, is neither a rule nor a plan or one of its statements.
    pub fn is_source(&self, path: &str, config: &Config) -> bool {
        !self.is_rule(path, config) && !super::is_plan_record(&self.prefix, path)
    }

    /// Whether the configuration exempts a path, given from the repository root.
    pub fn is_exempt(&self, path: &str, config: &Config) -> bool {
        path.strip_prefix(&self.prefix)
            .is_some_and(|path| config.requests.exempt.matches(path, false))
    }

    /// The short name of the checked-out branch.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn branch(&self) -> Result<Option<String>, RequestError> {
        Ok(self.repository.head_branch()?.map(|branch| branch.short().to_owned()))
    }

    /// The commit that edits are compared with: HEAD, or its merge base with `base`.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn base(&self, base: Option<&str>) -> Result<ObjectId, RequestError> {
        let head = self.repository.head()?.ok_or(RequestError::Unborn)?;
        let Some(base) = base else { return Ok(head) };
        let there = self.repository.resolve_revision(base)?;
        let there = there.ok_or_else(|| RequestError::UnknownRevision(base.to_owned()))?;
        let common = self.repository.merge_base(&head, &there)?;
        common.ok_or_else(|| RequestError::Unrelated(base.to_owned()))
    }
}
