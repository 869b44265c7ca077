//! Judges an Ingress that gets another name or API group like the same edit in place.

use std::sync::Arc;

use countersign_manifest::document::effect::Step;

use super::aliases::{ADDITIVE, CERTAIN, DISRUPTIVE, MUTATING, POSSIBLE};
use super::old_ingress::in_current_form;
use super::rule_context::{FactIndex, Findings, RuleContext};
use super::{ObjectDiff, evaluate_instead, rules};
use crate::objects::assessment::ChangeView;
use crate::rules::quote;

const RULE: &str = "plan.edited-ingress";

/// Returns whether the change is one half of such an edit, and that edit raises no alarm. Otherwise the
/// deletion and the creation keep their own alarms.
pub(super) fn classify_if_routine<'a>(
    context: &RuleContext<'a>,
    index: &'a FactIndex<'a>,
    out: &mut Findings,
) -> bool {
    let own = context.case;
    let other = context.plan().other_half_of_ingress(&own.id);
    let Some(other) = other.and_then(|id| context.change_for(id)) else { return false };
    let is_new = own.before.is_null();
    let (old, new) = if is_new { (other, own) } else { (own, other) };
    let edit = evaluate_as_update(old, new, index);
    if edit.raises_alarm() {
        return false;
    }
    if is_new {
        out.add(ADDITIVE, CERTAIN, RULE, "");
        return true;
    }
    out.merge(edit, CERTAIN);
    if old.id.group == new.id.group {
        let says = format!("is renamed to {}, with the same routes", quote::name(&new.id.name));
        out.add(MUTATING, CERTAIN, RULE, says);
    } else {
        out.add(DISRUPTIVE, POSSIBLE, RULE, rules::moved_group::describe_move(&new.id));
    }
    out.leave_to_people();
    true
}

fn evaluate_as_update<'a>(
    old: &ChangeView<'a>,
    new: &ChangeView<'a>,
    index: &'a FactIndex<'a>,
) -> Findings {
    let mut before = in_current_form(old.before).into_owned();
    for pointer in ["/apiVersion", "/metadata/name"] {
        if let Some((field, value)) = before.pointer_mut(pointer).zip(new.after.pointer(pointer)) {
            field.clone_from(value);
        }
    }
    let difference = Arc::new(ObjectDiff::between(new.resource, &before, new.after));
    let update =
        ChangeView { actions: &[Step::Update], before: &before, difference, ..new.clone() };
    evaluate_instead(&update, index)
}
