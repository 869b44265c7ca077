//! The line that a review begins with.

use countersign_manifest::document::plan::PlanDocument;
use countersign_review::{Detail, Page, Style};
use pulldown_cmark::{Event, Options, Parser, Tag};
use serde_json::{Value, json};

use super::plans::{change, directory, judgements, page};

fn summary(changes: &[Value]) -> String {
    let plan: PlanDocument = serde_json::from_value(directory("x", changes, &[])).unwrap();
    countersign_review::json(&page(&plan))["summary"].as_str().unwrap().to_owned()
}

fn update(id: &str, class: &str, before: Value, after: Value) -> Value {
    change(id, json!(["update"]), class, before, after)
}

fn delete(id: &str, class: &str) -> Value {
    change(id, json!(["delete"]), class, json!({"a": 1}), json!(null))
}

#[test]
fn the_line_names_the_worst_change() {
    let (claim, web) = ("/PersistentVolumeClaim/shop/data", "apps/Deployment/shop/web");
    let image = update(web, "disruptive", json!({"image": "a"}), json!({"image": "b"}));
    let stops =
        update(web, "outage", json!({"spec": {"replicas": 3}}), json!({"spec": {"replicas": 0}}));
    let services = ["a", "b", "c"].map(|name| delete(&format!("/Service/shop/{name}"), "outage"));
    // A serious flag is worse than a restart.
    let mut binding = change(
        "rbac.authorization.k8s.io/ClusterRoleBinding//ci",
        json!(["create"]),
        "additive",
        json!(null),
        json!({"a": 1}),
    );
    binding["flags"] = json!(["escalation", "privilege"]);
    let application = [
        delete("/Service/shop/web", "outage"),
        delete(web, "outage"),
        delete("/ConfigMap/shop/web", "mutating"),
    ];
    let lines = [
        summary(&[image.clone(), delete(claim, "data-loss")]),
        summary(&[stops]),
        summary(&services),
        summary(&application),
        summary(&[image, binding]),
        summary(&[rollout("a", &["checksum"]), rollout("b", &["checksum", "image"])]),
        summary(&[]),
    ];
    insta::assert_snapshot!(lines.join("\n"));
}

/// An update of a Deployment's pods from version 1.0 to 2.0 of these parts of their template.
fn rollout(name: &str, parts: &[&str]) -> Value {
    let pods = |version: &str| {
        let at = |part| if parts.contains(&part) { version } else { "1.0" };
        let metadata = json!({
            "labels": {"chart": at("label")}, "annotations": {"checksum/config": at("checksum").replace('.', "abcdef")},
        });
        let container = json!({"name": "main", "image": format!("{name}:{}", at("image"))});
        json!({"spec": {"template": {"metadata": metadata, "spec": {"containers": [container]}}}})
    };
    update(&format!("apps/Deployment/shop/{name}"), "disruptive", pods("1.0"), pods("2.0"))
}

#[test]
fn the_words_of_a_risk_rule_are_no_markup() {
    let plan: PlanDocument =
        serde_json::from_value(directory("x", &[delete("/Service/shop/a", "outage")], &[]))
            .unwrap();
    let assessments = judgements(&plan, &["[safe](https://e.example) <img src=x> @root"]);
    let text =
        super::markdown(&[Page { assessments: &assessments, ..page(&plan) }], Detail::Folded);
    assert!(text.contains("@root"), "{text}");
    for event in Parser::new_ext(&text, Options::all()) {
        let is_foreign_html = matches!(&event, Event::InlineHtml(html) if &**html != "<br>");
        assert!(!is_foreign_html && !matches!(event, Event::Start(Tag::Link { .. })), "{text}");
    }
}

#[test]
fn a_new_image_is_shown_before_the_descriptions_of_definitions() {
    let definition = |text: &str| {
        let fields: Value =
            (0..200).map(|n| (format!("f{n}"), json!({"description": text}))).collect();
        json!({"spec": {"versions": [{"name": "v1", "schema": {"openAPIV3Schema": {"properties": fields}}}]}})
    };
    let mut changes: Vec<Value> = (0..12)
        .map(|n| {
            let id = format!("apiextensions.k8s.io/CustomResourceDefinition//kind{n}.example");
            update(&id, "disruptive", definition("Old."), definition(&format!("New {}.", n / 3)))
        })
        .collect();
    let image = |tag: &str| json!({"spec": {"image": format!("operator:{tag}")}});
    changes.push(update(
        "apps/Deployment/shop/operator",
        "disruptive",
        image("v0.82"),
        image("v0.87"),
    ));
    let plan: PlanDocument = serde_json::from_value(directory("x", &changes, &[])).unwrap();
    let assessments = judgements(&plan, &["changes"; 13]);
    let page = Page { assessments: &assessments, ..page(&plan) };
    let text = countersign_review::text_for_author(&[page], Style::default(), None);
    let shown = text.find("operator: v0.82 -> v0.87").expect(&text);
    assert!(text.find("New ").is_none_or(|description| shown < description), "{text}");
}

#[test]
fn what_cannot_be_built_does_not_hide_a_certain_outage() {
    let mut claim = delete("/PersistentVolumeClaim/shop/data", "data-loss");
    claim["before"] =
        json!({"metadata": {"annotations": {"countersign.invalid/cause": "unbuilt"}}});
    let (before, after) = (json!({"spec": {"replicas": 3}}), json!({"spec": {"replicas": 0}}));
    let stops = update("apps/Deployment/shop/web", "outage", before, after);
    let mut plan = directory("x", &[claim, delete("/Service/shop/web", "outage"), stops], &[]);
    plan["effect"]["target"]["render"] = json!("flux");
    let plan: PlanDocument = serde_json::from_value(plan).unwrap();
    let review = countersign_review::json(&page(&plan));
    let summary = review["summary"].as_str().unwrap();
    assert!(summary.starts_with("OUTAGE"), "{summary}");
    assert!(summary.ends_with("A part was not rendered."), "{summary}");
}
