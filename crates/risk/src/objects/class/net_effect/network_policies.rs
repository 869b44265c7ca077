//! The traffic that NetworkPolicies allow. Policies add up, so those of a plan that select the same
//! pods are compared together.
//!
//! Source: Kubernetes documentation, "Network Policies".

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use serde_json::Value;

use crate::objects::assessment::ChangeView;
use crate::objects::class::rule_context::RuleContext;
use crate::objects::facts::Side;
use crate::objects::object_fields::{isolates, list, number, protocol, strings, text};
use crate::objects::selectors::Requirements;
use crate::rules::quote;
use crate::rules::ranges::Admitted;

/// Of more policies for the same pods, each is judged alone, which keeps the work linear.
pub(super) const MAX_POLICIES: usize = 64;

/// The direction of traffic, as seen from the selected pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::objects::class) enum Direction {
    Ingress,
    Egress,
}

impl Direction {
    pub(in crate::objects::class) const BOTH: [Self; 2] = [Self::Ingress, Self::Egress];

    /// Its name in `policyTypes`.
    pub(in crate::objects::class) fn name(self) -> &'static str {
        match self {
            Self::Ingress => "Ingress",
            Self::Egress => "Egress",
        }
    }

    /// The field that lists its rules.
    pub(super) fn field(self) -> &'static str {
        match self {
            Self::Ingress => "ingress",
            Self::Egress => "egress",
        }
    }

    /// The word for a peer, which is also the field that lists them.
    pub(in crate::objects::class) fn preposition(self) -> &'static str {
        match self {
            Self::Ingress => "from",
            Self::Egress => "to",
        }
    }

    fn rules(self, policy: &Value) -> &[Value] {
        list(policy, if self == Self::Ingress { "/spec/ingress" } else { "/spec/egress" })
    }

    fn peers(self, rule: &Value) -> &[Value] {
        list(rule, if self == Self::Ingress { "/from" } else { "/to" })
    }
}

/// The policies that a plan changes.
pub(in crate::objects::class) struct NetworkPolicies {
    /// By side and by the pods that they select.
    changed: BTreeMap<(Side, String), Vec<Value>>,
    /// The pods that the deleted ones selected.
    left: BTreeSet<String>,
}

pub(super) fn is_policy(id: &ResourceId) -> bool {
    id.group == "networking.k8s.io" && id.kind == "NetworkPolicy"
}

/// The same text for policies that select the same pods.
fn selection(id: &ResourceId, policy: &Value) -> String {
    let selector = policy.pointer("/spec/podSelector").unwrap_or(&Value::Null);
    format!("{} {:?}", id.namespace, Requirements::parse(selector).ok_or(selector))
}

/// Whether `narrow` has every requirement of `wide`, so that it cannot select more.
pub(in crate::objects::class) fn selector_covers(wide: &Value, narrow: &Value) -> bool {
    match [wide, narrow].map(Requirements::parse) {
        [Some(wide), Some(narrow)] => wide.covers(&narrow),
        _ => wide == narrow,
    }
}

impl NetworkPolicies {
    pub(super) fn new(cases: &[ChangeView<'_>]) -> Self {
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for case in cases.iter().filter(|case| is_policy(&case.id)) {
            for side in Side::BOTH.into_iter().filter(|side| !case.on(*side).is_null()) {
                all.entry((side, selection(&case.id, case.on(side))))
                    .or_default()
                    .push(case.on(side).clone());
            }
        }
        all.retain(|_, policies| policies.len() <= MAX_POLICIES);
        let deleted = cases.iter().filter(|case| is_policy(&case.id) && case.after.is_null());
        Self { changed: all, left: deleted.map(|case| selection(&case.id, case.before)).collect() }
    }

    /// Whether the plan deletes a policy for the pods of a new one.
    pub(in crate::objects::class) fn replaces_another(&self, new: &ChangeView<'_>) -> bool {
        self.left.contains(&selection(&new.id, new.after))
    }

    /// The policies that restrict, on `side`, the pods that this one selects on the other side.
    pub(in crate::objects::class) fn restricting<'a>(
        &'a self,
        change: &ChangeView<'a>,
        side: Side,
        direction: Direction,
    ) -> Vec<&'a Value> {
        let same_pods = self.changed.get(&(side, selection(&change.id, change.on(side.other()))));
        let all = same_pods.into_iter().flatten().chain([change.on(side)]);
        all.filter(|policy| isolates(policy, direction.name())).collect()
    }
}

/// Whether `wide` restricts all pods of `narrow`, and allows them all that `narrow` does.
pub(super) fn includes(wide: &Value, narrow: &Value) -> bool {
    let [all, some] =
        [wide, narrow].map(|one| one.pointer("/spec/podSelector").unwrap_or(&Value::Null));
    let mut directions = Direction::BOTH.into_iter().filter(|one| isolates(narrow, one.name()));
    selector_covers(all, some)
        && directions.all(|direction| {
            isolates(wide, direction.name()) && first_beyond(narrow, &[wide], direction).is_none()
        })
}

/// Whether a policy has a rule for every peer and every port.
pub(in crate::objects::class) fn allows_all(policy: &Value, direction: Direction) -> bool {
    let mut rules = direction.rules(policy).iter();
    rules.any(|rule| direction.peers(rule).is_empty() && list(rule, "/ports").is_empty())
}

/// An empty list stands for all peers or ports, which null represents here.
pub(in crate::objects::class) fn or_all(items: &[Value]) -> &[Value] {
    if items.is_empty() { std::slice::from_ref(&Value::Null) } else { items }
}

/// Describes the first traffic that `policy` allows and none of `others` does.
pub(in crate::objects::class) fn first_beyond(
    policy: &Value,
    others: &[&Value],
    direction: Direction,
) -> Option<String> {
    let other_rules: Vec<&Value> = others.iter().flat_map(|other| direction.rules(other)).collect();
    for rule in direction.rules(policy) {
        for port in or_all(list(rule, "/ports")) {
            let has_port = |other: &&&Value| {
                or_all(list(other, "/ports")).iter().any(|one| port_covers(one, port))
            };
            let peers: Vec<&Value> = other_rules
                .iter()
                .filter(has_port)
                .flat_map(|other| or_all(direction.peers(other)))
                .collect();
            if let Some(peer) =
                or_all(direction.peers(rule)).iter().find(|peer| !is_among(peer, &peers))
            {
                return Some(format!(
                    "{} {}{}",
                    direction.preposition(),
                    describe_peer(peer),
                    describe_port(port)
                ));
            }
        }
    }
    None
}

/// Whether one entry of `ports` allows all that another does. Null stands for all ports.
pub(in crate::objects) fn port_covers(wide: &Value, narrow: &Value) -> bool {
    if wide.is_null() || narrow.is_null() {
        return wide.is_null();
    }
    let range = |port| {
        let first = number(port, "/port")?;
        Some((first, number(port, "/endPort").unwrap_or(first)))
    };
    protocol(wide) == protocol(narrow)
        && match (range(wide), range(narrow)) {
            (Some((from, to)), Some((first, last))) => from <= first && last <= to,
            _ => wide.get("port").is_none_or(|name| Some(name) == narrow.get("port")),
        }
}

fn is_among(peer: &Value, others: &[&Value]) -> bool {
    if others.iter().any(|other| other.is_null() || *other == peer) {
        return true;
    }
    if let Some(block) = peer.get("ipBlock") {
        let blocks = others.iter().filter_map(|other| other.get("ipBlock"));
        let usable = blocks.filter(|wide| !excepts_part_of(wide, block));
        return Admitted::new(usable.map(block_range)).covers(block_range(block));
    }
    !peer.is_null()
        && others.iter().any(|other| other.get("ipBlock").is_none() && pods_cover(other, peer))
}

/// The range of a block of addresses, which is an object with `cidr` and `except`, or only text.
pub(super) fn block_range(block: &Value) -> &str {
    block.as_str().unwrap_or_else(|| text(block, "/cidr"))
}

/// Whether one block of addresses includes another. A block without a range includes none.
pub(super) fn block_covers(wide: &Value, narrow: &Value) -> bool {
    let range = block_range(wide);
    !range.is_empty()
        && Admitted::new([range]).covers(block_range(narrow))
        && !excepts_part_of(wide, narrow)
}

fn excepts_part_of(wide: &Value, narrow: &Value) -> bool {
    let excluded = Admitted::new(strings(narrow, "/except"));
    let own = block_range(narrow);
    // Ranges either nest or are apart.
    strings(wide, "/except").any(|hole| {
        !excluded.covers(hole)
            && (Admitted::new([own]).covers(hole) || Admitted::new([hole]).covers(own))
    })
}

fn pods_cover(wide: &Value, narrow: &Value) -> bool {
    let namespaces = match (wide.get("namespaceSelector"), narrow.get("namespaceSelector")) {
        (None, None) => true,
        (None, Some(_)) => false,
        (Some(wide), narrow) => selector_covers(wide, narrow.unwrap_or(&Value::Null)),
    };
    let [wide, narrow] = [wide, narrow].map(|peer| peer.get("podSelector").unwrap_or(&Value::Null));
    namespaces && selector_covers(wide, narrow)
}

fn describe_peer(peer: &Value) -> String {
    let label = |selector: &str| {
        Requirements::parse(peer.get(selector)?)?.first_beyond(&Requirements::default())
    };
    match (peer.get("ipBlock"), label("podSelector"), label("namespaceSelector")) {
        _ if peer.is_null() => "anywhere".to_owned(),
        (Some(block), ..) => quote::name(text(block, "/cidr")).to_owned(),
        (None, Some(pods), _) => format!("pods with {pods}"),
        (None, None, Some(namespaces)) => format!("namespaces with {namespaces}"),
        (None, None, None) if peer.get("namespaceSelector").is_some() => {
            "all pods of every namespace".to_owned()
        }
        (None, None, None) => "all pods of its namespace".to_owned(),
    }
}

pub(in crate::objects::class) fn describe_port(port: &Value) -> String {
    let name = port.get("port").and_then(quote::scalar);
    name.map(|name| format!(" on port {name}")).unwrap_or_default()
}

/// Whether other policies of the plan restrict and allow all that a new or deleted one does.
pub(super) fn is_balanced(context: &RuleContext<'_>, absent_on: Side) -> bool {
    if !is_policy(&context.case.id) {
        return false;
    }
    let policy = context.object();
    let mut directions =
        Direction::BOTH.into_iter().filter(|one| isolates(policy, one.name())).peekable();
    directions.peek().is_some()
        && directions.all(|direction| {
            let others =
                context.plan().network_policies().restricting(context.case, absent_on, direction);
            !others.is_empty() && first_beyond(policy, &others, direction).is_none()
        })
}
