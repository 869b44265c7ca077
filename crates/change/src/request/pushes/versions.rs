//! Compares a request's edits with those that were pushed before. It looks at contents alone, so that
//! no way of rewriting commits hides an edit, and no rebase or merge of the base branch is one.

use std::collections::BTreeSet;

use countersign_project::git::{Entry, GitError, ObjectId};

use super::record::{Edit, Edits, Push};
use crate::request::{RequestError, WorkTree, is_plan_record};

/// A request at one of its commits.
pub(super) struct Version {
    pub(super) head: ObjectId,
    /// Where it leaves the protected branch.
    pub(super) base: ObjectId,
    pub(super) edits: Edits,
}

impl Version {
    /// `protected` is the tip of the protected branch.
    pub(super) fn at(
        tree: &WorkTree,
        protected: &ObjectId,
        head: &ObjectId,
    ) -> Result<Self, RequestError> {
        let base = tree.repository().merge_base(protected, head)?;
        let base = base.ok_or_else(|| RequestError::Unrelated(protected.to_string()))?;
        Ok(Self { head: head.clone(), edits: edits_between(tree, &base, head)?, base })
    }

    /// The edits that are not those of any of these pushes.
    pub(super) fn unexplained(&self, tree: &WorkTree, pushes: &[Push]) -> Result<Edits, GitError> {
        let mut open = self.edits.clone();
        open.retain(|path, edit| pushes.iter().all(|push| push.edits.get(path) != Some(edit)));
        // Where the base has changed the same file since, the same edit gives other contents.
        let mut tried = BTreeSet::new();
        for push in pushes.iter().rev() {
            let base_has_changed = open.iter().any(|(path, edit)| {
                push.edits.get(path).is_some_and(|pushed| pushed.before != edit.before)
            });
            if !base_has_changed || !tried.insert(&push.base) {
                continue;
            }
            for (path, edit) in self.edits_on(tree, &push.base.parse()?)? {
                if pushes.iter().any(|push| push.edits.get(&path) == Some(&edit)) {
                    open.remove(&path);
                }
            }
        }
        Ok(open)
    }

    /// The edits between its base and another commit; none unless that commit was made on this base.
    pub(super) fn edits_up_to(
        &self,
        tree: &WorkTree,
        commit: &ObjectId,
    ) -> Result<Edits, GitError> {
        let repository = tree.repository();
        if !repository.contains(commit)? || !repository.is_ancestor(&self.base, commit)? {
            return Ok(Edits::new());
        }
        edits_between(tree, &self.base, commit)
    }

    /// The edits as they would be on another base, for the paths where Git can move them there and
    /// back. Without the way back, undoing a change of the base would pass for a rebase.
    fn edits_on(&self, tree: &WorkTree, other_base: &ObjectId) -> Result<Edits, GitError> {
        let repository = tree.repository();
        if !repository.contains(other_base)? {
            return Ok(Edits::new());
        }
        let there = repository.merge_trees(&self.base, &self.head, other_base)?;
        let back = repository.merge_trees(other_base, &there.tree, &self.base)?;
        let changed_on_the_way = edits_between(tree, &back.tree, &self.head)?;
        let mut edits = edits_between(tree, other_base, &there.tree)?;
        edits.retain(|path, _| {
            !changed_on_the_way.contains_key(path)
                && !there.conflicts.contains(path)
                && !back.conflicts.contains(path)
        });
        Ok(edits)
    }
}

/// Plans and signatures are no edits.
fn edits_between(tree: &WorkTree, from: &ObjectId, to: &ObjectId) -> Result<Edits, GitError> {
    let describe = |entry: Entry| {
        let id = entry.id.as_ref().map_or("", ObjectId::as_str);
        format!("{} {id}", entry.kind.mode())
    };
    let mut edits = Edits::new();
    for difference in tree.repository().differences(from, to)? {
        if !is_plan_record(tree.prefix(), &difference.path) {
            let (before, after) = (difference.before.map(describe), difference.after.map(describe));
            edits.insert(difference.path, Edit { before, after });
        }
    }
    Ok(edits)
}
