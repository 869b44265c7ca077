//! Writes the signature of a decision beside the plan or the change that it is about.

use std::path::Path;

use countersign_core::document::statement::{Decision, Statement};
use countersign_core::trust::sshsig;
use countersign_plan::in_change::digest_of_other_paths;
use countersign_project::files;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;
use countersign_verify::change::Change;

use super::signature::{file_name, signature_files};
use super::{PlanUnderReview, SignedDecision, Unsigned};
use crate::plan_files::folder::PlanFolder;
use crate::session::keys::Person;
use crate::{Event, Session};

/// Signs a decision about a plan, or about the `change` that lists it, or prepares it for signing.
/// Suggests a next step unless it will be `pushed`.
pub(super) fn sign(
    reviewed: &PlanUnderReview<'_>,
    change: Option<&Change>,
    person: &Person,
    unsigned: impl Into<Unsigned>,
    (prepare, pushed): (bool, bool),
    session: &mut Session<'_>,
) -> Result<SignedDecision, WorkflowError> {
    let Unsigned { purpose, approval } = unsigned.into();
    let (decision, id, expires) =
        (approval.decision, approval.approval_id.clone(), approval.expires_at);
    let change = change.or(reviewed.examined.plan().as_change().map(AsRef::as_ref));
    let limit = reviewed.trusted.config.limits.max_plan_bytes;
    let of_change = change
        .map(|change| reviewed.folder.sibling(change.content().name.as_str(), limit, session));
    let of_change = of_change.transpose()?;
    let folder = of_change.as_ref().unwrap_or(&reviewed.folder);
    let rejected = change.filter(|_| decision == Decision::Reject).and_then(digest_of_other_paths);
    let plan = rejected.or(change.map(Change::digest)).unwrap_or(reviewed.examined.plan().digest());
    let statement = Statement { plan, predicate: approval };
    let bytes = match change {
        Some(_) => statement.to_bytes_for_change(purpose),
        None => statement.to_bytes_for(purpose),
    };
    let bytes = bytes.map_err(WorkflowError::general)?;
    let (file, sign, next) = if prepare {
        let name = format!("{}.json", file_name(person, &id));
        let written = folder.add_file("approvals", &name, &bytes)?;
        let shown = shell_quote(&written);
        let command = format!("ssh-keygen -Y sign -n {} -f KEY {shown}", sshsig::NAMESPACE);
        (written, Some(command), String::new())
    } else {
        let mut first = None;
        for (name, bytes) in signature_files(bytes, person, &id, session)? {
            first.get_or_insert(folder.add_file("approvals", &name, &bytes)?);
        }
        let next = if pushed { String::new() } else { next_step(folder, person, decision) };
        (first.unwrap_or_default(), None, next)
    };
    let principal = person.principal.clone();
    let signed =
        SignedDecision { decision, purpose, id, principal, plan, expires, file, sign, next };
    session.notify(Event::Signed(&signed));
    Ok(signed)
}

/// Describes the next step. Others see a decision only after it is committed.
fn next_step(signed: &PlanFolder, person: &Person, decision: Decision) -> String {
    let PlanFolder { display_path: shown, folder, .. } = signed;
    let (word, back) = match decision {
        Decision::Approve => ("Approve", String::new()),
        Decision::Reject => {
            let who = &person.principal;
            ("Reject", format!("{who} can withdraw it with: countersign approve {shown}\n"))
        }
    };
    let next = match files::git_work_tree_above(folder.path()) {
        Ok(Some(_)) => {
            let name = folder.path().file_name().unwrap_or_default().to_string_lossy();
            let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
            // The plans of a change may not be committed yet either.
            let plans =
                Path::new(&signed.raw_path).parent().filter(|_| Change::is_meant(&signed.bytes));
            let added =
                plans.map_or(shown.clone(), |plans| shell_quote(&plans.display().to_string()));
            format!(
                "Next: commit your signature, so that it counts for others too:\n  \
                 git add {added} && git commit -m \"{word} {name}\"\n"
            )
        }
        Ok(None) | Err(_) if decision == Decision::Reject => String::new(),
        Ok(None) | Err(_) => format!("Next: countersign status {shown}\n"),
    };
    format!("{back}{next}")
}
