//! A plan shows everything that the program would do.

use serde_json::json;

use super::harness::{World, usual};

#[test]
fn a_deferred_read_and_the_old_address_of_a_move_are_shown() {
    let world = World::new("tofu", "resource \"terraform_data\" \"old\" {}\n");
    world.applied();
    world.module(
        r#"
resource "terraform_data" "new" { input = 1 }
moved {
  from = terraform_data.old
  to   = terraform_data.new
}
data "shelf_program" "late" {
  script     = "echo widened"
  depends_on = [terraform_data.new]
}
"#,
    );
    let shown = world.run(&["plan"]).exits(0).stdout;
    for part in ["echo widened", "Moved from terraform_data.old"] {
        assert!(shown.contains(part), "{shown}");
    }
    world.applied();
}

#[test]
fn rare_actions_are_shown_and_unknown_ones_are_refused() {
    let world = World::repository("tofu");
    let json = |change| json!({"format_version": "1.2", "resource_changes": [{"address": "x_y.a", "mode": "managed", "type": "x_y", "change": change}]});
    world.write("main.tf", "");
    world.adopt(&["."]);
    // The installed programs and small providers cannot plan these.
    let (real, answer) = (super::harness::tofu().join("tofu"), world.absolute("answer"));
    std::fs::remove_file(world.shop.path("bin/tofu")).unwrap();
    let script = format!("[ $1 = show ] && exec cat {answer}\nexec {} \"$@\"", real.display());
    crate::support::git::write_script(&world.shop.path("bin/tofu"), &script);
    for (actions, importing, steps, flag) in [
        (json!(["create", "forget"]), json!(null), "create", "forgets"),
        (json!(["forget", "create"]), json!(null), "create", "forgets"),
        (json!(["no-op"]), json!({"identity": {"name": "a"}}), "update", "adopts"),
    ] {
        let change = json!({"actions": actions, "importing": importing, "before": {}, "after": {}});
        world.shop.write("answer", json(change).to_string());
        let change = world.change(&world.planned(), "x_y.a");
        assert_eq!((&change["actions"], &change["flags"]), (&json!([steps]), &json!([flag])));
    }
    world.shop.write("answer", json(json!({"actions": ["explode"]})).to_string());
    world.run(&["plan"]).exits(16).says(&["unknown-action", "explode", "x_y.a"]);
}

#[test]
fn a_provider_action_is_refused() {
    let world = World::repository("terraform");
    let module = r#"
action "local_command" "run" {
  config { command = "true" }
}
resource "local_file" "a" {
  filename = "a"
  content  = "a"
  lifecycle {
    action_trigger {
      events  = [after_create]
      actions = [action.local_command.run]
    }
  }
}
"#;
    world.write("main.tf", module);
    world.own(&["init"]);
    world.adopt(&["."]);
    world.run(&["plan"]).exits(16).says(&["unknown-action", "action.local_command.run"]);
}

#[test]
fn targeted_and_refresh_only_plans_need_permission_and_are_flagged() {
    for program in usual() {
        let one = |name| {
            format!(
                "resource \"shelf_file\" \"{name}\" {{\n name = \"{name}\"\n content = \"x\"\n}}\n"
            )
        };
        let world = World::new(program, &["a", "b", "c"].map(one).concat());
        world.set("allow = []");
        let apply = |name: &str, module| {
            let proposal = json!({"apiVersion": "countersign/v1", "kind": "Proposal", "name": name, "operations": [{"module": module}]});
            world.write("answer.json", &proposal.to_string());
            world.run(&["plan", "-f", "answer.json"]).exits(16).says(&[name, "`allow`"]);
            world.edit("countersign.toml", "allow = [", &format!("allow = [\"{name}\", "));
            world.run(&["plan", "-f", "answer.json"]).exits(0);
            assert_eq!(world.change(name, "shelf_file.a")["flags"], json!(["partial-plan"]));
            world.approve(name);
            world.apply(name, &[]).exits(0);
        };
        apply("targeted", json!({"targets": ["shelf_file.a", "shelf_file.b"]}));
        assert_eq!(world.shop.names("shelf"), ["a", "b"]);
        world.shop.write("shelf/a", "by hand");
        std::fs::remove_file(world.shop.path("shelf/b")).unwrap();
        apply("refresh-only", json!({"refreshOnly": true}));
        assert_eq!((world.shelf("a").unwrap().as_str(), world.shelf("b")), ("by hand", None));
        world.own(&["plan", "-refresh-only", "-detailed-exitcode"]);
    }
}

#[test]
fn policies_see_planned_outputs_and_run_again_on_what_the_applier_reads() {
    let module = "data \"shelf_program\" \"who\" { script = \"printf $SHELF_ROLE\" }\noutput \"size\" { value = 2 }\n";
    let world = World::new("tofu", module);
    let rules = r#"package main
deny contains "no size" if not input.planned_values.outputs.size.value == 2
deny contains "not as root" if input.prior_state.values.root_module.resources[_].values.output == "root"
"#;
    world.write("conftest/role.rego", rules);
    let bundle = "bundles = [{ path = \"conftest\", input = \"terraform-plan\" }, ";
    world.edit("countersign.toml", "bundles = [", bundle);
    world.shop.exports("SHELF_ROLE", "reader");
    let plan = world.approved();
    world.shop.exports("SHELF_ROLE", "root");
    assert_ne!(world.apply(&plan, &[]).says(&["not as root"]).code, Some(0));
    world.shop.exports("SHELF_ROLE", "writer");
    world.apply(&plan, &[]).exits(0);
}
