//! Evidence that an edited certificate still serves its clients.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::class::has_variable;
use crate::objects::facts::graph::Graph;
use crate::objects::facts::required_lists;
use crate::objects::object_fields::{has_text, id, list, strings, text};
use crate::rules::pattern::glob;

const GROUP: &str = "cert-manager.io";
const PRODUCTION: &str = "https://acme-v02.api.letsencrypt.org/directory";
const STAGING: &str = "https://acme-staging-v02.api.letsencrypt.org/directory";

/// No client trusts the staging server of Let's Encrypt, so none is lost by leaving it.
pub(super) fn public_issuer(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    if !is_certificate(change) || !change.differs("/spec/issuerRef") {
        return None;
    }
    let issuer_of = |certificate: &Value| {
        if !matches!(text(certificate, "/spec/issuerRef/group"), "" | GROUP) {
            return None;
        }
        let (kind, namespace) = match text(certificate, "/spec/issuerRef/kind") {
            "ClusterIssuer" => ("ClusterIssuer", ""),
            _ => ("Issuer", change.id.namespace.as_str()),
        };
        graph.request(|lists| required_lists::add_kind(lists, (GROUP, kind), namespace));
        graph.node(&id(GROUP, kind, namespace, text(certificate, "/spec/issuerRef/name")))
    };
    let [old, new] = [change.before, change.after].map(issuer_of);
    let (old, new) = old.zip(new)?;
    let servers = [old.before?, new.after?].map(|issuer| text(issuer, "/spec/acme/server"));
    matches!(servers, [PRODUCTION | STAGING, PRODUCTION])
        .then(|| Evidence::PublicIssuer.edge(&change.id, new.id))
}

/// The names that a certificate loses go together with the routes and listeners that had them.
pub(super) fn unused_names(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let other_uses = ["/spec/ipAddresses", "/spec/uris", "/spec/usages"];
    if !is_certificate(change) || other_uses.iter().any(|field| change.differs(field)) {
        return None;
    }
    let [old, new] = [change.before, change.after]
        .map(|certificate| BTreeSet::from_iter(strings(certificate, "/spec/dnsNames")));
    let mut witness = None;
    for name in old.difference(&new) {
        let end = name.trim_start_matches('*');
        graph.request(|lists| required_lists::mentions(lists, end.trim_start_matches('.')));
        let is_named = |text: &str| text.contains(end);
        let is_covered = |text: &str| text.starts_with("*.") && glob(text, name);
        let others = graph.nodes.iter().filter(|node| *node.id != change.id);
        let mut new_objects = others.clone().filter_map(|node| node.after);
        if new_objects.any(|object| has_text(object, &|text| is_named(text) || is_covered(text))) {
            return None;
        }
        let mut former =
            others.filter(|node| node.before.is_some_and(|old| has_text(old, &is_named)));
        witness = Some(former.clone().next()?.id);
        // A route without hosts serves all, and a variable may stand for the same name.
        let may_keep_name = |user: &Value| {
            (text(user, "/kind").ends_with("Route") && list(user, "/spec/hostnames").is_empty())
                || has_text(user, &|text| has_variable(text) && !new.contains(text))
        };
        if former.any(|node| node.after.is_some_and(may_keep_name)) {
            return None;
        }
    }
    Some(Evidence::NamesUnused.edge(&change.id, witness?))
}

fn is_certificate(change: &ChangeView<'_>) -> bool {
    change.id.group == GROUP && change.id.kind == "Certificate"
}
