//! Tells why a change will not apply: a build breaks, or a schema or the cluster refuses it.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{ApplyErrorCause, Change, Effect};
use countersign_manifest::document::plan::PlanDocument;

use super::plan_changes::PlanChanges;
use super::releases::release_label;
use super::rows::without_namespace;
use crate::span::{Line, Span};
use crate::{built, labels};

/// `Error in base/kustomization.yaml:3: "wbe.yaml does not exist"`, for each error.
pub(super) fn errors(effect: &Effect) -> Vec<Line> {
    let mut lines = Vec::new();
    for error in &effect.will_not_apply {
        let mut line = vec![Span::text("Error")];
        // An object in a base has another name in each environment, and still one error.
        let is_located = error.cause == ApplyErrorCause::Object && !error.file.is_empty();
        if !error.subject.is_empty() && !is_located {
            let object = built::parse_subject(&error.subject).map(Span::Object);
            line.push(Span::text(" of "));
            line.push(object.unwrap_or_else(|| built::name_application(&error.subject)));
        }
        if !error.file.is_empty() {
            line.extend([Span::text(" in "), Span::name(error.place())]);
        }
        line.extend([Span::text(": "), Span::prose(&error.message)]);
        lines.push(line);
    }
    lines
}

/// `Deployment shop/web has 2 errors`, or `3 objects have 4 errors`.
pub(super) fn summary(plans: &[PlanChanges<'_>], error_count: usize) -> Line {
    let errors = plans.iter().flat_map(|plan| &plan.page.plan.effect.will_not_apply);
    let mut ids: BTreeSet<_> =
        errors.filter_map(|error| built::parse_subject(&error.subject)).collect();
    if ids.len() > 1 && plans.len() > 1 {
        ids = ids.iter().map(without_namespace).collect();
    }
    let count = labels::count(error_count as u64, "error");
    match Vec::from_iter(ids).as_slice() {
        [] => vec![Span::text(format!("the change has {count}"))],
        [id] => vec![Span::Object(id.clone()), Span::text(format!(" has {count}"))],
        ids => vec![Span::text(format!("{} objects have {count}", ids.len()))],
    }
}

/// The applications that build, and that Helm or Flux refuses as a whole. An empty name is the target.
pub(super) fn refused_applications(effect: &Effect) -> impl Iterator<Item = &str> {
    let errors = effect.will_not_apply.iter().filter(|error| {
        error.cause == ApplyErrorCause::Values
            || (error.cause == ApplyErrorCause::Object && error.change.is_empty())
    });
    errors.map(|error| error.subject.as_str())
}

/// A plan does not say which objects an application has. So this goes by the label of a release, or else
/// by the fact that only one file was edited.
pub(super) fn is_of_refused_application(plan: &PlanDocument, change: &Change) -> bool {
    refused_applications(&plan.effect).any(|subject| match release_label(change) {
        _ if subject.is_empty() => true,
        Some(release) => subject.rsplit([' ', '/']).next().is_some_and(|name| {
            release == name || release == format!("{}-{name}", change.id.namespace)
        }),
        None => plan.proposal.sources.len() == 1,
    })
}
