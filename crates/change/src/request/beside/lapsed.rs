//! The rejections of a pull request that do not count because of their key. None ends without a word.

use countersign_core::document::statement::{Approval, Decision};
use countersign_core::trust::root::TrustRoot;
use countersign_project::trusted::Trusted;
use countersign_verify::approval::{ApprovalFile, authenticate, read_for_audit};
use countersign_verify::beside::{REQUESTS, rejection_in};

use super::records::{split_request_path, valid_rejection};
use super::{Records, RequestRef};
use crate::request::{RequestError, WorkTree};

/// Has the rejections by a key that the pull request itself revokes. No judge reads that directory.
pub(super) const SET_ASIDE: &str = "set-aside/approvals/";

/// A rejection of a pull request whose key is revoked or removed. It is no veto, because the key may have
/// been stolen. But the person may have had a reason, and only a new key.
#[derive(Debug)]
pub struct LapsedRejection {
    /// `None` if trust.json no longer has the key, so that nothing shows who has signed.
    pub decision: Option<Approval>,
    /// Whether it is this pull request that revokes the key.
    pub is_set_aside: bool,
}

impl Records {
    /// The rejections of whole pull requests that are set aside, or not valid under the current trust.json.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn lapsed_rejections(
        &self,
        tree: &WorkTree,
        trusted: &Trusted,
    ) -> Result<Vec<LapsedRejection>, RequestError> {
        let mut files = self.only(|path| path.starts_with(REQUESTS)).decisions(tree)?;
        files.retain(|file| valid_rejection(file, trusted).is_none());
        let lapsed = files.iter().map(|file| LapsedRejection {
            decision: read_for_audit(file, &trusted.root).ok().map(|signed| signed.predicate),
            is_set_aside: is_set_aside(file) && is_authentic_rejection(file, &trusted.root),
        });
        Ok(lapsed.collect())
    }

    /// The rejections that the next check sets aside, because their keys are gone from `recovered`.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn rejections_to_set_aside(
        &self,
        tree: &WorkTree,
        recovered: &TrustRoot,
        trusted: &Trusted,
    ) -> Result<Vec<LapsedRejection>, RequestError> {
        let files = self.only(|path| path.starts_with(REQUESTS)).decisions(tree)?;
        let losing = files.iter().filter(|file| loses_key(file, &trusted.root, recovered));
        let rejections =
            losing.filter(|file| valid_rejection(file, trusted).is_some()).map(|file| {
                LapsedRejection {
                    decision: read_for_audit(file, &trusted.root)
                        .ok()
                        .map(|signed| signed.predicate),
                    is_set_aside: true,
                }
            });
        Ok(rejections.collect())
    }
}

impl RequestRef {
    /// Sets aside the rejections whose keys are gone from `recovered`, the trust.json that a key recovery
    /// brings. Any other rejection that was set aside counts again, so an edit cannot profit from this.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn set_rejections_aside(
        &mut self,
        tree: &WorkTree,
        recovered: Option<&TrustRoot>,
        trusted: &Trusted,
    ) -> Result<(), RequestError> {
        let root = &trusted.root;
        let movable = self.records.only(|path| recovered.is_some() || path.contains(SET_ASIDE));
        let mut edits = Vec::new();
        for file in movable.decisions(tree)? {
            let is_revoked = recovered.is_some_and(|next| loses_key(&file, root, next));
            let is_veto =
                rejection_in(&file, &trusted.config.name, self.id.as_str(), root).is_some();
            let directory = match (is_set_aside(&file), is_revoked) {
                (false, true) => SET_ASIDE,
                (true, false) if is_veto => "approvals/",
                _ => continue,
            };
            // The name of an SSH signature is that of its statement, with an ending.
            let own = movable.only(|path| path.strip_suffix(".sig").unwrap_or(path) == file.name);
            for (path, bytes) in own.read(tree)? {
                let name = path.rsplit('/').next().unwrap_or_default();
                edits.push(tree.removal(&path));
                edits.push(tree.put(&format!("{}/{directory}{name}", self.directory()), bytes));
            }
        }
        if edits.is_empty() {
            return Ok(());
        }
        self.push_decisions(tree, &edits, "Move rejections for a key recovery")
    }
}

pub(super) fn is_set_aside(file: &ApprovalFile) -> bool {
    split_request_path(&file.name).is_some_and(|(_, name)| name.starts_with(SET_ASIDE))
}

fn loses_key(rejection: &ApprovalFile, root: &TrustRoot, next: &TrustRoot) -> bool {
    is_authentic_rejection(rejection, root) && !is_authentic_rejection(rejection, next)
}

/// Whether a valid key of `root` rejects something with this file, be it a plan or a pull request.
fn is_authentic_rejection(file: &ApprovalFile, root: &TrustRoot) -> bool {
    read_for_audit(file, root).is_ok_and(|signed| {
        signed.predicate.decision == Decision::Reject
            && authenticate(file, signed.plan, root).is_ok()
    })
}
