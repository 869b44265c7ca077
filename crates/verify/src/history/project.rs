//! Keeps a project's rules, standing approvals and documents up to date during a walk. Each is read
//! when it changes, so the cost of a commit does not grow with the history.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::instant::Instant;
use countersign_core::trust::root::{RootError, TrustRoot};
use thiserror::Error;

use crate::change::Change;
use crate::document::Document;
use crate::git::{Difference, Entry, GitError, Repository};
use crate::path_change::PathChange;
use crate::proof::Signature;
use crate::records::{self, CHANGE_FILE, PLAN_FILE, RecordFiles, TERMS_FILE, crlf_to_lf};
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

/// The entries of one directory, by their paths in it.
type Listing = BTreeMap<String, Entry>;

/// A project at the commit that a walk has reached.
pub(super) struct Project {
    /// The rules after the last merge that is judged.
    pub(super) rules: Rules,
    /// The files of those rules, and the `countersign.toml` of every other project, by their paths.
    rule_files: BTreeMap<String, Vec<u8>>,
    /// The standing approvals at that merge, by name.
    standing: BTreeMap<String, RecordFiles>,
    /// The directories in `plans/` at the newest commit, by name.
    listings: BTreeMap<String, Listing>,
    /// The documents that came since the pinned commit and have signed nothing yet, by name.
    unused: BTreeMap<String, Unused>,
}

/// The files of a document, and what they say under the current rules.
struct Unused {
    files: RecordFiles,
    /// `None` if it is a plan, or invalid.
    change: Option<Change>,
    /// `None` if it is invalid.
    document: Option<Document>,
}

impl Project {
    /// Reads the project in the tree of the pinned commit.
    pub(super) fn open(
        repository: &mut Repository,
        tree: &str,
        prefix: &str,
    ) -> Result<Result<Self, RulesError>, GitError> {
        let files = repository.all_files(tree)?;
        let mut rule_files = BTreeMap::new();
        update_rule_files(&mut rule_files, repository, &files)?;
        let rules = match parse_rules(&rule_files, prefix) {
            Ok(rules) => rules,
            Err(error) => return Ok(Err(error)),
        };
        let mut project = Self {
            rules,
            rule_files,
            standing: BTreeMap::new(),
            listings: BTreeMap::new(),
            unused: BTreeMap::new(),
        };
        project.update_standing(repository, &files)?;
        project.update_listings(&files);
        Ok(Ok(project))
    }

    /// Takes over the rules and standing approvals of a merge that has been judged.
    pub(super) fn follow_rules(
        &mut self,
        repository: &mut Repository,
        differences: &[Difference],
    ) -> Result<Result<(), RulesError>, GitError> {
        self.update_standing(repository, differences)?;
        if !update_rule_files(&mut self.rule_files, repository, differences)? {
            return Ok(Ok(()));
        }
        match parse_rules(&self.rule_files, &self.rules.prefix) {
            Ok(rules) => self.rules = rules,
            Err(error) => return Ok(Err(error)),
        }
        // A key or an approval may have been revoked.
        self.open_documents(&self.unused.keys().cloned().collect());
        Ok(Ok(()))
    }

    /// Reads the documents that a commit adds or signs. Returns whether one of them has both diffs and
    /// approvals, so that the commit may be the last of a pull request.
    pub(super) fn follow_documents(
        &mut self,
        repository: &mut Repository,
        differences: &[Difference],
    ) -> Result<bool, GitError> {
        let mut touched = self.update_listings(differences);
        for name in &touched {
            self.unused.remove(name);
            let Some(listing) = self.listings.get(name) else { continue };
            let mut files = RecordFiles::new();
            for (path, entry) in listing {
                files.insert(path.clone(), crlf_to_lf(repository.read(entry)?.bytes));
            }
            let change = files.get(CHANGE_FILE).and_then(|bytes| Change::parse(bytes).ok());
            self.unused.insert(name.clone(), Unused { files, change, document: None });
        }
        // What happens to a change also concerns the plans that it lists.
        let changes = touched.iter().filter_map(|name| self.unused.get(name)?.change.as_ref());
        let listed = changes.flat_map(|change| change.content().plans.keys());
        touched.extend(Vec::from_iter(listed.map(ToString::to_string)));
        self.open_documents(&touched);
        let mut documents = touched.iter().filter_map(|name| self.unused.get(name)?.document.as_ref());
        Ok(documents.any(|one| !one.edits.is_empty() && one.approval_ids().next().is_some()))
    }

    /// Drops the documents that have signed a merge.
    pub(super) fn forget_documents(&mut self, signatures: &[Signature]) {
        for signature in signatures.iter().filter(|signature| !signature.is_standing) {
            let change = self.unused.remove(&signature.name).and_then(|used| used.change);
            for plan in change.iter().flat_map(|change| change.content().plans.keys()) {
                self.unused.remove(plan.as_str());
            }
        }
    }

    /// The unused documents that have a diff of a changed path.
    pub(super) fn documents_about(&self, changes: &[PathChange]) -> Vec<&Document> {
        let paths: BTreeSet<&String> = changes.iter().map(|change| &change.path).collect();
        let documents = self.unused.values().filter_map(|unused| unused.document.as_ref());
        documents.filter(|one| one.edits.iter().any(|edit| paths.contains(&edit.path))).collect()
    }

    /// The standing approvals with the signatures that are valid at a time. Invalid ones allow nothing.
    pub(super) fn standing_at(&self, time: Instant) -> Vec<SignedTerms> {
        let Rules { settings, root, .. } = &self.rules;
        let opened = self.standing.iter().filter_map(|(name, files)| {
            let approvals = records::approval_files(files);
            let terms = files.get(TERMS_FILE)?;
            SignedTerms::open(name, terms, &approvals, &settings.name, root, Some(time)).ok()
        });
        opened.collect()
    }

    /// Whether a path is a harmless record of another project. If two projects had to sign each
    /// other's signatures, no pull request could pass both of their checks.
    pub(super) fn is_record_of_another(&self, change: &PathChange) -> bool {
        let Some(prefix) = records::project_of_record(&change.path) else { return false };
        prefix != self.rules.prefix
            && self.rule_files.contains_key(&format!("{prefix}{SETTINGS_FILE}"))
            && change.after.as_ref().is_none_or(|file| records::is_harmless(&change.path, file))
    }

    /// Returns the names of the directories in `plans/` that change.
    fn update_listings(&mut self, differences: &[Difference]) -> BTreeSet<String> {
        let mut touched = BTreeSet::new();
        for Difference { path, after, .. } in differences {
            let Some((name, file)) = self.record_path(path).and_then(records::split_plan_path) else {
                continue;
            };
            // A receipt comes after the merge, and must not make its document count as new.
            if file.starts_with("receipts/") {
                continue;
            }
            set_file(&mut self.listings, name, file, after.clone());
            touched.insert(name.to_owned());
        }
        touched
    }

    fn update_standing(
        &mut self,
        repository: &mut Repository,
        differences: &[Difference],
    ) -> Result<(), GitError> {
        for Difference { path, after, .. } in differences {
            if let Some((name, file)) = self.record_path(path).and_then(records::split_standing_path) {
                let version = after.as_ref().map(|entry| repository.read(entry)).transpose()?;
                let bytes = version.map(|version| crlf_to_lf(version.bytes));
                set_file(&mut self.standing, name, file, bytes);
            }
        }
        Ok(())
    }

    /// The path of one of this project's records, from the project's directory.
    fn record_path<'p>(&self, path: &'p str) -> Option<&'p str> {
        let prefix = &self.rules.prefix;
        path.strip_prefix(prefix).filter(|_| records::is_record(prefix, path))
    }

    fn open_documents(&mut self, names: &BTreeSet<String>) {
        for name in names {
            let document = self.open_document(name);
            if let Some(unused) = self.unused.get_mut(name) {
                unused.document = document;
            }
        }
    }

    fn open_document(&self, name: &str) -> Option<Document> {
        let Unused { files, change, .. } = self.unused.get(name)?;
        let mut approvals = records::approval_files(files);
        if let Some(change) = change.as_ref().filter(|_| !files.contains_key(PLAN_FILE)) {
            return Document::of_change(change, &approvals, &self.rules).ok();
        }
        let plan_name = name.parse().ok();
        let listing = self.unused.values().find(|other| {
            let plans = other.change.as_ref().map(|change| &change.content().plans);
            plans.zip(plan_name.as_ref()).is_some_and(|(plans, name)| plans.contains_key(name))
        });
        approvals.extend(listing.iter().flat_map(|other| records::approval_files(&other.files)));
        let change = listing.and_then(|other| other.change.as_ref());
        Document::of_plan(name, files.get(PLAN_FILE)?, change, &approvals, &self.rules).ok()
    }
}

/// Puts a file into a directory, or takes it out. A directory without files is gone.
fn set_file<T>(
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
