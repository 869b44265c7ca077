//! Finds the targets of one folder: one for each workspace, backend file or variable file.

use std::collections::BTreeMap;
use std::path::Path;

use countersign_opentofu::preview::{ModuleSurvey, StateSummary};
use countersign_project::config::{OpentofuTarget, TargetPath};
use countersign_project::workflow_error::WorkflowError;

use super::has_code;

/// Words in paths that do not tell environments apart.
const GENERIC_WORDS: [&str; 26] = [
    "azurerm",
    "backend",
    "backends",
    "common",
    "conf",
    "config",
    "configs",
    "default",
    "defaults",
    "env",
    "environments",
    "envs",
    "gcs",
    "hcl",
    "http",
    "json",
    "s3",
    "secret",
    "secrets",
    "terraform",
    "tfbackend",
    "tfvars",
    "values",
    "variables",
    "vars",
    "workspaces",
];
/// Words in paths of files that are not meant to be deployed.
const EXAMPLE_WORDS: [&str; 6] = ["example", "examples", "fixtures", "sample", "template", "tests"];

type Inspect<'i> = &'i dyn Fn(&OpentofuTarget) -> Result<StateSummary, WorkflowError>;

/// A target whose backend has answered.
struct Inspected {
    variant: String,
    target: OpentofuTarget,
    state: StateSummary,
}

impl From<Inspected> for super::Module {
    fn from(Inspected { variant, target, state }: Inspected) -> Self {
        Self { variant, target, state: Some(state) }
    }
}

#[derive(Clone, Default)]
struct Files {
    variables: Vec<TargetPath>,
    backend: Vec<TargetPath>,
}

/// Returns the targets, and the files that none of them uses. `saved` has the backend settings of
/// the last `tofu init` in the folder.
pub(super) fn find(
    folder: &Path,
    base: &OpentofuTarget,
    saved: &BTreeMap<String, String>,
    inspect: Inspect<'_>,
) -> Result<(Vec<super::Module>, Vec<TargetPath>), WorkflowError> {
    let module = |variant: &str, target: OpentofuTarget| {
        inspect(&target).map(|state| Inspected { variant: variant.to_owned(), target, state })
    };
    if base.uses_terragrunt() {
        return Ok((vec![module("", base.clone())?.into()], Vec::new()));
    }
    let mut named = list_files(folder, &base.path);
    let common = named.remove("").unwrap_or_default();
    let with = |own: &Files| OpentofuTarget {
        variable_files: [common.variables.as_slice(), &own.variables].concat(),
        backend_files: [common.backend.as_slice(), &own.backend].concat(),
        ..base.clone()
    };
    let in_workspace = |name: &str, target: &OpentofuTarget| {
        module(name, OpentofuTarget { workspace: name.to_owned(), ..target.clone() })
    };
    let with_saved =
        |name: &str, target| module(name, OpentofuTarget { backend: saved.clone(), ..target });
    let mut found = Vec::new();
    for (name, own) in &named {
        found.push(match module(name, with(own)) {
            Err(_) if !saved.is_empty() && own.backend.is_empty() => with_saved(name, with(own))?,
            one => one?,
        });
    }
    if found.is_empty() {
        let is_saved = |one: &Inspected| {
            saved.iter().all(|(key, value)| one.state.settings.get(key) == Some(value))
        };
        found.push(match module(&base.workspace, with(&Files::default())) {
            Ok(one) if is_saved(&one) || !one.state.lineage.is_empty() => one,
            Err(error) if saved.is_empty() => return Err(error),
            Ok(_) | Err(_) => with_saved(&base.workspace, with(&Files::default()))?,
        });
    }

    let mut by_backend: BTreeMap<_, Vec<Inspected>> = BTreeMap::new();
    for one in found {
        by_backend.entry(one.state.settings.clone()).or_default().push(one);
    }
    let all_settings: Vec<_> = by_backend.keys().cloned().collect();
    let mut modules = Vec::new();
    for (settings, mut group) in by_backend {
        // If variables choose the state, the configuration must show that the states differ.
        let is_own = |(key, value): &(String, String)| {
            all_settings.iter().any(|other| other.get(key) != Some(value))
        };
        for one in group.iter_mut().filter(|one| one.target.backend_files == common.backend) {
            one.target.backend.extend(settings.clone().into_iter().filter(is_own));
        }
        let Some(Inspected { state, target, .. }) = group.first() else { continue };
        let has_workspaces = state.workspaces.iter().any(|name| name != "default");
        if group.len() == 1 && !has_workspaces {
            modules.extend(group);
            continue;
        }
        // Several variable files need a workspace each. Only a local backend creates them unasked.
        let is_new = !has_workspaces && state.lineage.is_empty() && state.backend == "local";
        let names = match is_new {
            true => group.iter().map(|one| one.variant.clone()).collect(),
            false if has_workspaces => state.workspaces.clone(),
            false => vec![base.workspace.clone()],
        };
        let plain = OpentofuTarget { variable_files: common.variables.clone(), ..target.clone() };
        for name in &names {
            let own = group.iter().find(|one| words(&one.variant) == words(name));
            let one = in_workspace(name, own.map_or(&plain, |own| &own.target))?;
            if name != "default" || names.len() == 1 || !one.state.lineage.is_empty() {
                modules.push(one);
            }
        }
    }
    if let [only] = modules.as_mut_slice() {
        only.variant.clear();
    }
    let files = named.into_values().flat_map(|files| [files.variables, files.backend]).flatten();
    let is_unused = |path: &TargetPath| {
        modules.iter().all(|one| one.target.named_files().all(|used| used != path))
    };
    let unused = files.filter(is_unused).collect();
    Ok((modules.into_iter().map(Into::into).collect(), unused))
}

/// Like [`find`], from the files alone. Sets of variables become targets only where each clearly has
/// a state of its own.
pub(super) fn guess(
    folder: &Path,
    base: &OpentofuTarget,
    saved: &BTreeMap<String, String>,
    code: &ModuleSurvey,
) -> (Vec<super::Module>, Vec<TargetPath>) {
    let mut named =
        if base.uses_terragrunt() { BTreeMap::new() } else { list_files(folder, &base.path) };
    let common = named.remove("").unwrap_or_default();
    let module = |variant: &str, own: &Files, workspace: &str| {
        let target = OpentofuTarget {
            variable_files: [common.variables.as_slice(), &own.variables].concat(),
            backend_files: [common.backend.as_slice(), &own.backend].concat(),
            backend: if own.backend.is_empty() { saved.clone() } else { BTreeMap::new() },
            workspace: workspace.to_owned(),
            ..base.clone()
        };
        super::Module { variant: variant.to_owned(), target, state: None }
    };
    let is_new = code.backends.is_empty() && !folder.join("terraform.tfstate").exists();
    let has_workspaces = code.uses_workspaces || (is_new && named.len() > 1);

    let (mut modules, mut unused) = (Vec::new(), Vec::new());
    for (name, own) in &named {
        if !own.backend.is_empty() || (named.len() == 1 && !has_workspaces) {
            modules.push(module(name, own, &base.workspace));
        } else if has_workspaces {
            modules.push(module(name, own, name));
        } else {
            unused.extend(own.variables.iter().cloned());
        }
    }
    if modules.is_empty() {
        modules.push(module("", &Files::default(), &base.workspace));
    }
    (modules, unused)
}

fn words(text: &str) -> Vec<&str> {
    text.split(['/', '.', '-', '_']).filter(|word| !word.is_empty()).collect()
}

/// The variable and backend files in and below a module's folder, by the name of their environment.
/// Those without a name apply to all.
fn list_files(folder: &Path, module: &TargetPath) -> BTreeMap<String, Files> {
    let mut walk = ignore::WalkBuilder::new(folder);
    walk.standard_filters(false).hidden(true).max_depth(Some(3)).sort_by_file_name(Ord::cmp);
    walk.filter_entry(|entry| !has_code(entry.path()));
    let mut found: BTreeMap<String, Files> = BTreeMap::new();
    for entry in walk.build().flatten().filter(|entry| entry.path().is_file()) {
        let Some(path) = entry.path().strip_prefix(folder).ok().and_then(Path::to_str) else {
            continue;
        };
        let plain = path.trim_end_matches(".json");
        let is_automatic =
            entry.depth() == 1 && (plain == "terraform.tfvars" || plain.ends_with(".auto.tfvars"));
        let is_backend = path.ends_with(".tfbackend")
            || (path.contains("backend")
                && [".hcl", ".conf", ".config", ".tfvars"].iter().any(|end| path.ends_with(end)));
        let mut name = words(path);
        if is_automatic
            || !(is_backend || plain.ends_with(".tfvars"))
            || name.iter().any(|word| EXAMPLE_WORDS.contains(word))
        {
            continue;
        }
        name.retain(|word| !GENERIC_WORDS.contains(word));
        name.dedup();
        let files = found.entry(name.join("-")).or_default();
        let whole = if module.is_project() { path.to_owned() } else { format!("{module}/{path}") };
        let list = if is_backend { &mut files.backend } else { &mut files.variables };
        list.extend(TargetPath::try_from(whole));
    }
    found
}
