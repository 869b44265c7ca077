//! Says which objects could alter an assessment, so that a renderer can leave out the others.
//!
//! The questions come from the lists that the rules request, so a new rule needs no entry here.

use std::cell::RefCell;
use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Class;
use countersign_manifest::object::is_cluster_scoped;

use super::graph::{Graph, Node, Side};
use super::required_lists::Lists;
use super::{Coverage, RuleFacts, edge_types, with_dependents};
use crate::objects::assessment::ChangeView;
use crate::objects::class;
use crate::objects::observed::{RelatedObjects, ResourceList};

/// The group of the objects that describe a build.
const RECORDS: &str = "countersign.invalid";

/// The edge types by which the other object has the name and the namespace of a node.
const BY_NAME: [&str; 10] = [
    edge_types::CONFIG,
    edge_types::SECRET,
    edge_types::RELOAD,
    edge_types::TLS,
    edge_types::SLICE,
    edge_types::GOVERNS,
    edge_types::BACKEND,
    edge_types::CALLBACK,
    edge_types::SCALES,
    edge_types::GRANTS,
];

/// Objects that may matter, if they exist.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Question {
    /// Any object.
    Everything,
    /// An object that has all the words of this text.
    Mentions(String),
    /// A CustomResourceDefinition or an APIService for this API group.
    Defines(String),
}

impl Question {
    /// Asks for the definition of a kind, unless Kubernetes has it.
    pub fn for_definition(group: &str, kind: &str) -> Option<Self> {
        is_cluster_scoped(group, kind).is_none().then(|| Self::Defines(group.to_owned()))
    }

    /// Asks for those objects of a list that have `words`.
    fn for_list(ResourceList { group, kind, namespace }: &ResourceList, words: &str) -> Self {
        match (kind.as_str(), namespace.as_str()) {
            // Only a build shows that it fails, and a namespace is only known to be complete without one.
            _ if group == RECORDS => Self::Everything,
            ("*", "") => Self::Mentions(group.clone()),
            ("*", _) => Self::Everything,
            _ => Self::Mentions(format!("{kind} {namespace} {words}")),
        }
    }
}

/// What the assessment of changes in a folder asks about the objects that are not among `known`.
pub fn open_questions(cases: &[ChangeView<'_>], known: &RelatedObjects) -> BTreeSet<Question> {
    let mut graph = Graph::with_tracking(cases, known, Coverage::Tree);
    graph.questions = Some(RefCell::default());
    let facts =
        with_dependents(&graph, cases, RuleFacts::collect(&graph, cases), Class::Disruptive);
    // An outage also reaches users whose references are only guessed.
    if class::classify(cases, &facts).iter().any(|assessment| assessment.class >= Class::Outage) {
        return BTreeSet::from([Question::Everything]);
    }
    let mut questions = graph.questions.take().unwrap_or_default().into_inner();
    questions.extend(graph.take_requested().iter().map(|list| Question::for_list(list, "")));
    // Another version of a related object may take its place, and its definition decides its scope.
    for id in facts.edges.iter().flat_map(|edge| [&edge.from, &edge.to]) {
        questions.insert(Question::Mentions(format!("{} {}", id.kind, full_name(id))));
        questions.extend(Question::for_definition(&id.group, &id.kind));
    }
    questions
}

pub(super) fn full_name(id: &ResourceId) -> String {
    format!("{} {}", id.namespace, id.name)
}

/// Texts of which each dependent by this edge type has at least one.
pub(super) fn words_of_dependents(node: &Node<'_>, edge_type: &str) -> Vec<String> {
    if BY_NAME.contains(&edge_type) {
        return vec![full_name(node.id)];
    }
    if !matches!(edge_type, edge_types::SELECTS | edge_types::PORT) {
        return vec![String::new()];
    }
    let labels = Side::BOTH.into_iter().filter_map(|side| node.pod_labels(side)?).flatten();
    labels.map(|(key, value)| format!("{key} {}", value.as_str().unwrap_or_default())).collect()
}

impl Graph<'_> {
    /// Adds lists in which an object only matters if it has one of some texts. A cluster or a folder
    /// gives whole lists, so only a question is the narrower for it.
    pub(super) fn add_narrowed(
        &self,
        lists: &mut Lists,
        add: impl FnOnce(&mut Lists),
        texts: impl FnOnce() -> Vec<String>,
    ) {
        let Some(questions) = &self.questions else { return add(lists) };
        let mut wanted = Lists::new();
        add(&mut wanted);
        for text in texts() {
            let narrowed = wanted.iter().map(|list| Question::for_list(list, &text));
            questions.borrow_mut().extend(narrowed);
        }
    }
}
