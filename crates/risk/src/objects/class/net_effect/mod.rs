//! What the changes of a plan do together. A right, a route or an open port that only moves to
//! another object is neither lost nor new. Each index is built when a rule first needs it.

pub(super) mod cilium;
mod edited_ingresses;
pub(super) mod generations;
pub(super) mod grants;
pub(super) mod network_policies;
pub(super) mod renamed_access;
pub(super) mod routes;
pub(super) mod successors;
pub(super) mod variable_hosts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Edge, Facts};
use serde_json::Value;

use self::cilium::CiliumPolicies;
use self::grants::Grants;
use self::network_policies::NetworkPolicies;
use self::renamed_access::RenamedAccess;
use self::routes::Routes;
use self::successors::Successors;
use super::aliases::{ADDITIVE, CERTAIN, MUTATING};
use super::change_kind::ChangeKind;
use super::rule_context::{Findings, RuleContext};
use crate::objects::assessment::ChangeView;
use crate::objects::facts::{Side, edge_types};
use crate::objects::object_fields::{annotation, text};
use crate::rules::quote;
use crate::rules::references::type_name;

/// The indexes of one plan.
pub(crate) struct NetEffect<'a> {
    cases: &'a [ChangeView<'a>],
    facts: &'a Facts,
    successors: OnceLock<Successors>,
    generations: OnceLock<BTreeMap<ResourceId, ResourceId>>,
    edited_ingresses: OnceLock<BTreeMap<ResourceId, ResourceId>>,
    updated_accounts: OnceLock<BTreeMap<String, ResourceId>>,
    grants: OnceLock<Grants>,
    routes: OnceLock<Routes>,
    network_policies: OnceLock<NetworkPolicies>,
    cilium_policies: OnceLock<CiliumPolicies>,
    new_service_selectors: OnceLock<BTreeSet<Option<String>>>,
    renamed_access: OnceLock<RenamedAccess>,
}

impl<'a> NetEffect<'a> {
    pub(super) fn new(cases: &'a [ChangeView<'a>], facts: &'a Facts) -> Self {
        Self {
            cases,
            facts,
            successors: OnceLock::new(),
            generations: OnceLock::new(),
            edited_ingresses: OnceLock::new(),
            updated_accounts: OnceLock::new(),
            grants: OnceLock::new(),
            routes: OnceLock::new(),
            network_policies: OnceLock::new(),
            cilium_policies: OnceLock::new(),
            new_service_selectors: OnceLock::new(),
            renamed_access: OnceLock::new(),
        }
    }

    /// The other name of an object that is deleted and created again with the same content.
    pub(super) fn other_name(&self, id: &ResourceId) -> Option<&ResourceId> {
        self.successors.get_or_init(|| Successors::new(self.cases)).other_name(id)
    }

    /// The other name of a ConfigMap or Secret that is generated anew.
    pub(super) fn other_generation(&self, id: &ResourceId) -> Option<&ResourceId> {
        self.generations.get_or_init(|| generations::pair(self.cases)).get(id)
    }

    /// The deleted or new Ingress that forms one edit with this one.
    pub(super) fn other_half_of_ingress(&self, id: &ResourceId) -> Option<&ResourceId> {
        self.edited_ingresses.get_or_init(|| edited_ingresses::pair(self.cases)).get(id)
    }

    /// A workload that runs as this subject of a binding, and gets a new image.
    pub(super) fn updated_workload(&self, subject: &str) -> Option<&ResourceId> {
        self.updated_accounts.get_or_init(|| grants::updated_accounts(self.cases)).get(subject)
    }

    pub(super) fn grants(&self) -> &Grants {
        self.grants.get_or_init(|| Grants::new(self.cases, self.facts))
    }

    pub(super) fn routes(&self) -> &Routes {
        self.routes.get_or_init(|| Routes::new(self.cases, self.facts))
    }

    pub(super) fn network_policies(&self) -> &NetworkPolicies {
        self.network_policies.get_or_init(|| NetworkPolicies::new(self.cases))
    }

    fn cilium_policies(&self) -> &CiliumPolicies {
        self.cilium_policies.get_or_init(|| CiliumPolicies::new(self.cases))
    }

    /// Whether a new Service has the selector of this one.
    pub(super) fn has_new_service_like(&self, service: &Value) -> bool {
        let selector = |service: &Value| service.pointer("/spec/selector").map(Value::to_string);
        let of_new = || self.creations("Service").map(|new| selector(new.after)).collect();
        self.new_service_selectors.get_or_init(of_new).contains(&selector(service))
    }

    fn renamed_access(&self) -> &RenamedAccess {
        self.renamed_access.get_or_init(|| RenamedAccess::new(self.cases))
    }

    /// The deleted objects of a kind.
    pub(super) fn deletions(
        &self,
        kind: &'a str,
    ) -> impl Iterator<Item = &'a ChangeView<'a>> + use<'a> {
        self.cases.iter().filter(move |case| case.after.is_null() && case.id.kind == kind)
    }

    /// The new objects of a kind.
    pub(super) fn creations(
        &self,
        kind: &'a str,
    ) -> impl Iterator<Item = &'a ChangeView<'a>> + use<'a> {
        let created =
            self.cases.iter().filter(|case| case.before.is_null() && !case.after.is_null());
        created.filter(move |case| case.id.kind == kind)
    }

    /// The objects of a kind that exist on both sides.
    pub(super) fn updates(
        &self,
        kind: &'a str,
    ) -> impl Iterator<Item = &'a ChangeView<'a>> + use<'a> {
        let kept = self.cases.iter().filter(|case| !case.before.is_null() && !case.after.is_null());
        kept.filter(move |case| case.id.kind == kind)
    }

    /// The edges of one type that start in a namespace.
    pub(super) fn edges_in(
        &self,
        namespace: &'a str,
        row: &'a str,
    ) -> impl Iterator<Item = &'a Edge> + use<'a> {
        let edges = self.facts.edges.iter();
        edges.filter(move |edge| {
            edge.from.namespace == namespace && edge_types::type_of(&edge.by) == row
        })
    }
}

/// Classifies a change that other changes of the plan make up for. Returns whether this is one.
pub(super) fn classify_if_balanced(context: &RuleContext<'_>, out: &mut Findings) -> bool {
    if renamed_access::is_renamed(context) {
        let class = if context.verb == ChangeKind::Create { ADDITIVE } else { MUTATING };
        out.add(class, CERTAIN, "plan.same-rights", "only names change; the rights stay the same");
        return true;
    }
    // The side on which other objects have to do what this one does on the other.
    let absent_on = match context.verb {
        ChangeKind::Delete => Side::After,
        ChangeKind::Create => Side::Before,
        ChangeKind::Update | ChangeKind::Replace | ChangeKind::NoOp => return false,
    };
    let is_deleted = absent_on == Side::After;
    if is_deleted && let Some(says) = describe_redundancy(context) {
        out.add(MUTATING, CERTAIN, "plan.redundant", says);
        return true;
    }
    if is_deleted && let Some(successor) = next_generation(context) {
        let says = format!("is generated anew as {}", quote::name(&successor.name));
        out.add(MUTATING, CERTAIN, "plan.regenerated", says);
        return true;
    }
    let other_name = context.plan().other_name(&context.case.id);
    let is_renamed = other_name.is_some() && successors::is_renamable(context.case);
    let is_balanced = is_renamed
        || grants::is_balanced(context, absent_on)
        || routes::is_balanced(context, absent_on)
        || network_policies::is_balanced(context, absent_on)
        || cilium::is_balanced(context, absent_on);
    if !is_balanced {
        return false;
    }
    let says = match (other_name.map(|id| quote::name(&id.name)), is_deleted) {
        (Some(name), true) => format!("is renamed to {name}, which does the same"),
        (Some(name), false) => format!("takes the place of {name}"),
        (None, _) if grants::grants_nothing(context, absent_on.other()) => {
            "gives no permission".to_owned()
        }
        (None, true) => "other objects do all that it did".to_owned(),
        (None, false) => "does no more than other objects of this plan did".to_owned(),
    };
    out.add(if is_deleted { MUTATING } else { ADDITIVE }, CERTAIN, "plan.same-effect", says);
    true
}

/// The object that takes the place of a generated one, if no pod still needs the old name.
fn next_generation<'a>(context: &RuleContext<'a>) -> Option<&'a ResourceId> {
    let successor = context.plan().other_generation(&context.case.id)?;
    let uses = [edge_types::CONFIG, edge_types::SECRET, edge_types::TLS];
    let is_needed = uses.into_iter().flat_map(|row| context.incoming(row)).any(|edge| edge.after);
    let has_own_rules = context.case.rules.has_own_entry(&type_name(&context.case.id));
    // Its users are outside the cluster, and its successor is another token.
    let is_token = text(context.before(), "/type") == "kubernetes.io/service-account-token";
    (!is_needed && !has_own_rules && !is_token).then_some(successor)
}

/// Why nothing changes without a deleted object, if that is so.
fn describe_redundancy(context: &RuleContext<'_>) -> Option<String> {
    if let Some(edge) = context.outgoing(edge_types::TWIN).next() {
        return Some(format!("{} stays, and does the same", quote::object(&edge.to)));
    }
    let canary =
        |name| annotation(context.before(), &format!("nginx.ingress.kubernetes.io/canary{name}"));
    let is_idle = context.kind() == "Ingress"
        && canary("") == "true"
        && matches!(canary("-weight"), "" | "0")
        && canary("-by-header").is_empty()
        && canary("-by-cookie").is_empty();
    is_idle.then(|| "as a canary with weight 0, it gets no requests".to_owned())
}
