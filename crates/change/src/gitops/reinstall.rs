//! Finds applications that are uninstalled although Git still has their objects.

use std::collections::BTreeSet;

use serde_json::Value;

use super::application::{Application, Kind};
use super::discover::{Deployment, Node};
use super::flux;
use super::prune::why_left_behind;
use super::value::Fields;

/// What a controller cannot change without installing anew.
fn installation(one: &Application) -> [String; 4] {
    let storage = one.spec().text_or("storageNamespace", one.namespace());
    let [release, storage] = match one.kind == Kind::HelmRelease {
        true => [flux::release::name(one), format!("{storage} {}", one.default_namespace())],
        false => Default::default(),
    };
    [one.id(), one.destination.clone(), release, storage]
}

/// Those of `nodes` that `after` lacks or installs anew, and that take their objects with them.
pub(super) fn uninstalled<'d>(
    nodes: &[&'d Node],
    before: &Deployment,
    after: &Deployment,
) -> Vec<&'d Node> {
    let kept: BTreeSet<_> =
        after.nodes.iter().map(|node| installation(&node.application)).collect();
    let gone = nodes.iter().filter(|node| !kept.contains(&installation(&node.application)));
    gone.filter(|node| why_left_behind(&Value::Null, node, before, after).is_none())
        .copied()
        .collect()
}
