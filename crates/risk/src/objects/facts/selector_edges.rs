//! Edges from label selectors and from the naming convention for StatefulSet claims.

use std::collections::BTreeSet;

use serde_json::Value;

use super::edge_types;
use super::graph::{Graph, IndexedEdge, Node, Side};
use super::references::{ObjectKey, key};
use crate::objects::label_selector::{map_matches, matches};
use crate::objects::object_fields::{
    claim_templates, controller, group_of, labels, list, ordinals, text,
};

impl<'a> Graph<'a> {
    /// Adds label-based edges for disruption budgets, aggregated roles and pod controllers.
    pub(super) fn add_selector_edges(
        &self,
        node: &Node<'a>,
        side: Side,
        ties: &mut Vec<IndexedEdge<'a>>,
    ) {
        let (Some(object), Some(own)) = (node.on(side), self.find(key(node.id))) else { return };
        let sides = [(side == Side::Before, false), (side == Side::After, false)];
        let mut push =
            |from, to, row, part| ties.push(IndexedEdge { to, from, edge_type: row, part, sides });
        match (node.id.group.as_str(), node.id.kind.as_str()) {
            ("policy", "PodDisruptionBudget") => {
                let Some(selector) = object.pointer("/spec/selector") else { return };
                if selector.is_null() {
                    return;
                }
                for (place, _) in self.selected_workloads(&node.id.namespace, selector, side) {
                    push(place, own, edge_types::BUDGET, "");
                }
            }
            ("rbac.authorization.k8s.io", "ClusterRole") => {
                for selector in list(object, "/aggregationRule/clusterRoleSelectors") {
                    for (place, other) in self.of_kind(&node.id.group, "ClusterRole") {
                        let Some(role) = other.on(side) else { continue };
                        if place != own && matches(selector, labels(role)) {
                            push(own, place, edge_types::AGGREGATES, "");
                        }
                    }
                }
            }
            ("apps", "ReplicaSet" | "StatefulSet") | ("", "ReplicationController")
                if node.changed && node.before.is_none() =>
            {
                self.add_adoption_edges(node, object, own, side, &mut push);
            }
            ("", "Pod") if node.changed => {
                if let Some(place) = self.matching_controller(node, object, side) {
                    push(place, own, edge_types::CONTROLS, "");
                }
            }
            _ => {}
        }
    }

    /// The controller of a pod, if its selector matches the pod.
    fn matching_controller(&self, node: &Node<'a>, pod: &'a Value, side: Side) -> Option<usize> {
        let owner = controller(pod)?;
        let group = group_of(text(owner, "/apiVersion"));
        let (kind, name) = (text(owner, "/kind"), text(owner, "/name"));
        let place = self.find((group, kind, &node.id.namespace, name))?;
        let selector = self.nodes.get(place)?.on(side)?.pointer("/spec/selector")?;
        matches(selector, labels(pod)).then_some(place)
    }

    /// Adds edges for the bare pods that a new controller adopts.
    fn add_adoption_edges(
        &self,
        node: &Node<'a>,
        object: &'a Value,
        own: usize,
        side: Side,
        push: &mut dyn FnMut(usize, usize, &'static str, &'a str),
    ) {
        let Some(selector) = object.pointer("/spec/selector") else { return };
        let plain = node.id.kind == "ReplicationController";
        let ordinals = ordinals(object);
        for (place, other) in self.of_kind("", "Pod") {
            if other.id.namespace != node.id.namespace || other.before.is_none() || other.owned {
                continue;
            }
            let Some(pods) = other.pod_labels(side) else { continue };
            let takes = if plain { map_matches(selector, pods) } else { matches(selector, pods) };
            let ordinal = parse_ordinal(&other.id.name, &node.id.name);
            let fits =
                node.id.kind != "StatefulSet" || ordinal.is_some_and(|n| ordinals.contains(&n));
            if takes && fits {
                push(place, own, edge_types::ADOPTS, "");
            }
        }
    }

    /// Adds edges for the claims that belong to a StatefulSet by name.
    pub(super) fn add_claim_edges(&self, node: &Node<'a>, ties: &mut Vec<IndexedEdge<'a>>) {
        if node.id.kind != "StatefulSet" || node.id.group != "apps" {
            return;
        }
        let Some(own) = self.find(key(node.id)) else { return };
        let absent = Value::Null;
        let ranges = Side::BOTH.map(|side| ordinals(node.on(side).unwrap_or(&absent)));
        let [before, after] = &ranges;
        let policy = |side, name: &str| {
            let at = format!("/spec/persistentVolumeClaimRetentionPolicy/{name}");
            node.on(side).is_some_and(|set| text(set, &at) == "Delete")
        };
        let mut stems = BTreeSet::new();
        for side in Side::BOTH {
            stems.extend(node.on(side).into_iter().flat_map(claim_templates));
        }
        for template in stems {
            let stem = format!("{template}-{}", node.id.name);
            for (place, ordinal) in self.claims_of(&node.id.namespace, &stem) {
                let mounts = Side::BOTH.map(|side| {
                    let range = match side {
                        Side::Before => before,
                        Side::After => after,
                    };
                    let named = node.on(side).into_iter().flat_map(claim_templates);
                    range.contains(&ordinal) && named.into_iter().any(|name| name == template)
                });
                let tie = |from, to, row, sides: [bool; 2]| IndexedEdge {
                    to,
                    from,
                    edge_type: row,
                    part: "",
                    sides: sides.map(|stands| (stands, false)),
                };
                let [was, will] = mounts;
                if was || will {
                    ties.push(tie(own, place, edge_types::CLAIM, mounts));
                }
                let deleted = Side::BOTH.map(|side| policy(side, "whenDeleted"));
                if was && deleted.contains(&true) {
                    ties.push(tie(place, own, edge_types::RETENTION, deleted));
                }
                let scaled =
                    policy(Side::Before, "whenScaled") || policy(Side::After, "whenScaled");
                if was && !after.contains(&ordinal) && node.after.is_some() && scaled {
                    ties.push(tie(place, own, edge_types::SHED, [true, false]));
                }
            }
        }
    }

    /// Claims in a namespace that are named `<stem>-<ordinal>`.
    fn claims_of(&self, namespace: &str, stem: &str) -> Vec<(usize, i64)> {
        let from: ObjectKey<'_> = ("", "PersistentVolumeClaim", namespace, stem);
        let all = self.by_key.range(from..);
        all.take_while(|((group, kind, ns, name), _)| {
            (*group, *kind, *ns) == (from.0, from.1, from.2) && name.starts_with(stem)
        })
        .filter_map(|((_, _, _, name), place)| Some((*place, parse_ordinal(name, stem)?)))
        .collect()
    }
}

/// The ordinal in a name `<stem>-<ordinal>`.
fn parse_ordinal(name: &str, stem: &str) -> Option<i64> {
    let digits = name.strip_prefix(stem)?.strip_prefix('-')?;
    let plain = digits.bytes().all(|c| c.is_ascii_digit())
        && (digits.len() == 1 || !digits.starts_with('0'));
    plain.then(|| digits.parse().ok())?
}
