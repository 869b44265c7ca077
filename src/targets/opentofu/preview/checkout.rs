//! Lists and reads the files of the repository that a module is in.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use countersign_plan::manifest::kustomization::is_within;
use ignore::WalkBuilder;

use super::code::PathPattern;
use super::error::ObserveError;
use super::target::ModuleTarget;
use crate::config::TargetPath;
use crate::files::{self, ResolvedFile};
use crate::git::{GitEnvironment, Repository, WorkTreeLocation};
use crate::targets::values::join_path;

/// How long git may take to list the files.
const GIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A work tree. All paths are relative to its top.
#[derive(Debug)]
pub(super) struct Checkout {
    pub(super) top: PathBuf,
    /// The project's path, ending in `/` unless it is empty.
    prefix: String,
    pub(super) is_repository: bool,
    /// The files that Git does not ignore. For a sandbox, only the committed ones.
    known: BTreeSet<String>,
    /// The symlinks to folders, with their destinations.
    folder_links: BTreeMap<String, String>,
    /// For a sandbox, the only other paths that may be read: those that the configuration names.
    allowed: Option<Vec<String>>,
    /// The state folder with the keys, if it is in the work tree.
    keys: Option<String>,
    remaining_bytes: u64,
    /// The files that the plan binds.
    pub(super) files: BTreeMap<String, ResolvedFile>,
}

/// Whether a path belongs to a local state.
pub(super) fn is_state(path: &str) -> bool {
    let ends = [".tfstate", ".tfstate.backup", ".tfstate.d", ".tfstate.lock.info"];
    path.split('/').any(|part| ends.iter().any(|end| part.ends_with(end)))
}

/// Whether a path is in the working files of Git, the program or Terragrunt.
pub(super) fn is_tool_data(path: &str) -> bool {
    files::is_git_internal(Path::new(path))
        || path.split('/').any(|part| matches!(part, ".terraform" | ".terragrunt-cache"))
}

pub(super) fn relative_path(top: &Path, path: &Path) -> Option<String> {
    Some(path.strip_prefix(top).ok()?.to_str()?.to_owned())
}

impl Checkout {
    pub(super) fn open(module: &ModuleTarget<'_>) -> Result<Self, ObserveError> {
        let interrupted = Arc::clone(&module.interrupted);
        let git = GitEnvironment {
            program: "git".into(),
            environment: module.environment.clone(),
            timeout: GIT_TIMEOUT,
            interrupted: Arc::new(move || interrupted.load(Ordering::SeqCst)),
            clock: Arc::new(crate::clock::now),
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
        let mut checkout = Self {
            keys: module.work_root.parent().and_then(real),
            top,
            prefix,
            is_repository,
            known,
            folder_links,
            allowed: None,
            remaining_bytes: module.max_source_bytes,
            files: BTreeMap::new(),
        };
        let named = module.target.named_files().map(|path| checkout.project_path(path));
        checkout.allowed = module.sandboxed.then(|| named.collect());
        Ok(checkout)
    }

    /// Converts a path of the configuration.
    pub(super) fn project_path(&self, path: &TargetPath) -> String {
        match path.is_project() {
            true => self.prefix.trim_end_matches('/').to_owned(),
            false => format!("{}{path}", self.prefix),
        }
    }

    /// Whether the program never sees a path. Plans are hidden because they would change themselves.
    pub(super) fn is_hidden(&self, path: &str) -> bool {
        is_tool_data(path)
            || self.keys.as_ref().is_some_and(|keys| is_within(path, keys))
            || path.strip_prefix(&self.prefix).is_some_and(|path| is_within(path, "plans"))
    }

    /// Whether a path is one of Countersign's own settings.
    pub(super) fn is_project_file(&self, path: &str) -> bool {
        path.strip_prefix(&self.prefix).is_some_and(|path| {
            matches!(path, "countersign.toml" | "trust.json") || is_within(path, "policies")
        })
    }

    /// Whether Git knows this very path, or something in this folder.
    pub(super) fn is_known(&self, path: &str) -> bool {
        self.known.contains(path) || self.known_in(path).next().is_some()
    }

    /// Like [`Checkout::is_known`], but follows symlinks.
    pub(super) fn is_in_git(&self, path: &str) -> bool {
        let real = self.top.join(path).canonicalize().ok();
        real.and_then(|real| relative_path(&self.top, &real)).is_some_and(|to| self.is_known(&to))
    }

    /// Whether the module may see a path.
    pub(super) fn may_read(&self, path: &str) -> bool {
        let allowed = self.allowed.as_ref();
        !self.is_hidden(path)
            && (allowed.is_none_or(|all| all.iter().any(|one| is_within(path, one)))
                || self.known.contains(path))
    }

    fn known_in(&self, folder: &str) -> impl Iterator<Item = &String> {
        let prefix = join_path(folder, "");
        self.known.range(prefix.clone()..).take_while(move |path| path.starts_with(&prefix))
    }

    /// A path, and the other paths that lead to it through a symlinked folder.
    pub(super) fn aliases(&self, path: &str) -> Vec<String> {
        let linked = self.folder_links.iter().filter(|(_, to)| is_within(path, to));
        let others = linked.filter_map(|(link, to)| {
            Some(join_path(link, path.strip_prefix(to.as_str())?.trim_start_matches('/')))
        });
        std::iter::once(path.to_owned()).chain(others).collect()
    }

    /// The entries of a folder on disk.
    pub(super) fn list(&self, folder: &str) -> Vec<String> {
        let names = files::list_entry_names(&self.top.join(folder)).unwrap_or_default();
        names.iter().map(|name| join_path(folder, name)).collect()
    }

    /// The known files that match.
    pub(super) fn matching(&self, pattern: &PathPattern) -> Vec<String> {
        let direct = self.known.get(&pattern.base).into_iter().chain(self.known_in(&pattern.base));
        let links = self.folder_links.iter().filter(|(link, _)| pattern.may_match_in(link));
        let linked = links.flat_map(|(_, to)| self.known_in(to)).flat_map(|one| self.aliases(one));
        direct.cloned().chain(linked).filter(|path| pattern.matches(path)).collect()
    }

    /// Reads a file and adds it to those that the plan binds; `None` if the module cannot see it.
    pub(super) fn bind(&mut self, path: &str) -> Result<Option<&ResolvedFile>, ObserveError> {
        if !self.files.contains_key(path)
            && !self.is_hidden(path)
            && let Some(file) = files::read_beneath(&self.top, path, self.remaining_bytes)?
            && self.may_read(&file.resolved_path.to_string_lossy())
        {
            let size = u64::try_from(file.bytes.len()).unwrap_or(u64::MAX);
            self.remaining_bytes = self.remaining_bytes.saturating_sub(size);
            self.files.insert(path.to_owned(), file);
        }
        Ok(self.files.get(path))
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
