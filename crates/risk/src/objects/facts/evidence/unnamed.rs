//! Evidence that a deleted object, which acts only where it is named, is no longer named.

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::{Evidence, has_unseen_pods};
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::{references, required_lists};
use crate::objects::object_fields::{has_text, is_true_at, members};
use crate::rules::references::type_name;

/// Types that serve only the objects which name them.
const NAMED_BY_USERS: [&str; 11] = [
    "/ServiceAccount",
    "argoproj.io/AppProject",
    "cert-manager.io/ClusterIssuer",
    "cert-manager.io/Issuer",
    "external-secrets.io/ClusterSecretStore",
    "external-secrets.io/SecretStore",
    "gateway.networking.k8s.io/GatewayClass",
    "networking.k8s.io/IngressClass",
    "node.k8s.io/RuntimeClass",
    "scheduling.k8s.io/PriorityClass",
    "storage.k8s.io/StorageClass",
];

/// Types that write a Secret, which a program may also find by a label or a default name.
const SECRET_WRITERS: [&str; 2] =
    ["bitnami.com/SealedSecret", "external-secrets.io/ExternalSecret"];

/// Each search reads all objects, so a plan with more deletions gets no evidence.
const MAX_SEARCHES: usize = 32;

pub(super) fn deletions(graph: &Graph<'_>, cases: &[ChangeView<'_>]) -> Vec<Edge> {
    let deleted = cases.iter().filter(|change| change.after.is_null() && !change.before.is_null());
    let searched: Vec<_> = deleted.filter(|change| acts_by_name(change)).collect();
    if searched.len() > MAX_SEARCHES {
        return Vec::new();
    }
    searched.into_iter().filter_map(|change| search(graph, graph.node(&change.id)?)).collect()
}

/// A default is used without its name, and annotations may give an account rights in a cloud.
fn acts_by_name(change: &ChangeView<'_>) -> bool {
    let name = type_name(&change.id);
    let mut annotations = members(change.before, "/metadata/annotations");
    let has_other_uses = match change.id.kind.as_str() {
        "ServiceAccount" => annotations.next().is_some(),
        _ => annotations.any(|(key, value)| key.ends_with("is-default-class") && value == "true"),
    };
    (NAMED_BY_USERS.contains(&name.as_str()) || SECRET_WRITERS.contains(&name.as_str()))
        && !has_other_uses
        && change.id.name != "default"
        && !is_true_at(change.before, "/globalDefault")
}

fn search(graph: &Graph<'_>, gone: &Node<'_>) -> Option<Edge> {
    let provided = graph.provided(gone, Side::Before);
    let names: Vec<&str> = provided.iter().chain([gone.id]).map(|id| id.name.as_str()).collect();
    graph.request(|lists| names.iter().for_each(|name| required_lists::mentions(lists, name)));
    let is_naming = |object: &Value| {
        has_text(object, &|text| names.iter().any(|name| contains_name(text, name)))
    };
    let others = || graph.nodes.iter().filter(|node| node.id != gone.id);
    if others().any(|node| node.after.is_some_and(is_naming)) {
        return None;
    }
    // A deleted workload shows whom an object served just as well as one that stops naming it.
    let former_user = others().find(|node| {
        if node.after.is_some() {
            return node.before.is_some_and(is_naming);
        }
        let mut links = node.before.into_iter().flat_map(|old| references::extract(node.id, old));
        node.workload.is_some()
            && !gone.id.namespace.is_empty()
            && links.any(|link| {
                provided.iter().chain([gone.id]).any(|id| references::key(id) == link.to)
            })
    });
    let witness = match former_user {
        Some(user) => user,
        // Only these have all their users in the namespace.
        None if matches!(gone.id.kind.as_str(), "ServiceAccount" | "Issuer" | "SecretStore") => {
            let namespace = gone.id.namespace.as_str();
            if has_unseen_pods(graph, namespace) {
                return None;
            }
            let mut deleted = graph
                .in_namespace(namespace)
                .filter(|node| node.after.is_none() && node.id != gone.id);
            deleted
                .find(|node| node.before.and_then(|user| user.get("spec")).is_some_and(is_naming))?
        }
        None => return None,
    };
    Some(Evidence::Unnamed.edge(gone.id, witness.id))
}

/// Whether a text has a name as a whole: `shop/db` has `db`, and `db-old` does not.
fn contains_name(text: &str, name: &str) -> bool {
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || c == '-';
    text.match_indices(name).any(|(start, _)| {
        let (head, tail) = (text.get(..start), text.get(start + name.len()..));
        !head.is_some_and(|head| head.ends_with(is_in_name))
            && !tail.is_some_and(|tail| tail.starts_with(is_in_name))
    })
}
