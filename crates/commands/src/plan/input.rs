//! Reads the input of a plan from files, folders and standard input.

use countersign_change::proposal::{self, Defaults, GatherError, Input, Intake, Source};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::error_chain;
use countersign_manifest::document::operation::{Action, Patch};
use countersign_manifest::document::proposal::{Intent, Proposal};
use countersign_manifest::object;
use countersign_project::files::FileError;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::schema::strategic;
use countersign_target::evidence::ObjectQuery;

use super::schema::ProposalInput;
use super::{PlanRequest, PlanSource, PlanningContext, target, template, write};
use crate::session::masker;
use crate::targets::reader::{self, TargetReader};
use crate::{Session, diff};

/// A proposal that is ready to be planned.
pub struct ReadProposal {
    /// The proposal, with all defaults filled in.
    pub proposal: Proposal,
    /// The digest of the input.
    pub input: Digest,
    /// The input, if later diagnostics need it.
    pub(super) written: Option<ProposalInput>,
}

impl ReadProposal {
    /// A proposal that has passed the checks of the input already.
    pub fn checked(proposal: Proposal) -> Self {
        Self { proposal, input: Digest::of(b""), written: None }
    }
}

/// Reads the files, folders and standard input that a request names.
pub fn gather(
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Vec<Source>, WorkflowError> {
    let PlanningContext { args, trusted, .. } = planning;
    if let PlanSource::DeleteStack(stack) = &args.source {
        return Ok(vec![template::deletion_proposal(stack)]);
    }
    let inputs: Vec<Input> = args
        .source
        .files()
        .iter()
        .map(|typed| match typed.as_os_str() == "-" {
            true => Input::Stdin,
            false => Input::Path(session.path(typed)),
        })
        .collect();
    session.progress("reading the input");
    let mut sources = proposal::gather(&inputs, session.input(), &trusted.config.limits)
        .map_err(|error| gather_error(&error))?;
    // Diagnostics should show paths as the user typed them.
    let beneath = format!("{}/", session.directory.display());
    for source in &mut sources {
        if let Some(typed) = source.name.strip_prefix(&beneath) {
            source.name = typed.to_owned();
        }
        if let Some(format) = diff::module_plan_format(&source.bytes) {
            return Err(WorkflowError::new(Code::Error, format!("{} is {format}", source.name))
                .hint("to review a plan: `terraform show -json tfplan | countersign diff -`")
                .hint("to approve one, make its root module a target with `countersign init --opentofu FOLDER`, then run `countersign plan`"));
        }
    }
    Ok(sources)
}

/// Parses and checks a Proposal, manifests or a template.
pub fn parse(
    sources: &[Source],
    name: Option<Label>,
    args: &PlanRequest,
    PlanningContext { trusted, planner, project, .. }: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<(Intake, Defaults), WorkflowError> {
    let mut defaults = Defaults {
        project: trusted.config.name.clone(),
        planner: planner.principal.clone(),
        name,
        environment: args.env.clone(),
        target: args.target.clone(),
        only_target: None,
        requested_by: args.requested_by.clone(),
        stack: template::stack_options(args, session)?,
        has_default_namespace: trusted.config.has_default_namespace(),
        wait: args.wait.map(countersign_change::request::wait_for),
        namespace: args.namespace.clone(),
        not_secret: trusted.config.not_secret(),
    };
    defaults.only_target = target::infer(args, sources, &defaults, trusted, project);
    let is_text = matches!(sources, [only] if only.bytes.windows(4).any(|start| start == b"\n```"));
    let fallback: Option<Label> = "change".parse().ok().filter(|_| args.agent.is_some() || is_text);
    let read = proposal::read_with_fallback_name(
        sources,
        &defaults,
        &trusted.config.limits,
        fallback.as_ref(),
    );
    let read = read.map_err(|error| input_error(&error))?;
    let operations = serde_json::to_value(&read.proposal.operations).unwrap_or_default();
    super::secret_input::check_operations(&operations, sources, trusted, session)?;
    Ok((read, defaults))
}

/// Turns the input into a proposal with its final name, intent and patches.
pub fn read_proposal(
    sources: Vec<Source>,
    name: Option<Label>,
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<ReadProposal, WorkflowError> {
    let PlanningContext { args, trusted, root, .. } = planning;
    let (Intake { mut proposal, input_digest, notes, is_fenced, strategic, .. }, defaults) =
        parse(&sources, name, args, planning, session)?;
    notes.iter().for_each(|note| session.note(note));
    if args.model_digests.is_some() {
        refuse_copies(&proposal)?;
    }
    if !strategic.is_empty() {
        resolve_strategic(&mut proposal, |id| strategic.contains(id), planning, session)?;
    }
    if !args.intent.request.is_empty() {
        proposal.intent.request.clone_from(&args.intent.request);
    }
    let is_typed = args.name.is_some() && !args.agent.is_some_and(|agent| agent.chose_name);
    if !is_typed && !args.locked && (is_fenced || args.agent.is_some()) {
        let unnamed = || {
            WorkflowError::new(Code::Error, "the plan needs another name")
                .hint("give one with --name")
        };
        proposal.name = write::name_for_model(root, &proposal).ok_or_else(unnamed)?;
    }
    let written = ProposalInput::for_directory_target(&proposal, trusted, (sources, defaults));
    Ok(ReadProposal { proposal, input: input_digest, written })
}

/// Replaces strategic merge patches with plain patches that have the same effect now, so that every
/// reader of the plan can evaluate them without the schemas.
fn resolve_strategic(
    proposal: &mut Proposal,
    is_strategic: impl Fn(&Label) -> bool,
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let mut reader = TargetReader::new(&planning.project, &planning.trusted);
    // An unknown target is reported later.
    let Some(named) = reader::selected(
        &planning.trusted.config,
        Some(&proposal.environment),
        Some(&proposal.target),
    )
    .pop() else {
        return Ok(());
    };
    for operation in proposal.operations.iter_mut().filter(|one| is_strategic(&one.id)) {
        let Action::Patch(body) = &mut operation.action else { continue };
        let (Patch::Merge(patch), resource) = (&body.patch, &body.resource) else { continue };
        let namespace = Some(resource.namespace.clone()).filter(|own| !own.is_empty());
        let query = ObjectQuery {
            kind: Some(reader::qualified_kind(resource)),
            namespace,
            name: Some(resource.name.clone()),
        };
        let found = reader.objects(named, &query, session)?;
        let after = match (found.objects.as_slice(), found.unread.first()) {
            ([only], _) => strategic::merge(&only.value, patch)
                .map(|after| proposal::patch_between(&only.value, &after)),
            ([], Some(unread)) => Err(format!(
                "it was not found, and {} cannot be read: {}",
                unread.what, unread.because
            )),
            ([], None) => Err("the object is not there".to_owned()),
            _ => Err("there are several such objects".to_owned()),
        };
        let refuse = |why| {
            WorkflowError::new(
                Code::Error,
                format!(
                    "operation {}: {}: {why}",
                    operation.id,
                    object::display_id(&resource.id())
                ),
            )
        };
        body.patch = after.map_err(refuse)?;
    }
    Ok(())
}

/// A question can quote a secret, and a plan is committed.
pub fn masked_intent(intent: Intent, session: &Session<'_>) -> Intent {
    if intent == Intent::default() {
        return intent;
    }
    let masker = masker::for_context(session);
    Intent {
        request: masker.mask_text(&intent.request).to_string(),
        summary: masker.mask_text(&intent.summary).to_string(),
    }
}

fn gather_error(error: &GatherError) -> WorkflowError {
    if let GatherError::Several(errors) = error {
        let fault = WorkflowError::from_error(Code::Error, error);
        return errors.iter().fold(fault, |fault, error| {
            fault.because(error_chain::to_line(error)).hint(gather_hint(error))
        });
    }
    WorkflowError::from_error(Code::Error, error).hint(gather_hint(error))
}

fn gather_hint(error: &GatherError) -> &'static str {
    match error {
        GatherError::Files(file) if file.is_absent() => {
            "-f names a file, a directory, or - for standard input"
        }
        GatherError::TooLarge { .. } => {
            "split it, or raise `limits.max-bytes` in countersign.toml on the protected branch"
        }
        GatherError::DuplicateStdin => "give `-f -` once",
        GatherError::Empty { .. } => {
            "-f names a directory of manifests, a file, or - for standard input"
        }
        GatherError::Files(FileError::Unsupported { .. }) => {
            "pass regular files and directories; for a symlink, pass the path it points to"
        }
        GatherError::Files(_) => "check that it is readable and within the size limit",
        GatherError::Stdin(_) => "save the input as a file, and name that",
        GatherError::Depth { .. } => "name a directory further down",
        GatherError::Several(_) => "",
    }
}

/// Converts an intake error. Each problem becomes a cause.
pub fn input_error(error: &proposal::IntakeError) -> WorkflowError {
    let mut fault = match error.floats {
        true => WorkflowError::new(
            Code::NotApplyable,
            "the template has parts that resolve only at deploy time",
        ),
        false => WorkflowError::new(Code::Error, "the input cannot be used"),
    };
    for problem in &error.problems {
        fault = fault.because(problem.to_string_with_hint()).problem(problem);
    }
    fault
}

/// Refuses `copy` and `move` in a model's JSON patches. They could put a value that the evidence
/// omits into a field that an error names, and errors are sent back to the model.
fn refuse_copies(proposal: &Proposal) -> Result<(), WorkflowError> {
    for operation in &proposal.operations {
        if let Action::Patch(body) = &operation.action
            && let Patch::Operations(steps) = &body.patch
            && steps.as_array().into_iter().flatten().any(|step| step.get("from").is_some())
        {
            let message =
                format!("operation {}: a model may not use `copy` or `move`", operation.id);
            return Err(WorkflowError::new(Code::Error, message)
                .hint("use `add` or `replace` with a value"));
        }
    }
    Ok(())
}
