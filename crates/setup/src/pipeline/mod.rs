//! Makes the workflows of a pipeline, and the script that sets its secrets and protects its branches.
//! They are in `templates/`.

mod files;
mod forge;
pub(crate) mod gitlab;
mod mark;
mod modules_job;
mod needs;
mod neighbours;
mod program;
mod protection;
mod runners;
mod sign_in;
mod template;
pub(crate) mod versions;

pub(crate) use countersign_project::config::Job;
pub use files::{Applier, find_applier};
pub(crate) use files::{
    GITEA_CHECK, GITLAB_FILE, MERGED_BRANCH, Pipeline, READ_ENVIRONMENT, check_path,
    find_committed, find_installed, is_generated, pinned,
};
pub(crate) use forge::Forge;
pub use forge::is_login;
pub(crate) use mark::mark_subject;
pub use mark::{is_mark_behind, mark_commit};
pub use modules_job::how_to_start_modules_job;
pub(crate) use needs::{Credential, Needs, Tool, ledgers};
pub(crate) use neighbours::{RENOVATE_SETTING, code_owners, read_text, renovate_config};
pub(crate) use program::{PROGRAM_REFS, Program};
pub(crate) use protection::{Secrets, logins, people_without_login};
pub(crate) use sign_in::{GITLAB_READ_AUDIENCE, chart_secret, has_roles, words_of_settings};

/// The names of the pipeline's machines in trust.json, which are also those of their key files.
pub(crate) const PLANNER_NAME: &str = "ci-planner";
pub(crate) const APPLIER_NAME: &str = "ci-applier";

/// A ref below this asks the applier to try its merge again. On Gitea approvers cannot start the
/// applier's workflows, and on GitLab they cannot name a merge to a job.
pub const RETRY_REFS: &str = "refs/countersign-retry";
