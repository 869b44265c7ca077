//! `trust remove`, for a person who is responsible for machines.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::principal::{APPLIER, PLANNER};
use countersign_core::trust::root::TrustRoot;
use countersign_project::trust_edit;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use super::{RemoveArgs, root_error};

/// Removes a principal. With `--hand-over-to`, the machines on a person's own computer go too, and the
/// others get a new owner.
pub(super) fn remove(
    args: &RemoveArgs,
    root: &TrustRoot,
    session: &mut Session<'_, '_>,
) -> Result<TrustRoot, WorkflowError> {
    let name = &args.name;
    let owned: Vec<&Label> =
        root.machines().filter(|one| one.person() == name).map(|one| one.id()).collect();
    let Some(successor) = &args.hand_over_to else {
        if let Some(machine) = owned.first() {
            let message = format!("{name} cannot be removed while they own the machine {machine}");
            let hint = format!(
                "`countersign trust remove {name} --hand-over-to PERSON` gives the machines of a pipeline to that person, and removes those on {name}'s computer"
            );
            return Err(WorkflowError::new(Code::TrustInvalid, message).hint(hint));
        }
        return trust_edit::without_principal(root, name).map_err(root_error);
    };
    let (mut changed, mut notes) = (root.clone(), Vec::new());
    for machine in owned {
        if is_personal(machine, name) {
            changed = trust_edit::without_principal(&changed, machine).map_err(root_error)?;
            notes.push(format!("Removed {machine}, whose key is on {name}'s computer."));
        } else {
            changed = trust_edit::with_owner(&changed, machine, successor).map_err(root_error)?;
            notes.push(format!("{successor} is responsible for {machine}. It keeps its key: replace that if {name} may have a copy."));
        }
    }
    let changed = trust_edit::without_principal(&changed, name).map_err(root_error)?;
    notes.iter().for_each(|note| session.note(note));
    Ok(changed)
}

/// Whether `init` has named a machine like this for a person's own computer.
fn is_personal(machine: &Label, person: &Label) -> bool {
    let machine = machine.as_str();
    [PLANNER, APPLIER]
        .iter()
        .any(|role| machine == *role || machine.starts_with(&format!("{person}-{role}")))
}
