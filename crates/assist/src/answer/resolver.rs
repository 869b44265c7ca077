//! The state of the project while the steps of an answer are resolved, and the order of those steps.

use std::collections::BTreeSet;

use countersign_change::proposal::{IntakeError, MAX_PROBLEMS, Source};
use countersign_commands::Session;
use countersign_commands::evidence::project_files::ProjectFiles;
use countersign_commands::plan::input::input_error;
use countersign_commands::plan::modules::NamedTarget;
use countersign_commands::plan::{PlanRequest, PlanningContext};
use countersign_commands::targets::reader::{self, TargetReader};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::proposal::Intent;
use countersign_project::config::Config;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::{Change, Snippet, Step};

use super::confirmation::Inference;
use super::deploy::Deployment;
use super::objects::PendingObject;
use super::question::{Choices, Question};
use super::quotes::Quote;
use super::resolved::Resolved;
use super::settle::Input;
use super::unread;

fn exact_sources(targets: &[NamedTarget<'_>], files: &ProjectFiles<'_>) -> BTreeSet<String> {
    let exact = targets.iter().filter(|one| unread::has_exact_sources(one.2));
    exact.flat_map(|one| files.sources(one.2)).collect()
}

/// A file of the answer that has no place in the project yet.
pub(super) struct LooseFile {
    pub(super) name: Option<String>,
    pub(super) text: String,
    pub(super) line: u32,
    pub(super) is_used: bool,
    pub(super) origin: Origin,
}

/// Where the text of a loose file comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Written,
    Copied,
    Moved,
}

/// The state of the project after the steps so far.
pub(super) struct Resolver<'a, 's, 'u> {
    pub(super) input_name: &'a str,
    pub(super) args: &'a PlanRequest,
    pub(super) config: &'a Config,
    pub(super) session: &'s mut Session<'u>,
    pub(super) targets: Vec<NamedTarget<'a>>,
    pub(super) reader: TargetReader<'a>,
    pub(super) files: ProjectFiles<'a>,
    /// The files that the targets are made from, before the edits.
    pub(super) sources: BTreeSet<String>,
    /// Those of them that Kustomize or Helm is known to read.
    pub(super) built_from: BTreeSet<String>,
    /// The files that commands have read from outside the project.
    pub(super) inputs: Vec<Source>,
    /// The working folder within the project.
    pub(super) folder: String,
    pub(super) project: &'a std::path::Path,
    pub(super) loose: Vec<LooseFile>,
    /// Edited files that a command has read.
    pub(super) consumed: BTreeSet<String>,
    /// The previous block, if it only repeats lines of a file.
    pub(super) quote: Option<Quote>,
    /// The blocks that have shown a file as it is, each with that file.
    pub(super) old_versions: Vec<(String, Snippet)>,
    pub(super) removed_folders: Vec<String>,
    pub(super) objects: Vec<PendingObject>,
    pub(super) deployment: Option<Deployment>,
    /// The current step's line.
    pub(super) line: u32,
    /// The lines of the steps that have no translation.
    pub(super) failed_lines: Vec<u32>,
    /// The steps that changed something: the line, and the file or object.
    pub(super) effective: Vec<(u32, String)>,
    /// The readings that are chosen, and the questions that the steps so far have raised.
    pub(super) choices: Choices,
    pub(super) questions: Vec<Question>,
    /// What the readings that were taken have changed.
    pub(super) inferences: Vec<Inference>,
    /// The lines that exact edits and diffs have named, each after its path.
    pub(super) quoted_lines: BTreeSet<(String, String)>,
    /// What the user is told if these are the right readings.
    pub(super) notes: Vec<String>,
    pub(super) warnings: Vec<String>,
}

impl<'a, 's, 'u> Resolver<'a, 's, 'u> {
    pub(super) fn new(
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
            quoted_lines: BTreeSet::new(),
            notes: Vec::new(),
            warnings: Vec::new(),
        })
    }

    /// Forgets what the steps have done, to resolve them with other choices.
    pub(super) fn start_over(&mut self, choices: Choices) {
        self.files.discard_edits();
        self.inputs.clear();
        self.quoted_lines.clear();
        self.loose.clear();
        self.consumed.clear();
        self.old_versions.clear();
        self.removed_folders.clear();
        self.objects.clear();
        self.effective.clear();
        (self.quote, self.deployment, self.choices) = (None, None, choices);
    }

    /// Files come first, because commands refer to them wherever they are in the answer.
    pub(super) fn resolve(&mut self, input: Input<'_>) -> Result<Resolved, WorkflowError> {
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

    pub(super) fn finish(
        &mut self,
        intent: Intent,
        input: Digest,
    ) -> Result<Resolved, WorkflowError> {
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
        if self.args.edits_work_tree {
            self.ensure_work_is_kept()?;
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
    pub(super) fn refuse(&self, message: String, hint: &str) -> WorkflowError {
        self.problem(Problem::new(message).at(self.line, u32::from(self.line > 0)).hint(hint))
    }

    pub(super) fn problem(&self, problem: Problem) -> WorkflowError {
        let problem = Problem { file: self.input_name.to_owned(), ..problem };
        WorkflowError::new(Code::Error, "the input cannot be used")
            .because(problem.to_string_with_hint())
            .problem(&problem)
    }

    pub(super) fn alternatives(&self, first: u32, second: u32) -> WorkflowError {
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
    pub(super) fn record(&mut self, subject: &str) {
        self.effective.push((self.line, subject.to_owned()));
    }

    /// The line of the first step that changed a file or an object.
    pub(super) fn earlier_line(&self, subject: &str) -> u32 {
        self.effective
            .iter()
            .find(|(.., known)| known == subject)
            .map_or(self.line, |(line, ..)| *line)
    }

    pub(super) fn note(&mut self, text: &str) {
        self.notes.push(match self.line {
            0 => format!("{}: {text}", self.input_name),
            line => format!("{}: line {line}: {text}", self.input_name),
        });
    }
}
