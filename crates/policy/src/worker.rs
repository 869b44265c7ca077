//! The worker process: sets resource limits, handles one request and exits. It opens no files or
//! connections, and inherits no environment.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::mem::ManuallyDrop;
use std::process::ExitCode;
use std::time::Duration;

use countersign_manifest::diagnostic::Problem;
use regorus::Value;

use super::protocol::{PolicyResults, Request, RuleSet, Task, WorkerResponse};
use super::verdict::Finding;
use super::{aggregate, cost, data, engine, lint, objects, test, unread_data, worker_limits};
use crate::input::PolicyInput;

/// The hidden subcommand that runs a worker. Its arguments are the CPU limit in seconds and the
/// memory limit in bytes.
pub const COMMAND: &str = "__policy-worker";

/// Maximum size of the JSON part of a request.
const MAX_REQUEST_BYTES: u64 = 512 << 20;

/// Handles one request. Succeeds only if the complete response was written to `stdout`.
///
/// The resource limits apply to the whole process, so the caller must exit afterwards.
pub fn serve(arguments: &[String], stdin: &mut dyn Read, stdout: &mut dyn Write) -> ExitCode {
    match handle_request(arguments, stdin) {
        Ok(answer) => match serde_json::to_writer(&mut *stdout, &answer) {
            Ok(()) if stdout.flush().is_ok() => ExitCode::SUCCESS,
            Ok(()) | Err(_) => ExitCode::FAILURE,
        },
        Err(message) => {
            // The parent quotes this in its error.
            let _nobody_listens = std::io::stderr().write_all(message.as_bytes());
            ExitCode::FAILURE
        }
    }
}

fn handle_request(arguments: &[String], stdin: &mut dyn Read) -> Result<WorkerResponse, String> {
    let number = |index: usize| arguments.get(index).and_then(|text| text.parse::<u64>().ok());
    let (Some(cpu_seconds), Some(memory), None) = (number(0), number(1), arguments.get(2)) else {
        return Err(format!("{COMMAND} is called by countersign itself"));
    };
    worker_limits::set(cpu_seconds, memory)
        .map_err(|error| format!("the limits cannot be set: {error}"))?;
    let mut length = [0; 8];
    stdin.read_exact(&mut length).map_err(|_| "no request".to_owned())?;
    let length = u64::from_be_bytes(length);
    if length > MAX_REQUEST_BYTES {
        return Err("the request is too large".to_owned());
    }
    let mut head = Vec::new();
    let mut plan = Vec::new();
    let read = stdin.take(length).read_to_end(&mut head);
    read.map_err(|error| format!("the request cannot be read: {error}"))?;
    let request: Request = serde_json::from_slice(&head)
        .map_err(|error| format!("the request cannot be understood: {error}"))?;
    drop(head);
    let read = stdin.read_to_end(&mut plan);
    read.map_err(|error| format!("the plan cannot be read: {error}"))?;
    if u64::try_from(plan.len()).ok() != Some(request.plan_bytes) {
        return Err("the plan was cut short".to_owned());
    }
    // Just below the hard limit, so that a runaway loop fails with a source location.
    let limit = Duration::from_secs(cpu_seconds);
    let response = match request.task {
        Task::Judge | Task::JudgeByOwnRules => {
            evaluate_request(&request, plan, limit).map(Box::new).map(WorkerResponse::Judged)
        }
        Task::Test => test::run(&request, limit).map(WorkerResponse::Tested),
    };
    Ok(response.unwrap_or_else(WorkerResponse::Refused))
}

fn evaluate_request(
    request: &Request,
    plan: Vec<u8>,
    limit: Duration,
) -> Result<PolicyResults, Vec<Problem>> {
    let text = std::str::from_utf8(&plan).map_err(|error| not_json(&error))?;
    let input = if matches!(request.sets.as_slice(), [RuleSet { input: PolicyInput::Object, .. }]) {
        objects::parse_input(text).map_err(|error| not_json(&error))?
    } else {
        Value::from_json_str(text).map_err(|error| not_json(&error))?
    };
    // The process ends after its response, which frees a large plan much faster.
    let input = ManuallyDrop::new(input);
    drop(plan);
    let mut judged = PolicyResults::default();
    for set in &request.sets {
        judged.append(evaluate_rule_set(set, request.task, &input, limit)?);
    }
    judged.sort();
    Ok(judged)
}

/// Evaluates one rule set against the plan.
fn evaluate_rule_set(
    set: &RuleSet,
    task: Task,
    plan: &Value,
    limit: Duration,
) -> Result<PolicyResults, Vec<Problem>> {
    let one = |problem: Problem| vec![problem];
    let merged = data::merge(&set.data)?;
    // Test files are linted, to catch misplaced rules, but not loaded for evaluation.
    let mut checked = engine::new_engine(limit).map_err(one)?;
    let mut catalogue = lint::check(&mut checked, set, &merged)?;
    drop(checked);
    let unread = unread_data::check(&set.data, &set.modules)?;
    let mut engine = engine::new_engine(limit).map_err(one)?;
    for module in set.modules.iter().filter(|module| !module.tests) {
        let text = catalogue.rewrites.apply(module);
        engine::add_module(&mut engine, &module.file, &text).map_err(one)?;
    }
    let is_builtin = |file: &str| set.modules.iter().any(|one| one.builtin && one.file == file);
    let costs = task == Task::Judge && is_builtin(cost::FILE);
    if task == Task::JudgeByOwnRules {
        catalogue
            .entries
            .retain(|entry| entry.definitions.iter().any(|one| !is_builtin(&one.file)));
    }
    let generated =
        engine.add_policy("countersign".to_owned(), aggregate::generate_module(&catalogue, costs));
    generated.map_err(|error| one(engine::to_diagnostic(error)))?;
    engine::add_data(&mut engine, &merged)?;

    let mut eval = |input: &Value| {
        engine.set_input(input.clone());
        let result = engine.eval_rule(aggregate::RULE.to_owned());
        result.map_err(|error| one(engine::to_diagnostic(error)))
    };
    let changes = changes(plan);
    let mut judged = PolicyResults { rules: catalogue.rule_count(), ..PolicyResults::default() };
    match set.input {
        PolicyInput::Plan => {
            let ids: BTreeSet<&str> = changes.iter().map(|(id, _)| *id).collect();
            let result = eval(plan)?;
            judged.append(aggregate::parse_findings(&catalogue, &result, &ids)?);
            judged.cost = aggregate::parse_cost(&catalogue, &result).map_err(one)?;
        }
        PolicyInput::TerraformPlan => {
            let document = get(plan, "effect").and_then(|effect| get(effect, "module"));
            let document = document.and_then(|module| get(module, "document"));
            // Without a document, the plan is for another kind of target.
            if let Some(document) = document {
                judged.append(objects::parse_findings(&catalogue, &eval(document)?, "")?);
            }
        }
        PolicyInput::Object => {
            for (id, object) in changes {
                if matches!(object, Value::Object(_)) {
                    judged.append(objects::parse_findings(&catalogue, &eval(object)?, id)?);
                }
            }
        }
    }
    judged.warn.extend(unread);
    judged.warn.extend(catalogue.misspellings.into_iter().map(|problem| Finding {
        rule: "policy.misspelled".to_owned(),
        message: format!(
            "{}:{}: {}, so this test cannot work; {}",
            problem.file,
            problem.line.max(1),
            problem.message,
            problem.hint
        ),
        file: problem.file,
        line: problem.line.max(1),
        ..Finding::default()
    }));
    Ok(judged)
}

fn not_json(error: &dyn std::fmt::Display) -> Vec<Problem> {
    vec![Problem::new(format!("the plan cannot be read by the engine: {error}"))]
}

/// Each change's id and its object after the change.
fn changes(plan: &Value) -> Vec<(&str, &Value)> {
    let changes = get(plan, "effect").and_then(|effect| get(effect, "changes"));
    let changes = changes.and_then(|changes| changes.as_array().ok());
    let changes = changes.into_iter().flat_map(|changes| changes.iter());
    let named = changes.filter_map(|change| {
        let id = get(change, "id")?.as_string().ok()?;
        Some((&**id, get(change, "after").unwrap_or(&Value::Undefined)))
    });
    named.collect()
}

fn get<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    value.as_object().ok()?.get(&Value::from(name))
}
