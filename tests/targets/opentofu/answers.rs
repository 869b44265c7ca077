//! A model's edits of a root module, which run only in the sandbox.

use serde_json::json;

use super::harness::World;
use crate::agents::answers::run_confirming;
use crate::agents::mcp::Client;

const MODULE: &str = "resource \"terraform_data\" \"web\" {\n  input = \"small\"\n}\n\nresource \"terraform_data\" \"db\" {\n  input = \"kept\"\n}\n";
const ANSWER: &str = "In `main.tf`, change the resource:\n\n```hcl\nresource \"terraform_data\" \"web\" {\n  input = \"large\" # was small\n}\n```\n";

fn world() -> World {
    let world = World::repository("tofu");
    world.write("main.tf", MODULE);
    world.own(&["apply", "-auto-approve"]);
    world.adopt(&["."]);
    world
}

#[test]
fn an_edit_is_planned_on_a_copy_and_approved_once_it_is_in_the_work_tree() {
    let world = world();
    run_confirming(&world.shop, &["plan", "-f", "-", "--name", "large"], ANSWER).exits(0);
    assert_eq!(world.shop.text("shop/main.tf"), MODULE);
    assert_eq!(world.change("large", "terraform_data.web")["after"]["input"], "large");
    assert!(!world.effect("large")["changes"].to_string().contains("delete"));
    let approve = ["approve", "plans/large", "--digest", &world.shop.digest("large")];
    world.shop.run(&approve).exits(13).says(&["main.tf"]);
    crate::support::git::git(&world.shop.path("shop"), &["apply", "plans/large/edits.patch"]);
    world.approve("large");
    world.apply("large", &[]).exits(0);
    assert!(world.own(&["show"]).contains("large"));
}

#[test]
fn an_agents_code_needs_consent_and_sees_only_the_sandbox() {
    let world = world();
    world.shop.write("private", "text");
    let probe =
        format!("fileexists(\"{}\") ? \"seen\" : \"unseen\"", world.shop.path("private").display());
    let arguments =
        json!({"edits": [{"path": "main.tf", "old": "\"small\"", "new": probe}], "name": "probe"});
    let mut client = Client::start(world.shop.command(&["mcp"]));
    client.refuses("plan_propose", &arguments, "--sandbox");
    client.leaves();
    let mut client = Client::start(world.shop.command(&["mcp", "--sandbox"]));
    client.data("plan_propose", &arguments);
    client.leaves();
    assert_eq!(world.change("probe", "terraform_data.web")["after"]["input"], "unseen");
}

#[test]
fn an_agents_edit_of_the_work_tree_needs_consent_and_sees_only_the_sandbox() {
    let world = world();
    let proposal = json!({
        "apiVersion": "countersign/v1", "kind": "Proposal", "name": "own",
        "operations": [{"module": {"replace": ["terraform_data.web"]}}],
    });
    let proposal = json!({"content": proposal.to_string()});
    let mut client = Client::start(world.shop.command(&["mcp"]));
    client.data("plan_propose", &proposal);
    world.write("override.tf", "# Git ignores this file.\n");
    client.refuses("plan_propose", &proposal, "override.tf is not as it was committed");
    std::fs::remove_file(world.shop.path("shop/override.tf")).unwrap();

    world.shop.write("private", "text");
    let probe =
        format!("fileexists(\"{}\") ? \"seen\" : \"unseen\"", world.shop.path("private").display());
    world.edit("main.tf", "\"small\"", &probe);
    for arguments in [json!({}), json!({"again": "own"}), proposal] {
        client.refuses("plan_propose", &arguments, "--sandbox");
    }
    client.refuses("evidence_collect", &json!({}), "--sandbox");
    client.leaves();
    let mut client = Client::start(world.shop.command(&["mcp", "--sandbox"]));
    client.data("plan_propose", &json!({"name": "probe"}));
    assert!(client.data("object_list", &json!({})).to_string().contains("terraform_data.web"));
    client.leaves();
    assert_eq!(world.change("probe", "terraform_data.web")["after"]["input"], "unseen");
}

#[test]
fn an_answer_edits_no_file_that_the_module_does_not_read() {
    let world = world();
    world.write("Makefile", "all:\n");
    world.commit();
    let answer =
        format!("{ANSWER}\n```diff\n--- a/Makefile\n+++ b/Makefile\n-all:\n+other:\n```\n");
    let run = run_confirming(&world.shop, &["plan", "-f", "-"], &answer);
    run.exits(1).says(&["no target is made from Makefile"]);
}

#[test]
fn the_hook_plans_an_apply_instead() {
    let world = world();
    world.edit("main.tf", "small", "large");
    let event = json!({"tool_input": {"command": "tofu init && tofu apply -auto-approve"}});
    let answer = world
        .shop
        .fed(&["hook", "gemini-cli", "--deadline", "500"], event.to_string().as_bytes())
        .exits(0)
        .json();
    assert_eq!(answer["decision"], "deny");
    let [name] = world.shop.names("shop/plans").try_into().unwrap_or_else(|_| panic!("{answer}"));
    assert_eq!(world.change(&name, "terraform_data.web")["after"]["input"], "large");
}

#[test]
fn a_sandbox_gets_a_local_state_only_from_the_project_and_only_that_of_its_target() {
    let world = world();
    let state = world.shop.text("shop/terraform.tfstate");
    let plan_with = |path: &str| {
        let backend = format!("terraform {{\n  backend \"local\" {{ path = \"{path}\" }}\n}}\n");
        world.write("main.tf", &(backend + &MODULE.replace("small", "large")));
        world.run(&["plan", "--sandbox"])
    };
    world.shop.write("far.tfstate", &state);
    let far = world.shop.path("far.tfstate").display().to_string();
    plan_with(&far).exits(16).says(&["does not lie in the project", "move it there"]);
    world.write("other.tfstate", &state.replace("lineage\":\"", "lineage\":\"0"));
    plan_with("other.tfstate").exits(16).says(&["not known to be the state", "`lineage`"]);
}
