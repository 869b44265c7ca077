//! Opens each kind of ledger backend with the user's credentials, this machine's rollback guard
//! and, for directory targets, local journals.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::error_chain;
use countersign_ledger::git::{GitLocation, GitStore};
use countersign_ledger::local::LocalStore;
use countersign_ledger::store::{Store, StoreError};
use countersign_ledger::{LedgerBackend, LedgerError, RollbackGuard};
use countersign_project::config::{self, Config, GitLedger, LocalLedger};
use countersign_project::git::{CommitAuthor, GitEnvironment, Repository};
use countersign_project::workflow_error::WorkflowError;

#[cfg(feature = "ledger-kubernetes")]
use super::kubernetes::namespace;
#[cfg(feature = "ledger-object-store")]
use super::object_store::bucket;
use crate::session::external_access;
use crate::{Session, state_error};

/// Whether to open an existing ledger or create one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// Open an existing ledger.
    Existing {
        /// Whether the target is a local folder, so that its journal can be local too.
        files: bool,
    },
    /// Create a new ledger.
    Create,
}

/// An open backend, with the result of its self-test for display.
pub struct OpenBackend {
    /// The store, with its rollback guard.
    pub backend: LedgerBackend,
    /// What the store's self-test found, if it ran.
    pub proof: Option<String>,
}

/// Opens the backend of a ledger.
///
/// # Errors
/// The outer error is a local failure; the inner one comes from the store.
pub fn open(
    config: &Config,
    ledger: &config::Ledger,
    mode: OpenMode,
    session: &mut Session<'_>,
) -> Result<Result<OpenBackend, LedgerError>, WorkflowError> {
    if !matches!(ledger, config::Ledger::Local(_)) {
        external_access::ensure_confirmed(config, session)?;
    }
    let opened = match ledger {
        config::Ledger::Local(local) => return open_local(config, local, mode, session),
        config::Ledger::Git(git) => open_git(git, mode, session)?,
        config::Ledger::ObjectStore(store) => bucket(store, mode, session)?,
        config::Ledger::Kubernetes(cluster) => namespace(cluster, mode, session)?,
    };
    let (store, proof) = match opened {
        Ok(opened) => opened,
        Err(StoreError::Missing(place)) => {
            // A ledger that this machine has seen before was removed, which is a different error.
            let seen = open_rollback_guard(&place, session)?;
            let seen = seen.and_then(|seen| seen.check_missing().map(|()| seen));
            return Ok(Err(seen.err().unwrap_or(LedgerError::Missing(place))));
        }
        Err(error) => return Ok(Err(LedgerError::from_store(error, ""))),
    };
    let memory = match open_rollback_guard(&store.location(), session)? {
        Ok(memory) => memory,
        Err(error) => return Ok(Err(error)),
    };
    let interrupted = Arc::clone(&session.interrupted);
    let interrupted = Arc::new(move || interrupted.load(Ordering::SeqCst));
    let home = LedgerBackend::shared(store)
        .with_rollback_guard(memory)
        .interruptible(interrupted)
        .with_wait_callback(session.progress_callback());
    let home = match mode {
        OpenMode::Existing { files: true } => {
            home.with_journals(open_journals(&config.name, session)?)
        }
        OpenMode::Existing { files: false } | OpenMode::Create => home,
    };
    Ok(Ok(OpenBackend { backend: home, proof }))
}

fn open_local(
    config: &Config,
    ledger: &LocalLedger,
    mode: OpenMode,
    session: &Session<'_>,
) -> Result<Result<OpenBackend, LedgerError>, WorkflowError> {
    let default = ledger.path.is_none();
    let path = local_path(config, ledger, session)?;
    let place = path.display().to_string();
    let store = match mode {
        OpenMode::Create => {
            if default {
                let made = session
                    .ensure_state(Code::LedgerUnusable)?
                    .ensure_ledger_folder(&config.ledger_name());
                made.map_err(|error| state_error(Code::LedgerUnusable, &error))?;
            }
            LocalStore::create(&path)
        }
        OpenMode::Existing { .. } => {
            if default {
                session.state_checked(Code::LedgerUnusable)?;
            }
            LocalStore::open(&path)
        }
    };
    let opened =
        store.map(|store| OpenBackend { backend: LedgerBackend::local(store), proof: None });
    Ok(opened.map_err(|error| LedgerError::from_store(error, &place)))
}

/// The path of a local ledger.
pub fn local_path(
    config: &Config,
    ledger: &LocalLedger,
    session: &Session<'_>,
) -> Result<PathBuf, WorkflowError> {
    match &ledger.path {
        Some(path) => Ok(PathBuf::from(path)),
        None => Ok(session.state()?.join("ledgers").join(config.ledger_name())),
    }
}

pub(super) type OpenStoreResult = Result<(Arc<dyn Store>, Option<String>), StoreError>;

fn open_git(
    ledger: &GitLedger,
    mode: OpenMode,
    session: &mut Session<'_>,
) -> Result<OpenStoreResult, WorkflowError> {
    let repository = repository(ledger, session)?;
    let place = git_location(ledger, session);
    session.progress("asking the remote for the ledger");
    let store = match mode {
        OpenMode::Create => GitStore::create(&repository, place),
        OpenMode::Existing { .. } => GitStore::open(&repository, place),
    };
    Ok(store.map(|store| (Arc::new(store) as Arc<dyn Store>, None)))
}

pub(crate) fn git_location(ledger: &GitLedger, session: &Session<'_>) -> GitLocation {
    GitLocation {
        remote: ledger.remote.clone(),
        branch: ledger.branch.clone(),
        author: CommitAuthor {
            name: "countersign".to_owned(),
            address: format!("countersign@{}", session.host),
        },
        lease: ledger.lease(),
    }
}

/// Opens the project's Git repository with the ledger's timeout.
///
/// # Errors
/// The project is not in a repository, or Git cannot be run.
pub(crate) fn repository(
    ledger: &GitLedger,
    session: &mut Session<'_>,
) -> Result<Repository, WorkflowError> {
    let original = session.with_cache(|known| known.copied_from.clone());
    let folder = match original.map_or_else(|| session.project(), Ok) {
        Ok(folder) => folder,
        Err(_) => session.trusted_folder(false)?,
    };
    Repository::open(&folder, git_environment(ledger.timeout(), session)).map_err(|error| {
        WorkflowError::from_error(Code::LedgerUnusable, &error)
            .hint("a ledger of kind `git` needs the project in a clone, and the program git")
    })
}

/// How git is run for this session.
pub fn git_environment(timeout: Duration, session: &Session<'_>) -> GitEnvironment {
    let interrupted = Arc::clone(&session.interrupted);
    GitEnvironment {
        program: "git".into(),
        environment: session.environment.clone(),
        timeout,
        may_prompt: session.can_prompt(),
        interrupted: Arc::new(move || interrupted.load(Ordering::SeqCst)),
        clock: Arc::clone(&session.clock),
    }
}

#[cfg(not(feature = "ledger-object-store"))]
fn bucket(
    _: &config::ObjectStoreLedger,
    _: OpenMode,
    _: &mut Session<'_>,
) -> Result<OpenStoreResult, WorkflowError> {
    Err(WorkflowError::missing_feature("ledger-object-store"))
}

#[cfg(not(feature = "ledger-kubernetes"))]
fn namespace(
    _: &config::KubernetesLedger,
    _: OpenMode,
    _: &mut Session<'_>,
) -> Result<OpenStoreResult, WorkflowError> {
    Err(WorkflowError::missing_feature("ledger-kubernetes"))
}

/// Opens the rollback guard of the configured ledger, even if the ledger no longer exists.
pub fn rollback_guard_for(
    config: &Config,
    ledger: &config::Ledger,
    session: &mut Session<'_>,
) -> Result<Result<RollbackGuard, LedgerError>, WorkflowError> {
    if matches!(ledger, config::Ledger::Git(_) | config::Ledger::ObjectStore(_)) {
        external_access::ensure_confirmed(config, session)?;
    }
    let store = match ledger {
        config::Ledger::Local(local) => {
            let place = local_path(config, local, session)?.display().to_string();
            return open_rollback_guard(&place, session);
        }
        config::Ledger::Git(git) => open_git(git, OpenMode::Create, session)?,
        config::Ledger::ObjectStore(store) => {
            bucket(store, OpenMode::Existing { files: false }, session)?
        }
        // Its cluster may be gone.
        config::Ledger::Kubernetes(cluster) => {
            return open_rollback_guard(&cluster.location(), session);
        }
    };
    match store {
        Ok((store, _)) => open_rollback_guard(&store.location(), session),
        Err(error) => Ok(Err(LedgerError::from_store(error, ""))),
    }
}

/// Opens this machine's record of what it has seen of a shared ledger.
fn open_rollback_guard(
    place: &str,
    session: &Session<'_>,
) -> Result<Result<RollbackGuard, LedgerError>, WorkflowError> {
    let folder = session.ensure_state(Code::LedgerUnusable)?.folder().ensure_private_folder("seen");
    let folder = folder.map_err(|error| WorkflowError::from_error(Code::LedgerUnusable, &error))?;
    Ok(RollbackGuard::open(folder, place))
}

/// Opens the local store for the journals of directory targets.
fn open_journals(project: &Label, session: &Session<'_>) -> Result<LocalStore, WorkflowError> {
    let folder =
        session.ensure_state(Code::LedgerUnusable)?.folder().ensure_private_folder("journals");
    let folder = folder.map_err(|error| WorkflowError::from_error(Code::LedgerUnusable, &error))?;
    LocalStore::create(&folder.path().join(project.as_str())).map_err(|error| {
        WorkflowError::new(Code::LedgerUnusable, "the journal of an apply cannot be kept")
            .because(error_chain::to_line(&error))
    })
}
