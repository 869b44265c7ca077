//! Says equal things once: a change that several plans have, objects that change alike, and a field
//! that different changes share.

use std::collections::{BTreeSet, HashMap, HashSet};

use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_manifest::document::edited_file::{self, OTHER_FILES_TARGET};
use countersign_manifest::document::root_module::MODULE_GROUP;
use countersign_manifest::document::stack::STACK_GROUP;
use countersign_risk::objects::assessment::{ONLY_POD_DOWN, RESTARTS_PODS};

use super::group_by;
use super::noise::Omitted;
use super::object::{Description, Mark, ObjectChange, Part, Restart};
use super::places::{Places, PlanSet};
use super::plan_changes::PlanChanges;
use super::releases::Release;
use crate::Detail;
use crate::field_change::FieldView;
use crate::span::{Line, Span, comma_list, plural_of};
use crate::verb::Verb;

/// How many different changes must share a field for it to get a row of its own.
const MIN_SHARING: usize = 3;
/// The first line of a row names up to this many objects.
const MAX_IN_SUBJECT: usize = 2;

/// The effects that workloads often share, each with its wording for several.
const PLURAL_EFFECTS: [(&str, &str); 2] = [
    (RESTARTS_PODS, "their pods restart"),
    (ONLY_POD_DOWN, "each is down while its only pod restarts"),
];

/// The change of one object, in all the plans that have it.
#[derive(Debug)]
pub(crate) struct Entry<'e> {
    /// The change in the first of those plans.
    pub(crate) first: &'e ObjectChange,
    /// Without a namespace, if that differs between the plans.
    pub(crate) id: ResourceId,
    pub(crate) plans: PlanSet,
    /// Its namespaces, if they differ between the plans.
    namespaces: BTreeSet<&'e str>,
    /// The noise of all the plans together.
    pub(crate) omitted: Omitted,
    /// In how many of the plans the object has noise.
    pub(crate) noisy_copies: usize,
}

/// One or more objects, and what happens to each of them.
#[derive(Debug)]
pub(crate) struct Row {
    /// The objects, or how many there are.
    pub(crate) subject: Line,
    /// The objects, if the subject only counts them.
    pub(crate) members: Line,
    /// Empty if the change has only one place.
    pub(crate) places: Line,
    pub(crate) description: Description,
    /// The numbers of its changes in the first plan that has them.
    pub(crate) numbers: Vec<usize>,
    /// Whether it stands under the row of the release that deploys its objects.
    pub(crate) is_nested: bool,
    pub(super) release: Option<Release>,
    pub(super) plans: PlanSet,
}

/// The changes of all plans, the worst first. Among equals, those in production come first.
pub(crate) fn merge_places<'e>(plans: &'e [PlanChanges<'_>], places: &Places) -> Vec<Entry<'e>> {
    let mut keyed = Vec::new();
    for (position, plan) in plans.iter().enumerate() {
        // Environments often differ in their namespaces. Within one plan, a namespace tells objects apart.
        // So it does among the files that no target reads, which belong to no environment.
        let has_place = plan.page.plan.proposal.target.as_str() != OTHER_FILES_TARGET;
        let by_name = plan.objects.iter().map(|object| (without_namespace(&object.id), object));
        for (name, namesakes) in group_by(by_name) {
            for object in &namesakes {
                let is_alone = has_place && namesakes.len() == 1;
                let id = if is_alone { name.clone() } else { object.id.clone() };
                let new_name = object.renamed_to.as_ref().map(|id| &id.name);
                let new_namespace = object.renamed_to.as_ref().map(|id| &id.namespace);
                let moves_to = new_namespace.filter(|namespace| **namespace != object.id.namespace);
                keyed.push(((id, new_name, moves_to, &object.description), (position, *object)));
            }
        }
    }
    let mut entries = Vec::new();
    for (_, members) in group_by(keyed) {
        let Some(&(_, first)) = members.first() else { continue };
        let has_one_id = members.iter().all(|(_, object)| object.id == first.id);
        let mut namespaces = BTreeSet::new();
        let mut omitted = Omitted::new();
        for (_, object) in &members {
            if !has_one_id {
                namespaces.insert(object.id.namespace.as_str());
            }
            for (kind, count) in &object.omitted {
                *omitted.entry(*kind).or_default() += count;
            }
        }
        entries.push(Entry {
            namespaces,
            omitted,
            noisy_copies: members.iter().filter(|(_, object)| !object.omitted.is_empty()).count(),
            first,
            id: if has_one_id { first.id.clone() } else { without_namespace(&first.id) },
            plans: members.iter().map(|(plan, _)| *plan).collect(),
        });
    }
    entries.sort_by_cached_key(|entry| {
        // Of all losses, that of a Secret is most often one that Git can undo.
        let is_lost_secret =
            entry.first.change.resource.is_secret() && entry.first.change.after.is_null();
        (rank(&entry.first.description), !places.reach_production(&entry.plans), is_lost_secret)
    });
    entries
}

pub(super) fn without_namespace(id: &ResourceId) -> ResourceId {
    IdParts { namespace: String::new(), ..IdParts::clone(id) }.into()
}

/// Objects come before files. Among equally serious changes, a new image comes first.
fn rank(description: &Description) -> impl Ord + use<> {
    let has_image = description.fields().any(FieldView::is_image);
    let is_ordinary_file = description.is_file && !description.risk.is_dangerous();
    (is_ordinary_file, description.risk.rank(), !has_image)
}

/// The rows of the review, the worst first.
pub(crate) fn rows(entries: &[Entry<'_>], places: &Places, detail: Detail) -> Vec<Row> {
    let entries: Vec<&Entry<'_>> =
        entries.iter().filter(|entry| !entry.first.description.is_silent()).collect();
    let mut own: Vec<Description> =
        entries.iter().map(|entry| entry.first.description.clone()).collect();
    let mut shared_rows = Vec::new();
    let mut told_effects: Vec<HashSet<Line>> = vec![HashSet::new(); entries.len()];

    let shared = if detail == Detail::Full { Vec::new() } else { shared_fields(&entries) };
    for (holders, fields) in shared {
        let members: Vec<&Entry<'_>> =
            holders.iter().filter_map(|at| entries.get(*at).copied()).collect();
        let Some(description) = describe_shared(&members, &fields) else { continue };
        let keys: HashSet<_> = fields.iter().map(|field| field_key(field)).collect();
        for holder in holders {
            if let (Some(rest), Some(told)) = (own.get_mut(holder), told_effects.get_mut(holder)) {
                rest.parts.retain(
                    |part| !matches!(part, Part::Field(field) if keys.contains(&field_key(field))),
                );
                if rest.parts.is_empty() {
                    rest.risk.flags.retain(|flag| !description.risk.flags.contains(flag));
                }
                told.extend(description.effects.iter().cloned());
            }
        }
        shared_rows.push(row(&members, description, places));
    }

    let mut remaining = Vec::new();
    for ((entry, mut rest), told) in entries.iter().zip(own).zip(told_effects) {
        rest.effects.retain(|effect| !told.contains(effect));
        if rest.is_silent() {
            continue;
        }
        if entry.first.description.parts.is_empty()
            && !entry.omitted.is_empty()
            && rest.verb == Verb::Update
        {
            rest.parts.push(Part::Note(vec![Span::text(super::noise::only_cause(&entry.omitted))]));
        }
        // A rename has a name of its own to tell.
        let alone = entry.first.renamed_to.as_ref().map(|_| &entry.id);
        remaining.push(((rest, &entry.plans, alone), *entry));
    }
    let by_effects = group_by(remaining.iter().map(|((rest, ..), entry)| (&rest.effects, *entry)));
    let by_effects = HashMap::<_, _>::from_iter(by_effects);
    let mut own_rows = Vec::new();
    for ((rest, ..), members) in group_by(remaining.iter().map(|(key, entry)| (key, *entry))) {
        let own = row(&members, rest.clone(), places);
        let Some(shared) = shared_rows.iter_mut().find(|shared| only_adds_effects(&own, shared))
        else {
            own_rows.push(own);
            continue;
        };
        // Objects with rows of their own may have these effects too.
        let mut affected = by_effects.get(&rest.effects).cloned().unwrap_or_default();
        affected.retain(|entry| is_in_row(&entry.first.numbers, &entry.plans, shared));
        let effects = effects_with_names(row(&affected, rest.clone(), places));
        if !shared.description.effects.contains(&effects) {
            shared.description.effects.push(effects);
        }
    }
    let mut rows = shared_rows;
    rows.append(&mut own_rows);
    rows.sort_by_cached_key(|row| rank(&row.description));
    rows
}

/// Whether a row only says what the fields of a `shared` row do to some of its objects.
fn only_adds_effects(row: &Row, shared: &Row) -> bool {
    row.description.parts.is_empty()
        && row.description.risk.tags().is_empty()
        && is_in_row(&row.numbers, &row.plans, shared)
}

fn is_in_row(numbers: &[usize], plans: &PlanSet, row: &Row) -> bool {
    *plans == row.plans && numbers.iter().all(|number| row.numbers.contains(number))
}

/// `its only pod is down while it restarts (StatefulSet shop/db)`. Several objects are only counted,
/// unless they go down.
fn effects_with_names(row: Row) -> Line {
    let names = if row.members.is_empty() {
        row.subject
    } else if row.description.restart == Restart::OnlyPod {
        row.members
    } else {
        vec![Span::text(format!("{} of them", row.numbers.len()))]
    };
    let effects = row.description.effects.join(&Span::text(", "));
    [effects, vec![Span::text(" (")], names, vec![Span::text(")")]].concat()
}

/// What makes two fields the same. An image is the same in any container.
fn field_key(field: &FieldView) -> (&str, [&Option<String>; 3]) {
    let is_container_image = field.is_image() && field.path.as_str().ends_with("/image");
    (
        if is_container_image { "image" } else { &field.label },
        [&field.option, &field.before, &field.after],
    )
}

/// The fields that several updates have in the same plans, by the positions of those updates. A
/// dangerous change keeps its fields.
fn shared_fields<'e>(entries: &[&Entry<'e>]) -> Vec<(BTreeSet<usize>, Vec<&'e FieldView>)> {
    let mut keyed = Vec::new();
    for (position, entry) in entries.iter().enumerate() {
        let description = &entry.first.description;
        if description.verb == Verb::Update && !description.risk.is_dangerous() {
            keyed.extend(
                description
                    .fields()
                    .map(|field| ((field_key(field), &entry.plans), (position, field))),
            );
        }
    }
    let by_holders = group_by(keyed).into_iter().filter_map(|(_, uses)| {
        let holders: BTreeSet<usize> = uses.iter().map(|(position, _)| *position).collect();
        let (_, field) = uses.first()?;
        (holders.len() >= MIN_SHARING).then_some((holders, *field))
    });
    group_by(by_holders)
}

/// The fields, with the effects and flags that all of `members` have.
fn describe_shared(members: &[&Entry<'_>], fields: &[&FieldView]) -> Option<Description> {
    let descriptions = || members.iter().map(|entry| &entry.first.description);
    let mildest = descriptions().min_by_key(|description| description.risk.class)?;
    let mut risk = mildest.risk.clone();
    risk.flags
        .retain(|flag| descriptions().all(|description| description.risk.flags.contains(flag)));
    // The row then stands above those that only add the effects of some members.
    risk.class = descriptions().map(|description| description.risk.class).max()?;
    let mut effects = mildest.effects.clone();
    effects.retain(|effect| descriptions().all(|description| description.effects.contains(effect)));
    let parts = fields.iter().map(|field| {
        Part::Field(FieldView { label: field_key(field).0.to_owned(), ..(*field).clone() })
    });
    Some(Description {
        mark: Mark::Update,
        verb: Verb::Update,
        risk,
        restart: Restart::None,
        is_file: false,
        effects,
        parts: parts.collect(),
    })
}

fn row(members: &[&Entry<'_>], description: Description, places: &Places) -> Row {
    let plans: PlanSet = members.iter().flat_map(|entry| &entry.plans).copied().collect();
    let mut row = Row {
        subject: Line::new(),
        members: Line::new(),
        places: places.list(&plans),
        description,
        numbers: members.iter().flat_map(|entry| &entry.first.numbers).copied().collect(),
        is_nested: false,
        release: Release::of(members),
        plans,
    };
    // The namespace of an object that exists is known; that of a new one is part of the change.
    let namespaces: BTreeSet<&str> =
        members.iter().flat_map(|entry| &entry.namespaces).copied().collect();
    if row.description.mark == Mark::Create && !namespaces.is_empty() {
        let names = comma_list(&Vec::from_iter(namespaces), Detail::Full, |name| Span::name(*name));
        let is_of_stacks = members.iter().all(|entry| entry.id.group == STACK_GROUP);
        let lead = if is_of_stacks { "In stacks " } else { "In namespaces " };
        row.description.parts.insert(0, Part::Note([vec![Span::text(lead)], names].concat()));
    }
    if members.len() > 1 {
        row.description.effects.iter_mut().flatten().for_each(put_in_plural);
    }
    if members.len() <= MAX_IN_SUBJECT {
        let names: Vec<Line> = members.iter().map(|entry| name(entry)).collect();
        row.subject = names.join(&Span::text(", "));
        return row;
    }
    let ids = || members.iter().map(|entry| &entry.id);
    row.subject = vec![Span::text(format!("{} ", members.len())), plural_of(ids())];
    row.members = list_by_kind(ids());
    row
}

fn put_in_plural(effect: &mut Span) {
    let known = PLURAL_EFFECTS.iter().find(|(singular, _)| *effect == Span::explanation(singular));
    if let Some((_, plural)) = known {
        *effect = Span::text(*plural);
    }
}

/// `Service shop/web`, or `Service shop/web -> store`
fn name(entry: &Entry<'_>) -> Line {
    let mut line = vec![Span::Object(entry.id.clone())];
    if let Some(new) = &entry.first.renamed_to {
        let stays = new.namespace == entry.first.id.namespace;
        let name = if stays { new.name.clone() } else { format!("{}/{}", new.namespace, new.name) };
        line.extend([Span::text(" -> "), Span::name(name)]);
    }
    line
}

/// `Deployment shop/api, web; Job shop/migrate`: a kind and a namespace are named once.
fn list_by_kind<'i>(ids: impl Iterator<Item = &'i ResourceId>) -> Line {
    let mut groups = Vec::new();
    for (_, ids) in group_by(ids.map(|id| ((&id.group, &id.kind, &id.namespace), id))) {
        let mut names = Vec::new();
        for id in ids {
            // The address of a resource and the path of a file are more than a name.
            let is_manifest = ![MODULE_GROUP, edited_file::GROUP].contains(&id.group.as_str());
            let is_short = is_manifest && !names.is_empty();
            names.push(vec![if is_short {
                Span::name(&id.name)
            } else {
                Span::Object(id.clone())
            }]);
        }
        groups.push(names.join(&Span::text(", ")));
    }
    groups.join(&Span::text("; "))
}
