//! Computes the blast radius with a bounded walk from each disruptive or worse change to its
//! dependents. Uses only the plan document, and always reports when it hits a limit.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, Class, Edge, Effect, Facts, Impact, Step};
use countersign_manifest::document::operation::Propagation;
use countersign_manifest::document::root_module::MODULE_GROUP;
use countersign_manifest::document::stack::STACK_GROUP;
use countersign_manifest::object;
use serde_json::Value;

use super::stack_walk;
use crate::objects::assessment::{Assessment, ChangeView};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::is_stateful;

/// The maximum number of edges to follow from a change.
pub const MAX_DEPTH: usize = 8;

/// The maximum number of dependents to list.
pub const MAX_DEPENDENTS: usize = 1_000;

/// Whether a change deletes its object, including as part of a replacement.
fn deletes_object(change: &ChangeView<'_>) -> bool {
    change.actions.contains(&Step::Delete)
}

/// Whether a deletion cascades to the dependent of an edge, such as the contents of a namespace,
/// the instances of a CRD, or owned objects that are not orphaned.
pub fn deletion_cascades(change: &Change, edge: &Edge) -> bool {
    let orphaned = change.propagation == Some(Propagation::Orphan)
        && edge_types::type_of(&edge.by) == edge_types::OWNER;
    !orphaned && edge_types::deletes_dependent(&edge.by, true)
}

/// The result of a walk.
#[derive(Default)]
pub struct Walk {
    /// Every object that was reached, the changed ones included.
    pub(crate) reached: BTreeSet<ResourceId>,
    /// The edges that were followed.
    pub edges: BTreeSet<Edge>,
    /// Services that were reached because they select a reached workload.
    pub(crate) selecting: BTreeSet<ResourceId>,
    /// Whether a limit was hit.
    pub(crate) truncated: bool,
}

/// The graph queries that a walk needs.
pub(crate) struct GraphQueries<'l> {
    /// Returns the edges into an object. The flag is true if the object is deleted.
    pub(crate) edges_into: &'l dyn Fn(&ResourceId, bool) -> Vec<Edge>,
    /// Returns the grouped Services that select a workload. Each group is returned only once.
    pub(crate) selecting: &'l dyn Fn(&ResourceId) -> Vec<ResourceId>,
}

/// Walks from `starts` to their dependents. A value of `true` marks a deleted object.
pub(crate) fn walk(
    starts: &BTreeMap<ResourceId, bool>,
    changed: &BTreeSet<&ResourceId>,
    links: &GraphQueries<'_>,
) -> Walk {
    let mut steps = Walker::new(changed, starts);
    let mut front: BTreeSet<ResourceId> = starts.keys().cloned().collect();
    for depth in 0..=MAX_DEPTH {
        steps.at_max_depth = depth == MAX_DEPTH;
        for to in &front {
            let goes = steps.deleted.get(to).copied().unwrap_or(false);
            for edge in (links.edges_into)(to, goes) {
                let carried = edge_types::deletes_dependent(&edge.by, goes);
                if edge_types::is_followed(&edge.by, goes) && steps.visit(&edge.from, carried) {
                    steps.walk.edges.insert(edge);
                }
            }
            for service in (links.selecting)(to) {
                if steps.visit(&service, false) {
                    steps.walk.selecting.insert(service);
                }
            }
        }
        front = std::mem::take(&mut steps.next);
    }
    steps.walk.truncated |= steps.dependents > MAX_DEPENDENTS;
    steps.walk
}

/// The state of a walk in progress.
struct Walker<'c> {
    changed: &'c BTreeSet<&'c ResourceId>,
    walk: Walk,
    deleted: BTreeMap<ResourceId, bool>,
    next: BTreeSet<ResourceId>,
    dependents: usize,
    at_max_depth: bool,
}

impl<'c> Walker<'c> {
    fn new(changed: &'c BTreeSet<&'c ResourceId>, starts: &BTreeMap<ResourceId, bool>) -> Self {
        let (walk, gone, next) = (Walk::default(), starts.clone(), BTreeSet::new());
        Self { changed, walk, deleted: gone, next, dependents: 0, at_max_depth: false }
    }

    /// Visits a dependent. `carried` is true if a deletion cascades to it. Returns whether to keep
    /// the edge that led here.
    fn visit(&mut self, from: &ResourceId, carried: bool) -> bool {
        let known = self.deleted.get(from).copied();
        // Revisit an object that turns out to be deleted, since that affects more dependents.
        let worth = known.is_none_or(|known| carried && !known);
        if worth && self.at_max_depth {
            // Keep the edge, so that a walk over the stored plan hits the same limit.
            self.walk.truncated = true;
            return true;
        }
        if known.is_none() && !self.changed.contains(from) {
            if self.dependents > MAX_DEPENDENTS {
                self.walk.truncated = true;
                return false;
            }
            self.dependents += 1;
        }
        if worth {
            self.deleted.insert(from.clone(), carried);
            self.next.insert(from.clone());
        }
        self.walk.reached.insert(from.clone());
        true
    }
}

/// Indexes edges by the object that is depended on.
fn by_target(facts: &Facts) -> BTreeMap<&ResourceId, Vec<Edge>> {
    let mut index: BTreeMap<&ResourceId, Vec<Edge>> = BTreeMap::new();
    for edge in &facts.edges {
        index.entry(&edge.to).or_default().push(edge.clone());
    }
    index
}

/// Indexes selections by the selected workload.
fn by_workload(facts: &Facts) -> BTreeMap<&ResourceId, BTreeSet<usize>> {
    let mut index: BTreeMap<&ResourceId, BTreeSet<usize>> = BTreeMap::new();
    for (place, selection) in facts.selections.iter().enumerate() {
        for selected in &selection.selects {
            index.entry(&selected.workload).or_default().insert(place);
        }
    }
    index
}

fn walk_from(
    changed: &BTreeSet<&ResourceId>,
    starts: &BTreeMap<ResourceId, bool>,
    facts: &Facts,
) -> Walk {
    if starts.keys().any(|id| [STACK_GROUP, MODULE_GROUP].contains(&id.group.as_str())) {
        return stack_walk::walk(starts, changed, &facts.edges);
    }
    let (edges, selections) = (by_target(facts), by_workload(facts));
    let given = RefCell::new(BTreeSet::new());
    let selecting = |workload: &ResourceId| {
        let new = |place: &&usize| given.borrow_mut().insert(**place);
        let places = selections.get(workload).into_iter().flatten().filter(new);
        let found = places.filter_map(|place| facts.selections.get(*place));
        found.flat_map(|selection| selection.services.iter().cloned()).collect()
    };
    let into = |to: &ResourceId, _| edges.get(to).cloned().unwrap_or_default();
    walk(starts, changed, &GraphQueries { edges_into: &into, selecting: &selecting })
}

/// The edges that lead from a plan's changes to their dependents, computed from its effect alone.
pub fn followed_edges(effect: &Effect) -> BTreeSet<Edge> {
    let worse = effect.changes.iter().filter(|change| change.class >= Class::Disruptive);
    let goes = |change: &Change| change.actions.contains(&Step::Delete);
    let starts = worse.map(|change| (change.id.clone(), goes(change))).collect_map();
    let changed = effect.changes.iter().map(|change| &change.id).collect();
    walk_from(&changed, &starts, &effect.facts).edges
}

/// The object before and after a change.
fn both_sides<'a>(case: &ChangeView<'a>) -> [&'a Value; 2] {
    [case.before, case.after]
}

/// Computes the impact from the plan document alone. `judgements` must be in the order of `cases`.
pub fn impact(
    cases: &[ChangeView<'_>],
    judgements: &[Assessment],
    facts: &Facts,
    unresolved: &BTreeSet<String>,
) -> Impact {
    let starts = starting_points(cases, judgements, Class::Disruptive);
    let changed: BTreeSet<&ResourceId> = cases.iter().map(|case| &case.id).collect();
    let walk = walk_from(&changed, &starts, facts);
    let dependents = walk.reached.iter().filter(|id| !changed.contains(id)).cloned();
    let mut impact = Impact {
        by_class: Class::ALL.into_iter().map(|class| (class, 0)).collect_map(),
        dependents: dependents.take(MAX_DEPENDENTS).collect(),
        unresolved: unresolved.iter().cloned().collect(),
        truncated: walk.truncated,
        ..Impact::default()
    };
    for (case, judgement) in cases.iter().zip(judgements) {
        let counter = match case.actions {
            [Step::Create] => Some(&mut impact.create),
            [Step::Update] => Some(&mut impact.update),
            [Step::Delete] => Some(&mut impact.delete),
            [] => None,
            [_, ..] => Some(&mut impact.replace),
        };
        if let Some(counter) = counter {
            *counter += 1;
        }
        *impact.by_class.entry(judgement.class).or_default() += 1;
        impact.unexamined.extend(judgement.unexamined.then(|| case.id.clone()));
        if judgement.keeps_host_access() {
            impact.same_host_access.push(case.id.clone());
        }
        let kind = format!("{}/{}", case.id.group, case.id.kind);
        *impact.by_kind.entry(kind).or_default() += 1;
    }
    let mut namespaces = BTreeSet::new();
    for id in changed.iter().copied().chain(&walk.reached) {
        let own = (id.group.is_empty() && id.kind == "Namespace").then_some(&id.name);
        // A nested stack counts as part of its root stack.
        let home = match id.group == STACK_GROUP {
            true => id.namespace.split('.').next().unwrap_or_default(),
            false => &id.namespace,
        };
        let own = own.map(String::as_str).into_iter().chain([home]);
        namespaces.extend(own.filter(|namespace| !namespace.is_empty()));
    }
    impact.namespaces = namespaces.into_iter().map(str::to_owned).collect();
    // Stacks, modules and files have no namespace, but are not cluster-scoped objects.
    let elsewhere = [STACK_GROUP, MODULE_GROUP, edited_file::GROUP];
    let cluster = changed
        .iter()
        .filter(|id| id.namespace.is_empty() && !elsewhere.contains(&id.group.as_str()))
        // A manifest in a folder may get its namespace at build or apply time.
        .filter(|id| object::is_cluster_scoped(&id.group, &id.kind) != Some(false));
    impact.cluster_scoped = cluster.map(|id| (*id).clone()).collect();
    impact.stateful = stateful_objects(cases, &changed, &walk.reached, facts).into_iter().collect();
    impact
}

/// The changes of class `least` or worse, each with whether it deletes its object.
pub fn starting_points(
    cases: &[ChangeView<'_>],
    judgements: &[Assessment],
    least: Class,
) -> BTreeMap<ResourceId, bool> {
    let judged = cases.iter().zip(judgements);
    let worse = judged.filter(|(_, judgement)| judgement.class >= least);
    worse.map(|(case, _)| (case.id.clone(), deletes_object(case))).collect_map()
}

fn stateful_objects(
    cases: &[ChangeView<'_>],
    changed: &BTreeSet<&ResourceId>,
    reached: &BTreeSet<ResourceId>,
    facts: &Facts,
) -> BTreeSet<ResourceId> {
    // A Job ends anyway, and the claims that it mounts stay.
    let own = cases
        .iter()
        .filter(|case| (case.id.group.as_str(), case.id.kind.as_str()) != ("batch", "Job"))
        .filter(|case| both_sides(case).iter().any(|v| !v.is_null() && is_stateful(&case.id, v)));
    let declared: BTreeSet<&ResourceId> =
        facts.declared.iter().filter(|fact| fact.stateful).map(|fact| &fact.workload).collect();
    let reached = reached.iter().filter(|id| !changed.contains(id));
    let reached = reached.filter(|id| declared.contains(id) || is_stateful(id, &Value::Null));
    own.map(|case| &case.id).chain(reached).cloned().collect()
}
