//! Evidence that a chart edits a role which only its own accounts hold. Charts give their programs
//! the permissions that the chosen values need.

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::Graph;
use crate::objects::facts::properties::binding_subjects;
use crate::objects::facts::{edge_types, required_lists};
use crate::objects::object_fields::{RBAC, id, label, members};

pub(super) fn evidence(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    if change.id.group != RBAC || !change.differs("/rules") {
        return None;
    }
    if members(change.before, "/metadata/labels").any(|(key, _)| key.contains("aggregate-to-")) {
        return None;
    }
    // Labels that the change adds prove nothing, so the old side counts.
    let release = release_of(change.before)?;
    let mut witness = None;
    for edge in graph.incoming(&change.id, &[edge_types::GRANTS, edge_types::AGGREGATES]) {
        let binding = graph.node(&edge.from).filter(|_| edge.by == edge_types::GRANTS)?;
        for subject in binding_subjects(binding.id, binding.before?) {
            let (namespace, name) = subject.strip_prefix("ServiceAccount ")?.split_once('/')?;
            graph.request(|lists| {
                required_lists::add_kind(lists, ("", "ServiceAccount"), namespace)
            });
            let account = graph.node(&id("", "ServiceAccount", namespace, name))?;
            if release_of(account.before?)? != release {
                return None;
            }
            witness = Some(account.id);
        }
    }
    Some(Evidence::OwnRole.edge(&change.id, witness?))
}

/// The chart and the name of the release, from Helm's standard labels.
fn release_of(object: &Value) -> Option<(&str, &str)> {
    let chart = label(object, "helm.sh/chart");
    (!chart.is_empty()).then(|| (chart, label(object, "app.kubernetes.io/instance")))
}
