//! Answers the gate's questions from Git's objects, because the publisher has no checkout.

use std::borrow::Cow;
use std::path::Path;
use std::sync::Arc;

use countersign_change::request::{
    ChangeSet, ProposalMetadata, RecordSet, RequestError, TargetEdits, TargetName,
};
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_directory::preview::Directory;
use countersign_gate::request::Surroundings;
use countersign_gate::{OfflineChecks, Refusal};
use countersign_ledger::Ledger;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::attestations::PlanFiles;
use countersign_project::config::DirectoryTarget;
use countersign_project::files::Scratch;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::Builds;

use super::repositories::Repositories;
use crate::Session;
use crate::plan::planner::{self, Planner};
use crate::targets::release;

/// One change, as the gate sees it.
pub(super) struct Objects<'a, 's> {
    pub(super) repositories: &'a Repositories<'a>,
    pub(super) builds: &'a Arc<Builds>,
    pub(super) rules: &'a Trusted,
    /// The commit or tree that has the files after the change.
    pub(super) after: &'a ObjectId,
    pub(super) first_seen: Instant,
    pub(super) session: &'a mut Session<'s>,
}

impl Objects<'_, '_> {
    /// A project folder with nothing but the regular files of a plain target.
    fn export(&self, target: &DirectoryTarget) -> Result<Scratch, WorkflowError> {
        let (tree, copy) = (&self.repositories.tree, self.scratch()?);
        let folder = format!("{}{}", tree.prefix(), target.path.prefix());
        let mut entries = tree.repository().tree(self.after, folder.strip_suffix('/'))?;
        entries.retain(|entry| {
            let inner = entry.path.strip_prefix(&folder);
            entry.kind.is_file() && inner.is_some_and(|inner| target.owns(inner))
        });
        let ids = Vec::from_iter(entries.iter().map(|entry| entry.id.clone()));
        let blobs = tree.repository().blobs(&ids, self.rules.config.limits.max_read_bytes())?;
        for (entry, bytes) in entries.iter().zip(blobs) {
            let bytes = bytes.ok_or_else(|| RequestError::MissingBlob(entry.id.to_string()))?;
            copy.write(entry.path.strip_prefix(tree.prefix()).unwrap_or(&entry.path), &bytes)?;
        }
        Ok(copy)
    }

    /// Runs a workflow that looks for a project, in an empty one that has this round's builds.
    fn in_empty_project<T>(
        &self,
        workflow: impl FnOnce(&mut Session<'_>) -> Result<T, WorkflowError>,
    ) -> Result<T, WorkflowError> {
        let project = self.scratch()?;
        project.write("countersign.toml", b"")?;
        let path = project.path();
        let context = Arc::new(self.session.with_trusted_folder(path).in_folder(path.to_owned()));
        context.with_cache(|known| known.builds.insert(path.to_owned(), Arc::clone(self.builds)));
        workflow(&mut Session::silent(&context))
    }
}

impl Surroundings for Objects<'_, '_> {
    fn now(&self) -> Instant {
        self.first_seen
    }

    fn worker(&self) -> &Path {
        &self.session.program
    }

    fn scratch(&self) -> Result<Scratch, WorkflowError> {
        self.repositories.scratch()
    }

    fn progress(&mut self, step: &str) {
        self.session.progress(step);
    }

    fn builds(&mut self) -> Result<Arc<Builds>, WorkflowError> {
        Ok(Arc::clone(self.builds))
    }

    fn plan_files(&mut self, name: &str, records: &RecordSet) -> Result<PlanFiles, WorkflowError> {
        Ok(records.plan_files(name, self.rules)?)
    }

    fn ledger(&mut self, _: Option<TargetName>) -> Result<Arc<Ledger>, WorkflowError> {
        Err(WorkflowError::new(Code::Error, "the publisher reads no ledger"))
    }

    fn drift(&mut self, checks: &OfflineChecks) -> Option<Refusal> {
        let (plan, config) = (checks.plan(), &self.rules.config);
        let Proposal { environment, target, .. } = &plan.document().proposal;
        let target = config.target(environment, target).ok()?.as_directory()?;
        if target.render.is_some() || plan.document().effect.target.source_scope().is_some() {
            return None;
        }
        let copy = match self.export(target) {
            Ok(copy) => copy,
            Err(error) => return Some(Refusal::Incomplete(vec![error.message().to_owned()])),
        };
        let (project, target) = (copy.path(), Cow::Borrowed(target));
        let files = Directory { project, target, limits: &config.limits };
        // The plan's own files are written already.
        countersign_gate::ensure_no_drift(plan.clone(), self.rules, self.worker(), &files, true)
            .err()
    }

    fn is_current_release(
        &mut self,
        proposal: &Proposal,
        changes: &ChangeSet,
    ) -> Result<bool, WorkflowError> {
        let config = &self.rules.config;
        self.in_empty_project(|session| release::is_current(proposal, changes, config, session))
    }

    fn plan_edits(
        &mut self,
        names: ProposalMetadata,
        edits: &TargetEdits,
    ) -> Result<Plan, WorkflowError> {
        let surroundings =
            planner::Surroundings::Git { tree: &self.repositories.tree, builds: self.builds };
        let planner =
            Planner { rules: self.rules, after: self.after, in_change: None, surroundings };
        self.in_empty_project(|session| planner.plan_unattended(names, edits, session))
    }
}
