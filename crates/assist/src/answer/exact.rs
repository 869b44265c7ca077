//! Applies exact edits. Nothing is guessed: each edit fits once, or goes back to its author with the
//! reason.

use countersign_change::proposal::{MAX_PROBLEMS, Source, ensure_complete};
use countersign_commands::Session;
use countersign_commands::evidence::source_files::masked_source;
use countersign_commands::plan::{PlanOutcome, PlanningContext};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::document::proposal::Intent;
use countersign_project::workflow_error::WorkflowError;

use super::paths::list_some;
use super::{Resolver, finish, report_unread};
use crate::exact_edits::{Edit, EditDocument, Misfit};

/// Plans the edits of a document: all of them, or none.
pub(crate) fn plan_exact_edits(
    document: &EditDocument,
    source: &Source,
    planning: PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<PlanOutcome, WorkflowError> {
    let mut resolver = Resolver::new(&source.name, &planning, session)?;
    let mut problems = Vec::new();
    for (number, edit) in (1..).zip(&document.edits) {
        if let Err(reason) = resolver.apply_exact_edit(edit) {
            problems.push(format!("edit {number}, of {}: {reason}", edit.path));
        }
    }
    for path in &document.delete_files {
        if let Err(reason) = resolver.delete_exact_file(path) {
            problems.push(format!("the deletion of {path}: {reason}"));
        }
    }
    if !problems.is_empty() {
        problems.truncate(MAX_PROBLEMS);
        return Err(WorkflowError::new(Code::Error, "the edits do not fit, so none was made")
            .because_all(problems)
            .hint("correct these, and give all edits again"));
    }

    resolver.update_kustomizations()?;
    resolver.ensure_no_secret_is_copied(source, &planning.trusted)?;
    let intent = Intent { request: String::new(), summary: document.summary.clone() };
    let resolved = resolver.finish(intent, Digest::of(&source.bytes))?;
    resolver.notes.iter().for_each(|note| resolver.session.note(note));
    drop(resolver);
    report_unread(&document.unread_lines, &source.name, &planning, session);
    finish::plan(resolved, planning, session)
}

impl Resolver<'_, '_, '_> {
    /// Fails with the reason, in words for the author.
    fn apply_exact_edit(&mut self, edit: &Edit) -> Result<(), String> {
        let path = self.editable_path(&edit.path)?;
        let current = self.files.read(&path);
        let shown = match &current {
            _ if edit.old.is_empty() => String::new(),
            None => return Err(self.no_such_file(&edit.path)),
            // A search in the real text would let a model guess a hidden value piece by piece.
            Some(text) => match self.session.user().masker() {
                Some(masker) => masked_source(&path, text, masker)
                    .ok_or("its secrets cannot be masked, so a person has to edit it")?,
                None => text.clone(),
            },
        };
        let edited = edit.apply(&shown).map_err(|misfit| {
            let may_quote = misfit == Misfit::Absent && self.sources.contains(&path);
            match edit.nearest_line(&shown).filter(|_| may_quote) {
                Some(line) => format!("{misfit}; the nearest line is {line:?}"),
                None => misfit.to_string(),
            }
        })?;
        ensure_complete(&edit.new, 0, current.as_deref().unwrap_or_default())
            .map_err(|problem| format!("{}; {}", problem.message, problem.hint))?;
        if edit.old.is_empty() {
            self.ensure_seen(&path).map_err(|error| self.reason_of(&error))?;
        } else {
            self.record_quoted(&path, &shown, &edited);
        }
        self.edit_file(&path, Some(edited)).map_err(|error| self.reason_of(&error))
    }

    fn delete_exact_file(&mut self, typed: &str) -> Result<(), String> {
        let path = self.editable_path(typed)?;
        if !self.files.exists(&path) {
            return Err(self.no_such_file(typed));
        }
        self.edit_file(&path, None).map_err(|error| self.reason_of(&error))
    }

    /// The path in the project. Evidence lists a file as `file/PATH`; that and `/PATH` are accepted too.
    fn editable_path(&self, typed: &str) -> Result<String, String> {
        let mut paths = self.exact_paths(typed);
        let from_id = typed.strip_prefix("file/").or(typed.strip_prefix('/'));
        paths.extend(from_id.filter(|path| self.files.exists(path)).map(str::to_owned));
        let existing = paths.iter().find(|path| self.files.exists(path));
        let path = existing.or(paths.first()).ok_or("it is not a path within the project")?;
        self.files.ensure_editable(path)?;
        Ok(path.clone())
    }

    fn no_such_file(&self, typed: &str) -> String {
        let name = typed.rsplit('/').next().unwrap_or(typed);
        match self.existing_files(name).as_slice() {
            [] => "there is no such file; a new file has an empty `old`".to_owned(),
            namesakes => format!("there is no such file; did you mean {}?", list_some(namesakes)),
        }
    }

    /// The causes of a refusal, without the name of the input.
    fn reason_of(&self, error: &WorkflowError) -> String {
        let reason = error.causes().join("; ");
        reason.strip_prefix(&format!("{}: ", self.input_name)).unwrap_or(&reason).to_owned()
    }
}
