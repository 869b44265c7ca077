//! The sentence that a review begins with.

use countersign_manifest::document::plan::PlanDocument;
use countersign_review::{Detail, Page, Style};
use pulldown_cmark::{Event, Options, Parser, Tag};
use serde_json::{Value, json};

use super::plans::{change, directory, edge, judgements, page};

fn summary(changes: &[Value], says: &[&str], edges: &[(&str, &str)]) -> String {
    let mut plan = directory("x", changes, &[]);
    plan["effect"]["facts"]["edges"] =
        edges.iter().map(|(from, to)| edge(from, to, "claim")).collect();
    plan["effect"]["impact"]["dependents"] = edges.iter().map(|(from, _)| json!(from)).collect();
    let plan: PlanDocument = serde_json::from_value(plan).unwrap();
    let assessments = judgements(&plan, says);
    let review = countersign_review::json(&Page { assessments: &assessments, ..page(&plan) });
    review["summary"].as_str().unwrap().to_owned()
}

fn update(id: &str, class: &str, before: Value, after: Value) -> Value {
    change(id, json!(["update"]), class, before, after)
}

fn delete(id: &str, class: &str) -> Value {
    change(id, json!(["delete"]), class, json!({"a": 1}), json!(null))
}

#[test]
fn the_sentence_names_the_worst_change_its_effect_and_who_suffers() {
    let (claim, web) = ("/PersistentVolumeClaim/shop/data", "apps/Deployment/shop/web");
    let users = ["apps/Deployment/shop/a", "apps/Deployment/shop/b", "apps/Deployment/shop/c"]
        .map(|user| (user, claim));
    let image = update(web, "disruptive", json!({"image": "a"}), json!({"image": "b"}));
    assert_eq!(
        summary(
            &[image.clone(), delete(claim, "data-loss")],
            &["restarts its pods", "its bytes go"],
            &users
        ),
        "Deletes PersistentVolumeClaim shop/data: its bytes go; Deployment shop/a and 2 others still use it; 1 other change."
    );
    let stops =
        update(web, "outage", json!({"spec": {"replicas": 3}}), json!({"spec": {"replicas": 0}}));
    assert_eq!(
        summary(&[stops], &["all its pods stop"], &[]),
        "Sets replicas of Deployment shop/web to 0: all its pods stop."
    );
    let services = ["a", "b", "c"].map(|name| delete(&format!("/Service/shop/{name}"), "outage"));
    assert_eq!(
        summary(&services, &["goes"; 3], &[]),
        "Deletes Service shop/a and 2 more Services: goes."
    );
    assert_eq!(summary(&[], &[], &[]), "Changes no object.");

    // A serious flag is worse than a restart, and says what it means if no rule does.
    let mut binding = change(
        "rbac.authorization.k8s.io/ClusterRoleBinding//ci",
        json!(["create"]),
        "additive",
        json!(null),
        json!({"a": 1}),
    );
    binding["flags"] = json!(["escalation", "privilege"]);
    assert_eq!(
        summary(&[image, binding], &["restarts its pods", ""], &[]),
        "Creates ClusterRoleBinding ci: permissions that allow a takeover; also changes image of Deployment shop/web: restarts its pods."
    );
}

/// An update of a Deployment's pods from version 1.0 to 2.0 of these parts of their template.
fn rollout(name: &str, parts: &[&str]) -> Value {
    let pods = |version: &str| {
        let at = |part| if parts.contains(&part) { version } else { "1.0" };
        let metadata = json!({
            "labels": {"chart": at("label")}, "annotations": {"checksum/config": at("checksum")},
        });
        let container = json!({"name": "main", "image": format!("{name}:{}", at("image"))});
        json!({"spec": {"template": {"metadata": metadata, "spec": {"containers": [container]}}}})
    };
    update(&format!("apps/Deployment/shop/{name}"), "disruptive", pods("1.0"), pods("2.0"))
}

#[test]
fn a_milder_change_of_the_same_class_hides_neither_downtime_nor_an_image() {
    let (restarts, stops) = ("restarts its pods", "its only pod is down while it restarts");
    let (labelled, updated) = (rollout("a", &["label"]), rollout("b", &["checksum", "image"]));
    assert_eq!(
        summary(&[labelled.clone(), rollout("c", &["label"])], &[restarts, stops], &[]),
        "Changes template.metadata.labels.chart of Deployment shop/c: its only pod is down while it restarts; 1 other change (1 DISRUPTIVE)."
    );
    assert_eq!(
        summary(&[rollout("a", &["checksum"]), updated.clone()], &[restarts; 2], &[]),
        "Changes image of Deployment shop/b from 1.0 to 2.0: restarts its pods; 1 other change (1 DISRUPTIVE)."
    );
    assert_eq!(
        summary(&[updated, labelled], &[restarts, stops], &[]),
        "Changes template.metadata.labels.chart of Deployment shop/a: its only pod is down while it restarts; also changes image of Deployment shop/b from 1.0 to 2.0: restarts its pods."
    );
}

#[test]
fn updates_that_differ_are_named_by_their_fields() {
    let needs = |names: &[&str]| {
        let entries: Value = names.iter().map(|name| json!({"name": name})).collect();
        json!({"spec": {"dependsOn": entries}})
    };
    let app = |id: &str, before, after| update(id, "mutating", before, after);
    let mut changes = vec![
        app("/App/shop/a", needs(&["db", "dns"]), needs(&["dns"])),
        app("/App/shop/b", needs(&["dns", "disk"]), needs(&["dns"])),
        app("/App/shop/c", needs(&["db"]), json!({"spec": {}})),
    ];
    assert_eq!(
        summary(&changes, &[""; 3], &[]),
        "Removes entries from dependsOn of App shop/a and 2 more Apps."
    );
    changes.insert(0, app("/Set/shop/d", json!({"x": "a", "y": "a"}), json!({"x": "b", "y": "b"})));
    assert_eq!(
        summary(&changes, &[""; 4], &[]),
        "Changes dependsOn and other fields of Set shop/d and 3 other objects."
    );
}

#[test]
fn a_removed_application_is_told_by_its_pods_and_its_name() {
    let changes = [
        delete("/Service/shop/web", "outage"),
        delete("apps/Deployment/shop/web", "outage"),
        delete("/ConfigMap/shop/web", "mutating"),
        delete("/HelmRelease/shop/web", "mutating"),
    ];
    assert_eq!(
        summary(&changes, &["is not reached", "all its pods stop", "", ""], &[]),
        "Deletes Deployment shop/web: all its pods stop; also deletes HelmRelease shop/web and 2 other objects (1 OUTAGE)."
    );
}

#[test]
fn a_user_that_a_risk_rule_names_is_not_named_again() {
    let service = "/Service/shop/web";
    let users = ["/Ingress/shop/web", "/Ingress/shop/web-2"].map(|user| (user, service));
    assert_eq!(
        summary(&[delete(service, "outage")], &["Ingress web still points to it"], &users),
        "Deletes Service shop/web: Ingress web still points to it; Ingress shop/web-2 still uses it."
    );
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
        assert!(!matches!(event, Event::InlineHtml(_) | Event::Start(Tag::Link { .. })), "{text}");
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
    let text = countersign_review::terminal(&page, Style::default()).text;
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
    assert!(
        summary.ends_with("; also deletes Service shop/web; 1 other change (1 OUTAGE)."),
        "{summary}"
    );
}
