//! Compares two assessments of the same changes: the recorded one with the reader's, or the
//! reader's with that of the live target.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{
    Change, Class, Effect, Flag, Impact, PreviewState, Step,
};
use countersign_manifest::object::display_id;

/// How many differences are listed. The rest are only counted.
const MAX_DIFFERENCES: usize = 5;

/// The parts of an assessment that decide whether an approval still holds.
pub struct Risk<'a> {
    /// The class and flags of each change.
    pub changes: BTreeMap<&'a ResourceId, (Class, &'a BTreeSet<Flag>)>,
    /// The blast radius.
    pub impact: &'a Impact,
}

impl<'a> Risk<'a> {
    /// The risk that an effect states.
    pub fn of(effect: &'a Effect) -> Self {
        let changes = effect.changes.iter().map(|one| (&one.id, (one.class, &one.flags)));
        Self { changes: changes.collect_map(), impact: &effect.impact }
    }

    /// Describes each higher class, new flag and new dependent.
    pub fn increase_over(&self, planned: &Risk<'_>) -> Vec<String> {
        let mut found = Vec::new();
        for (id, (class, flags)) in &self.changes {
            let Some((was, had)) = planned.changes.get(id) else { continue };
            if class > was {
                let id = display_id(id);
                found.push(format!("{id}: its class is {class} now, and was {was} when planned"));
            }
            found.extend(flags.difference(had).map(|flag| {
                format!("{}: its flags have {flag} now, and had not when planned", display_id(id))
            }));
        }
        let listed: BTreeSet<&ResourceId> = planned.impact.dependents.iter().collect();
        found.extend(self.impact.dependents.iter().filter(|id| !listed.contains(id)).map(|id| {
            format!("it now also affects {}, which the plan does not list", display_id(id))
        }));
        if self.impact.truncated && !planned.impact.truncated {
            found.push(crate::unblock::TRUNCATED.to_owned());
        }
        found
    }
}

/// Replaces the assessment in `effect`. What still differs from `other` afterwards is what runs.
pub fn adopt(effect: &mut Effect, other: &Effect) {
    let is_text = effect.target.is_text();
    // Counts are no knowledge: they are replaced only if they agree with the recorded changes.
    let count =
        |is: &dyn Fn(&Change) -> bool| effect.changes.iter().filter(|one| is(one)).count() as u64;
    let own = &effect.impact;
    if own.by_class.len() == Class::ALL.len()
        && own.by_class.values().sum::<u64>() == count(&|_| true)
        && own.update == count(&|one| one.actions == [Step::Update])
        && own.replace == count(&|one| one.actions.len() == 2)
    {
        effect.impact = Impact {
            create: own.create,
            delete: own.delete,
            by_kind: own.by_kind.clone(),
            ..other.impact.clone()
        };
    }
    for (change, other) in effect.changes.iter_mut().zip(&other.changes) {
        (change.class, change.certainty) = (other.class, other.certainty);
        change.flags.clone_from(&other.flags);
        change.sensitive.clone_from(&other.sensitive);
        if other.preview.state == PreviewState::Blocked {
            change.preview.clone_from(&other.preview);
        }
        // No server says which fields of a file are immutable, so that is knowledge too.
        let edits = |steps: &[Step]| matches!(steps, [Step::Update] | [Step::Delete, Step::Create]);
        if is_text
            && change.replace_paths != other.replace_paths
            && edits(&change.actions)
            && edits(&other.actions)
        {
            change.replace_paths.clone_from(&other.replace_paths);
            change.actions.clone_from(&other.actions);
            change.preview.clone_from(&other.preview);
        }
    }
    effect.facts.clone_from(&other.facts);

    effect.complete = other.complete;
}

/// What a plan records about its risk, if the reader assesses it differently.
#[derive(Clone, Debug)]
pub struct RecordedRisk {
    /// The highest recorded class.
    pub class: Class,
    /// What the plan understates. Unless this is empty, the plan is stale.
    pub understated: Vec<String>,
    /// The differences, for the review.
    pub notes: Vec<String>,
}

impl RecordedRisk {
    pub(super) fn new(recorded: &Effect, own: &Effect, other_flags: &BTreeSet<String>) -> Self {
        let understated = shorten(Risk::of(own).increase_over(&Risk::of(recorded)));
        let stale = |line| format!("Stale, plan it again. {line}.");
        let mut notes: Vec<String> = understated.iter().map(stale).collect();
        let mut higher = Vec::new();
        for (recorded, own) in recorded.changes.iter().zip(&own.changes) {
            let class = (recorded.class > own.class).then(|| format!("class {}", recorded.class));
            let flags = recorded.flags.difference(&own.flags).map(|flag| format!("flag {flag}"));
            higher.extend(class.into_iter().chain(flags).map(|what| {
                format!("{}: the plan also records {what}, which counts too.", display_id(&own.id))
            }));
        }
        let other =
            |flag| format!("The plan has the flag {flag}, which this version does not know.");
        higher.extend(other_flags.iter().map(other));
        notes.extend(shorten(higher));
        Self { class: recorded.worst_class(), understated, notes }
    }
}

/// Replaces all but the first few lines with their count.
pub fn shorten(mut found: Vec<String>) -> Vec<String> {
    let more = found.len().saturating_sub(MAX_DIFFERENCES);
    if more > 0 {
        found.truncate(MAX_DIFFERENCES);
        found.push(format!("and {more} more"));
    }
    found
}
