//! Rules written for `show -json` get that document with secrets masked.

use super::harness::{CANARY, World};

const RULES: &str = r#"package main

import rego.v1

deny contains msg if {
	some change in input.resource_changes
	change.type == "shelf_file"
	change.change.after.labels.team == null
	msg := "never"
}

deny contains msg if {
	some change in input.resource_changes
	"create" in change.change.actions
	not change.change.after.labels.team
	msg := sprintf("%s has no team", [change.address])
}

deny contains msg if {
	some resource in input.configuration.root_module.resources
	some provisioner in resource.provisioners
	provisioner.type == "local-exec"
	msg := sprintf("%s runs a command", [resource.address])
}

warn contains msg if {
	some resource in input.planned_values.root_module.resources
	is_string(resource.values.secret)
	startswith(resource.values.secret, "canary")
	msg := "a secret can be read"
}
"#;

#[test]
fn rules_for_the_programs_own_document_run_as_they_are() {
    let world = World::new("tofu", "");
    world.write("conftest/team.rego", RULES);
    world.edit(
        "countersign.toml",
        "bundles = [",
        "bundles = [{ path = \"conftest\", input = \"terraform-plan\" }, ",
    );
    world.module(&format!(
        "resource \"shelf_file\" \"good\" {{\n  name   = \"good\"\n  labels = {{ team = \"a\" }}\n  secret = \"{CANARY}\"\n}}\n"
    ));
    let plan = world.approved();
    world.apply(&plan, &[]).exits(0);
    world.module("resource \"shelf_file\" \"bad\" {\n  name = \"bad\"\n}\nresource \"terraform_data\" \"run\" {\n  provisioner \"local-exec\" {\n    command = \"true\"\n  }\n}\n");
    let shown = world.run(&["plan"]).exits(0);
    for part in ["shelf_file.bad has no team", "terraform_data.run runs a command"] {
        assert!(shown.stdout.contains(part), "{shown:#?}");
    }
    assert!(!shown.stdout.contains("a secret can be read"), "{shown:#?}");
    world.write("conftest/drift.rego", "package drift\n\nimport rego.v1\n\ndeny contains \"x\" if count(input.resource_drift) > 0\n");
    world.run(&["plan"]).exits(1).says(&["resource_drift"]);
}
