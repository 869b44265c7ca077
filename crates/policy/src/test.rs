//! Runs policy tests. A test passes only if it is exactly `true`. Having no tests is a failure.

use std::time::Duration;

use countersign_manifest::diagnostic::Problem;
use regorus::Value;
use serde::{Deserialize, Serialize};

use super::lint::{self, TestCase};
use super::protocol::{Request, RuleSet};
use super::{data, engine, unread_data};

/// How one test ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// It is true.
    Passed,
    /// It is false or undefined.
    Failed,
    /// Its name begins with `todo_`.
    Skipped,
    /// It could not be evaluated, for this reason.
    Error(String),
}

/// One test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TestResult {
    /// Package and rule, without `data.`.
    pub name: String,
    /// `bundle/path`.
    pub file: String,
    /// Line of the rule, from 1.
    pub line: u32,
    /// How it ended.
    pub outcome: Outcome,
}

/// All tests, by file and line; never empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TestReport {
    /// Each test.
    pub tests: Vec<TestResult>,
}

impl TestReport {
    /// Whether at least one test passed and none failed. Skipped tests are ignored.
    pub fn passes(&self) -> bool {
        let passed = |test: &TestResult| test.outcome == Outcome::Passed;
        self.tests.iter().any(passed)
            && self.tests.iter().all(|test| passed(test) || test.outcome == Outcome::Skipped)
    }
}

/// Runs the tests inside the worker.
pub(super) fn run(request: &Request, limit: Duration) -> Result<Vec<TestResult>, Vec<Problem>> {
    let results: Result<Vec<_>, _> = request.sets.iter().map(|set| run_set(set, limit)).collect();
    Ok(results?.into_iter().flatten().collect())
}

fn run_set(set: &RuleSet, limit: Duration) -> Result<Vec<TestResult>, Vec<Problem>> {
    let merged = data::merge(&set.data)?;
    let one = |problem: Problem| vec![problem];
    let catalogue = lint::check(&mut engine::new_engine(limit).map_err(one)?, set, &merged)?;
    if !catalogue.misspellings.is_empty() {
        return Err(catalogue.misspellings);
    }
    unread_data::check(&set.data, &set.modules)?;
    let mut engine = engine::new_engine(limit).map_err(one)?;
    for module in &set.modules {
        let text = catalogue.rewrites.apply(module);
        engine::add_module(&mut engine, &module.file, &text).map_err(one)?;
    }
    engine::add_data(&mut engine, &merged)?;
    // The engine orders the statements of all rules at its first query, and may find that it cannot.
    engine
        .eval_query("true".to_owned(), false)
        .map_err(|error| vec![engine::to_diagnostic(error)])?;
    let mut results = Vec::new();
    for TestCase { name, file, line, invalid_reason: unfit, todo } in catalogue.tests {
        let outcome = match (todo, unfit) {
            (true, _) => Outcome::Skipped,
            (false, "") => match engine.eval_rule(format!("data.{name}")) {
                Ok(Value::Bool(true)) => Outcome::Passed,
                Ok(Value::Bool(false) | Value::Undefined) => Outcome::Failed,
                Ok(_) => Outcome::Error("it is neither true nor false".to_owned()),
                Err(error) => Outcome::Error(engine::to_diagnostic(error).to_string()),
            },
            (false, unfit) => Outcome::Error(unfit.to_owned()),
        };
        results.push(TestResult { name, file, line, outcome });
    }
    Ok(results)
}
