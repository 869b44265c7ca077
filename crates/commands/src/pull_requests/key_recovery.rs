//! Keeps a key from rejecting the pull request that revokes it.
//!
//! No judge makes an exception for that rejection. The jobs move its file instead, so that the check, the
//! audit, the publisher and the verifier all read the same records.

use countersign_change::request::{Records, RequestError, WorkTree, is_plan_record, merge_result};
use countersign_core::trust::root::TrustRoot;
use countersign_gate::is_key_recovery;
use countersign_gate::request::Request;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_verify::rules::TRUST_FILE;

use super::open_requests::{Origin, PullRequest};
use crate::session::keys::Person;

const MAX_TRUST_BYTES: u64 = 16 << 20;

/// The trust.json of `merged`, if the `differences` that lead there only replace or revoke one person's keys.
pub(crate) fn recovered_root(
    tree: &WorkTree,
    merged: &ObjectId,
    differences: &[Difference],
    trusted: &Trusted,
) -> Result<Option<TrustRoot>, RequestError> {
    let trust_file = format!("{}{TRUST_FILE}", tree.prefix());
    let paths = differences.iter().map(|file| &file.path);
    if !paths.filter(|path| !is_plan_record(tree.prefix(), path)).eq([&trust_file]) {
        return Ok(None);
    }
    let bytes = tree.repository().file(merged, &trust_file, MAX_TRUST_BYTES)?;
    let next = bytes.and_then(|bytes| TrustRoot::parse(&bytes).ok());
    Ok(next.filter(|next| is_key_recovery(trusted, next)))
}

/// The same for the merge of `head` into `base`.
pub(crate) fn recovered_by_merge(
    tree: &WorkTree,
    base: &ObjectId,
    head: ObjectId,
    trusted: &Trusted,
) -> Result<Option<TrustRoot>, RequestError> {
    let merged = merge_result(tree.repository(), base, head)?;
    recovered_root(tree, &merged, &tree.repository().differences(base, &merged)?, trusted)
}

/// Whether a pull request only recovers from the loss of the key with which `person` signs.
pub(crate) fn revokes_key(
    Origin { tree, tip, .. }: &Origin,
    request: &PullRequest,
    person: &Person,
    trusted: &Trusted,
) -> Result<bool, RequestError> {
    Ok(recovered_by_merge(tree, tip, request.head.clone(), trusted)?.is_some_and(|next| {
        let mut keys = next.all_keys().into_iter().filter(|key| !next.is_revoked_key(key));
        !keys.any(|key| key.fingerprint() == person.fingerprint)
    }))
}

/// Sets aside the rejections that the next check will. Otherwise a signer would take them for a veto that stays.
pub(super) fn foresee_key_recovery(
    request: &mut Request,
    records: &Records,
    tree: &WorkTree,
    trusted: &Trusted,
) -> Result<(), RequestError> {
    let changes = &request.changes;
    if !request.rejections.is_empty()
        && let Some(recovered) =
            recovered_root(tree, &changes.after, &changes.differences, trusted)?
    {
        for lapsed in records.rejections_to_set_aside(tree, &recovered, trusted)? {
            request.rejections.retain(|_, rejection| lapsed.decision.as_ref() != Some(rejection));
            request.lapsed_rejections.push(lapsed);
        }
    }
    Ok(())
}
