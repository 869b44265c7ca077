//! An edit touches the lines of what it changes and no other: one table for each way to write a value.

mod rewritten;
mod sweeps;

use countersign_manifest::{Limits, emit, read};
use countersign_target::editor::edit_values;
use serde_json::{Value, json};

/// What is done to a value.
type Change = fn(&mut Value);

/// Pieces of a text, each with what takes its place.
type Pieces<'t> = &'t [(&'t str, &'t str)];

fn documents(text: &str) -> Vec<Value> {
    let documents =
        read::documents(text, &Limits::default()).unwrap_or_else(|p| panic!("{p:?}\n{text}"));
    documents.into_iter().map(|document| document.value).collect()
}

/// The text in which the documents mean `values`.
fn edited(text: &str, values: &[Value]) -> String {
    let json = text.starts_with('{');
    let after = edit_values(text, values, json).unwrap_or_else(|e| panic!("{e}\n{text}")).unwrap();
    assert_eq!(documents(&after), values, "{after}");
    after
}

/// The text with one more edit: `change` is made to the last document.
fn with(text: &str, change: impl FnOnce(&mut Value)) -> String {
    let mut values = documents(text);
    change(values.last_mut().unwrap());
    edited(text, &values)
}

/// Each edit changes `old` to `new` in the text and nothing else.
fn check(text: &str, edits: &[(&str, Value, &str, &str)]) {
    for (pointer, value, old, new) in edits {
        let after = with(text, |document| set(document, pointer, value.clone()));
        assert_eq!(text.matches(old).count(), 1, "{old}");
        assert_eq!(after, text.replace(old, new), "{pointer}");
    }
}

fn set(document: &mut Value, pointer: &str, value: Value) {
    let (parent, name) = pointer.rsplit_once('/').unwrap();
    match document.pointer_mut(parent).unwrap() {
        Value::Object(members) => members.insert(name.replace("~1", "/"), value),
        Value::Array(items) => {
            Some(std::mem::replace(&mut items[name.parse::<usize>().unwrap()], value))
        }
        other => panic!("{other}"),
    };
}

fn remove(document: &mut Value, pointer: &str) {
    let (parent, name) = pointer.rsplit_once('/').unwrap();
    match document.pointer_mut(parent).unwrap() {
        Value::Object(members) => members.remove(&name.replace("~1", "/")),
        Value::Array(items) => Some(items.remove(name.parse().unwrap())),
        other => panic!("{other}"),
    };
}

const BLOCKS: &str = "data:
  literal: |
    one

      two
    three
  # of stripped
  stripped: |-   # its header
    one
    two

  kept: |+
    one


  numbered: |2
      deep
    flat
  tabs: |
    a\tb
    \tc
  end: 1
";

#[test]
fn lines_of_a_literal_text_change_alone() {
    check(
        BLOCKS,
        &[
            ("/data/literal", json!("one\n\n  2\nthree\n"), "      two\n", "      2\n"),
            ("/data/literal", json!("one\n\n  two\nthree\nfour\n"), "three\n", "three\n    four\n"),
            (
                "/data/literal",
                json!("one\nthree\n"),
                "one\n\n      two\n    three",
                "one\n    three",
            ),
            ("/data/literal", json!("one\n\n  two\nthree"), "literal: |", "literal: |-"),
            ("/data/stripped", json!("one\n2"), "    two\n\n", "    2\n\n"),
            ("/data/stripped", json!("one\ntwo\n"), "|-   #", "|   #"),
            ("/data/kept", json!("1\n\n\n"), "    one\n\n\n", "    1\n\n\n"),
            ("/data/kept", json!("one\n\n"), "    one\n\n\n", "    one\n\n"),
            ("/data/numbered", json!("  deep\n  flat\n"), "    flat\n", "      flat\n"),
            ("/data/tabs", json!("a\tb\n\td\n"), "    \tc", "    \td"),
            (
                "/data/literal",
                json!("  one\nthree\n"),
                "literal: |\n    one\n\n      two\n",
                "literal: |2\n      one\n",
            ),
            (
                "/data/literal",
                json!("one"),
                "literal: |\n    one\n\n      two\n    three\n",
                "literal: |-\n    one\n",
            ),
            ("/data/end", json!("a\nb\n"), "end: 1\n", "end: |\n    a\n    b\n"),
            (
                "/data/stripped",
                json!(5),
                "|-   # its header\n    one\n    two\n",
                "5   # its header\n",
            ),
        ],
    );
}

const FOLDED: &str = "spec:
  folded: >
    The quick brown fox
    jumps over
    the lazy dog.

    Another
    paragraph
      deeper
    last
  stripped: >-
    one two
    three
  plain: The quick brown fox jumps
    over the lazy
    dog
  single: 'it''s
    folded too'
  double: \"two\\tescapes \\
    \\ and \\u00e9 more
    lines\"
  end: 1
";

#[test]
fn lines_of_a_folded_text_change_alone() {
    let folded = documents(FOLDED)[0]["spec"]["folded"].as_str().unwrap().to_owned();
    let double = documents(FOLDED)[0]["spec"]["double"].as_str().unwrap().to_owned();
    assert_eq!(double, "two\tescapes  and \u{e9} more lines");
    check(
        FOLDED,
        &[
            ("/spec/folded", json!(folded.replace("over", "under")), "jumps over", "jumps under"),
            ("/spec/folded", json!(folded.replace("jumps ", "")), "jumps over", "over"),
            ("/spec/folded", json!(folded.replace("deeper", "deep")), "deeper", "deep"),
            ("/spec/folded", json!(folded.replace("last", "the last")), "    last", "    the last"),
            ("/spec/stripped", json!("one 2 three"), "one two", "one 2"),
            ("/spec/stripped", json!("one two three\n"), "stripped: >-", "stripped: >"),
            (
                "/spec/plain",
                json!("The quick brown fox jumps over the mad dog"),
                "over the lazy",
                "over the mad",
            ),
            (
                "/spec/plain",
                json!("short"),
                "The quick brown fox jumps\n    over the lazy\n    dog",
                "short",
            ),
            ("/spec/single", json!("it's folded, too"), "folded too", "folded, too"),
            ("/spec/double", json!(double.replace("more", "less")), "more", "less"),
            ("/spec/double", json!(double.replace("two", "2")), "two\\t", "2\\t"),
        ],
    );
}

const SCALARS: &str = "# \t\u{e4}\u{f6}\u{fc} on top
apiVersion: v1   # \t of the version
kind: Thing
text: plain
number: 3
whole: 1.0
flag: True
single: 'a b'
double: \"caf\\u00e9\"
dashed: --level=2
url: https://example.com/#top
unicode: gr\u{fc}n # \u{1f600}
empty:
tilde: ~   # nothing
below:
  a long text
nothing: {}
none: []
last: 1
";

#[test]
fn a_scalar_keeps_how_it_is_written() {
    check(
        SCALARS,
        &[
            ("/apiVersion", json!("v2"), "v1  ", "v2  "),
            ("/text", json!("other: one"), "text: plain", "text: \"other: one\""),
            ("/text", json!("1.2.3"), "text: plain", "text: 1.2.3"),
            ("/text", json!(true), "text: plain", "text: true"),
            ("/number", json!(4), "number: 3", "number: 4"),
            ("/number", json!("4"), "number: 3", "number: \"4\""),
            ("/flag", json!(false), "True", "False"),
            ("/single", json!("it's"), "'a b'", "'it''s'"),
            ("/double", json!("caf\u{e9}s"), "\\u00e9", "\\u00e9s"),
            ("/dashed", json!("--level=3"), "--level=2", "--level=3"),
            ("/url", json!("https://example.com/#end"), "#top", "#end"),
            ("/unicode", json!("gr\u{fc}ner"), "gr\u{fc}n", "gr\u{fc}ner"),
            ("/empty", json!("x"), "empty:", "empty: x"),
            ("/empty", json!({"a": 1}), "empty:\n", "empty:\n  a: 1\n"),
            ("/tilde", json!([1]), "~   # nothing\n", "  # nothing\n  - 1\n"),
            ("/below", json!("a short text"), "long", "short"),
            ("/nothing", json!({"a": {"b": 1}}), "nothing: {}\n", "nothing:\n  a:\n    b: 1\n"),
            ("/none", json!(["a"]), "none: []\n", "none:\n  - a\n"),
            ("/last", json!("a\nb"), "last: 1\n", "last: |-\n  a\n  b\n"),
            ("/more", json!("new"), "last: 1\n", "last: 1\nmore: new\n"),
        ],
    );
}

const LISTS: &str = "spec:
    args:
    - --one   # the first
    - '--two'
    # of three
    - --three
    # - --four
    containers:
    # the shop
    - name: web
      image: web:1   # pinned
      ports:
      - containerPort: 80

    # logs
    - name: logs
      image: logs:1
    nested:
    - - a
      - b
    - - c
    flow: [a, 'b', {c: d, e: 1}]   # short
    long: [
      \"one\", # 1
      \"two\" # 2
    ]
    replicas: 2
";

#[test]
fn adding_or_removing_items_touches_nothing_else() {
    let lists = |change: fn(&mut Value)| with(LISTS, |document| change(&mut document["spec"]));
    let edits: [(Change, &str, &str); 23] = [
        (
            |s| insert_at(&mut s["args"], 0, json!("--zero")),
            "    - --one ",
            "    - --zero\n    - --one ",
        ),
        (
            |s| insert_at(&mut s["args"], 2, json!("--new")),
            "    - '--two'\n",
            "    - '--two'\n    - '--new'\n",
        ),
        (
            |s| insert_at(&mut s["args"], 3, json!("--new")),
            "    - --three\n",
            "    - --three\n    - --new\n",
        ),
        (|s| remove(s, "/args/1"), "    - '--two'\n", ""),
        (|s| remove(s, "/args/2"), "    # of three\n    - --three\n", ""),
        (
            |s| insert_at(&mut s["containers"], 0, json!({"name": "side", "image": "side:1"})),
            "    # the shop\n",
            "    - image: side:1\n      name: side\n    # the shop\n",
        ),
        (|s| remove(s, "/containers/1"), "    # logs\n    - name: logs\n      image: logs:1\n", ""),
        (
            |s| remove(s, "/containers/0/name"),
            "    - name: web\n      image: web:1 ",
            "    - image: web:1 ",
        ),
        (|s| s["containers"][0]["image"] = json!("web:2"), "web:1 ", "web:2 "),
        (
            |s| s["containers"][1]["env"] = json!([{"name": "A", "value": "b"}]),
            "      image: logs:1\n",
            "      image: logs:1\n      env:\n      - name: A\n        value: b\n",
        ),
        (|s| remove(s, "/nested/0/0"), "- - a\n      - b\n", "- - b\n"),
        (|s| insert_at(&mut s["nested"][0], 0, json!("z")), "- - a\n", "- - z\n      - a\n"),
        (|s| insert_at(&mut s["nested"][1], 1, json!("d")), "- - c\n", "- - c\n      - d\n"),
        (|s| remove(s, "/flow/0"), "[a, 'b'", "['b'"),
        (|s| remove(s, "/flow/2"), ", {c: d, e: 1}]", "]"),
        (|s| insert_at(&mut s["flow"], 1, json!("x")), "[a, ", "[a, x, "),
        (|s| s["flow"][2]["f"] = json!([true]), "e: 1}", "e: 1, f: [true]}"),
        (|s| remove(s, "/flow/2/c"), "c: d, ", ""),
        (|s| remove(s, "/long/1"), "\"one\", # 1\n      \"two\" # 2\n", "\"one\" # 1\n"),
        (
            |s| insert_at(&mut s["long"], 2, json!("three")),
            "\"two\" # 2\n",
            "\"two\", # 2\n      \"three\"\n",
        ),
        (|s| insert_at(&mut s["long"], 1, json!("new")), "# 1\n", "# 1\n      \"new\",\n"),
        (
            |s| s["args"] = json!([]),
            "    args:\n    - --one   # the first\n    - '--two'\n    # of three\n    - --three\n",
            "    args: []\n",
        ),
        (|s| remove(s, "/replicas"), "    replicas: 2\n", ""),
    ];
    for (change, old, new) in edits {
        assert_eq!(LISTS.matches(old).count(), 1, "{old}");
        assert_eq!(lists(change), LISTS.replace(old, new));
    }
}

fn insert_at(list: &mut Value, at: usize, item: Value) {
    list.as_array_mut().unwrap().insert(at, item);
}

const JSON: &str = "{
\t\"kind\": \"Thing\",
\t\"spec\": {
\t\t\"args\": [\"a\", \"b\"],
\t\t\"text\": \"a \\u003e b\",
\t\t\"ports\": [
\t\t\t{
\t\t\t\t\"port\": 80
\t\t\t}
\t\t],
\t\t\"none\": {}
\t}
}
";

#[test]
fn json_keeps_its_lines() {
    let edits: [(Change, &str, &str); 8] = [
        (|s| s["text"] = json!("a > c"), "u003e b", "u003e c"),
        (|s| s["args"] = json!(["a", "b", "c"]), "\"b\"]", "\"b\", \"c\"]"),
        (|s| s["args"] = json!("no"), "[\"a\", \"b\"]", "\"no\""),
        (|s| remove(s, "/none"), ",\n\t\t\"none\": {}", ""),
        (|s| remove(s, "/args"), "\t\t\"args\": [\"a\", \"b\"],\n", ""),
        (|s| s["last"] = json!(1), "\"none\": {}\n", "\"none\": {},\n\t\t\"last\": 1\n"),
        (|s| s["none"] = json!({"a": [1]}), "{}", "{\n\t\t\t\"a\": [\n\t\t\t\t1\n\t\t\t]\n\t\t}"),
        (
            |s| insert_at(&mut s["ports"], 1, json!({"port": 81})),
            "\t\t\t}\n\t\t]",
            "\t\t\t},\n\t\t\t{\n\t\t\t\t\"port\": 81\n\t\t\t}\n\t\t]",
        ),
    ];
    for (change, old, new) in edits {
        assert_eq!(JSON.matches(old).count(), 1, "{old}");
        assert_eq!(with(JSON, |document| change(&mut document["spec"])), JSON.replace(old, new));
    }
    let tight = r#"{"a":1,"b":[{"c":2}]}"#;
    assert_eq!(
        with(tight, |v| v["b"][0]["d"] = json!({"e": []})),
        r#"{"a":1,"b":[{"c":2,"d":{"e":[]}}]}"#
    );
}

#[test]
fn line_ends_marks_and_the_end_of_a_file_stay() {
    for text in [BLOCKS, FOLDED, LISTS] {
        let edits: [fn(&mut Value); 4] = [
            |v| set(v, "/new", json!({"text": "a\nb\n", "list": [1, {"a": 2}]})),
            |v| {
                let first = v.as_object_mut().unwrap().values_mut().next().unwrap();
                let first = first.as_object_mut().unwrap().values_mut().next().unwrap();
                *first = json!("other\n\ntext");
            },
            |v| {
                let first = v.as_object_mut().unwrap().values_mut().next().unwrap();
                let members = first.as_object_mut().unwrap();
                let last = members.keys().next_back().unwrap().clone();
                members.remove(&last);
            },
            |v| set(v, "/new", json!([])),
        ];
        for change in edits {
            let after = with(text, change);
            let windows = text.replace('\n', "\r\n");
            assert_eq!(with(&windows, change), after.replace('\n', "\r\n"));
            assert_eq!(with(&format!("\u{feff}{text}"), change), format!("\u{feff}{after}"));
            assert_eq!(with(&format!("---\n{text}...\n"), change), format!("---\n{after}...\n"));
            let between = format!("{text}# between\n---\n# below\n{text}");
            assert_eq!(with(&between, change), format!("{text}# between\n---\n# below\n{after}"));
            // Without a last line feed, a line more or less is all that differs.
            let unended = with(text.trim_end(), change);
            assert_eq!(unended.trim_end(), after.trim_end());
        }
    }
    let text = "a: 1\nb: |\n  text";
    assert_eq!(with("a: 1", |v| v["b"] = json!(2)), "a: 1\nb: 2");
    assert_eq!(with("a: 1\nb: 2", |v| remove(v, "/b")), "a: 1\n");
    let value = documents(text)[0]["b"].clone();
    let more = with(text, |v| v["c"] = json!(1));
    assert_eq!((documents(&more)[0]["b"].clone(), more.lines().count()), (value, 4));
}

const ANCHORS: &str = "spec:
  base: &base   # shared
    cpu: 1
    memory: &size 2Gi
  copy: *base
  other: *base   # too
  size: *size
  replicas: 2
";

#[test]
fn aliases_stay_unless_their_own_value_changes() {
    let edits: [(Change, Pieces<'_>); 8] = [
        (|s| s["replicas"] = json!(3), &[("replicas: 2", "replicas: 3")]),
        (|s| s["copy"]["cpu"] = json!(2), &[(" *base\n", "\n    cpu: 2\n    memory: 2Gi\n")]),
        (|s| s["other"] = json!(1), &[("*base   #", "1   #")]),
        (
            |s| {
                for name in ["base", "copy", "other"] {
                    s[name]["cpu"] = json!(2);
                }
            },
            &[("cpu: 1", "cpu: 2")],
        ),
        (
            |s| s["base"]["cpu"] = json!(2),
            &[
                ("cpu: 1", "cpu: 2"),
                ("copy: *base\n", "copy:\n    cpu: 1\n    memory: 2Gi\n"),
                ("other: *base   # too\n", "other:   # too\n    cpu: 1\n    memory: 2Gi\n"),
            ],
        ),
        (|s| remove(s, "/copy"), &[("  copy: *base\n", "")]),
        (
            |s| remove(s, "/base"),
            &[
                ("  base: &base   # shared\n    cpu: 1\n    memory: &size 2Gi\n", ""),
                ("copy: *base\n", "copy: &base\n    cpu: 1\n    memory: 2Gi\n"),
                ("*size", "2Gi"),
            ],
        ),
        (|s| s["size"] = json!("3Gi"), &[("*size", "3Gi")]),
    ];
    for (change, pieces) in edits {
        let mut wanted = ANCHORS.to_owned();
        for (old, new) in pieces {
            assert_eq!(wanted.matches(old).count(), 1, "{old}");
            wanted = wanted.replace(old, new);
        }
        assert_eq!(with(ANCHORS, |document| change(&mut document["spec"])), wanted);
    }
}
