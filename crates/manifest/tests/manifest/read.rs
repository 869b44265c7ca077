//! What is read, what is refused and where, and that what is emitted reads back.

use countersign_manifest::{Limits, emit, read};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::any_value::object;

fn values(text: &str) -> Vec<Value> {
    let documents = read::documents(text, &Limits::default()).unwrap();
    documents.into_iter().map(|document| document.value).collect()
}

/// What is wrong with a text that somebody wrote to have it planned.
fn first_problem(text: &str) -> String {
    let problems = read::parse_strict(text, &Limits::default()).problems;
    format!("{} ({})", problems[0], problems[0].hint)
}

#[test]
fn several_documents_are_read_with_their_places() {
    let text = "# head\na: 1\n---\n# two\nb: [x, 'y', \"z\"]\n---\n---\nc: |\n  text\n";
    assert_eq!(
        values(text),
        [json!({"a": 1}), json!({"b": ["x", "y", "z"]}), json!({"c": "text\n"})]
    );
    let documents = read::documents(text, &Limits::default()).unwrap();
    let pieces: Vec<_> = documents.iter().map(|d| &text[d.span.clone()]).collect();
    assert_eq!(pieces.concat(), text);
    assert_eq!(pieces[0], "# head\na: 1\n");
    assert_eq!(documents[1].line, 5);
}

#[test]
fn a_document_ends_at_its_marker() {
    let text = "a: 1\n... # done\n# two\nb: 2\n";
    let documents = read::documents(text, &Limits::default()).unwrap();
    let pieces: Vec<_> = documents.iter().map(|document| &text[document.span.clone()]).collect();
    assert_eq!(pieces, ["a: 1\n... # done\n", "# two\nb: 2\n"]);
}

#[test]
fn hazards_are_refused_by_name_and_place_with_what_to_write() {
    for (text, said) in [
        (
            "a: no\n",
            "line 1, column 4: /a: the plain scalar `no` is a boolean in YAML 1.1, a text in YAML 1.2 \
             (write false, or \"no\" for a string)",
        ),
        (
            "a:\n  - b: 0755\n",
            "line 2, column 8: /a/0/b: the plain scalar `0755` is an octal number",
        ),
        ("a: 0755\n", "(write 493, or \"0755\" for a string)"),
        ("a: 1_000\n", "(write 1000, or \"1_000\" for a string)"),
        ("a: 1e3\n", "(write 1000, or \"1e3\" for a string)"),
        ("a: on\n", "(write true, or \"on\" for a string)"),
        ("a: 1:30\n", "base 60 in YAML 1.1, a text in YAML 1.2 (write \"1:30\")"),
        ("a: 2001-01-01\n", "(write \"2001-01-01\")"),
        ("a: 0X1F\n", "the plain scalar `0X1F` is a number to some readers"),
        ("a: 0_17\n", "a number with separators to some readers"),
        ("kind: Secret\ndata:\n  a: no\n", "the plain scalar is a boolean"),
        ("kind: Secret\ndata:\n  a: no\n", "(quote it)"),
        ("a: 1\na: 2\n", "duplicate key"),
        ("{\"a\": 1, \"a\": 2}", "duplicate key"),
        ("a: !!int 1\n", "a tag"),
        ("a: !Ref b\n", "a tag"),
        ("? [a]\n: 1\n", "a list or map as the name"),
        ("y: a\n", "the name `y` is a boolean in YAML 1.1"),
        ("y: a\n", "(write \"true\", or \"y\" if that is meant)"),
        ("1.10: a\n", "not a string (write \"1.1\", or \"1.10\" if that is meant)"),
        ("~: a\n", "a key that is not a string"),
        (
            "a: &x {b: 1}\nc: {b: 2, <<: *x}\n",
            "`<<` merges the key `b`, which is already set above",
        ),
        ("a: &x {b: 1}\nc: {<<: *x, <<: *x}\n", "duplicate key"),
        ("a: &x [1]\n<<: *x\n", "`<<` with what is no map"),
        ("a: [fd00::]\n", "a colon right before a bracket"),
        ("a: 9223372036854775808\n", "beyond 64 bits"),
        ("a: .inf\n", "JSON cannot hold"),
        ("a: [1\n", "not YAML"),
        ("a:\n<<<<<<< HEAD\n  b: 1\n=======\n  b: 2\n>>>>>>> other\n", "a merge conflict is not"),
        ("a: 1\n\tb: 2\n", "not YAML"),
        ("a: \0\n", "NUL"),
        ("a: *b\n", "not YAML"),
    ] {
        let problem = first_problem(text);
        assert!(problem.contains(said), "{text:?} says {problem:?}");
    }
}

#[test]
fn what_every_reader_takes_for_the_same_is_read_strictly_too() {
    for (text, value) in [
        ("a: &x {b: 1, c: 2}\nd: {<<: *x, c: 3}\n", json!({"b": 1, "c": 3})),
        ("d: !!str 12\n", json!("12")),
        ("d: {80: a, true: b}\n", json!({"80": "a", "true": "b"})),
        ("%YAML 1.2\n---\nd: 1.0\n", json!(1)),
    ] {
        let documents = read::parse_strict(text, &Limits::default()).into_result().unwrap();
        assert_eq!(documents[0].value["d"], value, "{text}");
    }
}

#[test]
fn all_problems_of_a_text_come_at_once() {
    let problems = read::parse_strict("a: no\nb: yes\nc: 0755\n", &Limits::default()).problems;
    assert_eq!(problems.len(), 3);
}

#[test]
fn bombs_are_refused_within_their_limits() {
    let mut laughs = String::from("a0: &a0 [lol, lol, lol, lol, lol, lol, lol, lol]\n");
    for level in 1..12 {
        let below = format!("*a{}", level - 1);
        laughs += &format!("a{level}: &a{level} [{}]\n", [below.as_str(); 9].join(", "));
    }
    assert!(first_problem(&laughs).contains("aliases expand beyond"));
    for deep in ["[".repeat(100_000), "- ".repeat(100_000), "{a: ".repeat(100_000)] {
        assert!(read::documents(&deep, &Limits::default()).is_err());
    }
    let small = Limits { max_bytes: 10, ..Limits::default() };
    assert!(read::documents("a: aaaaaaaaaaa\n", &small).is_err());
}

#[test]
fn every_file_of_the_shop_reads_as_another_reader_reads_it() {
    let shop = std::path::Path::new(crate::REPOSITORY).join("fixtures/shop");
    let mut seen = 0;
    for entry in ["shop", "_cluster"].iter().flat_map(|f| std::fs::read_dir(shop.join(f)).unwrap())
    {
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
        let theirs: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
        assert_eq!(values(&text), theirs);
        seen += theirs.len();
    }
    assert!(seen > 30);
}

proptest! {
    #[test]
    fn what_is_emitted_reads_back(value in object()) {
        let text = emit::document(&value);
        prop_assert_eq!(values(&text), std::slice::from_ref(&value), "{}", text);
        let flow = format!("{}\n", emit::flow(&value));
        prop_assert_eq!(values(&flow), std::slice::from_ref(&value), "{}", flow);
        let strict = read::parse_strict(&text, &Limits::default()).into_result().unwrap();
        prop_assert_eq!(&strict[0].value, &value);
    }
}

#[test]
fn json_is_read_as_json() {
    for text in [
        "{\"a\":\"\\ud83d\\ude00\"}".to_owned(),
        "{\n\t\"a\": 1,\n\t\"b\": [\n\t\t1,\n\t\t2\n\t]\n}\n".to_owned(),
        "{\"a\":\"\\/\\b\\f\\n\\r\\t\\u00e9\\\\\"}".to_owned(),
        "[]".to_owned(),
        "{}".to_owned(),
        "{\"a\" : 1 , \"b\" :null}".to_owned(),
        "{\"a\n\":1}".replace('\n', "\\n"),
        "{\"a\":\"x # y: z\",\"b\":-1,\"c\":1.5,\"d\":1.25E+1}".to_owned(),
        "{\"a\":\"\u{85}\u{2028}\u{feff}\"}".to_owned(),
        "{\"a\":{\"b\":{}},\r\n\"c\":[[],[{}]]}\r\n".to_owned(),
    ] {
        let theirs: Value = serde_json::from_str(&text).unwrap();
        let ours = read::documents(&text, &Limits::default());
        match ours {
            Ok(documents) => assert_eq!(documents[0].value, theirs, "{text}"),
            Err(problems) => panic!("{text:?}: {}", problems[0]),
        }
    }
}

#[test]
fn aliases_that_stay_small_are_read_however_many_there_are() {
    let mut text = String::from("a0: &a0 {x: 1}\n");
    for level in 1..2000 {
        text += &format!("a{level}: &a{level} {{x: 1}}\nb{level}: *a{}\n", level - 1);
    }
    assert_eq!(values(&text)[0]["b1999"], json!({"x": 1}));
    let mut chain = String::from("a0: &a0 [x]\n");
    for level in 1..70 {
        chain += &format!("a{level}: &a{level} [*a{}]\n", level - 1);
    }
    assert!(first_problem(&chain).contains("aliases nest deeper than 64 levels"));
}
