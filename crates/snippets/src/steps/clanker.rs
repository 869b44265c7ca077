//! Reads the JSON plans of Clanker (github.com/bgdnvk/clanker) as the commands that they list.

use std::collections::BTreeMap;

use countersign_core::document::canonical;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::json::{list, members, text, to_text};
use countersign_manifest::document::proposal::Intent;
use serde_json::Value;

use crate::command::{Invocation, read_arguments};
use crate::shell::Word;

const HINT: &str =
    "only plans of `kubectl`, `helm upgrade` and `aws cloudformation` commands are translated";

/// Members that have steps.
const STEPS: [&str; 5] = ["commands", "steps", "manifests", "kubectl_cmds", "helm_cmds"];
/// Members that only describe a plan or a step.
const DESCRIPTIONS: [&str; 28] = [
    "api_version",
    "capabilities",
    "cluster_name",
    "cluster_type",
    "createdAt",
    "created_at",
    "description",
    "id",
    "kind",
    "mutating",
    "name",
    "notes",
    "playbookId",
    "produces",
    "provider",
    "question",
    "reason",
    "requiresApproval",
    "risk",
    "rollback",
    "summary",
    "target",
    "timeout",
    "title",
    "validations",
    "version",
    "wait",
    "warnings",
];

/// The intent and the commands of a plan; `None` if the text is something else.
pub(super) fn read(source: &str) -> Option<Result<(Intent, Vec<Invocation>), Problem>> {
    let marks = ["\"args\"", "\"manifests\"", "\"helm_cmds\"", "\"endpoint\""];
    if !marks.iter().any(|mark| source.contains(mark)) {
        return None;
    }
    // It prints progress before a plan, and advice after it.
    let is_noise = |line: &&str| {
        line.trim().is_empty()
            || line.starts_with("//")
            || line.strip_prefix('[').is_some_and(|rest| rest.starts_with(char::is_alphabetic))
    };
    let json = source.lines().filter(|line| !is_noise(line)).collect::<Vec<_>>().join("\n");
    let loose: Value = serde_json::from_str(&json).ok()?;
    let first = loose.get(0).unwrap_or(&loose);
    let is_plan = STEPS.iter().any(|name| first.get(name).is_some_and(Value::is_array));
    if first.get("apiVersion").is_some()
        || !(is_plan || (first.get("args").is_some() && first.get("image").is_none()))
    {
        return None;
    }
    let plan = canonical::parse_strict(json.as_bytes()).map_err(|error| error.to_string());
    let found = plan.and_then(|plan| {
        let intent = Intent {
            request: text(&plan, "/question").to_owned(),
            summary: text(&plan, "/summary").to_owned(),
        };
        let commands = match plan.as_array() {
            Some(all) => {
                all.iter().map(|one| command(one, "")).collect::<Result<Vec<_>, _>>()?.concat()
            }
            None if is_plan => commands(&plan)?,
            None => command(&plan, "")?,
        };
        Ok((intent, commands))
    });
    Some(
        found.map_err(|why| {
            Problem::new(format!("this Clanker plan cannot be used: {why}")).hint(HINT)
        }),
    )
}

/// Refuses a member that would do something unknown.
fn ensure_known(value: &Value, known: &[&str]) -> Result<(), String> {
    let is_empty = |value: &Value| {
        value.is_null() || *value == "" || value.as_array().is_some_and(Vec::is_empty)
    };
    match members(value, "").find(|(name, value)| {
        !known.iter().chain(&DESCRIPTIONS).any(|one| one == name) && !is_empty(value)
    }) {
        Some((name, _)) => {
            Err(format!("{:?} has no translation", name.chars().take(40).collect::<String>()))
        }
        None => Ok(()),
    }
}

fn commands(plan: &Value) -> Result<Vec<Invocation>, String> {
    ensure_known(plan, &STEPS)?;
    let mut found = Vec::new();
    for one in list(plan, "/commands").iter().chain(list(plan, "/steps")) {
        found.extend(command(one, text(plan, "/provider"))?);
    }
    for manifest in list(plan, "/manifests") {
        ensure_known(manifest, &["namespace", "content"])?;
        let words = ["kubectl", "apply", "-f", "-"].map(str::to_owned).into();
        found.extend(invoke(words, manifest, Some(text(manifest, "/content")))?);
    }
    for release in list(plan, "/helm_cmds") {
        ensure_known(
            release,
            &["action", "release", "chart", "namespace", "values", "values_file", "set_values"],
        )?;
        let mut words: Vec<String> =
            ["helm", text(release, "/action"), text(release, "/release"), text(release, "/chart")]
                .map(str::to_owned)
                .into();
        for (flag, value) in
            [("version", text(release, "/version")), ("values", text(release, "/values_file"))]
        {
            words.extend((!value.is_empty()).then(|| format!("--{flag}={value}")));
        }
        let mut leaves = BTreeMap::new();
        members(release, "/values")
            .for_each(|(name, value)| flatten(name.replace('.', "\\."), value, &mut leaves));
        words.extend(leaves.into_iter().map(|(path, value)| format!("--set-json={path}={value}")));
        words.extend(
            list(release, "/set_values").iter().map(|one| format!("--set={}", to_text(one))),
        );
        words.extend(
            members(release, "/set_values")
                .map(|(name, value)| format!("--set={name}={}", to_text(value))),
        );
        found.extend(invoke(words, release, None)?);
    }
    for one in list(plan, "/kubectl_cmds") {
        found.extend(command(one, "kubectl")?);
    }
    Ok(found)
}

fn flatten<'v>(path: String, value: &'v Value, leaves: &mut BTreeMap<String, &'v Value>) {
    match value.as_object().filter(|inner| !inner.is_empty()) {
        Some(inner) => inner.iter().for_each(|(name, value)| {
            flatten(format!("{path}.{}", name.replace('.', "\\.")), value, leaves)
        }),
        None => drop(leaves.insert(path, value)),
    }
}

/// `program` is the one that the plan implies. None is ever guessed.
fn command(step: &Value, program: &str) -> Result<Vec<Invocation>, String> {
    ensure_known(step, &["args", "command", "namespace", "stdin"])?;
    let words =
        list(step, "/args").iter().map(|word| word.as_str().map(|word| word.trim().to_owned()));
    let mut words: Vec<String> = words.collect::<Option<_>>().ok_or("an argument is not a text")?;
    let program = Some(text(step, "/command")).filter(|own| !own.is_empty()).unwrap_or(program);
    if !words.first().is_some_and(|first| matches!(first.as_str(), "kubectl" | "helm" | "aws")) {
        if !matches!(program, "kubectl" | "helm" | "aws") {
            return Err(
                "a step is not a command of kubectl, helm or aws, or does not say so".to_owned()
            );
        }
        words.insert(0, program.to_owned());
    }
    invoke(words, step, step.get("stdin").and_then(Value::as_str))
}

fn invoke(
    mut words: Vec<String>,
    step: &Value,
    stdin: Option<&str>,
) -> Result<Vec<Invocation>, String> {
    let namespace = text(step, "/namespace");
    let has_own = words.iter().any(|word| word == "-n" || word.starts_with("--namespace"));
    if !namespace.is_empty() && !has_own {
        words.insert(1, format!("--namespace={namespace}"));
    }
    if stdin.is_some_and(has_binding) {
        return Err("a manifest has a placeholder for the output of another step".to_owned());
    }
    let words = words
        .into_iter()
        .filter(|word| !word.is_empty())
        .map(|text| Word { is_literal: !has_binding(&text), text });
    Ok(read_arguments(words.collect(), stdin.map(str::to_owned)))
}

/// Whether a text has `<NAME>` or `${NAME}`, which the output of an earlier step replaces.
fn has_binding(text: &str) -> bool {
    let is_name = |name: &str| {
        !name.is_empty()
            && name.bytes().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == b'_')
    };
    [("<", '>'), ("${", '}')].into_iter().any(|(open, close)| {
        text.split(open)
            .skip(1)
            .any(|rest| rest.split_once(close).is_some_and(|(name, _)| is_name(name)))
    })
}
