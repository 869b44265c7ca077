//! Finds the repository files that a root module uses: its own, its child modules', and any that
//! their string literals name. The program sees only these, so the plan has a digest of every file
//! that can affect it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::error::ObserveError;
use super::literals::{self, Literal, PathBase};
use crate::config::OpentofuTarget;
use crate::files::{self, RawEntryKind, ResolvedFile};
use crate::git::{GitEnvironment, Repository, WorkTreeLocation};
use crate::manifest::kustomization::{is_within, resolve, split};

/// The dependency lock file, which holds the provider checksums.
pub(super) const LOCK_FILE: &str = ".terraform.lock.hcl";

/// A module's source files.
#[derive(Debug, Default)]
pub(super) struct Sources {
    /// The files, by path from the repository root.
    pub(super) files: BTreeMap<String, ResolvedFile>,
    /// The root module's path within the repository.
    pub(super) root: String,
    /// The project's path within the repository.
    pub(super) prefix: String,
    /// The string literals in the files, to be checked for secrets.
    pub(super) literals: Vec<Literal>,
}

impl Sources {
    /// Returns a name for a generated file that does not clash with the module's files.
    pub(super) fn unused_name(&self, name: &str) -> String {
        let folder = if self.root.is_empty() { String::new() } else { format!("{}/", self.root) };
        let taken = |name: &String| self.files.contains_key(&format!("{folder}{name}"));
        let names = (0_u32..).map(|number| match number {
            0 => format!("{name}.tf"),
            number => format!("x{number}_{name}.tf"),
        });
        names.into_iter().find(|name| !taken(name)).unwrap_or_default()
    }
}

/// Finds a module's sources. With `committed`, only paths in the last commit are read, so that a
/// module cannot reach untracked files.
pub(super) fn find(
    project: &Path,
    target: &OpentofuTarget,
    (surroundings, most, committed): (&GitEnvironment, u64, bool),
) -> Result<Sources, ObserveError> {
    let within = WorkTreeLocation::discover(project, surroundings)?;
    let (top, prefix) = match &within {
        Some(WorkTreeLocation { top, prefix }) => (top.as_path(), prefix.clone()),
        None => (project, String::new()),
    };
    let known = match &within {
        Some(_) => git_files(top, surroundings, committed)?,
        None => None,
    };
    let committed = known.clone().filter(|_| committed);
    let of_project = |path: &str| format!("{prefix}{path}").trim_end_matches("/.").to_owned();
    let root = match target.path.is_project() {
        true => prefix.trim_end_matches('/').to_owned(),
        false => of_project(target.path.as_str()),
    };
    let mut search = SourceFinder {
        top,
        known,
        committed,
        root: root.clone(),
        remaining_bytes: most,
        seen: BTreeSet::new(),
        found: Sources::default(),
    };
    search.add_module(&root)?;
    if !search.found.files.keys().any(|path| is_configuration(path)) {
        return Err(ObserveError::NoModule(target.path.to_string()));
    }
    // The usual .gitignore excludes variable files, but the program still reads them.
    for name in
        search.list_files(&root).into_iter().chain(search.list_on_disk(&root, RawEntryKind::File))
    {
        let of_variables = name == "terraform.tfvars"
            || name == "terraform.tfvars.json"
            || name.ends_with(".auto.tfvars")
            || name.ends_with(".auto.tfvars.json");
        if of_variables {
            search.add_file(&join_path(&root, &name))?;
        }
    }
    // Module repositories often keep the lock file out of Git, but the program still reads it.
    search.add_file(&join_path(&root, LOCK_FILE))?;
    for path in target.variable_files.iter().chain(&target.files) {
        let path = of_project(path.as_str());
        if !search.add_file(&path)? && !search.add_folder(&path, "")? {
            return Err(ObserveError::NoFile(path));
        }
    }
    let mut found = search.found;
    (found.root, found.prefix) = (root, prefix);
    Ok(found)
}

/// Lists the files that Git does not ignore, or only those in `HEAD` if `committed` is set.
/// Returns `None` before the first commit.
fn git_files(
    top: &Path,
    environment: &GitEnvironment,
    committed: bool,
) -> Result<Option<BTreeSet<String>>, ObserveError> {
    let repository = Repository::open(top, environment.clone())?;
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

fn join_path(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}

/// Whether the program reads a file as a part of a module.
pub(super) fn is_configuration(path: &str) -> bool {
    [".tf", ".tofu", ".tf.json", ".tofu.json"].iter().any(|end| path.ends_with(end))
}

struct SourceFinder<'s> {
    top: &'s Path,
    /// The files known to Git; `None` accepts everything on disk.
    known: Option<BTreeSet<String>>,
    /// The only paths that may be read; `None` allows any that the module names.
    committed: Option<BTreeSet<String>>,
    root: String,
    remaining_bytes: u64,
    /// Folders already visited.
    seen: BTreeSet<String>,
    found: Sources,
}

impl SourceFinder<'_> {
    /// Lists the file names in a folder. Skips files that Git ignores, unless the folder itself is
    /// ignored or reached through a symlink.
    fn list_files(&self, folder: &str) -> Vec<String> {
        let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
        let known = self.known.iter().flat_map(|all| all.range(prefix.clone()..));
        let known: Vec<String> = known
            .take_while(|path| path.starts_with(&prefix))
            .filter_map(|path| path.get(prefix.len()..).filter(|rest| !rest.contains('/')))
            .map(str::to_owned)
            .collect();
        if !known.is_empty() {
            return known;
        }
        self.list_on_disk(folder, RawEntryKind::File)
    }

    fn list_on_disk(&self, folder: &str, kind: RawEntryKind) -> Vec<String> {
        let real = std::fs::canonicalize(self.top.join(folder));
        let entries = real.ok().and_then(|real| files::open_folder(&real).ok()?.raw_entries().ok());
        let is = |found: &files::RawEntry| {
            found.kind == kind
                || (kind == RawEntryKind::File && found.kind == RawEntryKind::Symlink)
        };
        let entries = entries.into_iter().flatten().filter(is);
        let plain = |name: &String| {
            let own = name == LOCK_FILE || !name.starts_with('.');
            own && !name.contains(".tfstate") && !name.ends_with(".tfplan")
        };
        entries.map(|found| found.name).filter(plain).collect()
    }

    /// Adds a file; `false` if there is none.
    fn add_file(&mut self, path: &str) -> Result<bool, ObserveError> {
        if self.found.files.contains_key(path) {
            return Ok(true);
        }
        let Some(file) = files::read_beneath(self.top, path, self.remaining_bytes)? else {
            return Ok(false);
        };
        // Git's own files can hold a token.
        let is_git = files::is_git_internal(&file.resolved_path);
        let committed = self.committed.as_ref();
        if is_git
            || committed.is_some_and(|all| !all.contains(&*file.resolved_path.to_string_lossy()))
        {
            return Ok(false);
        }
        let size = u64::try_from(file.bytes.len()).unwrap_or(u64::MAX);
        self.remaining_bytes = self.remaining_bytes.saturating_sub(size);
        self.found.files.insert(path.to_owned(), file);
        Ok(true)
    }

    /// Adds a folder's entries whose names begin with `start`; `false` if it is missing or visited.
    fn add_folder(&mut self, folder: &str, start: &str) -> Result<bool, ObserveError> {
        if !self.top.join(folder).is_dir() || !self.seen.insert(format!("{folder}/{start}*")) {
            return Ok(false);
        }
        let prefix = join_path(folder, start);
        let known: Vec<String> = self
            .known
            .iter()
            .flatten()
            .filter(|path| path.starts_with(&prefix) && is_within(path, folder))
            .cloned()
            .collect();
        if !known.is_empty() {
            for path in known {
                self.add_file(&path)?;
            }
            return Ok(true);
        }
        for name in self.list_on_disk(folder, RawEntryKind::File) {
            if name.starts_with(start) {
                self.add_file(&join_path(folder, &name))?;
            }
        }
        for name in self.list_on_disk(folder, RawEntryKind::Folder) {
            if name.starts_with(start) {
                self.add_folder(&join_path(folder, &name), "")?;
            }
        }
        Ok(true)
    }

    /// Adds a module's files and everything they refer to.
    fn add_module(&mut self, folder: &str) -> Result<(), ObserveError> {
        if !self.seen.insert(folder.to_owned()) {
            return Ok(());
        }
        let mut names = self.list_files(folder);
        names.retain(|name| is_configuration(name));
        for name in names {
            let path = join_path(folder, &name);
            self.add_file(&path)?;
            let text = self.found.files.get(&path).map(|file| String::from_utf8_lossy(&file.bytes));
            let texts = literals::extract(&name, &text.unwrap_or_default());
            for one in &texts {
                self.add_referenced(one, folder)?;
            }
            self.found.literals.extend(texts);
        }
        Ok(())
    }

    /// Adds the file or folder that a literal names, if any.
    fn add_referenced(&mut self, one: &Literal, folder: &str) -> Result<(), ObserveError> {
        let Literal { name, base, text, open } = one;
        let relative = text.starts_with("./") || text.starts_with("../") || text == "..";
        let about_files = ["file", "path", "dir", "source", "folder", "script", "template"];
        let is_about = |part: &&str| name != "description" && name.to_lowercase().contains(*part);
        let about_files = about_files.iter().any(is_about);
        let bound = *base != PathBase::Any;
        // Files that a module writes, such as an archive's `output_path`, are not sources.
        if name.starts_with("output_")
            || text.contains("://")
            || text.contains('\n')
            || (!bound && !relative && !about_files && !text.contains('/'))
        {
            return Ok(());
        }
        let root = self.root.clone();
        let bases: &[&str] = match base {
            PathBase::Module => &[folder],
            PathBase::Root => &[&root],
            PathBase::Any if relative => &[folder, &root],
            PathBase::Any => &[&root, folder],
        };
        for base in bases {
            let Some(path) = resolve(base, text.trim_start_matches('/')) else { continue };
            if *open {
                let (above, start) = match text.ends_with('/') || text.is_empty() {
                    true => (path.as_str(), ""),
                    false => split(&path),
                };
                // Include a whole folder only if the literal is clearly a path.
                if (bound || about_files) && self.add_folder(above, start)? {
                    return Ok(());
                }
                continue;
            }
            let is_known = self.known.as_ref().is_none_or(|known| known.contains(&path));
            if (is_known || bound || relative || about_files) && self.add_file(&path)? {
                return Ok(());
            }
            if relative
                && self.top.join(&path).is_dir()
                && self.list_files(&path).iter().any(|name| is_configuration(name))
            {
                return self.add_module(&path);
            }
            if (bound || about_files) && self.add_folder(&path, "")? {
                return Ok(());
            }
        }
        Ok(())
    }
}
