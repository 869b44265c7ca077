//! Lists and reads the files of the work tree that a module is planned in.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use countersign_manifest::document::operation::Action;
use countersign_project::files::{self, ResolvedFile, join_path};
use countersign_project::git::{GitEnvironment, GitError, Repository, WorkTreeLocation};
use countersign_render::modules::{self, Checkout, LOCK_FILE, SourceError, Storage, is_tool_data};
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
    pub(super) repository: Option<Repository>,
    /// The files that Git does not ignore. For a sandbox or a saved plan, only the committed ones.
    known: BTreeSet<String>,
    folder_links: BTreeMap<String, String>,
    /// The files that Git stores encrypted. They are read as it stores them, so that a clone without
    /// the key finds the same inputs and digests.
    encrypted: BTreeSet<String>,
    /// What the work tree has of those that were read.
    pub(super) decrypted: BTreeMap<String, Vec<u8>>,
}

impl WorkTreeFiles {
    /// The bytes that the program reads for a bound file.
    pub(super) fn bytes_on_disk<'f>(&'f self, file: &'f ResolvedFile) -> &'f [u8] {
        self.decrypted.get(&*file.resolved_path.to_string_lossy()).unwrap_or(&file.bytes)
    }

    /// A file of the checked-out commit.
    pub(super) fn committed(&self, path: &Path) -> Result<Option<Vec<u8>>, GitError> {
        let Some(repository) = &self.repository else { return Ok(None) };
        let Some(head) = repository.head()? else { return Ok(None) };
        repository.file(&head, &path.to_string_lossy(), 1 << 30)
    }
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
    let mut sources = Sources::find(open(module)?, &settings)?;
    if module.saved_plan.is_some() {
        bind_committed_lock_file(&mut sources)?;
    }
    for path in settings.named_files() {
        let path = sources.checkout.project_path(path);
        if !sources.checkout.storage.exists(&path) {
            return Err(ObserveError::NoFile(path));
        }
    }
    Ok(sources)
}

/// The user's `init` may have written the lock file, and the check of a request has the committed one.
pub(super) fn bind_committed_lock_file(sources: &mut Sources) -> Result<(), GitError> {
    let (path, checkout) = (join_path(&sources.root, LOCK_FILE), &mut sources.checkout);
    if let Some(file) = checkout.files.remove(&path)
        && let Some(bytes) = checkout.storage.committed(&file.resolved_path)?
    {
        checkout.files.insert(path, ResolvedFile { bytes, ..file });
    }
    Ok(())
}

pub(super) fn open(module: &ModuleTarget<'_>) -> Result<Checkout<WorkTreeFiles>, ObserveError> {
    let interrupted = Arc::clone(&module.interrupted);
    let git = GitEnvironment {
        program: "git".into(),
        environment: module.environment.clone(),
        timeout: GIT_TIMEOUT,
        may_prompt: false,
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
    let repository = is_repository.then(|| Repository::open(&top, git)).transpose()?;
    let only_committed = module.sandboxed || module.saved_plan.is_some();
    let listed =
        repository.as_ref().map(|one| git_files(one, only_committed)).transpose()?.flatten();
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
    let encrypted = match repository.as_ref().filter(|_| has_filters(&top, &known)) {
        Some(repository) => repository.encrypted_among(&known)?,
        None => BTreeSet::new(),
    };
    let decrypted = BTreeMap::new();
    let storage = WorkTreeFiles { top, repository, known, folder_links, encrypted, decrypted };
    let mut checkout = Checkout::new(storage, &prefix, module.max_source_bytes);
    let named = module.target.named_files().map(|path| checkout.project_path(path));
    checkout.allowed = module.sandboxed.then(|| named.collect());
    checkout.keys = keys;
    Ok(checkout)
}

/// Whether any `.gitattributes` names a filter. Most repositories need not be asked about each file.
fn has_filters(top: &Path, known: &BTreeSet<String>) -> bool {
    known.iter().filter(|path| path.ends_with(".gitattributes")).any(|path| {
        std::fs::read(top.join(path))
            .is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains("filter="))
    })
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
        let Some(mut file) = files::read_beneath(&self.top, path, limit)? else { return Ok(None) };
        let real = file.resolved_path.to_string_lossy().into_owned();
        if let Some(repository) =
            self.repository.as_ref().filter(|_| self.encrypted.contains(&real))
        {
            let stored = repository.stored_form(&real, file.bytes.clone(), limit)?;
            self.decrypted.insert(real, std::mem::replace(&mut file.bytes, stored));
        }
        Ok(Some(file))
    }
}

/// Lists the files that Git does not ignore, or only those in `HEAD` if `committed` is set.
/// Returns `None` before the first commit.
fn git_files(
    repository: &Repository,
    committed: bool,
) -> Result<Option<BTreeSet<String>>, ObserveError> {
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
