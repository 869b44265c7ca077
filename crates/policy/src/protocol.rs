//! The protocol between Countersign and its policy worker. A request is an 8-byte big-endian
//! length, that many bytes of JSON, then the plan until EOF. The response is one JSON document.

use countersign_manifest::diagnostic::Problem;
use serde::{Deserialize, Serialize};

use super::builtin;
use super::bundle::{Bundle, FileRole};
use super::cost::Cost;
use super::data::DataFile;
use super::test::TestResult;
use super::verdict::{ApprovalRequirement, Finding};
use crate::input::PolicyInput;

/// What the worker is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Task {
    /// Evaluate the plan that follows.
    Judge,
    /// The same with only the project's own rules, which can still use the built-in ones.
    JudgeByOwnRules,
    /// Run tests; no plan follows.
    Test,
}

/// One file of rules or tests.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ModuleFile {
    /// `bundle/path`.
    pub file: String,
    /// Whether it belongs to the built-in bundle.
    pub builtin: bool,
    /// Whether it holds tests.
    pub tests: bool,
    /// Whether its tests are to be run.
    pub run: bool,
    /// Packages to evaluate, with `*` as a wildcard; empty for all.
    pub namespaces: Vec<String>,
    /// Its text.
    pub text: String,
}

/// Rules and data that are evaluated together, isolated from other sets.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RuleSet {
    /// What the rules receive as `input`.
    pub input: PolicyInput,
    /// Rules and tests, sorted by file.
    pub modules: Vec<ModuleFile>,
    /// Data, sorted by file.
    pub data: Vec<DataFile>,
}

/// The JSON part of a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Request {
    /// What to do.
    pub task: Task,
    /// At most one for each kind of input.
    pub sets: Vec<RuleSet>,
    /// Length of the plan that follows.
    pub plan_bytes: u64,
}

impl Request {
    /// Leaves the project's own rules out. Its settings stay.
    #[must_use]
    pub fn for_builtin_rules(mut self) -> Self {
        self.sets.iter_mut().for_each(|set| set.modules.retain(|module| module.builtin));
        self.sets.retain(|set| !set.modules.is_empty());
        self
    }
}

/// The worker's response.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum WorkerResponse {
    /// The plan was evaluated.
    Judged(Box<PolicyResults>),
    /// The tests ran.
    Tested(Vec<TestResult>),
    /// The policies are invalid, or failed on this plan.
    Refused(Vec<Problem>),
}

/// The results of evaluating the policies.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PolicyResults {
    /// Sorted.
    pub deny: Vec<Finding>,
    /// Sorted.
    pub warn: Vec<Finding>,
    /// Sorted.
    pub require_approval: Vec<ApprovalRequirement>,
    /// The number of rules evaluated.
    pub rules: u32,
    /// The plan's cost, if the built-in rules are enabled.
    pub cost: Option<Cost>,
}

impl PolicyResults {
    /// Adds the results for another rule set or object.
    pub fn append(&mut self, other: Self) {
        let Self { deny, warn, require_approval, rules, cost } = other;
        self.deny.extend(deny);
        self.warn.extend(warn);
        self.require_approval.extend(require_approval);
        self.rules = self.rules.saturating_add(rules);
        self.cost = self.cost.take().or(cost);
    }

    /// Sorts the findings.
    pub fn sort(&mut self) {
        self.deny.sort();
        self.warn.sort();
        self.require_approval.sort();
    }
}

/// The request for a task on a bundle.
pub fn build_request(bundle: &Bundle, task: Task) -> Request {
    let sets = PolicyInput::ALL.map(|input| RuleSet {
        input,
        modules: modules(bundle, input, task),
        data: bundle.data(input).to_vec(),
    });
    let held = |set: &RuleSet| !set.modules.is_empty() || !set.data.is_empty();
    Request { task, sets: sets.into_iter().filter(held).collect(), plan_bytes: 0 }
}

/// Whether a user's file may refer to a built-in test package. If not, a verdict need not lint
/// these packages, which are half of the built-in code.
fn names_builtin_tests(bundle: &Bundle) -> bool {
    let (builtin, own): (Vec<_>, Vec<_>) =
        bundle.files().iter().partition(|file| file.bundle == builtin::NAME);
    let tests = builtin.iter().filter(|file| file.role == FileRole::Tests);
    let mut packages = tests.map(|file| file.path.trim_end_matches(".rego"));
    packages.any(|package| own.iter().any(|file| file.text.contains(package)))
}

fn modules(bundle: &Bundle, input: PolicyInput, task: Task) -> Vec<ModuleFile> {
    let files = bundle.files().iter().filter(|file| file.input == input);
    let skips_builtin_tests = task != Task::Test && !names_builtin_tests(bundle);
    let modules = files.filter_map(|file| {
        let tests = match file.role {
            FileRole::Rules => false,
            // Conftest tests may call functions that only `conftest verify` provides.
            FileRole::Tests if input != PolicyInput::Plan && task != Task::Test => return None,
            FileRole::Tests if skips_builtin_tests && file.bundle == builtin::NAME => return None,
            FileRole::Tests => true,
            FileRole::Data | FileRole::Risk => return None,
        };
        Some(ModuleFile {
            file: file.name(),
            builtin: file.bundle == builtin::NAME,
            tests,
            run: false,
            namespaces: bundle.namespaces(&file.bundle).to_vec(),
            text: file.text.clone(),
        })
    });
    modules.collect()
}
