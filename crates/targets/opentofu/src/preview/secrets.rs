//! Collects secrets from JSON plans and states, and redacts errors and outputs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::json::walk_with_pointers;
use countersign_project::custody::known::KnownSecrets;
use countersign_project::custody::vault::{self, Vault};
use countersign_project::secrets::values::is_distinctive;
use countersign_target::values::{entries, items, member, to_text};
use serde_json::Value;

use super::configuration::{Configuration, for_each_constant};
use super::mask::SecretCollector;
use super::projection;
use crate::client::TofuError;
use crate::secret_names::is_secret;

/// Redacts secrets from a program error.
pub(crate) fn redact_error(
    failure: TofuError,
    vault: &Vault,
    plain: &BTreeSet<String>,
) -> TofuError {
    for (name, value) in &failure.quoted {
        let name = name.rsplit('.').next().unwrap_or_default();
        if value.len() >= 8 && is_secret(name, &Value::from(value.as_str()), plain) {
            vault.register_value(value.as_bytes());
        }
    }
    let problems = failure.problems.iter().map(|one| vault.redact(one)).collect();
    TofuError { problems, quoted: Vec::new(), ..failure }
}

/// The outputs of a state, without secret values.
pub(crate) fn redacted_outputs(
    document: &Value,
    vault: &Arc<Vault>,
    plain: &BTreeSet<String>,
) -> BTreeMap<String, String> {
    let mut learned = collect_secrets(document, &Configuration::default(), plain);
    let all = document.pointer("/values/outputs").and_then(Value::as_object).into_iter().flatten();
    let all: Vec<_> = all.collect();
    for (name, one) in &all {
        let mark = member(one, "sensitive");
        learned.add_value(member(one, "value"), mark, name);
    }
    // Called only to register the secrets with the vault.
    let _told = learned.into_masker(vault);
    let shown = |(name, one): (&String, &Value)| {
        let value = member(one, "value");
        let text = to_text(value);
        let secret =
            one.get("sensitive") == Some(&Value::Bool(true)) || is_secret(name, value, plain);
        let text = if secret { vault::HIDDEN.to_owned() } else { vault.redact(&text) };
        (name.clone(), text)
    };
    all.into_iter().map(shown).collect_map()
}

/// What a value from `[secrets]` takes the place of, in texts that otherwise stay. Each may be that secret
/// before its rotation.
pub(super) fn replaced_by_secrets(document: &Value, vault: &Vault) -> BTreeSet<String> {
    let given = KnownSecrets::found(vault.declared_values().filter(|text| is_distinctive(text)));
    let of_resources = items(document, "resource_changes").map(|one| member(one, "change"));
    let of_outputs = entries(document, "output_changes").map(|(_, change)| change);
    let mut replaced = BTreeSet::new();
    for change in of_resources.chain(of_outputs) {
        for (at, new) in walk_with_pointers(member(change, "after")) {
            let old = member(change, "before").pointer(at.as_str());
            let (Some(old), Some(new)) = (old.and_then(Value::as_str), new.as_str()) else {
                continue;
            };
            let parts = given.find(new).into_iter().filter_map(|secret| {
                old.strip_prefix(new.get(..secret.start)?)?.strip_suffix(new.get(secret.end..)?)
            });
            let may_be_rotated = |part: &&str| is_distinctive(part) && given.find(part).is_empty();
            replaced.extend(parts.filter(may_be_rotated).map(str::to_owned));
        }
    }
    replaced
}

/// Collects every value in a document that is marked sensitive or named like a secret.
pub(super) fn collect_secrets<'p>(
    document: &Value,
    configuration: &Configuration,
    plain: &'p BTreeSet<String>,
) -> SecretCollector<'p> {
    let mut learned = SecretCollector::new(plain);
    for (name, one) in entries(document, "variables") {
        let mark = Value::Bool(configuration.sensitive.contains(name));
        learned.add_value(member(one, "value"), &mark, name);
    }
    let changes = items(document, "resource_changes").chain(items(document, "resource_drift"));
    let changes = changes.filter_map(|one| one.get("change")).map(|change| (change, ""));
    let outputs = entries(document, "output_changes");
    for (change, name) in changes.chain(outputs.map(|(name, change)| (change, name.as_str()))) {
        let part = |name: &str| member(change, name);
        for side in ["before", "after"] {
            for mark in ["before_sensitive", "after_sensitive"] {
                learned.add_value(part(side), part(mark), name);
            }
        }
    }
    let states = [document.get("prior_state"), Some(document)].into_iter().flatten();
    for one in states.flat_map(projection::resources) {
        let mark = member(one, "sensitive_values");
        learned.add_value(member(one, "values"), mark, "");
    }
    if let Some(code) = document.get("configuration") {
        for_each_constant(code, "", &mut |name, value| {
            learned.add_value(value, &Value::Null, name)
        });
    }
    learned
}
