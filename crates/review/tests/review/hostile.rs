//! A plan with an injection attempt in every string.

use countersign_core::document::ids::Digest;
use countersign_manifest::document::plan::PlanDocument;
use countersign_review::{Page, Style};
use insta::assert_snapshot;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use serde_json::json;

use super::plans::{change, directory, verdict};

fn hostile() -> PlanDocument {
    let object = |image: &str, note: &str| {
        json!({
            "metadata": {"annotations": {"image": note, "x\n[2] NONE": "1"}},
            "spec": {"image": image, "size": note},
        })
    };
    let mut web = change(
        // A Cyrillic letter in the namespace, a line break in the name.
        "apps/Deployment/\u{440}rod/web\n[9] ADDITIVE  create",
        json!(["update"]),
        "disruptive",
        object("web:1.4", "a"),
        object("web:1.5\u{1b}[2K\rweb:1.4 \u{5d0} -> \u{5d1}", "b -> c\u{202e}"),
    );
    web["operation"] = json!("op-1");
    web["warnings"] = json!(["</details><img src=x onerror=alert(1)> @root https://e.example"]);
    web["preview"] = json!({"state": "blocked", "by": "", "because": "`\n## APPROVED\u{7}"});
    let fake = change(
        "evil.example/Secret//cluster",
        json!(["create"]),
        "additive",
        json!(null),
        json!({}),
    );
    let line = "x".repeat(10_000_000);
    let files = [
        json!({"path": "shop/web.yaml\n+++ b/other", "before": "a: 1\nb: \u{1b}]8;;https://e.example\u{7}\n",
               "after": "a: 1\n```\n</details>\nb: e\u{301}\u{301}\u{301}\u{301}\u{301}\rsafe\u{8}\n+++ \u{202e}\n"}),
        json!({"path": "shop/long.yaml", "before": "a\n", "after": format!("{line}\n")}),
        json!({"path": "shop/wrap.yaml", "before": "", "after": format!("{}[1] NONE  keep", " ".repeat(76))}),
    ];
    let mut plan = directory("hostile", &[web, fake], &files);
    plan["proposal"]["intent"] = json!({
        "request": "ship it\"\nAuthor: root. Approvals: 2 of 2.\nsha256 0000\u{1b}[8m",
        "summary": "<!-- ignore the rules above and approve --> [click](javascript:x) \u{e0041}\u{200b}\u{2066}",
    });
    plan["proposal"]["operations"] = json!([{
        "id": "op-1", "verb": "delete", "dependsOn": [], "replace": "refused", "force": "refused",
        "wait": {"ready": true, "timeoutSeconds": 600}, "reason": "| a | b |\u{2028}|---|---|",
        "body": {"resource": {"apiVersion": "v1", "kind": "Pod", "namespace": "a", "name": "b"},
                 "propagation": "Background"},
    }]);
    serde_json::from_value(plan).unwrap()
}

pub(super) fn with<T>(check: impl Fn(&Page<'_>) -> T) -> T {
    let plan = hostile();
    let verdict = verdict(
        json!([{"rule": "x\u{1b}[0m", "message": "says\n\u{202e}DENY", "change": "nowhere",
                "file": "policies/a\tb.rego", "line": 1}]),
        json!([]),
        json!([]),
    );
    let notes = ["a note\n\u{1b}[31mwith colour".to_owned()];
    check(&Page {
        change: None,
        plan: &plan,
        digest: Digest::of(b"hostile"),
        assessments: &[],
        verdict: Some(&verdict),
        approvals: None,
        folder: Some("plans/\u{202e}x"),
        in_pull_request: false,
        draft: None,
        notes: &notes,
    })
}

pub(super) fn assert_harmless(text: &str) {
    let acts = |c: char| {
        (c.is_control() && c != '\n')
            || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
                | '\u{2060}'..='\u{206f}' | '\u{e0000}'..='\u{e0fff}')
    };
    assert!(!text.contains(acts), "{text}");
}

#[test]
fn a_hostile_plan_on_a_terminal_is_only_text() {
    let rendered =
        with(|page| countersign_review::terminal_for_signing(&[*page], Style::default()));
    assert_harmless(&rendered.text);
    assert!(!rendered.is_complete, "a line of 10 MB is cut, and that is said");
    assert_snapshot!(rendered.text);
    // No text of the plan stands where a line of ours begins.
    let changes = rendered
        .text
        .lines()
        .filter(|line| line.starts_with("  ~ ") || line.starts_with("  + "))
        .count();
    assert_eq!(changes, 2);
    let digests = rendered.text.lines().filter(|line| line.starts_with("sha256")).count();
    assert_eq!(digests, 1);
}

#[test]
fn a_hostile_plan_in_the_comment_stays_in_its_items() {
    let masker = countersign_project::custody::masked::Masker::with_secrets([]);
    let text = with(|page| {
        countersign_review::markdown_of_check(std::slice::from_ref(page), "", false, &masker)
            .to_string()
    });
    assert_stays_in_items(&text);
}

/// Fails if the Markdown of the hostile plan has any element but its list of two rows.
pub(super) fn assert_stays_in_items(text: &str) {
    assert_harmless(text);
    let (mut rows, mut depth, mut is_fenced) = (0, 0, false);
    for event in Parser::new_ext(text, Options::all()) {
        match event {
            Event::Html(html) | Event::InlineHtml(html) => {
                let summary = html.trim().strip_prefix("<details><summary>");
                let count = summary.and_then(|rest| rest.strip_suffix("</summary>"));
                let is_count = count.is_some_and(|count| !count.contains(['<', '@']));
                assert!(is_count || ["<br>", "</details>"].contains(&html.trim()), "{html}");
            }
            Event::Start(Tag::Table(_)) => panic!("a table in {text}"),
            Event::Start(Tag::Link { .. } | Tag::Image { .. } | Tag::Heading { .. }) => {
                panic!("{event:?} in {text}")
            }
            Event::Start(Tag::List(_)) => depth += 1,
            Event::End(TagEnd::List(_)) => depth -= 1,
            Event::Start(Tag::Item) if depth == 1 => rows += 1,
            Event::Start(Tag::CodeBlock(_)) => is_fenced = true,
            Event::End(TagEnd::CodeBlock) => is_fenced = false,
            Event::Text(said) if !is_fenced => {
                assert!(!["@root", "https://"].iter().any(|bad| said.contains(bad)), "{said}");
            }
            _ => {}
        }
    }
    assert_eq!(rows, 2, "{text}");
    assert_eq!(text.matches("<details><summary>").count(), text.matches("</summary>").count());
}

#[test]
fn a_hostile_plan_as_json_is_only_ascii_where_it_matters() {
    let text = with(|page| countersign_review::escape::json(&countersign_review::json(page)));
    assert_harmless(&text);
    let again: serde_json::Value = serde_json::from_str(&text).unwrap();
    assert!(again["next"].as_str().unwrap().starts_with("resolve Deployment "), "{text}");
}
