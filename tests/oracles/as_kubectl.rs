//! Compares the parser with `kubectl` on the same files.

use std::path::Path;
use std::process::Command;

use countersign_manifest::text::{self, Encoding};
use countersign_manifest::{Limits, read};
use serde_json::{Map, Value};

/// Values that readers of YAML take for different things.
const SCALARS: [&str; 81] = [
    "0644",
    "0o17",
    "0O17",
    "08",
    "-017",
    "0_7",
    "0x1F",
    "0X1f",
    "-0x1F",
    "0x_1F",
    "0b11",
    "-0B11",
    "0b-1",
    "0x",
    "0o8",
    "0b2",
    "1_000",
    "1__0",
    "1_",
    "_1",
    "-_1",
    "1,000",
    "+1",
    "-0",
    "1.0",
    "100.0",
    "1.10",
    "-0.0",
    "1.",
    ".5",
    "+.5",
    ".5_0",
    "._5",
    "1_0.5",
    "1e3",
    "1E-2",
    "12e03",
    "1.5e+3",
    "1e-7",
    "1e999",
    "1.2.3",
    "1:30",
    "190:20:30",
    "2001-01-01",
    "2001-12-14T21:59:43Z",
    "2001-12-14 21:59:43.10",
    "y",
    "N",
    "yes",
    "No",
    "ON",
    "off",
    "nope",
    "true",
    "False",
    "tRUE",
    "=",
    "=~",
    "<",
    "+",
    ".",
    "..",
    "9007199254740993",
    "9223372036854775807",
    "-9223372036854775809",
    "1e20",
    "1.5e300",
    "1234567890123456789.0",
    "0777777777777777777777777",
    "!!str 12",
    "!!int '5'",
    "!!float 5",
    "!!bool yes",
    "!!binary aGVsbG8=",
    "!!binary /w==",
    "!!timestamp 2001-01-01",
    "!own 12",
    "! 12",
    "\"\\x41\\u00e9\\n\\_\"",
    "'it''s'",
    "a#b",
];

/// Values that cannot be names.
const NO_NAMES: [&str; 9] = [
    "null",
    "Null",
    "~",
    "",
    "!!null ''",
    "!!str",
    "<<",
    "9223372036854775808",
    "18446744073709551615",
];

/// Files, each with the members that come after its head.
const FILES: [(&str, &str); 26] = [
    ("merge", "a: &a {x: 1, y: 1}\nb: {<<: *a, y: 2}\n"),
    ("merge-below", "a: &a {x: 1, y: 1}\nb: {y: 2, <<: *a}\n"),
    ("merge-list", "a: &a {x: 1}\nb: &b {x: 2, y: 2}\nc: {<<: [*a, *b, {z: 3}], z: 4}\n"),
    ("merge-in-merge", "a: &a {x: 1}\nb: &b {<<: *a, y: 2}\nc:\n  <<: *b\n  x: 3\n"),
    ("merge-twice", "a: &a {x: 1}\nb: &b {x: 2}\nc:\n  <<: *a\n  <<: *b\n"),
    ("merge-with-tag", "a: &a {x: 1}\nb:\n  !!merge <<: *a\n"),
    ("merge-quoted", "b: {\"<<\": {x: 1}}\n"),
    ("alias", "a: &a [1, &b two]\nc: *a\nd: *b\n*b : e\n"),
    ("anchor-again", "a: &a 1\nb: &a 2\nc: *a\n"),
    ("twice", "a: 1\na: 2\nb: {c: 1, d: 2, c: 3}\n"),
    (
        "generated",
        "status: {}\nspec: {template: {metadata: {creationTimestamp: null}}, strategy: {}}\n",
    ),
    ("null-members", "a:\nb: ~\nc: [null, ]\nd: {e: , f}\n"),
    ("names", "1: a\n1.10: b\n1000000.0: c\n0x10: d\ny: e\n2001-01-01: f\n1e-7: g\n"),
    ("tabs", "a:\tb\t# c\nd: |\n  x\n  \ty\ne: 'x\n\ty'\n"),
    ("block", "a: |\n  x\n\n  y\n\n\nb: |-\n  x\n\nc: |+\n  x\n\nd: |2\n    x\n   y\n"),
    ("folded", "a: >\n  x\n  y\n\n  z\n    w\n  v\nb: >-\n  x\n  y\n"),
    ("no-last-line-feed", "a: |\n  x"),
    ("lines", "a: x\n  y\n\n  z\nb: \"x\n  y\\\n  z\"\nc: [1,\n2\n]\n"),
    ("flow", "a: [http://x, a:b, 'c':d, \"e\":1]\nb: {f: g:h, i: }\n"),
    ("indentation", "a:\n- b\n- c: 1\n  d:\n  - e\nf:\n    g: 1\n"),
    ("question", "? a\n: b\n? c\n"),
    (
        "documents",
        "a: 1\n---\n# nothing\n---   # next\napiVersion: v1\nkind: Secret\nmetadata: {name: b}\n---\n",
    ),
    ("comments", "# a\na: 1 # b\n\n  # c\n"),
    ("set", "a: !!set {b, c}\nd: !!omap [e: 1]\n"),
    ("unicode", "größe: \u{1f602}\nb: \"\\U0001F602\"\n"),
    ("signs", "a: -x\nb: ?x\nc: :x\nd: x#y\n"),
];

fn head(name: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  creationTimestamp: null\n"
    )
}

/// Every file, as bytes.
fn files() -> Vec<(String, Vec<u8>)> {
    let mut scalars = head("scalars");
    for (at, scalar) in SCALARS.iter().chain(&NO_NAMES).enumerate() {
        scalars += &format!("v{at}: {scalar}\n");
    }
    for (at, scalar) in SCALARS.iter().enumerate() {
        scalars += &format!("n{at}:\n  ? {scalar}\n  : 1\n");
    }
    let mut files = vec![("scalars".to_owned(), scalars.into_bytes())];
    for (name, rest) in FILES {
        files.push((name.to_owned(), (head(name) + rest).into_bytes()));
    }
    for (name, encoding, mark, line_end) in [
        ("mark", Encoding::Utf8, "\u{feff}", "\n"),
        ("crlf", Encoding::Utf8, "", "\r\n"),
        ("mark-crlf", Encoding::Utf8, "\u{feff}", "\r\n"),
        ("utf-16-le", Encoding::Utf16Le, "\u{feff}", "\r\n"),
        ("utf-16-be", Encoding::Utf16Be, "\u{feff}", "\n"),
    ] {
        let text = mark.to_owned() + &head(name) + "a: größe\nb: |\n  x\n  y\n";
        files.push((name.to_owned(), encoding.encode(&text.replace('\n', line_end))));
    }
    files
}

/// The objects of a folder's files as `kubectl` reads them; it asks no server for this.
fn read_by_kubectl(folder: &Path) -> Vec<Value> {
    let answer = Command::new(crate::support::programs::kubectl().join("kubectl"))
        .args(["patch", "--local", "--type=merge", "--patch={}", "--output=json", "--filename"])
        .arg(folder)
        .env("HOME", folder)
        .env("KUBECONFIG", folder.join("none"))
        .output()
        .unwrap();
    assert!(answer.status.success(), "{}", String::from_utf8_lossy(&answer.stderr));
    let objects = serde_json::Deserializer::from_slice(&answer.stdout).into_iter::<Value>();
    objects.map(|object| wide_as_floats(object.unwrap())).collect()
}

/// Integers that Go holds as floats, which it writes like any other.
fn wide_as_floats(value: Value) -> Value {
    match value {
        Value::Number(number) if number.as_i64().is_none() => number.as_f64().unwrap().into(),
        Value::Array(items) => items.into_iter().map(wide_as_floats).collect(),
        Value::Object(members) => {
            let members = members.into_iter().map(|(name, value)| (name, wide_as_floats(value)));
            Value::Object(members.collect::<Map<_, _>>())
        }
        other => other,
    }
}

#[test]
fn every_value_is_the_one_that_kubectl_reads() {
    let folder = tempfile::tempdir().unwrap();
    let mut ours = Vec::new();
    for (name, bytes) in files() {
        std::fs::write(folder.path().join(format!("{name}.yaml")), &bytes).unwrap();
        let text = text::decode(&bytes).unwrap();
        let documents = read::documents(&text.whole, &Limits::default());
        let documents = documents.unwrap_or_else(|problems| panic!("{name}: {}", problems[0]));
        ours.extend(documents.into_iter().map(|document| document.value));
    }
    let mut theirs = read_by_kubectl(folder.path());
    let name = |object: &Value| object["metadata"]["name"].to_string();
    ours.sort_by_key(name);
    theirs.sort_by_key(name);
    assert_eq!(ours.len(), theirs.len());
    for (ours, theirs) in ours.iter().zip(&theirs) {
        let name = name(ours);
        let (ours, theirs) = (ours.as_object().unwrap(), theirs.as_object().unwrap());
        for (member, value) in theirs {
            assert_eq!(ours.get(member), Some(value), "{name}: {member}");
        }
        assert_eq!(ours.len(), theirs.len(), "{name}");
    }
}
