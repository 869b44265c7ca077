//! Edges from the references that rule files declare, and from host names in variables. An object
//! that a controller creates, such as the Secret of a Certificate, leads to its creator.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::object::is_builtin;
use serde_json::Value;

use super::evidence::unread_keys::{lost_keys, needs_keys};
use super::graph::{Graph, Node, Side};
use super::{Coverage, edge_types, guessed_links, host_names, references, required_lists};
use crate::objects::object_fields::{id, is_operator_kind, text};
use crate::rules::format::Resource;
use crate::rules::references::{Named, type_name};

/// An object that names another one.
struct User {
    id: ResourceId,
    side: Side,
    optional: bool,
    /// Whether the graph has its own edge if the named object is one of its nodes.
    linked: bool,
}

/// The users and creators of each name.
#[derive(Default)]
pub(super) struct LinkIndex {
    users: BTreeMap<ResourceId, Vec<User>>,
    /// What controllers create after the plan.
    provided: BTreeSet<ResourceId>,
}

/// A reference does not say whether its object is cluster-scoped.
fn without_namespace(name: &ResourceId) -> ResourceId {
    id(&name.group, &name.kind, "", &name.name)
}

impl LinkIndex {
    fn new(graph: &Graph<'_>) -> Self {
        let provided = |side| graph.nodes.iter().flat_map(move |node| graph.provided(node, side));
        let created: BTreeSet<ResourceId> = provided(Side::Before).collect();
        let mut index = Self { provided: provided(Side::After).collect(), ..Self::default() };
        for node in graph.nodes.iter().filter(|node| !node.owned) {
            let resources = graph.resources(node.id);
            for side in Side::BOTH {
                let Some(object) = node.on(side) else { continue };
                let mut add = |name, optional, linked| {
                    let user = User { id: node.id.clone(), side, optional, linked };
                    index.users.entry(name).or_default().push(user);
                };
                for named in graph.references(node.id, &resources, object).into_values().flatten() {
                    for name in named.candidates {
                        add(without_namespace(&name), named.optional, false);
                        add(name, named.optional, false);
                    }
                }
                for address in host_names::addresses(node.id, object) {
                    add(address.service, false, false);
                }
                if created.is_empty() {
                    continue;
                }
                for link in references::extract(node.id, object) {
                    let name = id(link.to.0, link.to.1, link.to.2, link.to.3);
                    if created.contains(&name) {
                        add(name, link.optional, true);
                    }
                }
            }
        }
        index
    }
}

impl<'a> Graph<'a> {
    /// The entries of the rule files for an object.
    pub(super) fn resources(&self, id: &ResourceId) -> Vec<&'a Resource> {
        self.rules.entries(&type_name(id)).into_iter().map(|entry| entry.resource).collect()
    }

    /// Whether an object is an operator's, of a kind that no rule file names.
    pub(super) fn is_unknown_kind(&self, id: &ResourceId) -> bool {
        is_operator_kind(id) && !self.rules.names(&type_name(id))
    }

    /// Where no rule file declares the references of an operator's kind, they are guessed.
    pub(super) fn guesses_references(id: &ResourceId, resources: &[&Resource]) -> bool {
        let is_described =
            resources.iter().any(|one| !one.refers.is_empty() || !one.embeds.is_empty());
        is_operator_kind(id) && !is_described
    }

    /// The objects that an object names, by reference.
    pub(super) fn references(
        &self,
        id: &ResourceId,
        resources: &[&Resource],
        object: &Value,
    ) -> BTreeMap<String, Vec<Named>> {
        if Self::guesses_references(id, resources) {
            return guessed_links::references(id, object, &self.kinds_of_group(&id.group));
        }
        let declared = resources.iter().flat_map(|resource| &resource.refers).enumerate();
        declared
            .map(|(place, one)| (place.to_string(), one.resolve(object, &id.namespace)))
            .collect_map()
    }

    /// Whether a controller creates an object for others after the plan.
    pub(super) fn is_provided(&self, name: &ResourceId) -> bool {
        self.request(|lists| {
            for kind in self.rules.kinds_naming(name, |resource| &resource.provides) {
                required_lists::add_kind(lists, kind, "");
            }
        });
        self.links().provided.contains(name)
    }

    fn links(&self) -> &LinkIndex {
        self.link_index.get_or_init(|| LinkIndex::new(self))
    }

    /// What the controller of an object creates for others.
    pub(super) fn provided(&self, node: &Node<'_>, side: Side) -> Vec<ResourceId> {
        let Some(object) = node.on(side) else { return Vec::new() };
        let declared = self.resources(node.id).into_iter().flat_map(|resource| &resource.provides);
        let named = declared.flat_map(|one| one.resolve(object, &node.id.namespace));
        named.flat_map(|named| named.candidates).collect()
    }

    /// An edge to another object of the same kind that already provides a Secret which `node` starts to.
    pub(super) fn rival_provider(&self, node: &Node<'_>) -> Option<Edge> {
        let (earlier, mut new) =
            (self.provided(node, Side::Before), self.provided(node, Side::After));
        new.retain(|name| name.kind == "Secret" && !earlier.contains(name));
        // An ExternalSecret can be told to add its keys to the Secret of another.
        if new.is_empty() || text(node.after?, "/spec/target/creationPolicy") == "Merge" {
            return None;
        }
        self.request(|lists| required_lists::for_object(lists, references::key(node.id)));
        let others = self.of_kind(&node.id.group, &node.id.kind).map(|(_, other)| other);
        let mut others = others
            .filter(|other| other.id.namespace == node.id.namespace && other.before.is_some());
        others.find_map(|other| {
            let provided = self.provided(other, Side::After);
            let name = new.iter().find(|name| other.id != node.id && provided.contains(name))?;
            Some(edge(
                node.id,
                other.id,
                &edge_types::edge_label(edge_types::SAME_OUTPUT, &name.name),
            ))
        })
    }

    /// The users of `name`, which is `node` itself or something that it provides.
    fn users(&self, node: &Node<'_>, name: &ResourceId) -> Vec<&User> {
        let namespace = name.namespace.as_str();
        let (is_itself, is_service) = (name == node.id, type_name(name) == "/Service");
        // Planning built-in kinds in a cluster needs no permission to list those of operators.
        let workloads_only = self.coverage == Coverage::Whole && is_builtin(&node.id.group);
        if workloads_only && !(is_service && node.changed) {
            return Vec::new();
        }
        self.request(|lists| {
            if is_service || (!is_itself && name.group.is_empty()) {
                required_lists::workloads(lists, namespace);
            }
            if !is_itself && name.group.is_empty() {
                required_lists::add_kind(lists, required_lists::INGRESS, namespace);
            }
            let scope = if self.coverage == Coverage::Tree { "" } else { namespace };
            if self.coverage == Coverage::Tree || !is_builtin(&name.group) {
                for kind in self.rules.kinds_naming(name, |resource| &resource.refers) {
                    required_lists::add_kind(lists, kind, scope);
                }
            }
        });
        let is_listed = |user: &User| {
            user.id.namespace == namespace
                && self.node(&user.id).is_some_and(|node| node.workload.is_some())
        };
        let users = self.links().users.get(name).into_iter().flatten();
        users
            .filter(|user| user.id != *node.id && !(is_itself && user.linked))
            .filter(|user| !workloads_only || is_listed(user))
            .collect()
    }

    /// The edges from the users of an object and of what it provides.
    pub(super) fn user_edges(&self, node: &Node<'_>) -> Vec<Edge> {
        let mut edges: BTreeMap<&ResourceId, Edge> = BTreeMap::new();
        for name in self.provided(node, Side::Before).iter().chain([node.id]) {
            for user in self.users(node, name) {
                let edge = edges.entry(&user.id).or_insert_with(|| Edge {
                    before: false,
                    after: false,
                    optional: true,
                    ..edge(&user.id, node.id, edge_types::USES)
                });
                edge.before |= user.side == Side::Before;
                edge.after |= user.side == Side::After;
                edge.optional &= user.optional;
            }
        }
        edges.into_values().collect()
    }

    /// An edge from the Rollout that runs the pods of a Deployment without replicas, by its `workloadRef`.
    pub(super) fn running_rollout(&self, node: &Node<'_>) -> Option<Edge> {
        if node.id.kind != "Deployment" || node.after?.pointer("/spec/replicas")? != 0 {
            return None;
        }
        self.user_edges(node).into_iter().find(|edge| edge.after && edge.from.kind == "Rollout")
    }

    /// An edge from one object that still needs something which the change to `node` takes away.
    pub(super) fn lost_link(&self, node: &Node<'_>) -> Option<Edge> {
        let kept = self.provided(node, Side::After);
        let mut lost = self.provided(node, Side::Before);
        lost.retain(|name| !kept.contains(name));
        lost.extend(node.after.is_none().then(|| node.id.clone()));
        // Any kind may name it, but only a folder can be searched without further permissions.
        if self.coverage == Coverage::Tree && node.after.is_none() {
            self.request(|lists| {
                if is_operator_kind(node.id) {
                    required_lists::add_kind(lists, (&node.id.group, "*"), "");
                } else if node.id.group.is_empty() && !node.id.namespace.is_empty() {
                    required_lists::contents(lists, &node.id.namespace);
                }
            });
        }
        let users = lost.iter().flat_map(|name| {
            let is_added = self.node(name).is_some_and(|new| new.changed && new.after.is_some());
            let users = self.users(node, name).into_iter();
            users.filter(move |_| !is_added && !self.links().provided.contains(name))
        });
        let needing = users.filter(|user| user.side == Side::After && !user.optional);
        let user = needing.map(|user| &user.id).min().or_else(|| self.reader_of_lost_key(node))?;
        Some(edge(user, node.id, edge_types::USES_LOST))
    }

    /// An object that still needs a key which the Secret of `writer` loses.
    fn reader_of_lost_key(&self, writer: &Node<'_>) -> Option<&ResourceId> {
        let keys =
            Some(lost_keys(writer.before?, writer.after?)).filter(|keys| !keys.is_empty())?;
        let secret = self.provided(writer, Side::After).pop()?;
        let needs_key = |user: &&User| {
            user.side == Side::After
                && !user.optional
                && self.node(&user.id).is_some_and(|reader| needs_keys(reader, &keys, &secret.name))
        };
        self.users(writer, &secret).into_iter().filter(needs_key).map(|user| &user.id).min()
    }

    /// Whether a folder has an object with one of these ids, or a controller creates one.
    pub(super) fn exists(&self, candidates: &[ResourceId], side: Side) -> bool {
        candidates.iter().any(|name| {
            self.request(|lists| required_lists::add_kind(lists, (&name.group, &name.kind), ""));
            let node = self.node(name).or_else(|| self.node(&without_namespace(name)));
            node.is_some_and(|node| node.on(side).is_some()) || self.is_provided(name)
        })
    }
}

/// A required dependency on both sides of the plan.
pub(super) fn edge(from: &ResourceId, to: &ResourceId, by: &str) -> Edge {
    let (from, to, by) = (from.clone(), to.clone(), by.to_owned());
    Edge { from, to, by, optional: false, before: true, after: true }
}
