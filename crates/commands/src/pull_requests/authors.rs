//! Fetches what the jobs of requests have recorded about their pushers.

use countersign_change::request::{WorkTree, fetch_records};
use countersign_core::error_chain;

use crate::Session;

/// Records only add to what the commits say, so a remote that cannot be reached stops nothing.
pub fn fetch_push_records(tree: &WorkTree, session: &mut Session<'_>) {
    if let Err(error) = fetch_records(tree.repository()) {
        let cause = error_chain::to_line(&error);
        session.warn(&format!(
            "Who pushed the edits of pull requests is known only as far as this clone has it: {cause}"
        ));
    }
}
