//! Evidence that nobody loses a role, because its binding named accounts that do not exist. Charts
//! often keep the roles of components that are turned off.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::Graph;
use crate::objects::facts::possible_creators::may_be_created;
use crate::objects::facts::properties::binding_subjects;
use crate::objects::facts::required_lists;
use crate::objects::object_fields::{id, service_account, template};

pub(super) fn evidence(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    if change.id.group != "rbac.authorization.k8s.io" || change.before.is_null() {
        return None;
    }
    let mut lost = binding_subjects(&change.id, change.before);
    if !change.differs("/roleRef") {
        lost = &lost - &binding_subjects(&change.id, change.after);
    }
    let mut witness = None;
    for subject in &lost {
        witness = Some(witness_of_absence(graph, &change.id, subject)?);
    }
    Some(Evidence::AbsentAccounts.edge(&change.id, witness?))
}

/// A workload which shows that the folder has the namespace of an account, if it has no such account.
fn witness_of_absence<'a>(
    graph: &Graph<'a>,
    binding: &ResourceId,
    subject: &str,
) -> Option<&'a ResourceId> {
    let (namespace, name) = subject.strip_prefix("ServiceAccount ")?.split_once('/')?;
    // The cluster itself brings accounts to its own namespaces.
    if namespace.is_empty() || namespace.starts_with("kube-") || name == "default" {
        return None;
    }
    graph.request(|lists| required_lists::contents(lists, namespace));
    let account = id("", "ServiceAccount", namespace, name);
    let is_declared = graph.node(&account).is_some();
    if is_declared || may_be_created(graph, binding, &account) {
        return None;
    }
    let mut witness = None;
    for node in graph.in_namespace(namespace) {
        let pod = node.after.and_then(|object| template(&node.id.group, &node.id.kind, object));
        match pod {
            Some(pod) if service_account(pod) == name => return None,
            Some(_) => witness = witness.or(Some(node.id)),
            None => {}
        }
    }
    witness
}
