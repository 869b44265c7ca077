//! When many Services select many workloads, the facts grow linearly and keep their meaning.

use countersign_manifest::document::effect::{Edge, Facts};
use serde_json::{Value, json};

use super::harness::{Trial, shown};

/// So many Services, each of which selects so many Deployments; and one of another kind.
fn shared(count: usize) -> Trial {
    let mut trial = Trial::empty();
    for place in 0..count {
        let (meta, other) = (
            json!({"name": format!("d{place}"), "namespace": "shop"}),
            json!({"name": format!("s{place}"), "namespace": "shop"}),
        );
        let labels = json!({"app": "shared", "which": format!("d{place}")});
        let container = json!({"name": "c", "image": "x@sha256:0",
            "ports": [{"name": if place == 0 { "other" } else { "http" }, "containerPort": 80}]});
        trial = trial
            .with(json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta, "spec": {
                "replicas": 2, "selector": {"matchLabels": {"which": format!("d{place}")}},
                "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}}}}))
            .with(json!({"apiVersion": "v1", "kind": "Service", "metadata": other, "spec": {
                "selector": {"app": "shared"}, "ports": [{"port": 80, "targetPort": "http"}]}}));
    }
    trial
}

fn deployment(place: usize) -> String {
    format!("apps/Deployment/shop/d{place}")
}

fn service(place: usize) -> String {
    format!("/Service/shop/s{place}")
}

/// What is changed, by how many of each there are.
type Change = fn(Trial, usize) -> Trial;

fn each(trial: Trial, count: usize, change: impl Fn(Trial, usize) -> Trial) -> Trial {
    (0..count).fold(trial, change)
}

const LABEL: &str = "/spec/template/metadata/labels/app";
const PORT: &str = "/spec/template/spec/containers/0/ports/0/name";

const CHANGES: [(&str, Change); 12] = [
    ("deployments go", |t, n| each(t, n, |t, at| t.delete(&deployment(at)))),
    ("half of them go", |t, n| each(t, n / 2, |t, at| t.delete(&deployment(at)))),
    ("services go", |t, n| each(t, n, |t, at| t.delete(&service(at)))),
    ("all leave", |t, n| each(t, n, |t, at| t.update(&deployment(at), LABEL, json!("x")))),
    ("most leave", |t, n| each(t, n - 1, |t, at| t.update(&deployment(at), LABEL, json!("x")))),
    ("one leaves", |t, _| t.update(&deployment(1), LABEL, json!("x"))),
    ("all stop", |t, n| each(t, n, |t, at| t.update(&deployment(at), "/spec/replicas", json!(0)))),
    ("ports are renamed", |t, n| each(t, n, |t, at| t.update(&deployment(at), PORT, json!("web")))),
    ("others are selected", |t, n| {
        each(t, n, |t, at| t.update(&service(at), "/spec/selector/app", json!("x")))
    }),
    ("one is selected", |t, n| {
        each(t, n, |t, at| t.update(&service(at), "/spec/selector/which", json!("d1")))
    }),
    ("nothing is selected", |t, n| {
        each(t, n, |t, at| t.update(&service(at), "/spec/selector", Value::Null))
    }),
    ("both ends move", |t, n| {
        each(t, n, |t, at| {
            t.update(&service(at), "/spec/selector/app", json!("x")).update(
                &deployment(at),
                LABEL,
                json!("x"),
            )
        })
    }),
];

/// The same facts with an edge for each pair.
fn in_pairs(facts: &Facts) -> Facts {
    let mut pairs = facts.clone();
    for selection in pairs.selections.drain(..) {
        for from in &selection.services {
            pairs.edges.extend(selection.selects.iter().map(|selected| Edge {
                from: from.clone(),
                to: selected.workload.clone(),
                by: selected.by.clone(),
                optional: false,
                before: selected.before,
                after: selected.after,
            }));
        }
    }
    pairs.edges.sort();
    pairs.edges.dedup();
    pairs
}

#[test]
fn grouped_selections_equal_pairwise_links() {
    let mut grouped = 0;
    for (what, change) in CHANGES {
        for count in [8, 40] {
            let trial = change(shared(count), count);
            let outcome = trial.run();
            let pairs = trial.run_with(in_pairs(&outcome.facts));
            for (id, judgement) in &outcome.judged {
                let other = &pairs.judged[id];
                assert_eq!(shown(judgement), shown(other), "{what}: {id}");
                assert_eq!(judgement, other, "{what}: {id}");
            }
            assert_eq!(outcome.impact, pairs.impact, "{what}");
            assert!(count >= 32 || outcome.facts.selections.is_empty(), "{what}");
            grouped += usize::from(!outcome.facts.selections.is_empty());
        }
    }
    assert!(grouped >= 8, "{grouped}");
}

#[test]
fn facts_of_many_services_and_workloads_grow_with_their_number() {
    for (what, change) in CHANGES {
        let bytes = [50, 200].map(|count| {
            let facts = change(shared(count), count).tree().facts();
            serde_json::to_vec(&facts).unwrap().len()
        });
        let [few, many] = bytes;
        assert!(many < 5 * few, "{what}: {few} bytes, then {many}");
    }
}
