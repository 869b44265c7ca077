//! Gathers evidence about a root module from its files and its state. It does not plan, because
//! planning runs the module's data sources.

use countersign_manifest::document::root_module;
use countersign_project::config::OpentofuTarget;
use countersign_risk::rules::cloud::{self, NetEffect};
use countersign_risk::rules::{RuleSet, Subject};
use countersign_target::evidence::object::{list, text};
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};
use countersign_target::values::entries;
use serde_json::Value;

use super::error::ObserveError;
use super::inspect;
use super::target::ModuleTarget;
use crate::secret_names::is_secret;

/// A string attribute is shown only if its name ends in one of these words, as `instance_type` does.
const SAFE_WORDS: [&str; 12] = [
    "class", "engine", "image", "location", "region", "runtime", "size", "sku", "tier", "type",
    "version", "zone",
];

/// Returns the module's variables, and a fact for each resource in its state.
pub(super) fn gather(
    question: &Question,
    module: &ModuleTarget<'_>,
) -> Result<FactSet, ObserveError> {
    let state = inspect::read_state(module)?;
    let lineage = text(&state, "/lineage");
    if let Some(pinned) = module.target.lineage.as_ref().filter(|pinned| *pinned != lineage) {
        return Err(ObserveError::OtherState { found: lineage.to_owned(), pinned: pinned.clone() });
    }
    let mut gathered = FactSet::default();
    // The files were validated when the policies were loaded.
    let rules = RuleSet::with_files(&module.proposal.risk_rules).unwrap_or_default();
    let mut risks = Vec::new();
    for resource in list(&state, "/resources").iter().filter(|one| text(one, "/mode") == "managed")
    {
        for instance in list(resource, "/instances") {
            let address = address(resource, instance);
            let (topic, weight, line) =
                match (text(instance, "/status"), text(instance, "/deposed")) {
                    ("tainted", _) => (Topic::Broken, 7, "tainted; the next apply replaces it"),
                    (_, "") => (Topic::Slow, 0, "as of the last apply"),
                    _ => (Topic::Broken, 5, "left over from a replacement"),
                };
            let is_asked_for = question.about.iter().any(|about| is_within(&address, about));
            let type_name = text(resource, "/type");
            let attributes = without_secrets(instance, module.target);
            let flagged = flagged_by(&rules, type_name, &attributes);
            if !flagged.is_empty() {
                let fact = Fact::new(
                    Topic::Exposed,
                    Source::Objects,
                    format!("risk/{address}"),
                    "a plan that created it would be flagged:",
                );
                risks.push(Fact { weight: 5, is_asked_for, details: flagged, ..fact });
            }
            if question.with_cost {
                gathered.billable.push((root_module::resource(type_name, &address), attributes));
            }
            gathered.facts.push(Fact {
                weight,
                is_asked_for,
                details: safe_attributes(instance, module.target),
                ..Fact::new(topic, Source::Objects, format!("resource/{address}"), line)
            });
        }
    }
    let line = format!(
        "root module in {}; resources in its state: {}",
        module.target.path,
        gathered.facts.len()
    );
    gathered.facts.extend(risks);
    let describe = |name: String| match module.target.variables.contains_key(&name) {
        true => format!("variable {name} (fixed by the configuration)"),
        false => format!("variable {name}"),
    };
    let details = module.sources()?.code.variable_names().into_iter().map(describe).collect();
    gathered.facts.push(Fact {
        weight: 5,
        details,
        ..Fact::new(Topic::Slow, Source::Objects, "module", line)
    });
    gathered
        .record_failure("changes outside the state", "only `countersign plan` asks the providers");
    Ok(gathered)
}

/// For example `module.app.aws_instance.web["a"]`.
fn address(resource: &Value, instance: &Value) -> String {
    let parts = ["/module", "/type", "/name"].map(|path| text(resource, path));
    let key = instance.get("index_key").map(|key| format!("[{key}]")).unwrap_or_default();
    format!("{}{key}", parts.join(".").trim_start_matches('.'))
}

/// Whether `address` is `outer`, one of its instances or, for a module, one of its resources.
fn is_within(address: &str, outer: &str) -> bool {
    address.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// What the risk rules say about creating a resource as it is.
fn flagged_by(rules: &RuleSet, type_name: &str, attributes: &Value) -> Vec<String> {
    let account = text(attributes, "/arn").split(':').nth(4).unwrap_or_default();
    let creation = Subject::new(type_name, &Value::Null, attributes);
    let matches = cloud::evaluate(rules, &creation, account, &NetEffect::default()).matches;
    let flagged = matches.into_iter().filter(|rule| !rule.flags.is_empty());
    flagged.map(|rule| rule.says.into_owned()).collect()
}

/// The attributes that are neither marked nor named as secret.
fn without_secrets(instance: &Value, target: &OpentofuTarget) -> Value {
    let sensitive: Vec<&str> =
        list(instance, "/sensitive_attributes").iter().map(|path| text(path, "/0/value")).collect();
    let plain = entries(instance, "attributes").filter(|(name, value)| {
        !sensitive.contains(&name.as_str()) && !is_secret(name, value, &target.not_secret)
    });
    plain.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Of those, the top-level numbers, booleans and allowed strings.
fn safe_attributes(instance: &Value, target: &OpentofuTarget) -> Vec<String> {
    let attributes = without_secrets(instance, target);
    let safe = attributes.as_object().into_iter().flatten().filter(|(name, value)| match value {
        Value::Bool(_) | Value::Number(_) => true,
        Value::String(text) => {
            !text.is_empty()
                && name.rsplit('_').next().is_some_and(|word| SAFE_WORDS.contains(&word))
        }
        Value::Null | Value::Array(_) | Value::Object(_) => false,
    });
    safe.map(|(name, value)| format!("{name} = {value}")).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_allowed_attributes_without_a_mark_are_shown() {
        let instance = json!({
                        "attributes": {"instance_type": "t3.small", "port": 5432, "user_data": "canary", "pin": 1234},
                        "sensitive_attributes": [[{"type": "get_attr", "value": "pin"}]],
        });
        let target = toml::from_str("program = 'tofu'\npath = '.'").unwrap();
        assert_eq!(
            safe_attributes(&instance, &target),
            ["instance_type = \"t3.small\"", "port = 5432"]
        );
    }
}
