//! The changes to trust.json for a pipeline.

use countersign_commands::ledger::selection::LedgerSelection;
use countersign_commands::session::keys;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::principal::{APPLIER, PLANNER, PrincipalKind};
use countersign_core::trust::root::TrustRoot;
use countersign_project::config;
use countersign_project::custody::state_dir::StateDir;
use countersign_project::trust_edit::{self, EditError, NewPrincipal, Revocation};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use crate::init::scaffold;
use crate::pipeline::{APPLIER_NAME, PLANNER_NAME};

pub(super) fn root_error(error: &EditError) -> WorkflowError {
    WorkflowError::from_error(Code::TrustInvalid, error)
}

/// Creates and enrols the keys of those machines of the pipeline that trust.json lacks. Those that it
/// has go to `owner`.
pub(super) fn machines(
    mut root: TrustRoot,
    trusted: &Trusted,
    owner: Option<&Label>,
    state: &StateDir,
    session: &mut Session<'_, '_>,
) -> Result<TrustRoot, WorkflowError> {
    let label = |text: &str| text.parse::<Label>().map_err(WorkflowError::general);
    scaffold::ensure_masking_key(state)?;
    for (name, role) in [(PLANNER_NAME, PLANNER), (APPLIER_NAME, APPLIER)] {
        let id = label(name)?;
        if let (Some(known), Some(owner)) = (root.principal(&id), owner)
            && known.person() != owner
        {
            root = trust_edit::with_owner(&root, &id, owner).map_err(|error| root_error(&error))?;
            session.note(&format!("{owner} is responsible for {id} once trust.json is merged."));
        }
        if !root.keys_of(&id).is_empty() {
            continue;
        }
        let owner = match root.principal(&id) {
            Some(known) => known.person().clone(),
            None => owner.cloned().map_or_else(|| find_owner(trusted, session), Ok)?,
        };
        let (key, _) = scaffold::ensure_machine_key(state, &trusted.config.name, name)?;
        let new = NewPrincipal {
            id,
            kind: PrincipalKind::Machine { owner },
            key,
            roles: vec![label(role)?],
        };
        root = trust_edit::with_principal(&root, &new).map_err(|error| root_error(&error))?;
    }
    Ok(root)
}

fn find_owner(trusted: &Trusted, session: &mut Session<'_, '_>) -> Result<Label, WorkflowError> {
    let mut people = trusted.root.principals().filter(|one| !one.is_machine());
    let only = people.next().filter(|_| people.next().is_none()).map(|one| one.id().clone());
    only.or_else(|| keys::identify(trusted, &mut session.workflow())).ok_or_else(|| {
        WorkflowError::new(Code::Error, "your keys do not say who in trust.json you are")
            .hint("name the person responsible for the pipeline with --owner")
    })
}

/// Revokes the unexpired approvals that the local ledger has spent, because the new one does not know them.
pub(super) fn revoke_spent(
    mut root: TrustRoot,
    before: &Trusted,
    session: &mut Session<'_, '_>,
) -> Result<TrustRoot, WorkflowError> {
    if !matches!(before.config.ledger, config::Ledger::Local(_)) {
        return Ok(root);
    }
    let (hours, now) = (root.approval_max_hours(), session.now());
    let Some(ledger) =
        LedgerSelection::default().open_if_available(before, &mut session.workflow())?
    else {
        session.warn(&format!("The local ledger is on another machine. Approvals that it spent in the last {hours} hours count again, unless you revoke them."));
        return Ok(root);
    };
    for history in ledger.describe()?.plans {
        if history.rounds.last().is_some_and(|last| last.state.may_be_partial()) {
            return Err(WorkflowError::new(Code::Error, format!("the apply of plan {} is not finished", history.plan))
                .hint("resume or abandon it first, because the new ledger does not know it: `countersign status`"));
        }
        let recent = history
            .rounds
            .into_iter()
            .filter(|round| now.seconds_since(round.started_at) <= (i64::from(hours) + 1) * 3_600);
        for id in recent.flat_map(|round| round.approvals) {
            if !root.is_revoked_approval(&id) {
                session
                    .note(&format!("Approval {id} was spent in the local ledger, and is revoked."));
                root = trust_edit::revoke(&root, &Revocation::Approval(id))
                    .map_err(|error| root_error(&error))?;
            }
        }
    }
    Ok(root)
}
