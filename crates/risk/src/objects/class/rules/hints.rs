//! Judges the settings of a program by their names, where no rule knows the program: variables,
//! options, the files in a ConfigMap, annotations and the fields of an operator's kind.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::Class;

use super::schedule;
use crate::objects::class::aliases::DISRUPTIVE;
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::rules::Match;
use crate::rules::settings::{Setting, changed_settings};

/// More changed settings than this are a rewrite, which the reader has to study anyway.
pub(super) const MAX_SETTINGS: usize = 200;

/// Judges the data of a ConfigMap, the annotations that configure a proxy, and a CronJob's schedule.
pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    let field = match (context.group(), context.kind()) {
        _ if context.verb != ChangeKind::Update => return,
        ("", "ConfigMap") => "/data",
        ("", "Service") | ("networking.k8s.io", "Ingress") => "/metadata/annotations",
        ("batch", "CronJob") => "/spec",
        _ => return,
    };
    let mut settings = settings_at(context, &field.parse().unwrap_or_default());
    settings.retain(|setting| match context.kind() {
        "CronJob" => setting.name == "schedule",
        _ => out.is_open(&setting.at),
    });
    warn(context, &settings, &context.case.id.name, out);
}

/// Adds what the name of an annotation says if that is harmless, and returns whether it is.
pub(in crate::objects::class) fn add_if_harmless(
    context: &RuleContext<'_>,
    field: &Pointer,
    out: &mut Findings,
) -> bool {
    let mut settings = settings_at(context, &"/metadata/annotations".parse().unwrap_or_default());
    settings.retain(|setting| setting.at == *field);
    let [setting] = settings.as_slice() else { return false };
    let matches = matches(context, setting, context.kind());
    let is_harmless = !matches.is_empty() && !matches.iter().any(is_warning);
    if is_harmless {
        add(context, &matches, out);
    }
    is_harmless
}

/// The settings that change at or below a field.
pub(super) fn settings_at(context: &RuleContext<'_>, field: &Pointer) -> Vec<Setting> {
    let sides = [context.before(), context.after()].map(|side| side.pointer(field.as_str()));
    changed_settings(field, sides, &context.case.id.namespace)
}

/// Adds the warnings for some settings of `program`, which is an image or a name.
pub(super) fn warn(
    context: &RuleContext<'_>,
    settings: &[Setting],
    program: &str,
    out: &mut Findings,
) {
    for setting in settings.iter().take(MAX_SETTINGS) {
        let mut matches = matches(context, setting, program);
        matches.retain(is_warning);
        add(context, &matches, out);
    }
}

/// What the name of a setting suggests. A warning hides the rules that see no harm.
pub(super) fn matches<'r>(
    context: &RuleContext<'r>,
    setting: &Setting,
    program: &str,
) -> Vec<Match<'r>> {
    let mut matches = setting.evaluate(context.case.rules, program);
    matches.extend(schedule::compare(setting));
    if matches.iter().any(is_warning) {
        matches.retain(is_warning);
    }
    matches
}

pub(super) fn is_warning(matched: &Match<'_>) -> bool {
    matched.class >= DISRUPTIVE || !matched.flags.is_empty()
}

pub(super) fn add(context: &RuleContext<'_>, matches: &[Match<'_>], out: &mut Findings) {
    for matched in matches {
        let is_own = context.case.rules.is_own(&matched.rule);
        let class = if is_own { matched.class } else { temper(context, matched.class) };
        out.add_at(
            &matched.path,
            class,
            matched.certainty,
            &matched.rule,
            matched.says.to_string(),
        );
        out.flags(matched.flags);
    }
}

/// A new release of a program brings the options, probes and files that fit it. What would suggest
/// an outage in an edit by hand is then said, and asks for no acknowledgement.
pub(super) fn temper(context: &RuleContext<'_>, class: Class) -> Class {
    let is_release = || context.plan().has_release(context.case);
    if class == Class::Outage && is_release() { DISRUPTIVE } else { class }
}
