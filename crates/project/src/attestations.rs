//! Reads the planner's statement and the approvals from a plan's folder, once and without verifying
//! them. Line endings are normalized to LF, as stored in the repository.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use thiserror::Error;

use crate::files::line_endings::crlf_to_lf;
use crate::files::{FileError, Folder};

/// Maximum size of a statement, in bytes.
const MAX_STATEMENT_SIZE: u64 = 1 << 20;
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

/// An unverified approval or rejection file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApprovalFile {
    /// Its name, for messages: `approvals/alice-….intoto.json`.
    pub name: String,
    /// Its bytes.
    pub bytes: Vec<u8>,
    /// The armored SSHSIG from the matching `.sig` file, if any.
    pub signature: Option<Vec<u8>>,
}

/// All attestations found for a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attestations {
    /// `planner.intoto.json`.
    pub planner: Option<Vec<u8>>,
    /// Approvals and rejections, sorted by name.
    pub approvals: Vec<ApprovalFile>,
}

impl Attestations {
    /// Reads the attestations in a plan's folder.
    ///
    /// # Errors
    /// [`AttestationsError`].
    pub fn read(plan: &Folder) -> Result<Self, AttestationsError> {
        let planner =
            plan.read_if_exists("planner.intoto.json", MAX_STATEMENT_SIZE)?.map(crlf_to_lf);
        let mut papers = Self { planner, approvals: Vec::new() };
        if plan.kind("approvals")?.is_some() {
            papers.add(&plan.folder("approvals")?, "approvals")?;
        }
        Ok(papers)
    }

    /// Takes the attestations from the files of a plan's folder, by their paths in it.
    pub fn from_files(files: &BTreeMap<String, Vec<u8>>) -> Self {
        let read = |name: &str| files.get(name).cloned().map(crlf_to_lf);
        let is_statement =
            |name: &&String| name.starts_with("approvals/") && name.ends_with(".json");
        let approval = |name: &String| ApprovalFile {
            name: name.clone(),
            bytes: read(name).unwrap_or_default(),
            signature: read(&format!("{name}.sig")).filter(|_| !name.ends_with(".intoto.json")),
        };
        let approvals = files.keys().filter(is_statement).map(approval).collect();
        Self { planner: read("planner.intoto.json"), approvals }
    }

    /// The files that [`Attestations::from_files`] takes.
    pub fn to_files(&self) -> BTreeMap<String, Vec<u8>> {
        let planner = self.planner.clone().map(|bytes| ("planner.intoto.json".to_owned(), bytes));
        let mut files: BTreeMap<_, _> = planner.into_iter().collect_map();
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
        self.approvals.sort_by(|a, b| a.name.cmp(&b.name));
        // The same file in two folders is one approval.
        self.approvals.dedup_by(|a, b| a.bytes == b.bytes && a.signature == b.signature);
        Ok(())
    }
}
