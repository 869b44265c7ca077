//! Pairs a deletion and a creation that are nearly equal into a rename, and the two generations of a
//! generated ConfigMap or Secret into an update.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{IdParts, Pointer, ResourceId};
use countersign_manifest::document::effect::{Change, Class, Step};
use countersign_manifest::document::json::walk_with_pointers;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::image::Image;
use countersign_plan::built::secrets::kept_keys;
use countersign_risk::objects::class::{generated_stem, is_in_newer_group};
use countersign_risk::objects::object_fields::is_workload;
use serde_json::Value;

use super::describer::Describer;
use super::object::{Mark, ObjectChange, Part};
use super::replaced_words;
use crate::Detail;
use crate::built::is_application;
use crate::field_change::FieldView;
use crate::span::{Span, comma_list};
use crate::verb::Verb;

/// The share of their values that two objects must have in common, in percent.
const MIN_SIMILARITY: usize = 70;
/// With more pairs to compare than this, only the generations of one object are.
const MAX_COMPARISONS: usize = 10_000;

/// The ends of the paths of the fields that say what an object is for.
const SUBJECT_FIELDS: [&str; 4] =
    ["/containers/0/image", "/chart", "/targetRef/name", "/scaleTargetRef/name"];

/// The labels that repeat the name of an application, as a path spells them.
const NAME_LABELS: [&str; 5] = [
    "app",
    "app.kubernetes.io~1instance",
    "app.kubernetes.io~1name",
    "kubernetes.io~1metadata.name",
    "release",
];

/// The part of a name that a rename changes: `shop` and `store` for `shop-db` and `store-db`.
pub(super) fn changed_part<'n>(old: &'n str, new: &'n str) -> (&'n str, &'n str) {
    let (mut old_part, mut new_part) = (old, new);
    while let (Some((old_rest, old_word)), Some((new_rest, new_word))) =
        (old_part.rsplit_once('-'), new_part.rsplit_once('-'))
        && old_word == new_word
    {
        (old_part, new_part) = (old_rest, new_rest);
    }
    (old_part, new_part)
}

/// Replaces each such pair with one change, in the place of the deletion.
pub(super) fn pair(
    objects: Vec<ObjectChange>,
    plan: &PlanDocument,
    describer: &Describer<'_>,
) -> Vec<ObjectChange> {
    let with_mark = |mark| {
        let candidates = objects.iter().enumerate().filter(move |(_, object)| {
            object.description.mark == mark && object.story.is_none() && !object.description.is_file
        });
        candidates
            .filter_map(|(position, object)| Some((position, object, values_of(&object.change)?)))
    };
    let deleted: Vec<_> = with_mark(Mark::Delete).collect();
    let created: Vec<_> = with_mark(Mark::Create).take_while(|_| !deleted.is_empty()).collect();
    let compares_all = deleted.len() * created.len() <= MAX_COMPARISONS;
    let generations: BTreeMap<_, _> =
        created.iter().filter_map(|new| Some((family(&new.1.id)?, new))).collect_map();

    let replaced = LazyCell::new(|| replaced_words::in_sources(plan));
    let has_choice = deleted.len() > 1 || created.len() > 1;

    let mut candidates = Vec::new();
    for (old_position, old, old_values) in &deleted {
        let next = family(&old.id).and_then(|family| generations.get(&family).copied());
        let partners =
            if compares_all { created.as_slice() } else { next.map_or(&[][..], slice::from_ref) };
        for (new_position, new, new_values) in partners {
            let has_moved = is_in_newer_group(&old.change.id, &new.change.id);
            let is_same_type = old.id.kind == new.id.kind
                && (old.change.id.group == new.change.id.group || has_moved);
            if !is_same_type
                && (new.is_refused || !changes_kind_of_workload(&old.change.id, &new.change.id))
            {
                continue;
            }
            let renaming = Renaming { old: &old.id, new: &new.id };
            let similarity =
                if has_moved { 100 } else { renaming.similarity(old_values, new_values) };
            let is_unrelated = similarity < 100
                && (renaming.has_unrelated_names()
                    || renaming.has_other_subject(old_values, new_values));
            if similarity >= MIN_SIMILARITY && !is_unrelated {
                let rank = Rank {
                    similarity,
                    keeps_namespace: old.id.namespace == new.id.namespace,
                    common_words: renaming.common_words(),
                    is_edited_in_place: has_choice
                        && replaced.contains(&(old.id.name.clone(), new.id.name.clone())),
                };
                candidates.push((Reverse(rank), *old_position, *new_position));
            }
        }
    }

    let mut slots: Vec<Option<ObjectChange>> = objects.into_iter().map(Some).collect();
    for (old_position, new_position) in clear_matches(candidates) {
        if let Ok([Some(old), new_slot]) = slots.get_disjoint_mut([old_position, new_position])
            && let Some(new) = new_slot.take()
        {
            merge(old, new, describer);
        }
    }
    slots.into_iter().flatten().collect()
}

/// As where a Deployment becomes a StatefulSet.
fn changes_kind_of_workload(old: &ResourceId, new: &ResourceId) -> bool {
    is_workload(old)
        && is_workload(new)
        && (&old.namespace, &old.name) == (&new.namespace, &new.name)
}

/// How well two objects fit. An earlier field counts more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    similarity: usize,
    keeps_namespace: bool,
    common_words: usize,
    /// Whether the author has replaced the one name by the other.
    is_edited_in_place: bool,
}

/// Takes the best pairs first. A candidate has the positions of the deletion and of the creation.
///
/// If several partners fit an object equally well, nothing says which is its successor. Then it gets none, and
/// takes no worse one instead.
fn clear_matches(mut candidates: Vec<(Reverse<Rank>, usize, usize)>) -> Vec<(usize, usize)> {
    candidates.sort_unstable();
    let mut decided = BTreeSet::new();
    let mut matches = Vec::new();
    for equals in candidates.chunk_by(|one, next| one.0 == next.0) {
        let mut pairs = Vec::from_iter(equals.iter().map(|&(_, old, new)| (old, new)));
        pairs.retain(|(old, new)| !decided.contains(old) && !decided.contains(new));
        let mut partners = BTreeMap::<usize, usize>::new();
        for position in pairs.iter().flat_map(|&(old, new)| [old, new]) {
            *partners.entry(position).or_default() += 1;
        }
        let has_one = |position: &usize| partners.get(position) == Some(&1);
        matches.extend(pairs.into_iter().filter(|(old, new)| has_one(old) && has_one(new)));
        decided.extend(partners.into_keys());
    }
    matches
}

/// What the generations of a generated ConfigMap or Secret have in common.
fn family(id: &ResourceId) -> Option<[&str; 3]> {
    Some([&id.kind, &id.namespace, generated_stem(id)?])
}

/// The values of the one side of a manifest, by path, without those that identify it.
fn values_of(change: &Change) -> Option<BTreeMap<Pointer, &Value>> {
    let object = if change.after.is_null() { &change.before } else { &change.after };
    object.pointer("/metadata/name")?;
    let is_identity =
        |path: &str| matches!(path, "/apiVersion" | "/kind") || path.starts_with("/metadata/");
    let scalars =
        walk_with_pointers(object).filter(|(_, value)| !value.is_object() && !value.is_array());
    Some(scalars.filter(|(path, _)| !is_identity(path.as_str())).collect_map())
}

/// The image without its registry and tag, the chart or the workload that a field names.
fn subject_in<'v>(path: &Pointer, value: &'v Value) -> Option<&'v str> {
    let is_subject = SUBJECT_FIELDS.iter().any(|end| path.as_str().ends_with(end));
    value.as_str().filter(|_| is_subject).map(|text| Image::parse(text).program())
}

struct Renaming<'r> {
    old: &'r ResourceId,
    new: &'r ResourceId,
}

impl Renaming<'_> {
    /// In percent.
    fn similarity(
        &self,
        old: &BTreeMap<Pointer, &Value>,
        new: &BTreeMap<Pointer, &Value>,
    ) -> usize {
        if self.generated_stem().is_some() {
            return 100;
        }
        let is_alike = |(path, old_value): &(&Pointer, &&Value)| match (old_value, new.get(*path)) {
            (Value::String(old_text), Some(Value::String(new_text))) => {
                old_text == new_text || self.explains(old_text, new_text)
            }
            (_, new_value) => Some(*old_value) == new_value,
        };
        let alike = old.iter().filter(is_alike).count();
        // Objects without a body, such as namespaces, have only their names to go by.
        let by_name = if self.common_words() > 0 { 100 } else { 0 };
        (100 * alike).checked_div(old.len().max(new.len())).unwrap_or(by_name)
    }

    /// Any two applications of a repository have most of their settings in common, and so do the
    /// objects that each namespace gets.
    fn has_unrelated_names(&self) -> bool {
        let Self { old, new } = self;
        let is_elsewhere = old.namespace != new.namespace
            && old.name != new.name
            && old.name.replacen(&old.namespace, &new.namespace, 1) != new.name;
        is_elsewhere || (is_application(old) && self.common_words() == 0)
    }

    /// Whether they differ in what they run or act on, by more than their names.
    fn has_other_subject(
        &self,
        old: &BTreeMap<Pointer, &Value>,
        new: &BTreeMap<Pointer, &Value>,
    ) -> bool {
        let mut subjects = old.iter().filter_map(|(path, value)| {
            Some((subject_in(path, value)?, subject_in(path, new.get(path)?)?))
        });
        self.old.name != self.new.name
            && subjects.any(|(old, new)| old != new && !self.explains(old, new))
    }

    /// The common stem, if the names differ only in the hash that a generator appends.
    fn generated_stem(&self) -> Option<&str> {
        let stem = generated_stem(self.old)?;
        (self.old.namespace == self.new.namespace && generated_stem(self.new) == Some(stem))
            .then_some(stem)
    }

    fn common_words(&self) -> usize {
        self.old
            .name
            .split('-')
            .filter(|word| self.new.name.split('-').any(|other| other == *word))
            .count()
    }

    /// Whether the new name or namespace is all that tells two texts apart.
    fn explains(&self, old_text: &str, new_text: &str) -> bool {
        let names = changed_part(&self.old.name, &self.new.name);
        let namespaces = (self.old.namespace.as_str(), self.new.namespace.as_str());
        [names, namespaces]
            .iter()
            .any(|(old, new)| !old.is_empty() && old_text.replacen(old, new, 1) == new_text)
    }

    /// Whether a field is the new name, or a label that repeats it. Whom an object selects, what it
    /// runs as, and which claim or secret it uses, always matters.
    fn is_only_name(&self, field: &FieldView) -> bool {
        let path = field.path.as_str();
        let is_name = ["/metadata/name", "/metadata/namespace"].contains(&path);
        let is_label = path.rsplit_once('/').is_some_and(|(map, key)| {
            (map.ends_with("/metadata/labels") || map == "/spec/selector/matchLabels")
                && NAME_LABELS.contains(&key)
        });
        let texts = field.before.as_deref().zip(field.after.as_deref());
        (is_label || is_name) && texts.is_some_and(|(old, new)| self.explains(old, new))
    }
}

/// Makes the deletion `old` the rename to `new`.
fn merge(old: &mut ObjectChange, new: ObjectChange, describer: &Describer<'_>) {
    old.change.after = Arc::clone(&new.change.after);
    let comparison = Change { actions: vec![Step::Update], ..old.change.clone() };
    let (mut parts, omitted) = describer.changed_fields(&comparison);
    let renaming = Renaming { old: &old.id, new: &new.id };
    if !describer.is_full() {
        parts.retain(|part| !matches!(part, Part::Field(field) if renaming.is_only_name(field)));
    }
    // The risk rules have found that the old generation is not needed any more.
    let is_update = old.description.risk.class <= Class::Mutating && !describer.is_full();
    let stem = renaming.generated_stem().filter(|_| is_update).map(str::to_owned);
    // The values of a Secret are hidden, so they may differ too.
    if old.change.resource.is_secret() {
        let keys = kept_keys(&old.change.before, &old.change.after);
        let start = if keys.is_empty() {
            "Hidden values may change."
        } else {
            "Hidden values may change: "
        };
        let names = comma_list(&keys, Detail::Folded, |key| Span::name(key));
        parts.push(Part::Note([vec![Span::text(start)], names].concat()));
    }
    let has_namespace = |side: &Value| side.pointer("/metadata/namespace").is_some();
    if old.id.namespace != new.id.namespace
        && has_namespace(&old.change.before) != has_namespace(&old.change.after)
    {
        let note =
            "One side names no namespace. If it is applied in that of the other, nothing moves.";
        parts.push(Part::Note(vec![Span::text(note)]));
    }
    if parts.is_empty() && omitted.is_empty() {
        let is_move = old.id.name == new.id.name && old.id.namespace != new.id.namespace;
        let note =
            if is_move { "It is the same in another namespace." } else { "Only names differ." };
        parts.push(Part::Note(vec![Span::text(note)]));
    }

    let description = &mut old.description;
    let notes = description.parts.drain(..).chain(new.description.parts);
    // Fields and folded texts were compared with nothing, and the comparison above replaces them.
    parts.extend(notes.filter(|part| !matches!(part, Part::Field(_) | Part::Counted(_))));
    parts.dedup_by(|next, part| matches!(part, Part::Note(_)) && next == part);
    description.parts = parts;
    if let Some(stem) = stem {
        description.mark = Mark::Update;
        description.verb = Verb::Update;
        description.effects.clear();
        old.id = IdParts { name: format!("{stem}-*"), ..IdParts::clone(&old.id) }.into();
    } else if is_in_newer_group(&old.change.id, &new.change.id) || old.id.kind != new.id.kind {
        description.mark = Mark::Replace;
        description.verb = Verb::Replace;
    } else {
        description.mark = Mark::Replace;
        description.verb = Verb::Rename;
        old.renamed_to = Some(new.id);
    }
    description.risk.flags.extend(&new.description.risk.flags);
    description.risk.is_blocked |= new.description.risk.is_blocked;
    let sides = [&description.risk, &new.description.risk];
    description.risk.is_precaution = sides.iter().any(|risk| risk.is_precaution)
        && sides.iter().all(|risk| risk.alarming_class().is_none());
    if new.description.risk.class > description.risk.class {
        description.risk.class = new.description.risk.class;
        description.risk.word = new.description.risk.word;
    }
    for effect in new.description.effects {
        if !description.effects.contains(&effect) {
            description.effects.push(effect);
        }
    }
    old.is_unexamined |= new.is_unexamined;
    old.omitted = omitted;
    old.numbers.extend(new.numbers);
}
