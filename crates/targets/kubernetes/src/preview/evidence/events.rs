//! Evidence from events, with duplicates merged: all warnings, and the other events of the objects
//! that a question is about.

use std::collections::BTreeMap;

use countersign_target::evidence::object::{number, text};
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};
use serde_json::Value;

use super::ClusterSnapshot;

pub(super) fn add_facts(snapshot: &ClusterSnapshot, question: &Question, gathered: &mut FactSet) {
    let mut groups: BTreeMap<[&str; 4], (u64, &str, &Value)> = BTreeMap::new();
    for event in snapshot.of_kind("Event") {
        if question.about.is_empty() && text(event, "/type") == "Normal" {
            continue;
        }
        let key = [
            text(event, "/involvedObject/namespace"),
            text(event, "/involvedObject/kind"),
            text(event, "/involvedObject/name"),
            text(event, "/reason"),
        ];
        let count = number(event, "/count").max(number(event, "/series/count")).max(1);
        let times = ["/series/lastObservedTime", "/lastTimestamp", "/eventTime", "/firstTimestamp"];
        let at =
            times.iter().map(|at| text(event, at)).find(|at| !at.is_empty()).unwrap_or_default();
        let known = groups.entry(key).or_insert((0, at, event));
        known.0 += count;
        if at >= known.1 {
            (known.1, known.2) = (at, event);
        }
    }
    for ([namespace, kind, name, reason], (count, at, event)) in groups {
        let id = format!("event/{namespace}/{name}/{reason}");
        let line = format!("{kind} {name}: {reason}, {count} times, last {at}");
        let is_warning = text(event, "/type") != "Normal";
        let topic = if is_warning { Topic::Broken } else { Topic::Changed };
        let mut fact = Fact::new(topic, Source::Events, id, line);
        fact.details.push(text(event, "/message").to_owned());
        fact.weight = if is_warning { 5 } else { 0 };
        fact.is_quoted = true;
        let owner = snapshot.pods.iter().find(|pod| pod.namespace == namespace && pod.name == name);
        fact.is_asked_for = question.is_about(kind, namespace, name)
            || (kind == "Pod" && owner.is_some_and(|pod| pod.is_asked_for(question)));
        if is_warning || fact.is_asked_for {
            gathered.facts.push(fact);
        }
    }
}
