//! The worker where the kernel refuses to limit memory, as that of macOS does.

use countersign_gate::policy::evaluate::{PolicyError, WorkerLimits, evaluate_bytes};
use countersign_policy::verdict::Verdict;

use super::harness::{limits, load, program, small_plan};
use crate::support::programs::installed;

fn evaluate(rules: &str) -> Result<Verdict, PolicyError> {
    let folder = tempfile::tempdir().unwrap();
    let wrapper = folder.path().join("worker");
    let python = installed("venv/bin").join("python");
    let filter = format!("{}/tests/library/policy/refuse_memory_limits.py", crate::REPOSITORY);
    let script = format!("#!/bin/sh\nexec {python:?} {filter:?} {:?} \"$@\"\n", program());
    std::fs::write(&wrapper, script).unwrap();
    crate::support::git::make_executable(&wrapper);
    let bundle = load(&[("m.rego", rules)]).unwrap();
    let limits = WorkerLimits { memory_bytes: 256 << 20, wall_seconds: 60, ..limits() };
    evaluate_bytes(&wrapper, &bundle, small_plan().to_string().as_bytes(), limits)
}

#[test]
fn there_is_a_verdict() {
    let verdict = evaluate("package main\ndeny contains \"no\" if true\n").unwrap();
    assert!(verdict.deny.iter().any(|finding| finding.message == "no"), "{verdict:?}");
}

#[test]
fn excessive_memory_use_still_ends_the_worker() {
    // 1.6 GB, which the machine survives if nothing stops it.
    let rules = "package main
s0 := concat(\"\", [\"0123456789abcdef\" | some _ in numbers.range(1, 100000)])
s1 := concat(\"\", [s0 | some _ in numbers.range(1, 1000)])
deny contains \"x\" if count(s1) > 5
";
    let error = evaluate(rules).unwrap_err();
    assert!(matches!(error, PolicyError::Signal { .. }), "{error:?}");
    assert!(error.to_string().contains("more than 268435456 bytes of memory"), "{error}");
}
