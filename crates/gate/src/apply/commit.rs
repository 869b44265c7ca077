//! Implements `apply --commit`, for files in a checkout whose remote also holds the ledger. The
//! branch is then part of the target: the written bytes are committed on top of HEAD and pushed
//! atomically with the ledger's record of the apply.
//!
//! `targets::directory::commit` runs before anything is locked, and rejects whatever would make the commit
//! differ from the plan: uncommitted files, attributes that make Git convert content, or a HEAD
//! that is not the remote branch's tip. The local index and branch change only after the push.

use std::collections::BTreeSet;
use std::path::PathBuf;

use countersign_core::document::ids::Label;
use countersign_core::trust::quorum::QuorumStatus;
use countersign_ledger::store::BranchUpdate;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::receipt::Receipt;
use countersign_plan::Plan;
use countersign_project::files::{self, failpoints};
use countersign_project::git::{
    CommitAuthor, Edit, GitError, NewCommit, ObjectId, RefName, Repository,
};
use countersign_project::secrets::manifest_files;

/// The commit to build on, which is both HEAD and the tip of the remote branch.
#[derive(Debug)]
pub struct CommitBase {
    /// The repository to commit in.
    pub repository: Repository,
    /// The root of the work tree.
    pub top: PathBuf,
    /// The branch that gets the commit.
    pub branch: RefName,
    /// Whether the branch is checked out, as opposed to a detached HEAD.
    pub attached: bool,
    /// The parent of the new commit.
    pub head: ObjectId,
    /// The target's folder relative to the root, each segment followed by `/`.
    pub target: String,
    /// The plan's folder, in the same form.
    pub plan: String,
    /// The plan's executable files, relative to the target's folder.
    pub executable: BTreeSet<String>,
}

/// A commit that is not on any branch yet.
#[derive(Debug)]
pub(super) struct PendingCommit {
    id: ObjectId,
    edits: Vec<Edit>,
    blobs: Vec<ObjectId>,
}

/// A commit that was pushed to the remote branch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushedCommit {
    /// Its full id.
    pub commit: String,
    /// The branch.
    pub branch: String,
    /// Why the checkout could not be updated to it; empty on success.
    pub checkout_errors: Vec<String>,
}

impl CommitBase {
    /// The branch that gets the commit.
    pub fn branch(&self) -> &str {
        self.branch.short()
    }

    /// Creates the commit for an apply that wrote all of its files.
    pub(super) fn commit(
        &self,
        plan: &crate::CurrentPlan,
        envelope: &[u8],
        receipt: &Receipt,
        quorum: &QuorumStatus,
    ) -> Result<PendingCommit, GitError> {
        let files = plan.fresh().document().effect.files();
        let edits: Result<Vec<Edit>, GitError> = files.iter().map(|file| self.edit(file)).collect();
        let mut edits = edits?;
        edits.push(Edit::Put {
            path: format!("{}receipts/{}", self.plan, super::receipt_name(receipt)),
            bytes: envelope.to_vec(),
            executable: false,
        });
        let author = fallback_author(&receipt.principal);
        let message = commit_message(plan.signed(), receipt, quorum);
        let new = NewCommit { parent: Some(&self.head), edits, author, message };
        // Commit what was written even after an interrupt.
        let repository = self.repository.uninterruptible();
        let made = repository.commit(&new)?;
        Ok(PendingCommit { id: made.commit, edits: new.edits, blobs: made.blobs })
    }

    fn edit(&self, file: &FileChange) -> Result<Edit, GitError> {
        let path = format!("{}{}", self.target, file.path);
        let Some(text) = &file.after else { return Ok(Edit::Remove { path }) };
        let bytes = match manifest_files::has_placeholders(file) {
            true => self.read_written_file(file, &path)?,
            false => text.clone().into_bytes(),
        };
        let executable = self.executable.contains(&file.path);
        Ok(Edit::Put { path, bytes, executable })
    }

    /// Reads back a written file for which the plan has only placeholders of secret values.
    fn read_written_file(&self, file: &FileChange, path: &str) -> Result<Vec<u8>, GitError> {
        let most = manifest_files::max_file_size(file);
        let live = files::read_path(&self.top.join(path), most);
        let live = live.ok().filter(|live| {
            Some(&*manifest_files::as_planned(file, live))
                == file.after.as_deref().map(str::as_bytes)
        });
        live.ok_or_else(|| GitError::Changed(path.to_owned()))
    }

    /// The branch update to push together with the ledger change.
    pub(super) fn branch_update(&self, committed: &PendingCommit) -> BranchUpdate {
        BranchUpdate {
            branch: self.branch.short().to_owned(),
            from: self.head.as_str().to_owned(),
            to: committed.id.as_str().to_owned(),
        }
    }

    /// Updates HEAD and the index to the pushed commit, so that the written files show as clean.
    pub(super) fn update_checkout(&self, committed: &PendingCommit) -> PushedCommit {
        let repository = self.repository.uninterruptible();
        let branch = self.attached.then_some(&self.branch);
        let why = "countersign: apply --commit";
        failpoints::step("git head");
        let followed =
            repository.move_head(branch, &self.head, &committed.id, why).and_then(|()| {
                failpoints::step("git index");
                repository.stage(&committed.edits, &committed.blobs)
            });
        failpoints::step("git index: done");
        let behind = followed.err().map(|error| super::describe_chain(&error));
        PushedCommit {
            commit: committed.id.as_str().to_owned(),
            branch: self.branch.short().to_owned(),
            checkout_errors: behind.unwrap_or_default(),
        }
    }
}

/// The author if no Git user is configured: the applier, with a placeholder address.
fn fallback_author(principal: &Label) -> CommitAuthor {
    CommitAuthor {
        name: principal.to_string(),
        address: format!("{principal}@countersign.invalid"),
    }
}

/// The commit message. It contains no free text from the proposal.
fn commit_message(plan: &Plan, receipt: &Receipt, quorum: &QuorumStatus) -> String {
    let proposal = &plan.document().proposal;
    let (name, environment, target) = (&proposal.name, &proposal.environment, &proposal.target);
    let count = receipt.items.len();
    let files = if count == 1 { "file" } else { "files" };
    let mut text = format!("Apply {name} to {environment}/{target}\n\n{count} {files}, ");
    text.push_str(&format!("as planned and approved, by {}.\n\n", receipt.principal));
    text.push_str(&format!("Countersign-Plan: {}\n", plan.digest()));
    text.push_str(&format!("Countersign-Apply: {}\n", receipt.apply_id));
    if let Some(requester) = &proposal.requested_by {
        text.push_str(&format!("Requested-by: {requester}\n"));
    }
    let people: BTreeSet<&Label> = quorum.counted.iter().map(|one| &one.principal).collect();
    for person in people {
        text.push_str(&format!("Approved-by: {person}\n"));
    }
    text
}
