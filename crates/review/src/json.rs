//! Renders a review as JSON for programs. Members are always present, and strings are raw.

use countersign_manifest::document::effect::Change;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::diff;
use serde_json::{Value, json};

use super::view_model::Page;
use super::{ChangeContext, ChangeReview, Detail, built, span};

/// Builds a document of kind `Review`. It contains untrusted text verbatim, so print it with
/// [`super::escape::json`].
pub fn json(page: &Page<'_>) -> Value {
    let (items, brief) = page.changes(Detail::Full);
    let PlanDocument { api_version, kind: _, rules, proposal, effect } = page.plan;
    let changes: Vec<Value> = items
        .iter()
        .filter_map(|item| {
            let change = effect.changes.get(item.index)?;
            let reasons = page.assessments.get(item.index).map(|judgement| &judgement.reasons);
            Some(json!({
                "number": item.number,
                "id": change.id,
                "operation": change.operation,
                "action": item.action.word(),
                "class": change.class,
                "certainty": change.certainty,
                "flags": change.flags,
                "preview": change.preview,
                "reasons": reasons.map_or_else(|| json!([]), |reasons| json!(reasons)),
                "fields": fields(change),
                "reaches": item.dependents,
                "commentsLost": item.comments_lost,
            }))
        })
        .collect();
    let records = effect.changes.iter().filter(|change| built::is_bookkeeping(effect, change));
    let records: Vec<Value> = records
        .map(|change| json!({"id": change.id, "before": change.before, "after": change.after}))
        .collect();
    let standing = page.approvals.map(|view| {
        let aside: Vec<Value> = view
            .ignored
            .iter()
            .map(|aside| json!({"file": aside.file, "because": aside.because}))
            .collect();
        json!({
            "required": view.standing.required,
            "counted": view.standing.counted,
            "missing": view.standing.missing,
            "rejected": view.standing.rejected,
            "met": view.standing.is_met(),
            "expires": view.expires,
            "setAside": aside,
        })
    });
    // The environment has a member of its own, so the summary need not name it.
    let context = ChangeContext { environments_are_guessed: true, ..ChangeContext::default() };
    let words: Vec<&str> = brief.states.iter().map(|state| state.word()).collect();
    json!({
        "apiVersion": api_version,
        "kind": "Review",
        "renderer": super::RENDERER,
        "digest": page.digest,
        "name": proposal.name,
        "environment": proposal.environment,
        "target": {"name": proposal.target, "identity": effect.target},
        "rules": rules,
        "summary": ChangeReview::new(std::slice::from_ref(page), context).lead().sentence,
        "states": words,
        "class": effect.worst_class(),
        "complete": effect.complete,
        "impact": effect.impact,
        "changes": changes,
        "buildRecords": records,
        "willNotApply": effect.will_not_apply,
        "sources": Vec::from_iter(proposal.sources.iter().map(|edit| edit.written_out())),
        "intent": proposal.intent,
        "planner": proposal.planner,
        "requestedBy": proposal.requested_by,
        "verdict": page.verdict,
        "standing": standing,
        "notes": page.notes,
        "next": brief.next.map(|line| span::plain(&line, Detail::Full)),
    })
}

fn fields(change: &Change) -> Vec<Value> {
    if change.before.is_null() || change.after.is_null() {
        return Vec::new();
    }
    diff::fields(&change.before, &change.after)
        .into_iter()
        .filter(|field| !change.unknown.iter().any(|path| field.path.is_within(path)))
        .map(|field| {
            let diff::FieldChange { path, before, after } = field;
            // Omit an absent side to distinguish it from null.
            let mut value = json!({"path": path});
            if let Some(members) = value.as_object_mut() {
                members.extend(before.map(|before| ("before".to_owned(), before)));
                members.extend(after.map(|after| ("after".to_owned(), after)));
            }
            value
        })
        .collect()
}
