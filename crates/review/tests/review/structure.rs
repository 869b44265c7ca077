//! Changes are shown by structure, and what a structure cannot tell is shown as text.

use countersign_manifest::document::plan::PlanDocument;
use countersign_review::{Detail, Style};
use serde_json::{Value, json};

use super::plans::{WEB, change, directory, one_file, page};

fn text(plan: &PlanDocument, detail: Detail) -> String {
    countersign_review::text_for_author(
        &[page(plan)],
        Style { width: 120, detail, ..Style::default() },
        None,
    )
}

fn update(id: &str, before: Value, after: Value, unknown: &[&str]) -> PlanDocument {
    let mut one = change(id, json!(["update"]), "mutating", before, after);
    one["unknown"] = json!(unknown);
    serde_json::from_value(directory("x", &[one], &[])).unwrap()
}

/// The lines below the heading of the change.
fn body(plan: &PlanDocument) -> Vec<String> {
    text(plan, Detail::Folded)
        .lines()
        .filter_map(|line| line.strip_prefix("      "))
        .map(str::to_owned)
        .collect()
}

fn shown(before: Value, after: Value) -> Vec<String> {
    body(&update("/ConfigMap/shop/x", json!({"a": before}), json!({"a": after}), &[]))
}

fn policy(statements: Value) -> Value {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string().into()
}

#[test]
fn the_statements_of_a_policy_are_matched_and_their_lists_are_sets() {
    let allow = |actions: Value| json!({"Effect": "Allow", "Action": actions, "Resource": "arn:aws:s3:::a/*"});
    let deny = |resource: &str| json!({"Sid": "Keep", "Effect": "Deny", "Action": "s3:*", "Resource": resource});
    let before = policy(json!([allow(json!(["s3:Get", "s3:List"])), deny("b")]));
    let after = policy(json!([deny("c"), allow(json!(["s3:List", "s3:Put", "s3:Get"]))]));
    assert_eq!(
        shown(before, after),
        ["a.Statement[Keep:Deny].Resource  b -> c", "+ a.Statement[1:Allow].Action  s3:Put"]
    );
    let (one, list) = (policy(allow(json!("s3:Get"))), policy(json!([allow(json!(["s3:Get"]))])));
    assert_eq!(shown(one.clone(), list), ["a  (JSON) -> (the same, in another layout)"]);
    let more = shown(one, policy(json!([allow(json!("s3:Get")), deny("b")])));
    assert_eq!(more.len(), 1, "{more:?}");
    assert!(more[0].starts_with("+ a.Statement[Keep]  {Action: "), "{more:?}");
    assert!(more[0].ends_with("Effect: Deny, Resource: b, Sid: Keep}"), "{more:?}");
}

#[test]
fn a_numeric_id_does_not_read_as_a_position() {
    let panels = |title: &str| json!([{"id": 7, "title": "a"}, {"id": 1, "title": title}]);
    assert_eq!(shown(panels("b"), panels("c")), ["a[id=1].title  b -> c"]);
}

#[test]
fn the_arguments_of_a_function_in_a_policy_keep_their_order() {
    let of = |a: &str, b: &str| json!({"Statement": [{"Effect": "Allow", "Resource": {"Fn::If": ["prod", a, b]}}]});
    let lines = shown(of("mine", "*"), of("*", "mine"));
    assert!(lines.len() == 1 && lines[0].contains("(order)"), "{lines:?}");
}

#[test]
fn list_items_are_matched_by_key_or_by_likeness() {
    let env = |name: &str, value: &str| json!({"name": name, "value": value});
    let rule = |resource: &str, verbs: Value| json!({"apiGroups": [""], "resources": [resource], "verbs": verbs});
    for (before, after, lines) in [
        (
            json!([env("A", "1"), env("B", "2")]),
            json!([env("C", "x"), env("B", "y")]),
            vec!["- a[A]  {value: \"1\"}", "+ a[C]  {value: x}", "a[B].value  \"2\" -> y"],
        ),
        (
            json!(["-v", "--port", "80"]),
            json!(["-v", "--root", "--port", "80"]),
            vec!["+ a[1]  --root"],
        ),
        (
            json!([env("A", "1"), env("B", "2")]),
            json!([env("B", "2"), env("A", "1")]),
            vec!["a(order)  [A, B] -> [B, A]"],
        ),
        (
            json!(["p", "q", "r"]),
            json!(["r", "s", "p"]),
            vec!["a[1]  q -> s", "a(order)  [p, q, r] -> [r, s, p]"],
        ),
        (
            json!([rule("pods", json!(["get"])), rule("secrets", json!(["get"]))]),
            json!([rule("secrets", json!(["get", "list"]))]),
            vec![
                "- a[0]  {apiGroups: [\"\"], resources: [pods], verbs: [get]}",
                "+ a[0:secrets].verbs[1]  list",
            ],
        ),
        (
            json!([{"kind": "A", "paths": ["x"]}]),
            json!([{"kind": "B"}, {"kind": "A", "paths": ["x", "y", "z"]}]),
            vec!["+ a[0]  {kind: B}", "+ a[1].paths[1]  y", "+ a[1].paths[2]  z"],
        ),
    ] {
        assert_eq!(shown(before, after), lines);
    }
}

#[test]
fn yaml_in_a_string_is_compared_by_field_and_other_text_by_line() {
    let yaml = |port: u32| json!(format!("# Ours.\nserver:\n  port: {port}\n  host: a\n"));
    assert_eq!(shown(yaml(80), yaml(8080)), ["a.server.port  80 -> 8080"]);
    let script = |last: &str| json!(format!("set -e\n{last}\n"));
    assert_eq!(shown(script("ls"), script("rm -r /")), ["a", "   set -e", "  -ls", "  +rm -r /"]);
}

#[test]
fn a_difference_that_parsing_would_lose_is_shown_as_text() {
    for (before, after, hidden) in [
        (
            r#"{"n": 1, "Effect": "Deny"}"#,
            r#"{"n": 2, "Effect": "Allow", "Effect": "Deny"}"#,
            "Allow",
        ),
        (
            r#"{"n": 1, "id": 12345678901234567890123}"#,
            r#"{"n": 2, "id": 12345678901234567890124}"#,
            "0124",
        ),
        ("n: 1\nmode: a\n", "n: 2\nmode: root\nmode: a\n", "root"),
        ("n: 1\nversion: 1.1\n", "n: 2\nversion: 1.10\n", "1.10"),
        ("n: 1\nx: a\n", "#!/bin/evil\nn: 2\nx: a\n", "evil"),
        ("n: 1\nx: a\n", "n: 2\nx: a\n---\nmore: here\n", "here"),
        ("n: 1\nx: a\n", "n: 2\nx: !run a\n", "!run"),
        ("n: 1\nx: a\n", "x: a\nn: 1\n", "+"),
    ] {
        let lines = shown(json!(before), json!(after)).join("\n");
        assert!(lines.contains(hidden), "{hidden:?} is not in {lines}");
    }
}

#[test]
fn an_unknown_value_is_no_deletion() {
    let before = json!({"ip": "10.0.0.1", "size": 1, "groups": ["a"]});
    let after = json!({"size": 2, "groups": ["a", null]});
    let plan = update(
        "opentofu/aws_instance//aws_instance.web",
        before,
        after,
        &["/arn", "/groups/1", "/ip"],
    );
    assert_eq!(
        body(&plan),
        ["size  1 -> 2", "ip  10.0.0.1 -> (known after apply)", "Known after apply: arn, groups.1"]
    );
    assert!(!text(&plan, Detail::Full).contains("opentofu/"));
}

#[test]
fn an_approver_also_sees_what_the_objects_of_a_file_do_not_tell() {
    let new = WEB.replace("replicas: 3", "replicas: 5");
    let of_author = text(&one_file(WEB, &new), Detail::Folded);
    assert!(
        of_author.contains("replicas  3 -> 5") && !of_author.contains("replicas: 5"),
        "{of_author}"
    );
    for (after, part) in [
        (new.clone(), "+  replicas: 5"),
        (new.replace("web:1.4", "web:1.4 # {\"$imagepolicy\": \"a:b\"}"), "+  image: web:1.4 # {"),
        (format!("{new}---\nnot: an object\n"), "+not: an object"),
        (
            format!("{new}---\n{}", WEB.replace("name: web", "name: unclaimed")),
            "+  name: unclaimed",
        ),
        (format!("{new}---\n{}", WEB.replace("web:1.4", "twice:1")), "+  image: twice:1"),
    ] {
        let plan = one_file(WEB, &after);
        let text = countersign_review::terminal_for_signing(&[page(&plan)], Style::default()).text;
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
}
