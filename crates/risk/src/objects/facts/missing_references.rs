//! Finds what a created or changed object starts to refer to, although nothing in its folder provides
//! it. The built-in policy `missing_reference` warns about each.
//!
//! A folder need not have all objects of its cluster: people, operators and charts that were not built
//! create some. So a name is not reported if the folder used it before, or if the folder gives no reason
//! to expect the object in it.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::document::json::{at, list, walk};
use countersign_manifest::object::is_cluster_scoped;
use countersign_manifest::placeholder::UNKNOWN_VALUE;
use serde_json::Value;

use super::declared_links::edge;
use super::edge_types::{self, edge_label};
use super::graph::{Graph, Side};
use super::possible_creators::{Creators, is_unbuilt, target_namespace};
use super::{host_names, references, required_lists, value_references};
use crate::objects::assessment::ChangeView;
use crate::objects::object_fields::{annotation, id, members, text};
use crate::objects::observed::FolderContents;

/// The references of built-in kinds that must resolve. cert-manager creates the Secrets for TLS.
const REQUIRED: [&str; 13] = [
    edge_types::CONFIG,
    edge_types::SECRET,
    edge_types::CLAIM,
    edge_types::ACCOUNT,
    edge_types::PRIORITY,
    edge_types::RUNTIME,
    edge_types::STORAGE_CLASS,
    edge_types::CLASS,
    edge_types::BACKEND,
    edge_types::PARENT,
    edge_types::CALLBACK,
    edge_types::GRANTS,
    edge_types::SCALES,
];

/// What Kubernetes and the installers of Flux and Argo CD create, by kind and name.
const PREINSTALLED: [(&str, &str); 11] = [
    ("AppProject", "default"),
    ("ClusterRole", "admin"),
    ("ClusterRole", "cluster-admin"),
    ("ClusterRole", "edit"),
    ("ClusterRole", "view"),
    ("ConfigMap", "kube-root-ca.crt"),
    ("GitRepository", "flux-system"),
    ("Role", "extension-apiserver-authentication-reader"),
    ("Secret", "flux-system"),
    ("Service", "kubernetes"),
    ("ServiceAccount", "default"),
];

/// The field of the references in the values of a chart.
const VALUES: &str = "values";

/// Each name takes a search of the folder, and nobody reads more warnings. A reference may have several.
const MAX_SEARCHES: usize = 300;

/// What one field names.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Reference {
    /// Equal for the fields that serve the same purpose.
    field: String,
    /// The ids that the object may have.
    candidates: Vec<ResourceId>,
    /// The key of a ConfigMap or Secret; empty for the whole object.
    key: String,
    /// Whether the field may also name something that no folder would have.
    is_doubtful: bool,
}

/// Checks the changes of one plan.
struct Check<'g, 'a> {
    graph: &'g Graph<'a>,
    /// All that the folder referred to before the plan.
    named_before: OnceCell<BTreeSet<ResourceId>>,
    /// For each name that was searched for.
    creators: BTreeMap<ResourceId, Creators>,
}

/// An edge to each missing object, and to each ConfigMap or sealed Secret that lacks a key.
pub(super) fn collect(graph: &Graph<'_>, cases: &[ChangeView<'_>], edges: &mut BTreeSet<Edge>) {
    let mut check = Check { graph, named_before: OnceCell::new(), creators: BTreeMap::new() };
    for change in cases.iter().filter(|case| !case.actions.is_empty() && !case.after.is_null()) {
        if graph.is_unknown_kind(&change.id) && change.differs("/spec") {
            // Its references are guessed from the kinds of its group.
            graph.request(|lists| required_lists::add_kind(lists, (&change.id.group, "*"), ""));
        }
        let old = references_of(graph, &change.id, change.before);
        let new = references_of(graph, &change.id, change.after);
        let dropped: Vec<&Reference> = old.difference(&new).collect();
        for added in new.difference(&old) {
            let Some(name) = added.candidates.first() else { continue };
            if !is_for_tls(change.after, name) && check.is_missing(&change.id, added, &dropped) {
                let by = edge_label(edge_types::USES_ABSENT, &added.key);
                edges.insert(Edge { before: false, ..edge(&change.id, &as_stored(name), &by) });
            }
        }
    }
}

/// The references of an object that are not optional.
fn references_of(graph: &Graph<'_>, own: &ResourceId, object: &Value) -> BTreeSet<Reference> {
    let mut all = BTreeSet::new();
    for link in references::extract(own, object) {
        if REQUIRED.contains(&link.edge_type) && !link.optional {
            let (group, kind, namespace, name) = link.to;
            all.insert(Reference {
                field: link.edge_type.to_owned(),
                candidates: vec![id(group, kind, namespace, name)],
                key: link.part.to_owned(),
                // Classes and cluster roles mostly come with the cluster. And other objects without a
                // namespace cannot be told apart.
                is_doubtful: namespace.is_empty(),
            });
        }
    }
    let resources = graph.resources(own);
    let is_doubtful = Graph::guesses_references(own, &resources);
    for (field, named) in graph.references(own, &resources, object) {
        all.extend(named.into_iter().filter(|named| !named.optional).map(|named| Reference {
            field: field.clone(),
            candidates: named.candidates,
            key: String::new(),
            is_doubtful,
        }));
    }
    if let Some(namespace) = target_namespace(own, object) {
        let config_maps = value_references::config_maps(&resources, object, namespace);
        all.extend(config_maps.into_iter().map(|name| Reference {
            field: VALUES.to_owned(),
            candidates: vec![name],
            key: String::new(),
            is_doubtful: false,
        }));
    }
    all.extend(host_names::addresses(own, object).into_iter().map(|address| Reference {
        field: "host".to_owned(),
        candidates: vec![address.service],
        key: String::new(),
        is_doubtful: !address.is_in_cluster,
    }));
    all
}

/// A reference does not say whether its object is cluster-scoped, but the name of a kind often does.
pub(super) fn as_stored(name: &ResourceId) -> ResourceId {
    let by_convention = name.kind.starts_with("Cluster") && name.kind != "Cluster";
    if is_cluster_scoped(&name.group, &name.kind).unwrap_or(by_convention) {
        return id(&name.group, &name.kind, "", &name.name);
    }
    name.clone()
}

fn is_outside_git(name: &ResourceId) -> bool {
    PREINSTALLED.contains(&(name.kind.as_str(), name.name.as_str()))
        || (name.kind == "PriorityClass" && name.name.starts_with("system-"))
        || name.name.starts_with("system:")
        || name.name.contains(UNKNOWN_VALUE)
        || name.namespace.contains(UNKNOWN_VALUE)
}

impl Check<'_, '_> {
    fn is_missing(&mut self, user: &ResourceId, added: &Reference, dropped: &[&Reference]) -> bool {
        let (graph, names) = (self.graph, &added.candidates);
        if !added.key.is_empty() {
            return names.iter().any(|name| self.lacks_key(name, &added.key));
        }
        if names.iter().any(is_outside_git) || graph.exists(names, Side::After) {
            return false;
        }
        // An operator may look a name up in its own service, and not in the namespace.
        if added.is_doubtful && graph.is_unknown_kind(user) && self.has_namesake(names) {
            return false;
        }
        // The pods of a rendered chart have the reference themselves.
        if added.field == VALUES && !is_unbuilt(graph, user) {
            return false;
        }
        let is_expected =
            self.replaces_existing(user, added, dropped) || self.belongs_in_folder(user, added);
        is_expected
            && !names
                .iter()
                .any(|name| self.may_be_created(user, name) || self.was_named_before(name))
    }

    /// Many objects may name the same one, which is searched for once.
    fn may_be_created(&mut self, user: &ResourceId, name: &ResourceId) -> bool {
        if self.creators.len() == MAX_SEARCHES && !self.creators.contains_key(name) {
            return true;
        }
        let search = || Creators::of(self.graph, name);
        self.creators.entry(name.clone()).or_insert_with(search).has_other_than(user)
    }

    /// Whether another namespace has an object of an operator's kind with one of these names.
    fn has_namesake(&self, names: &[ResourceId]) -> bool {
        names.iter().filter(|name| self.graph.is_unknown_kind(name)).any(|name| {
            let mut of_kind = self.graph.of_kind(&name.group, &name.kind);
            of_kind.any(|(_, node)| node.id.name == name.name && node.after.is_some())
        })
    }

    /// The keys of a plain Secret in Git are often filled in later, so it does not count.
    fn lacks_key(&self, name: &ResourceId, key: &str) -> bool {
        if name.kind != "ConfigMap" {
            return name.kind == "Secret" && self.lacks_sealed_key(name, key);
        }
        let Some(config) = self.object_after(name) else { return false };
        !members(config, "/data").chain(members(config, "/binaryData")).any(|(own, _)| own == key)
    }

    /// Whether a SealedSecret writes all keys of a Secret, and not this one.
    fn lacks_sealed_key(&self, secret: &ResourceId, key: &str) -> bool {
        let writer = id("bitnami.com", "SealedSecret", &secret.namespace, &secret.name);
        let Some(sealed) = self.object_after(&writer) else { return false };
        let mut keys =
            members(sealed, "/spec/encryptedData").chain(members(sealed, "/spec/template/data"));
        if keys.any(|(own, _)| own == key) {
            return false;
        }
        // A Secret that is only patched keeps the keys that it has from elsewhere.
        let declarations =
            [Some(sealed), sealed.pointer("/spec/template"), self.object_after(secret)];
        declarations
            .into_iter()
            .flatten()
            .all(|object| annotation(object, "sealedsecrets.bitnami.com/patch") != "true")
    }

    fn object_after(&self, name: &ResourceId) -> Option<&Value> {
        self.graph.request(|lists| required_lists::for_object(lists, references::key(name)));
        self.graph.node(name)?.after
    }

    /// Whether the same field named an object of the folder before.
    fn replaces_existing(
        &self,
        user: &ResourceId,
        added: &Reference,
        dropped: &[&Reference],
    ) -> bool {
        // The host name `db.example` may be outside the cluster.
        let is_nearby = |old: &Reference| {
            added.candidates.iter().any(|new| {
                new.namespace == user.namespace
                    || old.candidates.iter().any(|old| old.namespace == new.namespace)
            })
        };
        dropped.iter().any(|old| {
            old.field == added.field
                && (!added.is_doubtful || is_nearby(old))
                && self.graph.exists(&old.candidates, Side::Before)
        })
    }

    /// Whether the object would be beside its user, or the folder has others of its kind.
    fn belongs_in_folder(&self, user: &ResourceId, added: &Reference) -> bool {
        if added.is_doubtful || self.graph.related.contents == FolderContents::Partial {
            return false;
        }
        added.candidates.iter().any(|name| {
            if name.group.is_empty() && name.namespace == user.namespace {
                return !name.namespace.is_empty() && !self.has_only_routes_to(name);
            }
            let mut peers = self.graph.of_kind(&name.group, &name.kind);
            peers.any(|(_, peer)| {
                let is_beside =
                    peer.id.namespace == name.namespace && peer.id.namespace == user.namespace;
                peer.id != user && (peer.before.is_some() || is_beside)
            })
        })
    }

    /// Whether the folder leaves the Services of a namespace to another. A Service of that name elsewhere
    /// suggests a wrong namespace instead.
    fn has_only_routes_to(&self, name: &ResourceId) -> bool {
        if name.kind != "Service" {
            return false;
        }
        self.graph.request(|lists| {
            required_lists::contents(lists, &name.namespace);
            required_lists::mentions(lists, &name.name);
        });
        let mut neighbors = self.graph.in_namespace(&name.namespace);
        neighbors.all(|node| node.workload.is_none() && node.id.kind != "Service")
            && self.graph.of_kind("", "Service").all(|(_, other)| other.id.name != name.name)
    }

    /// If the folder worked with a name, then the cluster gets the object in another way.
    fn was_named_before(&self, name: &ResourceId) -> bool {
        let graph = self.graph;
        graph.request(|lists| required_lists::mentions(lists, &name.name));
        let named = self.named_before.get_or_init(|| {
            let old = graph.nodes.iter().filter_map(|node| Some((node.id, node.before?)));
            let references = old.flat_map(|(id, object)| references_of(graph, id, object));
            references.flat_map(|reference| reference.candidates).map(|id| as_stored(&id)).collect()
        });
        named.contains(&as_stored(name))
    }
}

/// Whether a chart's values name a Secret as the certificate of an Ingress, which cert-manager creates.
fn is_for_tls(object: &Value, name: &ResourceId) -> bool {
    let mut entries =
        at(object, "/spec/values").into_iter().flat_map(walk).flat_map(|value| list(value, "/tls"));
    name.kind == "Secret" && entries.any(|entry| text(entry, "/secretName") == name.name)
}
