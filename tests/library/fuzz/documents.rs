//! Canonical JSON and trust.json.

use countersign_core::document::canonical;
use countersign_core::trust::root::TrustRoot;
use serde_json::Value;

use super::{Target, fuzz};
use crate::support::trust::{root, serialize_root};

const JSON: &[&str] = &[
    "{",
    "}",
    "[",
    "]",
    ",",
    ":",
    "\"",
    "\\",
    "\\u0000",
    "\\ud83d\\ude00",
    "\\udead",
    "null",
    "true",
    "1e400",
    "-0",
    "0.1",
    "1e21",
    "1E-7",
    "9007199254740993",
    "18446744073709551616",
    "\"a\":1,",
    " ",
    "\n",
    "\u{e9}",
    "\u{1f600}",
    "\u{feff}",
    "//",
    "'",
    "NaN",
];

#[test]
fn what_is_read_strictly_is_what_everybody_reads_and_has_one_spelling() {
    fuzz(&canonical_json());
}

pub(crate) fn canonical_json() -> Target {
    let seeds = [
        "{\"a\":[1,2.5,-3e-7,\"x\\n\"],\"b\":{\"c\":null,\"d\":true},\"\u{20ac}\":\"\u{1f600}\"}\n",
        "{\"n\":[0,1e-7,4.35]}\n",
        "[]\n",
    ];
    let seeds = seeds.map(|seed| seed.as_bytes().to_vec()).to_vec();
    Target::new(seeds, JSON, 5_000, |input, _| {
        let Ok(value) = canonical::parse_strict(input) else {
            assert!(canonical::read_value(input).is_err(), "canonical, and not read");
            return false;
        };
        assert_eq!(serde_json::from_slice::<Value>(input).unwrap(), value);
        let Ok(bytes) = canonical::to_bytes(&value) else { return false };
        // A negative zero is written without its sign (RFC 8785, 3.2.2.3).
        let again = canonical::read_value(&bytes).unwrap();
        assert_eq!(canonical::to_bytes(&again).unwrap(), bytes);
        assert_eq!(canonical::read_value(input).is_ok(), input == bytes);
        assert_eq!(canonical::read_jcs(&canonical::to_jcs(&value).unwrap()).unwrap(), again);
        true
    })
}

#[test]
fn a_trust_root_is_what_its_bytes_say_and_keeps_its_digest() {
    fuzz(&trust_root());
}

pub(crate) fn trust_root() -> Target {
    let words: &[&str] = &[
        "{",
        "}",
        "[",
        "]",
        ",",
        "\"alice\"",
        "\"sre\"",
        "\"dba\"",
        "\"prod\"",
        "\"outage\"",
        "\"none\"",
        "\"planner\"",
        "\"machine\": true,",
        "\"owner\": \"bob\",",
        "true",
        "false",
        "0",
        "1",
        "7",
        "24",
        "\"2099-01-01T00:00:00Z\"",
        "\"ssh-ed25519 ",
        "\r\n",
        " ",
        "*",
    ];
    Target::new(vec![serialize_root(&root())], words, 300, |input, _| {
        let Ok(root) = TrustRoot::parse(input) else { return false };
        let said: Value = serde_json::from_slice(input).unwrap();
        let written: Value = serde_json::from_slice(root.to_bytes()).unwrap();
        let sorted = |value: &Value| {
            let mut texts: Vec<char> = value.to_string().chars().collect();
            texts.sort_unstable();
            texts
        };
        // Lists may stand in another order; nothing is added or left out.
        assert_eq!(sorted(&said), sorted(&written));
        let again = TrustRoot::parse(root.to_bytes()).unwrap();
        assert_eq!((again.digest(), again.to_bytes()), (root.digest(), root.to_bytes()));
        true
    })
}
