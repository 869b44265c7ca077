//! Facts about a single related object: a claim's volume, a role's rules, an owner's state, a
//! namespace's contents or a CRD's instances.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{
    ContentFact, Facts, InstanceFact, Known, OwnerFact, OwnerState, RoleFact, VolumeFact,
};
use countersign_manifest::object::is_builtin;
use serde_json::Value;

use super::graph::{Graph, Side};
use super::references::key;
use super::required_lists::{self, Lists};
use super::{Coverage, collect, edge_types};
use crate::objects::assessment::ChangeView;
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::object_fields::{
    claim_templates, controller, declared_pods, group_of, id, list, ordinals, text,
};

/// The maximum number of StatefulSet ordinals to check. Further claims count as unread.
pub(crate) const MAX_ORDINALS: usize = 1_000;

/// Adds the facts that one change needs.
pub(super) fn collect_for_change(graph: &Graph<'_>, change: &ChangeView<'_>, facts: &mut Facts) {
    let verb = collect::effective_change_kind(change);
    let goes = verb.deletes();
    let own = &change.id;
    if !change.after.is_null() && change.differs("/metadata/ownerReferences") {
        collect_owner_facts(graph, change, facts);
    }
    // A change to its owners or finalizers can delete the object too.
    let ends = goes
        || change.differs("/metadata/ownerReferences")
        || change.differs("/metadata/finalizers");
    match (own.group.as_str(), own.kind.as_str()) {
        ("", "PersistentVolumeClaim") if ends && verb != ChangeKind::Create => {
            facts.volumes.push(volume_fact(graph, own));
        }
        ("snapshot.storage.k8s.io", "VolumeSnapshot") if ends && verb != ChangeKind::Create => {
            facts.volumes.push(snapshot_fact(graph, own));
        }
        ("apps", "StatefulSet") => {
            // An update that requires a replacement is evaluated as both.
            let verbs = [ChangeKind::from_steps(change.actions), verb];
            let names: BTreeSet<ResourceId> =
                verbs.into_iter().flat_map(|verb| endangered_claims(change, verb)).collect();
            facts.volumes.extend(names.iter().map(|name| volume_fact(graph, name)));
        }
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding")
            if !change.after.is_null() =>
        {
            facts
                .roles
                .extend(bound_role(own, change.after).and_then(|role| role_fact(graph, role)));
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition") if ends => {
            let definition = change.before;
            let (group, kind) =
                (text(definition, "/spec/group"), text(definition, "/spec/names/kind"));
            let lacking = graph.any_unread(|lists| {
                if let Some(node) = graph.node(own) {
                    required_lists::dependents(node, edge_types::INSTANCE, lists);
                }
            });
            let some = graph.of_kind(group, kind).any(|(_, node)| node.before.is_some());
            let some = presence(graph, some, lacking);
            facts.instances.push(InstanceFact { crd: own.clone(), some });
        }
        ("", "Namespace") if ends && verb != ChangeKind::Create => {
            facts.contents.push(content_fact(graph, &own.name));
        }
        _ => {}
    }
}

/// An object is known to be absent only if coverage is complete and no list is `lacking`.
fn presence(graph: &Graph<'_>, found: bool, lacking: bool) -> Known {
    match (found, graph.coverage) {
        (true, _) => Known::Yes,
        (false, Coverage::Whole) if !lacking => Known::No,
        (false, Coverage::Whole | Coverage::Tree) => Known::Unread,
    }
}

/// The claims that a change to a StatefulSet deletes, derived from their naming convention.
pub(crate) fn endangered_claims(change: &ChangeView<'_>, verb: ChangeKind) -> Vec<ResourceId> {
    let deletes = |object: &Value, when: &str| {
        text(object, &format!("/spec/persistentVolumeClaimRetentionPolicy/{when}")) == "Delete"
    };
    let (before, after) = (ordinals(change.before), ordinals(change.after));
    let either = |when| deletes(change.before, when) || deletes(change.after, when);
    let lost: Vec<i64> = match verb {
        ChangeKind::Delete | ChangeKind::Replace if either("whenDeleted") => {
            before.take(MAX_ORDINALS).collect()
        }
        ChangeKind::Update if either("whenScaled") => {
            // Ordinals can be dropped at either end. Iterate over only those two ranges.
            let below = before.start..after.start.min(before.end);
            let above = after.end.max(before.start)..before.end;
            below.chain(above).take(MAX_ORDINALS).collect::<BTreeSet<_>>().into_iter().collect()
        }
        ChangeKind::Create
        | ChangeKind::Update
        | ChangeKind::Delete
        | ChangeKind::Replace
        | ChangeKind::NoOp => Vec::new(),
    };
    let own = &change.id;
    claim_templates(change.before)
        .flat_map(|claim| {
            let named = move |ordinal: &i64| format!("{claim}-{}-{ordinal}", own.name);
            lost.iter().map(named)
        })
        .map(|name| id("", "PersistentVolumeClaim", &own.namespace, &name))
        .collect()
}

fn volume_fact(graph: &Graph<'_>, claim: &ResourceId) -> VolumeFact {
    let node = graph.node(claim);
    let planned = node.is_some_and(|node| node.changed);
    let lacking = graph.any_unread(|lists| {
        required_lists::volumes(lists);
        if !planned {
            required_lists::for_object(lists, key(claim));
        }
    });
    let unmounted = graph.any_unread(|lists| required_lists::workloads(lists, &claim.namespace));
    let object = node.and_then(|node| node.before);
    let tied = graph.dependencies(claim, &[edge_types::VOLUME]).into_iter().next();
    let named = object.map(|object| text(object, "/spec/volumeName")).unwrap_or_default();
    let volume = tied.map_or_else(|| named.to_owned(), |edge| edge.to.name.clone());
    let holder = id("", "PersistentVolume", "", &volume);
    let reclaim = worst_reclaim_policy(graph, &holder, "/spec/persistentVolumeReclaimPolicy");
    let mounts = !graph.incoming(claim, &[edge_types::CLAIM]).is_empty();
    VolumeFact {
        claim: claim.clone(),
        bound: presence(graph, !volume.is_empty(), lacking),
        reclaim: reclaim.to_owned(),
        mounted: presence(graph, mounts, unmounted),
        volume,
    }
}

/// An object's reclaim or deletion policy: the more destructive of its current and planned values.
fn worst_reclaim_policy<'g>(graph: &'g Graph<'_>, holder: &ResourceId, member: &str) -> &'g str {
    let Some(node) = graph.node(holder) else { return "" };
    let [before, after] = Side::BOTH.map(|side| node.on(side).map(|object| text(object, member)));
    if after == Some("Delete") { after } else { before.or(after) }.unwrap_or_default()
}

/// Describes a snapshot's content in the same form as a claim's volume.
fn snapshot_fact(graph: &Graph<'_>, own: &ResourceId) -> VolumeFact {
    let lacking = graph.any_unread(required_lists::snapshot_contents);
    let policy =
        |content: &ResourceId| worst_reclaim_policy(graph, content, "/spec/deletionPolicy");
    let edges = graph.dependencies(own, &[edge_types::SNAPSHOT]).into_iter();
    let contents = edges.map(|edge| edge.to).filter(|to| to.kind == "VolumeSnapshotContent");
    // Any content can reference the snapshot. If several do, use the most destructive policy.
    let content = contents.max_by_key(|content| policy(content) != "Retain");
    // Unless the snapshot references that content too, others may exist that were not read.
    let all = !lacking && graph.coverage == Coverage::Whole;
    let object = graph.node(own).and_then(|node| node.before);
    let is_named = |content: &&ResourceId| {
        let names =
            ["/spec/source/volumeSnapshotContentName", "/status/boundVolumeSnapshotContentName"];
        object.is_some_and(|object| names.iter().any(|at| text(object, at) == content.name))
    };
    let believed =
        content.as_ref().filter(|content| all || is_named(content) || policy(content) == "Delete");
    VolumeFact {
        claim: own.clone(),
        bound: presence(graph, content.is_some(), lacking),
        reclaim: believed.map(policy).unwrap_or_default().to_owned(),
        mounted: Known::No,
        volume: content.map(|content| content.name.clone()).unwrap_or_default(),
    }
}

/// The rules of the bound role, or `None` if the role itself is part of the plan.
pub(super) fn role_fact(graph: &Graph<'_>, role: ResourceId) -> Option<RoleFact> {
    let node = graph.node(&role);
    if node.is_some_and(|node| node.changed) {
        return None;
    }
    let lacking = graph.any_unread(|lists| required_lists::for_object(lists, key(&role)));
    let object = node.and_then(|node| node.before);
    // The cluster fills in the rules of an aggregated role, so a manifest does not have them.
    let opaque = object.is_some_and(|o| o.get("aggregationRule").is_some());
    let present = match (opaque, graph.coverage) {
        (true, Coverage::Tree) => Known::Unread,
        (true | false, _) => presence(graph, object.is_some(), lacking),
    };
    let rules = match present {
        Known::Yes => object.and_then(|object| object.get("rules")).cloned(),
        Known::No | Known::Unread => None,
    };
    let rules = rules.filter(Value::is_array).unwrap_or_else(|| Value::Array(Vec::new()));
    Some(RoleFact { role, present, rules })
}

/// The role that a binding names.
pub(crate) fn bound_role(binding: &ResourceId, object: &Value) -> Option<ResourceId> {
    let (kind, name) = (text(object, "/roleRef/kind"), text(object, "/roleRef/name"));
    let namespace = if kind == "Role" { binding.namespace.as_str() } else { "" };
    let named = !kind.is_empty() && !name.is_empty();
    named.then(|| id(&binding.group, kind, namespace, name))
}

/// The subjects of a binding, as `Group admins` or `ServiceAccount shop/web`. A ServiceAccount
/// defaults to the binding's namespace.
pub(crate) fn binding_subjects(binding: &ResourceId, object: &Value) -> BTreeSet<String> {
    let describe = |subject| {
        let (kind, name) = (text(subject, "/kind"), text(subject, "/name"));
        match (kind, text(subject, "/namespace")) {
            ("ServiceAccount", "") => format!("{kind} {}/{name}", binding.namespace),
            ("ServiceAccount", namespace) => format!("{kind} {namespace}/{name}"),
            _ => format!("{kind} {name}"),
        }
    };
    list(object, "/subjects").iter().map(describe).collect()
}

fn collect_owner_facts(graph: &Graph<'_>, change: &ChangeView<'_>, facts: &mut Facts) {
    let references = |object: &Value| -> BTreeSet<String> {
        let all = list(object, "/metadata/ownerReferences").iter();
        all.map(|owner| text(owner, "/uid").to_owned()).collect()
    };
    let old = references(change.before);
    for owner in list(change.after, "/metadata/ownerReferences") {
        let uid = text(owner, "/uid");
        if old.contains(uid) {
            continue;
        }
        let state = match graph.coverage {
            Coverage::Tree => OwnerState::Unread,
            Coverage::Whole => owner_state(graph, &change.id, owner),
        };
        facts.owners.push(OwnerFact { object: change.id.clone(), uid: uid.to_owned(), state });
    }
}

fn owner_state(graph: &Graph<'_>, object: &ResourceId, owner: &Value) -> OwnerState {
    let group = group_of(text(owner, "/apiVersion"));
    let (kind, name) = (text(owner, "/kind"), text(owner, "/name"));
    let wanted = |lists: &mut Lists| {
        required_lists::for_object(lists, (group, kind, &object.namespace, name));
    };
    let lacking = graph.any_unread(wanted);
    // The garbage collector ignores owners in other namespaces.
    let near = |space: &str| space.is_empty() || space == object.namespace;
    let found = graph.by_uid(text(owner, "/uid")).filter(|node| near(&node.id.namespace));
    match found {
        Some(node) => {
            let same = (node.id.group.as_str(), node.id.kind.as_str(), node.id.name.as_str())
                == (group, kind, name);
            match (node.after.is_some(), same) {
                (false, _) => OwnerState::Absent,
                (true, true) => OwnerState::Present,
                (true, false) => OwnerState::Foreign,
            }
        }
        None => {
            let spaces = [object.namespace.as_str(), ""];
            let named = spaces.iter().any(|ns| graph.node(&id(group, kind, ns, name)).is_some());
            match (named, lacking) {
                (true, _) => OwnerState::Foreign,
                (false, true) => OwnerState::Unread,
                (false, false) => OwnerState::Absent,
            }
        }
    }
}

fn content_fact(graph: &Graph<'_>, namespace: &str) -> ContentFact {
    let mut cases = BTreeSet::new();
    let lacking = graph.any_unread(|lists| required_lists::contents(lists, namespace));
    // The live namespace may contain objects that are not in the folder.
    if lacking || graph.coverage == Coverage::Tree {
        cases.insert("unreadable");
    }
    for node in graph.in_namespace(namespace) {
        let Some(object) = node.before else { continue };
        let controlled = controller(object).is_some();
        let case = match (node.id.group.as_str(), node.id.kind.as_str()) {
            ("", "PersistentVolumeClaim") => {
                let fact = volume_fact(graph, node.id);
                match (fact.bound, fact.reclaim.as_str()) {
                    (Known::No, _) | (Known::Yes, "Retain") => "other",
                    (Known::Yes, "Delete") => "volume-delete",
                    (Known::Yes | Known::Unread, _) => "volume-unread",
                }
            }
            ("", "Secret") if !controlled => "secret",
            (group, _) if !is_builtin(group) => "custom",
            _ if node.workload.is_some() && declared_pods(node.id, object) > 0 => "workload",
            _ => "other",
        };
        cases.insert(case);
    }
    ContentFact {
        namespace: namespace.to_owned(),
        cases: cases.into_iter().map(str::to_owned).collect(),
    }
}
