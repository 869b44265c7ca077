//! Describes how a plan differs from the one that its proposal produces now.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Change, Effect, Forced, PreviewState};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::object;
use countersign_plan::diff::{self, FieldChange};
use countersign_plan::unblock::Obstacle;
use countersign_plan::{Risk, adopt, check, first_difference, shorten};
use serde_json::Value;

/// Describes why `now` is not what was approved as `planned`: it would run something else, or its
/// risk is higher. Facts, order, generated text and a lower risk may differ.
pub fn differences(planned: &PlanDocument, now: &PlanDocument) -> Vec<String> {
    let relevant = now.effect.module().map(|_| PlanDocument {
        effect: check::opentofu::disregard_irrelevant(&planned.effect, &now.effect),
        ..now.clone()
    });
    let now = relevant.as_ref().unwrap_or(now);
    let mut found = object_and_file_drift(planned, now);
    if found.is_empty() {
        found = Risk::of(&now.effect).increase_over(&Risk::of(&planned.effect));
        let known: BTreeSet<&String> =
            planned.effect.unread.iter().map(|file| &file.path).collect();
        let files = now.effect.unread.iter().filter(|file| !known.contains(&file.path));
        found.extend(
            files.map(|file| format!("{} names a changed object, and cannot be read", file.path)),
        );
        let unread = newly_failed_reads(&planned.effect, &now.effect.impact.unresolved);
        found.extend(unread.map(|read| format!("not readable any more: {read}")));
    }
    if found.is_empty() {
        found.extend(other_difference(planned, &now.effect));
    }
    shorten(found)
}

/// Compares everything that has no message of its own, so that no member goes unchecked.
fn other_difference(planned: &PlanDocument, now: &Effect) -> Option<String> {
    let mut then = planned.effect.clone();
    adopt(&mut then, now);
    then.waves.clone_from(&now.waves);
    then.unread.clone_from(&now.unread);
    // These were found in the sources, which are not read again here.
    then.will_not_apply.clone_from(&now.will_not_apply);
    then.warnings.clone_from(&now.warnings);
    then.compared_secrets.clone_from(&now.compared_secrets);
    if let Content::Files(files) = &mut then.content {
        for (file, other) in files.iter_mut().zip(now.files()) {
            file.after.clone_from(&other.after);
        }
        if planned.rules == 1 {
            // Version 1 updates no Kustomization.
            *files = now.files().to_vec();
        }
    }
    if let (Content::Module(module), Some(other)) = (&mut then.content, now.module()) {
        // Only policies read it, and they run again.
        module.document.clone_from(&other.document);
        // These are facts.
        module.dependents.clone_from(&other.dependents);
        module.holds.clone_from(&other.holds);
        // These say how `before` came about, which is itself compared.
        for (change, other) in then.changes.iter_mut().zip(&now.changes) {
            change.warnings.clone_from(&other.warnings);
        }
    }
    if planned.rules == 1 {
        // Version 1 has fewer remarks on each change.
        for (change, other) in then.changes.iter_mut().zip(&now.changes) {
            change.warnings.clone_from(&other.warnings);
            change.without_effect.clone_from(&other.without_effect);
        }
    }
    let at = (then != *now).then(|| first_difference(&then, now))?;
    Some(format!("what surrounds the changes is not what it was: {at} differs"))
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

/// Whether a quota or policy refuses a change now, while all objects are as they were planned.
pub fn is_only_not_admitted(planned: &Effect, now: &Effect) -> bool {
    let is_refused = |change: &Change| {
        matches!(Obstacle::of(&change.preview), Some(Obstacle::Quota | Obstacle::Denied))
    };
    let by_id: BTreeMap<_, _> =
        planned.changes.iter().map(|change| (&change.id, change)).collect_map();
    let is_as_planned = |change: &Change| {
        by_id.get(&change.id).is_some_and(|then| {
            (&then.before, &then.guard) == (&change.before, &change.guard)
                && (is_refused(change) || then.after == change.after)
        })
    };
    now.changes.iter().any(is_refused) && now.changes.iter().all(is_as_planned)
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
    let files: BTreeMap<_, _> =
        now.effect.files().iter().map(|file| (&file.path, file)).collect_map();
    for file in planned.effect.files() {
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
    let mut found = check::of(&planned.effect.target).differences(&planned.effect, &now.effect);
    let changes: BTreeMap<_, _> =
        now.effect.changes.iter().map(|change| (&change.id, change)).collect_map();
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
        for field in masked_fields(&planned.after, &now.after) {
            if let Some(path) = masked_field_path(&field) {
                let than = "another secret value than when planned";
                found.push(format!("{shown}: {path} would get {than}"));
                continue;
            }
            let (would, was) =
                (format_value(field.after.as_ref()), format_value(field.before.as_ref()));
            let path = field.path;
            found.push(format!(
                "{shown}: {path} would become {would}, but was to be {was} when planned"
            ));
        }
    }
}

fn describe_state_drift(shown: &str, planned: &Value, now: &Value, found: &mut Vec<String>) {
    match (planned, now) {
        (Value::Null, _) => found.push(format!("{shown} exists now, and did not when planned")),
        (_, Value::Null) => found.push(format!("{shown} is gone; it was there when planned")),
        (planned, live) => {
            for field in masked_fields(planned, live) {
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

/// The differing fields without committed secrets, because messages reach agents and comments.
fn masked_fields(a: &Value, b: &Value) -> Vec<FieldChange> {
    let masker = countersign_project::custody::masked::Masker::with_secrets([]);
    diff::fields(&masker.mask_value(a), &masker.mask_value(b))
}

fn truncate_value(value: &Value) -> String {
    let text = countersign_project::secrets::text::abbreviate_masks(&value.to_string());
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
