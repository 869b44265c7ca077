//! Fixture: edits objects from `fixtures/impact/shop.yaml` and derives class, facts and blast
//! radius.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::effect::{
    Because, Certainty, Class, Facts, Flag, Impact, Preview, PreviewState, Step,
};
use countersign_manifest::document::operation::{Propagation, ResourceRef};
use countersign_manifest::{Limits, read};
use countersign_risk::objects::assessment::{Assessment, ChangeView};
use countersign_risk::objects::blast_radius::impact;
use countersign_risk::objects::class::{ObjectDiff, classify};
use countersign_risk::objects::facts::{Coverage, extract, extract_from, fetch_related};
use countersign_risk::objects::object_fields::{declared_pods, is_workload};
use countersign_risk::objects::observed::{RelatedObjects, ResourceList};
use countersign_risk::rules::RuleSet;
use serde_json::{Value, json};

/// One change as a target would show it.
#[derive(Clone, Debug)]
pub(crate) struct Edit {
    pub(crate) resource: ResourceRef,
    pub(crate) actions: Vec<Step>,
    pub(crate) preview: Preview,
    pub(crate) before: Value,
    pub(crate) after: Value,
    pub(crate) unknown: Vec<Pointer>,
    pub(crate) propagation: Option<Propagation>,
}

impl Edit {
    pub(crate) fn difference(&self) -> ObjectDiff<'_> {
        ObjectDiff::between(&self.resource, &self.before, &self.after)
    }
}

/// Live objects and the edits of one plan.
#[derive(Clone, Debug)]
pub(crate) struct Trial {
    pub(crate) live: BTreeMap<ResourceId, Value>,
    pub(crate) edits: Vec<Edit>,
    pub(crate) coverage: Coverage,
    pub(crate) state: PreviewState,
}

/// What was made of a trial.
pub(crate) struct Outcome {
    pub(crate) judged: BTreeMap<ResourceId, Assessment>,
    pub(crate) facts: Facts,
    pub(crate) impact: Impact,
}

pub(crate) fn id(text: &str) -> ResourceId {
    text.parse().unwrap()
}

/// Sets a member, making the objects on the way; `null` takes it away.
pub(crate) fn set(object: &mut Value, pointer: &str, value: Value) {
    let parts: Vec<String> = pointer.parse::<Pointer>().unwrap().segments().collect();
    let (last, way) = parts.split_last().unwrap();
    let mut at = object;
    for part in way {
        at = match at {
            Value::Array(items) => &mut items[part.parse::<usize>().unwrap()],
            other => {
                if !other.is_object() {
                    *other = json!({});
                }
                other.as_object_mut().unwrap().entry(part.clone()).or_insert(Value::Null)
            }
        };
    }
    match at {
        Value::Array(items) => items[last.parse::<usize>().unwrap()] = value,
        other => {
            if !other.is_object() {
                *other = json!({});
            }
            let map = other.as_object_mut().unwrap();
            if value.is_null() {
                map.remove(last);
            } else {
                map.insert(last.clone(), value);
            }
        }
    }
}

impl Trial {
    /// The shop, as a cluster shows it.
    pub(crate) fn shop() -> Self {
        let path = std::path::Path::new(crate::REPOSITORY).join("fixtures/impact/shop.yaml");
        let text = std::fs::read_to_string(path).unwrap();
        let documents = read::documents(&text, &Limits::default()).unwrap();
        let mut trial = Self::empty();
        for document in documents {
            trial = trial.with(document.value);
        }
        trial
    }

    pub(crate) fn empty() -> Self {
        Self {
            live: BTreeMap::new(),
            edits: Vec::new(),
            coverage: Coverage::Whole,
            state: PreviewState::Server,
        }
    }

    /// The same objects, as a folder shows them.
    pub(crate) fn tree(mut self) -> Self {
        self.coverage = Coverage::Tree;
        self.state = PreviewState::Local;
        for edit in &mut self.edits {
            edit.preview.state = PreviewState::Local;
        }
        self
    }

    /// One more live object.
    pub(crate) fn with(mut self, object: Value) -> Self {
        self.live.insert(ResourceRef::from_object(&object).unwrap().id(), object);
        self
    }

    /// A live object that is otherwise.
    pub(crate) fn live(mut self, name: &str, pointer: &str, value: Value) -> Self {
        set(self.live.get_mut(&id(name)).unwrap(), pointer, value);
        self
    }

    /// A live object that is not there.
    pub(crate) fn without(mut self, name: &str) -> Self {
        self.live.remove(&id(name)).unwrap();
        self
    }

    pub(crate) fn update(self, name: &str, pointer: &str, value: Value) -> Self {
        self.update_all(name, &[(pointer, value)])
    }

    pub(crate) fn update_all(self, name: &str, members: &[(&str, Value)]) -> Self {
        let mut after = self.live[&id(name)].clone();
        for (pointer, value) in members {
            set(&mut after, pointer, value.clone());
        }
        let before = self.live[&id(name)].clone();
        self.push(vec![Step::Update], before, after)
    }

    pub(crate) fn update_to(self, id: &ResourceId, after: Value) -> Self {
        let before = self.live[id].clone();
        self.push(vec![Step::Update], before, after)
    }

    pub(crate) fn replace(self, name: &str, members: &[(&str, Value)]) -> Self {
        let mut trial = self.update_all(name, members);
        trial.edits.last_mut().unwrap().actions = vec![Step::Delete, Step::Create];
        trial
    }

    pub(crate) fn delete(self, name: &str) -> Self {
        let before = self.live[&id(name)].clone();
        self.push(vec![Step::Delete], before, Value::Null)
    }

    pub(crate) fn orphan(self, name: &str) -> Self {
        let mut trial = self.delete(name);
        trial.edits.last_mut().unwrap().propagation = Some(Propagation::Orphan);
        trial
    }

    pub(crate) fn create(self, object: Value) -> Self {
        self.push(vec![Step::Create], Value::Null, object)
    }

    fn push(mut self, actions: Vec<Step>, before: Value, after: Value) -> Self {
        let resource =
            ResourceRef::from_object(if after.is_null() { &before } else { &after }).unwrap();
        let preview = Preview { state: self.state, because: Because::Evaluated, by: String::new() };
        let propagation = after.is_null().then_some(Propagation::Background);
        let unknown = Vec::new();
        self.edits.push(Edit { resource, actions, preview, before, after, unknown, propagation });
        self
    }

    pub(crate) fn cases(&self) -> Vec<ChangeView<'_>> {
        self.edits
            .iter()
            .map(|edit| ChangeView {
                rules: RuleSet::builtin(),
                id: edit.resource.id(),
                resource: &edit.resource,
                actions: &edit.actions,
                preview: &edit.preview,
                before: &edit.before,
                after: &edit.after,
                difference: edit.difference().into(),
                unknown: &edit.unknown,
                uid: edit.before.pointer("/metadata/uid").and_then(Value::as_str).unwrap_or(""),
                propagation: edit.propagation,
            })
            .collect()
    }

    pub(crate) fn surroundings(&self) -> RelatedObjects {
        RelatedObjects { objects: self.live.clone(), ..RelatedObjects::default() }
    }

    /// The facts of the plan; of a cluster, those that are read list by list are the same.
    pub(crate) fn facts(&self) -> Facts {
        let cases = self.cases();
        let facts = extract(&cases, &self.surroundings(), self.coverage);
        if self.coverage == Coverage::Whole {
            let (around, read) = self.read();
            assert_eq!(extract(&cases, &around, Coverage::Whole), facts, "after {read:#?}");
        }
        facts
    }

    /// What is read of the cluster, and the lists that it was read from.
    pub(crate) fn read(&self) -> (RelatedObjects, BTreeSet<String>) {
        let mut read = BTreeSet::new();
        let around = fetch_related(&self.cases(), |lists: &BTreeSet<ResourceList>| {
            let mut around = RelatedObjects::default();
            for list in lists {
                assert!(read.insert(spelled(list)), "{list:?} is read twice");
                let held = self.live.iter().filter(|(id, object)| holds(list, id, object));
                around.objects.extend(held.map(|(id, object)| (id.clone(), object.clone())));
            }
            Ok::<_, std::convert::Infallible>(around)
        });
        let Ok((around, _)) = around;
        assert!(around.unresolved.is_empty(), "{:?}", around.unresolved);
        (around, read)
    }

    pub(crate) fn run(&self) -> Outcome {
        self.run_with(self.facts())
    }

    /// With facts that somebody else observed.
    pub(crate) fn run_with(&self, facts: Facts) -> Outcome {
        let cases = self.cases();
        let judgements = classify(&cases, &facts);
        let impact = impact(&cases, &judgements, &facts, &BTreeSet::new());
        let judged = cases.iter().map(|case| case.id.clone()).zip(judgements).collect();
        Outcome { judged, facts, impact }
    }

    /// What the changes reach, whatever their class: dependents/workloads/replicas/stateful.
    fn reach(&self) -> String {
        let cases = self.cases();
        let facts = extract_from(Class::None, &cases, &self.surroundings(), self.coverage);
        let mut judgements = classify(&cases, &facts);
        for judgement in &mut judgements {
            judgement.class = Class::Disruptive;
        }
        let Impact { dependents, stateful, .. } =
            impact(&cases, &judgements, &facts, &BTreeSet::new());

        let all = dependents.iter().chain(cases.iter().map(|case| &case.id));
        let workloads: BTreeSet<&ResourceId> = all.filter(|id| is_workload(id)).collect();
        let mut replicas = 0;
        for id in workloads.iter().copied() {
            let declared = facts.declared.iter().filter(|fact| fact.workload == *id);
            let declared = declared.map(|fact| fact.max.unwrap_or(0).max(fact.n));
            let own = cases.iter().filter(|case| case.id == *id);
            let written =
                own.map(|case| declared_pods(id, case.before).max(declared_pods(id, case.after)));
            replicas += declared.chain(written).max().unwrap_or(0);
        }
        format!("{}/{}/{replicas}/{}", dependents.len(), workloads.len(), stateful.len())
    }
}

/// `Kind.group in namespace`, or `Kind.group` for the whole cluster.
pub(crate) fn spelled(list: &ResourceList) -> String {
    let ResourceList { group, kind, namespace } = list;
    let kind = if group.is_empty() { kind.clone() } else { format!("{kind}.{group}") };
    if namespace.is_empty() { kind } else { format!("{kind} in {namespace}") }
}

/// Whether a list of a cluster has an object.
pub(crate) fn holds(list: &ResourceList, id: &ResourceId, object: &Value) -> bool {
    let version = object["apiVersion"].as_str().unwrap_or_default();
    assert_eq!(version.split_once('/').map_or("", |(group, _)| group), id.group);
    let space = list.namespace.is_empty() || list.namespace == id.namespace;
    let kind = match (list.kind.as_str(), list.namespace.is_empty()) {
        ("*", false) => true,
        ("*", true) => list.group == id.group,
        (kind, _) => (list.group.as_str(), kind) == (id.group.as_str(), id.kind.as_str()),
    };
    space && kind
}

/// `R!`, `D~`, `O?` and so on.
pub(crate) fn shown(judgement: &Assessment) -> String {
    let class = match judgement.class {
        Class::None => 'N',
        Class::Additive => 'A',
        Class::Mutating => 'M',
        Class::Disruptive => 'R',
        Class::Outage => 'O',
        Class::DataLoss => 'D',
    };
    let certainty = match judgement.certainty {
        Certainty::Certain => '!',
        Certainty::Unknown => '?',
        Certainty::Possible => '~',
    };
    format!("{class}{certainty}")
}

fn flags(judgement: &Assessment) -> String {
    let name = |flag: &Flag| json!(flag).as_str().unwrap().to_owned();
    let mut names: Vec<String> = judgement.flags.iter().map(name).collect();
    names.sort();
    names.join(" ")
}

impl Outcome {
    pub(crate) fn of(&self, name: &str) -> &Assessment {
        &self.judged[&id(name)]
    }
}

/// Collects what did not come out as promised, so that one run shows all of it.
#[derive(Default)]
pub(crate) struct Table(Vec<String>);

impl Table {
    /// Class and flags (a dot: none) of the first change of a plan.
    pub(crate) fn row(&mut self, case: &str, trial: &Trial, class: &str, flags: &str) {
        let name = trial.edits[0].resource.id().to_string();
        self.of(case, trial, &name, class, flags);
    }

    /// Class and flags of one change of a plan.
    pub(crate) fn of(&mut self, case: &str, trial: &Trial, name: &str, class: &str, wanted: &str) {
        let outcome = trial.run();
        let judgement = outcome.of(name);
        let found = format!("{} {}", shown(judgement), flags(judgement));
        let wanted = format!("{class} {}", if wanted == "." { "" } else { wanted });
        if found != wanted {
            self.0.push(format!(
                "{case} {name}: wanted {wanted:?}, found {found:?}\n  {:?}",
                judgement.reasons
            ));
        }
    }

    /// The class of the first change of a plan, and a part of what its first reason says.
    pub(crate) fn says(&mut self, trial: &Trial, class: &str, text: &str) {
        let outcome = trial.run();
        let judgement = &outcome.judged[&trial.edits[0].resource.id()];
        let first = judgement.reasons.iter().find(|reason| !reason.says.is_empty());
        let agrees = shown(judgement) == class && first.is_some_and(|one| one.says.contains(text));
        self.check(text, agrees, &format!("wanted {class}, found {judgement:?}"));
    }

    /// The class of the first change of a plan, and a part of what any of its reasons says.
    pub(crate) fn mentions(&mut self, trial: &Trial, class: &str, text: &str) {
        let outcome = trial.run();
        let judgement = &outcome.judged[&trial.edits[0].resource.id()];
        let is_said = judgement.reasons.iter().any(|reason| reason.says.contains(text));
        let agrees = shown(judgement) == class && is_said;
        self.check(text, agrees, &format!("wanted {class}, found {judgement:?}"));
    }

    /// As [`Table::row`], with dependents/workloads/replicas/stateful.
    pub(crate) fn reach(
        &mut self,
        case: &str,
        trial: &Trial,
        class: &str,
        flags: &str,
        reach: &str,
    ) {
        self.row(case, trial, class, flags);
        let found = trial.reach();
        if found != reach {
            let far =
                extract_from(Class::None, &trial.cases(), &trial.surroundings(), trial.coverage);
            let names: BTreeSet<String> = far.edges.iter().map(|e| e.from.to_string()).collect();
            self.0.push(format!("{case}: wanted r={reach}, found r={found}\n  {names:?}"));
        }
    }

    pub(crate) fn check(&mut self, case: &str, good: bool, what: &str) {
        if !good {
            self.0.push(format!("{case}: {what}"));
        }
    }

    pub(crate) fn end(self) {
        assert!(self.0.is_empty(), "{} wrong:\n{}", self.0.len(), self.0.join("\n"));
    }
}
