//! Reads what is emitted with PyYAML.

use std::process::Command;

use countersign_manifest::emit;
use proptest::prelude::*;
use serde_json::Value;

use super::any_value::object;

/// YAML 1.1 as PyYAML reads it, in one process for many values.
#[test]
fn what_is_emitted_reads_the_same_under_yaml_1_1() {
    let python = crate::support::trust::python();
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let values: Vec<Value> = (0..300)
        .map(|_| proptest::strategy::ValueTree::current(&object().new_tree(&mut runner).unwrap()))
        .collect();
    let texts: Vec<String> = values.iter().map(emit::document).collect();
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("texts.json"), serde_json::to_vec(&texts).unwrap()).unwrap();
    let script = "import json,sys,yaml\nprint(json.dumps([yaml.safe_load(t) for t in json.load(open(sys.argv[1]))]))";
    let output = Command::new(python)
        .arg("-c")
        .arg(script)
        .arg(folder.path().join("texts.json"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let theirs: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    for ((value, text), theirs) in values.iter().zip(&texts).zip(&theirs) {
        assert_eq!(value, theirs, "{text}");
    }
}
