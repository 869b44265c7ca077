//! Evidence that a deleted object, which acts only where it is named, is no longer named.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::document::json::{walk, walk_with_pointers};
use serde_json::Value;

use super::{Evidence, has_unseen_pods, written_secrets};
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::{references, required_lists};
use crate::objects::object_fields::{
    RBAC, has_text, has_values_in_file, is_operator_kind, is_true_at, members, text,
};
use crate::rules::pattern::glob;
use crate::rules::references::type_name;

/// Types that serve only the objects which name them.
const NAMED_BY_USERS: [&str; 13] = [
    "/ServiceAccount",
    "argoproj.io/AppProject",
    "cert-manager.io/ClusterIssuer",
    "cert-manager.io/Issuer",
    "external-secrets.io/ClusterSecretStore",
    "external-secrets.io/SecretStore",
    "gateway.envoyproxy.io/Backend",
    "gateway.envoyproxy.io/HTTPRouteFilter",
    "gateway.networking.k8s.io/GatewayClass",
    "networking.k8s.io/IngressClass",
    "node.k8s.io/RuntimeClass",
    "scheduling.k8s.io/PriorityClass",
    "storage.k8s.io/StorageClass",
];

/// Types that write a Secret, which a program may also find by a label or a default name.
const SECRET_WRITERS: [&str; 4] = [
    "bitnami.com/SealedSecret",
    "external-secrets.io/ExternalSecret",
    "onepassword.com/OnePasswordItem",
    "secrets.hashicorp.com/VaultStaticSecret",
];

/// Labels and annotations that only say where an object comes from.
const ORIGIN_KEYS: [&str; 8] = [
    "*.toolkit.fluxcd.io/name*",
    "app",
    "app.kubernetes.io/*",
    "argocd.argoproj.io/hook*",
    "argocd.argoproj.io/sync-*",
    "countersign*",
    "helm.sh/*",
    "sealedsecrets.bitnami.com/*",
];

/// Parts of the names of fields that may hold the name of a Secret.
const SECRET_WORDS: [&str; 10] = [
    "auth",
    "cert",
    "credential",
    "envfrom",
    "existing",
    "key",
    "password",
    "secret",
    "tls",
    "token",
];

/// Each search reads all objects, so more deleted Secrets, or more other deletions, get no evidence.
const MAX_SEARCHES: usize = 100;

pub(super) fn deletions(graph: &Graph<'_>, cases: &[ChangeView<'_>]) -> Vec<Edge> {
    let deleted = cases.iter().filter(|change| change.after.is_null() && !change.before.is_null());
    let (secrets, others): (Vec<_>, Vec<_>) = deleted
        .filter(|change| acts_by_name(change))
        .partition(|change| change.resource.is_secret());
    let searched = [secrets, others].into_iter().filter(|group| group.len() <= MAX_SEARCHES);
    searched.flatten().filter_map(|change| search(graph, graph.node(&change.id)?)).collect()
}

/// A default is used without its name, and annotations may give an account rights in a cloud.
fn acts_by_name(change: &ChangeView<'_>) -> bool {
    if change.resource.is_secret() {
        return has_values_in_file(change.before) && !is_advertised(change.before);
    }
    let name = type_name(&change.id);
    let mut annotations = members(change.before, "/metadata/annotations");
    let has_other_uses = match change.id.kind.as_str() {
        "ServiceAccount" => annotations.any(|(key, _)| !is_about_origin(key)),
        _ => annotations.any(|(key, value)| key.ends_with("is-default-class") && value == "true"),
    };
    (NAMED_BY_USERS.contains(&name.as_str()) || SECRET_WRITERS.contains(&name.as_str()))
        && !has_other_uses
        && change.id.name != "default"
        && !is_true_at(change.before, "/globalDefault")
}

/// Whether a controller may find a Secret by its metadata, as Argo CD finds its repositories.
fn is_advertised(writer: &Value) -> bool {
    let all_metadata = walk(writer).filter_map(|part| part.get("metadata"));
    all_metadata
        .flat_map(|metadata| members(metadata, "/labels").chain(members(metadata, "/annotations")))
        .any(|(key, _)| !is_about_origin(key))
}

fn is_about_origin(key: &str) -> bool {
    ORIGIN_KEYS.iter().any(|pattern| glob(pattern, key))
}

/// The objects that give other namespaces a Secret with the same name as that of `gone`.
fn namesakes<'g, 'a>(graph: &'g Graph<'a>, gone: &Node<'_>) -> Vec<&'g Node<'a>> {
    let Some(secret) = written_secrets(graph, gone, Side::Before).pop() else { return Vec::new() };
    let remaining = graph.nodes.iter().filter(|node| node.after.is_some());
    remaining
        .filter(|node| !node.id.namespace.is_empty() && node.id.namespace != secret.namespace)
        .filter(|node| {
            written_secrets(graph, node, Side::After).iter().any(|own| own.name == secret.name)
        })
        .collect()
}

/// Whether an object has `NAMESPACE/name`, or the namespace in a field such as `targetNamespace`.
fn refers_to_namespace(object: &Value, namespace: &str) -> bool {
    let prefix = format!("{namespace}/");
    let mut fields = walk(object).flat_map(|part| members(part, ""));
    has_text(object, &|text| text.contains(&prefix))
        || fields.any(|(field, value)| {
            field.to_ascii_lowercase().contains("namespace")
                && has_text(value, &|text| text == namespace)
        })
}

/// A pod runs as an account of its own namespace, and a binding has to name that of another one.
fn means_other_account(node: &Node<'_>, gone: &Node<'_>) -> bool {
    let namespace = &gone.id.namespace;
    let is_elsewhere = ![namespace.as_str(), ""].contains(&node.id.namespace.as_str())
        || (node.id.group == RBAC && node.id.kind.starts_with("Cluster"));
    let may_mean_operators_namespace = is_operator_kind(node.id) && node.id.kind != "HelmRelease";
    gone.id.kind == "ServiceAccount"
        && !namespace.is_empty()
        && is_elsewhere
        && !may_mean_operators_namespace
        && !node.after.is_some_and(|object| refers_to_namespace(object, namespace))
}

/// For a Secret without a known former reader. Its readers may be in other repositories.
fn unread_secret(graph: &Graph<'_>, gone: &Node<'_>, namesakes: &[&Node<'_>]) -> Option<Edge> {
    if written_secrets(graph, gone, Side::Before).is_empty() || is_advertised(gone.before?) {
        return None;
    }
    let namespace = gone.id.namespace.as_str();
    if has_unseen_pods(graph, namespace) {
        return None;
    }
    let neighbor = graph.in_namespace(namespace).find(|node| node.before == node.after);
    let witness = neighbor.map(|node| node.id).or(namesakes.first().map(|node| node.id))?;
    Some(Evidence::Unread.edge(gone.id, witness))
}

/// Whether a field such as `serviceAccount` had the name of `gone`, and now has another.
fn replaces_reference(old: &Value, new: &Value, gone: &ResourceId) -> bool {
    let kind = gone.kind.to_ascii_lowercase();
    walk_with_pointers(old).any(|(path, value)| {
        let path = path.as_str();
        *value == gone.name
            && path.starts_with("/spec/")
            && path.to_ascii_lowercase().contains(&kind)
            && !["", gone.name.as_str()].contains(&text(new, path))
    })
}

/// Whether a route of the Gateway API had an object of its namespace as a backend or a filter.
fn is_route_through(route: &Node<'_>, gone: &ResourceId) -> bool {
    let mut parts = route.before.into_iter().flat_map(walk);
    route.id.group == "gateway.networking.k8s.io"
        && route.id.namespace == gone.namespace
        && parts.any(|part| {
            text(part, "/group") == gone.group
                && text(part, "/kind") == gone.kind
                && text(part, "/name") == gone.name
        })
}

fn search(graph: &Graph<'_>, gone: &Node<'_>) -> Option<Edge> {
    let provided = graph.provided(gone, Side::Before);
    // Nothing refers to the writer of a Secret, but only to that Secret.
    let is_writer = SECRET_WRITERS.contains(&type_name(gone.id).as_str()) && !provided.is_empty();
    let own = (!is_writer).then_some(gone.id);
    let names: Vec<&str> = provided.iter().chain(own).map(|id| id.name.as_str()).collect();
    graph.request(|lists| names.iter().for_each(|name| required_lists::mentions(lists, name)));
    let has_name =
        |part: &Value| has_text(part, &|text| names.iter().any(|name| contains_name(text, name)));
    let refers = |object: &Value| {
        // An object that is named like its namespace is not meant by all that is in there.
        let metadata = members(object, "/metadata")
            .filter(|(field, _)| !matches!(*field, "name" | "namespace"));
        let mut parts =
            members(object, "").filter(|(field, _)| *field != "metadata").chain(metadata);
        parts.any(|(_, part)| has_name(part))
    };
    // An operator may derive the name from that of its object.
    let is_naming =
        |object: &Value| refers(object) || object.pointer("/metadata/name").is_some_and(has_name);
    let names_another = |node: &Node<'_>| {
        let sides = node.before.zip(node.after);
        sides.is_some_and(|(old, new)| !refers(new) && replaces_reference(old, new, gone.id))
    };
    let namesakes = namesakes(graph, gone);
    // In a namespace with such a Secret of its own, the bare name means that one.
    let means_namesake = |node: &Node<'_>| {
        namesakes.iter().any(|namesake| namesake.id.namespace == node.id.namespace)
            && !node.after.is_some_and(|object| refers_to_namespace(object, &gone.id.namespace))
    };
    let others = || {
        let nodes = graph.nodes.iter().filter(|node| node.id != gone.id);
        nodes.filter(|node| !means_namesake(node) && !means_other_account(node, gone))
    };
    let mut secrets = written_secrets(graph, gone, Side::Before);
    secrets.retain(|_| !gone.before.is_some_and(is_advertised));
    if others().any(|node| node.after.is_some_and(is_naming) && !names_another(node)) {
        return left_by_readers(gone, &secrets, &Vec::from_iter(others()));
    }
    // A deleted user shows whom an object served just as well as one that stops naming it.
    let former_user = others().find(|node| {
        if node.after.is_some() {
            return node.before.is_some_and(is_naming);
        }
        // What writes a Secret may name it too.
        if node.id.namespace == gone.id.namespace
            && node.before.is_some_and(|old| reads_secret(old, &secrets))
            && written_secrets(graph, node, Side::Before).is_empty()
        {
            return true;
        }
        if is_route_through(node, gone.id) {
            return true;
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
        None => return unread_secret(graph, gone, &namesakes),
    };
    Some(Evidence::Unnamed.edge(gone.id, witness.id))
}

/// For a Secret that is named like its application, so that other objects keep the word: its readers leave
/// it, and the word stays only where nothing speaks of a Secret.
fn left_by_readers(gone: &Node<'_>, secrets: &[ResourceId], others: &[&Node<'_>]) -> Option<Edge> {
    let may_read =
        |object: &Value| secrets.iter().any(|secret| may_name_secret(object, &secret.name, false));
    let has_namesake = |secret: &ResourceId| {
        others.iter().any(|node| node.after.is_some() && node.id.name == secret.name)
    };
    if !secrets.iter().all(has_namesake)
        || others.iter().any(|node| node.after.is_some_and(may_read))
    {
        return None;
    }
    let former_reader = others.iter().find(|node| {
        node.workload.is_some()
            && node.id.namespace == gone.id.namespace
            && node.before.is_some_and(|old| reads_secret(old, secrets))
    })?;
    Some(Evidence::Unread.edge(gone.id, former_reader.id))
}

/// Whether a value has a name in or below a field such as `existingSecret` or `auth`, beside `kind: Secret`,
/// or in a text that speaks of a Secret.
// Recursion is bounded by the depth limit that applies when the document is parsed.
fn may_name_secret(value: &Value, name: &str, is_about_secret: bool) -> bool {
    let has_word = |text: &str, words: &[&str]| {
        let text = text.to_ascii_lowercase();
        words.iter().any(|word| text.contains(word))
    };
    match value {
        Value::String(text) => {
            contains_name(text, name) && (is_about_secret || has_word(text, &["secret"]))
        }
        Value::Array(items) => {
            let has_option =
                items.iter().filter_map(Value::as_str).any(|item| has_word(item, &["secret"]));
            items.iter().any(|item| may_name_secret(item, name, is_about_secret || has_option))
        }
        Value::Object(fields) => {
            // The kind of a whole object says nothing about the names inside it.
            let is_reference = !fields.contains_key("metadata")
                && fields
                    .values()
                    .filter_map(Value::as_str)
                    .any(|text| has_word(text, &["secret"]));
            fields.iter().any(|(field, inner)| {
                let is_about_secret =
                    is_about_secret || is_reference || has_word(field, &SECRET_WORDS);
                may_name_secret(inner, name, is_about_secret)
            })
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// Whether a field of the `spec`, such as `existingSecret` or `tokenSecretRef`, names one of the Secrets.
fn reads_secret(object: &Value, secrets: &[ResourceId]) -> bool {
    let mut fields =
        object.get("spec").into_iter().flat_map(walk).flat_map(|part| members(part, ""));
    fields.any(|(field, value)| {
        let name = value.get("name").unwrap_or(value);
        let field = field.to_ascii_lowercase();
        ["secret", "secretname", "secretref", "secretkeyref"].iter().any(|end| field.ends_with(end))
            && secrets.iter().any(|secret| *name == *secret.name)
    })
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
