//! Plans an answer that has edits or commands. Its steps are resolved against the project into
//! edited files or into operations, which are then planned like any others.

mod candidates;
mod confirmation;
mod copies;
mod deploy;
mod described;
mod exact;
mod file_commands;
mod file_steps;
mod finish;
mod hidden_values;
mod losses;
mod objects;
mod obstacles;
mod omissions;
mod one_off;
mod overlay;
mod paths;
mod placeholders;
mod private_copy;
mod question;
mod quotes;
mod resolved;
mod resolver;
mod secrets;
mod settle;
mod snippets;
mod unread;
mod work_tree;

use std::collections::BTreeSet;

use countersign_change::proposal::Source;
use countersign_commands::Session;
use countersign_commands::evidence::project_files::ProjectFiles;
use countersign_commands::plan::input::input_error;
use countersign_commands::plan::{PlanOutcome, PlanRequest, PlanSource, PlanningContext, edits};
use countersign_commands::targets::reader;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::{Answer, Ignored, ensure_one_change};

pub(super) use self::exact::plan_exact_edits;
#[cfg(any(feature = "mcp", feature = "model"))]
pub(crate) use self::question::is_question;
use self::resolver::Resolver;
pub(super) use self::secrets::check_typed;
use self::settle::Input;

/// Reads the input as an answer; `None` if it is anything else.
pub(super) fn read(
    sources: &[Source],
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<Option<Answer>, WorkflowError> {
    let PlanningContext { args, trusted, .. } = planning;
    let ([source], PlanSource::Input { set: None, .. }) = (sources, &args.source) else {
        return Ok(None);
    };
    let read = match args.is_intercepted() {
        true => Answer::from_script(source).map(Some),
        false => Answer::read(source, &trusted.config.limits),
    };
    // A script or a template that manifests are built from names the edits to plan.
    if !matches!(read, Ok(None))
        && trusted.config.has_rendered_target()
        && edits::inputs_are_in_work_tree(planning, session)
    {
        let is_answer = [".md", ".txt", ".diff", ".patch", ".json"]
            .iter()
            .any(|end| source.name.ends_with(end));
        let files = ProjectFiles::list(&trusted.config, session)?;
        let is_named =
            |path: &String| planning.project.join(path) == session.path(source.name.as_ref());
        if !is_answer
            && reader::selected(&trusted.config, None, None)
                .iter()
                .any(|one| files.sources(one.2).iter().any(is_named))
        {
            return Ok(None);
        }
    }
    read.map_err(|error| input_error(&error))
}

/// Refuses a text with both a Proposal and other steps. A template is no such text.
pub(super) fn ensure_one_change_each(
    sources: &[Source],
    planning: &PlanningContext<'_>,
) -> Result<(), WorkflowError> {
    if planning.args.source.stack().is_some() {
        return Ok(());
    }
    let limits = &planning.trusted.config.limits;
    sources
        .iter()
        .try_for_each(|source| ensure_one_change(source, limits))
        .map_err(|error| input_error(&error))
}

/// Plans an answer.
pub(super) fn plan(
    answer: Answer,
    source: &Source,
    planning: PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<PlanOutcome, WorkflowError> {
    report_ignored(&answer.ignored, &source.name, session);
    for (line, note) in &answer.notes {
        session.note(&format!("{}: line {line}: {note}", source.name));
    }
    let input = Input { answer: &answer, source, trusted: &planning.trusted };
    let resolved = Resolver::new(&source.name, &planning, session)?.settle(input)?;
    report_unread(&answer.unread_lines, &source.name, &planning, session);
    finish::plan(resolved, planning, session)
}

/// Names the lines of an answer that are only words.
fn report_unread(
    lines: &[u32],
    input_name: &str,
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) {
    // One empty line does not end a passage.
    let passages = lines.chunk_by(|line, next| next - line <= 2).map(|passage| match passage {
        [first, .., last] => format!("{first}-{last}"),
        _ => passage.iter().map(u32::to_string).collect(),
    });
    let passages = passages.collect::<Vec<_>>().join(", ");
    if passages.is_empty() {
        return;
    }
    let noun = if lines.len() == 1 { "line" } else { "lines" };
    let mut text = format!(
        "{input_name}: the text in {noun} {passages} was not read as edits, so changes that are described only there are not planned."
    );
    if planning.args.agent.is_none() {
        text.push_str(&format!(
            " `countersign ask --plan -f {input_name}` has a model read all of it."
        ));
    }
    session.warn(&text);
}

/// Names the blocks and commands that are not planned, by reason.
fn report_ignored(ignored: &[Ignored], input_name: &str, session: &mut Session<'_>) {
    let reasons: BTreeSet<&str> = ignored.iter().map(|one| one.reason.as_str()).collect();
    for reason in reasons {
        let own: Vec<&Ignored> = ignored.iter().filter(|one| one.reason == reason).collect();
        // A loop repeats its commands.
        let places: BTreeSet<(u32, &str)> =
            own.iter().map(|one| (one.line, one.name.as_str())).collect();
        let names: Vec<String> =
            places.iter().map(|(line, name)| format!("{name} (line {line})")).collect();
        let text = format!("{input_name}: ignored, because {reason}: {}", names.join(", "));
        if own.iter().any(|one| one.writes) { session.warn(&text) } else { session.note(&text) }
    }
}

/// Whether a proposal changes objects that Kustomize builds, which takes an edit of the overlay.
pub(super) fn needs_overlay(proposal: &Proposal, planning: &PlanningContext<'_>) -> bool {
    let target = planning.trusted.config.target(&proposal.environment, &proposal.target).ok();
    target
        .and_then(|one| one.as_directory())
        .is_some_and(|folder| folder.render == Some(Renderer::Kustomize))
        && planning.args.source.set().is_none()
        && proposal.operations.iter().all(|one| one.action.resource().is_some())
        && (planning.args.agent.is_some()
            || proposal.operations.iter().any(|one| !matches!(one.action, Action::Apply(_))))
}

/// Plans such a proposal.
pub(super) fn plan_in_overlay(
    proposal: Proposal,
    input: Digest,
    planning: PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<PlanOutcome, WorkflowError> {
    let (env, target) = (Some(proposal.environment.clone()), Some(proposal.target.clone()));
    let args =
        PlanRequest { env, target, name: Some(proposal.name.clone()), ..planning.args.clone() };
    let planning = PlanningContext { args: &args, ..planning };
    let mut resolver = Resolver::new("the proposal", &planning, session)?;
    proposal.operations.iter().try_for_each(|one| resolver.add_operation(&one.action))?;
    let resolved = resolver.finish(proposal.intent, input)?;
    resolver.notes.iter().for_each(|note| resolver.session.note(note));
    drop(resolver);
    finish::plan(resolved, planning, session)
}
