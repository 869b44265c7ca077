//! Opens each kind of ledger backend with the user's credentials, this machine's rollback guard
//! and, for directory targets, local journals.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

#[cfg(feature = "ledger-kubernetes")]
use super::kubernetes::namespace;
#[cfg(feature = "ledger-object-store")]
use super::object_store::bucket;
use crate::config::{self, Config, GitLedger, LocalLedger};
use crate::custody::state_dir::State;
use crate::document::exit_code::Code;
use crate::document::ids::Label;
use crate::error_chain;
use crate::git::{Person, Repository, Surroundings};
use crate::ledger::git::{Git, GitPlace};
use crate::ledger::local::Local;
use crate::ledger::store::{Store, StoreError};
use crate::ledger::{Home, LedgerError, Memory};
use crate::workflow::WorkflowError;
use crate::workflow::external_access;
use crate::workflow::{Session, state_fault};

/// Whether to open an existing ledger or create one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Open an existing ledger.
    Use {
        /// Whether the target is a local folder, so that its journal can be local too.
        files: bool,
    },
    /// Create a new ledger.
    Make,
}

/// An open backend, with the result of its self-test for display.
pub(crate) struct Opened {
    pub(crate) home: Home,
    pub(crate) proof: Option<String>,
}

/// Opens the backend of a ledger.
///
/// # Errors
/// The outer error is a local failure; the inner one comes from the store.
pub(crate) fn open(
    config: &Config,
    ledger: &config::Ledger,
    purpose: Purpose,
    session: &mut Session<'_>,
) -> Result<Result<Opened, LedgerError>, WorkflowError> {
    if !matches!(ledger, config::Ledger::Local(_)) {
        external_access::confirmed(config, session)?;
    }
    let opened = match ledger {
        config::Ledger::Local(local) => return folder(config, local, purpose, session),
        config::Ledger::Git(git) => branch(git, purpose, session)?,
        config::Ledger::ObjectStore(store) => bucket(store, purpose, session)?,
        config::Ledger::Kubernetes(cluster) => namespace(cluster, purpose, session)?,
    };
    let (store, proof) = match opened {
        Ok(opened) => opened,
        Err(StoreError::Missing(place)) => {
            // A ledger that this machine has seen before was removed, which is a different error.
            let seen = memory(&place, session)?;
            let seen = seen.and_then(|seen| seen.check_missing().map(|()| seen));
            return Ok(Err(seen.err().unwrap_or(LedgerError::Missing(place))));
        }
        Err(error) => return Ok(Err(LedgerError::store(error, ""))),
    };
    let memory = match memory(&store.place(), session)? {
        Ok(memory) => memory,
        Err(error) => return Ok(Err(error)),
    };
    let interrupted = Arc::clone(&session.interrupted);
    let interrupted = Arc::new(move || interrupted.load(Ordering::SeqCst));
    let home =
        Home::shared(store).remembered(memory).interruptible(interrupted).telling(session.teller());
    let home = match purpose {
        Purpose::Use { files: true } => home.with_journals(journals(&config.name, session)?),
        Purpose::Use { files: false } | Purpose::Make => home,
    };
    Ok(Ok(Opened { home, proof }))
}

fn folder(
    config: &Config,
    ledger: &LocalLedger,
    purpose: Purpose,
    session: &Session<'_>,
) -> Result<Result<Opened, LedgerError>, WorkflowError> {
    let default = ledger.path.is_none();
    let path = path(config, ledger, session)?;
    let place = path.display().to_string();
    let store = match purpose {
        Purpose::Make => {
            if default {
                let made = made(session)?.ledger_made(&config.ledger_name());
                made.map_err(|error| state_fault(Code::LedgerUnusable, &error))?;
            }
            Local::create(&path)
        }
        Purpose::Use { .. } => {
            if default {
                session.state_checked(Code::LedgerUnusable)?;
            }
            Local::open(&path)
        }
    };
    let opened = store.map(|store| Opened { home: Home::local(store), proof: None });
    Ok(opened.map_err(|error| LedgerError::store(error, &place)))
}

/// The path of a local ledger.
pub(crate) fn path(
    config: &Config,
    ledger: &LocalLedger,
    session: &Session<'_>,
) -> Result<PathBuf, WorkflowError> {
    match &ledger.path {
        Some(path) => Ok(PathBuf::from(path)),
        None => Ok(session.state()?.join("ledgers").join(config.ledger_name())),
    }
}

pub(super) type Found = Result<(Arc<dyn Store>, Option<String>), StoreError>;

fn branch(
    ledger: &GitLedger,
    purpose: Purpose,
    session: &mut Session<'_>,
) -> Result<Found, WorkflowError> {
    let repository = repository(ledger, session)?;
    let place = GitPlace {
        remote: ledger.remote.clone(),
        branch: ledger.branch.clone(),
        author: Person {
            name: "countersign".to_owned(),
            address: format!("countersign@{}", session.host),
        },
        lease: ledger.lease(),
    };
    session.progress("asking the remote for the ledger");
    let store = match purpose {
        Purpose::Make => Git::create(&repository, place),
        Purpose::Use { .. } => Git::open(&repository, place),
    };
    Ok(store.map(|store| (Arc::new(store) as Arc<dyn Store>, None)))
}

/// Opens the project's Git repository with the ledger's timeout.
///
/// # Errors
/// The project is not in a repository, or Git cannot be run.
pub(crate) fn repository(
    ledger: &GitLedger,
    session: &mut Session<'_>,
) -> Result<Repository, WorkflowError> {
    let folder = match session.project() {
        Ok(folder) => folder,
        Err(_) => session.trusted_folder(false)?,
    };
    Repository::open(&folder, git_surroundings(ledger.timeout(), session)).map_err(|error| {
        WorkflowError::of(Code::LedgerUnusable, &error)
            .hint("a ledger of kind `git` needs the project in a clone, and the program git")
    })
}

/// How git is run for this session.
pub(crate) fn git_surroundings(patience: Duration, session: &mut Session<'_>) -> Surroundings {
    let world = session;
    let interrupted = Arc::clone(&world.interrupted);
    Surroundings {
        program: "git".into(),
        environment: world.environment.clone(),
        patience,
        interrupted: Arc::new(move || interrupted.load(Ordering::SeqCst)),
        clock: Arc::clone(&world.clock),
    }
}

#[cfg(not(feature = "ledger-object-store"))]
fn bucket(
    _: &config::ObjectStoreLedger,
    _: Purpose,
    _: &mut Session<'_>,
) -> Result<Found, WorkflowError> {
    Err(WorkflowError::left_out("ledger-object-store"))
}

#[cfg(not(feature = "ledger-kubernetes"))]
fn namespace(
    _: &config::KubernetesLedger,
    _: Purpose,
    _: &mut Session<'_>,
) -> Result<Found, WorkflowError> {
    Err(WorkflowError::left_out("ledger-kubernetes"))
}

/// Opens the rollback guard of the configured ledger, even if the ledger no longer exists.
pub(crate) fn memory_of(
    config: &Config,
    ledger: &config::Ledger,
    session: &mut Session<'_>,
) -> Result<Result<Memory, LedgerError>, WorkflowError> {
    let store = match ledger {
        config::Ledger::Local(local) => {
            let place = path(config, local, session)?.display().to_string();
            return memory(&place, session);
        }
        config::Ledger::Git(git) => branch(git, Purpose::Make, session)?,
        config::Ledger::ObjectStore(store) => {
            bucket(store, Purpose::Use { files: false }, session)?
        }
        // Its cluster may be gone.
        config::Ledger::Kubernetes(cluster) => {
            return memory(&cluster.place(), session);
        }
    };
    match store {
        Ok((store, _)) => memory(&store.place(), session),
        Err(error) => Ok(Err(LedgerError::store(error, ""))),
    }
}

/// Opens this machine's record of what it has seen of a shared ledger.
fn memory(
    place: &str,
    session: &Session<'_>,
) -> Result<Result<Memory, LedgerError>, WorkflowError> {
    let folder = made(session)?.folder().private_folder_made("seen");
    let folder = folder.map_err(|error| WorkflowError::of(Code::LedgerUnusable, &error))?;
    Ok(Memory::open(folder, place))
}

/// Opens the local store for the journals of directory targets.
fn journals(project: &Label, session: &Session<'_>) -> Result<Local, WorkflowError> {
    let folder = made(session)?.folder().private_folder_made("journals");
    let folder = folder.map_err(|error| WorkflowError::of(Code::LedgerUnusable, &error))?;
    Local::create(&folder.path().join(project.as_str())).map_err(|error| {
        WorkflowError::new(Code::LedgerUnusable, "the journal of an apply cannot be kept")
            .because(error_chain::line(&error))
    })
}

fn made(session: &Session<'_>) -> Result<State, WorkflowError> {
    State::made(&session.state()?).map_err(|error| state_fault(Code::LedgerUnusable, &error))
}
