//! The roles that each subject has before and after a plan, as far as the plan shows them.

use std::collections::BTreeMap;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Facts, Known};
use serde_json::Value;

use super::renamed_access::is_built_in_role;
use super::successors::effective_annotations;
use crate::objects::assessment::ChangeView;
use crate::objects::class::rule_context::RuleContext;
use crate::objects::class::rules::rbac_diff::{AddedPermissions, added_permissions};
use crate::objects::facts::properties::{binding_subjects, bound_role};
use crate::objects::facts::{Side, edge_types};
use crate::objects::object_fields::{RBAC, id, labels, list, updated_account};

/// A subject with more bindings is judged by each change alone, which keeps the work linear.
pub(in crate::objects) const MAX_BINDINGS: usize = 64;

/// One subject's role in a namespace, or in all if that is empty.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::objects::class) struct Grant {
    subject: String,
    namespace: String,
    role: ResourceId,
}

/// What a binding gives one of its subjects.
pub(in crate::objects::class) fn of_subject(
    id: &ResourceId,
    binding: &Value,
    subject: &str,
) -> Option<Grant> {
    Some(Grant {
        subject: subject.to_owned(),
        namespace: scope(id),
        role: bound_role(id, binding)?,
    })
}

/// The grants of a binding. Empty if it does not exist.
fn of_binding(id: &ResourceId, binding: &Value) -> Vec<Grant> {
    let subjects = binding_subjects(id, binding);
    subjects.iter().filter_map(|subject| of_subject(id, binding, subject)).collect()
}

/// The grants on each side, by subject.
#[derive(Default)]
pub(in crate::objects::class) struct Grants(BTreeMap<(Side, String), Vec<Grant>>);

impl Grants {
    pub(super) fn new(cases: &[ChangeView<'_>], facts: &Facts) -> Self {
        let mut grants = Self::default();
        let mut add = |side, grant: Grant| {
            grants.0.entry((side, grant.subject.clone())).or_default().push(grant);
        };
        for case in cases.iter().filter(|case| is_binding(&case.id)) {
            for side in Side::BOTH {
                of_binding(&case.id, case.on(side)).into_iter().for_each(|grant| add(side, grant));
            }
        }
        for edge in &facts.edges {
            let sides = match edge_types::type_of(&edge.by) {
                edge_types::HOLDER => Side::BOTH.as_slice(),
                // An unchanged binding makes up for a loss, but a new grant beside it is still flagged.
                edge_types::KEEPS => &[Side::After],
                _ => &[],
            };
            for side in sides.iter().filter(|side| side.has(edge)) {
                add(*side, holder(&edge.from, &edge.by, &edge.to));
            }
        }
        for all in grants.0.values_mut() {
            all.sort();
            all.dedup();
        }
        grants
    }

    /// The grants that apply wherever `grant` does.
    fn beside(&self, grant: &Grant, side: Side) -> Vec<&Grant> {
        let all = self.0.get(&(side, grant.subject.clone()));
        let all = all.filter(|all| all.len() <= MAX_BINDINGS).into_iter().flatten();
        all.filter(|one| one.namespace.is_empty() || one.namespace == grant.namespace).collect()
    }
}

fn is_binding(id: &ResourceId) -> bool {
    id.group == RBAC && id.kind.ends_with("Binding")
}

/// Where a binding applies. A RoleBinding in a folder may get its namespace later, and is not for
/// all namespaces.
fn scope(binding: &ResourceId) -> String {
    let is_unplaced = binding.kind == "RoleBinding" && binding.namespace.is_empty();
    if is_unplaced { "?".to_owned() } else { binding.namespace.clone() }
}

fn holder(binding: &ResourceId, by: &str, role: &ResourceId) -> Grant {
    Grant {
        subject: edge_types::part(by).to_owned(),
        namespace: scope(binding),
        role: role.clone(),
    }
}

/// The rules of a role, if the plan has them.
pub(in crate::objects::class) fn rules_of<'a>(
    context: &RuleContext<'a>,
    role: &ResourceId,
    side: Side,
) -> Option<&'a [Value]> {
    let Some(case) = context.change_for(role) else {
        let fact = context.role(role).filter(|fact| fact.present == Known::Yes)?;
        return Some(list(&fact.rules, ""));
    };
    let object = case.on(side);
    (!object.is_null() && object.get("aggregationRule").is_none()).then(|| list(object, "/rules"))
}

/// What `rules` allow beyond all that the subject of `grant` has on `side`.
fn beyond(
    context: &RuleContext<'_>,
    grant: &Grant,
    rules: &[Value],
    side: Side,
) -> AddedPermissions {
    let others = context.plan().grants().beside(grant, side).into_iter();
    let held = others.filter_map(|other| rules_of(context, &other.role, side)).flatten();
    added_permissions(&held.cloned().collect::<Vec<_>>(), rules)
}

/// Whether the subject has on `side` all that `grant` gives it on the other side. A change of the
/// role itself is charged to the role.
pub(in crate::objects::class) fn is_held(
    context: &RuleContext<'_>,
    grant: &Grant,
    side: Side,
) -> bool {
    let others = context.plan().grants().beside(grant, side);
    if others.iter().any(|other| other.role == grant.role) {
        return true;
    }
    // Nobody loses anything with a deleted role that had no rules.
    let is_deleted = context.change_for(&grant.role).is_some_and(|role| role.after.is_null());
    let is_comparable = !others.is_empty() || (is_deleted && side == Side::After);
    let rules = rules_of(context, &grant.role, side.other()).filter(|_| is_comparable);
    rules.is_some_and(|rules| beyond(context, grant, rules, side).first.is_none())
}

/// Whether the holders of this role are known, and have on `side` all that it gives them on the
/// other side.
pub(in crate::objects::class) fn holders_have_it(context: &RuleContext<'_>, side: Side) -> bool {
    let role = &context.case.id;
    let Some(rules) = rules_of(context, role, side.other()) else { return false };
    // Through an aggregated role, it has holders that no binding shows.
    if context.incoming(edge_types::AGGREGATES).next().is_some() || has_aggregation_label(context) {
        return false;
    }
    let holders = context.incoming(edge_types::HOLDER).filter(|edge| side.other().has(edge));
    let mut holders = holders.map(|edge| holder(&edge.from, &edge.by, role)).peekable();
    holders.peek().is_some()
        && holders.all(|one| beyond(context, &one, rules, side).first.is_none())
}

/// The subjects whose workloads get a new image, each with the first of those.
pub(super) fn updated_accounts(cases: &[ChangeView<'_>]) -> BTreeMap<String, ResourceId> {
    let mut accounts: BTreeMap<String, ResourceId> = BTreeMap::new();
    for case in cases {
        let Some(account) = updated_account(&case.id, case.before, case.after) else { continue };
        let subject = format!("ServiceAccount {}/{account}", case.id.namespace);
        if accounts.get(&subject).is_none_or(|first| case.id < *first) {
            accounts.insert(subject, case.id.clone());
        }
    }
    accounts
}

/// Whether the plan deletes the ServiceAccount of a subject. Kubernetes recreates `default`.
pub(in crate::objects::class) fn is_deleted(context: &RuleContext<'_>, subject: &str) -> bool {
    let account = subject.strip_prefix("ServiceAccount ").and_then(|name| name.split_once('/'));
    let Some((namespace, name)) = account.filter(|(_, name)| *name != "default") else {
        return false;
    };
    let change = context.change_for(&id("", "ServiceAccount", namespace, name));
    change.is_some_and(|change| change.after.is_null() && !change.before.is_null())
}

/// Whether the plan binds a role to a ServiceAccount, or creates it with annotations, which give it
/// an identity in a cloud.
pub(in crate::objects::class) fn gains_role(
    context: &RuleContext<'_>,
    account: &ResourceId,
) -> bool {
    let subject = format!("ServiceAccount {}/{}", account.namespace, account.name);
    let is_annotated = |case: &ChangeView<'_>| !effective_annotations(case.after).is_empty();
    context.plan().grants().0.contains_key(&(Side::After, subject))
        || context.change_for(account).is_some_and(is_annotated)
}

fn has_aggregation_label(context: &RuleContext<'_>) -> bool {
    let labels = [context.before(), context.after()].map(labels);
    labels.into_iter().flatten().flatten().any(|(key, _)| key.contains("aggregate"))
}

/// Whether a role, or the role of a binding, exists only on `side`, and has no rules. Charts bring such
/// roles for features that are turned off.
pub(in crate::objects::class) fn grants_nothing(context: &RuleContext<'_>, side: Side) -> bool {
    let id = &context.case.id;
    let role = if is_binding(id) { bound_role(id, context.object()) } else { Some(id.clone()) };
    let Some(change) = role.and_then(|role| context.change_for(&role)) else { return false };
    // The API server restores the rules of its own roles, whatever a manifest says.
    let name = change.id.name.as_str();
    let is_built_in = is_built_in_role(name) || name == "extension-apiserver-authentication-reader";
    let rules = change.on(side).get("rules").filter(|rules| !rules.is_null());
    id.group == RBAC
        && !is_built_in
        && change.on(side.other()).is_null()
        && change.on(side).get("aggregationRule").is_none()
        && rules.is_none_or(|rules| rules.as_array().is_some_and(Vec::is_empty))
}

/// Whether a new or deleted role or binding leaves everybody's rights as they are.
pub(super) fn is_balanced(context: &RuleContext<'_>, absent_on: Side) -> bool {
    let id = &context.case.id;
    if is_binding(id) {
        let grants = of_binding(id, context.object());
        return !grants.is_empty() && grants.iter().all(|grant| is_held(context, grant, absent_on));
    }
    id.group == RBAC && holders_have_it(context, absent_on)
}
