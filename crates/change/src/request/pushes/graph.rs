//! Finds the checked heads of requests among some commits.

use std::collections::{HashMap, HashSet};

use countersign_project::git::{AuthoredCommit, ObjectId};

use super::record::{Head, PushRecord};

/// Some commits, by what identifies them in a record.
pub(in crate::request) struct Graph<'c> {
    parents: HashMap<&'c str, &'c [ObjectId]>,
    /// The trees of the commits, each with a commit that it may have been based on as a request.
    trees: HashSet<(&'c str, &'c str)>,
}

impl<'c> Graph<'c> {
    pub(in crate::request) fn new(
        commits: &'c [AuthoredCommit],
        base: Option<&'c ObjectId>,
    ) -> Self {
        let (mut parents, mut trees) = (HashMap::new(), HashSet::new());
        for AuthoredCommit { commit, .. } in commits {
            parents.insert(commit.id.as_str(), commit.parents.as_slice());
            let bases = commit.parents.first().into_iter().chain(base);
            trees.extend(bases.map(|base| (commit.tree.as_str(), base.as_str())));
        }
        Self { parents, trees }
    }

    /// Whether the commits have this head, or a squashed or rebased copy of it.
    fn has(&self, head: &Head) -> bool {
        self.parents.contains_key(head.commit.as_str())
            || self.trees.contains(&(head.tree.as_str(), head.base.as_str()))
    }

    /// The newest of the heads that the commits have. Jobs can end in any order, so the commits
    /// decide, and only then the order of the list.
    pub(in crate::request) fn newest<'h>(&self, heads: &'h [Head]) -> Option<&'h Head> {
        let heads = heads.iter().filter(|head| self.has(head));
        heads.max_by_key(|head| self.ancestry(&head.commit).len())
    }

    /// The commits that came with a push which left the request's edits as they were.
    pub(in crate::request) fn pushed_without_edits(&self, record: &PushRecord) -> HashSet<&'c str> {
        let (mut seen, mut found) = (HashSet::new(), HashSet::new());
        for head in &record.heads {
            for commit in self.ancestry(&head.commit) {
                if seen.insert(commit) && !head.has_new_edits {
                    found.insert(commit);
                }
            }
        }
        found
    }

    /// A commit and its ancestors, as far as they are among the commits.
    fn ancestry(&self, commit: &str) -> HashSet<&'c str> {
        let (mut found, mut pending) = (HashSet::new(), vec![commit]);
        while let Some(next) = pending.pop() {
            if let Some((id, parents)) = self.parents.get_key_value(next)
                && found.insert(*id)
            {
                pending.extend(parents.iter().map(ObjectId::as_str));
            }
        }
        found
    }
}
