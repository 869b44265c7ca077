//! Changes in Git: what they affect, and the branches that they come on.

mod annotations;
mod authors;
mod base_files;
mod beside;
mod built;
mod change_set;
mod error;
mod kept_secrets;
mod merge;
mod module_change;
mod new_entry_points;
mod objects;
mod open;
mod other_files;
mod owner;
mod path_states;
mod plain_files;
mod plan_records;
mod proposal;
mod protected;
mod publish;
mod pushes;
mod record_set;
mod release;
mod removal_claims;
mod removed_plans;
mod rules;
mod secret_generators;
mod source_change;
mod source_secrets;
mod sources;
mod stack_change;
mod target_edits;
mod text_change;
mod upstream;
mod work_tree;

pub use annotations::wait_for;
pub use authors::{Authors, editors, is_unknown_person, target_of_plan, with_recorded_editors};
pub use base_files::{export_path, export_trusted_side};
pub use beside::{
    CheckNotes, FileObstacle, LapsedRejection, ObstacleCause, RecordedMerge, RecordedMerges,
    Records, RequestRef, RequestSummary, fetch_beside, fetch_newest_beside, refspecs_beside,
};
pub use built::{BuiltChange, changed_files};
pub use change_set::{ChangeSet, TargetName};
pub use countersign_verify::records::{
    is_record as is_plan_record, split_plan_path, split_standing_path,
};
pub use countersign_verify::rules::{is_git_or_ci_config, is_host_paperwork};
pub use error::RequestError;
pub use merge::{merge_result, rules_only_merge};
pub use module_change::ModuleChange;
pub use new_entry_points::NewEntryPoint;
pub use objects::{has_operations, is_planned_as, is_same_object, object_proposal};
pub use open::{NumberedRequest, RemoteBranches, RequestBranch, request_number};
pub use other_files::OTHER_FILES_TARGET;
pub use owner::{Owner, deployers, may_plan, owners, required_planners};
pub use path_states::ReadState;
pub use plain_files::{ChangedFile, changes_nothing};
pub use plan_records::is_document;
pub use proposal::{ProposalMetadata, edit_proposal};
pub use protected::{
    USUAL_BRANCHES, config_at, is_protected, merged_plans, protected_config, protected_name,
    protected_plans, protected_remote_tip, protected_tip, taken_names,
};
pub use publish::{
    Destination, Identity, PublishedCommit, publish, push_commit, with_their_changes,
};
pub use pushes::{
    LoggedPush, PushRecord, PushRecords, RecordedPush, RequestEvent, RequestId, Trigger,
    fetch_record, fetch_records, fetch_records_from, record_push,
};
pub use record_set::RecordSet;
pub use release::{HELM_MANAGER, is_release_of, release_proposal};
pub use removal_claims::claim_removals;
pub use removed_plans::{RemovedPlan, removed_plans};
pub use rules::RULES_TARGET;
pub use source_change::SourceChange;
pub use sources::{ChangedSource, read_path_changes};
pub use stack_change::stack_operation;
pub use target_edits::TargetEdits;
pub use text_change::TextChange;
pub use upstream::{UpstreamChanges, fast_forward, fetch_changes as fetch_upstream_changes};
pub use work_tree::WorkTree;
