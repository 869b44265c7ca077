//! Asks the remote `origin` for the protected branch, and whether its rules are guarded yet.

use countersign_change::request::{RemoteBranches, RequestError, WorkTree};
use countersign_commands::ledger::open::git_environment;
use countersign_commands::ledger::selection::LedgerSelection;
use countersign_commands::pull_requests::web_address::web_address;
use countersign_core::document::exit_code::Code;
use countersign_core::trust::root::{MAX_BYTES, TrustRoot};
use countersign_project::config::{Config, Ledger};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use super::approvers;
use crate::GIT_TIMEOUT;

/// What the remote `origin` says, before anything is changed.
pub(super) struct Remote {
    /// The protected branch.
    pub(super) branch: String,
    /// `None` if that is not pushed yet.
    pub(super) tip: Option<countersign_project::git::ObjectId>,
    /// Its web address; empty if it has none.
    pub(super) url: String,
    /// Its name in the clone.
    pub(super) name: String,
    /// Its clone.
    pub(super) repository: countersign_project::git::Repository,
    /// The top folder of its clone.
    pub(super) top: std::path::PathBuf,
}

impl Remote {
    pub(super) fn ask(session: &mut Session<'_, '_>) -> Result<Self, WorkflowError> {
        let fault = |error: RequestError| {
            WorkflowError::from_error(Code::Error, &error)
                .hint("run this in a clone of the repository on the Git host; among several remotes, call it `origin` or name it in `checkout.defaultRemote`")
        };
        let environment = git_environment(GIT_TIMEOUT, &session.workflow());
        let tree = WorkTree::discover(&session.directory, &environment).map_err(fault)?;
        let (repository, listed) = (tree.repository(), RemoteBranches::list(&tree).map_err(fault)?);
        let address = repository.address(&listed.remote).map_err(|error| fault(error.into()))?;
        let url = web_address(&address, repository).unwrap_or_default();
        let (branch, tip) = match listed.protected() {
            Ok(found) => {
                repository
                    .fetch_commits(&listed.remote, &[&found.head])
                    .map_err(|error| fault(error.into()))?;
                (found.branch.short().to_owned(), Some(found.head))
            }
            // A forge would make the ledger its default branch.
            Err(error) if !url.is_empty() => return Err(error.into()),
            Err(_) => (tree.branch().map_err(fault)?.unwrap_or_else(|| "main".to_owned()), None),
        };
        let (name, top) = (listed.remote.to_string(), tree.top().to_owned());
        Ok(Self { branch, tip, url, name, repository: repository.clone(), top })
    }

    /// Whether a change of the rules needs approval. Until the script has recorded the starting point, it
    /// does not, unless a team has merged plans already.
    pub(super) fn is_gated(
        &self,
        tree: &WorkTree,
        merged: Option<&Config>,
        trusted: &Trusted,
        session: &mut Session<'_, '_>,
    ) -> Result<bool, WorkflowError> {
        let merged = merged.filter(|config| config.approve_rule_changes);
        let (Some(tip), Some(merged)) = (&self.tip, merged) else { return Ok(false) };
        let (repository, prefix) = (tree.repository(), tree.prefix());
        let bytes = repository.file(tip, &format!("{prefix}trust.json"), MAX_BYTES as u64)?;
        let root = bytes.and_then(|bytes| TrustRoot::parse(&bytes).ok());
        let is_team = root.is_some_and(|root| approvers::count_people(&root) > 1);
        let records = ["plans", countersign_project::standing::FOLDER];
        let records = records.map(|folder| format!("{prefix}{folder}"));
        if is_team && !repository.commits_changing(tip, &records)?.is_empty() {
            return Ok(true);
        }
        if matches!(merged.ledger, Ledger::Local(_)) {
            return Ok(false);
        }
        let ledger = LedgerSelection::default().open(trusted, &mut session.workflow());
        Ok(!ledger.is_ok_and(|ledger| matches!(ledger.start(), Ok(None))))
    }
}
