//! Keeps the free text that only a cluster has, and that a plan leaves alone, out of `plan.json`.
//!
//! Each such string becomes [`MARKER`] on both sides of its change. The marker is the same for every
//! text: nothing compares it with the text later, so unlike a digest it need not allow a guess.

mod fields;
mod refill;
mod verdict;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Change, Effect};
use countersign_manifest::document::operation::{Action, Patch, PatchBody};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::{mask, parallel};
use countersign_risk::objects::assessment::Assessment;
use countersign_risk::objects::observed::ObservedChange;
use serde_json::Value;

use self::fields::UntouchedText;
use crate::derive::{self, DerivedPlan, ObservedPlan, RelatedFacts};
use crate::sealed_plan::{Plan, to_observed_change};

pub use countersign_manifest::left_alone::{EDITED_MARKER, MARKER, occurs_in};
pub(super) use refill::derive_with;
pub use verdict::{Consequence, LiveFinding, LiveVerdict};

/// Puts the marker into an object wherever `planned` has it, so that the two can be compared.
pub fn withhold_as_in(planned: &Value, object: &mut Value) {
    match (planned, object) {
        (Value::String(planned), Value::String(text)) if planned == MARKER => {
            MARKER.clone_into(text);
        }
        (Value::Object(planned), Value::Object(members)) => {
            for (name, planned) in planned {
                if let Some(member) = members.get_mut(name) {
                    withhold_as_in(planned, member);
                }
            }
        }
        (Value::Array(planned), Value::Array(items)) => {
            for (planned, position) in planned.iter().zip(fields::counterparts(planned, items)) {
                if let Some(item) = position.and_then(|position| items.get_mut(position)) {
                    withhold_as_in(planned, item);
                }
            }
        }
        _ => {}
    }
}

/// A fresh plan without the texts that `planned` withholds. A text that its operation would change
/// stays, so a marker cannot cover up a change.
pub fn as_planned<'n>(planned: &PlanDocument, now: &'n PlanDocument) -> Cow<'n, PlanDocument> {
    if !is_withheld_from(&planned.effect) {
        return Cow::Borrowed(now);
    }
    let planned_objects: BTreeMap<&ResourceId, &Value> =
        planned.effect.changes.iter().map(|change| (&change.id, &*change.after)).collect_map();
    let changes = parallel::map(&now.effect.changes, |change| {
        let planned_object = planned_objects.get(&change.id).copied();
        let texts = fields::find(change, planned_object, |value| value.is_some_and(occurs_in));
        let (before, after) = withhold(change, texts.iter());
        Change { before, after, ..change.clone() }
    });
    let mut now = now.clone();
    now.effect.changes = changes;
    // The key is compared before the target is read. Which masks are left shows in the objects.
    now.effect.masking.clone_from(&planned.effect.masking);
    Cow::Owned(now)
}

/// Whether a plan has the marker in place of some text.
pub fn is_withheld_from(effect: &Effect) -> bool {
    effect.content == Content::Objects && effect.changes.iter().any(|one| occurs_in(&one.after))
}

/// Both sides of a change without these texts.
fn withhold<'t>(
    change: &Change,
    texts: impl Iterator<Item = &'t UntouchedText>,
) -> (Arc<Value>, Arc<Value>) {
    let (mut before, mut after) = (Arc::clone(&change.before), Arc::clone(&change.after));
    for text in texts {
        for (side, pointer) in [(&mut before, &text.before), (&mut after, &text.after)] {
            if let Some(value) = Arc::make_mut(side).pointer_mut(pointer) {
                *value = MARKER.into();
            }
        }
    }
    (before, after)
}

/// The texts of one name in all objects of one kind. They are withheld together, or not at all.
type Group<'p> = (&'p str, &'p str);

/// Derives a plan of a cluster again without its live text; `None` if there is none to withhold.
///
/// Readers assess a plan by themselves. So a text stays if the assessment depends on it, as on an
/// annotation that a risk rule names.
pub(super) fn derive_without(plan: &Plan) -> Option<DerivedPlan> {
    let PlanDocument { proposal, effect, .. } = plan.document();
    if effect.content != Content::Objects {
        return None;
    }
    let bodies: BTreeMap<&Label, &Value> = proposal
        .operations
        .iter()
        .filter_map(|one| Some((&one.id, body(&one.action)?)))
        .collect_map();
    let texts = parallel::map(&effect.changes, |change| {
        let body = bodies.get(&change.operation).copied();
        (change, fields::find(change, body, |requested| requested.is_none()))
    });
    let groups: BTreeSet<Group<'_>> = texts
        .iter()
        .flat_map(|(change, texts)| texts.iter().map(|text| group_of(change, text)))
        .collect();
    let mut search = Search { plan, texts: &texts, withheld: BTreeSet::new(), derived: None };
    search.withhold_all_possible(&Vec::from_iter(groups));
    search.derived
}

fn group_of<'p>(change: &'p Change, text: &'p UntouchedText) -> Group<'p> {
    (&change.resource.kind, &text.name)
}

/// The fields that an operation sets, in the shape of the object. A JSON patch has no such shape; a
/// value that it sets and that the object has already is withheld, and is in the proposal.
fn body(action: &Action) -> Option<&Value> {
    if let Action::Apply(body) | Action::Patch(PatchBody { patch: Patch::Merge(body), .. }) = action
    {
        return Some(body);
    }
    None
}

/// Looks for the most that can be withheld without changing the assessment.
struct Search<'p> {
    plan: &'p Plan,
    texts: &'p [(&'p Change, Vec<UntouchedText>)],
    withheld: BTreeSet<Group<'p>>,
    /// The plan without `withheld`.
    derived: Option<DerivedPlan>,
}

impl<'p> Search<'p> {
    /// Usually the first attempt succeeds. Otherwise it tries each half.
    fn withhold_all_possible(&mut self, groups: &[Group<'p>]) {
        if groups.is_empty() {
            return;
        }
        let attempt: BTreeSet<Group<'p>> = self.withheld.iter().chain(groups).copied().collect();
        match self.derive_without(&attempt).filter(|derived| self.is_assessed_alike(derived)) {
            Some(derived) => (self.withheld, self.derived) = (attempt, Some(derived)),
            None if groups.len() > 1 => {
                let (first, second) = groups.split_at(groups.len() / 2);
                self.withhold_all_possible(first);
                self.withhold_all_possible(second);
            }
            None => {}
        }
    }

    fn derive_without(&self, groups: &BTreeSet<Group<'p>>) -> Option<DerivedPlan> {
        let PlanDocument { proposal, effect, .. } = self.plan.document();
        let changes = parallel::map(self.texts, |(change, texts)| {
            let texts = texts.iter().filter(|text| groups.contains(&group_of(change, text)));
            let (before, after) = withhold(change, texts);
            ObservedChange { before, after, ..to_observed_change(change) }
        });
        // Without masks, whoever applies the plan needs no masking key.
        let needs_key = !effect.masking.is_empty() && changes.iter().any(has_masks);
        let observed = ObservedPlan {
            proposal,
            target: effect.target.clone(),
            changes,
            content: Content::Objects,
            masking: if needs_key { effect.masking.clone() } else { String::new() },
        };
        derive::derive(observed, |_| Ok(recorded_facts(effect))).ok()
    }

    fn is_assessed_alike(&self, derived: &DerivedPlan) -> bool {
        let effect = &self.plan.document().effect;
        let mut assessments = self.plan.assessments().iter().zip(&derived.assessments);
        (&effect.impact, &effect.waves) == (&derived.effect.impact, &derived.effect.waves)
            && assessments.all(|(clear, withheld)| is_alike(clear, withheld))
    }
}

fn recorded_facts(effect: &Effect) -> RelatedFacts {
    RelatedFacts {
        facts: effect.facts.clone(),
        unresolved: effect.impact.unresolved.iter().cloned().collect(),
        unread: effect.unread.clone(),
    }
}

fn has_masks(change: &ObservedChange) -> bool {
    change.resource.is_secret() || mask::occurs_in(&change.before) || mask::occurs_in(&change.after)
}

/// The sentences may differ: that one quotes a text is no reason to store the text.
fn is_alike(a: &Assessment, b: &Assessment) -> bool {
    (a.class, a.certainty, &a.flags, a.unexamined) == (b.class, b.certainty, &b.flags, b.unexamined)
        && a.reasons.iter().map(|one| &one.rule).eq(b.reasons.iter().map(|one| &one.rule))
}
