//! Counts the quorum of a rule change that only replaces or removes one person's key. That person
//! cannot sign it, so without its author a small team would be locked out.

mod replacement;

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_core::document::statement::Approval;
use countersign_core::trust::principal::Principal;
use countersign_core::trust::quorum::{self, QuorumError, QuorumInputs, QuorumStatus};
use countersign_core::trust::root::TrustRoot;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;

/// Counts the quorum of any plan. With `key-recovery`, the authors of a recovery count if somebody
/// signs who is neither an author nor the person concerned. That person then has no say.
pub(super) fn count(
    plan: &Plan,
    trusted: &Trusted,
    question: &QuorumInputs<'_>,
) -> Result<QuorumStatus, QuorumError> {
    let root = &trusted.root;
    let mut usual = quorum::count(root, question)?;
    let Some(absent) = recovered_person(plan, trusted).filter(|_| !usual.is_met()) else {
        return Ok(usual);
    };
    let count_without = |excluded: &BTreeSet<&Label>| {
        let mut statements: Vec<Approval> = question.statements.to_vec();
        statements.retain(|statement| !excluded.contains(&statement.principal));
        let inputs = QuorumInputs {
            planner: None,
            requested_by: None,
            author: None,
            editors: None,
            statements: &statements,
            ..*question
        };
        quorum::count(root, &inputs)
    };
    let authors = authors(root, question);
    let mut recovery = count_without(&BTreeSet::from([absent]))?;
    // That count knows no requester, whose rejection stands too.
    recovery.rejected = usual.rejected.iter().filter(|person| *person != absent).cloned().collect();
    let others = count_without(&authors.iter().copied().chain([absent]).collect())?;
    let is_unchecked = recovery.missing.is_empty() && others.counted.is_empty();
    if is_unchecked || usual.counted.len() > recovery.counted.len() {
        // Nobody should be sent to the person whose key is lost, unless there is nobody else.
        for missing in &mut usual.missing {
            if missing.could.len() > missing.count as usize {
                missing.could.retain(|person| person != absent);
            }
        }
        return Ok(usual);
    }
    for counted in &mut recovery.counted {
        counted.self_approved = authors.contains(&counted.principal);
    }
    let open_places: u32 = recovery.missing.iter().map(|missing| missing.count).sum();
    let needs_another_person = open_places == 1 && others.counted.is_empty();
    for missing in &mut recovery.missing {
        missing.could.retain(|person| person != absent);
        if needs_another_person && missing.could.iter().any(|person| !authors.contains(person)) {
            missing.could.retain(|person| !authors.contains(person));
        }
    }
    Ok(recovery)
}

/// Whether the project has `key-recovery`, and `next` only replaces or revokes the keys of one person.
pub fn is_key_recovery(trusted: &Trusted, next: &TrustRoot) -> bool {
    trusted.config.key_recovery && replacement::replaced_person(&trusted.root, next).is_some()
}

/// The person whose key the plan replaces or removes, if that is all it does.
fn recovered_person<'t>(plan: &Plan, trusted: &'t Trusted) -> Option<&'t Label> {
    let effect = &plan.document().effect;
    let ([file], [_]) = (effect.files(), effect.changes.as_slice()) else { return None };
    let is_root = effect.target.is_rules() && file.path.rsplit('/').next() == Some("trust.json");
    if !trusted.config.key_recovery || !is_root {
        return None;
    }
    let parse = |text: &Option<String>| TrustRoot::parse(text.as_ref()?.as_bytes()).ok();
    parse(&file.before).filter(|before| *before == trusted.root)?;
    replacement::replaced_person(&trusted.root, &parse(&file.after)?)
}

/// Everybody who may have made the change.
fn authors<'q>(root: &'q TrustRoot, question: &QuorumInputs<'q>) -> BTreeSet<&'q Label> {
    if question.editors.is_some_and(|editors| editors.has_unclaimed_edit) {
        return root.principals().map(Principal::person).collect();
    }
    let planner = question.planner.filter(|_| !question.by_pipeline);
    let named = [planner, question.requested_by, question.author].into_iter().flatten();
    let people = named.filter_map(|id| root.principal(id)).map(Principal::person);
    people.chain(question.editors.into_iter().flat_map(|editors| &editors.named)).collect()
}
