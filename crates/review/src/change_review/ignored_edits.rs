//! Tells in its row that Flux or Argo CD leaves an edited object, or some of its fields, as they are.

use std::collections::HashMap;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{
    Change, Class, Effect, PlanWarning, PlanWarningCause, subject_of,
};
use countersign_manifest::document::operation::ResourceRef;
use countersign_risk::objects::assessment::{Assessment, ROLLOUT_RULE};
use serde_json::Value;

use super::object::{Mark, ObjectChange, Part, Restart};
use crate::span::Span;
use crate::verb::Verb;

/// The warnings about such edits, by subject.
pub(super) struct IgnoredEdits<'e>(HashMap<&'e str, Vec<&'e PlanWarning>>);

impl<'e> IgnoredEdits<'e> {
    pub(super) fn new(effect: &'e Effect) -> Self {
        let mut by_subject: HashMap<_, Vec<_>> = HashMap::new();
        for warning in &effect.warnings {
            if warning.cause == PlanWarningCause::IgnoredEdit || warning.ignored_field().is_some() {
                by_subject.entry(warning.subject.as_str()).or_default().push(warning);
            }
        }
        Self(by_subject)
    }

    /// The object keeps its class, because a deletion or a later sync can still bring the edit.
    pub(super) fn add_notes(&self, object: &mut ObjectChange, assessment: Option<&Assessment>) {
        let ResourceRef { kind, namespace, name, .. } = &object.change.resource;
        let warnings = self.0.get(subject_of(kind, namespace, name).as_str());
        let Some(warnings) = warnings.filter(|_| object.has_effect()) else { return };
        let fields = warnings.iter().filter_map(|one| one.ignored_field()?.parse().ok());
        let fields: Vec<Pointer> = fields.collect();
        let is_ignored =
            |path: &Pointer| fields.is_empty() || fields.iter().any(|field| path.is_within(field));

        let reasons = assessment.map_or(&[][..], |assessment| &assessment.reasons);
        let immutable = &object.change.replace_paths;
        let is_replacement_ignored = !immutable.is_empty() && immutable.iter().all(is_ignored);
        let description = &mut object.description;
        let is_plain = description.risk.flags.is_empty();
        if fields.is_empty() {
            description.restart = Restart::None;
            description.effects.retain(|_| description.risk.is_dangerous() || !is_plain);
        } else if is_replacement_ignored {
            // The rules have judged a replacement, and not the update that takes place.
            description.effects.retain(|_| !is_plain);
            description.effects.push(vec![Span::text("no rule examined its other edits")]);
        } else if keeps_template(&object.change, &fields) {
            description.restart = Restart::None;
            for reason in reasons.iter().filter(|reason| reason.rule == ROLLOUT_RULE) {
                description.effects.retain(|effect| *effect != [Span::explanation(&reason.says)]);
            }
        }
        if is_replacement_ignored && object.story.is_none() {
            (description.verb, description.mark) = (Verb::Update, Mark::Update);
        }
        let notes =
            warnings.iter().map(|one| vec![Span::explanation(&one.message), Span::text(".")]);
        description.parts.splice(0..0, notes.map(Part::Note));
        let mut alarms = reasons.iter().filter(|reason| reason.class >= Class::Outage);
        // An object that moves can be deleted, whatever its fields are.
        if object.story.is_some() {
            return;
        }
        if is_replacement_ignored {
            object.make_conditional("it is replaced only if the ignored edit is forced");
        } else if alarms.all(|reason| is_ignored(&reason.path)) {
            object.make_conditional("only once the edit is applied");
        }
    }
}

/// Whether the pods of a workload differ in no other than these fields.
fn keeps_template(change: &Change, ignored: &[Pointer]) -> bool {
    let [before, after] = [&change.before, &change.after].map(|side| {
        let mut rest = Value::clone(side);
        for field in ignored {
            rest.pointer_mut(field.as_str()).map(Value::take);
        }
        rest
    });
    before.pointer("/spec/template") == after.pointer("/spec/template")
}
