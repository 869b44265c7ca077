//! Finds the workloads of a folder that a plan puts at odds with a quota, a limit range, a
//! disruption budget, an autoscaler or a claim of their namespace. Each is valid on its own, so only
//! the pair shows the problem.

pub(super) mod room;

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::subset::quantity_in_nanos;
use serde_json::Value;

use super::declared_links::edge;
use super::edge_types::{self, edge_label};
use super::graph::{Graph, Node, Side};
use super::required_lists;
use crate::objects::assessment::ChangeView;
use crate::objects::label_selector;
use crate::objects::object_fields::{
    containers, declared_pods, is_budget_without_limit, is_workload, labels, list, members, number,
    resolve_int_or_percent, strings, template, text,
};

const NEIGHBORS: [(&str, &str); 6] = [
    ("", "ResourceQuota"),
    ("", "LimitRange"),
    ("", "PersistentVolumeClaim"),
    ("policy", "PodDisruptionBudget"),
    ("autoscaling", "HorizontalPodAutoscaler"),
    ("keda.sh", "ScaledObject"),
];

/// The storage classes of k3s and OpenEBS whose volumes keep all their pods on one node.
const NODE_LOCAL_CLASSES: [&str; 2] = ["local-path", "openebs-hostpath"];

/// One pod, in the unit of [`quantity_in_nanos`].
const ONE: i128 = 1_000_000_000;

/// An edge from a workload to the other object for each conflict that the plan brings about.
pub(super) fn new_conflicts(graph: &Graph<'_>, cases: &[ChangeView<'_>]) -> Vec<Edge> {
    let relevant = cases.iter().filter(|change| may_conflict(change));
    let namespaces: BTreeSet<&str> = relevant.map(|change| change.id.namespace.as_str()).collect();
    let mut edges = Vec::new();
    for namespace in namespaces {
        graph.request(|lists| {
            required_lists::workloads(lists, namespace);
            NEIGHBORS.iter().for_each(|kind| required_lists::add_kind(lists, *kind, namespace));
        });
        let [before, after] = Side::BOTH.map(|side| Namespace::new(graph, namespace, side));
        let known = before.conflicts();
        let mut told = BTreeSet::new();
        // Each changed workload gets its finding. Of the others, one says enough.
        let is_changed = |id: &ResourceId| graph.node(id).is_some_and(|node| node.changed);
        let new = after.conflicts().into_iter().filter(|one| !known.contains(one));
        edges.extend(
            new.filter(|one| {
                is_changed(&one.from) || told.insert((one.to.clone(), one.by.clone()))
            }),
        );
    }
    edges
}

/// Whether a change alters anything that is compared here. A new image does not.
fn may_conflict(change: &ChangeView<'_>) -> bool {
    let id = &change.id;
    if id.namespace.is_empty() || !is_workload(id) {
        let kind = (id.group.as_str(), id.kind.as_str());
        return !id.namespace.is_empty() && NEIGHBORS.contains(&kind) && change.differs("/spec");
    }
    let [old, new] = [change.before, change.after].map(|object| {
        let pod = template(&id.group, &id.kind, object).unwrap_or(&Value::Null);
        let resources: Vec<_> = containers(pod).map(|one| one.get("resources")).collect();
        (resources, claims(pod).collect::<Vec<_>>())
    });
    !change.after.is_null()
        && (old != new || change.differs("/spec/replicas") || change.differs("/spec/strategy"))
}

fn claims(pod: &Value) -> impl Iterator<Item = &str> {
    let volumes = list(pod, "/spec/volumes").iter();
    volumes.filter_map(|volume| volume.pointer("/persistentVolumeClaim/claimName")?.as_str())
}

/// An object on one side of the plan.
#[derive(Clone, Copy)]
struct Object<'a> {
    id: &'a ResourceId,
    value: &'a Value,
}

impl<'a> Object<'a> {
    fn pod(self) -> &'a Value {
        template(&self.id.group, &self.id.kind, self.value).unwrap_or(&Value::Null)
    }

    fn containers(self) -> &'a [Value] {
        list(self.pod(), "/spec/containers")
    }
}

/// The objects of a namespace on one side of the plan.
struct Namespace<'a> {
    workloads: Vec<Object<'a>>,
    by_kind: BTreeMap<&'a str, Vec<Object<'a>>>,
}

impl<'a> Namespace<'a> {
    fn new(graph: &Graph<'a>, name: &str, side: Side) -> Self {
        let mut namespace = Self { workloads: Vec::new(), by_kind: BTreeMap::new() };
        for node @ &Node { id, workload, .. } in graph.in_namespace(name) {
            let Some(value) = node.on(side) else { continue };
            match workload {
                Some(_) => namespace.workloads.push(Object { id, value }),
                None => namespace.by_kind.entry(&id.kind).or_default().push(Object { id, value }),
            }
        }
        namespace
    }

    fn all(&self, kind: &str) -> impl Iterator<Item = Object<'a>> {
        self.by_kind.get(kind).into_iter().flatten().copied()
    }

    fn conflicts(&self) -> BTreeSet<Edge> {
        let mut found = BTreeSet::new();
        self.all("ResourceQuota").for_each(|quota| self.check_quota(quota, &mut found));
        self.all("PodDisruptionBudget").for_each(|budget| self.check_budget(budget, &mut found));
        for workload in &self.workloads {
            found.extend(self.range_conflicts(*workload));
            self.check_budget_count(*workload, &mut found);
            self.check_scalers(*workload, &mut found);
            self.check_claims(*workload, &mut found);
        }
        found
    }

    /// The bounds for containers in all LimitRanges.
    fn container_bounds(&self) -> impl Iterator<Item = (&'a ResourceId, &'a Value)> {
        self.all("LimitRange").flat_map(|range| {
            let bounds = list(range.value, "/spec/limits").iter();
            bounds.filter(|one| text(one, "/type") == "Container").map(move |one| (range.id, one))
        })
    }

    /// A request or limit after admission. Source: Kubernetes documentation, "Limit Ranges".
    fn effective(&self, container: &Value, bound: &str, resource: &str) -> Option<i128> {
        let own =
            |bound: &str| quantity_in_nanos(container.get("resources")?.get(bound)?.get(resource)?);
        let default = |member: &str| {
            self.container_bounds()
                .find_map(|(_, bounds)| quantity_in_nanos(bounds.get(member)?.get(resource)?))
        };
        let default_limit = || default("default").or_else(|| default("max"));
        if bound == "limits" {
            return own("limits").or_else(default_limit);
        }
        let stated = own("requests").or_else(|| own("limits"));
        stated
            .or_else(|| default("defaultRequest"))
            .or_else(default_limit)
            .or_else(|| default("min"))
    }

    /// Source: Kubernetes documentation, "Resource Quotas".
    fn check_quota(&self, quota: Object<'_>, found: &mut BTreeSet<Edge>) {
        if ["/spec/scopes", "/spec/scopeSelector"]
            .iter()
            .any(|at| quota.value.pointer(at).is_some())
        {
            return;
        }
        for (key, hard) in members(quota.value, "/spec/hard") {
            let (bound, resource) = key.split_once('.').unwrap_or(("requests", key));
            if !matches!(resource, "cpu" | "memory" | "pods") {
                continue;
            }
            let mut total: i128 = 0;
            for workload in &self.workloads {
                let amounts = workload.containers().iter();
                let per_pod = match resource {
                    "pods" => Some(ONE),
                    _ => amounts
                        .map(|container| self.effective(container, bound, resource))
                        .try_fold(0_i128, |sum, amount| Some(sum.saturating_add(amount?))),
                };
                // A quota demands the same of init containers, which add little to the total.
                let lacks_amount = |container| self.effective(container, bound, resource).is_none();
                if resource != "pods" && containers(workload.pod()).any(lacks_amount) {
                    let by = edge_label(edge_types::QUOTA_UNMET, key);
                    found.insert(edge(workload.id, quota.id, &by));
                }
                let pods = i128::from(declared_pods(workload.id, workload.value));
                total = total.saturating_add(per_pod.unwrap_or(0).saturating_mul(pods));
            }
            if quantity_in_nanos(hard).is_some_and(|hard| total > hard) {
                let by = edge_label(edge_types::QUOTA_EXCEEDED, key);
                found.extend(self.workloads.iter().map(|one| edge(one.id, quota.id, &by)));
            }
        }
    }

    fn range_conflicts(&self, workload: Object<'_>) -> Vec<Edge> {
        let mut conflicts = Vec::new();
        for (range, bounds) in self.container_bounds() {
            for resource in ["cpu", "memory"] {
                let [least, most] = ["min", "max"]
                    .map(|member| quantity_in_nanos(bounds.get(member)?.get(resource)?));
                let exceeds = |a: Option<i128>, b: Option<i128>| b.is_some() && a > b;
                let is_outside = |container: &Value| {
                    let [request, limit] = ["requests", "limits"]
                        .map(|bound| self.effective(container, bound, resource));
                    exceeds(limit, most) || exceeds(least, request) || exceeds(request, limit)
                };
                if containers(workload.pod()).any(is_outside) {
                    let by = edge_label(edge_types::OUTSIDE_RANGE, resource);
                    conflicts.push(edge(workload.id, range, &by));
                }
            }
        }
        conflicts
    }

    fn check_budget(&self, budget: Object<'_>, found: &mut BTreeSet<Edge>) {
        let Some(selector) = budget.value.pointer("/spec/selector") else { return };
        let selected = self.workloads.iter();
        let selected = selected.filter(|one| label_selector::matches(selector, labels(one.pod())));
        let pods: i64 = selected.clone().map(|one| self.least_pods(*one)).sum();
        let [least, most] = ["/spec/minAvailable", "/spec/maxUnavailable"].map(|at| {
            let limit = budget.value.pointer(at).filter(|limit| !limit.is_null());
            limit.map(|one| resolve_int_or_percent(Some(one), "0", pods, true))
        });
        let keeps_all = least.is_some_and(|least| least >= pods) || most == Some(0);
        if pods > 0 && (keeps_all || is_budget_without_limit(budget.value)) {
            found.extend(selected.map(|one| edge(one.id, budget.id, edge_types::EVICTION_BLOCKED)));
        }
    }

    /// The API evicts no pod that two budgets select.
    fn check_budget_count(&self, workload: Object<'_>, found: &mut BTreeSet<Edge>) {
        let selects = |budget: &Object<'_>| {
            let selector = budget.value.pointer("/spec/selector");
            selector.is_some_and(|wanted| label_selector::matches(wanted, labels(workload.pod())))
        };
        let budgets: Vec<_> = self.all("PodDisruptionBudget").filter(selects).collect();
        if budgets.len() > 1 {
            let by = edge_label(edge_types::EVICTION_BLOCKED, "budgets");
            found.extend(budgets.iter().map(|budget| edge(workload.id, budget.id, &by)));
        }
    }

    fn scalers(&self, workload: Object<'_>) -> impl Iterator<Item = Object<'a>> {
        self.all("HorizontalPodAutoscaler").chain(self.all("ScaledObject")).filter(move |scaler| {
            let kind = scaler.value.pointer("/spec/scaleTargetRef/kind").and_then(Value::as_str);
            text(scaler.value, "/spec/scaleTargetRef/name") == workload.id.name
                && kind.unwrap_or("Deployment") == workload.id.kind
        })
    }

    fn least_pods(&self, workload: Object<'_>) -> i64 {
        let least = match self.scalers(workload).next() {
            Some(scaler) => {
                let fields = ["/spec/minReplicas", "/spec/minReplicaCount"].into_iter();
                fields.filter_map(|field| number(scaler.value, field)).fold(1, i64::max)
            }
            None => i64::try_from(declared_pods(workload.id, workload.value)).unwrap_or(0),
        };
        least.clamp(0, i32::MAX.into())
    }

    /// A utilization is a share of the requests, so every container needs one.
    fn check_scalers(&self, workload: Object<'_>, found: &mut BTreeSet<Edge>) {
        let has_several = self.scalers(workload).nth(1).is_some();
        for scaler in self.scalers(workload) {
            if has_several {
                found.insert(edge(workload.id, scaler.id, edge_types::SCALED_TWICE));
            }
            let metrics = list(scaler.value, "/spec/metrics").iter();
            let shares = metrics.filter(|one| text(one, "/resource/target/type") == "Utilization");
            let is_cpu = scaler.value.pointer("/spec/targetCPUUtilizationPercentage").is_some();
            let resources = shares.map(|one| text(one, "/resource/name"));
            for resource in resources.chain(is_cpu.then_some("cpu")) {
                let mut containers = workload.containers().iter();
                if containers.any(|one| self.effective(one, "requests", resource).is_none()) {
                    let by = edge_label(edge_types::REQUEST_MISSING, resource);
                    found.insert(edge(workload.id, scaler.id, &by));
                }
            }
        }
    }

    /// The pods of a Deployment share its claims, and a rolling update runs two at once.
    fn check_claims(&self, workload: Object<'_>, found: &mut BTreeSet<Edge>) {
        let is_alone = declared_pods(workload.id, workload.value) <= 1
            && (text(workload.value, "/spec/strategy/type") == "Recreate"
                || number(workload.value, "/spec/strategy/rollingUpdate/maxSurge") == Some(0));
        if workload.id.kind != "Deployment" || is_alone {
            return;
        }
        let is_several = declared_pods(workload.id, workload.value) > 1;
        for name in claims(workload.pod()) {
            let mut claims = self.all("PersistentVolumeClaim");
            let Some(claim) = claims.find(|claim| claim.id.name == name) else { continue };
            let modes: Vec<&str> = strings(claim.value, "/spec/accessModes").collect();
            let is_exclusive = match modes.as_slice() {
                ["ReadWriteOnce"] => {
                    let class = text(claim.value, "/spec/storageClassName");
                    !NODE_LOCAL_CLASSES.contains(&class) && !stays_on_one_node(workload.pod())
                }
                ["ReadWriteOncePod"] => true,
                _ => false,
            };
            if is_exclusive {
                let part = if is_several { "replicas" } else { "rollout" };
                let by = edge_label(edge_types::CLAIM_SHARED, part);
                found.insert(edge(workload.id, claim.id, &by));
            }
        }
    }
}

/// Whether a pod template names its node, or requires the node of the pods with its own labels.
fn stays_on_one_node(pod: &Value) -> bool {
    const HOST_LABEL: &str = "kubernetes.io/hostname";
    let required =
        list(pod, "/spec/affinity/podAffinity/requiredDuringSchedulingIgnoredDuringExecution");
    let joins_its_peers = required.iter().any(|term| {
        let selector = term.get("labelSelector");
        text(term, "/topologyKey") == HOST_LABEL
            && selector.is_some_and(|wanted| label_selector::matches(wanted, labels(pod)))
    });
    joins_its_peers
        || !text(pod, "/spec/nodeName").is_empty()
        || members(pod, "/spec/nodeSelector").any(|(label, _)| label == HOST_LABEL)
}
