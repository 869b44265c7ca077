//! Asks the gate about one change, with what the whole branch says about it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_change::request::{Authors, export_path};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_core::trust::root::{self, TrustRoot};
use countersign_gate::request::{Admission, AdmissionInputs, admit};
use countersign_gate::standing::{self, StandingFolder};
use countersign_project::config::Freeze;
use countersign_project::files;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::Builds;

use super::repositories::Repositories;
use super::step::Step;
use super::surroundings::Objects;
use crate::Session;
use crate::session::builds;

/// A change to judge. The plans are read from the step, which also gives the time.
#[derive(Clone, Copy)]
pub(super) struct Question<'a> {
    pub(super) step: &'a Step<'a>,
    pub(super) before: &'a ObjectId,
    pub(super) after: &'a ObjectId,
    /// The rules of `before`.
    pub(super) rules: &'a Trusted,
    pub(super) plans: &'a BTreeSet<String>,
    pub(super) authors: &'a Authors,
    pub(super) is_used: &'a dyn Fn(&ApprovalId) -> bool,
}

/// What counts for every change that is not published, wherever it is on the branch.
pub(super) struct Judge<'a> {
    pub(super) repositories: &'a Repositories<'a>,
    builds: Arc<Builds>,
    /// The standing approvals of the tip. They count by their signatures.
    standing: Vec<StandingFolder>,
    /// The trust roots whose revocations count.
    later_roots: Vec<TrustRoot>,
    /// The freezes that the newest accepted rules have in force now, by environment.
    freezes: BTreeMap<Label, Freeze>,
}

impl<'a> Judge<'a> {
    pub(super) fn new(
        repositories: &'a Repositories<'a>,
        tip: &ObjectId,
        session: &Session<'_>,
    ) -> Result<Self, WorkflowError> {
        let (tree, copy) = (&repositories.tree, repositories.scratch()?);
        let (repository, prefix) = (tree.repository(), tree.prefix());
        // Anybody may have written the tip. What cannot be read there allows nothing, and revokes nothing.
        let _no_standing_approval =
            export_path(tree, tip, &format!("{prefix}{}", standing::FOLDER), &copy);
        let root = repository.file(tip, &format!("{prefix}trust.json"), root::MAX_BYTES as u64);
        let root = root.ok().flatten().and_then(|bytes| TrustRoot::parse(&bytes).ok());
        Ok(Self {
            repositories,
            builds: Arc::new(builds::start(repository.clone(), prefix.to_owned(), session)?),
            standing: StandingFolder::read_all(&files::open_folder(copy.path())?),
            later_roots: Vec::from_iter(root),
            freezes: BTreeMap::new(),
        })
    }

    /// Lets the newest accepted rules count for the changes before them too.
    pub(super) fn add_newest_rules(&mut self, rules: &Trusted, now: Instant) {
        self.later_roots.push(rules.root.clone());
        let in_force = |name: &Label| Some((name.clone(), rules.config.freeze_at(name, now)?));
        self.freezes = rules.config.environments.keys().filter_map(in_force).collect_map();
    }

    pub(super) fn ask(
        &self,
        question: Question<'_>,
        session: &mut Session<'_>,
    ) -> Result<Admission, WorkflowError> {
        let Question { step, before, after, plans, is_used, .. } = question;
        let mut rules = question.rules.clone();
        rules.standing.clone_from(&self.standing);
        // The gate judges at the time when the commit was first seen, but a freeze is about the time of
        // publishing. So it gets only those that are in force now, as if they had begun by then.
        for (name, environment) in &mut rules.config.environments {
            let from = step.waiting.first_seen;
            let freeze = self.freezes.get(name).map(|freeze| Freeze { from, ..freeze.clone() });
            environment.freezes = Vec::from_iter(freeze);
        }
        let inputs = AdmissionInputs {
            tree: &self.repositories.tree,
            before,
            after,
            trusted: &rules,
            plans,
            records: &step.with_records,
            authors: question.authors,
            rejected: &step.rejected,
            is_used,
            later_roots: &self.later_roots,
        };
        let mut objects = Objects {
            repositories: self.repositories,
            builds: &self.builds,
            rules: &rules,
            after,
            first_seen: step.waiting.first_seen,
            session,
        };
        admit(inputs, &mut objects)
    }
}
