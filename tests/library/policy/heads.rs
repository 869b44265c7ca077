//! A head that is undefined for one solution of its body takes nothing from the other solutions.

use super::verdict_of;

const RULES: &str = r#"package main

items := [{}, {"name": "é"}, {}, {"name": "b"}, {}]

deny contains concat(" ", ["call", item.name]) if some item in items

deny contains {
	"id": "object",
	"msg": concat(" ", ["object", item.name]),
} if {
	some item in items # a comment
}

by_name[item.name] := item if some item in items

only := item.name if some item in [{"name": "b"}, {}]

deny contains concat(" ", ["key", by_name[only].name]) if "b" == `b`

is_b := by_name[only].name == "b" if only != ""

deny contains "quotes" if is_b
"#;

const OLD_RULES: &str = r#"package old

deny[concat(" ", ["old", item.name])] { item := data.main.items[_] }
"#;

#[test]
fn an_undefined_head_loses_no_other_result() {
    let verdict = verdict_of(&[("main.rego", RULES), ("old.rego", OLD_RULES)]).unwrap();
    let mut denied: Vec<&str> =
        verdict.deny.iter().map(|finding| finding.message.as_str()).collect();
    denied.sort_unstable();
    let of_items = ["call b", "call é", "key b", "object b", "object é", "old b", "old é"];
    assert_eq!(denied, [&of_items[..], &["quotes"]].concat());
}
