//! Names, writes and compares plan folders.

use std::collections::BTreeSet;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::trust::envelope;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::kustomization::split;
use countersign_plan::Plan;
use countersign_project::attestations::{STATEMENT_FILE, changes_naming};
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::files::{self, Folder, Mode};
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use super::PlanningContext;
use crate::Session;
use crate::plan_files::receipts::was_applied;
use crate::session::{checkout, masking_key};

/// The file beside a plan with the edits that it was made from.
pub const EDITS_FILE: &str = "edits.patch";

/// Compares with the committed plan.
pub(crate) fn check_locked(root: &Folder, shown: &str, plan: &Plan) -> Result<(), WorkflowError> {
    let name = &plan.document().proposal.name;
    let committed =
        root.folder(&format!("plans/{name}")).and_then(|folder| folder.read("plan.json", u64::MAX));
    let committed = match committed {
        Ok(committed) => crlf_to_lf(committed),
        // An empty plan needs no committed file.
        Err(error) if error.is_absent() && plan.is_empty() => return Ok(()),
        Err(error) => {
            return Err(WorkflowError::from(error)
                .hint("plan without --locked first, and commit the directory"));
        }
    };
    if committed == plan.bytes() {
        return Ok(());
    }
    ensure_same_key(&committed, plan)?;
    let gives = match plan.is_empty() {
        true => "it gives no change".to_owned(),
        false => format!("it gives {}", plan.digest()),
    };
    Err(WorkflowError::new(Code::PlanStale, format!("{shown} is not what the proposal gives now"))
        .because(format!("{gives}, and {} is committed", Digest::of(&committed)))
        .hint("plan again without --locked, then ask for new approvals"))
}

/// With another masking key, a plan differs from the stored one even if nothing has changed.
fn ensure_same_key(stored: &[u8], plan: &Plan) -> Result<(), WorkflowError> {
    let here = &plan.document().effect.masking;
    if here.is_empty() {
        return Ok(());
    }
    let stored: Value = serde_json::from_slice(stored).unwrap_or_default();
    let planned = stored.pointer("/effect/masking").and_then(Value::as_str);
    masking_key::ensure_same(planned.unwrap_or_default(), here)
}

/// Writes the plan's folder. Returns a message that says what happened to existing approvals.
pub(crate) fn write(
    root: &Folder,
    shown: &str,
    plan: &Plan,
    envelope: &[u8],
) -> Result<String, WorkflowError> {
    let name = &plan.document().proposal.name;
    let folder = root.ensure_folder(&format!("plans/{name}"))?;
    if was_applied(&folder)? {
        return Err(WorkflowError::new(
            Code::Error,
            format!("{shown} has the receipt of an apply, so it stays as it is"),
        )
        .hint("choose another name with --name"));
    }
    // Fail before writing if the old approvals could not be removed afterwards.
    subfolder(&folder, "approvals")?;
    let before = folder.read_if_exists("plan.json", u64::MAX)?.map(crlf_to_lf);
    let same = before.as_deref() == Some(plan.bytes());
    if let Some(before) = before.as_deref().filter(|_| !same && has_decisions(root, plan)) {
        ensure_same_key(before, plan)
            .map_err(|error| error.hint("or make a separate plan with --name"))?;
    }
    // Write plan.json last, so that existing decisions stay valid until it is replaced.
    let files = [(STATEMENT_FILE, envelope), ("plan.json", plan.bytes())];
    let files = if same { files.get(..1).unwrap_or_default() } else { &files };
    folder.replace_all(files, Mode::Open)?;
    if !same && folder.kind(EDITS_FILE)?.is_some() {
        folder.remove(EDITS_FILE)?;
    }
    let now = (&[plan.digest()][..], same);
    let dropped = remove_stale_statements(&folder, "approvals", now)?;
    // These receipts are from applies that changed nothing. The ledger keeps them.
    remove_stale_statements(&folder, "receipts", now)?;
    Ok(match (before.is_some(), same, dropped) {
        (false, ..) => format!("Wrote {shown}/plan.json and its signature."),
        (true, true, _) => {
            format!("{shown}/plan.json is unchanged; its approvals still count.")
        }
        (true, false, 0) => format!("Wrote {shown}/plan.json again: the plan has changed."),
        (true, false, n) => format!(
            "Wrote {shown}/plan.json again: the plan has changed, and {n} old {} for it {} removed.",
            if n == 1 { "approval" } else { "approvals" },
            if n == 1 { "was" } else { "were" },
        ),
    })
}

/// Whether the plan's folder contains an approval or rejection.
pub(crate) fn has_decisions(root: &Folder, plan: &Plan) -> bool {
    is_decided(root, plan.document().proposal.name.as_str())
}

/// Removes statements about other plans from the subfolder `inner` and returns their number. Files
/// without a readable subject are removed too, unless the plan is the `same` as before.
pub(super) fn remove_stale_statements(
    folder: &Folder,
    inner: &str,
    (subjects, same): (&[Digest], bool),
) -> Result<usize, files::FileError> {
    let Some(folder) = subfolder(folder, inner)? else { return Ok(0) };
    let entries = folder.entries()?;
    let names: Vec<&str> = entries
        .iter()
        .filter(|entry| !entry.folder && entry.name != ".DS_Store")
        .map(|entry| entry.name.as_str())
        .collect();
    let mut removed = 0;
    for name in &names {
        // A detached signature is removed together with its statement.
        let signed = name.strip_suffix(".sig").filter(|signed| names.contains(signed));
        let of_other = || subject(&folder, name).map_or(!same, |about| !subjects.contains(&about));
        if signed.is_none() && of_other() {
            let signature = format!("{name}.sig");
            if names.contains(&signature.as_str()) {
                folder.remove(&signature)?;
            }
            folder.remove(name)?;
            removed += 1;
        }
    }
    Ok(removed)
}

/// The plan digest in a statement's subject. Does not verify the signature.
fn subject(folder: &Folder, name: &str) -> Option<Digest> {
    let bytes = folder.read(name, envelope::MAX_BYTES as u64).ok()?;
    let value: Value = serde_json::from_slice(&bytes).ok()?;
    let statement = match value.get("payload") {
        Some(payload) => {
            let payload = STANDARD.decode(payload.as_str()?).ok()?;
            serde_json::from_slice(&payload).ok()?
        }
        None => value,
    };
    statement.pointer("/subject/0/digest/sha256")?.as_str()?.parse().ok()
}

/// Names a plan after its stack. Adds a number to avoid overwriting an approved or applied plan.
pub(crate) fn name_for_stack(root: &Folder, stack: &str) -> Option<Label> {
    available_name(root, &stack.to_lowercase(), |name| is_decided(root, name.as_str()))
}

/// Returns `name`, with a number if a plan of that name was applied or `stays` reserves it.
/// Returns `None` if the result is not a valid label.
pub fn available_name(root: &Folder, name: &str, stays: impl Fn(&Label) -> bool) -> Option<Label> {
    let free = |name: &Label| match root.folder(&format!("plans/{name}")) {
        Ok(folder) => was_applied(&folder).is_ok_and(|is| !is) && !stays(name),
        Err(_) => !stays(name),
    };
    (1_u64..)
        .map(|number| if number == 1 { name.to_owned() } else { format!("{name}-{number}") })
        .map_while(|name| name.parse().ok())
        .find(free)
}

/// The error for a name that is no label.
pub(super) fn name_too_long(name: &str) -> WorkflowError {
    WorkflowError::new(Code::Error, format!("{name} is too long for the name of a plan"))
        .hint("choose a shorter one with --name")
}

/// Deletes a plan's folder, and returns whether it has. One with a receipt stays.
pub(super) fn delete_unless_applied(root: &Folder, name: &str) -> Result<bool, WorkflowError> {
    let plans = root.folder("plans")?;
    if was_applied(&plans.folder(name)?)? {
        return Ok(false);
    }
    plans.remove_folder(name)?;
    Ok(true)
}

fn is_decided(root: &Folder, name: &str) -> bool {
    let has_approvals = |folder: &Folder| has_entries(folder, "approvals").unwrap_or(true);
    root.folder(&format!("plans/{name}")).is_ok_and(|folder| {
        has_approvals(&folder)
            || changes_naming(&folder).iter().any(|(change, _)| has_approvals(change))
    })
}

/// Whether a model has chosen the name of a plan that somebody has approved or rejected.
pub(super) fn is_protected(context: &PlanningContext<'_>, name: &Label) -> bool {
    let PlanningContext { args, root, .. } = context;
    args.agent.is_some_and(|agent| agent.chose_name) && is_decided(root, name.as_str())
}

/// The names of all plans, or of those that somebody has approved or rejected.
pub fn names_in_use(root: &Folder, all: bool) -> BTreeSet<String> {
    let folders = root.folder("plans").and_then(|plans| plans.entries()).unwrap_or_default();
    folders
        .into_iter()
        .map(|entry| entry.name)
        .filter(|name| all || is_decided(root, name))
        .collect()
}

/// Numbers a model's name for a proposal, if a different proposal of that name was decided on.
pub(super) fn name_for_model(root: &Folder, proposal: &Proposal) -> Option<Label> {
    let is_other = |name: &Label| {
        let bytes = root
            .folder(&format!("plans/{name}"))
            .and_then(|folder| folder.read("plan.json", u64::MAX));
        let stored = bytes.ok().and_then(|bytes| {
            serde_json::from_value::<Proposal>(
                countersign_plan::read_unverified(&bytes).ok()?.get_mut("proposal")?.take(),
            )
            .ok()
        });
        stored.is_none_or(|stored| {
            Proposal {
                name: proposal.name.clone(),
                risk_rules: proposal.risk_rules.clone(),
                ..stored
            } != *proposal
        })
    };
    available_name(root, proposal.name.as_str(), |name| {
        is_decided(root, name.as_str()) && is_other(name)
    })
}

/// Writes edits to the files under a folder.
pub fn write_edits(folder: &Path, edits: &[FileChange]) -> Result<(), WorkflowError> {
    let write = |file: &FileChange| {
        let (root, (above, name)) = (files::open_folder(folder)?, split(&file.path));
        match &file.after {
            Some(text) => root.ensure_folder(above)?.replace(name, text.as_bytes(), Mode::Open),
            None => root.folder(above)?.remove(name),
        }
    };
    edits.iter().try_for_each(write).map_err(WorkflowError::from)
}

/// Writes edits beside their plan, as `git apply` takes them in the project's folder.
pub fn write_patch(root: &Folder, plan: &Plan, edits: &[FileChange]) -> Result<(), WorkflowError> {
    let diff = |FileChange { path, before, after }: &FileChange| {
        let name = |side: &str, text: &Option<String>| {
            text.as_ref().map_or_else(|| "/dev/null".to_owned(), |_| format!("{side}/{path}"))
        };
        let diff = similar::TextDiff::from_lines(
            before.as_deref().unwrap_or_default(),
            after.as_deref().unwrap_or_default(),
        );
        diff.unified_diff().header(&name("a", before), &name("b", after)).to_string()
    };
    let (text, name) = (edits.iter().map(diff).collect::<String>(), &plan.document().proposal.name);
    Ok(root.folder(&format!("plans/{name}"))?.replace(EDITS_FILE, text.as_bytes(), Mode::Open)?)
}

/// Whether the work tree lacks the edits that a plan was made from. Its pull request would fail the check.
pub fn has_waiting_edits(name: &str, session: &Session<'_>) -> bool {
    let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) else { return false };
    let patch = format!("{}plans/{name}/{EDITS_FILE}", tree.prefix());
    tree.top().join(&patch).is_file()
        && tree.repository().patch_applies(&patch, tree.prefix()).unwrap_or(true)
}

/// Whether the subfolder `inner` exists and has more than hidden files.
fn has_entries(folder: &Folder, inner: &str) -> Result<bool, files::FileError> {
    match subfolder(folder, inner)? {
        Some(inner) => {
            // The Finder of macOS leaves a `.DS_Store` in every folder that it shows.
            Ok(inner.entries()?.iter().any(|entry| !entry.name.starts_with('.')))
        }
        None => Ok(false),
    }
}

fn subfolder(folder: &Folder, name: &str) -> Result<Option<Folder>, files::FileError> {
    match folder.kind(name)? {
        Some(_) => folder.folder(name).map(Some),
        None => Ok(None),
    }
}
