//! The dependency graph before and after a plan. References by name are linked up front; matches by
//! selector or namespace are looked up on demand.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::declared_links::LinkIndex;
use super::questions::Question;
use super::references::{self, ObjectKey, key};
use super::required_lists::Lists;
use super::selections::ServiceGroups;
use super::{Coverage, edge_types, implicit_dependents, selected_by};
use crate::objects::assessment::ChangeView;
use crate::objects::label_selector::{matches, required_label};
use crate::objects::object_fields::{Workload, controller, id, labels, list, template, text};
use crate::objects::observed::RelatedObjects;
use crate::rules::RuleSet;

/// The state before or after the plan is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    Before,
    After,
}

impl Side {
    pub(crate) const BOTH: [Self; 2] = [Self::Before, Self::After];

    pub(crate) fn other(self) -> Self {
        match self {
            Self::Before => Self::After,
            Self::After => Self::Before,
        }
    }

    /// Whether an edge exists on this side.
    pub(crate) fn has(self, edge: &Edge) -> bool {
        match self {
            Self::Before => edge.before,
            Self::After => edge.after,
        }
    }
}

/// One object on both sides.
pub(super) struct Node<'a> {
    pub(super) id: &'a ResourceId,
    pub(super) before: Option<&'a Value>,
    pub(super) after: Option<&'a Value>,
    pub(super) changed: bool,
    /// Set if the object runs pods and has no controller.
    pub(super) workload: Option<Workload>,
    /// Unchanged and managed by a controller, so never listed as a dependent itself.
    pub(super) owned: bool,
}

impl<'a> Node<'a> {
    pub(super) fn on(&self, side: Side) -> Option<&'a Value> {
        match side {
            Side::Before => self.before,
            Side::After => self.after,
        }
    }

    /// The labels of its pods on one side, if it runs any there.
    pub(super) fn pod_labels(
        &self,
        side: Side,
    ) -> Option<Option<&'a serde_json::Map<String, Value>>> {
        self.workload?;
        let object = self.on(side)?;
        Some(template(&self.id.group, &self.id.kind, object).and_then(labels))
    }
}

/// An object before and after, and whether the plan changes it.
type Sides<'a> = (Option<&'a Value>, Option<&'a Value>, bool);

/// A stored edge between two node indexes.
#[derive(Clone, Copy)]
pub(super) struct IndexedEdge<'a> {
    pub(super) to: usize,
    pub(super) from: usize,
    pub(super) edge_type: &'static str,
    pub(super) part: &'a str,
    /// For each side: whether the edge exists, and whether the dependency is optional.
    pub(super) sides: [(bool, bool); 2],
}

/// The changed and related objects with their dependencies on both sides.
pub(super) struct Graph<'a> {
    pub(super) nodes: Vec<Node<'a>>,
    pub(super) by_key: BTreeMap<ObjectKey<'a>, usize>,
    by_namespace: BTreeMap<&'a str, Vec<usize>>,
    /// By group.
    kinds: BTreeMap<&'a str, BTreeSet<&'a str>>,
    pod_labels: [ByLabel<'a>; 2],
    by_uid: BTreeMap<&'a str, usize>,
    install_targets: OnceCell<BTreeSet<String>>,
    policies: selected_by::NetworkPolicyIndex<'a>,
    /// The workloads that Services select. These are not in `edges`.
    pub(super) groups: ServiceGroups<'a>,
    /// Sorted by the node that is depended on.
    edges: Vec<IndexedEdge<'a>>,
    /// Indexes into `edges`, sorted by dependent.
    outgoing: Vec<usize>,
    pub(super) coverage: Coverage,
    pub(super) related: &'a RelatedObjects,
    pub(super) rules: &'a RuleSet,
    /// Built when a deletion or an outage needs it.
    pub(super) link_index: OnceCell<LinkIndex>,
    /// The lists that lookups have needed, if tracking is enabled.
    pub(super) requested: Option<RefCell<Lists>>,
    /// Takes the lookups that need only a part of a list, if a renderer asks.
    pub(super) questions: Option<RefCell<BTreeSet<Question>>>,
}

impl<'a> Graph<'a> {
    /// Builds a graph that tracks which lists its lookups need, for a partially read target.
    pub(super) fn with_tracking(
        cases: &'a [ChangeView<'a>],
        surroundings: &'a RelatedObjects,
        target: Coverage,
    ) -> Self {
        let graph = Self::new(cases, surroundings, target);
        Self { requested: Some(RefCell::default()), ..graph }
    }

    /// Returns the lists requested since the last call.
    pub(super) fn take_requested(&self) -> Lists {
        self.requested.as_ref().map(RefCell::take).unwrap_or_default()
    }

    pub(super) fn new(
        cases: &'a [ChangeView<'a>],
        surroundings: &'a RelatedObjects,
        target: Coverage,
    ) -> Self {
        let mut found: BTreeMap<&'a ResourceId, Sides<'a>> = surroundings
            .objects
            .iter()
            .map(|(id, v)| (id, (Some(v), Some(v), false)))
            .collect_map();
        let there = |value: &'a Value| (!value.is_null()).then_some(value);
        for case in cases {
            found.insert(&case.id, (there(case.before), there(case.after), true));
        }
        let nodes: Vec<Node<'a>> = found
            .into_iter()
            .map(|(id, (before, after, changed))| {
                let owned = before.or(after).and_then(controller).is_some();
                let workload = Workload::from_kind(&id.group, &id.kind).filter(|_| !owned);
                Node { id, before, after, changed, workload, owned: owned && !changed }
            })
            .collect();
        let mut graph = Self {
            nodes,
            by_key: BTreeMap::new(),
            by_namespace: BTreeMap::new(),
            kinds: BTreeMap::new(),
            pod_labels: [BTreeMap::new(), BTreeMap::new()],
            by_uid: BTreeMap::new(),
            install_targets: OnceCell::new(),
            policies: selected_by::NetworkPolicyIndex::default(),
            groups: ServiceGroups::default(),
            edges: Vec::new(),
            outgoing: Vec::new(),
            coverage: target,
            related: surroundings,
            rules: cases.first().map_or(RuleSet::builtin(), |case| case.rules),
            link_index: OnceCell::new(),
            requested: None,
            questions: None,
        };
        graph.build_indexes();
        for case in cases.iter().filter(|case| !case.uid.is_empty()) {
            if let Some(place) = graph.find(key(&case.id)) {
                graph.by_uid.insert(case.uid, place);
            }
        }
        graph.build_edges();
        graph.groups = ServiceGroups::new(&graph);
        graph
    }

    fn build_indexes(&mut self) {
        for (place, node) in self.nodes.iter().enumerate() {
            self.by_key.insert(key(node.id), place);
            self.kinds.entry(&node.id.group).or_default().insert(&node.id.kind);
            self.policies.add(node, place);
            if !node.id.namespace.is_empty() {
                self.by_namespace.entry(&node.id.namespace).or_default().push(place);
            }
            if let Some(object) = node.before {
                let uid = text(object, "/metadata/uid");
                if !uid.is_empty() {
                    self.by_uid.insert(uid, place);
                }
            }
            for (side, index) in Side::BOTH.into_iter().zip(&mut self.pod_labels) {
                for (key, value) in node.pod_labels(side).flatten().into_iter().flatten() {
                    if let Some(value) = value.as_str() {
                        let entry = (node.id.namespace.as_str(), key.as_str(), value);
                        index.entry(entry).or_default().push(place);
                    }
                }
            }
        }
    }

    fn build_edges(&mut self) {
        let mut ties = Vec::new();
        for node in &self.nodes {
            let same =
                matches!((node.before, node.after), (Some(a), Some(b)) if std::ptr::eq(a, b));
            for side in Side::BOTH {
                let Some(object) = node.on(side) else { continue };
                let sides = match side {
                    Side::Before if same => [true, true],
                    Side::Before => [true, false],
                    Side::After if same => continue,
                    Side::After => [false, true],
                };
                self.add_reference_edges(node, object, sides, &mut ties);
            }
            for side in Side::BOTH {
                self.add_selector_edges(node, side, &mut ties);
            }
            self.add_claim_edges(node, &mut ties);
        }
        ties.sort_by_key(|tie| (tie.to, tie.from, tie.edge_type, tie.part));
        ties.dedup_by(|next, kept| {
            let same = (next.to, next.from, next.edge_type, next.part)
                == (kept.to, kept.from, kept.edge_type, kept.part);
            if same {
                for (kept, next) in kept.sides.iter_mut().zip(next.sides) {
                    // A dependency is optional only if every reference to it is.
                    kept.1 = match (kept.0, next.0) {
                        (true, true) => kept.1 && next.1,
                        (true, false) => kept.1,
                        (false, _) => next.1,
                    };
                    kept.0 |= next.0;
                }
            }
            same
        });
        let mut outward: Vec<usize> = (0..ties.len()).collect();
        let from = |place: &usize| ties.get(*place).map(|tie: &IndexedEdge<'a>| (tie.from, tie.to));
        outward.sort_by_key(from);
        self.edges = ties;
        self.outgoing = outward;
    }

    /// Adds edges for an object's references by name and its owner references.
    fn add_reference_edges(
        &self,
        node: &Node<'a>,
        object: &'a Value,
        sides: [bool; 2],
        ties: &mut Vec<IndexedEdge<'a>>,
    ) {
        for link in references::extract(node.id, object) {
            let (Some(from), Some(to)) = (self.find(link.from), self.find(link.to)) else {
                continue;
            };
            let sides = sides.map(|stands| (stands, link.optional));
            ties.push(IndexedEdge { to, from, edge_type: link.edge_type, part: link.part, sides });
        }
        let own = self.find(key(node.id));
        for owner in list(object, "/metadata/ownerReferences") {
            let uid = text(owner, "/uid");
            let to = self.by_uid.get(uid).copied().filter(|to| self.may_own(*to, node.id));
            if let (Some(from), Some(to)) = (own, to) {
                let sides = sides.map(|stands| (stands, false));
                ties.push(IndexedEdge { to, from, edge_type: edge_types::OWNER, part: "", sides });
            }
        }
    }

    /// Whether `owner` can own `object`. The garbage collector ignores owners in other namespaces.
    fn may_own(&self, owner: usize, object: &ResourceId) -> bool {
        let space = self.nodes.get(owner).map(|node| node.id.namespace.as_str());
        space.is_some_and(|space| space.is_empty() || space == object.namespace)
    }

    /// The workloads in a namespace whose pods match a label selector.
    pub(super) fn selected_workloads(
        &self,
        namespace: &str,
        selector: &Value,
        side: Side,
    ) -> Vec<(usize, &Node<'a>)> {
        let mut found = self.candidate_workloads(namespace, required_label(selector), side);
        found.retain(|(_, node)| node.pod_labels(side).is_some_and(|pods| matches(selector, pods)));
        found
    }

    /// The workloads in a namespace, optionally only those whose pods have `label`.
    pub(super) fn candidate_workloads<'s>(
        &'s self,
        namespace: &str,
        label: Option<(&str, &str)>,
        side: Side,
    ) -> Vec<(usize, &'s Node<'a>)> {
        let [before, after] = &self.pod_labels;
        let index = match side {
            Side::Before => before,
            Side::After => after,
        };
        let places = match label {
            Some((key, value)) => index.get(&(namespace, key, value)),
            None => self.by_namespace.get(namespace),
        };
        let places = places.into_iter().flatten();
        let node = |place: &usize| self.nodes.get(*place).map(|node| (*place, node));
        places.filter_map(node).filter(|(_, node)| node.workload.is_some()).collect()
    }

    /// Every node in a namespace.
    pub(super) fn in_namespace<'s>(&'s self, name: &str) -> impl Iterator<Item = &'s Node<'a>> {
        let places = self.by_namespace.get(name).into_iter().flatten();
        places.filter_map(|place| self.nodes.get(*place))
    }

    /// Whether an object such as a HelmRelease or an Application installs others into a namespace.
    pub(super) fn is_install_target(&self, namespace: &str) -> bool {
        let targets = self.install_targets.get_or_init(|| {
            let fields = ["/spec/targetNamespace", "/spec/destination/namespace"];
            let objects = self.nodes.iter().flat_map(|node| [node.before, node.after]).flatten();
            let named = objects.flat_map(|object| fields.map(|field| object.pointer(field)));
            named.flatten().filter_map(Value::as_str).map(str::to_owned).collect()
        });
        targets.contains(namespace)
    }

    /// Every node of a kind.
    pub(super) fn of_kind<'s>(
        &'s self,
        group: &'s str,
        kind: &'s str,
    ) -> impl Iterator<Item = (usize, &'s Node<'a>)> {
        let all = self.by_key.range((group, kind, "", "")..);
        all.take_while(move |((g, k, _, _), _)| (*g, *k) == (group, kind))
            .filter_map(|(_, place)| self.nodes.get(*place).map(|node| (*place, node)))
    }

    /// The kinds of a group that have nodes.
    pub(super) fn kinds_of_group(&self, group: &str) -> BTreeSet<&'a str> {
        self.kinds.get(group).cloned().unwrap_or_default()
    }

    pub(super) fn find(&self, key: ObjectKey<'_>) -> Option<usize> {
        self.by_key.get(&key).copied()
    }

    pub(super) fn node(&self, id: &ResourceId) -> Option<&Node<'a>> {
        self.nodes.get(self.find(key(id))?)
    }

    pub(super) fn by_uid(&self, uid: &str) -> Option<&Node<'a>> {
        let place = self.by_uid.get(uid)?;
        self.nodes.get(*place)
    }

    /// The NetworkPolicies that may start or stop selecting a workload when its pod labels change.
    pub(super) fn policies_by_labels(&self, node: &Node<'a>) -> Vec<&Node<'a>> {
        let places = self.policies.candidates_for(node);
        places.into_iter().filter_map(|place| self.nodes.get(place)).collect()
    }

    /// The edges from all dependents of an object. `goes` is true if the object is deleted.
    pub(super) fn dependents(&self, to: &ResourceId, goes: bool) -> Vec<Edge> {
        let Some(node) = self.node(to) else { return Vec::new() };
        self.request(|lists| {
            let followed = edge_types::ALL.iter().filter(|row| edge_types::is_followed(row, goes));
            followed.for_each(|row| self.add_dependent_lists(node, row, lists));
        });
        let mut edges = self.stored_edges_to(to);
        edges.extend(implicit_dependents::dependents(self, to, &|row| {
            edge_types::is_followed(row, goes)
        }));
        edges.sort();
        edges
    }

    /// The stored edges of the given types that end at an object.
    pub(super) fn incoming(&self, to: &ResourceId, rows: &[&str]) -> Vec<Edge> {
        if let Some(node) = self.node(to) {
            self.request_dependents(node, rows);
        }
        let mut edges = self.stored_edges_to(to);
        edges.retain(|edge| rows.contains(&edge_types::type_of(&edge.by)));
        edges
    }

    /// All stored edges that end at an object. Excludes implicit dependents.
    fn stored_edges_to(&self, to: &ResourceId) -> Vec<Edge> {
        let Some(place) = self.find(key(to)) else { return Vec::new() };
        let start = self.edges.partition_point(|tie| tie.to < place);
        let ties = self.edges.iter().skip(start).take_while(|tie| tie.to == place);
        ties.filter_map(|tie| self.edge(tie)).collect()
    }

    /// The stored edges of the given types that start at an object.
    pub(super) fn dependencies(&self, from: &ResourceId, rows: &[&str]) -> Vec<Edge> {
        let Some(place) = self.find(key(from)) else { return Vec::new() };
        if let Some(node) = self.nodes.get(place) {
            self.request_dependencies(node, rows);
        }
        let tie = |index: &usize| self.edges.get(*index);
        let start =
            self.outgoing.partition_point(|index| tie(index).is_some_and(|tie| tie.from < place));
        let ties = self.outgoing.iter().skip(start).map_while(tie);
        let own = ties.take_while(|tie| tie.from == place);
        own.filter(|tie| rows.contains(&tie.edge_type)).filter_map(|tie| self.edge(tie)).collect()
    }

    fn edge(&self, tie: &IndexedEdge<'a>) -> Option<Edge> {
        let from = self.nodes.get(tie.from)?;
        let to = self.nodes.get(tie.to)?;
        if from.owned {
            return None;
        }
        let [before, after] = tie.sides;
        Some(Edge {
            from: from.id.clone(),
            to: to.id.clone(),
            by: edge_types::edge_label(tie.edge_type, tie.part),
            optional: if after.0 { after.1 } else { before.1 },
            before: before.0,
            after: after.0,
        })
    }
}

/// Workload indexes by namespace, pod label key and label value.
type ByLabel<'a> = BTreeMap<(&'a str, &'a str, &'a str), Vec<usize>>;

/// An ID that represents every object of a kind.
pub(super) fn wildcard_id(group: &str, kind: &str, namespace: &str) -> ResourceId {
    id(group, kind, namespace, "*")
}
