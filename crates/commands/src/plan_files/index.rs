//! Finds the plans of a project, in the work tree or else in the history of the checkout.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::Path;

use countersign_change::request::{RemovedPlan, WorkTree, removed_plans};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::Plan;
use countersign_project::files;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::git::GitEnvironment;
use countersign_project::trusted::Trusted;
use countersign_verify::change::Change;

use crate::Session;
use crate::ledger::open::git_environment;
use crate::session::checkout;

/// How many plans of the history are in memory at once.
const BATCH: usize = 32;

/// Finds plans by their digests. Nothing is read until it is needed.
pub(crate) struct PlanIndex<'p> {
    project: &'p Path,
    limit: u64,
    git: GitEnvironment,
    names: OnceCell<BTreeMap<Digest, String>>,
    /// `None` outside a checkout.
    removed: OnceCell<Option<(WorkTree, BTreeMap<Digest, RemovedPlan>)>>,
}

impl<'p> PlanIndex<'p> {
    pub(crate) fn new(project: &'p Path, trusted: &Trusted, git: GitEnvironment) -> Self {
        let limit = u64::try_from(trusted.config.limits.max_plan_bytes).unwrap_or(u64::MAX);
        Self { project, limit, git, names: OnceCell::new(), removed: OnceCell::new() }
    }

    /// The name that a plan's folder has or had.
    pub(crate) fn folder(&self, plan: Digest) -> Option<&String> {
        self.name_in_work_tree(plan).or_else(|| Some(&self.removed()?.1.get(&plan)?.name))
    }

    /// A plan that a receipt names. It was verified when it was applied.
    pub(crate) fn document(&self, plan: Digest) -> Option<PlanDocument> {
        let bytes = match self.name_in_work_tree(plan) {
            Some(name) => self.read(name)?,
            None => {
                let (tree, removed) = self.removed()?;
                let blob = std::slice::from_ref(&removed.get(&plan)?.blob);
                crlf_to_lf(tree.repository().blobs(blob, self.limit).ok()?.pop()??)
            }
        };
        if Digest::of(&bytes) != plan {
            return None;
        }
        if Change::is_meant(&bytes) {
            return Some(Plan::open(bytes).ok()?.document().clone());
        }
        serde_json::from_value(countersign_plan::read_unverified(&bytes).ok()?).ok()
    }

    pub(crate) fn read(&self, name: &str) -> Option<Vec<u8>> {
        let folder =
            files::open_folder(self.project).ok()?.folder(&format!("plans/{name}")).ok()?;
        super::folder::read_document(&folder, self.limit).ok().map(crlf_to_lf)
    }

    pub(crate) fn name_in_work_tree(&self, plan: Digest) -> Option<&String> {
        let list = || {
            let all =
                files::open_folder(self.project).and_then(|root| root.folder("plans")?.entries());
            let names = all.unwrap_or_default().into_iter().map(|entry| entry.name);
            names.filter_map(|name| Some((Digest::of(&self.read(&name)?), name))).collect_map()
        };
        self.names.get_or_init(list).get(&plan)
    }

    fn removed(&self) -> Option<&(WorkTree, BTreeMap<Digest, RemovedPlan>)> {
        self.removed.get_or_init(|| self.read_removed()).as_ref()
    }

    fn read_removed(&self) -> Option<(WorkTree, BTreeMap<Digest, RemovedPlan>)> {
        let tree = WorkTree::discover(self.project, &self.git).ok()?;
        let mut by_digest = BTreeMap::new();
        for batch in removed_plans(&tree, &tree.repository().head().ok()??).ok()?.chunks(BATCH) {
            let ids: Vec<_> = batch.iter().map(|plan| plan.blob.clone()).collect();
            let blobs = tree.repository().blobs(&ids, self.limit.saturating_mul(BATCH as u64));
            for (plan, bytes) in batch.iter().zip(blobs.unwrap_or_default()) {
                by_digest.extend(bytes.map(|bytes| (Digest::of(&crlf_to_lf(bytes)), plan.clone())));
            }
        }
        Some((tree, by_digest))
    }
}

/// How Git is run to read plans from the history.
pub(crate) fn git_for_history(session: &Session<'_>) -> GitEnvironment {
    git_environment(checkout::LOCAL_TIMEOUT, session)
}
