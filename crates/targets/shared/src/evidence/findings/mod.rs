//! Facts that follow from several Kubernetes objects together: how they are connected, which
//! references lead nowhere, and what is suspended or blocks something.

mod network;
mod references;
mod states;

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::object::display_id;
use countersign_risk::objects::facts::topology::{Topology, pod_template, selects};
use countersign_risk::objects::observed::RelatedObjects;
use serde_json::{Value, json};

use super::object::list;
use super::{Fact, FactSet, Question, Source, Topic, fields};

/// With more objects, only the connections of those in the question are reported.
const MAX_CONNECTED: usize = 2_000;
const MAX_DEPENDENTS: usize = 12;

/// What the absence of an object means.
#[derive(Debug)]
pub enum Coverage {
    /// The objects are declared in files. Others may exist elsewhere.
    Declared,
    /// The same, but some applications were not rendered. They may declare anything.
    PartlyRendered,
    /// The objects are live.
    Listed {
        /// The kinds that were listed, each with the namespace.
        lists: BTreeSet<(String, String)>,
        /// Objects of those kinds of which only the name was read.
        names: BTreeSet<ResourceId>,
        /// The metadata of the pods, with each set of labels once.
        pods: Vec<Value>,
    },
}

/// Something that is wrong with an object.
struct Finding {
    /// As [`Fact::weight`].
    weight: u8,
    text: String,
    /// What a controller says about it.
    quotes: Vec<String>,
}

impl Finding {
    fn new(weight: u8, text: String) -> Self {
        Self { weight, text, quotes: Vec::new() }
    }
}

/// The objects, indexed for the checks.
struct Objects<'o> {
    all: &'o BTreeMap<ResourceId, Value>,
    topology: Topology<'o>,
    coverage: &'o Coverage,
    /// The workloads with their pod templates, and the network policies, by namespace.
    workloads: BTreeMap<&'o str, Vec<(&'o ResourceId, &'o Value)>>,
    policies: BTreeMap<&'o str, Vec<(&'o ResourceId, &'o Value)>>,
}

impl<'o> Objects<'o> {
    fn selected(&self, namespace: &str, selector: &Value) -> Vec<(&'o ResourceId, &'o Value)> {
        self.workloads
            .get(namespace)
            .into_iter()
            .flatten()
            .filter(|(_, pod)| selects(selector, pod))
            .copied()
            .collect()
    }

    /// Whether a selector is known to match nothing. An operator may create pods without a workload.
    fn selects_nothing(&self, namespace: &str, selector: &Value) -> bool {
        self.selected(namespace, selector).is_empty()
            && match self.coverage {
                Coverage::Declared => true,
                Coverage::PartlyRendered => false,
                Coverage::Listed { lists, pods, .. } => {
                    lists.contains(&("Pod".to_owned(), namespace.to_owned()))
                        && !pods.iter().any(|pod| {
                            super::object::text(pod, "/metadata/namespace") == namespace
                                && selects(selector, pod)
                        })
                }
            }
    }
}

/// `deployment/shop/web`
pub fn fact_id(id: &ResourceId) -> String {
    let slash = if id.namespace.is_empty() { "" } else { "/" };
    format!("{}/{}{slash}{}", id.kind.to_ascii_lowercase(), id.namespace, id.name)
}

/// Prepares objects for a [`Topology`]. It finds the addresses of Services in variables, so the
/// arguments of containers, such as `--cache=redis:6379`, are added to those.
pub fn for_topology(mut objects: BTreeMap<ResourceId, Value>) -> RelatedObjects {
    let variable = |word: &str| {
        let (name, value) = word.split_once('=').unwrap_or(("", word));
        json!({"name": name, "value": value})
    };
    for object in objects.values_mut() {
        for pod in ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec"] {
            let all =
                object.pointer_mut(&format!("{pod}/containers")).and_then(Value::as_array_mut);
            for container in all.into_iter().flatten() {
                let words = list(container, "/command").iter().chain(list(container, "/args"));
                let more = words.filter_map(Value::as_str).map(variable);
                let env: Vec<Value> = list(container, "/env").iter().cloned().chain(more).collect();
                json_patch::merge(container, &json!({"env": env}));
            }
        }
    }
    RelatedObjects { objects, ..RelatedObjects::default() }
}

/// Adds the findings and the connections of each object.
pub fn add_facts(
    objects: BTreeMap<ResourceId, Value>,
    coverage: &Coverage,
    question: &Question,
    gathered: &mut FactSet,
) {
    gathered.facts.extend(fields::of_objects_in_question(&objects, question));
    let related = for_topology(objects);
    let (all, topology) = (&related.objects, Topology::new(&related));
    let mut objects =
        Objects { all, topology, coverage, workloads: BTreeMap::new(), policies: BTreeMap::new() };
    for (id, object) in all {
        if let Some(pod) = pod_template(id, object) {
            objects.workloads.entry(&id.namespace).or_default().push((id, pod));
        } else if (id.group.as_str(), id.kind.as_str()) == ("networking.k8s.io", "NetworkPolicy") {
            objects.policies.entry(&id.namespace).or_default().push((id, object));
        }
    }
    for (id, object) in all {
        let is_asked_for = question.is_about(&id.kind, &id.namespace, &id.name);
        let fact = |topic, prefix: &str, line: String| Fact {
            is_asked_for,
            ..Fact::new(topic, Source::Objects, format!("{prefix}/{}", fact_id(id)), line)
        };
        let mut found = references::check(id, object, &objects);
        found.extend(
            network::check(id, object, &objects)
                .into_iter()
                .chain(states::check(id, object, coverage)),
        );
        found.sort_by(|a, b| (b.weight, &a.text).cmp(&(a.weight, &b.text)));
        found.dedup_by(|a, b| a.text == b.text);
        if let Some(weight) = found.first().map(|worst| worst.weight) {
            // What files suggest must not outrank the topic of the question, as an outage does.
            let weight =
                if matches!(coverage, Coverage::Listed { .. }) { weight } else { weight / 2 };
            let line = found.iter().map(|one| one.text.as_str()).collect::<Vec<_>>().join("; ");
            let details = found.into_iter().flat_map(|one| one.quotes).collect();
            gathered.facts.push(Fact {
                weight,
                details,
                is_quoted: true,
                ..fact(Topic::Broken, "problem", line)
            });
        }
        if id.kind == "Namespace" || (all.len() > MAX_CONNECTED && !is_asked_for) {
            continue;
        }
        let edges = objects.topology.dependents(id);
        let mut users: Vec<String> = edges
            .iter()
            .take(MAX_DEPENDENTS)
            .map(|edge| format!("{} ({})", display_id(&edge.from), edge.by))
            .collect();
        users.extend(
            (edges.len() > MAX_DEPENDENTS)
                .then(|| format!("{} more", edges.len() - MAX_DEPENDENTS)),
        );
        if !users.is_empty() {
            gathered.facts.push(fact(Topic::Connected, "users", users.join(", ")));
        }
    }
}
