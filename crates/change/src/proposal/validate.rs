//! Checks across operations: duplicate ids, objects changed twice, and invalid or cyclic
//! dependencies.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::{Action, Operation, Wait};
use countersign_manifest::nearest::nearest;
use countersign_project::config::Limits;

use super::document::Member;
use super::operation::{DraftOperation, OperationSubject};
use super::source_text::{InputPosition, Report, SourceText};

/// Validates the drafts and assigns default ids. The result is meaningful only if no problem was
/// reported.
pub(super) fn validate_operations(
    drafts: Vec<DraftOperation>,
    wait: Option<&Wait>,
    pages: &[SourceText<'_>],
    limits: &Limits,
    report: &mut Report,
) -> Vec<Operation> {
    if drafts.len() > limits.max_operations {
        let (found, most) = (drafts.len(), limits.max_operations);
        let problem = Problem::new(format!("{found} operations, and a plan has at most {most}"));
        report.add("", problem.hint("make several plans; `max-operations` is the limit"));
        return Vec::new();
    }
    let mut check = OperationValidator { pages, report };
    let ids = check.assign_ids(&drafts);
    check.check_duplicate_objects(&drafts);
    let known = !drafts.iter().any(|draft| matches!(draft.id, Member::Invalid));
    if known && check.check_dependencies(&drafts, &ids) {
        check.check_cycles(&drafts, &ids);
    }
    drafts
        .into_iter()
        .zip(ids)
        .filter_map(|(draft, id)| build_operation(draft, id?, wait))
        .collect()
}

fn build_operation(
    draft: DraftOperation,
    id: Label,
    otherwise: Option<&Wait>,
) -> Option<Operation> {
    let DraftOperation { action, reason, depends_on, replace, force, wait, .. } = draft;
    let depends_on = depends_on.into_iter().map(|(label, _)| label).collect();
    let action = action?;
    let wait = wait.unwrap_or_else(|| match &action {
        Action::Stack(_) | Action::Module(_) => Wait::STACK,
        Action::Apply(_) | Action::Patch(_) | Action::Delete(_) | Action::Edit(_) => {
            otherwise.cloned().unwrap_or_default()
        }
    });
    Some(Operation { reason, depends_on, replace, force, wait, ..Operation::new(id, action) })
}

struct OperationValidator<'c> {
    pages: &'c [SourceText<'c>],
    report: &'c mut Report,
}

impl OperationValidator<'_> {
    fn refuse(
        &mut self,
        place: &InputPosition,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) {
        if self.report.is_full() {
            return;
        }
        let (file, problem) = place.problem(self.pages, message);
        self.report.add(file, problem.hint(hint));
    }

    /// The id of each operation; `None` for an invalid one.
    fn assign_ids(&mut self, drafts: &[DraftOperation]) -> Vec<Option<Label>> {
        let mut seen: BTreeMap<Label, usize> = BTreeMap::new();
        let mut ids = Vec::with_capacity(drafts.len());
        for (number, draft) in (1..).zip(drafts) {
            let (id, place) = match &draft.id {
                Member::Given((id, place)) => (Some(id.clone()), place),
                Member::Missing => (format!("op-{number}").parse().ok(), &draft.position),
                Member::Invalid => (None, &draft.position),
            };
            if let Some(id) = &id {
                let first = *seen.entry(id.clone()).or_insert(number);
                if first != number {
                    let message = format!("id {id} appears twice: operations {first} and {number}");
                    let hint = "an operation without an id is called op- and its number";
                    self.refuse(place, message, hint);
                }
            }
            ids.push(id);
        }
        ids
    }

    fn check_duplicate_objects(&mut self, drafts: &[DraftOperation]) {
        let mut seen: BTreeMap<&OperationSubject, &InputPosition> = BTreeMap::new();
        for draft in drafts {
            let Some(about) = &draft.subject else { continue };
            match seen.get(about) {
                Some(_) if self.report.is_full() => {}
                Some(first) => {
                    let first = first.describe(self.pages);
                    let message = format!("{about} is changed twice; the first is at {first}");
                    self.refuse(&draft.position, message, "merge the two operations");
                }
                None => {
                    seen.insert(about, &draft.position);
                }
            }
        }
    }

    /// Whether every id in `dependsOn` refers to another operation.
    fn check_dependencies(&mut self, drafts: &[DraftOperation], ids: &[Option<Label>]) -> bool {
        let known: BTreeSet<&Label> = ids.iter().flatten().collect();
        let mut good = true;
        for (draft, id) in drafts.iter().zip(ids) {
            if self.report.is_full() {
                return false;
            }
            let mut named = BTreeSet::new();
            for (label, place) in &draft.depends_on {
                let (message, hint) = if Some(label) == id.as_ref() {
                    (format!("operation {label} depends on itself"), String::new())
                } else if !known.contains(label) {
                    let near = nearest(label.as_str(), known.iter().map(|l| l.as_str()));
                    let hint = near.map(|near| format!("did you mean `{near}`?"));
                    (format!("no operation has the id {label}"), hint.unwrap_or_default())
                } else if !named.insert(label) {
                    (format!("{label} appears twice"), "name it once".to_owned())
                } else {
                    continue;
                };
                good = false;
                self.refuse(place, message, hint);
            }
        }
        good
    }

    /// Reports the first dependency cycle, if any.
    fn check_cycles(&mut self, drafts: &[DraftOperation], ids: &[Option<Label>]) {
        let before: BTreeMap<&Label, &DraftOperation> = ids
            .iter()
            .zip(drafts)
            .filter_map(|(id, draft)| Some((id.as_ref()?, draft)))
            .collect_map();
        let mut done: BTreeSet<&Label> = BTreeSet::new();
        let mut open: BTreeSet<&Label> = BTreeSet::new();
        // Depth first, without recursion: the chain may be as long as the list of operations.
        for start in ids.iter().flatten() {
            let mut way: Vec<(&Label, usize)> = vec![(start, 0)];
            while let Some((label, next)) = way.last_mut() {
                let label = *label;
                if *next == 0 && done.contains(label) {
                    way.pop();
                    continue;
                }
                open.insert(label);
                let needs = before.get(label).and_then(|draft| draft.depends_on.get(*next));
                *next += 1;
                match needs {
                    None => {
                        open.remove(label);
                        done.insert(label);
                        way.pop();
                    }
                    Some((need, place)) if open.contains(need) => {
                        let round = way.iter().map(|(label, _)| label.as_str());
                        let round: Vec<_> =
                            round.skip_while(|label| *label != need.as_str()).take(9).collect();
                        let message = format!(
                            "operations wait for each other: {} -> {need}",
                            round.join(" -> ")
                        );
                        return self.refuse(place, message, "take one `dependsOn` out");
                    }
                    Some((need, _)) => way.push((need, 0)),
                }
            }
        }
    }
}
