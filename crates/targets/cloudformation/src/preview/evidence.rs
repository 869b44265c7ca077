//! Gathers evidence about a target's stacks: status, failures, templates, alarms and cost.

use countersign_manifest::emit;
use countersign_project::config::CloudformationTarget;
use countersign_project::secrets::stack::Secrets;
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};
use serde_json::Value;

use super::AwsConnector;
use super::deployed::parse_template;
use super::error::ObserveError;
use crate::client::{AwsClient, LiveStack, StackEvent};

/// How many events are reported per stack.
const MAX_EVENTS: usize = 30;
/// How many stacks are read in detail: those in the question first, then failed, then most recent.
const MAX_STACKS: usize = 20;
/// How many services the cost report lists.
const MAX_SERVICES: usize = 20;

/// Gathers facts within the scope of the target.
pub(super) fn gather(
    question: &Question,
    target: &CloudformationTarget,
    connector: &AwsConnector,
) -> Result<FactSet, ObserveError> {
    let service = &connector.connection(target)?.service;
    let stacks = service.stacks().map_err(|failure| connector.request_error(failure))?;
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
    let mut physical_ids = Vec::new();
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
            match template_fact(stack, target, service) {
                Ok(fact) => gathered.facts.push(Fact { is_asked_for: is_named(stack), ..fact }),
                Err(cause) => gathered.record_failure(format!("template of {name}"), cause),
            }
            match service.resources(&stack.id) {
                Ok(resources) => physical_ids.extend(resources.into_values()),
                Err(error) => {
                    gathered.record_failure(format!("resources of {name}"), error.to_string())
                }
            }
        }
    }
    if let more @ 1.. = stacks.len().saturating_sub(MAX_STACKS) {
        gathered
            .record_failure(format!("details of {more} more stacks"), "name them with `--about`");
    }
    gather_alarms(&physical_ids, service, &mut gathered);
    if question.with_cost {
        gather_cost(service, &mut gathered);
    }
    Ok(gathered)
}

/// The deployed template and parameters, without the values that a plan would mask.
fn template_fact(
    stack: &LiveStack,
    target: &CloudformationTarget,
    client: &AwsClient,
) -> Result<Fact, String> {
    const HIDDEN: &str = "<hidden>";
    let text = client.template(&stack.id).map_err(|error| error.to_string())?;
    // The parser's message can quote the template.
    let template = parse_template(&text).map_err(|_| "it cannot be parsed".to_owned())?;
    let secrets = Secrets::new(&template, &Value::Null, &target.not_secret);
    let mut masked = template.clone();
    for path in secrets.literals(&template) {
        if let Some(value) = masked.pointer_mut(path.as_str()) {
            *value = HIDDEN.into();
        }
    }
    let parameters = stack.parameters.iter().map(|(name, parameter)| {
        let is_secret =
            secrets.parameters().contains(name) || secrets.looks_secret(name, &parameter.value);
        format!("# parameter {name} = {}", if is_secret { HIDDEN } else { &parameter.value })
    });
    let details = parameters.chain(emit::document(&masked).lines().map(str::to_owned)).collect();
    let line = format!("deployed with capabilities [{}]:", stack.capabilities.join(", "));
    let fact = Fact::new(Topic::Slow, Source::Templates, format!("template/{}", stack.name), line);
    Ok(Fact { details, is_quoted: true, ..fact })
}

/// Adds the firing alarms that belong to the stacks or monitor one of their resources.
fn gather_alarms(physical_ids: &[String], client: &AwsClient, gathered: &mut FactSet) {
    let alarms = match client.alarms() {
        Ok(alarms) => alarms,
        Err(error) => return gathered.record_failure("alarms", error.to_string()),
    };
    // A dimension has a resource's name, while its physical id can be an ARN or a URL.
    let is_in_scope = |name: &String| {
        let mut prefixes = physical_ids.iter().filter_map(|id| id.strip_suffix(name.as_str()));
        prefixes.any(|prefix| prefix.is_empty() || prefix.ends_with(['/', ':']))
    };
    let (own, others): (Vec<_>, Vec<_>) = alarms
        .into_iter()
        .partition(|alarm| is_in_scope(&alarm.name) || alarm.dimensions.iter().any(is_in_scope));
    gathered.facts.extend(own.into_iter().map(|alarm| {
        let id = format!("alarm/{}", alarm.name);
        let fact =
            Fact::new(Topic::Slow, Source::Metrics, id, format!("in alarm: {}", alarm.metric));
        Fact { weight: 7, details: vec![alarm.reason], is_quoted: true, ..fact }
    }));
    if !others.is_empty() {
        gathered.record_failure(
            format!("other firing alarms ({})", others.len()),
            "they name no resource of these stacks",
        );
    }
}

/// Adds a stack's latest failures, or its latest events if nothing failed.
fn gather_events(stack: &LiveStack, client: &AwsClient, gathered: &mut FactSet) {
    let events = match client.events(&stack.id, "") {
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

/// Adds what Cost Explorer reports for the account.
pub fn gather_cost(client: &AwsClient, gathered: &mut FactSet) {
    let mut spent = match client.cost_by_service(countersign_project::clock::now()) {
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
        .map(|(client, spent)| format!("{client}: {spent}"))
        .collect();
    gathered.facts.push(fact);
}
