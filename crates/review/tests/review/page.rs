//! Rendering of ordinary plans.

use std::collections::BTreeMap;

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{ApprovalId, Decision};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::receipt::{Fate, Outcome, Receipt, ReceiptItem};
use countersign_review::approvals::{DecisionReason, IgnoredApproval};
use countersign_review::log::{ChainLink, Entry};
use countersign_review::{ApprovalsView, Detail, Page, Style};
use insta::assert_snapshot;
use serde_json::json;

use super::plans::{
    DROP_PG_SAYS, change, directory, drop_pg, judgements, label, page, standing, verdict,
};

fn text(page: &Page<'_>) -> String {
    countersign_review::text_for_author(&[*page], Style::default(), None)
}

#[test]
fn a_plan_that_is_blocked_and_denied() {
    let plan = drop_pg();
    let judgements = judgements(&plan, &DROP_PG_SAYS);
    let verdict = verdict(
        json!([{"rule": "data.pvc_needs_snapshot", "message": "no snapshot of pg-data is known",
                "change": "/PersistentVolumeClaim/shop/pg-data", "file": "policies/data.rego", "line": 14}]),
        json!([{"rule": "images.pinned", "message": "", "change": "apps/Deployment/shop/web",
                "file": "builtin/images.rego", "line": 9}]),
        json!([{"role": "dba", "count": 1, "finding":
                {"rule": "data.loss_needs_dba", "message": "data may be lost", "change": "",
                 "file": "builtin/data.rego", "line": 30}}]),
    );
    let standing = standing();
    let view = ApprovalsView { standing: &standing, expires: None, ignored: &[], reasons: &[] };
    let page = Page {
        assessments: &judgements,
        verdict: Some(&verdict),
        approvals: Some(&view),
        folder: Some("plans/drop-pg"),
        in_pull_request: false,
        draft: None,
        ..page(&plan)
    };
    assert_snapshot!(text(&page));
    assert_snapshot!(
        "a_plan_that_is_blocked_and_denied_markdown",
        super::markdown(&[page], Detail::Folded)
    );
    assert_snapshot!(
        "a_plan_that_is_blocked_and_denied_json",
        countersign_review::escape::json(&countersign_review::json(&page))
    );
}

/// Two more replicas, as a person sees it at each step.
fn scale_web() -> PlanDocument {
    let web = |replicas: u32| json!({"spec": {"replicas": replicas}});
    let before = "kind: Deployment\nspec:\n  replicas: 3\n";
    let files =
        [json!({"path": "shop/web.yaml", "before": before, "after": before.replace('3', "5")})];
    let web = change("apps/Deployment/shop/web", json!(["update"]), "mutating", web(3), web(5));
    serde_json::from_value(directory("scale-web", &[web], &files)).unwrap()
}

#[test]
fn a_plan_that_waits_for_an_approval() {
    let plan = scale_web();
    let verdict = verdict(json!([]), json!([]), json!([]));
    let standing = standing();
    let aside = [IgnoredApproval {
        file: "approvals/mallory-7.intoto.json".to_owned(),
        because: "signed by a key nobody enrolled".to_owned(),
    }];
    let reason = |principal: &str, decision, reason: &str| DecisionReason {
        principal: label(principal),
        decision,
        reason: reason.to_owned(),
    };
    let reasons = [reason("alice", Decision::Approve, "read it   with \"bob\"")];
    let view = ApprovalsView {
        standing: &standing,
        expires: Some("2026-01-31T14:00:00Z".parse().unwrap()),
        ignored: &aside,
        reasons: &reasons,
    };
    let notes = ["Planned again with another digest: 1 earlier approval is dropped.".to_owned()];
    let page = Page {
        verdict: Some(&verdict),
        approvals: Some(&view),
        folder: Some("plans/scale-web"),
        in_pull_request: false,
        draft: None,
        notes: &notes,
        ..page(&plan)
    };
    assert_snapshot!(text(&page));
    assert_snapshot!(
        "a_plan_that_waits_for_an_approval_status",
        countersign_review::status(&page, "", Style::default())
    );
}

#[test]
fn a_plan_that_is_approved_or_rejected_says_what_comes_next() {
    let plan = scale_web();
    let mut standing = standing();
    standing.missing.clear();
    for (rejected, state, next) in [
        (vec![], " APPROVED\n", "Next: `countersign apply plans/x`\n"),
        (vec![label("bob")], " REJECTED\n", "Next: plan a different change, or ask"),
    ] {
        standing.rejected = rejected;
        let view = ApprovalsView { standing: &standing, expires: None, ignored: &[], reasons: &[] };
        let page = Page { approvals: Some(&view), folder: Some("plans/x"), ..page(&plan) };
        let text = text(&page);
        assert!(text.contains(state) && text.contains(next), "{text}");
    }
}

#[test]
fn the_part_about_the_plan_is_the_same_whatever_stands_beside_it() {
    let plan = scale_web();
    let alone = text(&page(&plan));
    let standing = standing();
    let view = ApprovalsView { standing: &standing, expires: None, ignored: &[], reasons: &[] };
    let beside = text(&Page { approvals: Some(&view), ..page(&plan) });
    let body = |text: &str| text.split_once("\nPLAN ").unwrap().0.to_owned();
    assert_eq!(body(&alone), body(&beside));
}

#[test]
fn the_digest_is_the_last_line_and_no_line_is_wider_than_the_page() {
    let plan = drop_pg();
    for width in [60, 80, 120] {
        let style = Style { width, ..Style::default() };
        let text = countersign_review::text_for_author(&[page(&plan)], style, None);
        let last = format!("sha256 {}", Digest::of(b"plan"));
        assert_eq!(text.lines().last(), Some(last.as_str()));
        for line in text.lines().filter(|line| !line.starts_with("sha256")) {
            assert!(line.chars().count() <= width, "{width}: {line}");
        }
    }
}

#[test]
fn colour_says_nothing_that_words_do_not() {
    let plan = drop_pg();
    let coloured = countersign_review::text_for_author(
        &[page(&plan)],
        Style { colour: true, ..Style::default() },
        None,
    );
    assert!(coloured.contains("\u{1b}[1;31mDATA-LOSS\u{1b}[0m"));
    let mut plain = String::new();
    let mut rest = coloured.as_str();
    while let Some((before, after)) = rest.split_once('\u{1b}') {
        plain.push_str(before);
        rest = after.split_once('m').unwrap().1;
    }
    plain.push_str(rest);
    assert_eq!(plain, text(&page(&plan)));
}

#[test]
fn changes_are_shown_the_most_dangerous_first() {
    let all = ["none", "additive", "mutating", "disruptive", "outage", "data-loss"];
    let changes: Vec<_> = all
        .iter()
        .map(|class| {
            change(
                &format!("/ConfigMap/shop/{class}"),
                json!(["update"]),
                class,
                json!({}),
                json!({"a": class}),
            )
        })
        .collect();
    let plan: PlanDocument = serde_json::from_value(directory("x", &changes, &[])).unwrap();
    let verbose = Style { reasons: true, ..Style::default() };
    let text = countersign_review::text_for_author(&[page(&plan)], verbose, None);
    let rows = text.lines().filter(|line| line.starts_with("  ~ "));
    let classes: Vec<_> = rows.map(|line| line.split_whitespace().last().unwrap()).collect();
    assert_eq!(classes, ["DATA-LOSS", "OUTAGE", "DISRUPTIVE", "MUTATING", "ADDITIVE", "NONE"]);
}

#[test]
fn an_object_of_a_cluster_has_the_notes_of_its_server() {
    let mut plan = serde_json::to_value(scale_web()).unwrap();
    plan["effect"]["target"] = json!({"kind": "kubernetes", "caSpki": "", "namespaces": {},
        "clusterUid": "7c1e52aa-0000-4000-8000-000000000000"});
    plan["effect"]["files"] = json!([]);
    let change = &mut plan["effect"]["changes"][0];
    change["preview"]["state"] = json!("server");
    change["unknown"] = json!(["/metadata/generation"]);
    change["force"] = json!([{"path": "/spec/replicas", "manager": "kubectl-edit"}]);
    change["warnings"] = json!(["spec.old is deprecated"]);
    change["flags"] = json!(["identity", "unpinned-image"]);
    let plan: PlanDocument = serde_json::from_value(plan).unwrap();
    assert_snapshot!(text(&page(&plan)));
}

#[test]
fn several_plans_are_one_list() {
    let (one, two) = (scale_web(), drop_pg());
    let text = super::markdown(&[page(&one), page(&two)], Detail::Folded);
    assert_eq!(text.matches("\n\n- ").count(), 1, "{text}");
    assert_eq!(text.matches("\nPlan `").count(), 2);
    assert_eq!(text.matches("`sha256 ").count(), 2);
}

#[test]
fn receipts_are_a_chain_that_holds_or_does_not() {
    let item = |item: &str, fate, because: &str| ReceiptItem {
        item: item.to_owned(),
        fate,
        digest: String::new(),
        because: because.to_owned(),
    };
    let applied = Receipt {
        principal: label("applier"),
        apply_id: ApprovalId::from_random([1; 16]),
        outcome: Outcome::Applied,
        started_at: "2026-01-31T09:00:00Z".parse().unwrap(),
        finished_at: "2026-01-31T09:00:02Z".parse().unwrap(),
        generator: "countersign 0.1.0".to_owned(),
        environment: label("prod"),
        target: label("manifests"),
        policy_digest: Digest::of(b"policy"),
        trust_version: "7".to_owned(),
        approvals: vec![ApprovalId::from_random([2; 16])],
        items: vec![item("shop/web.yaml", Fate::Written, "")],
        outputs: BTreeMap::new(),
        previous: String::new(),
        reason: String::new(),
        basis: None,
        accepted: None,
        before_merge: None,
    };
    let mut partial = applied.clone();
    partial.outcome = Outcome::Partial;
    partial.items.push(item("shop/api.yaml", Fate::Failed, "no space left on device"));
    partial.items.push(item("shop/db.yaml", Fate::NotWritten, ""));
    let reasons = vec![DecisionReason {
        principal: label("alice"),
        decision: Decision::Approve,
        reason: "read it".to_owned(),
    }];
    let entry = |receipt, link| Entry {
        name: "scale-web",
        plan: Digest::of(b"plan"),
        receipt,
        link,
        reasons: reasons.clone(),
    };
    let good = [entry(&applied, ChainLink::First), entry(&partial, ChainLink::Follows)];
    assert_snapshot!(countersign_review::receipts(&good, &[], Style::default()));
    let bad = [entry(
        &applied,
        ChainLink::Broken("it names another receipt as the one before it".to_owned()),
    )];
    assert_snapshot!(
        "a_chain_that_is_broken",
        countersign_review::receipts(&bad, &[], Style::default())
    );
    assert_eq!(countersign_review::receipts(&[], &[], Style::default()), "No receipts.\n");
}

#[test]
fn ten_thousand_changes_are_all_shown() {
    let object = |n: usize| json!({"spec": {"replicas": n, "image": format!("web:{n}")}});
    let build = |count: usize| -> PlanDocument {
        let id = |n: usize| format!("apps/Deployment/shop/web-{n:05}");
        let changes: Vec<_> = (0..count)
            .map(|n| change(&id(n), json!(["update"]), "disruptive", object(n), object(n + 1)))
            .collect();
        let files: Vec<_> = (0..count)
            .map(|n| json!({"path": format!("{n:05}.yaml"), "before": format!("a: {n}\n"), "after": "b: 1\n"}))
            .collect();
        serde_json::from_value(directory("big", &changes, &files)).unwrap()
    };
    let plan = build(10_000);
    assert!(text(&page(&plan)).contains("  ~ Deployment shop/web-09999\n"));
    assert!(super::markdown(&[page(&plan)], Detail::Full).contains("`Deployment shop/web-09999`"));
    assert_eq!(countersign_review::json(&page(&plan))["changes"].as_array().unwrap().len(), 10_000);
}
