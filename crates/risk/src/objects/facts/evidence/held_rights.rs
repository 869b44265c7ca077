//! Evidence that a role or binding gives no takeover that its accounts did not have. Charts often add
//! a second role for a sidecar, which repeats what the first one allows.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::hook;
use serde_json::Value;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::class::{
    MAX_BINDINGS, adds_takeover, is_built_in_role, is_takeover_only_if_wide,
};
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::properties::{binding_subjects, bound_role};
use crate::objects::facts::{edge_types, kept_grants, references, required_lists};
use crate::objects::object_fields::{RBAC, list, members};

pub(super) fn evidence(graph: &Graph<'_>, cases: &[ChangeView<'_>]) -> Vec<Edge> {
    let search = Search { graph, unchanged_bindings: OnceCell::new() };
    let changes = cases.iter().filter(|change| change.id.group == RBAC && !change.after.is_null());
    changes
        .filter_map(|change| {
            let witness = match change.id.kind.as_str() {
                "Role" | "ClusterRole" => search.for_role(change),
                _ => search.for_binding(change),
            };
            let held = witness.map(|witness| Evidence::AlreadyHeld.edge(&change.id, witness));
            held.or_else(|| only_role_bindings(graph, change))
        })
        .collect()
}

/// An old ClusterRole may be bound in other repositories, and an aggregated one through other roles.
fn has_unseen_holders(role: &ChangeView<'_>) -> bool {
    let mut labels = members(role.after, "/metadata/labels");
    (role.id.kind == "ClusterRole" && !role.before.is_null())
        || is_built_in_role(&role.id.name)
        || labels.any(|(key, _)| key.contains("aggregate"))
}

/// Such a ClusterRole allows no more than a Role in each namespace of its bindings.
fn only_role_bindings(graph: &Graph<'_>, role: &ChangeView<'_>) -> Option<Edge> {
    if role.id.kind != "ClusterRole"
        || has_unseen_holders(role)
        || !is_takeover_only_if_wide(list(role.after, "/rules"))
    {
        return None;
    }
    let mut users = graph.incoming(&role.id, &[edge_types::GRANTS, edge_types::AGGREGATES]);
    users.retain(|user| user.after);
    // The rule for a binding judges its subjects only if those are new.
    let is_new_role_binding = |user: &Edge| {
        let binding = graph.node(&user.from).filter(|_| user.from.kind == "RoleBinding");
        binding.is_some_and(|binding| binding.before.is_none())
    };
    let witness = users.first().filter(|_| users.iter().all(is_new_role_binding))?;
    Some(Evidence::OnlyRoleBindings.edge(&role.id, &witness.from))
}

/// Each of its searches finds an unchanged binding as the witness.
struct Search<'g, 'a> {
    graph: &'g Graph<'a>,
    unchanged_bindings: OnceCell<BTreeMap<String, Vec<&'g Node<'a>>>>,
}

impl<'g> Search<'g, '_> {
    fn for_role(&self, role: &ChangeView<'_>) -> Option<&'g ResourceId> {
        let rules = list(role.after, "/rules");
        if has_unseen_holders(role) || !adds_takeover(list(role.before, "/rules"), rules) {
            return None;
        }
        let mut witness = None;
        let users = self.graph.incoming(&role.id, &[edge_types::GRANTS, edge_types::AGGREGATES]);
        for user in users.iter().filter(|user| user.after) {
            let binding = self.graph.node(&user.from).filter(|_| user.by == edge_types::GRANTS)?;
            witness = Some(self.for_subjects(binding.id, binding.after?, rules)?);
        }
        witness
    }

    fn for_binding(&self, binding: &ChangeView<'_>) -> Option<&'g ResourceId> {
        if !binding.differs("/subjects") && !binding.differs("/roleRef") {
            return None;
        }
        let rules = self.rules_of(&bound_role(&binding.id, binding.after)?, Side::After)?;
        adds_takeover(&[], rules).then(|| self.for_subjects(&binding.id, binding.after, rules))?
    }

    fn for_subjects(
        &self,
        id: &ResourceId,
        binding: &Value,
        rules: &[Value],
    ) -> Option<&'g ResourceId> {
        let mut witness = None;
        for subject in binding_subjects(id, binding) {
            // Without a namespace, two subjects of one name may be different accounts.
            let (namespace, _) = subject.strip_prefix("ServiceAccount ")?.split_once('/')?;
            let others = self.bindings_beside(id, &subject).filter(|_| !namespace.is_empty())?;
            let roles = others.iter().filter_map(|other| bound_role(other.id, other.before?));
            let held = roles.filter_map(|role| self.rules_of(&role, Side::Before)).flatten();
            if adds_takeover(&Vec::from_iter(held.cloned()), rules) {
                return None;
            }
            witness = others.first().map(|other| other.id);
        }
        witness
    }

    /// The other bindings of a subject that are always there, and apply wherever `binding` does.
    fn bindings_beside(&self, binding: &ResourceId, subject: &str) -> Option<Vec<&'g Node<'g>>> {
        let all =
            self.unchanged_bindings.get_or_init(|| kept_grants::unchanged_bindings(self.graph));
        let own = all.get(subject).filter(|own| own.len() <= MAX_BINDINGS)?;
        let applies = |other: &&Node<'_>| {
            other.id.kind == "ClusterRoleBinding"
                || (!binding.namespace.is_empty() && other.id.namespace == binding.namespace)
        };
        let others = own.iter().copied().filter(applies).filter(|other| other.id != binding);
        Some(others.filter(|other| !other.before.is_some_and(hook::is_hook)).collect())
    }

    /// The rules of a role, if the folder has them.
    fn rules_of(&self, role: &ResourceId, side: Side) -> Option<&'g [Value]> {
        self.graph.request(|lists| required_lists::for_object(lists, references::key(role)));
        let object = self.graph.node(role)?.on(side)?;
        let is_known = object.get("aggregationRule").is_none()
            && (side == Side::After || !hook::is_hook(object));
        is_known.then(|| list(object, "/rules"))
    }
}
