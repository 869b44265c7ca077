//! Large plans: equal changes share a row, and only a comment has a limit.

use countersign_core::document::ids::Digest;
use countersign_manifest::document::plan::PlanDocument;
use countersign_policy::verdict::Verdict;
use countersign_review::{ApprovalsView, Detail, Page, Style};
use serde_json::{Value, json};

use super::plans::{change, directory, standing, verdict};

/// Lines of a screen.
const SCREEN: usize = 24;

/// A new object, and the file that holds it.
fn created(kind: &str, namespace: &str, name: &str, flags: Value) -> (Value, Value) {
    let group = if kind == "ConfigMap" { "" } else { "apps" };
    let id = format!("{group}/{kind}/{namespace}/{name}");
    let object = json!({"data": {"a": "b"}, "spec": {"replicas": 3}});
    let mut change = change(&id, json!(["create"]), "additive", json!(null), object);
    change["flags"] = flags;
    let lines: String = (0..30).map(|n| format!("line-{n}: of {name}\n")).collect();
    (change, json!({"path": format!("{namespace}/{name}.yaml"), "before": null, "after": lines}))
}

fn plan(all: Vec<(Value, Value)>) -> PlanDocument {
    let (changes, files): (Vec<_>, Vec<_>) = all.into_iter().unzip();
    let mut plan = directory("many", &changes, &files);
    plan["effect"]["impact"]["create"] = json!(changes.len());
    serde_json::from_value(plan).unwrap()
}

/// So many new objects in some namespaces.
fn many(count: usize, flags: &Value) -> Vec<(Value, Value)> {
    let object = |n: usize| {
        let kind = ["ConfigMap", "Deployment", "StatefulSet"][n % 3];
        created(kind, &format!("team-{}", n % 4), &format!("a-rather-long-name-{n}"), flags.clone())
    };
    (0..count).map(object).collect()
}

/// The page with a verdict and approvals, as `review` shows it.
fn shown(plan: &PlanDocument, verdict: &Verdict, detail: Detail) -> [String; 2] {
    let standing = standing();
    let view = ApprovalsView { standing: &standing, expires: None, ignored: &[], reasons: &[] };
    let page = Page {
        change: None,
        plan,
        digest: Digest::of(b"plan"),
        assessments: &[],
        verdict: Some(verdict),
        approvals: Some(&view),
        folder: Some("plans/many"),
        in_pull_request: false,
        draft: None,
        notes: &[],
    };
    let style = Style { detail, ..Style::default() };
    [countersign_review::text_for_author(&[page], style, None), super::markdown(&[page], detail)]
}

fn passes() -> Verdict {
    verdict(json!([]), json!([]), json!([]))
}

#[test]
fn a_hundred_and_thirty_new_objects_are_one_row_that_names_them_all() {
    for flags in [json!([]), json!(["unpinned-image"]), json!(["host", "privilege"])] {
        let plan = plan(many(130, &flags));
        let [text, markdown] = shown(&plan, &passes(), Detail::Folded);
        assert_eq!(text.matches("  + 130 objects").count(), 1, "{text}");
        assert!(markdown.len() <= 65_000, "{}", markdown.len());
        for n in 0..130 {
            let name = format!("a-rather-long-name-{n}");
            assert!(text.contains(&name), "{name} is not in {text}");
        }
        assert!(text.ends_with(&format!("sha256 {}\n", Digest::of(b"plan"))), "{text}");
    }
}

#[test]
fn the_first_screen_has_the_dangers() {
    let mut all = many(130, &json!([]));
    all[77].0["class"] = json!("data-loss");
    all[99].0["flags"] = json!(["escalation"]);
    let plan = plan(all);
    let deny = json!([{"rule": "x.y", "message": "no", "change": "", "file": "a.rego", "line": 1}]);
    let [text, markdown] = shown(&plan, &verdict(deny, json!([]), json!([])), Detail::Folded);
    let screen: Vec<&str> = text.lines().take(SCREEN).collect();
    let screen = screen.join("\n");
    for part in [
        "DATA-LOSS in prod: creates StatefulSet team-1/a-rather-long-name-77.",
        "+ StatefulSet team-1/a-rather-long-name-77   DATA-LOSS",
        "a-rather-long-name-99   [escalation]",
    ] {
        assert!(screen.contains(part), "{part:?} is not in\n{screen}");
    }
    assert!(
        text.contains("DENIED by policy x.y") && text.contains("would need 1 dba + 1 sre"),
        "{text}"
    );
    assert!(markdown.starts_with("⚠️ **DATA-LOSS**"), "{markdown}");
}

#[test]
fn what_is_dangerous_is_named_however_much_there_is() {
    let mut all = many(2_000, &json!([]));
    for n in (0..2_000).step_by(10) {
        all[n].0["class"] = json!("outage");
    }
    let plan = plan(all);
    let [text, markdown] = shown(&plan, &passes(), Detail::Folded);
    let text: String = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for n in (0..2_000).step_by(10) {
        let name = format!("a-rather-long-name-{n}");
        let named = |end: &str| text.contains(&format!("{name}{end}"));
        assert!([",", ";", " ", "."].into_iter().any(named), "{name} is not in {text}");
    }
    assert!(markdown.len() <= 65_000, "{}", markdown.len());
}

#[test]
fn the_same_words_about_many_objects_are_shown_once() {
    let mut all = many(50, &json!([]));
    for (change, _) in &mut all {
        change["warnings"] = json!(["spec.old is deprecated"]);
    }
    let about = |change: &Value| {
        let name = &change["resource"];
        let text = |member: &str| name[member].as_str().unwrap();
        let label = format!("{} {}/{}", text("kind"), text("namespace"), text("name"));
        json!({"rule": "images.pinned", "message": format!("{label}: can change"),
               "change": change["id"], "file": "builtin/images.rego", "line": 9})
    };
    let warn: Vec<Value> = all.iter().map(|(change, _)| about(change)).collect();
    let plan = plan(all);
    let verdict = verdict(json!([]), json!(warn), json!([]));
    for text in shown(&plan, &verdict, Detail::Folded) {
        assert_eq!(text.matches("images.pinned").count(), 1, "{text}");
        assert_eq!(text.matches("is deprecated").count(), 1, "{text}");
        assert!(text.contains("50 objects"), "{text}");
    }
}

#[test]
fn objects_that_do_not_change_have_no_row() {
    let mut all = many(3, &json!([]));
    for n in 0..20 {
        let id = format!("/ConfigMap/shop/same-{n}");
        let same = change(&id, json!([]), "none", json!({"a": 1}), json!({"a": 1}));
        all.push((same, json!({"path": format!("same-{n}.yaml"), "before": "a", "after": "a"})));
    }
    let [text, _] = shown(&plan(all), &passes(), Detail::Folded);
    assert!(!text.contains("same-") && text.contains("Plan: 3 to add."), "{text}");
}

#[test]
fn full_output_shows_everything() {
    let plan = plan(many(130, &json!([])));
    let [text, _] = shown(&plan, &passes(), Detail::Full);
    for n in 0..130 {
        assert!(text.contains(&format!("+line-29: of a-rather-long-name-{n}\n")), "{n}");
    }
}

#[test]
fn a_comment_is_never_too_long() {
    let long = "x".repeat(5_000);
    let mut wide = many(100, &json!(["host"]));
    for (change, file) in &mut wide {
        change["warnings"] = json!(["日本語".repeat(300), long]);
        change["after"]["data"][&long] = json!("`".repeat(3_000));
        file["after"] = json!(format!("{}\n{long}\n", "`".repeat(3_000)));
    }
    let warn: Vec<Value> = (0..50)
        .map(|n| json!({"rule": long, "message": format!("{n}{long}"), "change": "", "file": long, "line": 1}))
        .collect();
    let (few, plan) = (plan(wide[..2].to_vec()), plan(wide));
    let verdict = verdict(json!([]), json!(warn), json!([]));
    let page = Page {
        change: None,
        plan: &plan,
        digest: Digest::of(b"plan"),
        assessments: &[],
        verdict: Some(&verdict),
        approvals: None,
        folder: None,
        in_pull_request: false,
        draft: None,
        notes: &[],
    };
    for (count, plan) in [(1, &plan), (2, &plan), (30, &few), (300, &few)] {
        let pages = vec![Page { plan, ..page }; count];
        let text = super::markdown(&pages, Detail::Folded);
        assert!(text.len() < 65_000, "{count} plans: {} bytes", text.len());
        assert!(text.contains("Plan `many` for prod"), "{text}");
    }
}
