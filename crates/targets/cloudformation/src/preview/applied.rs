//! Compares stacks with the record of what was applied: their template, parameters and tags, and each
//! of their resources by CloudFormation's drift detection. Creates no change set.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_core::error_chain;
use countersign_ledger::applied::{
    AppliedStack, Drift, DriftKind, DriftedField, DriftedItem, Entry, FieldPath, Record, State,
};
use countersign_manifest::mask;
use countersign_manifest::template::diff::{STACK_TYPE, resource_ref};
use countersign_project::secrets::stack::Secrets;
use countersign_target::values::overlaps;
use serde_json::{Value, json};

use super::deployed::parse_template;
use super::drift::CONCURRENCY;
use super::{ObserveError, StackTarget, is_busy, join_thread, lost_text};
use crate::client::{self, AwsClient, LiveStack};

pub(super) fn compare(
    target: &StackTarget<'_>,
    record: &Record,
) -> Result<Drift, countersign_gate::observe::ObserveError> {
    let service = &target.connector.connection(target.target)?.service;
    let mut comparison =
        Comparison { target, service, drift: Drift::default(), unchecked: BTreeSet::new() };
    for entry in record.entries() {
        let (key, entry) = entry?;
        let Ok(id) = key.parse::<ResourceId>() else { continue };
        if target.target.covers_stack(&id.name)
            && let Err(error) = comparison.add_stack(key, &id.name, &entry)
        {
            comparison.drift.unread.push(format!(
                "stack {}: {}",
                id.name,
                error_chain::to_line(&error)
            ));
        }
    }
    let Comparison { mut drift, unchecked, .. } = comparison;
    if !unchecked.is_empty() {
        let kinds = unchecked.into_iter().collect::<Vec<_>>().join(", ");
        drift.notes.push(format!("CloudFormation detects no drift for these types: {kinds}"));
    }
    Ok(drift)
}

struct Comparison<'c> {
    target: &'c StackTarget<'c>,
    service: &'c AwsClient,
    drift: Drift,
    /// The types that CloudFormation does not compare.
    unchecked: BTreeSet<String>,
}

impl Comparison<'_> {
    fn add_stack(&mut self, key: &str, name: &str, entry: &Entry) -> Result<(), ObserveError> {
        let (shown, connector) = (format!("stack {name}"), &self.target.connector);
        self.drift.compared += 1;
        let live = self.service.stack(name).map_err(|failure| connector.request_error(failure))?;
        let is_gone =
            |live: &LiveStack| ["DELETE_COMPLETE", "REVIEW_IN_PROGRESS"].contains(&&*live.status);
        let Some(live) = live.filter(|live| !is_gone(live)) else {
            self.drift.items.push(DriftedItem::new(key, shown, DriftKind::Missing));
            return Ok(());
        };
        if is_busy(&live.status) {
            self.drift
                .unread
                .push(format!("{shown} is being changed ({}); try again later", live.status));
            return Ok(());
        }
        let template = self.template(&live.id)?;
        if let State::Stack(applied) = &entry.state {
            let fields = self.changed_settings(applied, &live, &template);
            if !fields.is_empty() {
                self.drift.items.push(DriftedItem {
                    fields,
                    ..DriftedItem::new(key, shown, DriftKind::Changed)
                });
            }
        } else {
            self.drift.unread.push(entry.describe_unknown(&shown));
        }
        self.add_resources(key, (name, &live.id), &template, &BTreeSet::new())
    }

    fn template(&self, stack: &str) -> Result<Value, ObserveError> {
        let text = self.service.template(stack);
        parse_template(&text.map_err(|failure| self.target.connector.request_error(failure))?)
    }

    /// What an update by somebody else has changed.
    fn changed_settings(
        &self,
        applied: &AppliedStack,
        live: &LiveStack,
        template: &Value,
    ) -> Vec<DriftedField> {
        let secrets =
            Secrets::new(template, &applied.body.template, &self.target.target.not_secret);
        let shown =
            live.parameters.iter().filter(|(name, _)| applied.parameters.contains_key(*name));
        let parameters: BTreeMap<_, _> = shown.map(|(name, one)| (name, &one.value)).collect_map();
        let was = json!({"Template": applied.body.template, "Parameters": applied.parameters, "Tags": applied.tags});
        let mut is = json!({"Template": template, "Parameters": parameters, "Tags": live.tags});
        for part in ["Template", "Parameters", "Tags"] {
            if let (Some(returned), Some(applied)) = (is.get_mut(part), was.get(part))
                && lost_text::may_have_lost_text(returned)
            {
                lost_text::restore(returned, applied);
            }
        }
        let mut hidden: BTreeSet<String> =
            secrets.in_template(template).iter().map(|at| format!("/Template{at}")).collect();
        hidden.extend(secrets.parameters().iter().map(|name| format!("/Parameters/{name}")));
        let hidden =
            secrets.with_partial(&is, hidden.iter().filter_map(|at| at.parse().ok()).collect());
        let mut fields = DriftedField::between(&was, &is);
        for field in &mut fields {
            field.at = Some(live.last_updated.clone());
            if field.path.pointer(&is).is_some_and(|at| overlaps(&at, &hidden)) {
                field.live = Some(hidden_value());
            }
        }
        fields
    }

    /// Adds the resources of a stack and of those nested in it. `inherited` has its secret parameters.
    fn add_resources(
        &mut self,
        key: &str,
        (name, id): (&str, &str),
        template: &Value,
        inherited: &BTreeSet<String>,
    ) -> Result<(), ObserveError> {
        let (service, target) = (self.service, self.target);
        let failed = |failure| target.connector.request_error(failure);
        let secrets =
            Secrets::new(template, template, &target.target.not_secret).with_parameters(inherited);
        let kind = |logical: &str| {
            let kind =
                template.get("Resources").and_then(|all| all.get(logical)?.get("Type")?.as_str());
            kind.unwrap_or("resource").to_owned()
        };
        let (nested, own): (Vec<_>, Vec<_>) = service
            .resources(id)
            .map_err(failed)?
            .into_iter()
            .partition(|(logical, _)| kind(logical) == STACK_TYPE);
        // The resources that were not compared, by reason. They must not hide the drift of the others.
        let mut unread: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for some in own.chunks(CONCURRENCY) {
            let found: Vec<_> = thread::scope(|scope| {
                let asked: Vec<_> = some
                    .iter()
                    .map(|(logical, _)| {
                        scope.spawn(move || service.detect_drift(id, logical, true))
                    })
                    .collect();
                asked.into_iter().map(join_thread).collect()
            });
            for ((logical, _), found) in some.iter().zip(found) {
                let resource = resource_ref(name, &kind(logical), logical);
                let item = |drift| {
                    DriftedItem::new(key, format!("{} {name}/{logical}", resource.kind), drift)
                };
                let found = found.unwrap_or_else(|failure| {
                    Some(client::Drift::Unknown(error_chain::to_line(&failed(failure))))
                });
                match found {
                    None => {}
                    Some(client::Drift::Unknown(reason)) => {
                        unread.entry(reason).or_default().push(logical);
                        continue;
                    }
                    Some(client::Drift::Unchecked) => {
                        self.unchecked.insert(resource.kind);
                        continue;
                    }
                    Some(client::Drift::Deleted) => self.drift.items.push(item(DriftKind::Missing)),
                    Some(client::Drift::Modified { properties, expected, paths }) => {
                        let sides = [expected, properties]
                            .map(|side| json!({"Type": resource.kind, "Properties": side}));
                        let hidden = sides.iter().flat_map(|side| {
                            secrets.with_partial(side, secrets.in_change(&resource, side))
                        });
                        let hidden = hidden.collect();
                        let fields =
                            paths.iter().map(|path| property(path, &sides, &hidden)).collect();
                        self.drift.items.push(DriftedItem { fields, ..item(DriftKind::Changed) });
                    }
                }
                self.drift.compared += 1;
            }
        }
        for (reason, resources) in unread {
            let reason = target.connector.vault().redact(&reason);
            self.drift.unread.push(format!("stack {name}: {}: {reason}", resources.join(", ")));
        }
        for (logical, id) in nested {
            let (name, inherited) = (format!("{name}.{logical}"), secrets.passed_to(&logical));
            let compared = self
                .template(&id)
                .and_then(|inner| self.add_resources(key, (&name, &id), &inner, &inherited));
            if let Err(error) = compared {
                self.drift.unread.push(format!("stack {name}: {}", error_chain::to_line(&error)));
            }
        }
        Ok(())
    }
}

/// A property that CloudFormation reports as different.
fn property(path: &str, sides: &[Value; 2], hidden: &BTreeSet<Pointer>) -> DriftedField {
    let at = format!("/Properties{path}");
    let parsed = at.parse::<Pointer>().ok();
    let is_secret = parsed.as_ref().is_none_or(|at| overlaps(at, hidden));
    let [applied, live] = sides.each_ref().map(|side| {
        side.pointer(&at).map(|value| if is_secret { hidden_value() } else { value.clone() })
    });
    let path = FieldPath::of(parsed.unwrap_or_default().segments());
    DriftedField { path, applied, live, by: None, at: None, was_set: true }
}

/// A mask that says nothing about its value.
fn hidden_value() -> Value {
    format!("{}{}", mask::PREFIX, "0".repeat(64)).into()
}
