//! Module options that a Proposal can set.

use serde_json::{Value, json};

use super::harness::{World, programs};
use crate::agents::ask::configure;
use crate::agents::ask::server::Server;

const MODULE: &str = r#"
variable "text" {
  default = "first"
}
resource "shelf_file" "one" {
  name    = "one"
  content = var.text
}
"#;

/// Plans a Proposal with this operation, and approves it.
fn asked(world: &World, name: &str, module: &Value) {
    let proposal = json!({
        "apiVersion": "countersign/v1", "kind": "Proposal", "name": name,
        "operations": [{"module": module}],
    });
    world.write("answer.json", &proposal.to_string());
    world.run(&["plan", "-f", "answer.json"]).exits(0);
    world.approve(name);
}

#[test]
fn variables_replacements_imports_and_destruction_can_be_asked_for() {
    for program in programs() {
        let world = World::new(program, MODULE);
        world.shop.write("shelf/one", "there");
        // The proposals override a file that the program reads by itself.
        world.write("terraform.tfvars", "text = \"from the file\"\n");
        asked(
            &world,
            "import",
            &json!({"import": {"shelf_file.one": "one"}, "variables": {"text": "there"}}),
        );
        assert_eq!(world.change("import", "shelf_file.one")["flags"], json!(["adopts"]));
        world.apply("import", &[]).exits(0);
        asked(&world, "text", &json!({"variables": {"text": "second"}}));
        world.apply("text", &[]).exits(0);
        assert_eq!(world.shelf("one").as_deref(), Some("second"));
        let again = json!({"variables": {"text": "second"}, "replace": ["shelf_file.one"]});
        asked(&world, "again", &again);
        assert_eq!(world.change("again", "shelf_file.one")["actions"], json!(["delete", "create"]));
        world.apply("again", &[]).exits(0);
        asked(&world, "away", &json!({"destroy": true}));
        world.apply("away", &[]).exits(0);
        assert_eq!(world.shelf("one"), None);
    }
}

#[test]
fn what_a_proposal_may_not_say_is_refused() {
    let world = World::new("tofu", MODULE);
    world.edit(
        "countersign.toml",
        "kind = \"opentofu\"\n",
        "kind = \"opentofu\"\nvariables = { text = \"fixed\" }\n",
    );
    for (module, says) in [
        (json!({"variables": {"text": "other"}}), "countersign.toml sets variable text"),
        (json!({"variables": {"size": 1}}), "no variable size"),
        (json!({"variables": {"db_password": "hunter2-hunter2"}}), "a literal secret value"),
        (json!({"import": {"shelf_file.one }\nresource": "x"}}), "not a resource address"),
        (
            json!({"replace": ["shelf_file.one[\"${file(\"/etc/passwd\")}\"]"]}),
            "not a resource address",
        ),
        (json!({"target": ["shelf_file.one"]}), "unknown member"),
    ] {
        let proposal = json!({
            "apiVersion": "countersign/v1", "kind": "Proposal", "name": "bad",
            "operations": [{"module": module}],
        });
        world.write("answer.json", &proposal.to_string());
        world.run(&["plan", "-f", "answer.json"]).exits(1).says(&[says]);
    }
}

#[test]
fn a_mistyped_replacement_is_not_said_to_be_done() {
    let world = World::new("tofu", MODULE);
    world.applied();
    for addresses in [json!(["shelf_file.noe"]), json!(["shelf_file.one", "shelf_file.noe"])] {
        let proposal = json!({
            "apiVersion": "countersign/v1", "kind": "Proposal", "name": "typo",
            "operations": [{"module": {"replace": addresses}}],
        });
        world.write("answer.json", &proposal.to_string());
        world
            .run(&["plan", "-f", "answer.json"])
            .exits(1)
            .says(&["shelf_file.noe", "no such instance"]);
    }
}

#[test]
fn a_model_sees_variables_and_resources_and_can_set_a_variable() {
    for program in programs() {
        let world = World::new(program, &MODULE.replace("first", "private-value"));
        world.applied();
        let proposal = json!({
            "apiVersion": "countersign/v1", "kind": "Proposal", "name": "text",
            "operations": [{"module": {"variables": {"text": "second"}}}],
        });
        let server = Server::answering([proposal.to_string().as_str()]);
        configure(&world.shop, &server.url(), "chat", r#"send = ["objects", "changes"]"#);
        world.run(&["ask", "--plan", "change the text", "--trusted", "."]).exits(0);
        let request = server.requests()[0].to_string();
        for part in ["OpenTofu or Terraform module", "variable text", "resource/shelf_file.one"] {
            assert!(request.contains(part), "{part:?} is not in {request}");
        }
        assert!(!request.contains("private-value"), "{request}");
        assert_eq!(world.change("text", "shelf_file.one")["after"]["content"], "second");
    }
}
