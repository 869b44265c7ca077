//! Matches Services to workloads. Services with the same selector and named ports form one group,
//! so neither the graph nor a plan needs an edge per pair when many Services select many workloads.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Edge, Selected, Selection};
use serde_json::Value;

use super::edge_types;
use super::graph::{Graph, Node, Side};
use super::references::key;
use crate::objects::label_selector::{map_matches, map_required_label};
use crate::objects::object_fields::{declared_pods, list, template, text};

/// With at least this many Services and this many workloads, a plan stores two lists, not pairs.
const GROUPING_THRESHOLD: usize = 32;

/// A Service's selector and named target ports on each side on which it exists.
type SelectorSpec<'a> = [Option<(&'a Value, Vec<&'a str>)>; 2];

/// Equivalent Services and the workloads that they select.
pub(super) struct ServiceGroup<'a> {
    /// Sorted.
    services: Vec<usize>,
    /// The sides that match, by workload and named port (empty for the workload itself).
    selects: BTreeMap<(usize, &'a str), [bool; 2]>,
}

/// All groups of a graph, indexed by Service and by workload.
#[derive(Default)]
pub(super) struct ServiceGroups<'a> {
    all: Vec<ServiceGroup<'a>>,
    by_service: BTreeMap<usize, usize>,
    by_workload: BTreeMap<usize, Vec<usize>>,
}

/// The selections that a plan's facts must include.
#[derive(Clone, Default)]
pub(super) struct RequiredSelections {
    /// Services for which all selected workloads are needed.
    services: BTreeSet<usize>,
    /// Workloads that a Service starts or stops selecting.
    moved: BTreeSet<usize>,
    /// For each group, the workloads and Services that the blast radius walk visited.
    walked: BTreeMap<usize, (BTreeSet<usize>, BTreeSet<usize>)>,
}

impl<'a> ServiceGroups<'a> {
    pub(super) fn new(graph: &Graph<'a>) -> Self {
        let mut alike: BTreeMap<String, (SelectorSpec<'a>, &'a str, Vec<usize>)> = BTreeMap::new();
        for (place, node) in graph.of_kind("", "Service").filter(|(_, node)| !node.owned) {
            let sides = Side::BOTH.map(|side| {
                let object = node.on(side)?;
                let selector = object.pointer("/spec/selector").unwrap_or(&Value::Null);
                let ports =
                    list(object, "/spec/ports").iter().map(|port| text(port, "/targetPort"));
                let ports: BTreeSet<&'a str> = ports.filter(|name| !name.is_empty()).collect();
                Some((selector, ports.into_iter().collect()))
            });
            // Maps are sorted by key, so equal selectors serialize identically.
            let text = serde_json::to_string(&(&node.id.namespace, &sides)).unwrap_or_default();
            let group = alike.entry(text);
            group.or_insert_with(|| (sides, node.id.namespace.as_str(), Vec::new())).2.push(place);
        }
        let mut groups = Self::default();
        for (sides, namespace, services) in alike.into_values() {
            let selects = match_workloads(graph, namespace, &sides);
            if selects.is_empty() {
                continue;
            }
            let own = groups.all.len();
            groups.by_service.extend(services.iter().map(|service| (*service, own)));
            let workloads: BTreeSet<usize> =
                selects.keys().map(|(workload, _)| *workload).collect();
            for workload in workloads {
                groups.by_workload.entry(workload).or_default().push(own);
            }
            groups.all.push(ServiceGroup { services, selects });
        }
        groups
    }
}

fn match_workloads<'a>(
    graph: &Graph<'a>,
    namespace: &str,
    sides: &SelectorSpec<'a>,
) -> BTreeMap<(usize, &'a str), [bool; 2]> {
    let mut found: BTreeMap<(usize, &'a str), [bool; 2]> = BTreeMap::new();
    for (index, (side, alike)) in Side::BOTH.into_iter().zip(sides).enumerate() {
        let Some((selector, ports)) = alike else { continue };
        for (place, other) in
            graph.candidate_workloads(namespace, map_required_label(selector), side)
        {
            let (Some(pods), Some(target)) = (other.pod_labels(side), other.on(side)) else {
                continue;
            };
            if !map_matches(selector, pods) || declared_pods(other.id, target) == 0 {
                continue;
            }
            let declared = ports.iter().filter(|port| declares_port(other.id, target, port));
            for part in declared.copied().chain([""]) {
                if let Some(on) = found.entry((place, part)).or_default().get_mut(index) {
                    *on = true;
                }
            }
        }
    }
    found
}

/// Whether the pods of a workload declare a port with this name.
fn declares_port(id: &ResourceId, object: &Value, port: &str) -> bool {
    template(&id.group, &id.kind, object).is_some_and(|template| {
        ["/spec/containers", "/spec/initContainers"]
            .into_iter()
            .flat_map(|at| list(template, at))
            .flat_map(|container| list(container, "/ports"))
            .any(|declared| text(declared, "/name") == port)
    })
}

/// The `by` of the edge to a workload, or to its named port `part`.
fn selection_label(part: &str) -> String {
    let row = if part.is_empty() { edge_types::SELECTS } else { edge_types::PORT };
    edge_types::edge_label(row, part)
}

impl<'a> Graph<'a> {
    /// Marks all workloads that a Service selects as needed.
    pub(super) fn require_selected(&self, service: &ResourceId, needed: &mut RequiredSelections) {
        if let Some(node) = self.node(service) {
            self.request_dependencies(node, &[edge_types::SELECTS, edge_types::PORT]);
        }
        needed.services.extend(self.find(key(service)));
    }

    /// The workloads that a Service selects on either side.
    pub(super) fn selected_by_service(
        &self,
        service: &ResourceId,
    ) -> impl Iterator<Item = &Node<'a>> {
        let group = self.find(key(service)).and_then(|place| self.groups.by_service.get(&place));
        let selects = group
            .and_then(|group| self.groups.all.get(*group))
            .into_iter()
            .flat_map(|group| group.selects.keys());
        selects.filter(|(_, port)| port.is_empty()).filter_map(|(place, _)| self.nodes.get(*place))
    }

    /// The Services that select a workload after the plan.
    pub(super) fn services_selecting(
        &self,
        workload: &ResourceId,
    ) -> impl Iterator<Item = &Node<'a>> {
        let place = self.find(key(workload));
        let groups =
            place.and_then(|place| self.groups.by_workload.get(&place)).into_iter().flatten();
        let selects = move |group: &&ServiceGroup<'a>| {
            place.and_then(|place| group.sides(place, "")).is_some_and(|[_, after]| after)
        };
        let groups = groups.filter_map(|group| self.groups.all.get(*group)).filter(selects);
        groups.flat_map(|group| &group.services).filter_map(|place| self.nodes.get(*place))
    }

    /// Marks a workload as needed if a Service starts or stops selecting it. `differs` is true if
    /// the workload itself changes in a way that affects selection.
    pub(super) fn require_if_selection_changes(
        &self,
        workload: &ResourceId,
        differs: bool,
        needed: &mut RequiredSelections,
    ) {
        // Otherwise only Services that the plan changes matter, and those are already known.
        if let Some(node) = self.node(workload).filter(|_| differs) {
            self.request_dependents(node, &[edge_types::SELECTS, edge_types::PORT]);
        }
        let Some(place) = self.find(key(workload)) else { return };
        let groups = self.groups.by_workload.get(&place).into_iter().flatten();
        let moves = |group: &ServiceGroup<'a>| {
            let own = group.selects.range((place, "")..).take_while(|((at, _), _)| *at == place);
            own.into_iter().any(|(_, [before, after])| before != after)
        };
        let moved =
            groups.filter_map(|group| self.groups.all.get(*group)).find(|group| moves(group));
        if let Some(group) = moved {
            needed.moved.insert(place);
            // The severity depends on which other workloads these Services still select.
            let service = group.services.first().and_then(|place| self.nodes.get(*place));
            if let Some(service) = service {
                self.request_dependencies(service, &[edge_types::SELECTS, edge_types::PORT]);
            }
        }
    }

    /// Marks a workload as visited and returns the Services that select it, each group only once.
    pub(super) fn selecting_services(
        &self,
        workload: &ResourceId,
        needed: &mut RequiredSelections,
    ) -> Vec<ResourceId> {
        let Some(place) = self.find(key(workload)) else { return Vec::new() };
        let mut found = Vec::new();
        for group in self.groups.by_workload.get(&place).into_iter().flatten() {
            let (workloads, _) = needed.walked.entry(*group).or_default();
            let first = workloads.is_empty();
            workloads.insert(place);
            if let Some(group) = self.groups.all.get(*group).filter(|_| first) {
                found.extend(group.services.iter().filter_map(|service| self.id(*service)));
            }
        }
        found
    }

    /// Records that the walk reached a Service returned by [`Graph::selecting_services`].
    pub(super) fn mark_reached(&self, service: &ResourceId, needed: &mut RequiredSelections) {
        let Some(place) = self.find(key(service)) else { return };
        if let Some((_, services)) =
            self.groups.by_service.get(&place).and_then(|group| needed.walked.get_mut(group))
        {
            services.insert(place);
        }
    }

    fn id(&self, place: usize) -> Option<ResourceId> {
        self.nodes.get(place).map(|node| node.id.clone())
    }

    /// Adds small groups to `edges` and returns large ones as selections, limited to `needed`.
    pub(super) fn selections(
        &self,
        needed: &RequiredSelections,
        edges: &mut BTreeSet<Edge>,
    ) -> Vec<Selection> {
        let mut selections = Vec::new();
        for (index, group) in self.groups.all.iter().enumerate() {
            let parts = group.required_subsets(needed, needed.walked.get(&index));
            let services: BTreeSet<usize> =
                parts.iter().flat_map(|part| part.services.iter().copied()).collect();
            let selects: BTreeSet<(usize, &str)> =
                parts.iter().flat_map(|part| part.selects.iter().copied()).collect();
            let workloads: BTreeSet<usize> =
                selects.iter().map(|(workload, _)| *workload).collect();
            if services.len().min(workloads.len()) < GROUPING_THRESHOLD {
                for GroupSubset { services, selects } in &parts {
                    for service in services {
                        edges.extend(
                            selects.iter().filter_map(|to| self.edge_of(group, *service, *to)),
                        );
                    }
                }
                continue;
            }
            let selects = selects.into_iter().filter_map(|(workload, part)| {
                let [before, after] = group.sides(workload, part)?;
                let workload = self.id(workload)?;
                Some(Selected { workload, by: selection_label(part), before, after })
            });
            let mut selects: Vec<Selected> = selects.collect();
            selects.sort();
            let services = services.into_iter().filter_map(|service| self.id(service)).collect();
            selections.push(Selection { services, selects });
        }
        selections.sort();
        selections
    }

    fn edge_of(
        &self,
        group: &ServiceGroup<'_>,
        service: usize,
        (workload, part): (usize, &str),
    ) -> Option<Edge> {
        let [before, after] = group.sides(workload, part)?;
        let (from, to) = (self.id(service)?, self.id(workload)?);
        Some(Edge { from, to, by: selection_label(part), optional: false, before, after })
    }
}

/// A subset of a group, in which each Service is linked to every entry of `selects`.
struct GroupSubset<'g> {
    services: Vec<usize>,
    selects: Vec<(usize, &'g str)>,
}

impl ServiceGroup<'_> {
    /// The sides on which a workload, or one of its named ports, is selected.
    fn sides(&self, workload: usize, part: &str) -> Option<[bool; 2]> {
        self.selects.get(&(workload, part)).copied()
    }

    fn required_subsets(
        &self,
        needed: &RequiredSelections,
        walked: Option<&(BTreeSet<usize>, BTreeSet<usize>)>,
    ) -> Vec<GroupSubset<'_>> {
        let chosen = |keep: &dyn Fn(usize, &str, [bool; 2]) -> bool| -> Vec<(usize, &str)> {
            let all = self.selects.iter();
            all.filter(|((at, part), on)| keep(*at, part, **on)).map(|(to, _)| *to).collect()
        };
        let mut parts = Vec::new();
        let whole = self.services.iter().copied().filter(|at| needed.services.contains(at));
        let whole: Vec<usize> = whole.collect();
        if !whole.is_empty() {
            parts.push(GroupSubset { services: whole, selects: chosen(&|_, _, _| true) });
        }
        let lost = |at, [before, after]: [bool; 2]| before != after && needed.moved.contains(&at);
        let moved = self.selects.iter().filter(|((at, _), on)| lost(*at, **on));
        let moved: BTreeSet<&str> = moved.map(|((_, part), _)| *part).collect();
        if !moved.is_empty() {
            let keep = |at, part: &str, [before, after]: [bool; 2]| {
                moved.contains(part) && (lost(at, [before, after]) || after)
            };
            parts.push(GroupSubset { services: self.services.clone(), selects: chosen(&keep) });
        }
        if let Some((workloads, services)) = walked.filter(|(_, services)| !services.is_empty()) {
            let selects = chosen(&|at, _, _| workloads.contains(&at));
            parts.push(GroupSubset { services: services.iter().copied().collect(), selects });
        }
        parts
    }
}
