//! Classifies a change by the rule files: the baseline of its kind, and the files that add to it.

use std::borrow::Cow;

use countersign_core::document::class::{Certainty, Class};

use super::change_kind::ChangeKind;
use super::field_diff::ChangedField;
use super::rule_context::{Findings, RuleContext};
use super::rules::custom::Declared;
use crate::rules::format::{FieldRule, Resource};
use crate::rules::{baseline, cause};

pub(super) fn classify(context: &RuleContext<'_>, out: &mut Findings) {
    let entry = baseline::entry_for(context.group(), context.kind());
    let declared = Declared::evaluate(context, out);
    let rules = match (context.verb, entry) {
        (ChangeKind::NoOp, _) => return,
        (ChangeKind::Update, _) => {
            let entry = entry.filter(|entry| !entry.update.is_empty());
            for field in context.changed() {
                classify_field(context, field, entry, &declared, out);
            }
            return;
        }
        (_, None) => return declared.classify_lifecycle(context, out),
        (ChangeKind::Create, Some(entry)) => &entry.create,
        (ChangeKind::Delete, Some(entry)) => &entry.delete,
        (ChangeKind::Replace, Some(entry)) => &entry.replace,
    };
    for rule in rules {
        let class = rule.class.unwrap_or(Class::Mutating);
        let certainty = rule.certainty.unwrap_or(Certainty::Certain);
        out.add(class, certainty, &rule_name(context, rule.id.as_str()), rule.says.as_str());
        out.flags(&rule.flags);
    }
}

fn classify_field(
    context: &RuleContext<'_>,
    field: &ChangedField<'_>,
    entry: Option<&'static Resource>,
    declared: &Declared<'_>,
    out: &mut Findings,
) {
    // For an unknown kind, a controller may act even on labels and annotations.
    let rule = baseline::rule_for(entry, &field.segments, [field.before, field.after])
        .filter(|rule| entry.is_some() || is_inert(rule));
    let Some(rule) = rule else {
        return declared.classify_field(context, field, entry.is_some(), out);
    };
    let (class, certainty) = rule.severity();
    out.flags(&rule.flags);
    if rule.by_code || (rule.catch_all && declared.examined(&field.pointer)) {
        return;
    }
    if rule.catch_all {
        out.leave_open(field.pointer.clone());
    }
    let is_unknown = context.case.unknown.iter().any(|unknown| field.pointer.is_within(unknown));
    let certainty = if is_unknown { Certainty::Unknown } else { certainty };
    let name = rule_name(context, rule.id.as_str());
    out.add_at(&field.pointer, class, certainty, &name, sentence(rule, field));
}

fn is_inert(rule: &FieldRule) -> bool {
    rule.class == Some(Class::None) || rule.id.as_str() == baseline::DESCRIPTIVE
}

/// A rule of the baseline is named after the kind, such as `deployment.template`.
fn rule_name(context: &RuleContext<'_>, id: &str) -> String {
    format!("{}.{id}", context.kind().to_ascii_lowercase())
}

/// What the rule says, with the values if it warns and they are single words.
fn sentence(rule: &'static FieldRule, field: &ChangedField<'_>) -> Cow<'static, str> {
    // The sentence about a switch already says which way it goes.
    let is_switch = !rule.to.is_empty() && field.after.is_some_and(serde_json::Value::is_boolean);
    let warns = rule.class >= Some(Class::Disruptive) && !rule.catch_all && !is_switch;
    match cause::change([field.before, field.after]).filter(|_| warns) {
        Some(values) => format!("{} ({values})", rule.says.as_str()).into(),
        None => rule.says.as_str().into(),
    }
}
