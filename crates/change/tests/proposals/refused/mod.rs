//! Every refusal by name, with line, column and pointer.

mod objects;
mod operations;

use super::{Problem, problems, proposal};

/// One text, and the problem that must be among what it gets: message, line, column, pointer.
struct Case {
    text: String,
    message: &'static str,
    at: (u32, u32),
    pointer: &'static str,
}

fn check(cases: &[Case]) {
    let mut missed = Vec::new();
    for Case { text, message, at, pointer } in cases {
        let found = problems(text.as_str());
        let hit = found.iter().any(|problem| {
            problem.message.contains(message)
                && (problem.line, problem.column) == *at
                && problem.pointer.as_str() == *pointer
        });
        if !hit {
            let found: Vec<_> = found.iter().map(Problem::to_string_with_hint).collect();
            missed.push(format!("{text:?} gets {found:#?}, not {message:?} {at:?} {pointer:?}"));
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

/// Operations on lines 4 and on, as `- ` items.
fn op(text: &str, message: &'static str, at: (u32, u32), pointer: &'static str) -> Case {
    Case { text: proposal(text), message, at, pointer }
}

fn raw(text: &str, message: &'static str, at: (u32, u32), pointer: &'static str) -> Case {
    Case { text: text.to_owned(), message, at, pointer }
}

const CONFIGMAP: &str =
    "apply: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: shop}}";
#[test]
fn ambiguous_values_are_refused_with_their_location() {
    check(&[
        raw("apiVersion: v1\napiVersion: v1\n", "duplicate key", (2, 1), "/apiVersion"),
        raw("{\"kind\": 1,\n \"kind\": 1}", "duplicate key", (2, 2), "/kind"),
        raw("apiVersion: v1\nkind: !!int Pod\n", "a tag", (2, 13), "/kind"),
        raw("apiVersion: v1\ndata: {a: no}\n", "a boolean in YAML 1.1", (2, 11), "/data/a"),
        raw("apiVersion: v1\ndata:\n  mode: 0755\n", "octal", (3, 9), "/data/mode"),
        raw("apiVersion: v1\ndata:\n  at: 1:30\n", "base 60", (3, 7), "/data/at"),
        raw("apiVersion: v1\n1.10: a\n", "not a string", (2, 1), "/1.10"),
        raw("apiVersion: v1\nn: 9223372036854775808\n", "beyond 64 bits", (2, 4), "/n"),
        raw("apiVersion: v1\nn: -19223372036854775808\n", "beyond 64 bits", (2, 4), "/n"),
        raw("apiVersion: v1\na: \0\n", "a NUL byte", (2, 4), ""),
        raw("apiVersion: v1\na: [1\n", "not YAML", (2, 4), ""),
    ]);
    let found = problems(b"apiVersion: v1\nkind: \xff\n".as_slice());
    assert_eq!((found[0].line, found[0].column), (2, 7));
    assert!(found[0].message.contains("not UTF-8"));
}
