//! Creates machine keys in the state folder and the project's files. Never overwrites anything.

use countersign_commands::state_error;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::root::TrustRoot;
use countersign_core::trust::sign::Sign as _;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::masking::{MaskingError, MaskingKey};
use countersign_project::custody::random;
use countersign_project::custody::state_dir::StateDir;
use countersign_project::files::{Folder, Mode};
use countersign_project::workflow_error::WorkflowError;

/// Creates a machine key if it is missing. Returns the public key and whether it was created.
pub(crate) fn ensure_machine_key(
    state: &StateDir,
    project: &Label,
    role: &str,
) -> Result<(PublicKey, bool), WorkflowError> {
    let label: Label = role.parse().map_err(WorkflowError::general)?;
    let path = state.key_path(project, &label);
    if path.exists() {
        let key =
            SecretKey::read(&path, &mut countersign_project::custody::passphrase::never_prompt);
        return Ok((key.map_err(WorkflowError::general)?.public().clone(), false));
    }
    let folder =
        state.ensure_keys_folder(project).map_err(|error| state_error(Code::Error, &error))?;
    let seed = random::bytes::<32>().map_err(WorkflowError::general)?;
    let comment = format!("{role} of {project}");
    let key = SecretKey::create(&folder, role, &comment, &seed);
    Ok((key.map_err(WorkflowError::general)?.public().clone(), true))
}

/// Creates the masking key if it is missing. Returns whether it was created.
pub(crate) fn ensure_masking_key(state: &StateDir) -> Result<bool, WorkflowError> {
    match MaskingKey::read(state.folder()) {
        Ok(_) => return Ok(false),
        Err(MaskingError::File(error)) if error.is_absent() => {}
        Err(error) => return Err(WorkflowError::from_error(Code::Error, &error)),
    }
    let bits = random::bytes::<32>().map_err(WorkflowError::general)?;
    MaskingKey::create(state.folder(), &bits).map_err(WorkflowError::general)?;
    Ok(true)
}

/// countersign.toml, with the lines of its first target and those about signed sources.
pub(super) fn toml(
    project: &Label,
    id: &str,
    target: &str,
    sources: &[String],
    policies: &str,
) -> String {
    let keys: String = sources.iter().map(|line| format!("{line}\n")).collect();
    format!(
        "# In CI, the copy on the protected branch counts. `countersign schema config` describes every key.\n\
         name = \"{project}\"\n\
         id = \"{id}\"   # random: distinguishes projects with the same name\n\
         sign-project-id = true   # approvals name that id, and count in no other project\n\
         edition = 2   # the current defaults: changes of files and of this configuration need approval\n\
         {keys}\
         \n\
         {target}\
         \n\
         [policy]\n\
         bundles = [\"{policies}\"]   # beside the built-in policies; `builtin = false` leaves those out\n\
         \n\
         [ledger]\n\
         kind = \"local\"           # one machine; a pipeline with many runners needs a shared one\n"
    )
}

pub(super) fn write(root: &Folder, config: &str, trust: &TrustRoot) -> Result<(), WorkflowError> {
    root.create("trust.json", trust.to_bytes(), Mode::Open)?;
    // Last, because it is what makes the folder a project.
    root.create("countersign.toml", config.as_bytes(), Mode::Open).map_err(WorkflowError::from)
}
