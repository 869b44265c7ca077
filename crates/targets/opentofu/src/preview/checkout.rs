//! Lists and reads the files of the work tree that a module is planned in.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use countersign_change::modules::{self, Checkout, SourceError, Storage, is_tool_data};
use countersign_core::document::operation::Action;
use countersign_project::files::{self, ResolvedFile, join_path};
use countersign_project::git::{GitEnvironment, Repository, WorkTreeLocation};
use ignore::WalkBuilder;

use super::error::ObserveError;
use super::target::ModuleTarget;

/// How long git may take to list the files.
const GIT_TIMEOUT: Duration = Duration::from_secs(60);

/// The sources of a module in the work tree.
pub(super) type Sources = modules::Sources<WorkTreeFiles>;

/// The files of a work tree.
#[derive(Debug)]
pub(super) struct WorkTreeFiles {
    pub(super) top: PathBuf,
    pub(super) is_repository: bool,
    /// The files that Git does not ignore. For a sandbox, only the committed ones.
    known: BTreeSet<String>,
    folder_links: BTreeMap<String, String>,
}

pub(super) fn relative_path(top: &Path, path: &Path) -> Option<String> {
    Some(path.strip_prefix(top).ok()?.to_str()?.to_owned())
}

/// Reads a module as it is now, with the variables that its proposal sets.
pub(super) fn find_sources(module: &ModuleTarget<'_>) -> Result<Sources, ObserveError> {
    let mut settings = module.target.clone();
    for operation in &module.proposal.operations {
        if let Action::Module(body) = &operation.action {
            settings.variables.extend(body.variables.clone());
        }
    }
    let sources = Sources::find(open(module)?, &settings)?;
    for path in settings.named_files() {
        let path = sources.checkout.project_path(path);
        if !sources.checkout.storage.exists(&path) {
            return Err(ObserveError::NoFile(path));
        }
    }
    Ok(sources)
}

fn open(module: &ModuleTarget<'_>) -> Result<Checkout<WorkTreeFiles>, ObserveError> {
    let interrupted = Arc::clone(&module.interrupted);
    let git = GitEnvironment {
        program: "git".into(),
        environment: module.environment.clone(),
        timeout: GIT_TIMEOUT,
        interrupted: Arc::new(move || interrupted.load(Ordering::SeqCst)),
        clock: Arc::new(countersign_project::clock::now),
    };
    let location = WorkTreeLocation::discover(module.project, &git)?;
    let is_repository = location.is_some();
    let (top, prefix) = match location {
        Some(WorkTreeLocation { top, prefix }) => (top, prefix),
        None => (module.project.to_owned(), String::new()),
    };
    let top = top.canonicalize().unwrap_or(top);
    let listed = if is_repository { git_files(&top, git, module.sandboxed)? } else { None };
    let (mut known, mut folder_links) = (BTreeSet::new(), BTreeMap::new());
    let real = |path: &Path| relative_path(&top, &path.canonicalize().ok()?);
    for path in listed.unwrap_or_else(|| unignored_files(&top, &top)) {
        let whole = top.join(&path);
        if whole.is_dir() && whole.is_symlink() {
            folder_links.extend(real(&whole).map(|to| (path.clone(), to)));
        } else if whole.is_dir() {
            if whole.join(".git").exists() {
                known.extend(unignored_files(&top, &whole));
            }
            continue;
        }
        known.insert(path);
    }
    let keys = module.work_root.parent().and_then(real);
    let storage = WorkTreeFiles { top, is_repository, known, folder_links };
    let mut checkout = Checkout::new(storage, &prefix, module.max_source_bytes);
    let named = module.target.named_files().map(|path| checkout.project_path(path));
    checkout.allowed = module.sandboxed.then(|| named.collect());
    checkout.keys = keys;
    Ok(checkout)
}

impl Storage for WorkTreeFiles {
    const HAS_IGNORED_FILES: bool = true;

    fn is_listed(&self, path: &str) -> bool {
        self.known.contains(path)
    }

    fn listed_in(&self, folder: &str) -> impl Iterator<Item = &String> {
        let prefix = join_path(folder, "");
        self.known.range(prefix.clone()..).take_while(move |path| path.starts_with(&prefix))
    }

    fn folder_links(&self) -> &BTreeMap<String, String> {
        &self.folder_links
    }

    fn resolve(&self, path: &str) -> Option<String> {
        relative_path(&self.top, &self.top.join(path).canonicalize().ok()?)
    }

    fn exists(&self, path: &str) -> bool {
        self.top.join(path).exists()
    }

    fn entry_names(&self, folder: &str) -> Vec<String> {
        files::list_entry_names(&self.top.join(folder)).unwrap_or_default()
    }

    fn read(&mut self, path: &str, limit: u64) -> Result<Option<ResolvedFile>, SourceError> {
        Ok(files::read_beneath(&self.top, path, limit)?)
    }
}

/// Lists the files that Git does not ignore, or only those in `HEAD` if `committed` is set.
/// Returns `None` before the first commit.
fn git_files(
    top: &Path,
    environment: GitEnvironment,
    committed: bool,
) -> Result<Option<BTreeSet<String>>, ObserveError> {
    let repository = Repository::open(top, environment)?;
    let Some(head) = repository.head()? else { return Ok(None) };
    let mut paths: BTreeSet<String> =
        repository.tree(&head, None)?.into_iter().map(|entry| entry.path).collect();
    if committed {
        return Ok(Some(paths));
    }
    for edit in repository.work_tree_changes(&head, None)? {
        match edit.after {
            Some(_) => paths.insert(edit.path),
            None => paths.remove(&edit.path),
        };
    }
    Ok(Some(paths))
}

/// Lists a folder that Git cannot list for us, such as a submodule.
fn unignored_files(top: &Path, folder: &Path) -> BTreeSet<String> {
    let mut walk = WalkBuilder::new(folder);
    walk.standard_filters(false).git_ignore(true).git_exclude(true).require_git(false);
    walk.filter_entry(|entry| !is_tool_data(&entry.file_name().to_string_lossy()));
    let files = walk.build().flatten().filter(|one| !one.file_type().is_some_and(|t| t.is_dir()));
    files.filter_map(|entry| relative_path(top, entry.path())).collect()
}
