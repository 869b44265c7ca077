//! What a caller asks to have planned.

use std::path::PathBuf;

use countersign_core::document::ids::{Digest, Label};
use countersign_manifest::document::proposal::Intent;
use countersign_review::Detail;

/// What to plan, and how.
#[derive(Clone, Debug, Default)]
pub struct PlanRequest {
    /// Where the change comes from.
    pub source: PlanSource,
    /// Plan the edits since the branch diverged from this revision.
    pub base: Option<String>,
    /// Name of the plan, if the proposal has none.
    pub name: Option<Label>,
    /// Environment, if the proposal has none.
    pub env: Option<Label>,
    /// Target, if the proposal has none.
    pub target: Option<Label>,
    /// The person who requested the change.
    pub requested_by: Option<Label>,
    /// Set when a pipeline plans a pull request: its author, or empty if the job is not told.
    pub request_author: Option<String>,
    /// Model that wrote the proposal.
    pub model: Option<String>,
    /// The prompt; only its digest is kept.
    pub prompt: Option<PathBuf>,
    /// The digests of the model request and the evidence that produced this proposal.
    pub model_digests: Option<(Digest, Digest)>,
    /// Whether the plan must equal the committed one, and nothing is written.
    pub locked: bool,
    /// Whether resources that cannot be updated in place may be deleted and recreated.
    pub allow_replace: bool,
    /// Whether fields and objects of others may be taken over.
    pub force_conflicts: bool,
    /// The readiness timeout in seconds, unless the proposal sets one.
    pub wait: Option<u32>,
    /// The default namespace for objects without one.
    pub namespace: Option<Label>,
    /// Whether to run the target's modules and providers in a sandbox.
    pub sandbox: bool,
    /// Why root modules are planned as source text, without running them.
    pub source_only: Option<String>,
    /// How much of the diffs will be shown, if any. They are computed during policy evaluation.
    pub detail: Option<Detail>,
    /// What was asked for. It takes precedence over what the input says about that.
    pub intent: Intent,
    /// Set if the input comes straight from a model, and no person has read it.
    pub agent: Option<AgentRequest>,
    /// Whether the edits of an answer are written to the work tree too.
    pub edits_work_tree: bool,
    /// The author's replies to questions about an answer, each as `LINE=READING`.
    pub choices: Vec<String>,
}

/// What a model that plans by itself has chosen, and may do.
#[derive(Clone, Copy, Debug, Default)]
pub struct AgentRequest {
    /// Whether the name of the plan is the model's choice.
    pub chose_name: bool,
    /// Whether a person has allowed running its edits of root modules in the sandbox.
    pub may_run_modules: bool,
    /// Whether the input is a shell command that the agent was about to run.
    pub is_intercepted: bool,
    /// Whether a change that will not apply is an error, which the model can still correct.
    pub can_correct: bool,
}

/// Where a change comes from. In lists of files, `-` is standard input.
#[derive(Clone, Debug, Default)]
pub enum PlanSource {
    /// The edits in the targets' folders.
    #[default]
    Edits,
    /// A proposal, manifests, folders of them, or a model's answer.
    Input {
        /// The files and folders.
        files: Vec<PathBuf>,
        /// The set that the manifests fully describe. Other members are pruned.
        set: Option<SetRequest>,
    },
    /// The template of a stack.
    Stack(StackRequest),
    /// The deletion of the stack with this name.
    DeleteStack(String),
    /// The proposal of this plan.
    Again(PathBuf),
    /// The reversal of a plan.
    Undo {
        /// The plan.
        plan: PathBuf,
        /// Whether to also restore the previous file contents in the work tree.
        edit: bool,
    },
}

/// A set of objects in a cluster.
#[derive(Clone, Debug)]
pub struct SetRequest {
    /// Its name.
    pub name: Label,
    /// Whether more than half of it may be deleted.
    pub allow_large_prune: bool,
}

/// A stack and what it is deployed from.
#[derive(Clone, Debug)]
pub struct StackRequest {
    /// Its name.
    pub name: String,
    /// The template.
    pub files: Vec<PathBuf>,
    /// Parameters of the template, or their file.
    pub parameters: Vec<String>,
    /// Tags, as `KEY=VALUE`.
    pub tags: Vec<String>,
    /// Capabilities that are acknowledged.
    pub capabilities: Vec<String>,
}

impl PlanRequest {
    /// Whether the input is a command that an agent was about to run.
    pub fn is_intercepted(&self) -> bool {
        self.agent.is_some_and(|agent| agent.is_intercepted)
    }
}

impl PlanSource {
    /// The input in these files, or the edits if there are none.
    pub fn files_or_edits(files: Vec<PathBuf>) -> Self {
        if files.is_empty() { Self::Edits } else { Self::Input { files, set: None } }
    }

    /// The files to read.
    pub(super) fn files(&self) -> &[PathBuf] {
        match self {
            Self::Input { files, .. } | Self::Stack(StackRequest { files, .. }) => files,
            Self::Edits | Self::DeleteStack(_) | Self::Again(_) | Self::Undo { .. } => &[],
        }
    }

    /// The name of the stack, if it is one.
    pub fn stack(&self) -> Option<&String> {
        match self {
            Self::Stack(StackRequest { name, .. }) | Self::DeleteStack(name) => Some(name),
            Self::Edits | Self::Input { .. } | Self::Again(_) | Self::Undo { .. } => None,
        }
    }

    /// The set that the input describes.
    pub fn set(&self) -> Option<&SetRequest> {
        if let Self::Input { set, .. } = self { set.as_ref() } else { None }
    }
}
