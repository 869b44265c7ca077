//! Finds the edited files of targets in the work tree.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use countersign_core::document::effect::FileChange;
use countersign_core::document::ids::Label;
use countersign_plan::manifest::{object, secret_values};

use super::error::RequestError;
use super::owner::{Owner, owners, retain_in_scope};
use super::rules::is_only_rule;
use crate::config::Config;
use crate::files;
use crate::files::line_endings::crlf_to_lf;
use crate::git::{
    AutoCrlf, Difference, Entry, EntryKind, GitEnvironment, ObjectId, Repository, WorkTreeLocation,
};

/// The edits to one target, sorted by path, with placeholders for secret values as in a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetEdits {
    /// The environment.
    pub environment: Label,
    /// The target.
    pub target: Label,
    /// The files, with paths relative to the target's folder.
    pub files: Vec<FileChange>,
}

/// All edits in a work tree.
#[derive(Clone, Debug)]
pub struct Edits {
    /// By target.
    pub targets: Vec<TargetEdits>,
    /// Manifests that belong to no target, relative to the project.
    pub strays: Vec<String>,
}

/// The Git checkout that contains a project.
#[derive(Clone, Debug)]
pub struct WorkTree {
    repository: Repository,
    project: PathBuf,
    top: PathBuf,
    /// The project's path relative to the root of the checkout.
    prefix: String,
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
        Ok(Self { repository, project: project.to_owned(), top, prefix })
    }

    /// The same checkout, with another time limit for each run of Git.
    #[must_use]
    pub fn with_timeout(self, timeout: std::time::Duration) -> Self {
        Self { repository: self.repository.with_timeout(timeout), ..self }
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

    /// Whether Git converts line endings.
    fn converts_line_endings(&self) -> Result<bool, RequestError> {
        let settings = self.repository.config_values(&[AutoCrlf::KEY])?;
        Ok(AutoCrlf::parse(settings.get(AutoCrlf::KEY).map(String::as_str)) != AutoCrlf::Off)
    }

    /// The edits since a commit, by target. If several targets share a folder, a file goes to the
    /// first one that has its objects in scope and that `wanted` accepts.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn edits(
        &self,
        base: &ObjectId,
        config: &Config,
        wanted: &dyn Fn(&Label, &Label) -> bool,
    ) -> Result<Edits, RequestError> {
        let beneath = Some(self.prefix.trim_end_matches('/')).filter(|path| !path.is_empty());
        let root = files::open_folder(&self.project)?;
        let is_wanted = |one: &Owner<'_>| wanted(one.environment, one.name);
        let (mut found, mut strays) = (Vec::new(), Vec::new());
        for difference in self.repository.work_tree_changes(base, beneath)? {
            let Some(path) = difference.path.strip_prefix(&self.prefix) else { continue };
            if config.requests.exempt.matches(path, false) {
                continue;
            }
            let owners = owners(config, path);
            if is_only_rule(&difference.path, &owners)
                && ensure_content_change(path, &difference).is_ok()
            {
                continue;
            }
            if owners.is_empty() && is_stray(path) {
                strays.push(path.to_owned());
            }
            if owners.iter().any(is_wanted) {
                ensure_content_change(path, &difference)?;
                found.push((path.to_owned(), difference, owners));
            }
        }
        let before = |one: &Difference| one.before.as_ref().and_then(|entry| entry.id.clone());
        let ids: Vec<ObjectId> = found.iter().filter_map(|(_, one, _)| before(one)).collect();
        let most = config.limits.max_tree_bytes;
        let mut blobs = self.repository.blobs(&ids, saturating_u64(most))?.into_iter();
        let converts = self.converts_line_endings()?;
        let mut targets: BTreeMap<(Label, Label), Vec<FileChange>> = BTreeMap::new();
        for (path, difference, mut owners) in found {
            let text = |bytes: Vec<u8>| {
                String::from_utf8(bytes).map_err(|_| RequestError::NotUtf8(path.clone()))
            };
            let before = match before(&difference) {
                None => None,
                Some(id) => {
                    let blob = blobs.next().flatten();
                    Some(text(blob.ok_or_else(|| RequestError::NoBase(id.to_string()))?)?)
                }
            };
            let live = root.read_below(&path, saturating_u64(most))?;
            let mut after = live.map(text).transpose()?;
            let has_cr = before.as_ref().is_some_and(|text| text.contains('\r'));
            if converts && !has_cr {
                // Git converts CRLF back to LF when it stores the file.
                after = after
                    .map(|text| String::from_utf8_lossy(&crlf_to_lf(text.into())).into_owned());
            }
            if before == after {
                continue;
            }
            let masked = secret_values::mask_edit(before.as_deref(), after.as_deref());
            let (before, after) =
                masked.map_err(|source| RequestError::Secrets { path: path.clone(), source })?;
            let edit = FileChange { path, before, after };
            retain_in_scope(&mut owners, config, &edit);
            let Some(owner) = owners.into_iter().find(is_wanted) else { continue };
            let of = (owner.environment.clone(), owner.name.clone());
            targets.entry(of).or_default().push(FileChange { path: owner.path, ..edit });
        }
        let edits = |((environment, target), mut files): (_, Vec<FileChange>)| {
            files.sort_by(|a, b| a.path.cmp(&b.path));
            TargetEdits { environment, target, files }
        };
        Ok(Edits { targets: targets.into_iter().map(edits).collect(), strays })
    }
}

/// Whether a file looks like a manifest that was meant to be in a target.
fn is_stray(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let own = ["plans/", "policies/", "standing-approvals/", "."]
        .iter()
        .any(|start| path.starts_with(start));
    object::is_manifest_name(name) && !own && path != "trust.json"
}

fn saturating_u64(limit: usize) -> u64 {
    u64::try_from(limit).unwrap_or(u64::MAX)
}

/// Refuses changes that involve symlinks, submodules or file modes.
pub(super) fn ensure_content_change(
    path: &str,
    difference: &Difference,
) -> Result<(), RequestError> {
    let refuse = |what: String| Err(RequestError::NotRegularFile { path: path.to_owned(), what });
    let kind = |side: &Option<Entry>| side.as_ref().map(|entry| entry.kind);
    match (kind(&difference.before), kind(&difference.after)) {
        (_, Some(kind @ (EntryKind::Symlink | EntryKind::Submodule))) => {
            refuse(format!("becomes {}, or changes as one", kind.description()))
        }
        (Some(kind @ (EntryKind::Symlink | EntryKind::Submodule)), _) => {
            refuse(format!("was {}", kind.description()))
        }
        (Some(EntryKind::File) | None, Some(EntryKind::Executable)) => {
            refuse("becomes executable".to_owned())
        }
        (Some(EntryKind::Executable), Some(EntryKind::File)) => {
            refuse("is no longer executable".to_owned())
        }
        (Some(EntryKind::File | EntryKind::Executable) | None, _) => Ok(()),
    }
}
