//! Implements `Preview` for OpenTofu and Terraform.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use countersign_core::document::ids::{Digest, ResourceId};
use countersign_gate::observe::{DriftInput, Preview, StateLinks};
use countersign_ledger::applied::Drift;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Effect, TargetIdentity};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::root_module::RootModule;
use countersign_plan::check::Observed;
use countersign_project::config::OpentofuTarget;
use countersign_project::custody::vault::Vault;
use countersign_risk::objects::observed::RelatedObjects;
use countersign_target::Inspect;
use countersign_target::evidence::{FactSet, Question};
use serde_json::Value;

use super::checkout::{Sources, bind_committed_lock_file, find_sources};
use super::mask::ModuleMasker;
use super::run_files::RunFiles;
use super::show_json::UNKNOWN;
use super::{evidence, observe, output_readers};
use crate::client::{Program, WorkDir};

/// A root module and everything needed to plan or apply it.
#[derive(Debug)]
pub struct ModuleTarget<'a> {
    /// The target's trusted configuration.
    pub target: &'a OpentofuTarget,
    /// The project's other root modules, as `ENVIRONMENT/TARGET`. They may read its outputs.
    pub neighbours: Vec<(String, &'a OpentofuTarget)>,
    /// A plan file of the user's own runner, which is read instead of planning the module.
    pub saved_plan: Option<PathBuf>,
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
    pub kept: Mutex<Option<PreparedModule>>,
    /// What the last observation has to say beside the plan.
    pub warnings: Mutex<Vec<String>>,
    /// The sources, once they were read.
    pub sources: SourcesCache,
}

/// A module's sources, read once for all questions that run no program.
#[derive(Debug, Default)]
pub struct SourcesCache {
    found: OnceLock<Sources>,
    /// The files that the expected plan binds. Another version may have chosen more.
    pub(super) planned: OnceLock<BTreeSet<String>>,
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
    pub(crate) tree: RunFiles,
    /// Declared last, so that the directory is deleted after the other fields are dropped.
    pub(crate) work_dir: WorkDir,
}

impl ModuleTarget<'_> {
    pub(super) fn sources(&self) -> Result<&Sources, observe::Error> {
        match self.sources.found.get() {
            Some(sources) => Ok(sources),
            None => find_sources(self).map(|found| self.sources.found.get_or_init(|| found)),
        }
    }

    pub(super) fn identity(&self, lineage: String) -> TargetIdentity {
        TargetIdentity::Opentofu {
            program: self.target.program.name().to_owned(),
            path: self.target.path.to_string(),
            workspace: self.target.workspace.clone(),
            lineage,
        }
    }

    /// A variable of the user's environment, unless it is empty.
    pub(super) fn variable(&self, name: &str) -> Option<&OsString> {
        let found =
            self.environment.iter().find(|(known, value)| known == name && !value.is_empty());
        found.map(|(_, value)| value)
    }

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
    fn identify(&self) -> Result<(), countersign_gate::observe::ObserveError> {
        if !self.will_apply {
            return Ok(());
        }
        let (observed, prepared) = self.plan_module(self.proposal.clone())?;
        self.keep_for_apply(PreparedModule { observed: Some(observed), ..prepared });
        Ok(())
    }

    fn observe(
        &self,
        proposal: Proposal,
    ) -> Result<Observed, countersign_gate::observe::ObserveError> {
        let (observed, prepared) = self.plan_module(proposal)?;
        self.keep_for_apply(prepared);
        Ok(observed)
    }

    fn expect_plan(&self, planned: &Effect) {
        let paths = planned.module().into_iter().flat_map(|module| module.files.keys().cloned());
        self.sources.planned.get_or_init(|| paths.collect());
    }

    fn uses_any_file(
        &self,
        files: &BTreeSet<String>,
    ) -> Result<bool, countersign_gate::observe::ObserveError> {
        let sources = self.sources()?;
        Ok(files.iter().any(|path| sources.may_depend_on(path)))
    }

    fn edited_since(
        &self,
        planned: &Effect,
    ) -> Result<Vec<String>, countersign_gate::observe::ObserveError> {
        let Some(planned) = planned.module() else { return Ok(Vec::new()) };
        let mut sources = find_sources(self)?;
        if self.proposal.is_saved_plan() {
            bind_committed_lock_file(&mut sources).map_err(observe::Error::from)?;
        }
        sources.also_bind(planned.files.keys()).map_err(observe::Error::from)?;
        let now = sources.digests();
        let all: BTreeSet<&String> = planned.files.keys().chain(now.keys()).collect();
        Ok(all
            .into_iter()
            .filter(|path| planned.files.get(*path) != now.get(*path))
            .cloned()
            .collect())
    }

    fn state_links(&self) -> StateLinks {
        // A module that cannot be read fails when it is applied, and `after` still holds for it.
        let found = self.sources().map(|Sources { code, checkout, .. }| {
            code.state_links(self.target, checkout, &checkout.storage.top)
        });
        found.unwrap_or_default()
    }

    fn refers_to_output(&self, output: &ResourceId) -> bool {
        self.sources().is_ok_and(|sources| output_readers::refers_to(sources, output))
    }

    fn observe_code(&self, proposal: Proposal, earlier: &str) -> Option<Observed> {
        let sources = self.sources().ok().filter(|sources| sources.code.unparsed.is_empty())?;
        let module = RootModule {
            files: sources.digests(),
            planned_after: Some(earlier.to_owned()),
            ..RootModule::default()
        };
        Some(Observed {
            proposal,
            target: self.identity(self.target.lineage.as_deref().unwrap_or(UNKNOWN).to_owned()),
            changes: Vec::new(),
            content: Content::Module(Box::new(module)),
            masking: String::new(),
            other_objects: RelatedObjects::default(),
            related: None,
        })
    }

    fn drift(
        &self,
        input: DriftInput<'_>,
    ) -> Result<Drift, countersign_gate::observe::ObserveError> {
        super::drift::compare(self, input.record)
    }

    fn notes(&self, _effect: &Effect) -> Vec<String> {
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Inspect for ModuleTarget<'_> {
    fn evidence(
        &self,
        question: &Question,
    ) -> Result<FactSet, countersign_gate::observe::ObserveError> {
        Ok(evidence::gather(question, self)?)
    }

    fn proposal_guide(&self) -> &'static str {
        include_str!("proposal_guide.txt")
    }
}
