//! Finds the decisions about a pull request that no longer count, so that none ends without a word.

use std::collections::BTreeSet;
use std::fmt;

use countersign_core::document::ids::Label;
use countersign_core::document::statement::{Approval, Decision};
use countersign_project::git::Commit;
use countersign_project::trusted::Trusted;
use countersign_verify::approval::read_for_audit;
use countersign_verify::beside::REQUESTS;
use countersign_verify::records::{PLANS, split_plan_path};

use super::{Records, RequestRef};
use crate::request::{RequestError, WorkTree};

/// A rejection of a pull request whose key is revoked or removed. It is no veto, because the key may have
/// been stolen. But the person may have had a reason, and only a new key.
#[derive(Debug)]
pub struct LapsedRejection {
    /// `None` if trust.json no longer has the key, so that nothing shows who has signed.
    decision: Option<Approval>,
}

/// A sentence with untrusted text.
impl fmt::Display for LapsedRejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.decision {
            Some(Approval { principal, reason, .. }) => write!(
                f,
                "{principal} rejected this pull request, and that signature is revoked since: {reason}"
            ),
            None => f.write_str(
                "Somebody rejected this pull request with a key that trust.json no longer has.",
            ),
        }
    }
}

impl Records {
    /// The rejections of whole pull requests that are not valid under the current trust.json.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn lapsed_rejections(
        &self,
        tree: &WorkTree,
        trusted: &Trusted,
    ) -> Result<Vec<LapsedRejection>, RequestError> {
        let mut files = self.only(|path| path.starts_with(REQUESTS)).decisions(tree)?;
        if !files.is_empty() {
            let valid = self.rejections(tree, trusted)?;
            files.retain(|file| !valid.contains_key(&file.name));
        }
        let statements = files.iter().map(|file| read_for_audit(file, &trusted.root).ok());
        Ok(statements
            .map(|statement| LapsedRejection { decision: statement.map(|said| said.predicate) })
            .collect())
    }
}

impl RequestRef {
    /// The people who have approved earlier plans of the pull request, and not its current ones. Their
    /// signatures are only in the history of the ref.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn earlier_approvers(
        &self,
        tree: &WorkTree,
        trusted: &Trusted,
    ) -> Result<BTreeSet<Label>, RequestError> {
        let Some(tip) = &self.commit else { return Ok(BTreeSet::new()) };
        let repository = tree.repository();
        let all = repository.commits(tip)?;
        let pathspec = format!(":(literal){}{PLANS}", tree.prefix());
        let mut ever = Records::default();
        for file in repository.changes_of(&Commit::first_parents(&all, tip), &[pathspec])?.concat()
        {
            if let Some(path) = file.path.strip_prefix(tree.prefix())
                && let Some(blob) = file.after.and_then(|entry| entry.id)
            {
                ever.set(path, Some(blob));
            }
        }
        Ok(&approvers(&ever, tree, trusted)? - &approvers(&self.records, tree, trusted)?)
    }
}

fn approvers(
    records: &Records,
    tree: &WorkTree,
    trusted: &Trusted,
) -> Result<BTreeSet<Label>, RequestError> {
    let files = records.only(|path| split_plan_path(path).is_some()).decisions(tree)?;
    let statements = files.iter().filter_map(|file| read_for_audit(file, &trusted.root).ok());
    let approvals = statements.filter(|said| said.predicate.decision == Decision::Approve);
    Ok(approvals.map(|said| said.predicate.principal).collect())
}
