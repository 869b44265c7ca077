//! Facts about related objects, used for classification and the blast radius. They are
//! deterministic, limited to what this plan's rules need, and exclude volatile values.

mod actual_users;
mod capacity;
mod collect;
mod compared;
mod definitions;
mod evidence;
mod expectations;
mod graph;
mod guessed_links;
mod kept_grants;
mod lost_matches;
mod missing_references;
mod pod_security_levels;
mod possible_creators;
mod questions;
mod selected_by;
pub(crate) mod references;
mod required_lists;
pub(crate) mod properties;
pub mod edge_types;
mod selector_edges;
mod selections;
mod fetch_loop;
mod implicit_dependents;
mod declared_links;
mod host_names;
mod value_references;
mod outage_dependents;
pub mod topology;

use std::cell::RefCell;
use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Class, Edge, Facts};

use super::assessment::ChangeView;
use super::blast_radius::{self, GraphQueries};
use super::class;
use crate::objects::observed::RelatedObjects;
use selections::RequiredSelections;

pub(crate) use self::evidence::unread_keys::lost_keys;
pub(crate) use collect::{DATA_FIELDS, removed_keys};
pub(crate) use evidence::Evidence;
pub use fetch_loop::{fetch_related, fetch_related_in_folder};
pub(crate) use graph::Side;
pub use questions::{Question, open_questions};

/// How complete the set of related objects is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// A folder of manifests. A missing object may exist elsewhere, and cluster state such as
    /// bound volumes and UIDs is unknown.
    Tree,
    /// Everything that the rules need was listed, so a missing object does not exist.
    Whole,
}

/// Extracts the facts that a plan's changes need about other objects, before and after the plan.
pub fn extract(cases: &[ChangeView<'_>], surroundings: &RelatedObjects, target: Coverage) -> Facts {
    extract_from(Class::Disruptive, cases, surroundings, target)
}

/// The same, with the dependents of each change that has at least the class `lowest`.
pub fn extract_from(
    lowest: Class,
    cases: &[ChangeView<'_>],
    surroundings: &RelatedObjects,
    target: Coverage,
) -> Facts {
    let graph = graph::Graph::new(cases, surroundings, target);
    with_dependents(&graph, cases, RuleFacts::collect(&graph, cases), lowest)
}

fn changed_ids<'c>(cases: &'c [ChangeView<'_>]) -> BTreeSet<&'c ResourceId> {
    cases.iter().map(|case| &case.id).collect()
}

/// The facts that the classification rules need.
#[derive(Clone)]
struct RuleFacts {
    facts: Facts,
    edges: BTreeSet<Edge>,
    needed: RequiredSelections,
}

impl RuleFacts {
    fn collect(graph: &graph::Graph<'_>, cases: &[ChangeView<'_>]) -> Self {
        let changed = changed_ids(cases);
        let (mut edges, mut needed) = (BTreeSet::new(), RequiredSelections::default());
        for case in cases {
            collect::rule_edges(graph, case, &changed, (&mut edges, &mut needed));
        }
        compared::collect(graph, cases, &mut edges);
        if graph.coverage == Coverage::Tree {
            expectations::collect(graph, cases, &mut edges);
            missing_references::collect(graph, cases, &mut edges);
        }
        Self { facts: collect::properties(graph, cases, &edges), edges, needed }
    }

    /// Converts to [`Facts`], adding the Service selections.
    fn into_facts(self, graph: &graph::Graph<'_>) -> Facts {
        let Self { mut facts, mut edges, needed } = self;
        facts.selections = graph.selections(&needed, &mut edges);
        facts.edges = edges.into_iter().collect();
        facts
    }
}

/// Extends `rules` with the dependents of each change that has at least the class `lowest`.
fn with_dependents(
    graph: &graph::Graph<'_>,
    cases: &[ChangeView<'_>],
    rules: RuleFacts,
    lowest: Class,
) -> Facts {
    let changed = changed_ids(cases);
    let assessments = class::classify(cases, &rules.clone().into_facts(graph));
    let at_least = |class| blast_radius::starting_points(cases, &assessments, class);
    let starts = at_least(lowest);
    let RuleFacts { facts, mut edges, mut needed } = rules;
    let outage = outage_dependents::walk(graph, &at_least(Class::Outage), &changed, &mut needed);
    let needed = RefCell::new(needed);
    let links = GraphQueries {
        edges_into: &|to, goes| graph.dependents(to, goes),
        selecting: &|workload| graph.selecting_services(workload, &mut needed.borrow_mut()),
    };
    let mut walk = blast_radius::walk(&starts, &changed, &links);
    walk.reached.extend(outage.reached);
    walk.edges.extend(outage.edges);
    walk.selecting.extend(outage.selecting);
    let mut needed = needed.into_inner();
    walk.selecting.iter().for_each(|service| graph.mark_reached(service, &mut needed));
    edges.extend(walk.edges);
    let mut facts = RuleFacts { facts, edges, needed }.into_facts(graph);
    let reached = walk.reached.iter().chain(starts.keys());
    facts.declared.extend(collect::declared_sizes(graph, reached));
    facts.declared.sort();
    facts.declared.dedup();
    facts
}
