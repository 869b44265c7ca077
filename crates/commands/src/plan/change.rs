//! Writes the `change.json` of a pull request, which lists its plans and has their diffs.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{TextChange, config_at, protected_tip, taken_names};
use countersign_core::document::ids::Label;
use countersign_core::document::source_edit::{SourceContent, SourceEdit};
use countersign_gate::policy::live_text::StorablePlan;
use countersign_gate::request::whole_paths;
use countersign_gate::{quorum_class, verify_planner};
use countersign_manifest::document::effect::Class;
use countersign_plan::Plan;
use countersign_plan::in_change::digest_of_other_paths;
use countersign_project::attestations::{Attestations, STATEMENT_FILE, changes_in};
use countersign_project::files::Mode;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::change::{Change, ChangeContent, EnvironmentEntry, NAME_SUFFIX, PlanEntry};
use countersign_verify::records::{CHANGE_FILE, PLAN_FILE};

use super::edits::{EditsToPlan, branch_label};
use super::{PlanOutcome, PlanningContext, existing, write};
use crate::Session;
use crate::plan_files::receipts::was_applied;

/// What has become of the changes in `plans/`.
#[derive(Default)]
pub(super) struct ChangeUpdate {
    /// The name of the pull request's change, if it signs paths outside its plans.
    pub(super) name: Option<String>,
    /// The changes that no longer fit.
    pub(super) deleted: Vec<String>,
}

impl EditsToPlan {
    /// The edits outside targets: those that the change itself signs, and those that get plans, because
    /// policies must see their objects or because one `has_plan` already.
    pub(super) fn split_other_files(
        &self,
        mut has_plan: impl FnMut(&TextChange) -> bool,
    ) -> (Vec<TextChange>, Vec<TextChange>) {
        let texts = self.other_files.iter().cloned();
        texts.partition(|text| self.makes_change && !text.has_objects() && !has_plan(text))
    }
}

impl PlanningContext<'_> {
    /// Whether the plans of all these edits go into a change.
    pub(super) fn makes_change(&self, found: &EditsToPlan) -> Result<bool, WorkflowError> {
        let (args, EditsToPlan { tree, changes, taken, .. }) = (self.args, found);
        let is_pull_request = args.base.is_some() && args.env.is_none() && args.target.is_none();
        if !is_pull_request || !self.trusted.config.signs_changes() {
            return Ok(false);
        }
        // The check goes by the rules of the base, and may run a release that knows no later ones.
        if !config_at(tree, &changes.before)?.is_some_and(|earlier| earlier.signs_changes()) {
            return Ok(false);
        }
        if args.request_author.is_some() || self.has_own_change(found)? {
            return Ok(true);
        }
        // Whoever names plans addresses them one by one, and expects nothing else in `plans/`.
        if args.name.is_some() {
            return Ok(false);
        }
        // Plans that were made one by one keep their bytes, and so their approvals.
        if args.locked || !write::names_in_use(&self.root, false).is_subset(taken) {
            return Ok(false);
        }
        // Edits that are merged already belong to no pull request.
        let Some(tip) = protected_tip(tree)? else { return Ok(true) };
        let repository = tree.repository();
        let left_at = tree.base(Some(tip.as_str())).unwrap_or_else(|_| changes.before.clone());
        Ok(repository.merge_base(&left_at, &changes.before)?.is_none_or(|common| common == left_at))
    }

    /// Whether the branch has a change already. With an old commit as the base, those that were merged
    /// since are new too, and belong to other pull requests.
    fn has_own_change(&self, found: &EditsToPlan) -> Result<bool, WorkflowError> {
        let changes = self.unmerged_changes(found);
        if changes.is_empty() {
            return Ok(false);
        }
        let merged = taken_names(&found.tree, None)?;
        Ok(changes.iter().any(|change| !merged.contains(change.content().name.as_str())))
    }

    /// Writes the change of the `planned` plans and the `other_files`. One that still fits stays as it is,
    /// with its approvals.
    pub(super) fn update_change(
        &self,
        found: &EditsToPlan,
        planned: &[String],
        other_files: &[TextChange],
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<ChangeUpdate, WorkflowError> {
        if !found.makes_change || self.args.locked {
            return Ok(ChangeUpdate::default());
        }
        let wanted = self.change_content(found, planned, other_files, done, session)?;
        let mut earlier = self.unmerged_changes(found);
        let before = BTreeSet::from_iter(earlier.iter().map(Change::digest));
        let mut update = ChangeUpdate::default();
        if !wanted.environments.is_empty() {
            let fitting =
                earlier.extract_if(.., |change| still_fits(change, &wanted, found)).next();
            let change =
                fitting.map_or_else(|| Change::new(wanted), Ok).map_err(WorkflowError::general)?;
            let name = &change.content().name;
            let is_new = !before.contains(&change.digest());
            earlier.retain(|other| other.content().name != *name);
            if is_new {
                self.write_change(&change, session)?;
            }
            if change.has_other_paths() {
                update.name = Some(name.to_string());
                let plan = Plan::open(change.bytes().to_vec()).map_err(WorkflowError::general)?;
                self.ensure_statement(&plan, session)?;
                self.evaluate(StorablePlan { plan, verdict: None }, &[], true, done, session)?;
            }
        }
        for name in earlier.iter().map(|change| change.content().name.to_string()) {
            if write::delete_unless_applied(&self.root, &name)? {
                session.note(&format!("Deleted plans/{name}: its edits are no longer as planned."));
                update.deleted.push(name);
            }
        }
        Ok(update)
    }

    fn unmerged_changes(&self, found: &EditsToPlan) -> Vec<Change> {
        let Ok(plans) = self.root.folder("plans") else { return Vec::new() };
        let changes = changes_in(&plans).map(|(_, change)| change);
        changes.filter(|change| !found.taken.contains(change.content().name.as_str())).collect()
    }

    fn change_content(
        &self,
        found: &EditsToPlan,
        planned: &[String],
        other_files: &[TextChange],
        done: &PlanOutcome,
        session: &Session<'_>,
    ) -> Result<ChangeContent, WorkflowError> {
        // The plans that were just written refer to diffs that no change has yet.
        let mut plans: Vec<&Plan> = done.plans.iter().map(|created| &created.plan).collect();
        let mut known = found.taken.clone();
        known.extend(plans.iter().map(|plan| plan.document().proposal.name.to_string()));
        let mut kept = existing::valid_plans(&known, self, session);
        // Another job may have planned a root module. Even a stale plan of one stays, because it takes
        // a maintainer to make it again.
        kept.retain(|(name, plan)| {
            let mut diffs = plan.document().proposal.sources.iter().map(SourceEdit::diff);
            let has_diffs = !diffs.any(|diff| matches!(diff, SourceContent::InChange(_)));
            has_diffs && (planned.contains(name) || super::stacks::binds_code(plan.document()))
        });
        plans.extend(kept.iter().map(|(_, plan)| plan));

        let mut content = ChangeContent {
            project: self.trusted.config.name.clone(),
            directory: found.changes.prefix.clone(),
            name: self.name_for_change(found)?,
            requested_by: self.args.requested_by.clone(),
            environments: BTreeMap::new(),
            plans: BTreeMap::new(),
            sources: Vec::new(),
        };
        for plan in plans {
            let proposal = &plan.document().proposal;
            let (environment, target) = (proposal.environment.clone(), proposal.target.clone());
            let class = quorum_class(plan);
            let entry = entry_of(&mut content, &environment);
            entry.class = entry.class.max(class);
            let entry = PlanEntry { environment, target, digest: plan.digest(), class };
            content.plans.insert(proposal.name.clone(), entry);
            content.sources.extend(self.diffs_of(plan, found));
        }
        for text in other_files {
            entry_of(&mut content, &text.environment)
                .other_paths
                .extend(text.paths.iter().cloned());
            content.sources.extend(text.sources.iter().cloned());
        }
        content.sources = without_copies(content.sources);
        Ok(content)
    }

    /// The diffs that a plan has or refers to, and those of the files that it has as whole texts.
    fn diffs_of(&self, plan: &Plan, found: &EditsToPlan) -> Vec<SourceEdit> {
        let sources = &plan.document().proposal.sources;
        let whole = whole_paths(plan, &found.changes.prefix, &self.trusted.config);
        let of_texts = whole.iter().filter_map(|path| found.changes.edit_of(path));
        sources.iter().map(SourceEdit::written_out).chain(of_texts).collect()
    }

    fn name_for_change(&self, found: &EditsToPlan) -> Result<Label, WorkflowError> {
        let start = self.args.name.as_ref().or(found.name.as_ref());
        let start = start.and_then(|start| branch_label(start.as_str()));
        let start = start.as_ref().map_or("detached", Label::as_str);
        let is_free = |name: &String| match self.root.folder(&format!("plans/{name}")) {
            _ if found.taken.contains(name) => false,
            Ok(folder) => {
                matches!((folder.kind(PLAN_FILE), was_applied(&folder)), (Ok(None), Ok(false)))
            }
            Err(_) => true,
        };
        let numbered = (2_u64..).map(|number| format!("{start}-{number}{NAME_SUFFIX}"));
        let name = std::iter::once(format!("{start}{NAME_SUFFIX}")).chain(numbered).find(is_free);
        name.unwrap_or_default().parse().map_err(WorkflowError::general)
    }

    /// Without the planner's statement, whoever plans with their own key could approve the other paths.
    fn ensure_statement(&self, change: &Plan, session: &Session<'_>) -> Result<(), WorkflowError> {
        let folder = self.root.folder(&format!("plans/{}", change.document().proposal.name))?;
        let attestations = Attestations::read(&folder).unwrap_or_default();
        if verify_planner(change, &attestations, &self.trusted.root).is_err() {
            let envelope = self.sign_statement(change, change.digest(), session)?;
            folder.replace(STATEMENT_FILE, &envelope, Mode::Open)?;
        }
        Ok(())
    }

    fn write_change(
        &self,
        change: &Change,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let place = format!("plans/{}", change.content().name);
        let folder = self.root.ensure_folder(&place)?;
        folder.replace(CHANGE_FILE, change.bytes(), Mode::Open)?;
        if folder.kind(STATEMENT_FILE)?.is_some() {
            folder.remove(STATEMENT_FILE)?;
        }
        let subjects =
            Vec::from_iter([change.digest()].into_iter().chain(digest_of_other_paths(change)));
        let now = (subjects.as_slice(), false);
        write::remove_stale_statements(&folder, "receipts", now)?;
        session.note(&match write::remove_stale_statements(&folder, "approvals", now)? {
            0 => format!("Wrote {place}/{CHANGE_FILE}."),
            _ => format!("Wrote {place}/{CHANGE_FILE} again: the change is another, so its approvals were removed."),
        });
        Ok(())
    }
}

fn entry_of<'c>(content: &'c mut ChangeContent, environment: &Label) -> &'c mut EnvironmentEntry {
    let lowest = EnvironmentEntry { class: Class::Mutating, other_paths: BTreeSet::new() };
    content.environments.entry(environment.clone()).or_insert(lowest)
}

/// Sorts diffs by their paths, and keeps each once.
fn without_copies(edits: Vec<SourceEdit>) -> Vec<SourceEdit> {
    let mut by_path: BTreeMap<String, Vec<SourceEdit>> = BTreeMap::new();
    for edit in edits {
        let known = by_path.entry(edit.path.clone()).or_default();
        if !known.contains(&edit) {
            known.push(edit);
        }
    }
    by_path.into_values().flatten().collect()
}

/// Whether a change has the same plans and paths. Its hunks may be those of an earlier base.
fn still_fits(change: &Change, wanted: &ChangeContent, found: &EditsToPlan) -> bool {
    let content = change.content();
    let paths = |content: &ChangeContent| {
        BTreeSet::from_iter(content.sources.iter().map(|edit| edit.path.clone()))
    };
    let fits = |path: &String| {
        let edits = Vec::from_iter(change.edits_of(path));
        found.changes.versions.get(path).is_some_and(|now| now.is_result_of(&edits))
    };
    (&content.project, &content.directory, &content.plans, &content.environments)
        == (&wanted.project, &wanted.directory, &wanted.plans, &wanted.environments)
        && paths(content) == paths(wanted)
        && paths(content).iter().all(fits)
}
