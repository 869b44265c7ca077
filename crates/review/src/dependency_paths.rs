//! Shows how a plan affects unchanged objects, as dependency chains with similar objects grouped:
//! `Ingress shop/web -> Service shop/web -> 3 Deployments`. Depends only on the plan.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Change, Edge, Effect, Step};
use countersign_plan::built::is_varying;
use countersign_plan::diff;
use countersign_risk::objects::blast_radius;
use countersign_risk::objects::facts::edge_types::is_admitted_client;

use super::span::{Line, MAX_NAMES, Span};
use super::{Detail, labels};

/// The chains that contain a dependent not already in `told`, longest first.
pub(super) fn lines(effect: &Effect, told: &BTreeSet<&ResourceId>, detail: Detail) -> Vec<Line> {
    let most = detail.limit(MAX_NAMES);
    let mut further: BTreeSet<&ResourceId> =
        effect.impact.dependents.iter().filter(|id| !told.contains(id)).collect();
    if further.is_empty() {
        return Vec::new();
    }
    let edges = blast_radius::followed_edges(effect);
    // A client that a NetworkPolicy admits may never connect, so no chain leads through it.
    let steps =
        ShortestPaths::new(effect, edges.iter().filter(|edge| !is_admitted_client(&edge.by)));
    let with_clients = ShortestPaths::new(effect, edges.iter());
    further.retain(|id| steps.needs.contains_key(id) || !with_clients.needs.contains_key(id));
    let mut chains: Vec<Vec<BTreeSet<&ResourceId>>> =
        steps.leaves().into_values().map(|end| steps.chain(end)).collect();
    chains.retain(|chain| chain.iter().flatten().any(|id| further.contains(id)));
    chains.sort_by_key(|chain| std::cmp::Reverse(chain.len()));
    let mut lines: Vec<Line> = chains.iter().take(most).map(|chain| line(chain, effect)).collect();
    let shown: BTreeSet<_> = chains.iter().take(most).flatten().flatten().collect();
    let left = further.iter().filter(|id| !shown.contains(id)).count();
    if left > 0 {
        let more = labels::count(left as u64, "object");
        lines.push(vec![Span::text(format!("Also affects {more} more."))]);
    }
    lines
}

/// For each dependent, its dependencies that are one step closer to a change.
struct ShortestPaths<'a> {
    needs: BTreeMap<&'a ResourceId, BTreeSet<&'a ResourceId>>,
    needed: BTreeSet<&'a ResourceId>,
}

impl<'a> ShortestPaths<'a> {
    fn new(effect: &'a Effect, edges: impl Iterator<Item = &'a Edge>) -> Self {
        let mut into: BTreeMap<&ResourceId, Vec<&ResourceId>> = BTreeMap::new();
        for (from, to) in edges.map(|edge| (&edge.from, &edge.to)).chain(service_edges(effect)) {
            into.entry(to).or_default().push(from);
        }
        let mut known: BTreeSet<&ResourceId> =
            effect.changes.iter().map(|change| &change.id).collect();
        let mut front: Vec<&ResourceId> = known.iter().copied().collect();
        let (mut needs, mut needed) = (BTreeMap::new(), BTreeSet::new());
        while !front.is_empty() {
            let mut next: BTreeMap<&ResourceId, BTreeSet<&ResourceId>> = BTreeMap::new();
            for to in front {
                for from in into.get(to).into_iter().flatten() {
                    if !known.contains(from) {
                        next.entry(from).or_default().insert(to);
                        needed.insert(to);
                    }
                }
            }
            front = next.keys().copied().collect();
            known.extend(&front);
            needs.extend(next);
        }
        Self { needs, needed }
    }

    /// The outermost dependents, grouped by kind and dependencies.
    fn leaves(
        &self,
    ) -> BTreeMap<(&str, &str, &BTreeSet<&'a ResourceId>), BTreeSet<&'a ResourceId>> {
        let mut ends: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (id, needs) in self.needs.iter().filter(|(id, _)| !self.needed.contains(*id)) {
            let kind = (id.group.as_str(), id.kind.as_str(), needs);
            ends.entry(kind).or_default().insert(*id);
        }
        ends
    }

    /// Follows dependencies from a group of leaves to the changes.
    fn chain(&self, end: BTreeSet<&'a ResourceId>) -> Vec<BTreeSet<&'a ResourceId>> {
        let next = |last: &BTreeSet<&'a ResourceId>| {
            let needs = last.iter().filter_map(|id| self.needs.get(id));
            Some(needs.flatten().copied().collect::<BTreeSet<_>>()).filter(|next| !next.is_empty())
        };
        std::iter::successors(Some(end), next).collect()
    }
}

/// Whether nothing changes but values that are random or looked up.
fn only_varies(change: &Change) -> bool {
    let differences = diff::structural(&change.before, &change.after);
    !differences.is_empty()
        && differences.iter().all(|difference| difference.after.iter().any(is_varying))
}

fn line(chain: &[BTreeSet<&ResourceId>], effect: &Effect) -> Line {
    let is_cause = |change: &&Change| chain.last().is_some_and(|end| end.contains(&change.id));
    let is_certain = !effect.changes.iter().filter(is_cause).all(only_varies);
    let mut line = vec![Span::text(if is_certain { "Also affects " } else { "May also affect " })];
    for (place, step) in chain.iter().enumerate() {
        line.extend((place > 0).then(|| Span::text(" -> ")));
        line.extend(describe_step(step));
    }
    line.push(Span::text("."));
    line
}

/// Shows a single object by name, and several by count and kind.
fn describe_step(step: &BTreeSet<&ResourceId>) -> Line {
    let mut kinds: BTreeMap<(&str, &str), Vec<&ResourceId>> = BTreeMap::new();
    for id in step {
        kinds.entry((&id.kind, &id.group)).or_default().push(id);
    }
    let mut line = Line::new();
    let last = kinds.len().saturating_sub(1);
    for (place, ((kind, _), ids)) in kinds.iter().enumerate() {
        if place > 0 {
            line.push(Span::text(if place == last { " and " } else { ", " }));
        }
        match ids.as_slice() {
            [id] if id.name == "*" => {
                line.extend([Span::text("every "), Span::name(*kind)]);
            }
            [id] => line.push(Span::Object((*id).clone())),
            several => {
                line.push(Span::text(format!("{} ", several.len())));
                line.push(Span::name(labels::plural(kind)));
            }
        }
    }
    line
}

/// The objects that are deleted along with the object of `change`.
pub(super) fn cascading_deletes<'a>(
    effect: &'a Effect,
    change: &Change,
) -> BTreeSet<&'a ResourceId> {
    if !change.actions.contains(&Step::Delete) {
        return BTreeSet::new();
    }
    let edges = effect.facts.edges.iter().filter(|edge| edge.to == change.id);
    edges
        .filter(|edge| blast_radius::deletion_cascades(change, edge))
        .map(|edge| &edge.from)
        .collect()
}

/// The direct dependents of each object, within the blast radius.
pub(super) fn direct_dependents(effect: &Effect) -> BTreeMap<&ResourceId, BTreeSet<&ResourceId>> {
    let reached: BTreeSet<&ResourceId> = effect.impact.dependents.iter().collect();
    let mut direct: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for edge in &effect.facts.edges {
        if reached.contains(&edge.from) && !is_admitted_client(&edge.by) {
            direct.entry(&edge.to).or_default().insert(&edge.from);
        }
    }
    for (service, workload) in service_edges(effect) {
        direct.entry(workload).or_default().insert(service);
    }
    direct
}

/// For each NetworkPolicy, the workloads that it names as clients only before the change.
pub(super) fn dropped_clients(effect: &Effect) -> BTreeMap<&ResourceId, Vec<&ResourceId>> {
    let reached: BTreeSet<&ResourceId> = effect.impact.dependents.iter().collect();
    let mut dropped: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for edge in &effect.facts.edges {
        if is_admitted_client(&edge.by) && !edge.after && reached.contains(&edge.from) {
            dropped.entry(&edge.to).or_default().push(&edge.from);
        }
    }
    dropped
}

/// Pairs each affected Service with each workload that it selects.
pub(super) fn service_edges(effect: &Effect) -> impl Iterator<Item = (&ResourceId, &ResourceId)> {
    let reached: BTreeSet<&ResourceId> = effect.impact.dependents.iter().collect();
    effect.facts.selections.iter().flat_map(move |selection| {
        let workloads: BTreeSet<&ResourceId> =
            selection.selects.iter().map(|selected| &selected.workload).collect();
        let services: Vec<&ResourceId> =
            selection.services.iter().filter(|service| reached.contains(service)).collect();
        workloads.into_iter().flat_map(move |workload| {
            services.clone().into_iter().map(move |service| (service, workload))
        })
    })
}
