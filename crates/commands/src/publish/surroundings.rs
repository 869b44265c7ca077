//! Answers the gate's questions from Git's objects, because the publisher has no checkout.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use countersign_change::request::{
    ChangeSet, ProposalMetadata, RequestError, TargetEdits, TargetName, WorkTree, edit_proposal,
    is_plan_record,
};
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_directory::preview::{Directory, RenderedDirectory};
use countersign_gate::request::{PlanFiles, Surroundings};
use countersign_gate::{OfflineChecks, Refusal};
use countersign_ledger::Ledger;
use countersign_manifest::document::operation::Consent;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::attestations::Attestations;
use countersign_project::config::DirectoryTarget;
use countersign_project::files::Scratch;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::git::{ObjectId, TreeEntry};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::Builds;
use countersign_verify::records::{CHANGE_FILE, PLAN_FILE, RecordFiles};

use super::repositories::Repositories;
use crate::targets::release;
use crate::{Session, plan};

/// The most that is read of a plan's folder, beyond the plan itself.
const MAX_STATEMENT_BYTES: u64 = 64 << 20;

/// One change, as the gate sees it.
pub(super) struct Objects<'a, 's> {
    pub(super) repositories: &'a Repositories<'a>,
    pub(super) builds: &'a Arc<Builds>,
    pub(super) rules: &'a Trusted,
    /// The commit or tree that has the plans.
    pub(super) commit: &'a ObjectId,
    /// The commit or tree that has the files after the change.
    pub(super) after: &'a ObjectId,
    pub(super) first_seen: Instant,
    pub(super) session: &'a mut Session<'s>,
}

/// Reads `plans/NAME` of a commit. A folder without a plan gives no bytes.
pub(super) fn read_plan(
    tree: &WorkTree,
    commit: &ObjectId,
    name: &str,
    rules: &Trusted,
) -> Result<PlanFiles, WorkflowError> {
    let mut files = read_folder(tree, commit, name, rules)?;
    let bytes = files.remove(PLAN_FILE).or_else(|| files.get(CHANGE_FILE).cloned());
    let mut attestations = Attestations::from_files(&files);
    if let Some(change) = tree.change_listing(commit, name)? {
        attestations
            .add_change(Attestations::from_files(&read_folder(tree, commit, &change, rules)?));
    }
    Ok(PlanFiles { bytes: crlf_to_lf(bytes.unwrap_or_default()), attestations })
}

fn read_folder(
    tree: &WorkTree,
    commit: &ObjectId,
    name: &str,
    rules: &Trusted,
) -> Result<RecordFiles, WorkflowError> {
    let folder = format!("{}plans/{name}", tree.prefix());
    let mut entries = tree.repository().tree(commit, Some(&folder))?;
    entries.retain(|entry| entry.kind.is_file() && is_plan_record(tree.prefix(), &entry.path));
    let limit = u64::try_from(rules.config.limits.max_plan_bytes).unwrap_or(u64::MAX);
    let mut files = BTreeMap::new();
    for (path, bytes) in read_files(tree, entries, limit.saturating_add(MAX_STATEMENT_BYTES))? {
        files.insert(path.get(folder.len() + 1..).unwrap_or_default().to_owned(), bytes);
    }
    Ok(files)
}

fn read_files(
    tree: &WorkTree,
    entries: Vec<TreeEntry>,
    limit: u64,
) -> Result<Vec<(String, Vec<u8>)>, RequestError> {
    let ids: Vec<ObjectId> = entries.iter().map(|entry| entry.id.clone()).collect();
    let blobs = entries.into_iter().zip(tree.repository().blobs(&ids, limit)?);
    blobs
        .map(|(entry, bytes)| {
            Ok((entry.path, bytes.ok_or_else(|| RequestError::NoBase(entry.id.to_string()))?))
        })
        .collect()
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
        for (path, bytes) in read_files(tree, entries, self.rules.config.limits.max_read_bytes())? {
            copy.write(path.strip_prefix(tree.prefix()).unwrap_or(&path), &bytes)?;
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

    fn plan_files(&mut self, name: &str) -> Result<PlanFiles, WorkflowError> {
        read_plan(&self.repositories.tree, self.commit, name, self.rules)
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
        let (rules, config) = (self.rules, &self.rules.config);
        let TargetEdits { environment, target: name, files, .. } = edits;
        let target = config.target(environment, name).map_err(WorkflowError::general)?;
        let Some(target) = target.as_directory() else {
            return self
                .in_empty_project(|session| plan::plan_unattended(names, edits, rules, session));
        };
        let proposal =
            edit_proposal(names, files, Consent::Refused).map_err(WorkflowError::general)?;
        let limits = &config.limits;
        if target.render.is_some() {
            let built = self.builds.build(config, environment, name, self.after);
            let built = built.map_err(|error| error.of_target(name))?;
            let folder = RenderedDirectory { built, target, limits, executes: false };
            return Ok(plan::plan_observed_edits(proposal, files.clone(), &folder, rules)?.0);
        }
        let copy = self.export(target)?;
        let folder = Directory { project: copy.path(), target: Cow::Borrowed(target), limits };
        Ok(plan::plan_observed_edits(proposal, files.clone(), &folder, rules)?.0)
    }
}
