//! Lines that are too long to be read: certificates, minified dashboards, sealed secrets.

use countersign_core::document::ids::Digest;
use countersign_manifest::document::plan::PlanDocument;
use countersign_review::{Detail, Page, Style, TerminalPage};
use serde_json::{Value, json};

use super::plans::{change, directory};

/// A plan that changes one text of one object.
fn plan(before: Value, after: Value, file: [Option<String>; 2]) -> PlanDocument {
    let actions = if before.is_null() { json!(["create"]) } else { json!(["update"]) };
    let one = change("/ConfigMap/shop/edge", actions, "mutating", before, after);
    let [before, after] = file;
    let file = json!({"path": "edge.yaml", "before": before, "after": after});
    serde_json::from_value(directory("edge", &[one], &[file])).unwrap()
}

fn shown(plan: &PlanDocument, detail: Detail) -> TerminalPage {
    let page = Page {
        change: None,
        plan,
        digest: Digest::of(b"plan"),
        assessments: &[],
        verdict: None,
        approvals: None,
        folder: Some("plans/edge"),
        in_pull_request: false,
        draft: None,
        notes: &[],
    };
    let markdown = super::markdown(&[page], detail);
    let rendered =
        countersign_review::terminal_for_signing(&[page], Style { detail, ..Style::default() });
    if detail == Detail::Folded {
        assert!(markdown.len() <= 65_000);
    }
    rendered
}

/// The text without the breaks that its width gives it.
fn unbroken(text: &str) -> String {
    text.lines().map(|line| line.trim_start().trim_start_matches("\\ ")).collect()
}

fn digest(text: &str) -> String {
    Digest::of(text.as_bytes()).to_string()
}

#[test]
fn a_long_value_is_shown_by_what_changes_in_it() {
    let rows = |refresh: &str| -> String {
        let row = |n: usize| format!("{{\"panel\":{n},\"title\":\"Requests {n}\"}},");
        let (first, last): (String, String) =
            ((0..200).map(row).collect(), (200..400).map(row).collect());
        // Not JSON, which would be compared by field.
        format!("load([{first}{{\"refresh\":\"{refresh}\"}},{last}{{}}])")
    };
    let (old, new) = (rows("5s"), rows("10s"));
    let object = |text: &str| json!({"data": {"dashboard.json": text}});
    let file = |text: &str| Some(format!("data:\n  mode: one\n  dashboard.json: '{text}'\n"));
    let plan = plan(object(&old), object(&new), [file(&old), file(&new)]);
    let folded = shown(&plan, Detail::Folded);
    assert!(!folded.is_complete);
    let text = unbroken(&folded.text);
    for part in ["\"refresh\":\"5s\"", "\"refresh\":\"10s\"", " characters]…"] {
        assert!(text.contains(part), "{part:?} is not in {}", folded.text);
    }
    // Beside the field, and beside the line of the file.
    for whole in [&old, &new] {
        let told = format!("{} characters, sha256{}", whole.len(), digest(whole));
        let told = told.replace(' ', "");
        assert_eq!(text.replace(' ', "").matches(&told).count(), 2, "{told} in {}", folded.text);
    }
    assert!(!text.contains("Requests 100"), "{}", folded.text);
    let full = shown(&plan, Detail::Full);
    assert!(full.is_complete && unbroken(&full.text).contains("Requests 100"));
}

#[test]
fn changes_far_apart_in_one_line_are_all_shown() {
    let row = |n: usize, port: usize| format!("server-{n}={port};");
    let line = |port: usize| -> String {
        (0..2_000).map(|n| row(n, if n % 900 == 50 { port } else { 80 })).collect()
    };
    let file = |port| Some(format!("servers: {}\n", line(port)));
    let plan = plan(json!({"a": 1}), json!({"a": 2}), [file(80), file(8080)]);
    let text = unbroken(&shown(&plan, Detail::Folded).text);
    for n in [50, 950, 1850] {
        assert!(text.contains(&row(n, 8080)) && text.contains(&row(n, 80)), "{n} in {text}");
    }
}

#[test]
fn a_long_line_can_stand_anywhere() {
    let certificate = "QUJD".repeat(800);
    let wide = "日本語のダッシュボード、".repeat(200);
    let archive = format!("{}+/={}", "H4sI3i4OJSWK".repeat(60), "x".repeat(500_000));
    for value in [&certificate, &wide, &archive] {
        let annotated = |value: &str| json!({"metadata": {"annotations": {"a/b": value}}});
        let file = |text: &str| Some(format!("metadata:\n  annotations:\n    a/b: {text}\nx: 1\n"));
        let next = format!("{value}Z");
        for (plan, whole) in [
            (plan(json!(null), annotated(value), [None, file(value)]), value),
            (plan(annotated(value), annotated(&next), [file(value), file(&next)]), &next),
            (plan(annotated(value), json!({}), [file(value), Some("x: 1\n".to_owned())]), value),
        ] {
            let text = shown(&plan, Detail::Folded).text;
            assert!(unbroken(&text).contains(&digest(whole)), "{text}");
            assert!(text.contains(&whole.chars().count().to_string()), "{text}");
            for line in text.lines() {
                assert!(line.chars().count() <= 80, "{line}");
            }
        }
    }
}

#[test]
fn a_long_line_that_stays_is_cut_and_hides_nothing_that_changes() {
    let long = "Q".repeat(5_000);
    let file = |mode: &str| Some(format!("data:\n  mode: {mode}\n  ca.pem: {long}\n"));
    let plan = plan(json!({"mode": "one"}), json!({"mode": "two"}), [file("one"), file("two")]);
    let text = shown(&plan, Detail::Folded).text;
    assert!(text.contains("-  mode: one") && text.contains("+  mode: two"), "{text}");
    assert!(text.contains("more characters]") && text.lines().count() < 30, "{text}");
}

#[test]
fn an_approver_sees_every_changed_line_of_a_long_file() {
    let rows = |of: &str| -> String { (0..5_000).map(|n| format!("  {of}-{n}\n")).collect() };
    let new = plan(json!(null), json!({"a": 1}), [None, Some(rows("row"))]);
    assert!(shown(&new, Detail::Folded).text.contains("+  row-4999\n"));

    let old = rows("row");
    let one = plan(
        json!({"a": 1}),
        json!({"a": 2}),
        [Some(old.clone()), Some(old.replace("row-2500\n", "row-x\n").replace("row-10\n", ""))],
    );
    let text = shown(&one, Detail::Folded);
    assert!(text.is_complete && text.text.contains("+  row-x") && text.text.contains("-  row-10"));
}

#[test]
fn a_long_list_that_is_added_is_shown_whole() {
    let names: String = (0..80).map(|n| format!("Alert{n}|")).collect();
    for before in [json!({}), json!({"match": "none"})] {
        let plan = plan(before, json!({"match": names}), [None, Some(format!("match: {names}\n"))]);
        let text = shown(&plan, Detail::Folded).text;
        assert_eq!(unbroken(&text).matches(&names).count(), 2, "{text}");
    }
}
