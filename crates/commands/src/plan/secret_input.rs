//! Refuses input that would bring a secret into Git. A plan has its proposal and the files of a
//! folder target as they are, so secrets in them cannot be replaced with digests.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use countersign_change::proposal::Source;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::Effect;
use countersign_manifest::{Limits, read};
use countersign_project::custody::known::KnownSecrets;
use countersign_project::secrets::{Detector, Field, Genre, text};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use crate::Session;
use crate::session::{checkout, masker};

/// Checks input from ignored files for anything that looks like a secret, and other input from
/// outside the project, as `envsubst` writes it, for the secrets of the environment.
pub fn check_operations(
    operations: &Value,
    sources: &[Source],
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let (ignored, project) = (IgnoredPaths::list(session)?, session.project()?);
    let project = project.canonicalize().unwrap_or(project);
    let (mut from_ignored, mut from_outside) = (Vec::new(), Vec::new());
    for source in sources {
        match session.path(Path::new(&source.name)).canonicalize() {
            Ok(path) if ignored.contains(&path) => from_ignored.push(source),
            Ok(path) if path.starts_with(&project) => {}
            Ok(_) | Err(_) => from_outside.push(source),
        }
    }
    if from_ignored.is_empty() && from_outside.is_empty() {
        return Ok(());
    }
    let environment = masker::environment_secrets(session);
    let environment = KnownSecrets::declared(environment.iter().map(|one| one.as_slice()));
    let mut causes = BTreeSet::new();
    let not_secret = trusted.config.not_secret();
    Detector::new(&not_secret).for_each_secret(&Field::ROOT, operations, |field, secret| {
        let has = |source: &&&Source| {
            String::from_utf8_lossy(&source.bytes).contains(literal_part(secret))
        };
        let name = field.name();
        if let Some(Source { name: file, .. }) = from_ignored.iter().find(has) {
            causes.insert(format!("{name} looks like a secret, and Git ignores {file}"));
        } else if !environment.find(secret).is_empty() && from_outside.iter().any(|one| has(&one)) {
            causes.insert(format!("{name} has a secret of this environment"));
        }
    });
    refuse(causes)
}

/// Refuses a secret that a model has `typed` into these operations or texts of files, unless Git has it
/// already. The model is shown a placeholder for it, so nothing would tell that the plan has the value.
///
/// # Errors
/// [`WorkflowError`], with the names of the values.
pub fn check_typed(
    values: &Value,
    typed: &[u8],
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if !trusted.config.sign_sources {
        return Ok(());
    }
    let (typed, not_secret) = (String::from_utf8_lossy(typed), trusted.config.not_secret());
    let mut names_by_secret = BTreeMap::new();
    Detector::new(&not_secret).for_each_secret(&Field::ROOT, values, |field, secret| {
        if typed.contains(literal_part(secret)) {
            names_by_secret.insert(secret.to_owned(), field.name().to_owned());
        }
    });
    if names_by_secret.is_empty() {
        return Ok(());
    }
    let mut tracked = BTreeSet::new();
    if let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) {
        let mut paths = BTreeSet::new();
        for secret in names_by_secret.keys() {
            paths.extend(tree.repository().tracked_paths_with(literal_part(secret))?);
        }
        // A file that cannot be read vouches for nothing.
        for file in paths.iter().filter_map(|path| std::fs::read(tree.top().join(path)).ok()) {
            tracked.extend(secrets_in_file(&String::from_utf8_lossy(&file), &not_secret));
        }
    }
    // Only a whole secret counts. If a part did, the answer would give it away letter by letter.
    names_by_secret.retain(|secret, _| !tracked.contains(secret));
    let cause = |name| format!("a new value in {name} looks like a secret");
    refuse(names_by_secret.values().map(cause).collect())
}

/// The secrets of a file as they are written and, in YAML or JSON, as they are read.
fn secrets_in_file(source: &str, not_secret: &BTreeSet<String>) -> BTreeSet<String> {
    let ranges = text::find(source, Genre::Data, not_secret).into_iter();
    let mut secrets: BTreeSet<String> =
        ranges.filter_map(|range| source.get(range)).map(str::to_owned).collect();
    for document in read::documents(source, &Limits::default()).unwrap_or_default() {
        Detector::new(not_secret).for_each_secret(&Field::ROOT, &document.value, |_, secret| {
            secrets.insert(secret.to_owned());
        });
    }
    secrets
}

/// The longest part of a secret that its source has as it is. The rest may be escaped or indented.
fn literal_part(secret: &str) -> &str {
    secret.split(['\n', '\\', '"', '\'', ' ']).max_by_key(|part| part.len()).unwrap_or(secret)
}

/// Checks the ignored files of a folder target that a plan changes.
pub(super) fn check_files(
    effect: &Effect,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let Some(folder) = effect.target.folder() else { return Ok(()) };
    let (ignored, not_secret) = (IgnoredPaths::list(session)?, trusted.config.not_secret());
    let folder = session.project()?.join(folder);
    let folder = folder.canonicalize().unwrap_or(folder);
    let files = effect.files().iter().filter(|file| {
        ignored.contains(&folder.join(&file.path))
            && file.before.iter().any(|old| !text::find(old, Genre::Data, &not_secret).is_empty())
    });
    refuse(files.map(|file| format!("{} has a secret, and Git ignores it", file.path)).collect())
}

fn refuse(causes: BTreeSet<String>) -> Result<(), WorkflowError> {
    if causes.is_empty() {
        return Ok(());
    }
    Err(WorkflowError::new(Code::Error, "the plan would bring a secret into Git")
        .because_all(causes)
        .hint("move the value to a Secret, and refer to that")
        .hint("if it is no secret, commit the file or list the name in the target's `not-secret`"))
}

/// The files and folders that Git ignores.
struct IgnoredPaths(BTreeSet<PathBuf>);

impl IgnoredPaths {
    fn list(session: &mut Session<'_>) -> Result<Self, WorkflowError> {
        // Without a checkout, nothing is ignored.
        let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) else {
            return Ok(Self(BTreeSet::new()));
        };
        let paths = tree.repository().ignored_paths()?;
        Ok(Self(paths.iter().map(|path| tree.top().join(path)).collect()))
    }

    fn contains(&self, path: &Path) -> bool {
        path.ancestors().any(|above| self.0.contains(above))
    }
}
