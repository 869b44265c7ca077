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
    let options = HtmlOptions {
        id: "",
        rules: &PolicySources::new(),
        actions: &Html::default(),
        more: None,
        state: None,
    };
    let html = html::article(&page, Detail::Folded, &options).into_string();
    // Without the text that a reader can have in place of the fields.
    let html = html.split("<div class=\"as-text\">").enumerate().map(|(at, part)| match at {
        0 => part,
        _ => part.split_once("</details>").unwrap().1,
    });
    let html = html.collect::<String>().replace("<mark>", "").replace("</mark>", "");
    [
        countersign_review::terminal(&page, Style::default()).text,
        super::markdown(&[page], Detail::Folded),
        html,
    ]
}

#[test]
fn a_version_label_in_forty_objects_stands_once_with_its_count() {
    for text in shown(&chart(40)) {
        assert_eq!(text.matches("shop-2.0").count(), 1, "{text}");
        assert!(text.contains("40 "), "{text}");
    }
    let mut changes = chart(40);
    changes[17] = of_chart(17, [json!({"size": 1}), json!({"size": 9})]);
    let all = shown(&changes);
    for text in &all {
        assert_eq!(text.matches("shop-2.0").count(), 1, "{text}");
        assert!(text.contains("The same in 40 "), "{text}");
    }
    let [text, ..] = all;
    assert!(
        text.contains("MUTATING: Sets size of ConfigMap shop/part-17 to 9; 39 other changes."),
        "{text}"
    );
    assert!(
        text.contains("[1] MUTATING    update   ConfigMap shop/part-17\n    size  1 -> 9\n"),
        "{text}"
    );
    assert!(text.lines().count() <= 18, "{text}");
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
        assert!(text.contains("shop/part-2900") && text.contains("shop/part-2901"), "{text}");
    }
    let [text, ..] = all;
    let (_, flagged) =
        text.split_once("[1] MUTATING    update   ConfigMap shop/part-2900  [exposure]\n").unwrap();
    assert!(flagged.starts_with("    n  2900 -> 2901\n    open  false -> true\n"), "{text}");
    assert!(text.contains("EXPOSURE: ") && text.lines().count() <= 200, "{text}");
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
        "shop/web-6  [host]\n    size  3 -> 4\n",
        "shop/web-5\n    size  3 -> 0\n",
        "6 Deployments\n    size  3 -> 4\n",
    ] {
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
}
