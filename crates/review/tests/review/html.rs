//! The page for a browser.

use std::collections::BTreeMap;

use countersign_manifest::document::plan::PlanDocument;
use countersign_review::html::{self, Html, HtmlOptions, PolicySources};
use countersign_review::{Detail, Page};
use serde_json::json;

use super::hostile::{assert_harmless, with};
use super::plans::{WEB, change, directory, drop_pg, edge, one_file, page, verdict};

fn article(page: &Page<'_>, rules: &PolicySources) -> String {
    let extras = HtmlOptions { rules, actions: &Html::default(), state: None };
    html::article(&[*page], Detail::Folded, &extras).into_string()
}

#[test]
fn a_hostile_plan_is_only_text_and_a_line_of_ten_megabytes_does_not_hurt() {
    let text = with(|page| article(page, &PolicySources::new()));
    assert_harmless(&text);
    assert!(text.len() < 1_000_000, "{}", text.len());
    for markup in ["<img", "<script", "<!--", "</details><img", "href=\"javascript"] {
        assert!(!text.contains(markup), "{markup}");
    }
    assert!(text.contains("&#60;img src=x") || text.contains("&lt;img src=x"), "{text}");
}

#[test]
fn the_blast_radius_leads_from_what_changes_to_who_uses_it() {
    let plan = drop_pg();
    let text = article(&page(&plan), &PolicySources::new());
    let at = |label: &str| {
        let (before, _) = text
            .split_once(&format!("<title>{label}"))
            .unwrap_or_else(|| panic!("{label}: {text}"));
        let (_, node) = before.rsplit_once("data-node=\"").unwrap();
        let (_, corner) = node.split_once("translate(").unwrap();
        let x: usize = corner.split_once(' ').unwrap().0.parse().unwrap();
        (node.split_once('"').unwrap().0.to_owned(), x)
    };
    let (claim, first) = at("PersistentVolumeClaim shop/pg-data: DATA-LOSS delete, stored data");
    let (set, second) = at("StatefulSet shop/pg: does not change");
    let (service, third) = at("Service shop/pg: does not change");
    assert!(first < second && second < third, "{first} {second} {third}");
    for (from, to) in [(&set, &claim), (&service, &set)] {
        assert!(text.contains(&format!("data-from=\"{from}\" data-to=\"{to}\"")), "{text}");
    }
}

/// So many updated Deployments in some namespaces, each used by a Service, and a claim that goes.
fn many(count: usize) -> PlanDocument {
    let image = |tag: &str| json!({"spec": {"image": tag}});
    let web = |n: usize| format!("apps/Deployment/team-{}/web-{n}", n % 3);
    let service = |n: usize| format!("/Service/team-{}/web-{n}", n % 3);
    let mut changes: Vec<_> = (0..count)
        .map(|n| change(&web(n), json!(["update"]), "disruptive", image("web:1"), image("web:2")))
        .collect();
    let claim = "/PersistentVolumeClaim/shop/orders";
    changes.push(change(claim, json!(["delete"]), "data-loss", json!({}), json!(null)));
    let mut plan = directory("many", &changes, &[]);
    let edges: Vec<_> = (0..count).map(|n| edge(&service(n), &web(n), "selects")).collect();
    plan["effect"]["facts"]["edges"] = json!(edges);
    plan["effect"]["impact"]["dependents"] = json!((0..count).map(service).collect::<Vec<_>>());
    serde_json::from_value(plan).unwrap()
}

#[test]
fn hundreds_of_objects_share_boxes_and_what_loses_data_keeps_its_own() {
    let plan = many(900);
    let text = article(&page(&plan), &PolicySources::new());
    // Once for wide screens, and once for narrow ones.
    let boxes = text.matches("class=\"node ").count() / 2;
    assert!((4..=26).contains(&boxes), "{boxes}");
    assert!(text.contains("<title>PersistentVolumeClaim shop/orders: DATA-LOSS delete"));
    assert!(text.contains("<title>300 Deployments in team-1: DISRUPTIVE update"));
    assert!(text.contains("<title>300 Services in team-1: does not change"));
}

#[test]
fn thousands_of_equal_changes_are_one_row_that_names_them() {
    let text = article(&page(&many(5_000)), &PolicySources::new());
    assert!(text.len() < 1_000_000, "{}", text.len());
    assert_eq!(text.matches("<details class=\"change ").count(), 2, "{text}");
    assert!(text.contains("orders") && text.contains("web-4999"), "{text}");
}

#[test]
fn a_finding_has_the_lines_of_its_rule() {
    let plan = drop_pg();
    let finding = json!({"rule": "shop.no_friday", "message": "not on a Friday", "file": "policies/shop.rego",
                         "line": 4, "change": "apps/Deployment/shop/web"});
    let verdict = verdict(json!([finding]), json!([]), json!([]));
    let text = "package shop\n\n# Nobody is here at the weekend.\ndeny contains \"no\" if {\n\tfriday\n}\n\nother := 1\n";
    let rules = BTreeMap::from([("policies/shop.rego".to_owned(), text.to_owned())]);
    let text = article(&Page { verdict: Some(&verdict), ..page(&plan) }, &rules);
    for part in
        ["Nobody is here at the weekend.", "<li value=\"4\" class=\"named\">", "not on a Friday"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(!text.contains("other := 1"));
}

#[test]
fn the_cost_of_a_change_leads_to_the_change() {
    let plan = drop_pg();
    let mut verdict = verdict(json!([]), json!([]), json!([]));
    let line =
        json!({"change": "apps/Deployment/shop/web", "before": [800, 800], "after": [1300, 1400]});
    let cost = json!({"currency": "USD", "asOf": "2026-12-01", "before": [800, 800], "after": [1300, 1400],
                      "lines": [line], "units": [], "uncounted": []});
    verdict.cost = Some(serde_json::from_value(cost).unwrap());
    let text = article(&Page { verdict: Some(&verdict), ..page(&plan) }, &PolicySources::new());
    let (_, table) = text.split_once("Difference a month in USD").unwrap();
    for part in
        ["Deployment shop/web</bdi></a>", "<b>+6.00</b>", "<td>8.00</td><td>13.00 to 14.00</td>"]
    {
        assert!(table.contains(part), "{part}: {table}");
    }
}

#[test]
fn a_change_is_told_once_and_its_text_has_line_numbers_and_marked_words() {
    let plan = one_file(WEB, &WEB.replace("web:1.4", "web:1.5"));
    let text = article(&page(&plan), &PolicySources::new());
    let (fields, source) = text.split_once(">Files</h2>").unwrap();
    assert_eq!(fields.matches("<p class=\"field\">").count(), 1, "{fields}");
    let line = "<ins data-line=\"8\">  image: web:1.<mark>5</mark></ins>";
    assert_eq!(source.matches("<ins").count(), 1, "{source}");
    assert!(source.contains(line), "{source}");
}

#[test]
fn danger_has_a_sign_of_its_own_and_comes_before_everything_else() {
    let text = article(&page(&drop_pg()), &PolicySources::new());
    let at = |part: &str| text.find(part).unwrap_or_else(|| panic!("{part}: {text}"));
    assert!(at("badge grave\">DATA-LOSS</strong><span> in ") < at("<dt>Author</dt><dd>alice</dd>"));
    assert!(at("badge grave\">OUTAGE") < at("ConfigMap shop/flags"));
    assert!(at("id=\"change-1\"") < at("Blast radius"));
}

#[test]
fn the_status_of_a_list_does_not_hide_that_a_plan_is_blocked() {
    let (rules, actions) = Default::default();
    let state = Some(("denied", "bad"));
    let options = HtmlOptions { rules: &rules, actions: &actions, state };
    let text = html::article(&[page(&drop_pg())], Detail::Folded, &options).into_string();
    let (head, _) = text.split_once("</header>").unwrap();
    assert!(head.contains(">BLOCKED</strong>") && head.contains(">denied</strong>"), "{head}");
}
