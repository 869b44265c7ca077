//! The order in which targets are applied: each after those whose state it reads.

use std::collections::{BTreeMap, BTreeSet};

use countersign_gate::observe::StateLinks;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::connect;
use crate::Session;
use crate::plan::{PlanRequest, modules};

/// The dependencies between targets, which are named `ENVIRONMENT/TARGET`. Has no cycles.
#[derive(Debug, Default)]
pub struct ApplyOrder {
    /// Each target's direct and indirect dependencies.
    upstream: BTreeMap<String, BTreeSet<String>>,
}

/// The name of a proposal's target in an [`ApplyOrder`].
pub fn target_name(proposal: &Proposal) -> String {
    format!("{}/{}", proposal.environment, proposal.target)
}

impl ApplyOrder {
    /// Reads the dependencies from the work tree. Runs no module.
    pub fn load(trusted: &Trusted, session: &mut Session<'_>) -> Result<Self, WorkflowError> {
        let (project, mut links) = (session.project()?, BTreeMap::new());
        for named in modules::targets(&PlanRequest::default(), &trusted.config) {
            let proposal = modules::base_proposal(&trusted.config, named)?;
            let target = connect::open_files(&proposal, (&project, trusted), session)?;
            links.insert(target_name(&proposal), target.state_links());
        }
        Ok(Self::from_links(&links))
    }

    /// Modules can read each other's states. Then `after` wins, and a certain read over a possible one.
    fn from_links(links: &BTreeMap<String, StateLinks>) -> Self {
        let mut order = Self::default();
        for (name, own) in links {
            own.after.iter().for_each(|earlier| order.add(name, earlier));
        }
        for reads in [StateLinks::reads_from, StateLinks::may_read_from] {
            for (name, own) in links {
                let earlier = links.iter().filter(|(_, other)| reads(own, other));
                earlier.for_each(|(earlier, _)| order.add(name, earlier));
            }
        }
        order
    }

    fn add(&mut self, later: &str, earlier: &str) {
        if later == earlier || self.depends_on(earlier, later) {
            return;
        }
        let mut added = self.upstream.get(earlier).cloned().unwrap_or_default();
        added.insert(earlier.to_owned());
        self.upstream.entry(later.to_owned()).or_default();
        for (name, upstream) in &mut self.upstream {
            if name == later || upstream.contains(later) {
                upstream.extend(added.iter().cloned());
            }
        }
    }

    /// Whether `later` must be applied after `earlier`.
    pub fn depends_on(&self, later: &str, earlier: &str) -> bool {
        self.upstream.get(later).is_some_and(|upstream| upstream.contains(earlier))
    }

    /// A sort key that is larger than that of every dependency.
    pub fn rank(&self, target: &str) -> usize {
        self.upstream.get(target).map_or(0, BTreeSet::len)
    }

    /// The targets that must be applied after this one.
    pub fn dependents(&self, target: &str) -> Vec<&str> {
        self.upstream
            .keys()
            .map(String::as_str)
            .filter(|one| self.depends_on(one, target))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_are_transitive_and_after_breaks_a_cycle() {
        let links = |name: &str, reads: &str, after: Option<&str>| {
            let state = |key: &str| [vec!["s3".to_owned(), key.to_owned()]].into();
            let after = after.map(str::to_owned).into_iter().collect();
            (name.to_owned(), StateLinks { provides: state(name), reads: state(reads), after })
        };
        let all = [
            links("app", "*b", None),
            links("db", "net", None),
            links("net", "db", Some("db")),
            links("web", "app", None),
            links("dns", "other", None),
        ];
        let order = ApplyOrder::from_links(&all.into());
        assert_eq!(order.dependents("db"), ["app", "net", "web"]);
        assert_eq!(["db", "dns", "net", "app", "web"].map(|one| order.rank(one)), [0, 0, 1, 1, 2]);
    }
}
