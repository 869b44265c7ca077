//! Opens, reads and writes a plan's folder.

use std::path::{Path, PathBuf};

use countersign_gate::{OfflineChecks, Refusal, Submission, VerifyInputs};
use countersign_ledger::Ledger;
use countersign_plan::Plan;
use countersign_project::attestations::{Attestations, find_change, read_change};
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::files::{self, FileError, Folder, Mode};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::{CHANGE_FILE, PLAN_FILE};

use crate::Session;

/// An open plan folder.
#[derive(Debug)]
pub struct PlanFolder {
    /// The path as typed, for machine-readable output.
    pub raw_path: String,
    /// The path for display: sanitized and, if necessary, shell-quoted.
    pub display_path: String,
    /// The folder.
    pub(crate) folder: Folder,
    /// The bytes of plan.json, read once, with line endings normalized to LF.
    pub(crate) bytes: Vec<u8>,
}

/// Opens the plan that `typed` names: its folder, its plan.json, or its name under `plans/`.
pub fn open(
    typed: &Path,
    limit: usize,
    session: &Session<'_>,
) -> Result<PlanFolder, WorkflowError> {
    let named = typed.file_name().is_some_and(|name| name == PLAN_FILE || name == CHANGE_FILE);
    let folder = if named { typed.parent().unwrap_or(Path::new("")) } else { typed };
    let by_name = folder_by_name(folder, session);
    let folder = by_name.as_deref().unwrap_or(folder);
    let typed =
        if folder.as_os_str().is_empty() { ".".to_owned() } else { folder.display().to_string() };
    let path = match folder.as_os_str().is_empty() {
        true => session.directory.clone(),
        false => session.path(folder),
    };
    let hint =
        "name a plan or its folder, such as plans/scale-web; `countersign status` lists them";
    let folder =
        files::open_folder(&path).map_err(|error| WorkflowError::from(error).hint(hint))?;
    let limit = u64::try_from(limit).unwrap_or(u64::MAX);
    let bytes = read_document(&folder, limit).map_err(|error| {
        let hint = if error.is_absent() { hint } else { "" };
        WorkflowError::from(error).hint(hint)
    })?;
    Ok(PlanFolder {
        display_path: countersign_review::shell_quote(&typed),
        raw_path: typed,
        folder,
        bytes: crlf_to_lf(bytes),
    })
}

/// The `plan.json` of a folder, or else its `change.json`.
pub(crate) fn read_document(folder: &Folder, limit: u64) -> Result<Vec<u8>, FileError> {
    match folder.read(PLAN_FILE, limit) {
        Err(error) if error.is_absent() => folder.read_if_exists(CHANGE_FILE, limit)?.ok_or(error),
        read => read,
    }
}

/// The project's folder for `NAME` or `plans/NAME`, unless that leads to a plan from the working
/// directory, which may be a module's folder.
fn folder_by_name(typed: &Path, session: &Session<'_>) -> Option<PathBuf> {
    let has_plan =
        |folder: &Path| [PLAN_FILE, CHANGE_FILE].iter().any(|file| folder.join(file).exists());
    let name = typed.strip_prefix("plans").unwrap_or(typed);
    if name.file_name() != Some(name.as_os_str()) || has_plan(&session.path(typed)) {
        return None;
    }
    let folder = session.project().ok()?.join("plans").join(name);
    let shown = folder.strip_prefix(&session.directory).unwrap_or(&folder);
    has_plan(&folder).then(|| shown.to_owned())
}

impl PlanFolder {
    /// Parses the plan and verifies it by deriving it again.
    pub fn plan(&self) -> Result<Plan, WorkflowError> {
        let plan = Plan::open(self.bytes.clone())
            .map_err(|error| Refusal::Plan(Box::new(error)).to_error(&self.display_path))?;
        if plan.document().proposal.sources.is_empty() {
            return Ok(plan);
        }
        let change = find_change(&self.folder).map(|(_, change)| change);
        Ok(plan.with_diffs_of(change.or_else(|| read_change(&self.folder)).as_ref()))
    }

    /// The folder of this name in the same `plans/`.
    pub(crate) fn sibling(
        &self,
        name: &str,
        limit: usize,
        session: &Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let sibling = open(&self.folder.path().with_file_name(name), limit, session)?;
        let own = Path::new(&self.raw_path);
        let typed = match own.file_name() {
            Some(_) => own.with_file_name(name),
            None => own.join("..").join(name),
        };
        let raw_path = typed.display().to_string();
        Ok(Self { display_path: countersign_review::shell_quote(&raw_path), raw_path, ..sibling })
    }

    /// Reads the attestations in this folder and the approvals in `more`.
    pub(crate) fn attestations(
        &self,
        more: &[PathBuf],
        session: &Session<'_>,
    ) -> Result<Attestations, WorkflowError> {
        let mut papers =
            Attestations::read_with_change(&self.folder).map_err(WorkflowError::general)?;
        for typed in more {
            let folder = files::open_folder(&session.path(typed))?;
            papers.add(&folder, &typed.display().to_string()).map_err(WorkflowError::general)?;
        }
        Ok(papers)
    }

    /// Runs the gate's offline checks.
    ///
    /// # Errors
    /// The bytes are not a valid plan.
    #[allow(clippy::result_large_err, reason = "the result of the gate, passed on")]
    pub(crate) fn check_offline(
        &self,
        attestations: &Attestations,
        trusted: &Trusted,
        submission: &Submission,
        ledger: Option<&Ledger>,
        session: &mut Session<'_>,
    ) -> Result<OfflineChecks, Refusal> {
        session.progress("examining the plan");
        let worker = session.program.clone();
        countersign_gate::verify_offline(VerifyInputs {
            plan: &self.bytes,
            attestations,
            trusted,
            submission,
            ledger,
            worker: &worker,
            now: session.now(),
        })
    }

    /// Creates a file in a subfolder, creating the subfolder if needed.
    pub(crate) fn add_file(
        &self,
        sub: &str,
        name: &str,
        bytes: &[u8],
    ) -> Result<String, WorkflowError> {
        self.folder.ensure_folder(sub)?.create(name, bytes, Mode::Open)?;
        Ok(format!("{}/{sub}/{name}", self.raw_path))
    }
}
