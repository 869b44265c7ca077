//! A plan's monthly cost, computed by the built-in rules from the plan and the configured prices.

use std::collections::BTreeSet;
use std::time::Duration;

use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::ResourceRef;
use regorus::Value;
use serde::{Deserialize, Serialize};
use serde_json::{Number, json};

use super::bundle::Bundle;
use super::input::PolicyInput;
use super::{builtin, data, engine};

/// File of the built-in bundle that computes it.
pub(super) const FILE: &str = "builtin/cost.rego";
/// The rule in it.
pub(super) const RULE: &str = "data.countersign.cost.report";

/// The cost before and after a plan, in hundredths of the currency. Each pair is a minimum and a
/// maximum, which differ for autoscaled workloads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Cost {
    /// Currency of the prices; empty if not configured.
    pub currency: String,
    /// Date of the prices; empty if not configured.
    pub as_of: String,
    /// Current cost of all priced resources that the plan changes.
    pub before: [i64; 2],
    /// Their cost after the apply.
    pub after: [i64; 2],
    /// One line per change that uses resources.
    pub lines: Vec<CostLine>,
    /// Total resource usage, priced or not.
    pub units: Vec<Quantity>,
    /// Kinds whose usage cannot be determined from the plan.
    pub uncounted: BTreeSet<UnknownCost>,
}

/// The cost of one changed object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CostLine {
    /// Id of the change.
    pub change: String,
    /// The current cost.
    pub before: [i64; 2],
    /// The cost after the apply.
    pub after: [i64; 2],
}

/// An amount of something that can have a price.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Quantity {
    /// `cpu_core`, `memory_gib`, `storage_gib`, `load_balancer`, or a resource type.
    pub unit: String,
    /// Its size or class; empty if it has none.
    pub size: String,
    /// How much of it there is.
    pub before: [Number; 2],
    /// How much of it there will be.
    pub after: [Number; 2],
    /// Whether it has a price.
    pub priced: bool,
}

/// A kind of object whose cost cannot be determined from the plan.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UnknownCost {
    /// The kind.
    pub kind: String,
    /// Why the cost is unknown.
    pub because: String,
}

/// What existing objects cost at the bundle's prices, as the `after` of a plan that creates them.
/// Only built-in code runs, so this needs no worker.
///
/// # Errors
/// The settings are invalid.
pub fn of_objects(
    bundle: &Bundle,
    objects: &[(ResourceRef, serde_json::Value)],
) -> Result<Cost, Vec<Problem>> {
    let mut engine =
        engine::new_engine(Duration::from_secs(60)).map_err(|problem| vec![problem])?;
    for (file, text) in builtin::FILES {
        if file.starts_with("cost") && !file.ends_with("_test.rego") {
            engine::add_module(&mut engine, file, text).map_err(|problem| vec![problem])?;
        }
    }
    engine::add_data(&mut engine, &data::merge(bundle.data(PolicyInput::Plan))?)?;
    let changes = objects.iter().map(|(resource, object)| {
        json!({"id": resource.id(), "resource": resource, "before": null, "after": object})
    });
    let plan = json!({"effect": {"changes": changes.collect::<Vec<_>>(), "facts": {}}});
    let report =
        engine.set_input_json(&plan.to_string()).and_then(|()| engine.eval_rule(RULE.to_owned()));
    let report = report.map_err(|error| vec![engine::to_diagnostic(error)])?;
    parse_report(&report).map_err(|problem| vec![problem])
}

/// Parses the result of the cost rule.
pub(super) fn parse_report(value: &Value) -> Result<Cost, Problem> {
    let text = value.to_json_str().map_err(engine::to_diagnostic)?;
    serde_json::from_str(&text).map_err(|error| {
        Problem::in_file(FILE, 1, format!("{RULE} has an unexpected format: {error}"))
    })
}
