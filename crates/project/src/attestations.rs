//! Reads the planner's statement and the approvals from a plan's folder, once and without verifying
//! them. Line endings are normalized to LF, as stored in the repository.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::trust::root::TrustRoot;
pub use countersign_verify::approval::ApprovalFile;
use countersign_verify::approval::{Subject, authenticate};
use countersign_verify::change::{Change, NAME_SUFFIX};
use countersign_verify::records::{self, CHANGE_FILE, PLAN_FILE, PLANS, RecordFiles};
use thiserror::Error;

use crate::files::line_endings::crlf_to_lf;
use crate::files::{self, FileError, Folder};

/// The planner's statement, in the directory of a plan.
pub const STATEMENT_FILE: &str = "planner.intoto.json";
/// Maximum size of a statement, in bytes.
const MAX_STATEMENT_SIZE: u64 = 1 << 20;
/// Maximum size of a `change.json`, in bytes.
const MAX_CHANGE_SIZE: u64 = 1 << 30;
/// Maximum number of files in a folder of approvals.
const MAX_APPROVALS: usize = 1_000;

/// Why the attestations cannot be read.
#[derive(Debug, Error)]
pub enum AttestationsError {
    /// A file cannot be read.
    #[error("the statements beside the plan cannot be read")]
    File(#[from] FileError),
    /// More files than any plan needs.
    #[error("{0} holds more than {MAX_APPROVALS} files; a plan needs only a few approvals")]
    TooMany(String),
}

/// The unverified files of a plan's folder.
#[derive(Clone, Debug)]
pub struct PlanFiles {
    /// `plan.json` or else `change.json`, with LF line endings.
    pub bytes: Vec<u8>,
    /// The planner's statement and the approvals.
    pub attestations: Attestations,
}

impl PlanFiles {
    /// Takes the files of a plan's directory. A directory without a document gives no bytes.
    pub fn from_files(mut own: RecordFiles) -> Self {
        let attestations = Attestations::from_files(&own);
        let document = own.remove(PLAN_FILE).or_else(|| own.remove(CHANGE_FILE));
        Self { bytes: crlf_to_lf(document.unwrap_or_default()), attestations }
    }

    /// Adds the deciding one among the directories of the changes that name the plan.
    #[must_use]
    pub fn with_change_among(mut self, changes: &[RecordFiles], root: &TrustRoot) -> Self {
        let changes = changes.iter().map(Attestations::from_files).collect();
        self.attestations.add_deciding_change(changes, Digest::of(&self.bytes), root);
        self
    }
}

/// All attestations found for a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attestations {
    /// `planner.intoto.json`.
    pub planner: Option<Vec<u8>>,
    /// Approvals and rejections, sorted by name. They include those of the change.
    pub approvals: Vec<ApprovalFile>,
    /// The `change.json` that names the plan, if there is one.
    pub change: Option<Arc<Change>>,
    /// The digest of the `change.json` in this very directory. Only a ledger keeps one beside a plan.
    pub own_change: Option<Digest>,
}

impl Attestations {
    fn new(planner: Option<Vec<u8>>, approvals: Vec<ApprovalFile>, change: Option<Change>) -> Self {
        let own_change = change.as_ref().map(Change::digest);
        Self { planner, approvals, change: change.map(Arc::new), own_change }
    }

    /// Reads the attestations in a plan's folder.
    ///
    /// # Errors
    /// [`AttestationsError`].
    pub fn read(plan: &Folder) -> Result<Self, AttestationsError> {
        Self::read_beside(plan, read_change(plan))
    }

    fn read_beside(plan: &Folder, change: Option<Change>) -> Result<Self, AttestationsError> {
        let planner = plan.read_if_exists(STATEMENT_FILE, MAX_STATEMENT_SIZE)?.map(crlf_to_lf);
        let mut papers = Self::new(planner, Vec::new(), change);
        if plan.kind("approvals")?.is_some() {
            papers.add(&plan.folder("approvals")?, "approvals")?;
        }
        Ok(papers)
    }

    /// Reads those too of the change that names the plan, which is in a folder beside it.
    ///
    /// # Errors
    /// [`AttestationsError`].
    pub fn read_with_change(
        plan: &Folder,
        digest: Digest,
        root: &TrustRoot,
    ) -> Result<Self, AttestationsError> {
        let mut changes = Vec::new();
        for (folder, change) in changes_naming(plan) {
            changes.push(Self::read_beside(&folder, Some(change))?);
        }
        let mut attestations = Self::read(plan)?;
        attestations.add_deciding_change(changes, digest, root);
        Ok(attestations)
    }

    /// Adds one of the changes that name a plan. Anybody can write another such change. So, as in the verifier,
    /// one with a rejection comes first, then one with an approval, and then the first by name.
    fn add_deciding_change(&mut self, mut changes: Vec<Self>, plan: Digest, root: &TrustRoot) {
        changes.sort_by_cached_key(|candidate| {
            let change = candidate.change.as_ref()?;
            let is_stale = change.content().plans.values().all(|entry| entry.digest != plan);
            let files = candidate.approvals.iter();
            let authentic = files.filter_map(|file| authenticate(file, change.digest(), root).ok());
            let weightiest = authentic.map(|(_, said)| said.decision).max();
            Some((is_stale, Reverse(weightiest), change.content().name.clone()))
        });
        if let Some(first) = changes.into_iter().next() {
            self.add_change(first);
        }
    }

    /// Adds what the folder of a plan's change has.
    pub fn add_change(&mut self, of_change: Self) {
        let Some(change) = of_change.change else { return };
        for file in of_change.approvals {
            let name = format!("../{}/{}", change.content().name, file.name);
            self.approvals.push(ApprovalFile { name, ..file });
        }
        self.sort_approvals();
        self.change = Some(change);
    }

    /// What the statements about a plan may name. A change counts only for the very plans that it lists.
    pub fn subject(&self, plan: Digest, environment: &Label) -> Subject {
        let change = self.change.as_ref().filter(|change| change.has_plan(plan, environment));
        Subject { digest: plan, change: change.map(|change| change.digest()) }
    }

    /// Takes the attestations from the files of a plan's folder, by their paths in it.
    pub fn from_files(files: &BTreeMap<String, Vec<u8>>) -> Self {
        let read = |name: &str| files.get(name).cloned().map(crlf_to_lf);
        let change = read(CHANGE_FILE).and_then(|bytes| Change::parse(&bytes).ok());
        Self::new(read(STATEMENT_FILE), records::approval_files(files), change)
    }

    /// The files that [`Attestations::from_files`] takes.
    pub fn to_files(&self) -> BTreeMap<String, Vec<u8>> {
        let planner = self.planner.clone().map(|bytes| (STATEMENT_FILE.to_owned(), bytes));
        let mut files: BTreeMap<_, _> = planner.into_iter().collect_map();
        files.extend(self.change.iter().map(|one| (CHANGE_FILE.to_owned(), one.bytes().to_vec())));
        for ApprovalFile { name, bytes, signature } in &self.approvals {
            let name = format!("approvals/{}", name.rsplit('/').next().unwrap_or(name));
            files.extend(signature.clone().map(|bytes| (format!("{name}.sig"), bytes)));
            files.insert(name, bytes.clone());
        }
        files
    }

    /// Adds the approvals from another folder.
    ///
    /// # Errors
    /// [`AttestationsError`].
    pub fn add(&mut self, folder: &Folder, shown: &str) -> Result<(), AttestationsError> {
        let entries = folder.entries()?;
        let files: Vec<_> =
            entries.iter().filter(|e| !e.folder && !e.name.starts_with('.')).collect();
        if files.len() > MAX_APPROVALS {
            return Err(AttestationsError::TooMany(shown.to_owned()));
        }
        for file in &files {
            let body = file.name.strip_suffix(".sig");
            if body.is_some_and(|body| files.iter().any(|other| other.name == body)) {
                continue;
            }
            let signature = match file.name.ends_with(".intoto.json") {
                true => None,
                false => folder
                    .read_if_exists(&format!("{}.sig", file.name), MAX_STATEMENT_SIZE)?
                    .map(crlf_to_lf),
            };
            self.approvals.push(ApprovalFile {
                name: format!("{shown}/{}", file.name),
                bytes: crlf_to_lf(folder.read(&file.name, MAX_STATEMENT_SIZE)?),
                signature,
            });
        }
        self.sort_approvals();
        Ok(())
    }

    fn sort_approvals(&mut self) {
        self.approvals.sort_by(|a, b| a.name.cmp(&b.name));
        // The same file in two folders is one approval.
        self.approvals.dedup_by(|a, b| a.bytes == b.bytes && a.signature == b.signature);
    }
}

/// The `change.json` of a folder. An invalid one approves nothing, and the check names it.
pub fn read_change(folder: &Folder) -> Option<Change> {
    Change::parse(&crlf_to_lf(folder.read(CHANGE_FILE, MAX_CHANGE_SIZE).ok()?)).ok()
}

/// The change in `plans/NAME/change.json`, if these bytes are a valid one of that name.
pub fn parse_change(name: &str, bytes: Vec<u8>) -> Option<Change> {
    Change::parse(&crlf_to_lf(bytes)).ok().filter(|change| change.content().name.as_str() == name)
}

/// The valid changes in `plans/`, each with its folder.
pub fn changes_in(plans: &Folder) -> impl Iterator<Item = (Folder, Change)> {
    let entries = plans.entries().unwrap_or_default().into_iter();
    entries.filter(|entry| entry.name.ends_with(NAME_SUFFIX)).filter_map(|entry| {
        let folder = plans.folder(&entry.name).ok()?;
        let change = parse_change(&entry.name, folder.read(CHANGE_FILE, MAX_CHANGE_SIZE).ok()?)?;
        Some((folder, change))
    })
}

/// The changes that have a plan of this folder's name, each with its folder.
pub fn changes_naming(plan: &Folder) -> Vec<(Folder, Change)> {
    let parent = plan.path().parent().filter(|path| path.ends_with(PLANS));
    let plans = parent.and_then(|path| files::open_folder(path).ok());
    let naming = plans.iter().flat_map(changes_in).filter(|(_, change)| {
        change.content().plans.keys().any(|name| plan.path().ends_with(name.as_str()))
    });
    naming.collect()
}
