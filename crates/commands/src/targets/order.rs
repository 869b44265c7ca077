//! The order in which targets are applied: each after those that `after` names, and those whose
//! state it reads.

use std::collections::{BTreeMap, BTreeSet};

use countersign_gate::observe::StateLinks;
use countersign_manifest::document::plan::PlanDocument;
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
    /// The later targets that read each target's state.
    readers: BTreeMap<String, BTreeSet<String>>,
}

/// The name of a proposal's target in an [`ApplyOrder`].
pub fn target_name(proposal: &Proposal) -> String {
    format!("{}/{}", proposal.environment, proposal.target)
}

/// Explains a plan that has only the code of a module.
pub(crate) fn planned_after_note(plan: &PlanDocument) -> Option<String> {
    Some(format!(
        "{} is planned after {}, whose outputs it reads. You sign only its code here. Its plan gets the policies and your signature after the merge.",
        target_name(&plan.proposal),
        plan.effect.planned_after()?
    ))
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
        let mut order = Self::default();
        for (environment, name, target) in trusted.config.all_targets() {
            let later = format!("{environment}/{name}");
            for earlier in trusted.config.applied_before(environment, target) {
                order.add(&later, &earlier);
            }
        }
        order.add_reads(&links);
        Ok(order)
    }

    /// Modules can read each other's states. Then `after` wins, and a certain read over a possible one.
    fn add_reads(&mut self, links: &BTreeMap<String, StateLinks>) {
        for reads in [StateLinks::reads_from, StateLinks::may_read_from] {
            for (name, own) in links {
                for (earlier, _) in links.iter().filter(|(_, other)| reads(own, other)) {
                    self.add(name, earlier);
                    if self.depends_on(name, earlier) {
                        self.readers.entry(earlier.clone()).or_default().insert(name.clone());
                    }
                }
            }
        }
    }

    fn add(&mut self, later: &str, earlier: &str) {
        if later == earlier || self.depends_on(earlier, later) || self.depends_on(later, earlier) {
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

    /// The targets that may read the outputs of this one.
    pub fn readers(&self, target: &str) -> impl Iterator<Item = &str> {
        self.readers.get(target).into_iter().flatten().map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_are_transitive_and_after_breaks_a_cycle() {
        let links = |name: &str, reads: &str| {
            let state = |key: &str| [vec!["s3".to_owned(), key.to_owned()]].into();
            (name.to_owned(), StateLinks { provides: state(name), reads: state(reads) })
        };
        let all = [
            links("app", "*b"),
            links("db", "net"),
            links("net", "db"),
            links("web", "app"),
            links("dns", "other"),
        ];
        let mut order = ApplyOrder::default();
        order.add("net", "db");
        order.add_reads(&all.into());
        assert!(["app", "net", "web"].iter().all(|later| order.depends_on(later, "db")));
        assert_eq!(Vec::from_iter(order.readers("db")), ["app", "net"]);
        assert_eq!(["db", "dns", "net", "app", "web"].map(|one| order.rank(one)), [0, 0, 1, 1, 2]);
    }
}
