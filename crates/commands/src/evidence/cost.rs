//! What a target costs: an estimate from the project's prices, and for a module the bill of AWS.

use std::cmp::Reverse;

use countersign_policy::bundle::summarize_problems;
use countersign_policy::cost::{self, Cost};

use countersign_project::trusted::Trusted;
use countersign_review::format_cost_range;
use countersign_target::evidence::{Fact, FactSet, Source, Topic};

use crate::Session;
use crate::plan::modules::NamedTarget;

/// How many of the dearest objects are named.
const MAX_OBJECTS: usize = 30;

/// Replaces the billable objects of a target with facts about their cost.
#[cfg_attr(not(feature = "cloudformation"), expect(unused_variables, reason = "for the bill"))]
pub(super) fn add_facts(
    (environment, _, target): NamedTarget<'_>,
    trusted: &Trusted,
    session: &Session<'_>,
    found: &mut FactSet,
) {
    // Stacks have reported their bill already.
    if target.as_stacks().is_some() {
        return;
    }
    #[cfg(feature = "cloudformation")]
    if let Some(module) = target.as_module()
        && let Err(error) = super::aws_bill::add_fact(module, environment, session, found)
    {
        found.record_failure("the bill of AWS", error.message());
    }
    match cost::of_objects(&trusted.bundle, &std::mem::take(&mut found.billable)) {
        Ok(cost) => found.facts.push(estimate(cost)),
        Err(problems) => found.record_failure("cost", summarize_problems(&problems)),
    }
}

fn estimate(mut cost: Cost) -> Fact {
    let line = if cost.units.iter().any(|unit| unit.priced) {
        format!(
            "{} {} a month, for what has a price in settings.prices:",
            format_cost_range(cost.after),
            cost.currency
        )
    } else {
        "not known, because nothing here has a price in settings.prices".to_owned()
    };
    let mut details = Vec::new();
    for unit in cost.units.iter().filter(|unit| !unit.priced) {
        let [_, most] = &unit.after;
        details.push(format!(
            "no price: {:.2} {} {}",
            most.as_f64().unwrap_or_default(),
            unit.unit,
            unit.size
        ));
    }
    details.extend(
        cost.uncounted
            .iter()
            .map(|unknown| format!("not counted: {} ({})", unknown.kind, unknown.because)),
    );
    cost.lines.retain(|line| line.after != [0, 0]);
    cost.lines.sort_by_key(|line| Reverse(line.after));
    details.extend(
        cost.lines
            .iter()
            .take(MAX_OBJECTS)
            .map(|line| format!("{} for {}", format_cost_range(line.after), line.change)),
    );
    if cost.lines.len() > MAX_OBJECTS {
        details.push(format!("and {} cheaper ones", cost.lines.len() - MAX_OBJECTS));
    }
    Fact {
        is_asked_for: true,
        details,
        ..Fact::new(Topic::Cost, Source::Cost, "cost/estimate", line)
    }
}
