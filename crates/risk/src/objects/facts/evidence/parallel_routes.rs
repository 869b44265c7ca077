//! Evidence that a deleted Ingress ends a move to the Gateway API: its HTTPRoutes are there already.

use countersign_manifest::document::effect::Edge;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::class::parallel_routes;
use crate::objects::facts::graph::Graph;
use crate::objects::facts::required_lists;

const ROUTE: (&str, &str) = ("gateway.networking.k8s.io", "HTTPRoute");

pub(super) fn evidence(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let is_deleted_ingress = change.id.group == "networking.k8s.io"
        && change.id.kind == "Ingress"
        && change.after.is_null();
    if !is_deleted_ingress || change.before.pointer("/spec/defaultBackend").is_some() {
        return None;
    }
    let namespace = change.id.namespace.as_str();
    graph.request(|lists| required_lists::add_kind(lists, ROUTE, namespace));
    let neighbors = graph.in_namespace(namespace).filter(|node| !node.changed);
    let (ids, routes): (Vec<_>, Vec<_>) = neighbors
        .filter(|node| (node.id.group.as_str(), node.id.kind.as_str()) == ROUTE)
        .filter_map(|node| Some((node.id, node.after?)))
        .unzip();
    let serving = parallel_routes(change.before, &routes, namespace)?;
    Some(Evidence::ParallelRoute.edge(&change.id, ids.get(*serving.last()?)?))
}
