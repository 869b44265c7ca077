//! `countersign init --agent`: generates permissions that let an agent read and propose, but not
//! write.

use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_project::config::Config;
use countersign_project::files::{self, Folder, Mode};
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;
use serde_json::json;

use crate::targets::{self, AgentPermissions};

const FOLDER: &str = AgentPermissions::FOLDER;

/// Writes permission files for cluster and stack targets. Does not connect or grant anything.
pub(super) fn write(
    user: &Label,
    path: &Path,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let root = files::open_folder(path)?;
    let text = root.read("countersign.toml", 1 << 20)?;
    let config = Config::parse(&String::from_utf8_lossy(&text))
        .map_err(|error| WorkflowError::from_error(Code::TrustInvalid, &error))?;
    let targets = config.environments.iter().flat_map(|(environment, one)| {
        one.targets.iter().map(move |(name, target)| (format!("{environment}-{name}"), target))
    });
    let rights: Vec<AgentPermissions> = targets
        .filter_map(|(name, target)| targets::agent_permissions(&name, target, user))
        .collect();
    for one in &rights {
        create_file(&root, one)?;
    }
    if session.json() {
        let list = rights.iter().map(
            |one| json!({"file": format!("{FOLDER}/{}", one.file), "grant": grant_command(one)}),
        );
        session.print_json(&json!({"user": user, "rights": list.collect::<Vec<_>>()}));
        return Ok(Code::Ok);
    }
    if rights.is_empty() {
        session.print("Every target is a directory of this project: an agent only needs access to its own clone.\n");
    } else {
        session.print(&format!(
            "Wrote permissions that let {user} read and propose, but change nothing:\n"
        ));
        for one in &rights {
            session.print(&format!("  {FOLDER}/{}\n", one.file));
        }
        session.print("Next: read them, and grant them as an administrator:\n");
        for one in &rights {
            session.print(&format!("  {}\n", grant_command(one)));
        }
    }
    session.note(
        "Keep approval keys where the agent cannot read them: see Countersign's docs/reference/agents.md.",
    );
    Ok(Code::Ok)
}

/// Creates the file. Never overwrites, because it may have been edited.
fn create_file(root: &Folder, rights: &AgentPermissions) -> Result<(), WorkflowError> {
    let folder = root.ensure_folder(FOLDER)?;
    let found = folder.read_if_exists(&rights.file, 1 << 20)?;
    match found {
        Some(found) if found == rights.text.as_bytes() => Ok(()),
        Some(_) => Err(WorkflowError::new(
            Code::Error,
            format!("{FOLDER}/{} already exists with different contents", rights.file),
        )
        .hint("remove it to have it written again")),
        None => folder
            .create(&rights.file, rights.text.as_bytes(), Mode::Open)
            .map_err(WorkflowError::from),
    }
}

fn grant_command(permissions: &AgentPermissions) -> String {
    permissions
        .grant
        .iter()
        .map(|word| countersign_review::shell_quote(word))
        .collect::<Vec<_>>()
        .join(" ")
}
