//! Opens, reads and writes a plan's folder.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::trust::root::TrustRoot;
use countersign_gate::{OfflineChecks, Refusal, Submission, VerifyInputs};
use countersign_ledger::Ledger;
use countersign_plan::Plan;
use countersign_project::attestations::{Attestations, changes_naming, read_change};
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::files::{self, FileError, Folder, Mode};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::change::{Change, NAME_SUFFIX};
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
    let folder = without_document(typed);
    let by_name = folder_by_name(folder, session);
    let folder = by_name.as_deref().unwrap_or(folder);
    let typed =
        if folder.as_os_str().is_empty() { ".".to_owned() } else { folder.display().to_string() };
    let path = match folder.as_os_str().is_empty() {
        true => session.directory.clone(),
        false => session.path(folder),
    };
    let hint =
        "name a plan or its directory, such as plans/scale-web; `countersign status` lists them";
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

/// The plans that paths name, each once. A change stands for all of its plans, and for itself if it
/// signs other paths.
pub(crate) fn with_plans_of_changes(
    typed: &[PathBuf],
    limit: usize,
    session: &Session<'_>,
) -> Result<Vec<PathBuf>, WorkflowError> {
    let mut plans = Vec::new();
    for path in typed {
        let folder = may_name_change(path).then(|| open(path, limit, session)).transpose()?;
        let change = folder.as_ref().and_then(|folder| Change::parse(&folder.bytes).ok());
        let Some((folder, change)) = folder.zip(change) else {
            plans.push(path.clone());
            continue;
        };
        for name in change.content().plans.keys() {
            plans.push(folder.sibling(name.as_str(), limit, session)?.raw_path.into());
        }
        plans.extend(change.has_other_paths().then(|| path.clone()));
    }
    let mut seen = BTreeSet::new();
    plans.retain(|path| seen.insert(path.clone()));
    Ok(plans)
}

/// Whether a path is named like a change's folder or file. The name of a plan can end the same way.
pub(crate) fn may_name_change(typed: &Path) -> bool {
    let name = typed.file_name().unwrap_or_default().to_string_lossy();
    name == CHANGE_FILE || name.ends_with(NAME_SUFFIX)
}

/// The `plan.json` of a folder, or else its `change.json`.
pub(crate) fn read_document(folder: &Folder, limit: u64) -> Result<Vec<u8>, FileError> {
    match folder.read(PLAN_FILE, limit) {
        Err(error) if error.is_absent() => folder.read_if_exists(CHANGE_FILE, limit)?.ok_or(error),
        read => read,
    }
}

/// The folder of a path that may end in `plan.json` or `change.json`.
fn without_document(typed: &Path) -> &Path {
    let is_document =
        typed.file_name().is_some_and(|name| name == PLAN_FILE || name == CHANGE_FILE);
    if is_document { typed.parent().unwrap_or(Path::new("")) } else { typed }
}

/// The name in a path such as `plans/NAME` or `NAME`, if [`open`] finds no such folder.
pub(super) fn name_if_missing(typed: &Path, session: &Session<'_>) -> Option<String> {
    let folder = without_document(typed);
    let (name, path) = (folder.file_name()?, session.path(folder));
    let is_in_plans = folder.as_os_str() == name || path.parent()?.ends_with("plans");
    let is_missing = !path.exists() && folder_by_name(folder, session).is_none();
    (is_in_plans && is_missing).then(|| name.to_string_lossy().into_owned())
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

/// Adds the approvals in the directories `more`, and in those that count for the whole session.
pub(crate) fn add_approvals(
    attestations: &mut Attestations,
    more: &[PathBuf],
    session: &Session<'_>,
) -> Result<(), WorkflowError> {
    for typed in more.iter().chain(&session.approval_directories) {
        let folder = files::open_folder(&session.path(typed))?;
        attestations.add(&folder, &typed.display().to_string()).map_err(WorkflowError::general)?;
    }
    Ok(())
}

impl PlanFolder {
    /// Parses the plan and verifies it by deriving it again.
    pub fn plan(&self) -> Result<Plan, WorkflowError> {
        let plan = Plan::open(self.bytes.clone())
            .map_err(|error| Refusal::Plan(Box::new(error)).to_error(&self.display_path))?;
        if plan.document().proposal.sources.is_empty() {
            return Ok(plan);
        }
        // A plan names its diffs by their digests, so any change can supply them.
        let beside = changes_naming(&self.folder).into_iter().map(|(_, change)| change);
        let changes = beside.chain(read_change(&self.folder));
        Ok(changes.fold(plan, |plan, change| plan.with_diffs_of(Some(&change))))
    }

    /// Fails for a change that has nothing of its own to verify or to apply.
    pub(crate) fn ensure_is_plan(&self) -> Result<(), WorkflowError> {
        let change =
            Change::is_meant(&self.bytes).then(|| Change::parse(&self.bytes).ok()).flatten();
        let Some(change) = change.filter(|change| !change.has_other_paths()) else { return Ok(()) };
        let plans =
            Vec::from_iter(change.content().plans.keys().map(|name| format!("plans/{name}")));
        let message = format!("{} only lists the plans of a pull request", self.display_path);
        Err(WorkflowError::new(Code::Usage, message)
            .hint(format!("name one of them: {}", plans.join(", "))))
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
        root: &TrustRoot,
        session: &Session<'_>,
    ) -> Result<Attestations, WorkflowError> {
        let mut papers =
            Attestations::read_with_change(&self.folder, Digest::of(&self.bytes), root)
                .map_err(WorkflowError::general)?;
        add_approvals(&mut papers, more, session)?;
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
