//! Selects the ledger of a target, an environment or the project from the trusted configuration.
//! Hints include the flags that select the same ledger.

use std::sync::Arc;

use clap::Args;
use countersign_change::request::target_of_plan;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::error_chain;
use countersign_ledger::{Ledger, LedgerError, TargetKey};
use countersign_project::config::{self, Config, Target};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use super::open::{self, OpenMode};
use crate::Session;
use crate::session::external_access;

/// Selects a ledger. Defaults to the project's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct LedgerSelection {
    /// Use this environment's ledger, if it has its own
    #[arg(long, value_name = "ENVIRONMENT")]
    pub(crate) env: Option<Label>,
    /// Use this target's ledger, if it has its own (needs --env with several environments)
    #[arg(long)]
    pub(crate) target: Option<Label>,
}

impl LedgerSelection {
    /// The ledger of one target.
    pub fn of(environment: &Label, target: &Label) -> Self {
        Self { env: Some(environment.clone()), target: Some(target.clone()) }
    }

    /// Selects the ledger of the plan's target, or the project's if the plan is unreadable.
    pub fn for_plan(plan: &[u8]) -> Self {
        let (env, target) = target_of_plan(plan).unzip();
        Self { env, target }
    }

    /// Validates the names. A target without an environment defaults to the only environment.
    ///
    /// # Errors
    /// A name that the configuration does not have.
    pub fn resolve(self, config: &Config) -> Result<Self, WorkflowError> {
        let env = match (&self.env, &self.target) {
            (None, Some(target)) => Some(config.only_environment().ok_or_else(|| {
                WorkflowError::new(Code::Error, format!("target {target} needs an environment"))
                    .hint("name it with --env")
            })?),
            (Some(_), _) | (None, None) => self.env,
        };
        match (&env, &self.target) {
            (Some(environment), Some(target)) => {
                config.target(environment, target).map_err(WorkflowError::general)?;
            }
            (Some(environment), None) => {
                config.environment(environment).map_err(WorkflowError::general)?;
            }
            (None, _) => {}
        }
        Ok(Self { env, target: self.target })
    }

    /// How the ledger is configured.
    pub fn configured<'c>(&self, config: &'c Config) -> &'c config::Ledger {
        match (&self.env, &self.target) {
            (Some(environment), Some(target)) => config.ledger_of(environment, target),
            (Some(environment), None) => {
                let own = config.environments.get(environment);
                own.and_then(|found| found.ledger.as_ref()).unwrap_or(&config.ledger)
            }
            (None, _) => &config.ledger,
        }
    }

    /// Opens the ledger.
    ///
    /// # Errors
    /// Any [`LedgerError`], with its code.
    pub fn open(
        &self,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Arc<Ledger>, WorkflowError> {
        self.open_cached(trusted, session)?
            .map_err(|error| self.error_with_hints(&error, &trusted.config))
    }

    /// Opens the ledger. Returns `None` if its settings are not confirmed, or if it is local and
    /// missing, because it may exist on another machine. A missing shared ledger is an error.
    ///
    /// # Errors
    /// Any other [`LedgerError`], with its code.
    pub fn open_if_available(
        &self,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Option<Arc<Ledger>>, WorkflowError> {
        self.open_optional(trusted, session)?
            .map_err(|error| self.error_with_hints(&error, &trusted.config))
    }

    /// The same for an approver, who may have no credentials for a bucket or a cluster. A shared ledger
    /// that cannot be reached gets a warning: only an apply decides whether approvals are used up.
    ///
    /// # Errors
    /// Any other [`LedgerError`], with its code.
    pub(crate) fn open_if_reachable(
        &self,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Option<Arc<Ledger>>, WorkflowError> {
        match self.open_optional(trusted, session)? {
            Err(error @ LedgerError::Unusable { .. }) if !self.is_local(&trusted.config) => {
                let cause = Untrusted::prose(error_chain::to_line(&error));
                session.warn(&format!("Not checked: whether it was applied already; {cause}"));
                Ok(None)
            }
            opened => opened.map_err(|error| self.error_with_hints(&error, &trusted.config)),
        }
    }

    fn open_optional(
        &self,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Result<Option<Arc<Ledger>>, LedgerError>, WorkflowError> {
        if !self.is_local(&trusted.config) {
            let told = session.with_cache(|known| known.external_access.is_some());
            if let Err(fault) = external_access::ensure_confirmed(&trusted.config, session) {
                if !told {
                    session.warn(&countersign_review::error_text(&fault, None));
                }
                return Ok(Ok(None));
            }
        }
        Ok(match self.open_cached(trusted, session)? {
            Err(LedgerError::Missing(_)) if self.is_local(&trusted.config) => Ok(None),
            opened => opened.map(Some),
        })
    }

    fn open_cached(
        &self,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Result<Result<Arc<Ledger>, LedgerError>, WorkflowError> {
        let config = &trusted.config;
        let target = self.env.clone().zip(self.target.clone());
        session.set_current_target(
            target.map(|(environment, target)| TargetKey { environment, target }),
        );
        let configured = self.configured(config);
        let files = self.is_directory_target(config);
        if let Some(ledger) = session.cached_ledger(configured, files) {
            return Ok(Ok(ledger));
        }
        let opened = open::open(config, configured, OpenMode::Existing { files }, session)?;
        let ledger = opened.and_then(|opened| Ledger::open(opened.backend, &config.name));
        Ok(ledger.map(|ledger| session.cache_ledger(configured.clone(), files, ledger)))
    }

    fn is_local(&self, config: &Config) -> bool {
        matches!(self.configured(config), config::Ledger::Local(_))
    }

    /// Whether the selected target is a local folder.
    fn is_directory_target(&self, config: &Config) -> bool {
        let target = self.env.as_ref().zip(self.target.as_ref());
        let target = target.and_then(|(env, target)| config.target(env, target).ok());
        target.and_then(Target::as_directory).is_some()
    }

    fn error_with_hints(&self, error: &LedgerError, config: &Config) -> WorkflowError {
        let fault = WorkflowError::from_error(error.code(), error);
        if !matches!(error, LedgerError::Missing(_)) {
            return fault.hint(error.hint());
        }
        let fault = match self.is_local(config) {
            true => fault.hint(
                "this project's ledger is a directory on the computer that ran `init`: run this there, or share the ledger with `countersign ci setup HOST`",
            ),
            false => fault.hint(
                "if a ledger existed, find out who removed it and restore it: in an empty one, approvals that were spent count again",
            ),
        };
        fault.hint(format!(
            "`countersign ledger create{}` makes an empty one; an apply never does",
            self.flags(config)
        ))
    }

    /// The minimal flags that select this ledger.
    fn flags(&self, config: &Config) -> String {
        let Some(env) = &self.env else {
            return String::new();
        };
        let of_env = Self { env: Some(env.clone()), target: None }.configured(config);
        let own = self.configured(config);
        match &self.target {
            Some(target) if own != of_env => format!(" --env {env} --target {target}"),
            Some(_) | None if own != &config.ledger => format!(" --env {env}"),
            Some(_) | None => String::new(),
        }
    }
}
