//! Pairs a deleted Ingress with the new one that is an edit of it, under another name or API group.

use std::collections::BTreeMap;

use countersign_core::document::ids::ResourceId;

use super::routes::{has_own_address, ingress_class};
use crate::objects::assessment::ChangeView;
use crate::objects::class::old_ingress::in_current_form;
use crate::objects::facts::Side;
use crate::rules::references::type_name;

const GROUP: &str = "networking.k8s.io";
const OLD_GROUP: &str = "extensions";

/// Both directions of each pair.
pub(super) fn pair(cases: &[ChangeView<'_>]) -> BTreeMap<ResourceId, ResourceId> {
    // A project that has its own rules for the type knows better.
    let mut ingresses = Vec::from_iter(cases.iter().filter(|case| {
        case.id.kind == "Ingress"
            && [GROUP, OLD_GROUP].contains(&case.id.group.as_str())
            && !case.rules.has_own_entry(&type_name(&case.id))
    }));
    // Both groups serve the same stored object, whatever its routes are.
    let mut pairs = pair_by(&ingresses, |case, _| Some(case.id.name.clone()));
    ingresses.retain(|case| !pairs.contains_key(&case.id));
    pairs.extend(pair_by(&ingresses, |case, side| {
        let ingress = in_current_form(case.on(side));
        // Without a class, the controller may be that of a cloud.
        let keeps_address = !ingress_class(&ingress).is_empty() && !has_own_address(&ingress);
        let spec = ingress.get("spec").filter(|_| keeps_address)?;
        Some(spec.to_string())
    }));
    pairs
}

/// Pairs the only deleted and the only new Ingress that have the same key in a namespace.
fn pair_by(
    ingresses: &[&ChangeView<'_>],
    key_of: impl Fn(&ChangeView<'_>, Side) -> Option<String>,
) -> BTreeMap<ResourceId, ResourceId> {
    let mut groups: BTreeMap<_, Vec<(Side, &ResourceId)>> = BTreeMap::new();
    for case in ingresses {
        let side = match (case.before.is_null(), case.after.is_null()) {
            (false, true) => Side::Before,
            (true, false) if case.id.group == GROUP => Side::After,
            _ => continue,
        };
        if let Some(key) = key_of(case, side) {
            groups.entry((&case.id.namespace, key)).or_default().push((side, &case.id));
        }
    }
    let mut pairs = BTreeMap::new();
    for members in groups.values() {
        if let [(first_side, first), (second_side, second)] = members[..]
            && first_side != second_side
        {
            pairs.extend([(first.clone(), second.clone()), (second.clone(), first.clone())]);
        }
    }
    pairs
}
