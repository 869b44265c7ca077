//! Gathers evidence about a target's stacks: status, failures, alarms and cost.

use super::AwsConnector;
use super::error::ObserveError;
use crate::clock::Instant;
use crate::config::CloudformationTarget;
use crate::evidence::{Fact, FactSet, Question, Source, Topic};
use crate::targets::cloudformation::client::{AwsClient, LiveStack, StackEvent};

/// How many events are reported per stack.
const MAX_EVENTS: usize = 30;
/// How many stacks' events are read: those in the question first, then failed, then most recent.
const MAX_STACKS: usize = 20;
/// How many services the cost report lists.
const MAX_SERVICES: usize = 20;

/// Gathers facts within the scope of the target.
pub(super) fn gather(
    question: &Question,
    target: &CloudformationTarget,
    reach: &AwsConnector,
) -> Result<FactSet, ObserveError> {
    let service = &reach.connection(target)?.service;
    let stacks = service.stacks().map_err(|failure| reach.request_error(failure))?;
    let mut stacks: Vec<LiveStack> =
        stacks.into_iter().filter(|stack| target.covers_stack(&stack.name)).collect();
    let has_failed =
        |stack: &LiveStack| stack.status.contains("FAILED") || stack.status.contains("ROLLBACK");
    let is_named = |stack: &LiveStack| question.is_about("Stack", "", &stack.name);
    stacks.sort_by(|a, b| {
        let key = |stack: &LiveStack| (!is_named(stack), !has_failed(stack));
        key(a).cmp(&key(b)).then_with(|| b.last_updated.cmp(&a.last_updated))
    });
    let mut gathered = FactSet::default();
    for (at, stack) in stacks.iter().enumerate() {
        let LiveStack { name, status, reason, last_updated: changed, .. } = stack;
        let topic = if has_failed(stack) { Topic::Broken } else { Topic::Changed };
        let line = format!("{status} since {changed}");
        let mut fact = Fact::new(topic, Source::Objects, format!("stack/{name}"), line);
        fact.details.extend((!reason.is_empty()).then(|| reason.clone()));
        fact.is_quoted = true;
        fact.weight = if has_failed(stack) { 7 } else { 1 };
        fact.is_asked_for = is_named(stack);
        gathered.facts.push(fact);
        if at < MAX_STACKS {
            gather_events(stack, service, &mut gathered);
        }
    }
    match service.alarms() {
        Ok(alarms) => gathered.facts.extend(alarms.into_iter().map(|alarm| {
            let id = format!("alarm/{}", alarm.name);
            let line = format!("in alarm: {}", alarm.metric);
            let fact = Fact::new(Topic::Slow, Source::Metrics, id, line);
            Fact { weight: 7, details: vec![alarm.reason], is_quoted: true, ..fact }
        })),
        Err(failure) => gathered.record_failure("alarms", failure.to_string()),
    }
    if question.with_cost {
        gather_cost(service, &mut gathered);
    }
    Ok(gathered)
}

/// Adds a stack's latest failures, or its latest events if nothing failed.
fn gather_events(stack: &LiveStack, service: &AwsClient, gathered: &mut FactSet) {
    let events = match service.events(&stack.id, "") {
        Ok(events) => events,
        Err(failure) => {
            return gathered
                .record_failure(format!("events of {}", stack.name), failure.to_string());
        }
    };
    let failed: Vec<&StackEvent> =
        events.iter().filter(|event| event.status.contains("FAILED")).take(MAX_EVENTS).collect();
    let (topic, weight, told) = match failed.is_empty() {
        false => (Topic::Broken, 6, failed),
        true => (Topic::Changed, 1, events.iter().take(MAX_EVENTS).collect()),
    };
    if told.is_empty() {
        return;
    }
    let line = |event: &StackEvent| {
        let StackEvent { logical, kind, status, reason, .. } = event;
        format!("{logical} ({kind}) {status} {reason}").trim().to_owned()
    };
    let which = if topic == Topic::Broken { "what failed last:" } else { "the last ones:" };
    let mut fact = Fact::new(topic, Source::Events, format!("events/{}", stack.name), which);
    fact.weight = weight;
    fact.is_quoted = true;
    fact.details = told.into_iter().map(line).collect();
    gathered.facts.push(fact);
}

fn gather_cost(service: &AwsClient, gathered: &mut FactSet) {
    let mut spent = match service.cost_by_service(Instant::now()) {
        Ok(spent) => spent,
        Err(failure) => return gathered.record_failure("cost", failure.to_string()),
    };
    let amount = |text: &str| text.split(' ').next().and_then(|text| text.parse::<f64>().ok());
    spent.sort_by(|a, b| amount(&b.1).unwrap_or(0.0).total_cmp(&amount(&a.1).unwrap_or(0.0)));
    let mut fact = Fact::new(
        Topic::Cost,
        Source::Cost,
        "cost/last-30-days",
        "of the whole account in the last 30 days, by service:",
    );
    fact.weight = 2;
    fact.details = spent
        .into_iter()
        .take(MAX_SERVICES)
        .map(|(service, spent)| format!("{service}: {spent}"))
        .collect();
    gathered.facts.push(fact);
}
