//! Implements `Preview` for OpenTofu and Terraform.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::Value;

use super::mask::ModuleMasker;
use super::{evidence, observe};
use crate::config::OpentofuTarget;
use crate::custody::vault::Vault;
use crate::document::effect::Effect;
use crate::document::ids::Digest;
use crate::document::proposal::Proposal;
use crate::evidence::{FactSet, Question};
use crate::target::{self, Observed, Preview};
use crate::targets::opentofu::client::{Program, WorkDir};

/// A root module and everything needed to plan or apply it.
#[derive(Debug)]
pub struct ModuleTarget<'a> {
    /// The target's trusted configuration.
    pub target: &'a OpentofuTarget,
    /// The project's folder.
    pub project: &'a Path,
    /// The proposal, needed to resume an apply.
    pub proposal: Proposal,
    /// The user's environment. The program inherits only the variables that the target names.
    pub environment: Vec<(OsString, OsString)>,
    /// The secrets that the proposal refers to.
    pub vault: Arc<Vault>,
    /// Set when the run is interrupted.
    pub interrupted: Arc<AtomicBool>,
    /// Whether to run in a sandbox because the module is untrusted.
    pub sandboxed: bool,
    /// The parent of the working directories, inside the user's state folder.
    pub work_root: PathBuf,
    /// Whether policies evaluate the program's JSON plan.
    pub includes_plan_json: bool,
    /// The limit on the total size of a module's files.
    pub max_source_bytes: u64,
    /// Whether the plan is about to be applied.
    pub will_apply: bool,
    /// The plan file from the last observation.
    pub(crate) kept: Mutex<Option<PreparedModule>>,
    pub(crate) warnings: Mutex<Vec<String>>,
}

/// A plan file that is ready to apply. It is deleted on drop.
#[derive(Debug)]
pub struct PreparedModule {
    pub(crate) program: Program,
    /// The plan file and its digest.
    pub(crate) plan: (PathBuf, Digest),
    /// The JSON plan. Contains secrets.
    pub(crate) document: Value,
    pub(crate) mask: ModuleMasker,
    /// The observation, until it is taken.
    pub(crate) observed: Option<Observed>,
    /// Declared last, so that the directory is deleted after the other fields are dropped.
    pub(crate) work_dir: WorkDir,
}

impl ModuleTarget<'_> {
    /// Takes the last observation's plan file to apply it; `None` if none was kept.
    pub(crate) fn take_prepared(&self) -> Option<PreparedModule> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Stores a plan file for later use.
    pub(crate) fn store_prepared(&self, prepared: PreparedModule) {
        *self.kept.lock().unwrap_or_else(PoisonError::into_inner) = Some(prepared);
    }

    /// Plans the module and returns the observation and the plan file.
    pub(crate) fn plan_module(
        &self,
        proposal: Proposal,
    ) -> Result<(Observed, PreparedModule), observe::Error> {
        // An earlier plan would still hold the working directory.
        drop(self.take_prepared());
        observe::observe(proposal, self)
    }

    fn keep_for_apply(&self, prepared: PreparedModule) {
        if self.will_apply {
            self.store_prepared(prepared);
        }
    }
}

impl Preview for ModuleTarget<'_> {
    /// When resuming an apply, plans the remaining changes so that obstacles surface early.
    fn identify(&self) -> Result<(), target::ObserveError> {
        if !self.will_apply {
            return Ok(());
        }
        let (observed, prepared) = self.plan_module(self.proposal.clone())?;
        self.keep_for_apply(PreparedModule { observed: Some(observed), ..prepared });
        Ok(())
    }

    fn observe(&self, proposal: Proposal) -> Result<Observed, target::ObserveError> {
        let (observed, prepared) = self.plan_module(proposal)?;
        self.keep_for_apply(prepared);
        Ok(observed)
    }

    fn uses_any_file(&self, files: &BTreeSet<String>) -> Result<bool, target::ObserveError> {
        Ok(observe::reads_any(self, files)?)
    }

    fn edited_since(&self, planned: &Effect) -> Result<Vec<String>, target::ObserveError> {
        let planned = planned.module.as_ref().map(|module| &module.files);
        Ok(planned.map_or_else(|| Ok(Vec::new()), |files| observe::edited_since(self, files))?)
    }

    fn evidence(&self, question: &Question) -> Result<FactSet, target::ObserveError> {
        Ok(evidence::gather(question, self)?)
    }

    fn proposal_guide(&self) -> &'static str {
        include_str!("proposal_guide.txt")
    }

    fn notes(&self, _effect: &Effect) -> Vec<String> {
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
