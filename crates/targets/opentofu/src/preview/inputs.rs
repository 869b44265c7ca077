//! Binds the inputs that show only when the module is planned: files that planned values name, such
//! as archives, build output that Git ignores, and code that Terragrunt generates or downloads.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use countersign_core::document::ids::{Digest, Pointer};
use countersign_project::custody::vault;
use countersign_project::files::{self, FileError};
use countersign_render::modules::code::{is_configuration, is_output_attribute, is_path_attribute};
use countersign_render::modules::{LOCK_FILE, is_documentation, is_script, is_state, is_tool_data};
use countersign_target::values::{items, join_path, member, str_field};
use serde_json::Value;

use super::checkout::{Sources, relative_path};
use super::error::ObserveError;
use super::modules::normalize_path;
use super::projection::resources;
use super::target::ModuleTarget;
use super::tree_copy::for_each_file;
use crate::client::WorkDir;

/// Longer values are no paths.
const MAX_PATH_BYTES: usize = 1024;
/// A smaller text file outside Git may be a password, which a plain digest would let people guess.
const GUESSABLE_BYTES: u64 = 256;

/// The absolute paths that the values of a plan may name.
#[derive(Debug, Default)]
pub(super) struct NamedPaths {
    /// Paths that providers may read during the apply.
    to_read: BTreeSet<PathBuf>,
    /// Paths that data sources have read.
    were_read: BTreeSet<PathBuf>,
    to_write: BTreeSet<PathBuf>,
    /// A resource whose file would be written beside the copied tree, and so be lost.
    pub(super) lost: Option<String>,
}

impl NamedPaths {
    pub(super) fn from_plan_json(document: &Value, work_dir: &WorkDir) -> Self {
        let (mut found, folder, tree) = (Self::default(), work_dir.module_dir(), work_dir.tree());
        let to_path = |name: &str, text: &str| {
            let path = normalize_path(&folder.join(text));
            let is_path = match path.starts_with(&tree) {
                true if is_path_attribute(name) => true,
                true => text.contains(['.', '/']) && !folder.starts_with(&path),
                false => matches!(name, "filename" | "source") && path.is_file(),
            };
            is_path.then_some(path)
        };
        for one in items(document, "resource_changes") {
            if one.pointer("/change/actions/0").is_some_and(|action| action == "no-op") {
                continue;
            }
            let kind =
                if str_field(one, "mode") == "managed" { str_field(one, "type") } else { "" };
            let values = one.pointer("/change/after");
            for_each_string("", values.unwrap_or(&Value::Null), &mut |name, text| {
                match is_output_attribute(kind, name) {
                    true => {
                        let path = normalize_path(&folder.join(text));
                        let is_private =
                            !text.starts_with('/') || path.starts_with(work_dir.path(""));
                        if !kind.is_empty() && is_private && !path.starts_with(&tree) {
                            found.lost = Some(str_field(one, "address").to_owned());
                        }
                        found.to_write.insert(path);
                    }
                    false => found.to_read.extend(to_path(name, text)),
                }
            });
        }
        let prior = resources(member(document, "prior_state"));
        for one in prior.into_iter().filter(|one| str_field(one, "mode") == "data") {
            for_each_string("", member(one, "values"), &mut |name, text| {
                if is_path_attribute(name) && !is_output_attribute("", name) {
                    found.were_read.extend(to_path(name, text));
                }
            });
        }
        found
    }

    /// Those that are in the copied tree, relative to it.
    pub(super) fn in_tree(&self, tree: &Path) -> BTreeSet<String> {
        let all = self.to_read.iter().chain(&self.were_read).chain(&self.to_write);
        all.filter_map(|path| relative_path(tree, path)).collect()
    }
}

fn for_each_string(name: &str, value: &Value, each: &mut dyn FnMut(&str, &str)) {
    match value {
        Value::String(text) if (1..MAX_PATH_BYTES).contains(&text.len()) => each(name, text),
        Value::Array(items) => items.iter().for_each(|item| for_each_string(name, item, each)),
        Value::Object(all) => all.iter().for_each(|(name, item)| for_each_string(name, item, each)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Computes the digests of inputs after the program has planned.
pub(super) struct InputReader<'r> {
    pub(super) module: &'r ModuleTarget<'r>,
    pub(super) sources: &'r Sources,
    pub(super) work_dir: &'r WorkDir,
}

impl InputReader<'_> {
    /// `folders` has the local modules that the program loaded, relative to the copied tree.
    pub(super) fn digests<'f>(
        &self,
        named: &NamedPaths,
        folders: impl Iterator<Item = &'f String>,
    ) -> Result<BTreeMap<String, String>, ObserveError> {
        let (tree, sources) = (self.work_dir.tree(), self.sources);
        let is_unbound = |path: &Path| {
            let inner = relative_path(&tree, path).unwrap_or_default();
            !(named.to_write.contains(path)
                || sources.checkout.files.contains_key(&inner)
                || is_state(&inner)
                || (sources.checkout.is_hidden(&inner) && !is_tool_data(&inner))
                || self.module.saved_plan.as_deref() == Some(path)
                || self.work_dir.has_generated(path))
        };
        let mut found = BTreeMap::new();
        for path in &named.to_read {
            found.extend(self.entry(self.display(path), path, &is_unbound)?);
        }
        for pattern in &sources.references.read {
            let is_wanted = |path: &Path| {
                let inner = relative_path(&tree, path).unwrap_or_default();
                pattern.matches(&inner) && sources.may_bind(&inner) && is_unbound(path)
            };
            // Backend files often hold credentials. The plan has the state's place instead.
            let mut backend = self.module.target.backend_files.iter();
            if !found.contains_key(&pattern.display())
                && !backend.any(|path| sources.checkout.project_path(path) == pattern.base)
            {
                let base = normalize_path(&tree.join(&pattern.base));
                found.extend(self.entry(pattern.display(), &base, &is_wanted)?);
            }
        }
        // A saved plan is applied in the work tree, where a command also finds scripts that Git lacks.
        for pattern in sources.references.named.iter().filter(|_| self.module.saved_plan.is_some())
        {
            let is_wanted = |path: &Path| {
                let inner = relative_path(&tree, path).unwrap_or_default();
                is_script(&inner)
                    && pattern.matches(&inner)
                    && sources.may_bind(&inner)
                    && is_unbound(path)
            };
            if !found.contains_key(&pattern.display()) {
                let base = normalize_path(&tree.join(&pattern.base));
                found.extend(self.entry(pattern.display(), &base, &is_wanted)?);
            }
        }
        for folder in folders.collect::<BTreeSet<_>>() {
            let is_unread = !sources.code.folders().contains(folder.as_str())
                && (sources.code.remote_source.is_some() || sources.code.is_incomplete);
            for name in files::list_entry_names(&tree.join(folder))? {
                let path = tree.join(folder).join(&name);
                // Terragrunt adds the unit's own files, which the sources cover.
                let is_downloaded = is_unread
                    && !name.starts_with('.')
                    && !is_documentation(&name)
                    && !tree.join(&sources.root).join(&name).exists();
                if is_configuration(&name)
                    || path == self.work_dir.module_dir().join(LOCK_FILE)
                    || is_downloaded
                {
                    found.extend(self.entry(self.display(&path), &path, &is_unbound)?);
                }
            }
        }
        Ok(found)
    }

    /// A path without the parts that differ between machines.
    pub(super) fn display(&self, path: &Path) -> String {
        let Some(inner) = relative_path(&self.work_dir.tree(), path) else {
            return path.display().to_string();
        };
        match inner.split_once(".terragrunt-cache/") {
            Some((unit, rest)) => {
                let rest = rest.splitn(3, '/').nth(2).unwrap_or_default();
                join_path(&format!("{unit}.terragrunt-cache"), rest)
                    .trim_end_matches('/')
                    .to_owned()
            }
            None if inner.is_empty() => ".".to_owned(),
            None => inner,
        }
    }

    /// The digest of the wanted files at or below a path; `None` if there are none.
    fn entry(
        &self,
        name: String,
        path: &Path,
        is_wanted: &dyn Fn(&Path) -> bool,
    ) -> Result<Option<(String, String)>, ObserveError> {
        let tree = self.work_dir.tree();
        // Sandboxed code chooses these paths, and can create symlinks.
        let is_reachable = |real: &PathBuf| !self.module.sandboxed || real.starts_with(&tree);
        let Some(real) = path.canonicalize().ok().filter(is_reachable) else { return Ok(None) };
        let (mut list, mut is_guessable) = (String::new(), true);
        for_each_file(&real, "", &mut |inner, _| -> Result<(), FileError> {
            let file = normalize_path(&path.join(inner));
            let real = file.canonicalize().ok().filter(is_reachable).filter(|real| real.is_file());
            let Some(real) = real.filter(|_| is_wanted(&file)) else { return Ok(()) };
            let mut bytes = files::read_path(&real, self.module.max_source_bytes)?;
            let text = std::str::from_utf8(&bytes).ok();
            let is_code = is_configuration(&file.to_string_lossy());
            is_guessable &= text.is_some()
                && !is_code
                && u64::try_from(bytes.len()).is_ok_and(|size| size < GUESSABLE_BYTES);
            if let Some(text) = text.filter(|_| is_code) {
                bytes = text.replace(&*tree.to_string_lossy(), "").into_bytes();
            }
            list.push_str(&format!("{} {inner:?}\n", Digest::of(&bytes)));
            Ok(())
        })?;
        if list.is_empty() {
            return Ok(None);
        }
        let digest = match is_guessable && !name.contains(".terragrunt-cache") {
            true => {
                let at = Pointer::default().join("inputs").join(&name);
                self.module.vault.mask(&vault::module_id(), &at, list.as_bytes())?
            }
            false => Digest::of(list.as_bytes()).to_string(),
        };
        Ok(Some((name, digest)))
    }
}
