//! Changes in Git: which target each edited file belongs to, and whether approved plans cover a
//! pull request.

mod account;
mod annotations;
mod authors;
mod rules;
mod text_change;
mod base_files;
mod changes;
mod cover;
mod edits;
mod error;
mod objects;
mod open;
mod owner;
mod proposal;
mod protected;
mod publish;
mod release;
mod unplanned;
mod upstream;

pub use account::{ModuleChange, OfferedPlan, PathState, account};
pub use annotations::wait_for;
pub use authors::editors;
pub use base_files::{export_path, export_trusted_side};
pub use changes::{
    BuiltChange, ChangedFile, CompareWith, PullRequestChanges, TargetName, is_plan_record,
    rules_only_merge, split_plan_path, split_standing_path,
};
pub use cover::{Coverage, CoveredFile, UncoveredFile, changes_nothing};
pub use edits::{Edits, TargetEdits, WorkTree};
pub use error::RequestError;
pub use objects::{is_planned_as, object_proposal};
pub use open::{RemoteBranches, RequestBranch};
pub use owner::{Owner, owners};
pub use proposal::{ProposalMetadata, edit_proposal};
pub use protected::{
    config_at, is_protected, merged_plans, protected_config, protected_plans, protected_remote_tip,
    protected_tip, taken_names,
};
pub use publish::{COMMIT_ADDRESS, Destination, Identity, PublishedCommit, publish, push_commit};
pub use release::{HELM_MANAGER, is_release_of, release_proposal};
pub use rules::{RULES_TARGET, is_git_or_ci_config};
pub use text_change::TextChange;
pub use upstream::{UpstreamChanges, fast_forward, fetch_changes as fetch_upstream_changes};
