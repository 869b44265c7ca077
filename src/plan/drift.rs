//! Describes how a plan differs from the one that its proposal produces now.

use std::collections::BTreeMap;

use serde_json::Value;

use super::diff::{self, FieldChange};
use super::sealed_plan::find_difference;
use crate::document::effect::{Change, Effect, Forced, PreviewState};
use crate::document::ids::{Pointer, ResourceId};
use crate::document::plan::PlanDocument;
use crate::manifest::object;
use crate::targets;

/// How many differences are listed. The rest are only counted.
const MAX_DIFFERENCES: usize = 5;

/// Describes the most actionable differences: in objects, else in file contents, else in related
/// objects, else anywhere. Never empty if the documents differ.
pub fn differences(planned: &PlanDocument, now: &PlanDocument) -> Vec<String> {
    let mut found = object_and_file_drift(planned, now);
    if found.is_empty() {
        describe_impact_drift(&planned.effect, &now.effect, &mut found);
    }
    if found.is_empty() && planned != now {
        let plain = |document: &PlanDocument| serde_json::to_value(document).unwrap_or_default();
        let at = find_difference(&plain(planned), &plain(now), &Pointer::default());
        found.push(format!("what surrounds the changes is not what it was: {at} differs"));
    }
    let more = found.len().saturating_sub(MAX_DIFFERENCES);
    if more > 0 {
        found.truncate(MAX_DIFFERENCES);
        found.push(format!("and {more} more"));
    }
    found
}

/// Like [`differences`], for a plan made by older rules: the observed state must be unchanged and
/// the risk no higher. The signed plan alone determines how its files are written.
pub fn differences_from_older(planned: &PlanDocument, now: &PlanDocument) -> Vec<String> {
    let mut found = object_drift(planned, now);
    let (then, now) = (&planned.effect, &now.effect);
    for (change, other) in then.changes.iter().zip(&now.changes) {
        let shown = object::display_id(&change.id);
        if other.class > change.class {
            let (is, was) = (other.class, change.class);
            found.push(format!("{shown}: its class is {is}, was {was} when planned"));
        }
        if !other.flags.is_subset(&change.flags) {
            found.push(format!("{shown}: it has security flags that it did not have when planned"));
        }
    }
    if now.impact.truncated && !then.impact.truncated {
        found.push("its blast radius is larger than what is listed".to_owned());
    }
    for id in now.impact.dependents.iter().filter(|id| !then.impact.dependents.contains(id)) {
        let id = object::display_id(id);
        found.push(format!("it now also affects {id}, which the plan does not list"));
    }
    found.extend(
        newly_failed_reads(then, &now.impact.unresolved)
            .map(|read| format!("not readable: {read}")),
    );
    found
}

/// Related objects that were readable at planning time but are not now. Empty if the changed
/// objects themselves differ, because known drift takes precedence.
pub fn newly_unreadable(planned: &PlanDocument, now: &PlanDocument) -> Vec<String> {
    match object_and_file_drift(planned, now).is_empty() {
        true => {
            newly_failed_reads(&planned.effect, &now.effect.impact.unresolved).cloned().collect()
        }
        false => Vec::new(),
    }
}

/// Reads that fail now but did not at planning time.
pub(super) fn newly_failed_reads<'n>(
    planned: &Effect,
    now: &'n [String],
) -> impl Iterator<Item = &'n String> {
    now.iter().filter(|read| !planned.impact.unresolved.contains(read))
}

/// Describes drift in the changed objects and in file contents.
fn object_and_file_drift(planned: &PlanDocument, now: &PlanDocument) -> Vec<String> {
    let mut found = object_drift(planned, now);
    let files: BTreeMap<_, _> = now.effect.files.iter().map(|file| (&file.path, file)).collect();
    for file in &planned.effect.files {
        match files.get(&file.path) {
            None if found.is_empty() => {
                found.push(format!("{}: its objects do not stand there any more", file.path));
            }
            Some(other) if other.before != file.before && found.is_empty() => {
                found.push(format!("{}: its text is not what it was when planned", file.path));
            }
            None | Some(_) => {}
        }
    }
    found
}

/// Describes drift in the changed objects.
fn object_drift(planned: &PlanDocument, now: &PlanDocument) -> Vec<String> {
    let mut found =
        targets::model(&planned.effect.target).differences(&planned.effect, &now.effect);
    let changes: BTreeMap<_, _> =
        now.effect.changes.iter().map(|change| (&change.id, change)).collect();
    for change in &planned.effect.changes {
        if let Some(other) = changes.get(&change.id) {
            describe_change_drift(change, other, &mut found);
        }
    }
    found
}

const RECREATED: &str = "was deleted and recreated after planning";

/// Reports only the first aspect that differs, because it explains the later ones.
fn describe_change_drift(planned: &Change, now: &Change, found: &mut Vec<String>) {
    let shown = object::display_id(&planned.id);
    if planned.before != now.before {
        describe_state_drift(&shown, &planned.before, &now.before, found);
    } else if planned.guard != now.guard {
        found.push(format!("{shown} {RECREATED}"));
    } else if planned.preview != now.preview {
        let because = match now.preview.because.as_str() {
            "" => "its preview is another one".to_owned(),
            because => because.to_owned(),
        };
        found.push(match now.preview.state {
            PreviewState::Blocked | PreviewState::Unpreviewable => {
                format!("{shown} cannot be changed any more as planned: {because}")
            }
            PreviewState::Server | PreviewState::Local | PreviewState::Deferred => {
                format!("{shown} is not what it was when planned: {because}")
            }
        });
    } else if planned.force != now.force {
        let (would, was) = (format_forced_fields(&now.force), format_forced_fields(&planned.force));
        found.push(format!("{shown}: it would take over {would}, and {was} when planned"));
    } else if planned.after != now.after {
        for field in diff::fields(&planned.after, &now.after) {
            if let Some(path) = masked_field_path(&field) {
                let than = "another secret value than when planned";
                found.push(format!("{shown}: {path} would get {than}"));
                continue;
            }
            let (would, was) =
                (format_value(field.after.as_ref()), format_value(field.before.as_ref()));
            let path = field.path;
            found.push(format!("{shown}: {path} would become {would}, and {was} when planned"));
        }
    }
}

fn describe_state_drift(shown: &str, planned: &Value, now: &Value, found: &mut Vec<String>) {
    match (planned, now) {
        (Value::Null, _) => found.push(format!("{shown} exists now, and did not when planned")),
        (_, Value::Null) => found.push(format!("{shown} is gone; it was there when planned")),
        (planned, live) => {
            for field in diff::fields(planned, live) {
                if let Some(told) = describe_secret_source_change(&field) {
                    found.push(format!("{shown}: {} {told}", field.path));
                    continue;
                }
                if let Some(path) = masked_field_path(&field) {
                    let than = "another secret value than when planned";
                    found.push(format!("{shown}: {path} has {than}"));
                    continue;
                }
                let (is, was) =
                    (format_value(field.after.as_ref()), format_value(field.before.as_ref()));
                found.push(format!("{shown}: {} is {is}, was {was} when planned", field.path));
            }
        }
    }
}

/// Describes how the classes and the impact of the changes differ from the plan.
fn describe_impact_drift(planned: &Effect, now: &Effect, found: &mut Vec<String>) {
    for (change, other) in planned.changes.iter().zip(&now.changes) {
        if change.id == other.id && change.class != other.class {
            let (is, was) = (other.class, change.class);
            let shown = object::display_id(&change.id);
            found.push(format!("{shown}: its class is {is}, was {was} when planned"));
        }
    }
    let unread = newly_failed_reads(planned, &now.impact.unresolved);
    let (then, now) = (&planned.impact, &now.impact);
    let lacks = |list: &Vec<ResourceId>, id: &&ResourceId| !list.contains(id);
    for id in now.dependents.iter().filter(|id| lacks(&then.dependents, id)) {
        let id = object::display_id(id);
        found.push(format!("it now also affects {id}, which the plan does not list"));
    }
    for id in then.dependents.iter().filter(|id| lacks(&now.dependents, id)) {
        found.push(format!("it no longer affects {}", object::display_id(id)));
    }
    found.extend(unread.map(|read| format!("not readable any more: {read}")));
}

fn format_forced_fields(fields: &[Forced]) -> String {
    let one = |field: &Forced| format!("{} of {}", field.path, field.manager);
    match fields {
        [] => "nothing".to_owned(),
        fields => fields.iter().map(one).collect::<Vec<_>>().join(", "),
    }
}

/// Returns a masked value's digest, and its name if it is a configured secret.
fn parse_mask(value: &Option<Value>) -> Option<(&str, Option<&str>)> {
    let value = value.as_ref()?;
    let text = |pointer| value.pointer(pointer).and_then(Value::as_str);
    let mask = text("").or_else(|| text("/$secret/value"))?;
    mask.starts_with("hmac-sha256:").then(|| (mask, text("/$secret/name")))
}

/// Describes a field whose live value is unchanged while its configured secret has changed.
fn describe_secret_source_change(field: &FieldChange) -> Option<String> {
    let (planned, now) = (parse_mask(&field.before)?, parse_mask(&field.after)?);
    match (planned, now) {
        ((was, None), (is, Some(name))) if was == is => {
            Some(format!("is what secret {name} gives now, and was not when planned"))
        }
        ((was, Some(name)), (is, None)) if was == is => {
            Some(format!("is not what secret {name} gives now, and was when planned"))
        }
        _ => None,
    }
}

/// The field's path if both values are masked, since their digests mean nothing to a reader.
fn masked_field_path(field: &FieldChange) -> Option<&str> {
    let path = field.path.as_str();
    let both = parse_mask(&field.before).is_some() && parse_mask(&field.after).is_some();
    both.then(|| path.strip_suffix("/$secret/value").unwrap_or(path))
}

fn format_value(value: Option<&Value>) -> String {
    value.map_or_else(|| "absent".to_owned(), truncate_value)
}

fn truncate_value(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(60) {
        Some((at, _)) => format!("{}… ({} bytes)", text.get(..at).unwrap_or_default(), text.len()),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::describe_state_drift;

    #[test]
    fn secret_drift_is_described_without_digests() {
        let mask = |c: &str| format!("hmac-sha256:{}", c.repeat(64));
        let named = |c: &str| json!({"$secret": {"name": "db", "value": mask(c)}});
        let other = "has another secret value than when planned";
        for (planned, now, told) in [
            (json!(mask("a")), json!(mask("b")), other),
            (json!(mask("a")), named("b"), other),
            (named("a"), json!(mask("b")), other),
            (named("a"), named("b"), other),
            (json!(mask("a")), named("a"), "is what secret db gives now, and was not when planned"),
            (named("a"), json!(mask("a")), "is not what secret db gives now, and was when planned"),
        ] {
            let object = |value| json!({"data": {"password": value}});
            let mut found = Vec::new();
            describe_state_drift("Secret shop/db", &object(planned), &object(now), &mut found);
            assert_eq!(found, [format!("Secret shop/db: /data/password {told}")]);
        }
    }
}
