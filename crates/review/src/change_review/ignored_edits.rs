//! Tells in its row that Flux or Argo CD leaves an edited object, or some of its fields, as they are.

use std::collections::HashMap;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{
    Class, Effect, PlanWarning, PlanWarningCause, subject_of,
};
use countersign_manifest::document::operation::ResourceRef;
use countersign_risk::objects::assessment::Assessment;

use super::object::{ObjectChange, Part, Restart};
use crate::span::Span;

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

        let description = &mut object.description;
        if fields.is_empty() {
            description.restart = Restart::None;
            if !description.risk.is_dangerous() && description.risk.flags.is_empty() {
                description.effects.clear();
            }
        } else if description.restart != Restart::None
            && fields.iter().any(|field| field.as_str().starts_with("/spec/template"))
        {
            description.effects.push(vec![Span::text("no restart follows from an ignored field")]);
        }
        let notes =
            warnings.iter().map(|one| vec![Span::explanation(&one.message), Span::text(".")]);
        description.parts.splice(0..0, notes.map(Part::Note));
        let reasons = assessment.into_iter().flat_map(|assessment| &assessment.reasons);
        let mut alarms = reasons.filter(|reason| reason.class >= Class::Outage);
        // An object that moves can be deleted, whatever its fields are.
        if object.story.is_none() && alarms.all(|reason| is_ignored(&reason.path)) {
            object.make_conditional("only once the edit is applied");
        }
    }
}
