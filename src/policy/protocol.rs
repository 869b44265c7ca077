//! The protocol between Countersign and its policy worker. A request is an 8-byte big-endian
//! length, that many bytes of JSON, then the plan until EOF. The response is one JSON document.

use serde::{Deserialize, Serialize};

use super::cost::Cost;
use super::data::DataFile;
use super::test::TestResult;
use super::verdict::{ApprovalRequirement, Finding};
use crate::config::PolicyInput;
use crate::manifest::diagnostic::Problem;

/// What the worker is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Task {
    /// Evaluate the plan that follows.
    Judge,
    /// Run tests; no plan follows.
    Test,
}

/// One file of rules or tests.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ModuleFile {
    /// `bundle/path`.
    pub(super) file: String,
    /// Whether it belongs to the built-in bundle.
    pub(super) builtin: bool,
    /// Whether it holds tests.
    pub(super) tests: bool,
    /// Whether its tests are to be run.
    pub(super) run: bool,
    /// Packages to evaluate, with `*` as a wildcard; empty for all.
    pub(super) namespaces: Vec<String>,
    /// Its text.
    pub(super) text: String,
}

/// Rules and data that are evaluated together, isolated from other sets.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct RuleSet {
    /// What the rules receive as `input`.
    pub(super) input: PolicyInput,
    /// Rules and tests, sorted by file.
    pub(super) modules: Vec<ModuleFile>,
    /// Data, sorted by file.
    pub(super) data: Vec<DataFile>,
}

/// The JSON part of a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Request {
    /// What to do.
    pub(super) task: Task,
    /// At most one for each kind of input.
    pub(super) sets: Vec<RuleSet>,
    /// Length of the plan that follows.
    pub(super) plan_bytes: u64,
}

/// The worker's response.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum WorkerResponse {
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
pub(super) struct PolicyResults {
    /// Sorted.
    pub(super) deny: Vec<Finding>,
    /// Sorted.
    pub(super) warn: Vec<Finding>,
    /// Sorted.
    pub(super) require_approval: Vec<ApprovalRequirement>,
    /// The number of rules evaluated.
    pub(super) rules: u32,
    /// The plan's cost, if the built-in rules are enabled.
    pub(super) cost: Option<Cost>,
}

impl PolicyResults {
    /// Adds the results for another rule set or object.
    pub(super) fn append(&mut self, other: Self) {
        let Self { deny, warn, require_approval, rules, cost } = other;
        self.deny.extend(deny);
        self.warn.extend(warn);
        self.require_approval.extend(require_approval);
        self.rules = self.rules.saturating_add(rules);
        self.cost = self.cost.take().or(cost);
    }

    /// Sorts the findings.
    pub(super) fn sort(&mut self) {
        self.deny.sort();
        self.warn.sort();
        self.require_approval.sort();
    }
}
