//! Compares the engine with Open Policy Agent on `tests/tools/opa/expressions.txt`. Each result is either
//! the same or an error.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::process::{Command, Stdio};

use countersign_gate::policy::evaluate::PolicyError;
use countersign_policy::verdict::Verdict;
use serde::Deserialize;
use serde_json::Value;

use super::harness::verdict_of;

/// How often each expression of the table is asked, with other values.
const TIMES: usize = 4;

/// What OPA says of an expression.
#[derive(Debug, Deserialize)]
struct Answer {
    defined: bool,
    value: Value,
    error: String,
}

/// The table: values and expressions by name.
fn table() -> BTreeMap<String, Vec<String>> {
    let mut table: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut name = String::new();
    for line in include_str!("../../tools/opa/expressions.txt").lines() {
        let inner = line.strip_prefix('[').and_then(|line| line.strip_suffix(']'));
        match inner.filter(|name| name.chars().all(|c| c.is_ascii_lowercase() || c == '-')) {
            Some(inner) if !inner.is_empty() => name = inner.to_owned(),
            _ if line.is_empty() || line.starts_with('#') => {}
            _ => table.entry(name.clone()).or_default().push(line.to_owned()),
        }
    }
    table
}

/// Every expression with values in the place of `$name`; the same in every run.
fn expressions(mut table: BTreeMap<String, Vec<String>>) -> Vec<String> {
    let mut state = 1_u64;
    let mut found: Vec<String> = Vec::new();
    for template in table.remove("expressions").unwrap() {
        for _ in 0..TIMES {
            let mut parts = template.split('$');
            let mut expression = parts.next().unwrap().to_owned();
            for part in parts {
                let end = part.find(|c: char| !c.is_ascii_lowercase() && c != '-');
                let (name, rest) = part.split_at(end.unwrap_or(part.len()));
                let values = &table[name];
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695);
                let at = usize::try_from(state >> 33).unwrap() % values.len();
                expression.push_str(&values[at]);
                expression.push_str(rest);
            }
            if !found.contains(&expression) {
                found.push(expression);
            }
        }
    }
    found
}

fn ask_opa(expressions: &[String]) -> Vec<Answer> {
    let mut child = Command::new(crate::support::programs::installed("opa/evaluate"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(&serde_json::to_vec(expressions).unwrap()).unwrap();
    let output = child.wait_with_output().unwrap();
    serde_json::from_slice(&output.stdout).unwrap()
}

/// What rules with these values say, one rule for each.
fn ask(expressions: &[&String]) -> Result<Verdict, PolicyError> {
    let mut rules = "package main\n\nwarn contains \"asked\" if true\n".to_owned();
    for (at, expression) in expressions.iter().enumerate() {
        rules.push_str(&format!(
            "deny contains {{\"id\": \"e{at}\", \"msg\": json.marshal([{expression}])}} if true\n"
        ));
    }
    verdict_of(&[("main.rego", &rules)])
}

/// The values are equal; fractions but for the last digits, since OPA computes with decimal ones.
fn same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => {
            let (one, other) = (one.as_f64().unwrap(), other.as_f64().unwrap());
            (one - other).abs() <= 1e-12 * one.abs()
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(a, b)| same(a, b))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.len() == other.len()
                && one.iter().all(|(name, a)| other.get(name).is_some_and(|b| same(a, b)))
        }
        (one, other) => one == other,
    }
}

#[test]
fn the_answers_are_those_of_open_policy_agent() {
    let table = table();
    let refused = table["refused"].clone();
    let expressions = expressions(table);
    let answers = ask_opa(&expressions);
    assert_eq!(answers.len(), expressions.len());
    let (answered, failed): (Vec<_>, Vec<_>) =
        expressions.iter().zip(&answers).partition(|(_, answer)| answer.error.is_empty());
    assert!(answered.len() > 500, "{}", answered.len());
    let verdict = ask(&answered.iter().map(|(expression, _)| *expression).collect::<Vec<_>>());
    let verdict = verdict.unwrap_or_else(|error| panic!("{error}\n{:#?}", error.problems()));
    let found: BTreeMap<&str, &str> = verdict
        .deny
        .iter()
        .map(|finding| (finding.rule.strip_prefix("main.").unwrap(), finding.message.as_str()))
        .collect();
    let mut wrong = Vec::new();
    for (at, (expression, answer)) in answered.iter().enumerate() {
        let own: Option<Value> =
            found.get(format!("e{at}").as_str()).map(|text| serde_json::from_str(text).unwrap());
        let fits = match &own {
            Some(own) => answer.defined && same(&own[0], &answer.value),
            None => !answer.defined,
        };
        if !fits {
            wrong.push(format!("{expression}: OPA {answer:?}, policies {own:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    // What has no answer there has none here: an error, or no value.
    assert!(failed.len() > 15, "{}", failed.len());
    for (expression, answer) in failed {
        let none = ask(&[expression]).map_or(true, |verdict| verdict.deny.is_empty());
        assert!(none, "{expression}: OPA {answer:?}");
    }
    for (expression, answer) in refused.iter().zip(ask_opa(&refused)) {
        assert!(answer.defined, "{expression}: OPA {answer:?}");
        assert!(ask(&[expression]).is_err(), "{expression}");
    }
}
