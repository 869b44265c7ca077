//! Tells in its row that Flux or Argo CD leaves an edited object, or some of its fields, as they are.

use std::collections::HashMap;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{
    Change, Class, Effect, PlanWarning, PlanWarningCause, subject_of,
};
use countersign_manifest::document::json::without;
use countersign_manifest::document::operation::ResourceRef;
use countersign_risk::objects::assessment::{Assessment, ROLLOUT_RULE, Reason};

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
        let ignored = Ignored::of(warnings);
        let reasons = assessment.map_or(&[][..], |assessment| &assessment.reasons);

        object.is_skipped = matches!(ignored, Ignored::WholeEdit);
        drop_effects(object, &ignored, reasons);
        let notes = warnings
            .iter()
            .map(|warning| Part::Note(vec![Span::explanation(&warning.message), Span::text(".")]));
        object.description.parts.splice(0..0, notes);
        // An object that moves can be deleted, whatever its fields are.
        if object.story.is_none() {
            state_condition(object, &ignored, reasons);
        }
    }
}

/// What the controller leaves as it is.
enum Ignored {
    WholeEdit,
    Fields(Vec<Pointer>),
}

impl Ignored {
    fn of(warnings: &[&PlanWarning]) -> Self {
        let fields = warnings.iter().filter_map(|warning| warning.ignored_field()?.parse().ok());
        let fields: Vec<Pointer> = fields.collect();
        if fields.is_empty() { Self::WholeEdit } else { Self::Fields(fields) }
    }

    fn includes(&self, path: &Pointer) -> bool {
        match self {
            Self::WholeEdit => true,
            Self::Fields(fields) => fields.iter().any(|field| path.is_within(field)),
        }
    }

    /// Whether the object would be replaced, but only for edits that are ignored.
    fn averts_replacement(&self, change: &Change) -> bool {
        let immutable = &change.replace_paths;
        !immutable.is_empty() && immutable.iter().all(|path| self.includes(path))
    }
}

/// Takes back the restarts and other effects that only the ignored edits would have.
fn drop_effects(object: &mut ObjectChange, ignored: &Ignored, reasons: &[Reason]) {
    let description = &mut object.description;
    let has_flags = !description.risk.flags.is_empty();
    match ignored {
        Ignored::WholeEdit => {
            description.restart = Restart::None;
            if !has_flags && !description.risk.is_dangerous() {
                description.effects.clear();
            }
        }
        // The rules have judged a replacement, and not the update that takes place.
        Ignored::Fields(_) if ignored.averts_replacement(&object.change) => {
            if !has_flags {
                description.effects.clear();
            }
            description.effects.push(vec![Span::text("no rule examined its other edits")]);
        }
        Ignored::Fields(fields) if keeps_template(&object.change, fields) => {
            description.restart = Restart::None;
            for reason in reasons.iter().filter(|reason| reason.rule == ROLLOUT_RULE) {
                description.effects.retain(|effect| *effect != [Span::explanation(&reason.says)]);
            }
        }
        Ignored::Fields(_) => {}
    }
}

/// Says under which condition the alarm of the object comes true.
fn state_condition(object: &mut ObjectChange, ignored: &Ignored, reasons: &[Reason]) {
    let mut alarms = reasons.iter().filter(|reason| reason.class >= Class::Outage);
    if ignored.averts_replacement(&object.change) {
        object.description.verb = Verb::Update;
        object.description.mark = Mark::Update;
        object.make_conditional("it is replaced only if the ignored edit is forced");
    } else if alarms.all(|reason| ignored.includes(&reason.path)) {
        object.make_conditional("only once the edit is applied");
    }
}

/// Whether the pods of a workload differ in no other than these fields.
fn keeps_template(change: &Change, ignored: &[Pointer]) -> bool {
    let [before, after] = [&change.before, &change.after].map(|side| without(side, ignored));
    before.pointer("/spec/template") == after.pointer("/spec/template")
}
