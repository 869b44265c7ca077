//! Follows the rules along the branch. A version comes into force only if it was approved under the one
//! before it, so that a push past the required check cannot choose the rules for what follows.

use countersign_change::request::{RequestError, TextChange, WorkTree, is_git_or_ci_config};
use countersign_core::document::ids::Label;
use countersign_gate::standing::StandingFolder;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::Class;
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::session::checkout;

/// The versions of the rules that have been in force so far.
#[derive(Default)]
pub(crate) struct ApprovedRules {
    versions: Vec<Trusted>,
    /// The commit of the last version.
    commit: Option<ObjectId>,
}

impl ApprovedRules {
    /// Oldest first.
    pub(crate) fn versions(&self) -> &[Trusted] {
        &self.versions
    }

    pub(crate) fn in_force(&self) -> Option<&Trusted> {
        self.versions.last()
    }

    /// The commit that has the rules in force.
    pub(crate) fn commit(&self) -> Option<&ObjectId> {
        self.commit.as_ref()
    }

    /// What leads from the rules in force to those of `commit`. Each change needs an approved plan.
    pub(crate) fn changes_to_approve(
        &self,
        commit: &ObjectId,
        tree: &WorkTree,
    ) -> Result<Vec<TextChange>, RequestError> {
        let guarded = self.in_force().filter(|rules| needs_approval(rules));
        let Some((from, rules)) = self.commit().zip(guarded) else { return Ok(Vec::new()) };
        let differences = tree.repository().differences(from, commit)?;
        let mut changed = tree.changed_rules(&differences, commit, &rules.config)?;
        changed.retain(|rule| decides(&rule.path));
        tree.rule_changes(&changed, rules)
    }

    /// Puts the rules of `commit` in force, and returns whether they load. Those that do not judge
    /// nothing, and their repair is compared with the last ones that did.
    pub(crate) fn accept(
        &mut self,
        commit: &ObjectId,
        tree: &WorkTree,
        session: &Session<'_>,
    ) -> Result<bool, WorkflowError> {
        let folder = checkout::extract_rules(tree, commit, session)?;
        let Ok(rules) = Trusted::load(folder.path()) else { return Ok(false) };
        self.versions.push(rules);
        self.commit = Some(commit.clone());
        Ok(true)
    }

    /// Standing approvals count by their signatures, so they follow the branch even where the rules do not.
    pub(crate) fn set_standing(&mut self, standing: Vec<StandingFolder>) {
        if let Some(rules) = self.versions.last_mut() {
            rules.standing = standing;
        }
    }
}

/// Whether a plan has exactly those changes of `text` that decide what is applied, under a quorum as
/// high as theirs.
pub(crate) fn is_plan_of(text: &TextChange, plan: &PlanDocument, previous: &Trusted) -> bool {
    let highest = |environment: &Label| {
        let requirement = previous.root.requirement(environment, Class::DataLoss);
        requirement.map(|one| (one.demands, one.requester_may_approve))
    };
    let paths = plan.effect.changes.iter().filter_map(|one| edited_file::path_of(&one.id));
    plan.effect.target.is_rules()
        && highest(&plan.proposal.environment) == highest(&text.environment)
        && text.is_part_of(plan)
        && paths.filter(|path| decides(path)).count() == text.paths.len()
}

/// While one person is enrolled, there is nobody whose approval they could bypass.
pub(crate) fn needs_approval(rules: &Trusted) -> bool {
    rules.config.approve_rule_changes
        && rules.root.principals().filter(|one| !one.is_machine()).count() > 1
}

/// Whether a rule file has a say in what is applied.
fn decides(path: &str) -> bool {
    !is_git_or_ci_config(path) && !path.ends_with("_test.rego")
}
