//! Reviews a change without a key, a ledger or a target. The plans are made as `plan` makes them,
//! but they are drafts: nobody signs them, and they are not written.

mod drafter;
mod commands;
mod given;
mod history;
mod image_tags;
mod module_plan;
mod plain_folder;
mod range;
mod rules;
mod templates;
mod trees;

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{ReadState, SourceChange};
use countersign_core::document::source_edit::SourceEdit;
use countersign_gate::policy::evaluate::{WorkerLimits, evaluate_plan};
use countersign_manifest::document::edited_file::is_unknown_effect;
use countersign_manifest::document::effect::{Class, PlanWarning, PlanWarningCause};
use countersign_manifest::object::is_manifest_name;
use countersign_manifest::parallel;
use countersign_plan::Plan;
use countersign_policy::verdict::Verdict;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{DraftOf, Page, is_workflow};

pub use self::commands::{TypedCommand, suggest_options};
pub use self::given::{compare_manifests, name_of};
pub use self::history::{CommitVerdict, History, judge_history};
pub use self::module_plan::{find_module_plans, module_plan_format, review_module_plans};
pub use self::range::{Checkout, Range};
pub use self::rules::Rules;
pub use self::trees::TreeComparer;
use crate::Session;
use crate::plan::planner::Planned;

/// The unchanged lines around an edit that is shown as text.
const CONTEXT_LINES: usize = 3;

/// A plan that is only shown.
#[derive(Debug)]
pub struct Draft {
    /// The plan.
    pub plan: Plan,
    /// What the policies say about it.
    pub verdict: Verdict,
    /// What the review says beside the plan.
    pub notes: Vec<String>,
    /// Whether `plan` would refuse to write it, for a reason that is among the notes.
    pub is_refused: bool,
    source: DraftOf,
}

/// A plan before the policies have seen it.
struct Unjudged {
    plan: Plan,
    notes: Vec<String>,
    is_refused: bool,
}

/// All that is known about a change.
#[derive(Debug, Default)]
pub struct Diff {
    /// A plan for each target that changes, the most dangerous first.
    pub drafts: Vec<Draft>,
    /// The root modules whose inputs change, by folder. They are not run.
    pub modules: BTreeSet<String>,
    /// The stacks whose files change, by name. They get no change set.
    pub stacks: BTreeSet<String>,
    /// How much is known about each changed path, from the repository root.
    pub paths: BTreeMap<String, ReadState>,
    /// The changed files that no draft has.
    pub unplanned: Vec<SourceChange>,
    /// The changed CI workflows, without a project. They are not deployed, but run with the repository's secrets.
    pub workflows: Vec<SourceChange>,
    /// The message of the reviewed commit below its subject, if the change is one commit. Untrusted text.
    pub commit_message: String,
    /// The edited YAML files in which only comments and layout change.
    pub layout_edits: BTreeSet<String>,
    /// The files that were not understood, as changes of unknown effect. They are no part of `drafts`,
    /// because their class would be a guess.
    pub of_not_understood: Vec<Draft>,
    /// Names the entry points that change although no target declares them. Untrusted text.
    pub new_entry_points: Option<String>,
    /// The actions and deferred changes of a Terraform plan, and the changes of a template that only a
    /// change set could judge. Untrusted text.
    pub not_examined: BTreeSet<String>,
    /// Why parts of the change have no review, although they need one.
    pub failures: Vec<WorkflowError>,
    /// How many of the failures are manifests of plain directories that the change makes unreadable.
    pub broken_files: usize,
    /// What programs and servers said about applications that cannot be built. Untrusted text.
    pub build_notes: BTreeSet<String>,
    /// How discovered targets were rendered that a program may deploy in another way. Untrusted text.
    pub assumptions: BTreeSet<String>,
    /// The warnings that no draft has, as about a target in which no built file changes. A misspelt
    /// value is such a case. Untrusted text.
    pub warnings: BTreeSet<String>,
    /// Where the charts and bases come from that were needed and not downloaded.
    pub missing_downloads: BTreeSet<String>,
    /// Whether some of them are only named because they may use a file that was not understood.
    pub downloads_may_explain_files: bool,
    /// All that a consent would download from, also for the applications that do not change.
    pub withheld_downloads: BTreeSet<String>,
    /// The options that would render files which were not understood, quoted for a shell.
    pub suggested_options: Option<String>,
}

impl Unjudged {
    fn new(plan: Plan) -> Self {
        Self { plan, notes: Vec::new(), is_refused: false }
    }

    /// Records why `plan` would refuse it.
    fn refuse(&mut self, reason: &str) {
        self.notes.push(format!("`countersign plan` refuses this: {reason}"));
        self.is_refused = true;
    }
}

impl From<Planned> for Unjudged {
    fn from(Planned { plan, notes, refusal, .. }: Planned) -> Self {
        let mut draft = Self { plan, notes, is_refused: false };
        if let Some(refusal) = refusal {
            if refusal.causes().is_empty() {
                draft.refuse(refusal.message());
            }
            for cause in refusal.causes() {
                draft.refuse(cause);
            }
        }
        draft
    }
}

impl Draft {
    /// Its review.
    pub fn page(&self) -> Page<'_> {
        Page {
            verdict: Some(&self.verdict),
            notes: &self.notes,
            draft: Some(self.source),
            ..Page::new(&self.plan, None)
        }
    }

    /// The worst class of its changes.
    pub fn class(&self) -> Class {
        self.plan.document().effect.worst_class()
    }

    /// Whether the gate would not let it pass, whoever approves it.
    pub fn is_denied(&self) -> bool {
        self.is_refused || !self.verdict.passes()
    }

    /// Whether it says more than that a part which cannot be built may change.
    fn has_known_change(&self) -> bool {
        self.plan.document().effect.changes.iter().any(|change| !is_unknown_effect(&change.id))
    }

    /// Whether it is a plan of other files or of rules, and another environment's says the same.
    fn repeats(&self, other: &Self) -> bool {
        let (own, others) = (self.plan.document(), other.plan.document());
        own.effect.target.source_scope().is_some()
            && own.proposal.target == others.proposal.target
            && own.proposal.sources == others.proposal.sources
            && own.effect == others.effect
            && self.verdict.passes() == other.verdict.passes()
    }
}

/// Whether a warning names what the old chart of a release does with the new values. That has no class.
fn tells_of_objects_without_rows(warning: &PlanWarning) -> bool {
    warning.cause == PlanWarningCause::UnreleasedChart && !warning.subject.is_empty()
}

fn shown_edit(change: &SourceChange) -> SourceEdit {
    if is_named_like_a_secret(&change.path) {
        change.edit_by_digests()
    } else {
        change.edit(CONTEXT_LINES)
    }
}

/// A file that has nothing but a secret has no key that would give it away, only its own name.
fn is_named_like_a_secret(path: &str) -> bool {
    const WORDS: [&str; 5] = ["secret", "passw", "token", "credential", ".key"];
    const PRODUCTS: [&str; 4] =
        ["external-secrets/", "sealed-secrets/", "secrets-operator/", "secrets-store"];
    const CODE: [&str; 4] = [".md", ".tf", ".tpl", "/notes.txt"];
    let mut path = path.to_lowercase();
    if CODE.iter().any(|ending| path.ends_with(ending)) {
        path = PRODUCTS.iter().fold(path, |path, product| path.replace(product, ""));
    }
    !is_manifest_name(&path) && WORDS.iter().any(|word| path.contains(word))
}

impl Diff {
    /// Whether the change touches no target.
    pub fn is_empty(&self) -> bool {
        self.drafts.is_empty()
            && self.modules.is_empty()
            && self.stacks.is_empty()
            && self.not_examined.is_empty()
            && self.failures.is_empty()
    }

    /// The changed paths in one state.
    pub fn paths_in(&self, state: ReadState) -> BTreeSet<String> {
        self.paths.iter().filter(|(_, own)| **own == state).map(|(path, _)| path.clone()).collect()
    }

    /// The changed paths that may be deployed, and that nothing could read.
    pub fn not_understood(&self) -> BTreeSet<String> {
        self.paths_in(ReadState::NotUnderstood)
    }

    /// The edits that may be deployed and that no draft shows, with digests in place of their secrets.
    pub fn unplanned_edits(&self) -> Vec<SourceEdit> {
        let deployed = self.unplanned.iter().filter(|change| {
            self.paths.get(&change.path).is_some_and(|state| *state != ReadState::NotDeployed)
        });
        deployed.map(shown_edit).collect()
    }

    /// The edits of the `workflows` and of the other files that are not deployed, with digests in place
    /// of their secrets.
    pub fn undeployed_edits(&self) -> Vec<SourceEdit> {
        let others = self.unplanned.iter().filter(|change| {
            self.paths.get(&change.path) == Some(&ReadState::NotDeployed)
                && !is_workflow(&change.path)
        });
        self.workflows.iter().chain(others).map(shown_edit).collect()
    }

    /// Whether a part of the change could not be rendered, so that any effect may hide in it.
    pub fn has_unknown_effect(&self) -> bool {
        self.paths.values().any(|state| *state > ReadState::Rendered)
            || self.drafts.iter().any(|draft| {
                let effect = &draft.plan.document().effect;
                !effect.target.unbuilt_reason().is_empty()
                    || effect.changes.iter().any(|change| is_unknown_effect(&change.id))
                    || effect.warnings.iter().any(tells_of_objects_without_rows)
            })
    }

    /// The worst of the gaps that may hide an effect.
    pub fn gap_summary(&self) -> Option<String> {
        if !self.failures.is_empty() {
            return Some("A part could not be reviewed.".to_owned());
        }
        if !self.not_examined.is_empty() {
            return Some("A part was not examined.".to_owned());
        }
        match (self.not_understood().len(), self.modules.len()) {
            (0, _) if !self.assumptions.is_empty() => Some("Some inputs are assumed.".to_owned()),
            (0, 0) => (!self.stacks.is_empty()).then(|| "No change set was made.".to_owned()),
            (0, 1) => Some("1 root module was not run.".to_owned()),
            (0, modules) => Some(format!("{modules} root modules were not run.")),
            (1, _) => Some("1 file was not understood.".to_owned()),
            (files, _) => Some(format!("{files} files were not understood.")),
        }
    }

    /// Whether the change makes a build fail.
    pub fn is_broken(&self) -> bool {
        self.drafts.iter().any(|draft| draft.plan.document().effect.is_broken())
    }

    /// The worst class of all changes; `None` if there is no plan.
    pub fn class(&self) -> Option<Class> {
        self.drafts.iter().map(Draft::class).max()
    }

    /// Whether any of its plans is denied.
    pub fn is_denied(&self) -> bool {
        self.drafts.iter().any(Draft::is_denied)
    }

    /// Evaluates the policies, and adds the plans with their verdicts.
    fn judge(
        &mut self,
        plans: Vec<Unjudged>,
        source: DraftOf,
        rules: &Rules,
        session: &Session<'_>,
    ) -> Result<(), WorkflowError> {
        let (worker, bundle) = (&session.program, &rules.trusted.bundle);
        let verdicts = parallel::map(&plans, |unjudged| {
            evaluate_plan(worker, bundle, &unjudged.plan, WorkerLimits::default())
        });
        for (Unjudged { plan, notes, is_refused }, verdict) in plans.into_iter().zip(verdicts) {
            let draft = Draft { plan, verdict: verdict?, notes, is_refused, source };
            if !self.drafts.iter().any(|earlier| draft.repeats(earlier)) {
                self.drafts.push(draft);
            }
        }
        self.drafts.sort_by_key(|draft| {
            std::cmp::Reverse((draft.is_denied(), draft.class(), draft.has_known_change()))
        });
        Ok(())
    }
}
