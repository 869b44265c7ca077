//! Keeps a project's rules and standing approvals up to date during a walk. Each is read when it
//! changes, so the cost of a commit does not grow with the history.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::instant::Instant;
use countersign_core::trust::root::{RootError, TrustRoot};
use thiserror::Error;

use crate::git::{Difference, GitError, Repository};
use crate::path_change::PathChange;
use crate::records::{self, RecordFiles, TERMS_FILE, crlf_to_lf};
use crate::rules::{Rules, SETTINGS_FILE, Settings, SettingsError, TRUST_FILE};
use crate::standing::SignedTerms;

/// Why a commit has no rules to verify by.
#[derive(Debug, Error)]
pub enum RulesError {
    /// The project is in another directory, or was set up later.
    #[error("there is no {0}")]
    Missing(String),
    /// The settings cannot be used.
    #[error("{SETTINGS_FILE} cannot be used")]
    Settings(#[from] SettingsError),
    /// The trust root is invalid.
    #[error("{TRUST_FILE} cannot be used")]
    Trust(#[from] RootError),
}

/// A project at the last commit that a walk has judged.
pub(super) struct Project {
    pub(super) rules: Rules,
    /// The files of those rules, and the `countersign.toml` of every other project, by their paths.
    rule_files: BTreeMap<String, Vec<u8>>,
    /// The files of the standing approvals, by the names of their directories.
    standing_files: BTreeMap<String, RecordFiles>,
    /// Those that can be read, with their authentic signatures.
    standing: BTreeMap<String, SignedTerms>,
}

impl Project {
    /// Reads the project among the files of the pinned commit.
    pub(super) fn open(
        repository: &mut Repository,
        files: &[Difference],
        prefix: &str,
    ) -> Result<Result<Self, RulesError>, GitError> {
        let mut rule_files = BTreeMap::new();
        update_rule_files(&mut rule_files, repository, files)?;
        let rules = match parse_rules(&rule_files, prefix) {
            Ok(rules) => rules,
            Err(error) => return Ok(Err(error)),
        };
        let mut project =
            Self { rules, rule_files, standing_files: BTreeMap::new(), standing: BTreeMap::new() };
        let names = project.update_standing_files(repository, files)?;
        project.open_standing(names);
        Ok(Ok(project))
    }

    /// Takes over the rules and standing approvals of a merge. Returns whether the rules are new.
    pub(super) fn follow(
        &mut self,
        repository: &mut Repository,
        differences: &[Difference],
    ) -> Result<Result<bool, RulesError>, GitError> {
        let mut touched = self.update_standing_files(repository, differences)?;
        let has_new_rules = update_rule_files(&mut self.rule_files, repository, differences)?;
        if has_new_rules {
            match parse_rules(&self.rule_files, &self.rules.prefix) {
                Ok(rules) => self.rules = rules,
                Err(error) => return Ok(Err(error)),
            }
            // A key or a signature may have been revoked.
            touched.extend(self.standing_files.keys().cloned());
        }
        self.open_standing(touched);
        Ok(Ok(has_new_rules))
    }

    /// The standing approvals with the signatures that are valid at a time.
    pub(super) fn standing_at(&self, time: Instant) -> Vec<SignedTerms> {
        self.standing.values().map(|terms| terms.at(time)).collect()
    }

    /// Whether a path is a harmless record of another project. If two projects had to sign each
    /// other's signatures, no pull request could pass both of their checks.
    pub(super) fn is_record_of_another(&self, change: &PathChange) -> bool {
        let Some(prefix) = records::project_of_record(&change.path) else { return false };
        prefix != self.rules.prefix
            && self.rule_files.contains_key(&format!("{prefix}{SETTINGS_FILE}"))
            && change.after.as_ref().is_none_or(|file| records::is_harmless(&change.path, file))
    }

    /// Returns the names of the directories that change.
    fn update_standing_files(
        &mut self,
        repository: &mut Repository,
        differences: &[Difference],
    ) -> Result<BTreeSet<String>, GitError> {
        let mut touched = BTreeSet::new();
        for Difference { path, after, .. } in differences {
            let in_project = record_path(path, &self.rules.prefix);
            let Some((name, file)) = in_project.and_then(records::split_standing_path) else {
                continue;
            };
            let version = after.as_ref().map(|entry| repository.read(entry)).transpose()?;
            let bytes = version.map(|version| crlf_to_lf(version.bytes));
            set_file(&mut self.standing_files, name, file, bytes);
            touched.insert(name.to_owned());
        }
        Ok(touched)
    }

    /// Terms that cannot be read or have no signature allow nothing. Anybody can add them, so they are
    /// no error, and their expanded patterns must not stay in memory.
    fn open_standing(&mut self, names: BTreeSet<String>) {
        let Rules { settings, root, .. } = &self.rules;
        for name in names {
            let opened = self.standing_files.get(&name).and_then(|files| {
                let approvals = records::approval_files(files);
                let terms = files.get(TERMS_FILE)?;
                SignedTerms::open(&name, terms, &approvals, &settings.name, root, None).ok()
            });
            let opened = opened.map(|terms| terms.in_project(settings.id.as_ref()));
            match opened.filter(|terms| !terms.signers().is_empty()) {
                Some(terms) => self.standing.insert(name, terms),
                None => self.standing.remove(&name),
            };
        }
    }
}

/// The path of one of a project's records, from the project's directory.
pub(super) fn record_path<'p>(path: &'p str, prefix: &str) -> Option<&'p str> {
    path.strip_prefix(prefix).filter(|_| records::is_record(prefix, path))
}

/// Puts a file into a directory, or takes it out. A directory without files is gone.
pub(super) fn set_file<T>(
    directories: &mut BTreeMap<String, BTreeMap<String, T>>,
    name: &str,
    file: &str,
    content: Option<T>,
) {
    let directory = directories.entry(name.to_owned()).or_default();
    match content {
        Some(content) => directory.insert(file.to_owned(), content),
        None => directory.remove(file),
    };
    if directory.is_empty() {
        directories.remove(name);
    }
}

/// Returns whether any of the files has changed.
fn update_rule_files(
    files: &mut BTreeMap<String, Vec<u8>>,
    repository: &mut Repository,
    differences: &[Difference],
) -> Result<bool, GitError> {
    let mut has_changed = false;
    for Difference { path, after, .. } in differences {
        if matches!(path.rsplit('/').next(), Some(SETTINGS_FILE | TRUST_FILE)) {
            has_changed = true;
            match after {
                Some(entry) => files.insert(path.clone(), repository.read(entry)?.bytes),
                None => files.remove(path),
            };
        }
    }
    Ok(has_changed)
}

fn parse_rules(files: &BTreeMap<String, Vec<u8>>, prefix: &str) -> Result<Rules, RulesError> {
    let read = |name: &str| {
        let path = format!("{prefix}{name}");
        files.get(&path).ok_or(RulesError::Missing(path))
    };
    Ok(Rules {
        prefix: prefix.to_owned(),
        settings: Settings::parse(&String::from_utf8_lossy(read(SETTINGS_FILE)?))?,
        root: TrustRoot::parse(read(TRUST_FILE)?)?,
    })
}
