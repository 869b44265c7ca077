//! Compares the scope of an object that admits others with the users that the folder has.

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::class::matches_repository;
use crate::objects::facts::declared_links::edge;
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::implicit_dependents::namespace_labels;
use crate::objects::facts::{edge_types, required_lists};
use crate::objects::label_selector::matches;
use crate::objects::object_fields::{has_text, id, list, members, strings, text};
use crate::rules::pattern::glob;
use crate::rules::references::type_name;

/// Whether a scope admits a user on one side of the plan; `None` if the folder does not tell.
type Admits<'f> = &'f dyn Fn(&Value, &Node<'_>, Side) -> Option<bool>;

/// An edge to a user that an update shuts out, or else the evidence that there is none.
pub(super) fn compare(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let differs = |fields: &[&str]| fields.iter().any(|field| change.differs(field));
    match type_name(&change.id).as_str() {
        "argoproj.io/AppProject" if differs(&["/spec/sourceRepos", "/spec/destinations"]) => {
            compare_users(change, &applications(graph, change), &project_admits)
        }
        "external-secrets.io/ClusterSecretStore" if differs(&["/spec/conditions"]) => {
            let admits = |store: &Value, user: &Node<'_>, side| {
                store_admits(graph, store, &user.id.namespace, side)
            };
            compare_users(change, &store_users(graph, change), &admits)
        }
        "/ConfigMap" if differs(&[SNIPPETS_ALLOWED, RISK_LEVEL]) => {
            let admits = |settings: &Value, _: &Node<'_>, _| Some(admits_snippets(settings));
            compare_users(change, &snippet_users(graph), &admits)
        }
        "networking.istio.io/VirtualService" if differs(&["/spec/exportTo"]) => {
            exported_to_gateways(change)
        }
        _ => None,
    }
}

fn compare_users(change: &ChangeView<'_>, users: &[&Node<'_>], admits: Admits<'_>) -> Option<Edge> {
    let mut kept = None;
    let mut is_certain = true;
    for user in users {
        match Side::BOTH.map(|side| admits(change.on(side), user, side)) {
            [Some(true), Some(false)] => {
                return Some(edge(&change.id, user.id, edge_types::SHUT_OUT));
            }
            [_, Some(true)] => kept = kept.or(Some(user.id)),
            [Some(false), _] => {}
            [Some(true) | None, Some(false) | None] => is_certain = false,
        }
    }
    kept.filter(|_| is_certain).map(|user| Evidence::UsersAdmitted.edge(&change.id, user))
}

/// The Applications of a project, and the ApplicationSets that may generate some.
fn applications<'g, 'a>(graph: &'g Graph<'a>, project: &ChangeView<'_>) -> Vec<&'g Node<'a>> {
    let group = project.id.group.as_str();
    graph.request(|lists| required_lists::add_kind(lists, (group, "*"), ""));
    let is_member = |object: &Value| {
        let generated = text(object, "/spec/template/spec/project");
        [text(object, "/spec/project"), generated].contains(&project.id.name.as_str())
            || generated.contains("{{")
    };
    let nodes = graph.nodes.iter().filter(|node| node.id.group == group);
    nodes.filter(|node| node.after.is_some_and(is_member)).collect()
}

/// Source: Argo CD documentation, "Projects".
fn project_admits(project: &Value, user: &Node<'_>, side: Side) -> Option<bool> {
    let application = user.on(side).filter(|_| user.id.kind == "Application")?;
    let has_denials = has_text(project.get("spec")?, &|pattern| pattern.starts_with('!'));
    if has_denials {
        return None;
    }
    let single = application.pointer("/spec/source");
    let mut sources = list(application, "/spec/sources").iter().chain(single);
    let has_sources = sources.all(|source| {
        let mut patterns = strings(project, "/spec/sourceRepos");
        patterns.any(|pattern| matches_repository(pattern, text(source, "/repoURL")))
    });
    let destination = application.pointer("/spec/destination")?;
    let mut places = list(project, "/spec/destinations").iter();
    let is_at = |place: &Value, field| glob(text(place, field), text(destination, field));
    let cluster = if text(destination, "/server").is_empty() { "/name" } else { "/server" };
    if has_sources && places.clone().any(|one| is_at(one, cluster) && is_at(one, "/namespace")) {
        return Some(true);
    }
    // Only Argo CD knows which name belongs to which server.
    let is_comparable = places.all(|place| !text(place, cluster).is_empty());
    (!has_sources || is_comparable).then_some(false)
}

fn store_users<'g, 'a>(graph: &'g Graph<'a>, store: &ChangeView<'_>) -> Vec<&'g Node<'a>> {
    let group = store.id.group.as_str();
    graph.request(|lists| required_lists::add_kind(lists, (group, "*"), ""));
    let is_user = |node: &&Node<'_>| {
        let spec = node.after.and_then(|object| object.get("spec"));
        node.id.group == group
            && !node.id.kind.ends_with("Store")
            && spec.is_some_and(|spec| has_text(spec, &|text| text == store.id.name))
    };
    graph.nodes.iter().filter(is_user).collect()
}

/// Source: External Secrets documentation, "ClusterSecretStore". One condition is enough.
fn store_admits(graph: &Graph<'_>, store: &Value, namespace: &str, side: Side) -> Option<bool> {
    // A ClusterExternalSecret chooses its namespaces itself.
    if namespace.is_empty() {
        return None;
    }
    let conditions = list(store, "/spec/conditions");
    let mut admits = Some(conditions.is_empty());
    for condition in conditions {
        let by_selector = match condition.get("namespaceSelector") {
            Some(selector) => selects_namespace(graph, selector, namespace, side),
            None => Some(false),
        };
        if by_selector == Some(true) || strings(condition, "/namespaces").any(|n| n == namespace) {
            return Some(true);
        }
        if by_selector.is_none() || condition.get("namespaceRegexes").is_some() {
            admits = None;
        }
    }
    admits
}

/// `None` if that depends on the labels of a Namespace which the folder lacks.
pub(super) fn selects_namespace(
    graph: &Graph<'_>,
    selector: &Value,
    name: &str,
    side: Side,
) -> Option<bool> {
    graph.request(required_lists::namespaces);
    let namespace = id("", "Namespace", "", name);
    let object = graph.node(&namespace).and_then(|node| node.on(side));
    let labels = namespace_labels(&namespace, object.unwrap_or(&Value::Null));
    let is_selected = matches(selector, labels.as_ref());
    (is_selected || object.is_some()).then_some(is_selected)
}

const SNIPPETS_ALLOWED: &str = "/data/allow-snippet-annotations";
const RISK_LEVEL: &str = "/data/annotations-risk-level";

fn snippet_users<'g, 'a>(graph: &'g Graph<'a>) -> Vec<&'g Node<'a>> {
    let (group, kind) = required_lists::INGRESS;
    graph.request(|lists| required_lists::add_kind(lists, (group, kind), ""));
    let has_snippet = |ingress: &Value| {
        let mut keys = members(ingress, "/metadata/annotations").map(|(key, _)| key);
        keys.any(|key| key.starts_with("nginx.ingress.") && key.ends_with("-snippet"))
    };
    let ingresses = graph.of_kind(group, kind).map(|(_, ingress)| ingress);
    ingresses.filter(|ingress| ingress.after.is_some_and(has_snippet)).collect()
}

/// ingress-nginx rates snippets as critical. The default of its level depends on its version.
fn admits_snippets(settings: &Value) -> bool {
    text(settings, SNIPPETS_ALLOWED) == "true"
        && matches!(text(settings, RISK_LEVEL), "" | "Critical")
}

/// A VirtualService that is bound to gateways alone needs to be seen only in their namespaces.
fn exported_to_gateways(change: &ChangeView<'_>) -> Option<Edge> {
    let own = change.id.namespace.as_str();
    let mut witness = None;
    for gateway in strings(change.after, "/spec/gateways") {
        let (namespace, name) = gateway.split_once('/').unwrap_or((own, gateway));
        let mut exports = strings(change.after, "/spec/exportTo");
        let is_exported = exports.any(|to| to == namespace || (to == "." && namespace == own));
        // A name with dots is an older way to say in which namespace the gateway is.
        if name == "mesh" || name.contains('.') || !is_exported {
            return None;
        }
        witness = Some(id(&change.id.group, "Gateway", namespace, name));
    }
    Some(Evidence::UsersAdmitted.edge(&change.id, &witness?))
}
