//! `yq -i`. The expected results are those of mikefarah/yq 4.

use countersign_snippets::Change;
use countersign_snippets::command::{Effect, read_script};
use serde_json::{Value, json};

fn after(expression: &str) -> Option<Value> {
    let mut document = json!({"a": {"b": 1}, "l": [{"name": "x", "v": 1}, {"name": "y", "v": 2}]});
    let found = read_script(&format!("yq -i '{expression}' a.yaml")).unwrap();
    let Effect::Changes(changes) = &found[0].effect else { return None };
    let [Change::Yq(_, expression)] = changes.as_slice() else { panic!("{changes:?}") };
    expression.apply(&mut document).ok().map(|()| document)
}

#[test]
fn simple_expressions_are_translated() {
    for (expression, pointer, expected) in [
        (".a.b = 2", "/a", json!({"b": 2})),
        (r#".a.c.d="2" | del(.a.b)"#, "/a", json!({"c": {"d": "2"}})),
        (
            r#".a["x.y/z"] = true | .a."p.q" = null"#,
            "/a",
            json!({"b": 1, "x.y/z": true, "p.q": null}),
        ),
        (r#".a += {"c": [1]} | .a.c += 2 | .a.c += [3]"#, "/a/c", json!([1, 2, 3])),
        (".l[1].v = 5", "/l/1/v", json!(5)),
        (
            r#"(.l[] | select(.name == "y") | .v) = 7"#,
            "/l",
            json!([{"name": "x", "v": 1}, {"name": "y", "v": 7}]),
        ),
        (r#"(.l[] | select(.name == "x")).v = 7"#, "/l/0/v", json!(7)),
        (r#"del(.l[] | select(.name == "x"))"#, "/l", json!([{"name": "y", "v": 2}])),
        ("del(.l[0]) | del(.none.deeper)", "/l/0/name", json!("y")),
    ] {
        assert_eq!(after(expression).unwrap().pointer(pointer), Some(&expected), "{expression}");
    }
}

#[test]
fn anything_else_is_refused() {
    for expression in [
        ".a.b = .l[0].v",
        ".a.b = env(HOME)",
        ".a.b += 1",
        ".a.b = 1 + 1",
        r#".a = load("other.yaml")"#,
        r#"select(.a.b == 1) | .a.b = 2"#,
        r#"del(.l[] | select(.name == "x*"))"#,
        "del(.)",
        ".. = 1",
        ".a",
    ] {
        assert_eq!(after(expression), None, "{expression}");
    }
}
