//! Maps problems found during planning back to positions in the input.

use countersign_core::document::ids::{IdParts, Pointer, ResourceId};
use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::{Action, Patch};
use countersign_manifest::text;
use countersign_project::config::Limits;

use super::operation::{DraftOperation, OperationSubject};
use super::source_text::{Report, below};
use super::{Defaults, ParsedInput, Source, source_texts};

/// Adds a source position to each problem, from its object and pointer. `sources` must be the input
/// of [`super::read()`]. Problems whose object is not found are returned unchanged.
pub fn locate(
    sources: &[Source],
    defaults: &Defaults,
    limits: &Limits,
    problems: Vec<(ResourceId, Problem)>,
) -> Vec<Problem> {
    let mut report = Report::new(defaults.has_default_namespace, defaults.not_secret.clone());
    let pages = source_texts(sources, defaults, limits, &mut report);
    let mut taken = ParsedInput::default();
    for page in &pages {
        taken.add_documents(page, defaults, limits, &mut report);
    }
    let documents: Vec<_> =
        pages.iter().map(|page| page.parse(limits, Dialect::Proposal).documents).collect();
    let placed = |(object, problem): (ResourceId, Problem)| {
        // The object's namespace may be the target's default, which is not in the input.
        let parts = IdParts { namespace: String::new(), ..IdParts::clone(&object) };
        let bare = defaults.has_default_namespace.then(|| OperationSubject::Object(parts.into()));
        let about = Some(OperationSubject::Object(object));
        let is_it = |draft: &&DraftOperation| {
            draft.subject == about || (draft.subject.is_some() && draft.subject == bare)
        };
        let found = taken.drafts.iter().find(is_it).and_then(|draft| {
            let at = source_pointer(draft, &problem.pointer, taken.proposal.is_some());
            let page = pages.get(draft.position.text_index)?;
            let mut documents = documents.get(draft.position.text_index)?.iter();
            let document = documents.find(|one| one.span.contains(&draft.position.byte))?;
            let (line, column) = text::position(&page.text, document.node.name_at(&at));
            Some((page, line, column))
        });
        match found {
            Some((page, line, column)) => {
                let file = page.file.to_string();
                Problem { file, ..page.map_to_file(problem.at(line, column)) }
            }
            None => problem,
        }
    };
    problems.into_iter().map(placed).collect()
}

/// Maps a pointer into an object to the pointer of the input that sets it.
fn source_pointer(draft: &DraftOperation, pointer: &Pointer, within_proposal: bool) -> Pointer {
    let at = draft.position.pointer.clone();
    match &draft.action {
        Some(Action::Apply(_)) if within_proposal => below(&at.join("apply"), pointer),
        Some(Action::Apply(_)) => below(&at, pointer),
        Some(Action::Patch(body)) => match &body.patch {
            Patch::Merge(_) => below(&at.join("patch").join("merge"), pointer),
            Patch::Operations(operations) => {
                let at = at.join("patch").join("operations");
                let each = operations.as_array().map(Vec::as_slice).unwrap_or_default();
                // The last operation that writes the field wins.
                let last = each.iter().enumerate().rev().find_map(|(index, operation)| {
                    let path: Pointer = operation.get("path")?.as_str()?.parse().ok()?;
                    let rest = pointer.as_str().strip_prefix(path.as_str())?.parse().ok()?;
                    Some(below(&at.join(&index.to_string()).join("value"), &rest))
                });
                last.unwrap_or(at)
            }
        },
        Some(Action::Delete(_) | Action::Stack(_) | Action::Module(_) | Action::Edit(_)) | None => {
            at
        }
    }
}
