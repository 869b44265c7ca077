//! The `plan_propose` tool: validates an agent's arguments and runs the plan workflow.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use countersign_change::request::protected_tip;
use countersign_commands::session::checkout;
use countersign_commands::{
    AgentRequest, PlanOutcome, PlanRequest, PlanSource, Session, StackRequest,
};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::proposal::Intent;
use countersign_project::custody::masked::Masked;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Detail;
use schemars::JsonSchema;
use serde::Deserialize;

use super::agent::Agent;
use super::pagination;
use super::reply::{Plans, Reply};
use super::tools::ToolContext;
use crate::answer;
use crate::exact_edits::{Edit, EditDocument};

/// Upper limit of the `wait` argument.
const MAX_WAIT_SECONDS: u32 = 86_400;
/// How many questions an agent gets without a plan in between.
const MAX_QUESTIONS: usize = 3;

/// The change to plan. Without `edits`, `delete_files`, `content`, `files`, `again` or `delete`, plans the edited files.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Proposed {
    /// Exact edits of the files that file_list names, applied in order. The best way to change a file
    edits: Vec<Edit>,
    /// Paths of files to delete
    delete_files: Vec<String>,
    /// A unified diff, SEARCH/REPLACE blocks, fenced files under their paths, kubectl or helm upgrade commands (translated, never run), Kubernetes manifests, a proposal (see proposal_schema), or with `stack` a CloudFormation template
    content: Option<String>,
    /// Replies to a question about the same content: the value of each `--choose` that is meant, such as 5=keep
    choose: Vec<String>,
    /// Project files or folders to read the content from, such as manifests/shop/web.yaml
    files: Vec<String>,
    /// Plan edits made since diverging from this branch, tag or commit, not since the last commit
    base: Option<String>,
    /// Re-plan this plan's proposal against the current state of the target
    again: Option<Label>,
    /// What the user asked for, in their words; reviewers see it
    request: String,
    /// Name of the plan; it gets a number if an approved plan has it
    name: Option<Label>,
    /// Environment, if the proposal has none; by default the only one
    environment: Option<Label>,
    /// Target, if the proposal has none; by default the only one
    target: Option<Label>,
    /// Default namespace for objects without one
    namespace: Option<Label>,
    /// Who requested the change, as named in trust.json; this person cannot approve it
    requested_by: Option<Label>,
    /// The model that wrote the proposal, as PROVIDER/NAME
    model: Option<String>,
    /// Name of the CloudFormation stack that the template is for
    stack: Option<String>,
    /// Plan the deletion of the stack
    delete: bool,
    /// Parameters of the template
    parameters: BTreeMap<String, String>,
    /// Tags of the stack
    tags: BTreeMap<String, String>,
    /// Capabilities that the template needs, such as CAPABILITY_IAM
    capabilities: Vec<String>,
    /// Allow deleting and recreating objects that cannot be changed in place
    allow_replace: bool,
    /// Seconds that apply waits for an object to become ready; 0 disables waiting
    wait: Option<u32>,
}

impl Proposed {
    fn has_edits(&self) -> bool {
        !self.edits.is_empty() || !self.delete_files.is_empty()
    }

    /// Returns a message for each conflicting, incomplete or out-of-range argument.
    fn argument_errors(&self) -> Vec<&'static str> {
        let has_text = self.content.is_some() || !self.files.is_empty();
        let gives = has_text || self.has_edits();
        let of_stack = !self.parameters.is_empty()
            || !self.tags.is_empty()
            || !self.capabilities.is_empty()
            || self.delete;
        let names = [&self.name, &self.environment, &self.target].iter().any(|one| one.is_some());
        let again = self.again.is_some();
        let rules = [
            (
                self.has_edits() && (has_text || self.stack.is_some()),
                "`edits` and `delete_files` are the whole change: leave out `content`, `files` and `stack`",
            ),
            (
                gives && self.base.is_some(),
                "`base` is for edited files: leave out `edits`, `content` and `files`",
            ),
            (
                again && (gives || self.base.is_some()),
                "`again` takes the proposal of a plan: leave out `content`, `files` and `base`",
            ),
            (
                again && (names || self.stack.is_some() || self.allow_replace),
                "`again` keeps name, environment, target and consents of the plan: leave them out",
            ),
            (
                !self.choose.is_empty() && !has_text,
                "`choose` needs the `content` or `files` of its question",
            ),
            (self.delete && gives, "`delete` needs no template: leave out `content` and `files`"),
            (
                of_stack && self.stack.is_none(),
                "`parameters`, `tags`, `capabilities` and `delete` need `stack`",
            ),
            (
                self.stack.is_some() && !gives && !self.delete,
                "`stack` needs its template, as `content` or in `files`",
            ),
            (
                self.stack.is_some() && (self.namespace.is_some() || self.wait.is_some()),
                "`namespace` and `wait` are for Kubernetes objects, not for a stack",
            ),
            (
                self.wait.is_some_and(|wait| wait > MAX_WAIT_SECONDS),
                "`wait` is 86400 seconds at most",
            ),
        ];
        rules.into_iter().filter(|(broken, _)| *broken).map(|(_, rule)| rule).collect()
    }

    fn into_request(
        mut self,
        ToolContext { context, allowed, .. }: &ToolContext,
    ) -> Result<(PlanRequest, String), WorkflowError> {
        let contradictions = self.argument_errors();
        if !contradictions.is_empty() {
            let fault = WorkflowError::new(Code::Usage, "the arguments contradict each other");
            return Err(fault.because_all(contradictions));
        }
        if self.has_edits() {
            let document = EditDocument {
                edits: self.edits,
                delete_files: self.delete_files,
                ..EditDocument::default()
            };
            self.content = Some(serde_json::to_string(&document).map_err(WorkflowError::general)?);
        }
        let files = self.files.iter().map(|typed| path_in_project(typed, &context.directory));
        let mut file = files.collect::<Result<Vec<_>, _>>()?;
        // `content` is passed as standard input.
        file.extend(self.content.as_ref().map(|_| PathBuf::from("-")));
        let pairs = |given: BTreeMap<String, String>| {
            given.into_iter().map(|(name, value)| format!("{name}={value}")).collect()
        };
        let source = match (&self.again, self.stack) {
            (Some(plan), _) => PlanSource::Again(plan_folder(plan)),
            (None, Some(name)) if self.delete => PlanSource::DeleteStack(name),
            (None, Some(name)) => PlanSource::Stack(StackRequest {
                name,
                files: file,
                parameters: pairs(self.parameters),
                tags: pairs(self.tags),
                capabilities: self.capabilities,
            }),
            (None, None) => PlanSource::files_or_edits(file),
        };
        let request = PlanRequest {
            source,
            base: self.base,
            choices: self.choose,
            name: self.name,
            env: self.environment,
            target: self.target,
            requested_by: self.requested_by,
            model: self.model,
            allow_replace: self.allow_replace,
            wait: self.wait,
            namespace: self.namespace,
            detail: Some(Detail::Folded),
            intent: Intent { request: self.request, summary: String::new() },
            agent: Some(AgentRequest {
                chose_name: self.again.is_none(),
                may_run_modules: allowed.run_modules,
                ..AgentRequest::default()
            }),
            edits_work_tree: allowed.edit,
            ..PlanRequest::default()
        };
        Ok((request, self.content.unwrap_or_default()))
    }
}

/// The folder of a plan. A `Label` cannot escape `plans/`.
pub(super) fn plan_folder(plan: &Label) -> PathBuf {
    Path::new("plans").join(plan.as_str())
}

/// Rejects paths that leave the project, including through symlinks.
fn path_in_project(typed: &str, project: &Path) -> Result<PathBuf, WorkflowError> {
    let refused = || {
        WorkflowError::new(Code::Usage, format!("{typed} is not a path within the project")).hint(
            "use paths relative to the directory of countersign.toml, or give their text as `content`",
        )
    };
    let path = Path::new(typed);
    if !path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return Err(refused());
    }
    match (project.canonicalize(), project.join(path).canonicalize()) {
        (Ok(project), Ok(found)) if !found.starts_with(&project) => Err(refused()),
        // A missing file is reported when it is read.
        _ => Ok(path.to_owned()),
    }
}

/// Creates the plans and returns their review text and the next step.
pub(super) fn propose(proposed: Proposed, with: &ToolContext) -> Result<Reply, WorkflowError> {
    let ToolContext { context, masker, .. } = with;
    let (mut request, content) = proposed.into_request(with)?;
    let mut agent = Agent { masker, output: Vec::new() };
    let done = crate::plan(&request, &mut Session::new(context, &mut agent).with_input(&content));
    let mut done = count_questions(done, &with.questions)?;
    let plans_uncommitted = matches!(request.source, PlanSource::Edits) && request.base.is_none();
    if plans_uncommitted && done.plans.is_empty() {
        // The agent may have committed its edits.
        request.base = protected_branch(&mut Session::silent(context));
        if request.base.is_some() {
            agent.output.clear();
            done = crate::plan(&request, &mut Session::new(context, &mut agent))?;
        } else {
            agent.output.push(Masked::from_static(
                "To plan committed edits, give the branch that they go into as `base`.\n",
            ));
        }
    }
    let mut text = agent.output;
    if done.from_edits && done.plans.is_empty() && done.unchanged.is_empty() {
        text.push(
            masker.mask_message(&countersign_commands::no_edits_message(request.base.as_deref())),
        );
    }
    if let Some(strays) = countersign_commands::stray_files_message(&done.strays) {
        text.push(masker.mask_message(&format!("{strays}\n")));
    }
    if !done.sources.is_empty() {
        let paths: Vec<&str> = done.sources.iter().map(|file| file.path.as_str()).collect();
        text.push(masker.mask_message(&format!("Rendered from edits of {}.\n", paths.join(", "))));
    }
    let mut text = pagination::page(&Masked::concat(&text), 1)?;
    if !done.plans.is_empty() {
        let next = Masked::from_static(
            "\nNo target was changed. Only people approve, each on their own machine; plan_status says what \
             is missing.\n",
        );
        text = Masked::concat([&text, &next]);
    }
    let places: Vec<PathBuf> = done.plans.iter().map(|one| PathBuf::from(&one.place)).collect();
    Ok(Reply::new(text, &summarize(&places, with), masker))
}

/// The tip of the protected branch, if that is known.
fn protected_branch(session: &mut Session<'_>) -> Option<String> {
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session).ok()?;
    Some(protected_tip(&tree).ok()??.to_string())
}

/// Tells an agent how to reply to a question, and stops asking one that gets nowhere.
fn count_questions(
    result: Result<PlanOutcome, WorkflowError>,
    questions: &AtomicUsize,
) -> Result<PlanOutcome, WorkflowError> {
    match result {
        Ok(_) => questions.store(0, Ordering::Relaxed),
        Err(error) if answer::is_question(&error) => {
            if questions.fetch_add(1, Ordering::Relaxed) < MAX_QUESTIONS {
                return Err(error.hint("to choose, call plan_propose with the same content and `choose`, such as [\"5=keep\"]"));
            }
            let message = format!(
                "the content can be read in several ways, as the last {MAX_QUESTIONS} could"
            );
            return Err(WorkflowError::new(Code::Error, message)
                .hint("read the file with file_read and give `edits`, or ask the user"));
        }
        Err(_) => {}
    }
    result
}

/// The plans in these folders, as structured content. The text of a reply does not depend on it.
pub(super) fn summarize(places: &[PathBuf], with: &ToolContext) -> Plans {
    let context = Arc::new(with.context.with_empty_cache());
    let mut session = Session::silent(&context);
    let found =
        (!places.is_empty()).then(|| countersign_commands::status(places, &mut session).ok());
    Plans::of(&found.flatten().unwrap_or_default(), &session)
}
