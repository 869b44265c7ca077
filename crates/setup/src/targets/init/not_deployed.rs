//! Proposes `not-deployed`, the files that may change without a signature. Only what is recognized
//! is listed: a needless signature costs a minute, and a wrong entry opens the gate.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use countersign_change::request::is_host_paperwork;
use countersign_core::collect::CollectMap as _;
use countersign_manifest::kustomization::{is_within, split};
use countersign_render::discovery::repository::{RepositoryFiles, ancestors};
use serde_json::json;

use super::applications::{self, Application, SCRIPTS_FOLDER};
use super::file_kind::{FileKind, extension, is_settings_name};

/// Folders of rules and of plans, which are never listed as a whole.
const RULE_FOLDERS: [&str; 8] = [
    ".forgejo",
    ".gitea",
    ".github",
    ".gitlab",
    "countersign-policies",
    "plans",
    "policies",
    "standing-approvals",
];
/// Top-level folders with these names hold documentation, whatever its format.
const DOCUMENTATION_FOLDERS: [&str; 3] = ["doc", "docs", "documentation"];
/// The Git hosts also look for `CODEOWNERS` in this folder, so that file is never listed, even if it is absent.
const OWNERS_FOLDER: &str = "docs";
/// How far below a top-level folder with manifests to look for folders of application code.
const MAX_DEPTH: usize = 2;
/// How many of those are listed for each top-level folder, to keep the list readable.
const MAX_SUBFOLDERS: usize = 12;
/// The width at which the list is wrapped in countersign.toml.
const LINE_WIDTH: usize = 100;

/// Patterns from the repository root. The last one that matches decides, so their order matters.
pub(crate) struct NotDeployed {
    files: BTreeSet<String>,
    /// Files that a pattern above matches, although they may be deployed.
    exceptions: BTreeSet<String>,
    folders: BTreeSet<String>,
}

impl NotDeployed {
    /// `used` has the files and folders that are known to be deployed, whatever they contain.
    pub(crate) fn propose(files: &RepositoryFiles, used: &BTreeSet<String>) -> Self {
        let survey = Survey::new(files, used);
        let folders: BTreeSet<&str> =
            survey.top_level_folders().into_iter().flat_map(|top| survey.listable(top)).collect();
        let mut patterns = BTreeSet::from(["*.md".to_owned()]);
        for (path, kind) in &survey.kinds {
            if !ancestors(path).any(|above| folders.contains(above) || survey.is_rule_folder(above))
            {
                patterns.extend(survey.file_pattern(path, *kind));
            } else if is_host_paperwork(path)
                && *kind != FileKind::Deployed
                && !path.ends_with(".md")
            {
                patterns.insert(format!("/{}", escape(path)));
            }
        }
        let mut exceptions = survey.exceptions(&patterns);
        for (folder, Application { names, gated }) in applications::find(&survey.kinds, used) {
            let is_settled = |above| folders.contains(above) || survey.is_rule_folder(above);
            if !survey.is_top(folder) && !ancestors(folder).any(is_settled) {
                let names = Vec::from_iter(names).join(",");
                patterns.insert(format!("/{}/**/{{{names}}}", escape(folder)));
                exceptions.extend(
                    gated.into_iter().map(|inner| format!("!/{}/**/{{{names}}}", escape(inner))),
                );
            }
        }
        Self {
            exceptions,
            files: patterns,
            folders: folders.into_iter().map(folder_pattern).collect(),
        }
    }

    /// The patterns without those that only narrow others, for display.
    pub(crate) fn describe(&self) -> String {
        Vec::from_iter(self.files.iter().chain(&self.folders).map(String::as_str)).join(" ")
    }

    /// The key `not-deployed` of countersign.toml.
    pub(crate) fn toml_lines(&self) -> Vec<String> {
        let mut lines = vec![
            "# Every changed file needs an approved plan, except these:".to_owned(),
            "not-deployed = [              # as in .gitignore, from the root of the repository"
                .to_owned(),
        ];
        lines.extend(wrap(&self.files));
        lines
            .push("  \"!*/\",                      # those mean files, not directories".to_owned());
        lines.extend(wrap(&self.exceptions));
        lines.extend(wrap(&self.folders));
        if self
            .folders
            .iter()
            .any(|pattern| pattern.eq_ignore_ascii_case(&folder_pattern(OWNERS_FOLDER)))
        {
            lines.push(format!(
                "  \"!/{OWNERS_FOLDER}/CODEOWNERS\",        # it says who must review"
            ));
        }
        lines.push("]".to_owned());
        lines
    }
}

/// The files of a repository, each with its kind.
struct Survey<'f> {
    kinds: BTreeMap<&'f str, FileKind>,
    /// The deployed files and the folders above them, in lower case because patterns ignore case.
    deployed: BTreeSet<String>,
    /// The project's folder; empty for the root.
    project: &'f str,
}

impl<'f> Survey<'f> {
    fn new(files: &'f RepositoryFiles, used: &BTreeSet<String>) -> Self {
        let kind = |path| match used.contains(path) {
            true => FileKind::Deployed,
            false => FileKind::of(path, files),
        };
        let kinds: BTreeMap<_, _> = files.paths().map(|path| (path, kind(path))).collect_map();
        let project = files.prefix().trim_end_matches('/');
        // A submodule may have manifests, which are not among the files.
        let modules = files.text(".gitmodules").unwrap_or_default();
        let submodules = modules.lines().filter_map(|line| line.trim().strip_prefix("path = "));
        let deployed = kinds
            .iter()
            .filter(|(_, kind)| **kind == FileKind::Deployed)
            .map(|(path, _)| *path)
            .chain(used.iter().map(String::as_str))
            .chain(submodules)
            .chain([project])
            .flat_map(ancestors)
            .map(str::to_lowercase)
            .collect();
        Self { kinds, deployed, project }
    }

    /// Whether a folder is the root, the project's, or one between them.
    fn is_top(&self, folder: &str) -> bool {
        is_within(self.project, folder)
    }

    fn is_rule_folder(&self, folder: &str) -> bool {
        let (above, name) = split(folder);
        self.is_top(above) && RULE_FOLDERS.contains(&name)
    }

    fn top_level_folders(&self) -> BTreeSet<&'f str> {
        let folders = self.kinds.keys().flat_map(|path| ancestors(path).skip(1));
        folders
            .filter(|folder| self.is_top(split(folder).0) && !self.is_top(folder))
            .filter(|folder| !self.is_rule_folder(folder))
            .collect()
    }

    fn files_in(&self, folder: &str) -> impl Iterator<Item = (&'f str, FileKind)> {
        // `0` is the character after `/`.
        let (start, end) = (format!("{folder}/"), format!("{folder}0"));
        let range = (Bound::Included(start.as_str()), Bound::Excluded(end.as_str()));
        self.kinds.range::<str, _>(range).map(|(path, kind)| (*path, *kind))
    }

    fn count(&self, folder: &str, wanted: &[FileKind]) -> usize {
        self.files_in(folder).filter(|(_, kind)| wanted.contains(kind)).count()
    }

    /// A top-level folder itself, or else its subfolders with application code.
    fn listable(&self, top: &'f str) -> Vec<&'f str> {
        use FileKind::{Code, Data, Documentation, Script, Settings, Unknown};
        if split(top).1 == SCRIPTS_FOLDER {
            return Vec::new();
        }
        if self.deployed.contains(&top.to_lowercase()) {
            let mut subfolders = self.code_folders(top, MAX_DEPTH);
            subfolders.sort_by_cached_key(|folder| std::cmp::Reverse(self.count(folder, &[Code])));
            subfolders.truncate(MAX_SUBFOLDERS);
            return subfolders;
        }
        let name = split(top).1.to_lowercase();
        // A README does not make a folder of values harmless.
        let others = self.count(top, &[Data, Unknown]);
        let is_harmless = DOCUMENTATION_FOLDERS.contains(&name.as_str())
            || (name.starts_with('.') && is_settings_name(&name))
            || self.count(top, &[Code, Script]) > others
            || (others == 0 && self.count(top, &[Documentation, Settings]) > 0);
        if is_harmless { vec![top] } else { Vec::new() }
    }

    /// The subfolders of application code in a folder that also has manifests, such as `web/src`
    /// beside `web/k8s`.
    fn code_folders(&self, folder: &str, depth: usize) -> Vec<&'f str> {
        // A chart, a module or a kustomization can read whatever lies below it.
        let is_deployed_itself = self
            .files_in(folder)
            .any(|(path, kind)| kind == FileKind::Deployed && split(path).0 == folder);
        if depth == 0 || is_deployed_itself {
            return Vec::new();
        }
        let subfolders: BTreeSet<&str> = self
            .files_in(folder)
            .filter_map(|(path, _)| ancestors(path).skip(1).find(|above| split(above).0 == folder))
            .collect();
        let mut found = Vec::new();
        for subfolder in subfolders {
            if self.deployed.contains(&subfolder.to_lowercase()) {
                found.extend(self.code_folders(subfolder, depth - 1));
            } else if self.count(subfolder, &[FileKind::Code])
                > self.count(subfolder, &[FileKind::Data])
            {
                found.push(subfolder);
            }
        }
        found
    }

    fn file_pattern(&self, path: &str, kind: FileKind) -> Option<String> {
        let (folder, name) = split(path);
        match kind {
            FileKind::Documentation => Some(format!("*.{}", extension(name).to_lowercase())),
            FileKind::Settings if name == ".gitignore" => Some(name.to_owned()),
            _ if !self.is_top(folder) => None,
            FileKind::Settings | FileKind::Script => Some(format!("/{}", escape(path))),
            FileKind::Code => {
                let above = path.strip_suffix(name).unwrap_or_default();
                Some(format!("/{}*.{}", escape(above), extension(name)))
            }
            FileKind::Deployed | FileKind::Data | FileKind::Unknown => None,
        }
    }

    fn exceptions(&self, patterns: &BTreeSet<String>) -> BTreeSet<String> {
        let mut exceptions = BTreeSet::new();
        for (path, kind) in &self.kinds {
            let (folder, name) = split(path);
            if name == "Chart.yaml" {
                // Helm renders every file there, whatever its name.
                exceptions.insert("!**/templates/**".to_owned());
            }
            let by_extension = format!("*.{}", extension(name).to_lowercase());
            let is_matched = patterns.contains(&by_extension)
                || (self.is_top(folder)
                    && self
                        .file_pattern(path, FileKind::Code)
                        .is_some_and(|own| patterns.contains(&own)));
            if *kind == FileKind::Deployed && is_matched {
                exceptions.insert(format!("!/{}", escape(path)));
            }
        }
        exceptions
    }
}

fn folder_pattern(folder: &str) -> String {
    // No exception is possible inside a directory that matches as a whole.
    let contents = if folder.eq_ignore_ascii_case(OWNERS_FOLDER) { "*" } else { "" };
    format!("/{}/{contents}", escape(folder))
}

/// A path as a pattern that matches only itself.
pub(crate) fn escape(path: &str) -> String {
    let mut pattern = String::new();
    for letter in path.chars() {
        if "\\*?[]{} ".contains(letter) {
            pattern.push('\\');
        }
        pattern.push(letter);
    }
    pattern
}

/// The items of a TOML list, several in a line.
fn wrap(patterns: &BTreeSet<String>) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for pattern in patterns {
        let item = format!(" {},", json!(pattern));
        match lines.last_mut().filter(|line| line.len() + item.len() <= LINE_WIDTH) {
            Some(line) => line.push_str(&item),
            None => lines.push(format!(" {item}")),
        }
    }
    lines
}
