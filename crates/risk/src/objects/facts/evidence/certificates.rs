//! Evidence that an edited certificate still serves its clients.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Side};
use crate::objects::facts::required_lists;
use crate::objects::object_fields::{has_text, id, strings, text};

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
        let [former, remaining] = Side::BOTH.map(|side| {
            let mut others = graph.nodes.iter().filter(|node| *node.id != change.id);
            others.find(|node| {
                node.on(side).is_some_and(|object| has_text(object, &|text| text.contains(end)))
            })
        });
        witness = Some(former.filter(|_| remaining.is_none())?.id);
    }
    Some(Evidence::NamesUnused.edge(&change.id, witness?))
}

fn is_certificate(change: &ChangeView<'_>) -> bool {
    change.id.group == GROUP && change.id.kind == "Certificate"
}
