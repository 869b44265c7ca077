//! Describes how a stack has changed since it was planned.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::{Effect, TargetIdentity};
use countersign_manifest::document::stack::{Deployed, Stack};
use serde_json::Value;

/// Adds the differences in the stack itself and in its list of changes. Ignores other targets.
pub(crate) fn differences(planned: &Effect, now: &Effect, found: &mut Vec<String>) {
    let (Some(was), Some(is)) = (planned.stack(), now.stack()) else { return };
    let TargetIdentity::Cloudformation { stack: name, stack_id: then, .. } = &planned.target else {
        return;
    };
    if let TargetIdentity::Cloudformation { stack_id, .. } = &now.target
        && stack_id != then
    {
        found.push(match (then.is_empty(), stack_id.is_empty()) {
            (true, _) => format!("stack {name} exists now, and did not when planned"),
            (_, true) => format!("stack {name} is gone; it was there when planned"),
            _ => {
                format!("stack {name} was deleted and recreated after planning")
            }
        });
        return;
    }
    compare_settings(name, was, is, found);
    let of = |effect: &Effect| -> BTreeMap<_, _> {
        effect
            .changes
            .iter()
            .map(|change| (change.id.clone(), change.resource.clone()))
            .collect_map()
    };
    let (then, now) = (of(planned), of(now));
    for (_, resource) in now.iter().filter(|(id, _)| !then.contains_key(*id)) {
        found.push(format!(
            "{} {}/{} would change too, and would not when planned",
            resource.kind, resource.namespace, resource.name
        ));
    }
    for (_, resource) in then.iter().filter(|(id, _)| !now.contains_key(*id)) {
        found.push(format!(
            "{} {}/{} would not change any more",
            resource.kind, resource.namespace, resource.name
        ));
    }
}

/// Compares the stack's settings, parameters and importers.
fn compare_settings(name: &str, was: &Stack, is: &Stack, found: &mut Vec<String>) {
    let mut differ = |what: &str, was: &Value, is: &Value| {
        if was != is {
            let hidden = [was, is].iter().any(|side| side.to_string().contains("hmac-sha256:"));
            found.push(match hidden {
                true => format!("stack {name}: {what} has another secret value than when planned"),
                false => format!("stack {name}: {what} is {is}, was {was} when planned"),
            });
        }
    };
    differ("its service role", &was.role.as_str().into(), &is.role.as_str().into());
    differ("who is notified", &was.notifications.clone().into(), &is.notifications.clone().into());
    differ("its rollback configuration", &was.rollback, &is.rollback);
    differ(
        "what happens on failure",
        &was.on_failure.as_str().into(),
        &is.on_failure.as_str().into(),
    );
    differ(
        "its deployment mode",
        &was.deployment_mode.as_str().into(),
        &is.deployment_mode.as_str().into(),
    );
    for (parameter, value) in &is.parameters {
        let then = was.parameters.get(parameter).unwrap_or(&Value::Null);
        differ(&format!("parameter {parameter}"), then, value);
    }
    let protected = |stack: &Stack| {
        stack.deployed.as_ref().is_some_and(|Deployed { protected, .. }| *protected).into()
    };
    differ("its protection from deletion", &protected(was), &protected(is));
    for export in &is.exports {
        let known = was.exports.iter().find(|one| one.name == export.name);
        let new =
            |importer: &&String| known.is_none_or(|known| !known.importers.contains(*importer));
        for importer in export.importers.iter().filter(new) {
            let export = &export.name;
            found.push(format!("stack {importer} imports {export} now, and did not when planned"));
        }
    }
}
