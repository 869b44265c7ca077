//! The traffic that Cilium's policies allow, however their rules are arranged. Policies add up, so
//! those that a plan changes in one namespace are compared together.

mod permissions;

use std::collections::BTreeMap;

use countersign_core::document::ids::ResourceId;
use serde_json::Value;

use self::permissions::{Permission, Rule, Subjects};
use super::network_policies::{Direction, MAX_POLICIES};
use crate::objects::assessment::ChangeView;
use crate::objects::class::rule_context::RuleContext;
use crate::objects::facts::Side;
use crate::objects::object_fields::{list, members};

/// Further combinations of a peer and a port count as possible differences, which bounds the work.
const MAX_PERMISSIONS: usize = 2_000;
/// The fields of a part that has no rules which deny.
const PLAIN_FIELDS: [&str; 7] = [
    "description",
    "egress",
    "enableDefaultDeny",
    "endpointSelector",
    "ingress",
    "labels",
    "nodeSelector",
];

pub(in crate::objects::class) fn is_policy(id: &ResourceId) -> bool {
    id.group == "cilium.io" && id.kind.ends_with("NetworkPolicy")
}

/// The policies that a plan changes, by namespace.
pub(in crate::objects::class) struct CiliumPolicies(BTreeMap<String, Vec<ResourceId>>);

impl CiliumPolicies {
    pub(super) fn new(cases: &[ChangeView<'_>]) -> Self {
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for case in cases.iter().filter(|case| is_policy(&case.id)) {
            all.entry(case.id.namespace.to_string()).or_default().push(case.id.clone());
        }
        all.retain(|_, policies| policies.len() <= MAX_POLICIES);
        Self(all)
    }
}

/// The `spec` of a policy, or an item of its `specs`.
#[derive(Clone, Copy)]
struct Part<'p> {
    subjects: Subjects<'p>,
    body: &'p Value,
}

fn parts(policy: &Value) -> Vec<Part<'_>> {
    let bodies = policy.get("spec").into_iter().chain(list(policy, "/specs"));
    bodies.filter(|body| members(body, "").next().is_some()).map(Part::new).collect()
}

impl<'p> Part<'p> {
    fn new(body: &'p Value) -> Self {
        let subjects = match (body.get("endpointSelector"), body.get("nodeSelector")) {
            (Some(pods @ Value::Object(_)), None) => Subjects::Pods(pods),
            (None, Some(nodes @ Value::Object(_))) => Subjects::Nodes(nodes),
            _ => Subjects::Missing,
        };
        Self { subjects, body }
    }

    fn rules(self, direction: Direction) -> impl Iterator<Item = Rule<'p>> {
        let bodies = list(self.body, &format!("/{}", direction.field()));
        bodies.iter().map(move |body| Rule { subjects: self.subjects, body, direction })
    }

    /// Whether Cilium refuses the whole policy because of this part.
    fn spoils_policy(self) -> bool {
        let mut rules = Direction::BOTH.into_iter().flat_map(|direction| self.rules(direction));
        let is_empty = ["/ingress", "/ingressDeny", "/egress", "/egressDeny"]
            .iter()
            .all(|rules| list(self.body, rules).is_empty());
        self.subjects == Subjects::Missing || is_empty || rules.any(Rule::combines_peers)
    }

    /// Whether it only allows traffic, and denies the rest.
    fn is_plain(self) -> bool {
        members(self.body, "").all(|(field, _)| PLAIN_FIELDS.contains(&field))
    }

    /// Whether it denies the traffic that no rule allows.
    fn limits(self, direction: Direction) -> bool {
        let field = direction.field();
        match self.body.pointer(&format!("/enableDefaultDeny/{field}")) {
            Some(Value::Bool(is_on)) => *is_on,
            _ => [format!("/{field}"), format!("/{field}Deny")]
                .iter()
                .any(|rules| !list(self.body, rules).is_empty()),
        }
    }
}

/// Whether an object is a policy that Cilium refuses as a whole.
pub(in crate::objects) fn is_refused_by_cilium(id: &ResourceId, policy: &Value) -> bool {
    is_policy(id) && parts(policy).into_iter().any(Part::spoils_policy)
}

/// Whether the comparison of traffic tells all that an edit of the selectors does. It ignores the selector
/// of an only part, and the rules that deny.
pub(in crate::objects::class) fn compares_selectors(change: &ChangeView<'_>) -> bool {
    let [old, new] = [change.before, change.after].map(parts);
    if new.iter().any(|part| part.spoils_policy()) {
        return false;
    }
    if let ([old], [new]) = (old.as_slice(), new.as_slice()) {
        return old.subjects == new.subjects;
    }
    let [old_denials, new_denials] =
        [old, new].map(|parts| {
            let denying = parts.into_iter().filter(|part| !part.is_plain());
            Vec::from_iter(denying.map(|part| {
                (part.subjects, part.body.get("ingressDeny"), part.body.get("egressDeny"))
            }))
        });
    old_denials == new_denials
}

/// Whether a policy with one part, which denies nothing by a rule, keeps its pods and gets further ones.
pub(in crate::objects::class) fn selects_further_pods(change: &ChangeView<'_>) -> bool {
    let [old, new] = [change.before, change.after].map(parts);
    let ([old], [new]) = (old.as_slice(), new.as_slice()) else { return false };
    matches!(new.subjects, Subjects::Pods(_))
        && new.is_plain()
        && !new.spoils_policy()
        && new.subjects.covers(old.subjects)
        && !old.subjects.covers(new.subjects)
}

/// One side of a changed policy, to be held against the other side of the plan.
pub(in crate::objects::class) struct Comparison<'p> {
    own: Vec<Part<'p>>,
    /// The parts of all changed policies of its namespace, itself included, on the other side.
    others: Vec<Part<'p>>,
}

/// What one side allows and the other does not.
#[derive(Default)]
pub(in crate::objects::class) struct Surplus {
    /// Some traffic certainly is. The text names its port, if it has one.
    pub(in crate::objects::class) certain: Option<String>,
    /// Some may be, because a rule has settings that are not compared, or too many combinations.
    pub(in crate::objects::class) is_possible: bool,
    /// Some that certainly is, is with any address.
    pub(in crate::objects::class) includes_world: bool,
    /// Some that may be, is with any address.
    pub(in crate::objects::class) may_include_world: bool,
}

impl Surplus {
    fn is_none(&self) -> bool {
        self.certain.is_none() && !self.is_possible
    }
}

impl<'p> Comparison<'p> {
    pub(in crate::objects::class) fn new(context: &RuleContext<'p>, side: Side) -> Self {
        let own = parts(context.case.on(side));
        let mut others = parts(context.case.on(side.other()));
        // The rule file reports an edited selector, so the only part is compared with itself.
        if let ([own], [other]) = (own.as_slice(), others.as_mut_slice()) {
            other.subjects = own.subjects;
        }
        let changed = context.plan().cilium_policies().0.get(context.case.id.namespace.as_str());
        for id in changed.into_iter().flatten().filter(|id| **id != context.case.id) {
            let Some(neighbor) = context.change_for(id) else { continue };
            let of_neighbor = parts(neighbor.on(side.other()));
            if !of_neighbor.iter().any(|part| part.spoils_policy()) {
                others.extend(of_neighbor);
            }
        }
        Self { own, others }
    }

    /// Whether the other side also limits all pods whose traffic this side limits.
    pub(in crate::objects::class) fn is_limited_on_both(&self, direction: Direction) -> bool {
        let limiting = Vec::from_iter(self.others.iter().filter(|part| part.limits(direction)));
        let mut own = self.own.iter().filter(|part| part.limits(direction));
        own.all(|part| limiting.iter().any(|other| other.subjects.covers(part.subjects)))
    }

    pub(in crate::objects::class) fn surplus(&self, direction: Direction) -> Surplus {
        let [own, others] = [&self.own, &self.others]
            .map(|parts| Vec::from_iter(parts.iter().flat_map(|part| part.rules(direction))));
        let (compared, uncompared): (Vec<_>, Vec<_>) =
            others.iter().copied().partition(|rule| rule.is_compared());
        let allowed = first_permissions(&compared);
        let perhaps_allowed = first_permissions(&uncompared);
        let is_cut = allowed.len().max(perhaps_allowed.len()) == MAX_PERMISSIONS;

        let mut surplus = Surplus::default();
        let mut budget = MAX_PERMISSIONS;
        for rule in own.iter().filter(|rule| !others.contains(rule)) {
            let is_compared = rule.is_compared();
            surplus.is_possible |= !is_compared;
            for asked in rule.permissions() {
                if budget == 0 {
                    surplus.is_possible = true;
                    surplus.may_include_world |= rule.is_for_world();
                    break;
                }
                budget -= 1;
                if is_compared && is_among(&asked, &allowed) {
                    continue;
                }
                if !is_compared || is_cut || is_among(&asked, &perhaps_allowed) {
                    surplus.is_possible = true;
                    surplus.may_include_world |= asked.is_for_world();
                } else {
                    surplus.certain.get_or_insert_with(|| asked.describe_port());
                    surplus.includes_world |= asked.is_for_world();
                }
            }
        }
        // Such a rule of the other side takes away what the rules beside it allow.
        let mut restrictions =
            uncompared.iter().filter(|rule| rule.limits_others() || rule.combines_peers());
        surplus.is_possible |= restrictions.any(|rule| !own.contains(rule));
        surplus
    }
}

fn first_permissions<'p>(rules: &[Rule<'p>]) -> Vec<Permission<'p>> {
    rules.iter().flat_map(|rule| rule.permissions()).take(MAX_PERMISSIONS).collect()
}

fn is_among<'p>(asked: &Permission<'p>, allowed: &[Permission<'p>]) -> bool {
    allowed.iter().any(|wide| wide.covers(asked))
}

/// Whether other policies of the plan limit and allow all that a new or deleted one does.
pub(super) fn is_balanced(context: &RuleContext<'_>, absent_on: Side) -> bool {
    if !is_policy(&context.case.id) {
        return false;
    }
    let comparison = Comparison::new(context, absent_on.other());
    !comparison.others.is_empty()
        && comparison.own.iter().all(|part| part.is_plain() && !part.spoils_policy())
        && Direction::BOTH.into_iter().all(|direction| {
            comparison.is_limited_on_both(direction) && comparison.surplus(direction).is_none()
        })
}
