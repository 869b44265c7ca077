//! Imported names mean the same wherever they are used, and whatever was evaluated before.

use super::verdict_of;

/// The text beyond ASCII moves the byte offsets of what follows it.
const LIBRARY: &str = r#"package lib

import data.limits
import input.effect as plan

kinds := {"Déploiement"}

exceeds(n) if n > limits.most

changes_something(_) if count(plan.changes) > 0

shadows(limits) if limits.most == 7

replaced(_) := most if {
	most := limits.most with limits.most as 9
}
"#;

#[test]
fn a_function_sees_its_imports_after_its_package_was_read() {
    let rules = r#"package main

import data.lib

deny contains "data" if { count(lib.kinds) > 0; lib.exceeds(2) }

deny contains "input" if { count(lib.kinds) > 0; lib.changes_something(0) }

deny contains "local" if { count(lib.kinds) > 0; lib.shadows({"most": 7}) }

deny contains "with" if { count(lib.kinds) > 0; lib.replaced(0) == 9 }

deny contains "never" if { count(lib.kinds) > 0; lib.exceeds(1) }
"#;
    let data = r#"{"limits": {"most": 1}}"#;
    let files = [("lib.rego", LIBRARY), ("main.rego", rules), ("data.json", data)];
    let verdict = verdict_of(&files).unwrap();
    let denied: Vec<&str> = verdict.deny.iter().map(|finding| finding.message.as_str()).collect();
    assert_eq!(denied, ["data", "input", "local", "with"]);
}
