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
mod secrets;
mod settle;
mod snippets;
mod unread;
mod work_tree;

use std::collections::BTreeSet;

use countersign_change::proposal::{IntakeError, MAX_PROBLEMS, Source};
use countersign_commands::Session;
use countersign_commands::evidence::project_files::ProjectFiles;
use countersign_commands::plan::input::input_error;
use countersign_commands::plan::modules::NamedTarget;
use countersign_commands::plan::{PlanOutcome, PlanRequest, PlanSource, PlanningContext, edits};
use countersign_commands::targets::reader::{self, TargetReader};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::effect::{FileChange, Renderer};
use countersign_manifest::document::operation::Action;
use countersign_manifest::document::proposal::{Intent, Proposal};
use countersign_project::config::Config;
use countersign_project::workflow_error::WorkflowError;

use self::confirmation::Inference;
use self::deploy::Deployment;
pub(super) use self::exact::plan_exact_edits;
use self::objects::PendingObject;
#[cfg(any(feature = "mcp", feature = "model"))]
pub(crate) use self::question::is_question;
use self::question::{Choices, Question};
use self::quotes::Quote;
use self::resolved::Resolved;
pub(super) use self::secrets::check_typed;
use countersign_snippets::{Answer, Change, Ignored, Snippet, Step, ensure_one_change};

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
        "{input_name}: the text in {noun} {passages} was not read as edits, so a change that only it describes is not planned."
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

fn exact_sources(targets: &[NamedTarget<'_>], files: &ProjectFiles<'_>) -> BTreeSet<String> {
    let exact = targets.iter().filter(|one| unread::has_exact_sources(one.2));
    exact.flat_map(|one| files.sources(one.2)).collect()
}

/// A file of the answer that has no place in the project yet.
struct LooseFile {
    name: Option<String>,
    text: String,
    line: u32,
    is_used: bool,
    origin: Origin,
}

/// Where the text of a loose file comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Written,
    Copied,
    Moved,
}

/// The state of the project after the steps so far.
struct Resolver<'a, 's, 'u> {
    input_name: &'a str,
    args: &'a PlanRequest,
    config: &'a Config,
    session: &'s mut Session<'u>,
    targets: Vec<NamedTarget<'a>>,
    reader: TargetReader<'a>,
    files: ProjectFiles<'a>,
    /// The files that the targets are made from, before the edits.
    sources: BTreeSet<String>,
    /// Those of them that Kustomize or Helm is known to read.
    built_from: BTreeSet<String>,
    /// The files that commands have read from outside the project.
    inputs: Vec<Source>,
    /// The working folder within the project.
    folder: String,
    project: &'a std::path::Path,
    loose: Vec<LooseFile>,
    /// Edited files that a command has read.
    consumed: BTreeSet<String>,
    /// The previous block, if it only repeats lines of a file.
    quote: Option<Quote>,
    /// The blocks that have shown a file as it is, each with that file.
    old_versions: Vec<(String, Snippet)>,
    removed_folders: Vec<String>,
    objects: Vec<PendingObject>,
    deployment: Option<Deployment>,
    /// The current step's line.
    line: u32,
    /// The lines of the steps that have no translation.
    failed_lines: Vec<u32>,
    /// The steps that changed something: the line, and the file or object.
    effective: Vec<(u32, String)>,
    /// The readings that are chosen, and the questions that the steps so far have raised.
    choices: Choices,
    questions: Vec<Question>,
    /// What the readings that were taken have changed.
    inferences: Vec<Inference>,
    /// What the user is told if these are the right readings.
    notes: Vec<String>,
    warnings: Vec<String>,
}

impl<'a, 's, 'u> Resolver<'a, 's, 'u> {
    fn new(
        input_name: &'a str,
        planning: &'a PlanningContext<'_>,
        session: &'s mut Session<'u>,
    ) -> Result<Self, WorkflowError> {
        let PlanningContext { args, trusted, project, .. } = planning;
        let targets = reader::selected(&trusted.config, args.env.as_ref(), args.target.as_ref());
        if targets.is_empty() {
            return Err(WorkflowError::new(Code::Error, "countersign.toml has no such target")
                .hint("`--env` and `--target` name one of its targets"));
        }
        let files = ProjectFiles::list(&trusted.config, session)?;
        Ok(Self {
            sources: targets.iter().flat_map(|one| files.sources(one.2)).collect(),
            built_from: exact_sources(&targets, &files),
            inputs: Vec::new(),
            folder: session
                .directory
                .strip_prefix(project)
                .map(|rest| rest.to_string_lossy().into_owned())
                .unwrap_or_default(),
            reader: TargetReader::new(project, trusted),
            input_name,
            args,
            config: &trusted.config,
            session,
            targets,
            files,
            project,
            loose: Vec::new(),
            consumed: BTreeSet::new(),
            quote: None,
            old_versions: Vec::new(),
            removed_folders: Vec::new(),
            objects: Vec::new(),
            deployment: None,
            line: 0,
            failed_lines: Vec::new(),
            effective: Vec::new(),
            choices: Choices::new(),
            questions: Vec::new(),
            inferences: Vec::new(),
            notes: Vec::new(),
            warnings: Vec::new(),
        })
    }

    /// Forgets what the steps have done, to resolve them with other choices.
    fn start_over(&mut self, choices: Choices) {
        self.files.discard_edits();
        self.inputs.clear();
        self.loose.clear();
        self.consumed.clear();
        self.old_versions.clear();
        self.removed_folders.clear();
        self.objects.clear();
        self.effective.clear();
        (self.quote, self.deployment, self.choices) = (None, None, choices);
    }

    /// Files come first, because commands refer to them wherever they are in the answer.
    fn resolve(&mut self, input: Input<'_>) -> Result<Resolved, WorkflowError> {
        let steps = self.select_steps(&input.answer.steps)?;
        self.ensure_translated(&steps)?;
        for step in &steps {
            self.line = step.line;
            if let Change::Diff(diff) = &step.change {
                self.drop_quote_before(diff);
            }
            if !matches!(step.change, Change::Snippet(_) | Change::Described(_)) {
                self.settle_quote()?;
            }
            match &step.change {
                Change::Snippet(snippet) => self.add_snippet(snippet)?,
                Change::Diff(diff) => self.add_diff(diff)?,
                Change::Write { path, text, appends } => self.add_file(path, text, *appends)?,
                Change::Copy { from, to, moves } => self.copy(from, to, *moves)?,
                Change::SaveOutput(path) => self.save_output(path)?,
                Change::Remove { path, is_recursive } => self.remove(path, *is_recursive)?,
                Change::Kustomize(folder, edit) => self.add_kustomize_edit(folder, edit)?,
                Change::Yq(path, expression) => self.add_yq(path, expression)?,
                Change::Sed(edit) => self.add_sed(edit)?,
                Change::Described(_)
                | Change::Kubectl(_)
                | Change::Helm(_)
                | Change::Stack(_)
                | Change::Module(_)
                | Change::Refused(_) => {}
            }
        }
        self.settle_quote()?;
        self.place_loose_files()?;
        self.update_kustomizations()?;
        self.unlist_removed_folders()?;
        // Only now is it known what the blocks have done already.
        for step in &steps {
            if let Change::Described(edit) = &step.change {
                self.line = step.line;
                self.add_described_edit(edit)?;
            }
        }
        for step in &steps {
            self.line = step.line;
            match &step.change {
                Change::Kubectl(command) if self.leaves_out_one_off(command)? => {}
                Change::Kubectl(command) => self.add_kubectl(command)?,
                Change::Helm(command) => self.add_release(command)?,
                Change::Stack(command) => self.add_stack(command)?,
                Change::Module(command) => self.add_module(command)?,
                Change::Snippet(_)
                | Change::Diff(_)
                | Change::Write { .. }
                | Change::Described(_)
                | Change::Copy { .. }
                | Change::SaveOutput(_)
                | Change::Remove { .. }
                | Change::Kustomize(..)
                | Change::Yq(..)
                | Change::Sed(_)
                | Change::Refused(_) => {}
            }
        }
        self.settle_unplaced_copies()?;
        self.apply_loose_files()?;
        self.effective.sort();
        self.ensure_no_secret_is_copied(input.source, input.trusted)?;
        self.finish(input.answer.intent.clone(), Digest::of(&input.source.bytes))
    }

    /// Reports all steps without a translation at once.
    fn ensure_translated(&mut self, steps: &[&Step]) -> Result<(), WorkflowError> {
        let mut problems = Vec::new();
        for step in steps {
            if let Change::Refused(problem) = &step.change {
                self.failed_lines.push(step.line);
                problems.push(Problem { file: self.input_name.to_owned(), ..problem.clone() });
            }
        }
        problems.truncate(MAX_PROBLEMS);
        if problems.is_empty() {
            Ok(())
        } else {
            Err(input_error(&IntakeError { problems, floats: false }))
        }
    }

    fn finish(&mut self, intent: Intent, input: Digest) -> Result<Resolved, WorkflowError> {
        let has_only_objects = self.files.edits().all(|file| self.consumed.contains(&file.path));
        self.write_objects_to_files()?;
        let subject =
            self.effective.first().map(|(.., subject)| subject.clone()).unwrap_or_default();
        let now: BTreeSet<String> =
            self.targets.iter().flat_map(|one| self.files.sources(one.2)).collect();
        let is_source =
            |file: &FileChange| now.contains(&file.path) || self.sources.contains(&file.path);
        let (edits, other_edits): (Vec<_>, Vec<_>) =
            self.files.edits().cloned().partition(is_source);
        if let Some(FileChange { path, .. }) =
            other_edits.iter().find(|file| !self.consumed.contains(&file.path))
        {
            self.line = self
                .effective
                .iter()
                .find(|(.., subject)| subject == path)
                .map_or(0, |(line, ..)| *line);
            return Err(self.refuse(format!("no target is made from {path}"), "leave that edit out, list the file in a kustomization, or name the right `--target`"));
        }
        let is_idle = edits.is_empty() && self.objects.is_empty() && self.deployment.is_none();
        if is_idle && self.effective.is_empty() {
            self.line = 0;
            return Err(self.refuse(
                "it changes nothing".to_owned(),
                "the project may have this change already; to delete something, give a diff",
            ));
        }
        let built_from = &self.built_from | &exact_sources(&self.targets, &self.files);
        Ok(Resolved {
            edits,
            built_from,
            other_edits,
            objects: std::mem::take(&mut self.objects),
            has_only_objects,
            deployment: self.deployment.take(),
            subject,
            intent,
            input,
        })
    }

    /// An error about the current step.
    fn refuse(&self, message: String, hint: &str) -> WorkflowError {
        self.problem(Problem::new(message).at(self.line, u32::from(self.line > 0)).hint(hint))
    }

    fn problem(&self, problem: Problem) -> WorkflowError {
        let problem = Problem { file: self.input_name.to_owned(), ..problem };
        WorkflowError::new(Code::Error, "the input cannot be used")
            .because(problem.to_string_with_hint())
            .problem(&problem)
    }

    fn alternatives(&self, first: u32, second: u32) -> WorkflowError {
        let (first, second) = (first.min(second), first.max(second));
        let message =
            format!("two alternatives: the change at line {first}, and the one at line {second}");
        self.problem(
            Problem::new(message)
                .at(second, 1)
                .hint("a plan has one result: keep one of them, or write both as one change"),
        )
    }

    /// Records that the current step changes a file or an object.
    fn record(&mut self, subject: &str) {
        self.effective.push((self.line, subject.to_owned()));
    }

    /// The line of the first step that changed a file or an object.
    fn earlier_line(&self, subject: &str) -> u32 {
        self.effective
            .iter()
            .find(|(.., known)| known == subject)
            .map_or(self.line, |(line, ..)| *line)
    }

    fn note(&mut self, text: &str) {
        self.notes.push(match self.line {
            0 => format!("{}: {text}", self.input_name),
            line => format!("{}: line {line}: {text}", self.input_name),
        });
    }
}
