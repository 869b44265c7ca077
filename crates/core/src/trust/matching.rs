//! Assigns people to the slots of required roles, at most one each. As many slots as possible are
//! filled regardless of order, and nobody loses an assignment (maximum matching by augmenting
//! paths, Kuhn 1955).

use std::collections::{BTreeMap, BTreeSet};

use crate::collect::CollectMap as _;
use crate::document::ids::Label;

/// The number of slots per role, and the people assigned to them.
pub(super) struct RoleMatching<'a> {
    slots: BTreeMap<&'a Label, (u32, BTreeSet<&'a Label>)>,
    roles: BTreeMap<&'a Label, Vec<&'a Label>>,
}

impl<'a> RoleMatching<'a> {
    /// Creates an empty matching. `demands` gives the number of slots per role.
    pub(super) fn new(demands: impl IntoIterator<Item = (&'a Label, u32)>) -> Self {
        let empty = |(role, count)| (role, (count, BTreeSet::new()));
        Self { slots: demands.into_iter().map(empty).collect_map(), roles: BTreeMap::new() }
    }

    /// Assigns a person to one of their roles, moving others if that frees a slot. Returns whether
    /// it succeeded. The order of calls only decides who gets a contested slot.
    pub(super) fn assign(
        &mut self,
        person: &'a Label,
        roles: impl Iterator<Item = &'a Label>,
    ) -> bool {
        let roles = roles.filter(|role| self.slots.contains_key(role)).collect();
        self.roles.insert(person, roles);
        self.augment(person, &mut BTreeSet::new())
    }

    /// The people assigned to a role, sorted.
    pub(super) fn assigned_to(
        &self,
        role: &Label,
    ) -> impl Iterator<Item = &'a Label> + use<'a, '_> {
        self.slots.get(role).into_iter().flat_map(|(_, people)| people.iter().copied())
    }

    fn augment(&mut self, person: &'a Label, tried: &mut BTreeSet<&'a Label>) -> bool {
        let roles = self.roles.get(person).cloned().unwrap_or_default();
        for role in roles {
            let Some((count, people)) = self.slots.get(role) else { continue };
            if !tried.insert(role) {
                continue;
            }
            let full = u32::try_from(people.len()).unwrap_or(u32::MAX) >= *count;
            let moved = match full {
                true => people.clone().into_iter().find(|other| self.augment(other, tried)),
                false => None,
            };
            if full && moved.is_none() {
                continue;
            }
            if let Some((_, people)) = self.slots.get_mut(role) {
                if let Some(moved) = moved {
                    people.remove(moved);
                }
                people.insert(person);
                return true;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn label(text: &str) -> Label {
        text.parse().unwrap()
    }

    #[test]
    fn somebody_with_two_roles_makes_room() {
        let [a, b, x, y] = ["a", "b", "x", "y"].map(label);
        let mut places = RoleMatching::new([(&x, 1), (&y, 1)]);
        assert!(places.assign(&a, [&x, &y].into_iter()));
        assert_eq!(places.assigned_to(&x).collect::<Vec<_>>(), [&a]);
        assert!(places.assign(&b, [&x].into_iter()));
        assert_eq!(places.assigned_to(&x).collect::<Vec<_>>(), [&b]);
        assert_eq!(places.assigned_to(&y).collect::<Vec<_>>(), [&a]);
        let c = label("c");
        assert!(!places.assign(&c, [&x, &y].into_iter()));
    }
}
