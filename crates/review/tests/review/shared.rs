//! What many changes share stands once, and never at the cost of a flagged change.

use countersign_manifest::document::plan::PlanDocument;
use countersign_review::html::{self, Html, HtmlOptions, PolicySources};
use countersign_review::{Detail, Style};
use serde_json::{Value, json};

use super::plans::{change, directory, page};

/// An object of a chart whose version goes up.
fn of_chart(n: usize, spec: [Value; 2]) -> Value {
    let [before, after] = spec;
    let side = |version: &str, spec| json!({"metadata": {"labels": {"helm.sh/chart": version}}, "spec": spec});
    let id = format!("/ConfigMap/shop/part-{n}");
    change(&id, json!(["update"]), "mutating", side("shop-1.0", before), side("shop-2.0", after))
}

fn chart(count: usize) -> Vec<Value> {
    (0..count).map(|n| of_chart(n, [json!({}), json!({})])).collect()
}

/// The review in every format.
fn shown(changes: &[Value]) -> [String; 3] {
    let plan: PlanDocument = serde_json::from_value(directory("chart", changes, &[])).unwrap();
    let page = page(&plan);
    let options =
        HtmlOptions { rules: &PolicySources::new(), actions: &Html::default(), state: None };
    let html = html::article(&[page], Detail::Folded, &options).into_string();
    let html = html.replace("<mark>", "").replace("</mark>", "");
    [
        countersign_review::text_for_author(&[page], Style::default(), None),
        super::markdown(&[page], Detail::Folded),
        html,
    ]
}

#[test]
fn a_version_label_in_forty_objects_is_counted_and_hides_no_other_field() {
    let mut changes = chart(40);
    changes[17] = of_chart(17, [json!({"size": 1}), json!({"size": 9})]);
    let all = shown(&changes);
    for text in &all {
        assert!(text.contains("40 version labels. 39 objects change nothing"), "{text}");
    }
    let [text, ..] = all;
    assert!(text.contains("  ~ ConfigMap shop/part-17\n      size  1 -> 9\n"), "{text}");
}

#[test]
fn a_flagged_change_keeps_its_place_and_its_fields_among_thousands() {
    let own =
        |n: usize| of_chart(n, [json!({"n": n, "open": false}), json!({"n": n + 1, "open": true})]);
    let mut changes: Vec<Value> = (0..3_000).map(own).collect();
    changes[2_900]["flags"] = json!(["exposure"]);
    changes[2_901]["flags"] = json!(["unpinned-image"]);
    let all = shown(&changes);
    for text in &all {
        assert!(text.contains("shop/part-2900"), "{text}");
    }
    let [text, ..] = all;
    let (before, flagged) = text.split_once("  ~ ConfigMap shop/part-2900   [exposure]\n").unwrap();
    assert!(before.starts_with("EXPOSURE in prod: ") && !before.contains('~'), "{before}");
    assert!(flagged.starts_with("      n  2900 -> 2901\n      open  false -> true\n"), "{text}");
}

#[test]
fn changes_that_differ_in_a_flag_or_a_value_are_not_merged() {
    let scale = |n: usize, to: u32| {
        change(
            &format!("apps/Deployment/shop/web-{n}"),
            json!(["update"]),
            "mutating",
            json!({"size": 3}),
            json!({"size": to}),
        )
    };
    let mut changes: Vec<Value> = (0..8).map(|n| scale(n, if n == 5 { 0 } else { 4 })).collect();
    changes[6]["flags"] = json!(["host"]);
    let [text, ..] = shown(&changes);
    for part in [
        "shop/web-6   [host]\n      size  3 -> 4\n",
        "shop/web-5\n      size  3 -> 0\n",
        "6 Deployments\n      Deployment shop/web-0, web-1, web-2, web-3, web-4, web-7\n      size  3 -> 4\n",
    ] {
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
}
