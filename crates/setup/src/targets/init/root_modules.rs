//! Tells the root modules of OpenTofu and Terraform from the modules that they call. Nothing is run,
//! and code that does not parse counts too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use countersign_manifest::kustomization::{is_within, resolve, split};
use countersign_render::discovery::repository::RepositoryFiles;
use regex::Regex;

const TERRAGRUNT_FILE: &str = "terragrunt.hcl";
const LOCK_FILE: &str = ".terraform.lock.hcl";
/// Folders of modules that are meant to be called, whether or not anything here calls them.
const LIBRARY_FOLDERS: [&str; 5] = ["_modules", "module", "modules", "template", "templates"];
/// Folders whose modules show or test something. `test` is often an environment.
const SAMPLE_FOLDERS: [&str; 6] = ["docs", "example", "examples", "fixtures", "testdata", "tests"];

static BACKEND: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"(?m)^[^#/\n]*\b(backend\s*"[\w-]+"|cloud)\s*\{|"backend"\s*:"#).ok()
});
static CONTENT: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"(?m)^\s*"?(resource|module|provider|data|output|import)\b"#).ok()
});
/// The end of a local `source`, also after a function of Terragrunt.
static SOURCE: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"\bsource"?\s*[=:]\s*"(\$\{[^}]*\}/*)?([^"$:]*)""#).ok());

/// A folder that is planned by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RootModule {
    /// Relative to the project; `.` for the project itself.
    pub path: String,
    /// Whether Terragrunt runs it.
    pub is_terragrunt_unit: bool,
}

/// Whether a file has the code of a module.
pub fn is_module_file(path: &str) -> bool {
    [".tf", ".tofu", ".tf.json", ".tofu.json"].iter().any(|end| path.ends_with(end))
}

/// The root modules in and below `scope`, a folder given from the repository root.
pub(crate) fn find(files: &RepositoryFiles, scope: &str) -> Vec<RootModule> {
    let is_unit_file = |path: &str| split(path).1 == TERRAGRUNT_FILE;
    let code: Vec<&str> =
        files.project_paths().filter(|path| is_module_file(path) || is_unit_file(path)).collect();
    files.read_ahead(code.iter().copied());
    let mut texts: BTreeMap<&str, String> = BTreeMap::new();
    let mut called = BTreeSet::new();
    for path in &code {
        let (folder, text) = (split(path).0, files.text(path).unwrap_or_default());
        called.extend(called_folders(folder, &text));
        if is_module_file(path) {
            texts.entry(folder).or_default().push_str(&(text + "\n"));
        }
    }

    let with_unit_file: BTreeSet<&str> =
        code.iter().filter(|path| is_unit_file(path)).map(|path| split(path).0).collect();
    // A `terragrunt.hcl` above other units is usually what they include.
    let is_unit = |folder: &str| {
        let is_above_others =
            with_unit_file.iter().any(|other| *other != folder && is_within(other, folder));
        with_unit_file.contains(folder) && (texts.contains_key(folder) || !is_above_others)
    };
    let is_root = |folder: &str| {
        let text = texts.get(folder).map_or("", String::as_str);
        let has_state = matches(&BACKEND, text);
        let has_lock_file = files.contains(&format!("{}{LOCK_FILE}", with_slash(folder)));
        if is_below_any(folder, scope, &LIBRARY_FOLDERS) || called.contains(folder) {
            // With Terragrunt, a called module has an empty backend for the unit to fill.
            return has_state && with_unit_file.is_empty() && !called.contains(folder);
        }
        has_state || has_lock_file || matches(&CONTENT, text)
    };

    let folders: BTreeSet<&str> = code.iter().map(|path| split(path).0).collect();
    let mut roots = Vec::new();
    for folder in folders {
        let is_wanted = is_within(folder, scope) && !is_below_any(folder, scope, &SAMPLE_FOLDERS);
        if is_wanted
            && (is_unit(folder) || (!with_unit_file.contains(folder) && is_root(folder)))
            && let Some(path) = files.in_project(folder)
        {
            roots.push(RootModule { path: path.to_owned(), is_terragrunt_unit: is_unit(folder) });
        }
    }
    roots
}

/// The other folders that the code in `folder` names as a source.
fn called_folders(folder: &str, text: &str) -> Vec<String> {
    let mut called = Vec::new();
    for source in SOURCE.iter().flat_map(|pattern| pattern.captures_iter(text)) {
        let path = source.get(2).map_or("", |path| path.as_str()).replace("//", "/");
        if path.starts_with('.') {
            called.extend(resolve(folder, &path));
        } else if source.get(1).is_some() {
            // The function usually gives the root of the repository.
            called.extend(resolve("", &path));
        }
    }
    called.retain(|other| other != folder);
    called
}

fn is_below_any(folder: &str, scope: &str, names: &[&str]) -> bool {
    folder.get(scope.len()..).unwrap_or_default().split('/').any(|part| names.contains(&part))
}

fn with_slash(folder: &str) -> String {
    if folder.is_empty() { String::new() } else { format!("{folder}/") }
}

fn matches(pattern: &Option<Regex>, text: &str) -> bool {
    pattern.as_ref().is_some_and(|pattern| pattern.is_match(text))
}
