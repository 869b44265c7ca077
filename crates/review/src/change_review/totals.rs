//! The sums of a review: its cost, and the closing line, which counts as Terraform's does.

use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::SourceScope;
use countersign_manifest::document::root_module::{CHECK, MODULE_GROUP, OUTPUT, TARGET};
use countersign_manifest::hook;
use countersign_policy::cost::Cost;

use super::ChangeContext;
use super::object::{Mark, ObjectChange, Part};
use super::places::{Placed, Places, PlanSet};
use super::plan_changes::PlanChanges;
use crate::cost;
use crate::span::{Line, Span};
use crate::verb::Verb;

/// What is counted, in this order.
const COUNTED: [&str; 7] = ["import", "add", "change", "move", "destroy", "forget", "skip"];

/// The cost or capacity of all plans together. What no build shows has a sum of its own.
pub(super) fn cost(
    plans: &[PlanChanges<'_>],
    places: &Places,
    context: ChangeContext<'_>,
) -> Vec<Placed<Part>> {
    let mut built = Vec::new();
    let mut as_written = Vec::new();
    for (position, plan) in plans.iter().enumerate() {
        let effect = &plan.page.plan.effect;
        let Some(cost) = plan.page.verdict.and_then(|verdict| verdict.cost.as_ref()) else {
            continue;
        };
        // Without prices, the capacity of a module or a stack only counts its rows again.
        let has_prices = cost.units.iter().any(|unit| unit.priced);
        let is_telling = has_prices || effect.target.is_text() || context.is_verbose;
        // A plan that repeats the edits of another has no objects left.
        let happens = effect.will_not_apply.is_empty() && !plan.objects.is_empty();
        if is_telling
            && happens
            && effect.target.source_scope() != Some(SourceScope::Unbuilt)
            && !(plan.lacks_old_side && plan.page.draft.is_some())
            && cost::differs(cost)
        {
            let costs = if plan.is_as_written() { &mut as_written } else { &mut built };
            costs.push((position, cost));
        }
    }
    let mut notes = sum_costs(&built, None, places);
    notes.extend(sum_costs(&as_written, Some(" No build shows that."), places));
    notes
}

/// Each cost comes with the position of its plan.
fn sum_costs(costs: &[(usize, &Cost)], caveat: Option<&str>, places: &Places) -> Vec<Placed<Part>> {
    let total = cost::sum(costs.iter().map(|(_, cost)| *cost));
    if !cost::differs(&total) {
        return Vec::new();
    }
    let places = places.unless_all(&PlanSet::from_iter(costs.iter().map(|(plan, _)| *plan)));
    let lines = cost::lines(&total).into_iter().map(|mut line| {
        line.extend(caveat.map(Span::text));
        line
    });
    lines.map(|line| Placed { item: Part::Note(line), places: places.clone() }).collect()
}

/// `Plan: 3 to add, 3 to destroy. Policies pass.`
pub(super) fn line(plans: &[PlanChanges<'_>], context: ChangeContext<'_>) -> Option<Line> {
    let objects = || plans.iter().flat_map(counted_objects);
    let (as_written, built): (Vec<_>, Vec<_>) = plans.iter().partition(|plan| plan.is_as_written());
    let is_refused = plans
        .iter()
        .any(|plan| super::refusals::refused_applications(&plan.page.plan.effect).next().is_some());
    let mut text = match (count_actions(&built), count_actions(&as_written)) {
        (None, None) => return None,
        (Some(built), None) if is_refused => {
            format!("Plan: {built}, unless the errors stop that.")
        }
        (Some(built), None) => format!("Plan: {built}."),
        (None, Some(as_written)) => format!("Plan: {as_written}, which no build shows."),
        (Some(built), Some(as_written)) => {
            format!("Plan: {built}. Perhaps also {as_written}, which no build shows.")
        }
    };
    if let count @ 1.. = plans.iter().map(count_perhaps_new).sum::<usize>() {
        text.push_str(&format!(" Perhaps also {count} to add, if new."));
    }
    if plans.iter().all(|plan| plan.page.verdict.is_some_and(|verdict| verdict.passes())) {
        let has_gaps = context.gap_summary.is_some()
            || plans.iter().any(|plan| {
                plan.first_unread.is_some() || plan.page.plan.effect.planned_after().is_some()
            });
        text.push_str(match (context.is_refused_by_plan, has_gaps) {
            (true, true) => " No policy denies what was read, but it cannot be planned.",
            (true, false) => " No policy denies this, but it cannot be planned.",
            (false, true) => " Policies pass on what was read.",
            (false, false) => " Policies pass.",
        });
    }
    match objects().filter(|object| object.is_unexamined && !object.description.is_silent()).count()
    {
        0 => {}
        1 => text.push_str(" No risk rule knows 1 change."),
        count => text.push_str(&format!(" No risk rule knows {count} changes.")),
    }
    Some(vec![Span::text(text)])
}

/// `3 to add, 3 to destroy`
fn count_actions(plans: &[&PlanChanges<'_>]) -> Option<String> {
    let objects = Vec::from_iter(plans.iter().copied().flat_map(counted_objects));
    let mut counts = Vec::new();
    for word in COUNTED {
        let count = objects.iter().filter(|object| counts_as(object).contains(&word)).count();
        if count > 0 {
            counts.push(format!("{count} to {word}"));
        }
    }
    (!counts.is_empty()).then(|| counts.join(", "))
}

fn counted_objects<'p>(plan: &'p PlanChanges<'_>) -> Vec<&'p ObjectChange> {
    let resources = plan.objects.iter().filter(|object| is_resource(object));
    resources.filter(|object| !may_only_seem_new(object, plan)).collect()
}

fn count_perhaps_new(plan: &PlanChanges<'_>) -> usize {
    let resources = plan.objects.iter().filter(|object| is_resource(object));
    resources.filter(|object| may_only_seem_new(object, plan)).count() + plan.uncompared
}

/// A saved plan counts such an object, because people sign its creation.
fn may_only_seem_new(object: &ObjectChange, plan: &PlanChanges<'_>) -> bool {
    plan.lacks_old_side && plan.page.draft.is_some() && object.description.verb == Verb::Create
}

/// Files and outputs have rows, but are not deployed.
fn is_resource(object: &ObjectChange) -> bool {
    let id = &object.change.id;
    let is_of_module_itself =
        id.group == MODULE_GROUP && [OUTPUT, CHECK, TARGET].contains(&id.kind.as_str());
    id.group != edited_file::GROUP && !is_of_module_itself
}

fn counts_as(object: &ObjectChange) -> &'static [&'static str] {
    match (object.description.verb, object.description.mark) {
        (Verb::Keep | Verb::Unbuilt, _) => &[],
        (Verb::Import, _) => &["import"],
        (Verb::Move, _) => &["move"],
        (Verb::Forget | Verb::Leave, _) => &["forget"],
        // A hook runs again, and nothing is lost.
        (Verb::Replace, _) if hook::is_made_anew(&object.change.after) => &["change"],
        (_, Mark::Replace) if object.is_dropped_hook => &["add"],
        (_, Mark::Delete) if object.is_dropped_hook => &["forget"],
        (_, Mark::Create) => &["add"],
        (_, Mark::Update) if object.is_skipped => &["skip"],
        (_, Mark::Update) => &["change"],
        (_, Mark::Delete) => &["destroy"],
        (_, Mark::Replace) => &["add", "destroy"],
    }
}
