//! Evidence about network exposure: Services, routes, and namespaces without a NetworkPolicy.

use std::collections::BTreeSet;

use countersign_target::evidence::object::{list, number, text};
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};

use super::ClusterSnapshot;
use super::pods::labels;
use super::workloads::object_fact;

pub(super) fn add_facts(snapshot: &ClusterSnapshot, question: &Question, gathered: &mut FactSet) {
    for service in snapshot.of_kind("Service") {
        let kind = text(service, "/spec/type");
        let ports: Vec<String> = list(service, "/spec/ports")
            .iter()
            .map(|port| number(port, "/port").to_string())
            .collect();
        let selector = labels(service, "/spec/selector");
        let namespace = text(service, "/metadata/namespace");
        let selects = |one: &&super::pods::PodSummary| {
            one.namespace == namespace
                && selector.iter().all(|(name, value)| one.labels.get(name) == Some(value))
        };
        let chosen =
            if selector.is_empty() { 0 } else { snapshot.pods.iter().filter(selects).count() };
        let ready = snapshot.pods.iter().filter(selects).filter(|pod| pod.is_ready).count();
        if !selector.is_empty() && (chosen == 0 || ready == 0) {
            let line = match chosen {
                0 => "selects no pod, so nothing answers".to_owned(),
                _ => format!("none of its {chosen} pods is ready, so nothing answers"),
            };
            let mut fact = object_fact("Service", service, Topic::Broken, line, question);
            fact.weight = if chosen == 0 { 4 } else { 7 };
            gathered.facts.push(fact);
        }
        if matches!(kind, "LoadBalancer" | "NodePort") {
            let line = format!("{kind} on ports {}; {chosen} pods behind it", ports.join(", "));
            let mut fact = object_fact("Service", service, Topic::Exposed, line, question);
            fact.id = format!("exposed/{}", fact.id);
            fact.weight = 2;
            gathered.facts.push(fact);
        }
    }
    for (kind, hosts) in [("Ingress", "/spec/rules"), ("HTTPRoute", "/spec/hostnames")] {
        for route in snapshot.of_kind(kind) {
            let hosts: Vec<&str> = list(route, hosts)
                .iter()
                .map(|one| one.as_str().unwrap_or_else(|| text(one, "/host")))
                .collect();
            let tls = if kind == "Ingress" && list(route, "/spec/tls").is_empty() {
                ", without TLS"
            } else {
                ""
            };
            let line = format!("serves {}{tls}", hosts.join(", "));
            let mut fact = object_fact(kind, route, Topic::Exposed, line, question);
            fact.weight = 2;
            gathered.facts.push(fact);
        }
    }
    let guarded: BTreeSet<&str> = snapshot
        .of_kind("NetworkPolicy")
        .iter()
        .map(|one| text(one, "/metadata/namespace"))
        .collect();
    let used: BTreeSet<&str> = snapshot.pods.iter().map(|pod| pod.namespace.as_str()).collect();
    let is_known = |snapshot: &ClusterSnapshot| snapshot.objects.contains_key("NetworkPolicy");
    for namespace in used.difference(&guarded).filter(|_| is_known(snapshot)) {
        let id = format!("networkpolicy/{namespace}");
        let line = "no NetworkPolicy: every pod can be reached by every other".to_owned();
        gathered
            .facts
            .push(Fact { weight: 1, ..Fact::new(Topic::Exposed, Source::Objects, id, line) });
    }
}
