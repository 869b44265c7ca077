//! The files of a project that a model may read and edit, with its edits held in memory. Ignored and
//! hidden files, rules, plans, states and the inputs of generated Secrets are not among them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use countersign_change::request::{WorkTree, is_git_or_ci_config};
use countersign_manifest::document::effect::{FileChange, Renderer};
use countersign_manifest::document::json::{all_strings, list};
use countersign_manifest::kustomization::{self, first_document, is_within, resolve, split};
use countersign_manifest::object::{KUSTOMIZATION_NAMES, is_kustomization_name};
use countersign_project::config::{Config, Target, TargetPath};
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use ignore::WalkBuilder;
use serde_json::Value;

use crate::Session;
use crate::session::checkout;

/// How long Git may take to list or copy the files of a project.
pub const GIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Endings of files that hold secrets by their nature.
const SECRET_ENDINGS: [&str; 7] =
    [".env", ".key", ".p12", ".pem", ".pfx", ".tfstate", ".tfstate.backup"];

/// The files under a folder that no `.gitignore` in it excludes.
pub fn unignored_files(folder: &Path) -> Vec<String> {
    let mut walk = WalkBuilder::new(folder);
    walk.standard_filters(false).git_ignore(true).require_git(false);
    walk.filter_entry(|entry| {
        !matches!(entry.file_name().to_str(), Some(".git" | ".terraform" | ".terragrunt-cache"))
    });
    let found =
        walk.build().flatten().filter(|entry| !entry.file_type().is_some_and(|kind| kind.is_dir()));
    found
        .filter_map(|entry| Some(entry.path().strip_prefix(folder).ok()?.to_str()?.to_owned()))
        .collect()
}

/// The files and folders within the project that Git ignores.
pub fn ignored_paths(session: &mut Session<'_>) -> Result<Vec<String>, WorkflowError> {
    if files::git_work_tree_above(&session.project()?).is_ok_and(|top| top.is_none()) {
        return Ok(Vec::new());
    }
    let tree = checkout::open(GIT_TIMEOUT, session)?;
    let all = tree.repository().ignored_paths()?;
    let own = all.iter().filter_map(|path| path.trim_end_matches('/').strip_prefix(tree.prefix()));
    Ok(own.map(str::to_owned).collect())
}

/// All paths are relative to the project.
pub struct ProjectFiles<'c> {
    config: &'c Config,
    project: PathBuf,
    /// The root of the work tree; without Git, the project.
    pub top: PathBuf,
    /// The project's path from the root of the repository.
    pub prefix: String,
    /// The files that the project has before any edit.
    pub listed: Vec<String>,
    tree: Option<WorkTree>,
    paths: BTreeSet<String>,
    /// What `secretGenerator` reads.
    secret: BTreeSet<String>,
    edited: BTreeMap<String, FileChange>,
}

impl<'c> ProjectFiles<'c> {
    /// Lists the project's files.
    pub fn list(config: &'c Config, session: &mut Session<'_>) -> Result<Self, WorkflowError> {
        let project = session.project()?;
        let (top, prefix, listed, tree) =
            match files::git_work_tree_above(&project).is_ok_and(|top| top.is_none()) {
                true => (project.clone(), String::new(), unignored_files(&project), None),
                false => {
                    let tree = checkout::open(GIT_TIMEOUT, session)?;
                    let listed = tree.repository().listed_paths()?;
                    (tree.top().to_owned(), tree.prefix().to_owned(), listed, Some(tree))
                }
            };
        let mut files = Self {
            config,
            project,
            top,
            prefix,
            listed,
            tree,
            paths: BTreeSet::new(),
            secret: BTreeSet::new(),
            edited: BTreeMap::new(),
        };
        let own = files.listed.iter().filter_map(|path| path.strip_prefix(&files.prefix));
        files.paths =
            own.filter(|path| files.obstacle(path).is_none()).map(str::to_owned).collect();
        for path in files.paths.iter().filter(|path| is_kustomization_name(split(path).1)) {
            let value = files.read_yaml(path);
            let inputs = list(&value, "/secretGenerator").iter().flat_map(all_strings);
            let found: Vec<String> = inputs
                .filter_map(|entry| resolve(split(path).0, entry.rsplit('=').next()?))
                .collect();
            files.secret.extend(found);
        }
        files.paths.retain(|path| !files.secret.contains(path));
        Ok(files)
    }

    /// The values that `secretGenerator` reads from files and literals.
    pub(crate) fn generator_values(&self) -> Vec<String> {
        let mut texts: Vec<String> =
            self.secret.iter().filter_map(|path| self.read_from_disk(path)).collect();
        for path in self.paths.iter().filter(|path| is_kustomization_name(split(path).1)) {
            for generator in list(&self.read_yaml(path), "/secretGenerator") {
                texts.extend(
                    list(generator, "/literals")
                        .iter()
                        .filter_map(Value::as_str)
                        .map(str::to_owned),
                );
            }
        }
        let mut values = Vec::new();
        for line in texts.iter().flat_map(|text| text.lines()) {
            let value =
                line.split_once('=').or(line.split_once(": ")).map_or(line, |(_, value)| value);
            values.push(value.trim_matches([' ', '"', '\'', ',']).to_owned());
        }
        values
    }

    /// The text of a file in the last commit, and empty if it is new. `None` if nothing is committed.
    pub fn committed(&self, path: &str) -> Result<Option<String>, WorkflowError> {
        let Some(repository) = self.tree.as_ref().map(WorkTree::repository) else {
            return Ok(None);
        };
        let Some(head) = repository.head()? else { return Ok(None) };
        let bytes = repository.file(
            &head,
            &format!("{}{path}", self.prefix),
            self.config.limits.max_read_bytes(),
        )?;
        Ok(Some(String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()))
    }

    /// Why a path is not for models, whether or not it exists.
    fn obstacle(&self, path: &str) -> Option<&'static str> {
        let Ok(checked) = TargetPath::try_from(path.to_owned()) else {
            return Some("is not a path within the project");
        };
        let lower = path.to_lowercase();
        if checked.reserved().is_some()
            || matches!(split(&lower).1, "countersign.toml" | "trust.json")
            || is_git_or_ci_config(&format!("{}{lower}", self.prefix))
            || self.config.policy.folders().any(|folder| checked.relative_to(folder).is_some())
        {
            return Some("belongs to the configuration or the plans");
        }
        if path.split('/').any(|part| part.starts_with('.')) {
            return Some("is hidden");
        }
        let is_source_of_secret = self.config.secrets.values().any(|secret| {
            secret.file.as_ref().and_then(|file| resolve("", file)).as_deref() == Some(path)
        });
        (is_source_of_secret
            || self.secret.contains(path)
            || SECRET_ENDINGS.iter().any(|end| lower.ends_with(end)))
        .then_some("holds secrets")
    }

    /// Refuses a path that a model may not write.
    pub fn ensure_editable(&self, path: &str) -> Result<(), String> {
        if let Some(why) = self.obstacle(path) {
            return Err(format!("{path} {why}"));
        }
        let on_disk = |path: &Path| self.project.join(path).symlink_metadata().ok();
        let is_linked = Path::new(path).ancestors().any(|above| {
            !above.as_os_str().is_empty() && on_disk(above).is_some_and(|found| found.is_symlink())
        });
        let is_unlisted = || match (on_disk(Path::new(path)), &self.tree) {
            (Some(_), _) => Ok(self.original(path).is_none()),
            (None, Some(tree)) => tree.repository().would_ignore(&format!("{}{path}", self.prefix)),
            (None, None) => Ok(false),
        };
        match is_linked || is_unlisted().map_err(|error| error.to_string())? {
            true => Err(format!("{path} is ignored by Git, or is not a plain file of text")),
            false => Ok(()),
        }
    }

    /// The files that exist after the edits.
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        let kept = self.paths.iter().filter(|path| !self.edited.contains_key(*path));
        kept.chain(
            self.edited.iter().filter(|(_, file)| file.after.is_some()).map(|(path, _)| path),
        )
    }

    /// Whether the file exists, after the edits so far.
    pub fn exists(&self, path: &str) -> bool {
        self.edited.get(path).map_or_else(|| self.paths.contains(path), |file| file.after.is_some())
    }

    /// The text on disk.
    pub fn original(&self, path: &str) -> Option<String> {
        self.read_from_disk(self.paths.get(path)?)
    }

    /// Follows no link.
    fn read_from_disk(&self, path: &str) -> Option<String> {
        let (folder, name) = split(path);
        let most = u64::try_from(self.config.limits.max_bytes).unwrap_or(u64::MAX);
        String::from_utf8(
            files::open_folder(&self.project).ok()?.folder(folder).ok()?.read(name, most).ok()?,
        )
        .ok()
    }

    /// The text after the edits, with line feeds.
    pub fn read(&self, path: &str) -> Option<String> {
        let text =
            self.edited.get(path).map_or_else(|| self.original(path), |file| file.after.clone());
        text.map(|text| text.replace("\r\n", "\n"))
    }

    /// The first document of a file; null if there is none.
    pub fn read_yaml(&self, path: &str) -> Value {
        self.read(path).and_then(|text| first_document(text.as_bytes()).ok()?).unwrap_or_default()
    }

    /// Writes or deletes a file in memory. It keeps its line endings.
    pub fn write(&mut self, path: &str, text: Option<String>) -> Result<(), String> {
        self.ensure_editable(path)?;
        let before = self.original(path);
        let has_crlf = before.as_ref().is_some_and(|text| text.contains("\r\n"));
        let after = text.map(|text| if has_crlf { text.replace('\n', "\r\n") } else { text });
        self.edited.insert(path.to_owned(), FileChange { path: path.to_owned(), before, after });
        Ok(())
    }

    /// Forgets all edits.
    pub fn discard_edits(&mut self) {
        self.edited.clear();
    }

    /// The edits so far.
    pub fn edits(&self) -> impl Iterator<Item = &FileChange> {
        self.edited.values().filter(|file| file.before != file.after)
    }

    /// The path of a folder's kustomization, if it has one.
    pub fn kustomization_in(&self, folder: &str) -> Option<String> {
        KUSTOMIZATION_NAMES
            .iter()
            .filter_map(|name| resolve(folder, name))
            .find(|path| self.exists(path))
    }

    /// The files that a target is made from, as far as its configuration and kustomizations tell.
    pub fn sources(&self, target: &Target) -> BTreeSet<String> {
        let Some(folder) =
            target.source_folder().map(|folder| folder.prefix().trim_end_matches('/').to_owned())
        else {
            return BTreeSet::new();
        };
        let within = |path: &&String| is_within(path, &folder);
        let Some(settings) = target.render_settings() else {
            let Some(module) = target.as_module() else {
                return self.paths().filter(within).cloned().collect();
            };
            let is_named =
                |path: &String| module.named_files().any(|named| is_within(path, named.as_str()));
            let folders = self.module_folders(&folder);
            return self
                .paths()
                .filter(|path| is_named(path) || folders.iter().any(|one| is_within(path, one)))
                .cloned()
                .collect();
        };
        match settings.renderer {
            Renderer::Kustomize => self.kustomize_sources(folder),
            Renderer::Helm => {
                let values = settings
                    .helm
                    .values
                    .iter()
                    .filter_map(|file| resolve("", file.split('#').next()?));
                self.paths()
                    .filter(within)
                    .cloned()
                    .chain(values.filter(|path| self.exists(path)))
                    .collect()
            }
            Renderer::Command => {
                let is_input = |path: &&String| {
                    target.render_command().is_some_and(|command| command.reads(path))
                };
                self.paths().filter(is_input).cloned().collect()
            }
            // Their applications can be anywhere.
            Renderer::Flux | Renderer::Argocd => self.paths().cloned().collect(),
        }
    }

    /// A module's folder, and those that its code names by a relative path.
    fn module_folders(&self, folder: &str) -> BTreeSet<String> {
        let (mut found, mut open) = (BTreeSet::new(), vec![folder.to_owned()]);
        while let Some(folder) = open.pop() {
            if !found.insert(folder.clone()) {
                continue;
            }
            let code = self.paths().filter(|path| {
                split(path).0 == folder
                    && [".tf", ".tofu", ".hcl"].iter().any(|end| path.ends_with(end))
            });
            for text in code.filter_map(|path| self.read(path)) {
                let named = text
                    .split('"')
                    .map(|text| text.trim_start_matches("${path.module}/"))
                    .filter(|text| text.starts_with("../"));
                open.extend(
                    named.filter_map(|path| resolve(&folder, path)).filter(|path| !path.is_empty()),
                );
            }
        }
        found
    }

    fn kustomize_sources(&self, folder: String) -> BTreeSet<String> {
        let (mut found, mut open) = (BTreeSet::new(), vec![folder]);
        while let Some(folder) = open.pop() {
            let Some(own) = self.kustomization_in(&folder).filter(|own| found.insert(own.clone()))
            else {
                continue;
            };
            let value = self.read_yaml(&own);
            let releases = list(&value, "/helmCharts");
            let charts = releases.first().and_then(|_| resolve(&folder, "charts"));
            found.extend(
                self.paths()
                    .filter(|path| charts.as_ref().is_some_and(|charts| is_within(path, charts)))
                    .cloned(),
            );
            let values = releases
                .iter()
                .flat_map(|one| [one.get("valuesFile"), one.get("additionalValuesFiles")])
                .flatten()
                .flat_map(all_strings);
            let mut entries = kustomization::entries(&value);
            entries.extend(values.map(str::to_owned));
            for path in entries.iter().filter_map(|entry| resolve(&folder, entry)) {
                match self.exists(&path) {
                    true => drop(found.insert(path)),
                    false => open.push(path),
                }
            }
        }
        found
    }
}

/// The directories of some files, without those that lie in another. The project's own is empty.
pub(crate) fn directories_of(paths: &BTreeSet<String>) -> Vec<&str> {
    let all: BTreeSet<&str> = paths.iter().map(|path| split(path).0).collect();
    let mut outermost: Vec<&str> = Vec::new();
    for directory in all {
        if !outermost.iter().any(|outer| is_within(directory, outer)) {
            outermost.push(directory);
        }
    }
    outermost
}
