//! What `init` needs for each kind of target: it finds what to configure, and writes the permissions
//! of an agent.

pub mod cloudformation;
pub mod directory;
pub mod discovery;
pub mod init;
pub mod kubernetes;
pub mod opentofu;

use countersign_core::document::ids::Label;
use countersign_project::config::Target;

/// Permissions that let an agent read and plan a target, but not write to it.
#[derive(Debug)]
pub struct AgentPermissions {
    /// The name of their file in [`AgentPermissions::FOLDER`].
    pub file: String,
    /// Its contents.
    pub text: String,
    /// The command that grants them, as unquoted arguments.
    pub grant: Vec<String>,
}

impl AgentPermissions {
    /// The folder for the files, relative to the project.
    pub const FOLDER: &str = "agent";
}

/// The permissions that the agent `user` needs for the target `name`, if they can be generated.
pub fn agent_permissions(name: &str, target: &Target, user: &Label) -> Option<AgentPermissions> {
    match target {
        // The permissions of a module depend on its providers.
        Target::Directory(_) | Target::Opentofu(_) => None,
        Target::Kubernetes(target) => {
            Some(kubernetes::agent_permissions::generate(name, target, user))
        }
        Target::Cloudformation(target) => {
            Some(cloudformation::agent_permissions::generate(name, target, user))
        }
    }
}
