//! Says what a changed path needs, by the `countersign.toml` and `trust.json` before the change.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_core::trust::root::TrustRoot;
use serde::Deserialize;
use serde_json::{Map, Value};
use thiserror::Error;

use crate::patterns::Patterns;
use crate::records;

/// The file with a project's settings.
pub const SETTINGS_FILE: &str = "countersign.toml";
/// The file with a project's people and quorums.
pub const TRUST_FILE: &str = "trust.json";

/// The directories in which Git hosts look for pipelines.
const HOST_DIRECTORIES: [&str; 4] = [".github/", ".gitlab/", ".gitea/", ".forgejo/"];
/// GitLab's pipeline, and the copy of Countersign that pipelines may run.
const PIPELINE_FILES: [&str; 2] = [".gitlab-ci.yml", "ci/countersign"];
/// See [`is_ordinary_step`].
const MAX_VERSION_STEP: u64 = 1_000;

/// The part of `countersign.toml` that decides about signatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The project's name.
    pub name: Label,
    /// Tells it from other projects of that name.
    pub id: Option<Label>,
    /// Paths that need no signature, from the repository root.
    pub not_deployed: Patterns,
    /// The same, from the project's directory.
    pub exempt: Patterns,
    /// The directories of policies, from the project's directory.
    pub policy_directories: Vec<String>,
    /// The `paths` of each environment, from the repository root.
    pub environments: BTreeMap<Label, Option<Patterns>>,
}

/// Why a `countersign.toml` gives nothing to verify by.
#[derive(Debug, Error)]
pub enum SettingsError {
    /// It is no TOML, or a key has the wrong type.
    #[error("{0}")]
    Syntax(#[from] toml::de::Error),
    /// A later edition may demand more than this program knows.
    #[error("it has edition {0}, which this release of the verifier does not know")]
    Edition(u32),
    /// It lets changes pass unsigned.
    #[error("it does not turn `{0}` on, as `edition = 2` does")]
    TurnedOff(&'static str),
}

/// `countersign.toml` as it is written. Other keys concern the analysis, and are ignored.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct WrittenSettings {
    name: Label,
    id: Option<Label>,
    edition: Option<u32>,
    sign_sources: Option<bool>,
    approve_rule_changes: Option<bool>,
    #[serde(default)]
    not_deployed: Patterns,
    #[serde(default)]
    requests: WrittenRequests,
    #[serde(default)]
    policy: WrittenPolicy,
    #[serde(default)]
    environments: BTreeMap<Label, WrittenEnvironment>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WrittenRequests {
    exempt: Patterns,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WrittenPolicy {
    bundles: Vec<WrittenBundle>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum WrittenBundle {
    Directory(String),
    Table { path: String },
}

#[derive(Deserialize)]
struct WrittenEnvironment {
    paths: Option<Patterns>,
}

impl Settings {
    /// Reads the settings of a project that has all of its changes signed.
    ///
    /// # Errors
    /// [`SettingsError`].
    pub fn parse(text: &str) -> Result<Self, SettingsError> {
        let written: WrittenSettings = toml::from_str(text)?;
        let is_on_by_default = match written.edition {
            None | Some(1) => false,
            Some(2) => true,
            Some(later) => return Err(SettingsError::Edition(later)),
        };
        for (key, switch) in [
            ("sign-sources", written.sign_sources),
            ("approve-rule-changes", written.approve_rule_changes),
        ] {
            if !switch.unwrap_or(is_on_by_default) {
                return Err(SettingsError::TurnedOff(key));
            }
        }
        let bundles = written.policy.bundles.into_iter();
        let environments = written.environments.into_iter();
        Ok(Self {
            name: written.name,
            id: written.id,
            not_deployed: written.not_deployed,
            exempt: written.requests.exempt,
            policy_directories: bundles
                .map(|(WrittenBundle::Directory(path) | WrittenBundle::Table { path })| path)
                .collect(),
            environments: environments.map(|(name, table)| (name, table.paths)).collect(),
        })
    }
}

/// The rules that judge a change.
#[derive(Clone, Debug)]
pub struct Rules {
    /// The project's directory with a final `/`; empty for the root of the repository.
    pub prefix: String,
    /// From `countersign.toml`.
    pub settings: Settings,
    /// From `trust.json`.
    pub root: TrustRoot,
}

/// What a change of a path needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Need {
    /// It is listed as not deployed, or as exempt.
    Nothing,
    /// It is named like a record, and must hold nothing that could be deployed.
    HarmlessContent,
    /// It is one of the rules, and needs the highest quorums.
    HighestQuorums,
    /// The quorum of each of these environments.
    Quorums(BTreeSet<Label>),
    /// The quorum of any environment, because none has `paths`.
    AnyQuorum,
}

impl Rules {
    /// What a change of a path, from the repository root, needs.
    pub fn need(&self, path: &str) -> Need {
        let Settings { not_deployed, exempt, policy_directories, .. } = &self.settings;
        // The rules come first, so that no list can take them out of the gate.
        if is_rule(path, &self.prefix, policy_directories.iter().map(String::as_str)) {
            return Need::HighestQuorums;
        }
        if records::is_record(&self.prefix, path) {
            return Need::HarmlessContent;
        }
        let in_project = path.strip_prefix(&self.prefix);
        if not_deployed.matches(path, false)
            || in_project.is_some_and(|path| exempt.matches(path, false))
        {
            return Need::Nothing;
        }
        if self.settings.environments.values().all(Option::is_none) {
            return Need::AnyQuorum;
        }
        let mut owners = BTreeSet::new();
        for (environment, paths) in &self.settings.environments {
            if paths.as_ref().is_some_and(|paths| paths.matches(path, false)) {
                owners.insert(environment.clone());
            }
        }
        Need::Quorums(if owners.is_empty() { self.all_environments() } else { owners })
    }

    /// The environments that both files have. If there is none, all quorums count, so that no change
    /// passes for lack of one.
    pub fn all_environments(&self) -> BTreeSet<Label> {
        let with_quorum: BTreeSet<Label> = self.root.environments().cloned().collect();
        let mut configured = with_quorum.clone();
        configured.retain(|name| self.settings.environments.contains_key(name));
        if configured.is_empty() { with_quorum } else { configured }
    }
}

/// Whether a path, from the repository root, says who approves or what is checked.
pub fn is_rule<'d>(
    path: &str,
    prefix: &str,
    mut policy_directories: impl Iterator<Item = &'d str>,
) -> bool {
    if is_git_or_ci_config(path) && !is_host_paperwork(path) {
        return true;
    }
    // Some file systems ignore case.
    let Some(path) = path.strip_prefix(prefix).map(str::to_lowercase) else { return false };
    [SETTINGS_FILE, TRUST_FILE].contains(&path.as_str())
        || policy_directories.any(|directory| {
            directory == "."
                || format!("{path}/").starts_with(&format!("{}/", directory.to_lowercase()))
        })
}

/// Whether a path, from the repository root, configures a pipeline or how Git checks files out.
pub fn is_git_or_ci_config(path: &str) -> bool {
    PIPELINE_FILES.contains(&path)
        || HOST_DIRECTORIES.iter().any(|directory| path.starts_with(directory))
        || is_git_attributes(path)
}

/// Whether a path is a `.gitattributes`, which can change what a checkout has.
pub fn is_git_attributes(path: &str) -> bool {
    path.rsplit('/').next() == Some(".gitattributes")
}

/// Whether a path is in a Git host's directory, and only fills in forms and pages. Everything else
/// there may be a workflow, a script that one runs, or the settings of a bot with secrets.
pub fn is_host_paperwork(path: &str) -> bool {
    const TEMPLATE_DIRECTORIES: [&str; 6] = [
        "discussion_template",
        "instructions",
        "issue_template",
        "issue_templates",
        "merge_request_templates",
        "pull_request_template",
    ];
    const FORMS: [&str; 2] = ["funding", "issue_template"];
    let Some(inner) = HOST_DIRECTORIES.iter().find_map(|host| path.strip_prefix(host)) else {
        return false;
    };
    let inner = inner.to_lowercase();
    let Some((stem, extension)) = inner.rsplit_once('.') else { return false };
    let is_page = matches!(extension, "md" | "png" | "jpg" | "jpeg" | "gif" | "svg");
    // GitLab can include any YAML file as jobs, and its templates are Markdown.
    let is_form = matches!(extension, "yml" | "yaml") && !path.starts_with(".gitlab/");
    match stem.split_once('/') {
        Some((directory, _)) => TEMPLATE_DIRECTORIES.contains(&directory) && (is_page || is_form),
        None => is_page || (FORMS.contains(&stem) && is_form),
    }
}

/// The environments that must sign an edit of `trust.json`, if no other rule changes with it. An edit
/// of nothing but some of their quorums concerns only those. Anything else concerns all.
pub fn environments_concerned(root: &TrustRoot, texts: Option<[&str; 2]>) -> BTreeSet<Label> {
    let all: BTreeSet<Label> = root.environments().cloned().collect();
    let concerned = texts.and_then(|[before, after]| changed_quorums(before, after));
    concerned.filter(|some| !some.is_empty() && some.is_subset(&all)).unwrap_or(all)
}

/// Whether less than the whole quorum may take `trust.json` from one version to another. A lower
/// version would end everybody's open approvals, and the highest one all later changes.
pub fn is_ordinary_step(before: u64, after: u64) -> bool {
    (1..=MAX_VERSION_STEP).contains(&after.saturating_sub(before))
}

/// The environments whose quorum differs; `None` if more differs.
fn changed_quorums(before: &str, after: &str) -> Option<BTreeSet<Label>> {
    let before = SplitRoot::parse(before)?;
    let after = SplitRoot::parse(after)?;
    if before.rest != after.rest || !is_ordinary_step(before.version, after.version) {
        return None;
    }
    let entries = before.quorum.iter().chain(&after.quorum);
    entries
        .filter(|entry| !before.quorum.contains(entry) || !after.quorum.contains(entry))
        .map(|entry| entry.get("environment")?.as_str()?.parse().ok())
        .collect()
}

#[derive(Deserialize)]
struct SplitRoot {
    version: u64,
    quorum: Vec<Value>,
    #[serde(flatten)]
    rest: Map<String, Value>,
}

impl SplitRoot {
    fn parse(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }
}
