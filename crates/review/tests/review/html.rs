//! The page for a browser.

use std::collections::BTreeMap;

use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::{Limits, read};
use countersign_review::html::{self, ChangeFilter, ChangeList, Html, HtmlOptions, PolicySources};
use countersign_review::{Detail, Page};
use serde_json::json;

use super::hostile::{assert_harmless, with};
use super::plans::{WEB, change, directory, drop_pg, edge, one_file, page, verdict};

fn article(page: &Page<'_>, rules: &PolicySources, more: Option<&str>) -> String {
    let extras = HtmlOptions { id: "", rules, actions: &Html::default(), more, state: None };
    html::article(page, Detail::Folded, &extras).into_string()
}

#[test]
fn a_hostile_plan_is_only_text_and_a_line_of_ten_megabytes_does_not_hurt() {
    let text = with(|page| article(page, &PolicySources::new(), None));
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
    let text = article(&page(&plan), &PolicySources::new(), None);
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
    let text = article(&page(&plan), &PolicySources::new(), Some("/plans/many/changes"));
    // Once for wide screens, and once for narrow ones.
    let boxes = text.matches("class=\"node ").count() / 2;
    assert!((4..=26).contains(&boxes), "{boxes}");
    assert!(text.contains("<title>PersistentVolumeClaim shop/orders: DATA-LOSS delete"));
    assert!(text.contains("<title>300 Deployments in team-1: DISRUPTIVE update"));
    assert!(text.contains("<title>300 Services in team-1: does not change"));
}

#[test]
fn a_large_page_leaves_out_lines_and_never_what_loses_data() {
    let plan = many(5_000);
    let page = page(&plan);
    let rules = PolicySources::new();
    let text = article(&page, &rules, Some("/plans/many/changes"));
    assert!(text.len() < 1_000_000, "{}", text.len());
    assert!(text.contains("id=\"change-1\"") && text.contains("orders"), "{text}");
    // What all of a group change is said once.
    assert_eq!(text.matches("<ins><bdi>web:<mark>2</mark></bdi></ins>").count(), 1, "{text}");
    // With a server they are fetched, and without one they are named.
    assert!(text.contains("href=\"/plans/many/changes?group=1\""));
    assert!(article(&page, &rules, None).contains("team-1/web-4999"));

    let listed = ChangeList::new(&page);
    let some =
        |wanted, from| listed.render_rows(&plan.effect, wanted, from, "/changes").into_string();
    let first = some(ChangeFilter::Group(1), 0);
    assert_eq!(first.matches("<details class=\"change ").count(), 200);
    assert!(first.contains("/changes?group=1&#38;from=200"), "{first}");
    assert!(!some(ChangeFilter::Group(1), usize::MAX).contains("<details class=\"change "));
    let found = some(ChangeFilter::Text("WEB-4999 update"), 0);
    assert_eq!(found.matches("<details class=\"change ").count(), 1, "{found}");
    assert!(
        listed.change(&plan.effect, 1).is_some() && listed.change(&plan.effect, 9_999).is_none()
    );
}

#[test]
fn a_finding_has_the_lines_of_its_rule() {
    let plan = drop_pg();
    let finding = json!({"rule": "shop.no_friday", "message": "not on a Friday", "file": "policies/shop.rego",
                         "line": 4, "change": "apps/Deployment/shop/web"});
    let verdict = verdict(json!([finding]), json!([]), json!([]));
    let text = "package shop\n\n# Nobody is here at the weekend.\ndeny contains \"no\" if {\n\tfriday\n}\n\nother := 1\n";
    let rules = BTreeMap::from([("policies/shop.rego".to_owned(), text.to_owned())]);
    let text = article(&Page { verdict: Some(&verdict), ..page(&plan) }, &rules, None);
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
    let text =
        article(&Page { verdict: Some(&verdict), ..page(&plan) }, &PolicySources::new(), None);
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
    let text = article(&page(&plan), &PolicySources::new(), None);
    // The style sheet shows either the field or the text.
    let (fields, alternative) = text.split_once("<div class=\"as-text\">").unwrap();
    assert_eq!(fields.matches("web:1.<mark>5</mark>").count(), 1, "{fields}");
    let line = "<ins data-line=\"8\">  image: web:1.<mark>5</mark></ins>";
    assert_eq!(alternative.matches("<ins").count(), 1, "{alternative}");
    assert!(alternative.contains(line), "{alternative}");
}

#[test]
fn danger_has_a_sign_of_its_own_and_comes_before_everything_else() {
    let text = article(&page(&drop_pg()), &PolicySources::new(), None);
    let at = |part: &str| text.find(part).unwrap_or_else(|| panic!("{part}: {text}"));
    assert!(
        at("badge grave\">DATA-LOSS</strong> <span>Deletes")
            < at("<dt>Requested by</dt><dd>alice</dd>")
    );
    assert!(at("badge grave\">OUTAGE") < at("badge\">ADDITIVE"));
    assert!(at("id=\"change-1\"") < at("Blast radius"));
}

/// What each row shows while it is closed.
fn summaries(text: &str) -> Vec<&str> {
    let rows = text.split("<details class=\"change ").skip(1);
    rows.map(|row| row.split_once("</summary>").unwrap().0).collect()
}

#[test]
fn a_closed_row_has_the_old_and_new_version_and_never_hides_another_registry() {
    let update = |name: &str, old: &str, new: &str| {
        let [old, new] = [old, new].map(|image| json!({"spec": {"image": image}}));
        change(&format!("apps/Deployment/shop/{name}"), json!(["update"]), "disruptive", old, new)
    };
    let changes = [
        update("a", "registry.example:5000/web:1.4", "registry.example:5000/web:1.5"),
        update("b", "registry.example/api:1", "other.example/api:2"),
    ];
    let plan = serde_json::from_value(directory("images", &changes, &[])).unwrap();
    let text = article(&page(&plan), &PolicySources::new(), None);
    let [same, other] = summaries(&text)[..] else { panic!("{text}") };
    let step = "<bdi>web</bdi> <del><bdi>1.4</bdi></del> → <ins><bdi>1.5</bdi></ins>";
    assert!(same.contains(step), "{same}");
    assert!(other.contains("<ins><bdi>other.example/api:2</bdi></ins>"), "{other}");
}

#[test]
fn a_closed_row_has_versions_with_digests_and_another_registry_first() {
    let pinned = |start: &str, digit: &str| format!("{start}@sha256:{}", digit.repeat(64));
    let values = |tag: String| json!({"spec": {"values": {"image": {"tag": tag}}}});
    let pod = |images: [String; 3]| -> serde_json::Value {
        let containers = std::iter::zip(["a", "b", "c"], images);
        let containers = containers.map(|(name, image)| json!({"name": name, "image": image}));
        json!({"spec": {"containers": Vec::from_iter(containers)}})
    };
    let old = pod(["a:1".into(), "b:1".into(), pinned("registry.example/c:1", "a")]);
    let new = pod(["a:2".into(), "b:2".into(), pinned("other.example/c:1", "b")]);
    let [old_tag, new_tag] = [pinned("1.4", "a"), pinned("1.5", "b")].map(values);
    let changes = [
        change("/Pod/shop/a", json!(["update"]), "disruptive", old, new),
        change("/HelmRelease/shop/b", json!(["update"]), "mutating", old_tag, new_tag),
    ];
    let plan = serde_json::from_value(directory("images", &changes, &[])).unwrap();
    let text = article(&page(&plan), &PolicySources::new(), None);
    let [pod, release] = summaries(&text)[..] else { panic!("{text}") };
    assert!(pod.contains("other.example/c:1@sha256:bbbbbbbbbbbb..."), "{pod}");
    assert!(pod.contains("and 1 more"), "{pod}");
    assert!(release.contains("<ins><bdi>1.5@sha256:bbbbbbbbbbbb...</bdi></ins>"), "{release}");
}

#[test]
fn the_status_of_a_list_does_not_hide_that_a_plan_is_blocked() {
    let (rules, actions) = Default::default();
    let state = Some(("denied", "bad"));
    let options = HtmlOptions { id: "", rules: &rules, actions: &actions, more: None, state };
    let text = html::article(&page(&drop_pg()), Detail::Folded, &options).into_string();
    let (head, _) = text.split_once("</header>").unwrap();
    assert!(head.contains(">BLOCKED</strong>") && head.contains(">denied</strong>"), "{head}");
}

#[test]
fn dangerous_lines_come_from_their_object_and_are_not_guessed_for_a_denial() {
    let agent = "apiVersion: v1\nkind: Pod\nmetadata: {name: agent, namespace: shop}\nspec:\n  containers: [{name: a}]\n  hostPID: true\n";
    let object = read::documents(agent, &Limits::default()).unwrap().remove(0).value;
    let mut created = change("/Pod/shop/agent", json!(["create"]), "additive", json!(null), object);
    let file = json!({"path": "all.yaml", "before": WEB, "after": format!("{agent}---\n{WEB}")});
    let denial = json!({"rule": "shop.no_pods", "message": "no", "file": "shop.rego", "line": 1, "change": created["id"]});
    let verdict = verdict(json!([denial]), json!([]), json!([]));
    for (flags, has_lines) in [(json!(["host"]), true), (json!([]), false)] {
        created["flags"] = flags;
        let plan = directory("agent", std::slice::from_ref(&created), std::slice::from_ref(&file));
        let plan = serde_json::from_value(plan).unwrap();
        let page = Page { verdict: Some(&verdict), ..page(&plan) };
        let text = article(&page, &PolicySources::new(), None);
        assert_eq!(
            text.contains("<ins>  hostPID: true</ins></div></div></figure>"),
            has_lines,
            "{text}"
        );
        assert_eq!(text.contains("<details class=\"text\" open>"), !has_lines, "{text}");
    }
}

#[test]
fn of_a_dangerous_new_object_only_the_lines_that_make_it_so_are_open() {
    let create = |id: &str, flag: &str, object| {
        let mut change = change(id, json!(["create"]), "additive", json!(null), object);
        change["flags"] = json!([flag]);
        change
    };
    let rule = |resource| json!({"apiGroups": [""], "resources": [resource], "verbs": ["list"]});
    let role = json!({"rules": [rule("services"), rule("secrets"), rule("endpoints")]});
    let pod = json!({"hostPID": true, "containers": [{"name": "main", "image": "agent:1"}]});
    let changes = [
        create("rbac.authorization.k8s.io/ClusterRole//reader", "escalation", role),
        create("apps/DaemonSet/shop/agent", "host", json!({"spec": {"template": {"spec": pod}}})),
    ];
    let plan = serde_json::from_value(directory("agent", &changes, &[])).unwrap();
    let text = article(&page(&plan), &PolicySources::new(), None);
    let figures = text.split("<figure class=\"culprits\">").skip(1);
    let figures: Vec<&str> = figures.map(|rest| rest.split_once("</figure>").unwrap().0).collect();
    let [role, pod] = figures[..] else { panic!("{text}") };
    assert!(role.contains("- secrets</ins>") && role.contains("rules:</span>"), "{role}");
    assert!(!role.contains("services") && !role.contains("endpoints"), "{role}");
    assert_eq!(role.matches("<ins").count(), 6, "{role}");
    assert!(pod.contains("hostPID: true</ins>") && !pod.contains("agent:1"), "{pod}");
    // The whole texts are there, and closed.
    assert_eq!(text.matches("<details class=\"text\">").count(), 2, "{text}");
    assert!(text.contains("endpoints"));
}
