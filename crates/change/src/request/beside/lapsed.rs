//! Finds the rejections of a pull request that no longer count, so that none ends without a word.

use countersign_core::document::statement::Approval;
use countersign_project::trusted::Trusted;
use countersign_verify::approval::read_for_audit;
use countersign_verify::beside::REQUESTS;

use super::Records;
use super::records::valid_rejection;
use crate::request::{RequestError, WorkTree};

/// A rejection of a pull request whose key is revoked or removed. It is no veto, because the key may have
/// been stolen. But the person may have had a reason, and only a new key.
#[derive(Debug)]
pub struct LapsedRejection {
    /// `None` if trust.json no longer has the key, so that nothing shows who has signed.
    pub decision: Option<Approval>,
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
        files.retain(|file| valid_rejection(file, trusted).is_none());
        let statements = files.iter().map(|file| read_for_audit(file, &trusted.root).ok());
        Ok(statements
            .map(|statement| LapsedRejection { decision: statement.map(|said| said.predicate) })
            .collect())
    }
}
