//! The closing line of a review, which counts as Terraform's does.

use countersign_manifest::document::edited_file;
use countersign_manifest::document::root_module::{CHECK, MODULE_GROUP, OUTPUT, TARGET};

use super::ChangeContext;
use super::object::{Mark, ObjectChange};
use super::plan_changes::PlanChanges;
use crate::span::{Line, Span};

/// What is counted, in this order.
const COUNTED: [&str; 6] = ["import", "add", "change", "move", "destroy", "forget"];

/// `Plan: 3 to add, 3 to destroy. Policies pass.`
pub(super) fn line(plans: &[PlanChanges<'_>], context: ChangeContext<'_>) -> Option<Line> {
    let objects =
        || plans.iter().flat_map(|plan| &plan.objects).filter(|object| is_resource(object));
    let mut counts = Vec::new();
    for word in COUNTED {
        if let count @ 1.. = objects().filter(|object| counts_as(object).contains(&word)).count() {
            counts.push(format!("{count} to {word}"));
        }
    }
    if counts.is_empty() {
        return None;
    }
    let mut text = format!("Plan: {}.", counts.join(", "));
    if plans.iter().all(|plan| plan.page.verdict.is_some_and(|verdict| verdict.passes())) {
        let has_gaps =
            context.gap_summary.is_some() || plans.iter().any(|plan| plan.first_unread.is_some());
        text.push_str(if has_gaps {
            " Policies pass on what was read."
        } else {
            " Policies pass."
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

/// Files and outputs have rows, but are not deployed.
fn is_resource(object: &ObjectChange) -> bool {
    let id = &object.change.id;
    let is_of_module_itself =
        id.group == MODULE_GROUP && [OUTPUT, CHECK, TARGET].contains(&id.kind.as_str());
    id.group != edited_file::GROUP && !is_of_module_itself
}

fn counts_as(object: &ObjectChange) -> &'static [&'static str] {
    match (object.description.verb, object.description.mark) {
        ("keep" | "unbuilt", _) => &[],
        ("import", _) => &["import"],
        ("move", _) => &["move"],
        ("forget" | "leave", _) => &["forget"],
        (_, Mark::Create) => &["add"],
        (_, Mark::Update) => &["change"],
        (_, Mark::Delete) => &["destroy"],
        (_, Mark::Replace) => &["add", "destroy"],
    }
}
