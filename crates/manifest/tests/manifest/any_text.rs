//! Parsing any text terminates with documents or errors, and every position is within the text.

use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::span::{Node, NodeKind};
use countersign_manifest::{Limits, read, text};
use proptest::prelude::*;

const PIECES: [&str; 64] = [
    "a",
    "b: ",
    "c:",
    "- ",
    "-",
    "? ",
    ": ",
    ", ",
    "[",
    "]",
    "{",
    "}",
    "\n",
    "\n",
    "\n",
    "\n  ",
    "\n    ",
    "\r\n",
    " ",
    "\t",
    "#",
    " # x",
    "&a ",
    "*a",
    "<<: ",
    "<<: *a",
    "!!str ",
    "!!int ",
    "!!binary ",
    "!x ",
    "!",
    "|",
    "|-\n",
    "|+2\n",
    ">",
    ">-\n",
    "'",
    "''",
    "\"",
    "\\",
    "\\n",
    "\\x4",
    "\"\\u00e9\"",
    "---\n",
    "--- ",
    "...\n",
    "%YAML 1.1\n",
    "%",
    "@",
    "`",
    "~",
    "0644",
    "1_0",
    "yes",
    "1.0",
    "9223372036854775808",
    ".inf",
    "\u{feff}",
    "\u{85}",
    "\u{2028}",
    "é",
    "\u{1f602}",
    "a: &a {b: 1}\n",
    "kind: Secret\n",
];

fn texts() -> impl Strategy<Value = String> {
    let piece = prop::sample::select(PIECES.to_vec());
    prop::collection::vec(piece, 0..24).prop_map(|pieces| pieces.concat())
}

fn check(text: &str, node: &Node) {
    assert!(text.get(node.span.clone()).is_some(), "{:?} in {text:?}", node.span);
    match &node.kind {
        NodeKind::Scalar(_) | NodeKind::Alias(_) => {}
        NodeKind::List { items, .. } => items.iter().for_each(|item| check(text, item)),
        NodeKind::Map { members, merges, .. } => {
            let members = members.iter().map(|(_, name, value)| (name, value));
            for (name, value) in members.chain(merges.iter().map(|(name, value)| (name, value))) {
                assert!(text.get(name.clone()).is_some(), "{name:?} in {text:?}");
                check(text, value);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3000))]

    #[test]
    fn every_place_lies_within_the_text(text in texts()) {
        let dialects = [
            Dialect::Kubernetes, Dialect::Strict, Dialect::Proposal, Dialect::Template, Dialect::Deployed,
        ];
        for dialect in dialects {
            let reading = read::parse_as(&text, &Limits::default(), dialect);
            let mut end = 0;
            for document in &reading.documents {
                prop_assert_eq!(document.span.start, end);
                end = document.span.end;
                check(&text, &document.node);
                for dead in &document.overridden {
                    prop_assert!(text.get(dead.clone()).is_some());
                }
            }
            prop_assert!(end <= text.len());
        }
    }

    #[test]
    fn what_is_read_strictly_means_the_same_to_kubernetes(text in texts()) {
        let strict = read::parse_strict(&text, &Limits::default());
        if strict.problems.is_empty() {
            let values = |documents: Vec<read::Document>| -> Vec<_> {
                documents.into_iter().map(|document| document.value).collect()
            };
            let same = read::documents(&text, &Limits::default());
            prop_assert_eq!(same.map(values), Ok(values(strict.documents)));
        }
    }

    #[test]
    fn any_bytes_are_a_text_or_a_problem(bytes in prop::collection::vec(any::<u8>(), 0..64)) {
        if let Ok(text) = text::decode(&bytes) {
            prop_assert_eq!(text.encoding.encode(&text.whole), bytes);
        }
    }
}
