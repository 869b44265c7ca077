//! What a sandbox gets of the cloud logins in a home folder. No provider runs, so nothing is sent.

use countersign_core::document::ids::Digest;
use serde_json::{Value, json};

use super::harness::World;

const MODULE: &str = "resource \"terraform_data\" \"web\" {\n  input = \"small\"\n}\n";
const AWS_CONFIG: &str = "[profile shop]\nregion = eu-west-1\ncredential_process = cat HOME/keys.json\n\
    [profile admin]\nregion = us-east-1\n";
const GOOGLE: &str = ".config/gcloud/application_default_credentials.json";
/// The files of the home folder.
const FILES: [(&str, &str); 7] = [
    (".aws/credentials", "[admin]\naws_access_key_id = admin\naws_secret_access_key = of-admin\n"),
    (".aws/sso/cache/token.json", "{}"),
    (GOOGLE, r#"{"refresh_token": "canary-of-google"}"#),
    (".config/gcloud/credentials.db", ""),
    (".azure/azureProfile.json", "{}"),
    (".azure/commands/last.log", ""),
    ("keys.json", r#"{"Version": 1, "AccessKeyId": "shop", "SecretAccessKey": "canary-of-aws"}"#),
];

/// A module whose target passes these variables besides `HOME`.
fn world(variables: &str) -> World {
    let world = World::repository("tofu");
    world.write("main.tf", MODULE);
    world.own(&["apply", "-auto-approve"]);
    world.adopt(&["."]);
    world.edit("countersign.toml", "\"HOME\"", &format!("\"HOME\", {variables}"));
    world.edit(
        "countersign.toml",
        "kind = \"opentofu\"",
        "kind = \"opentofu\"\nsandbox-logins = true",
    );
    world.commit();
    for (path, text) in FILES {
        world.shop.write(&format!("alice/{path}"), text);
    }
    world.shop.write("alice/.aws/config", AWS_CONFIG.replace("HOME", &world.absolute("alice")));
    world.shop.exports("AWS_PROFILE", "shop");
    world.shop.exports("AWS_EC2_METADATA_DISABLED", "true");
    world
}

fn answer(expression: &str) -> String {
    format!("In `main.tf`:\n\n```diff\n-  input = \"small\"\n+  input = {expression}\n```\n")
}

/// The value of an expression in a model's edit.
fn evaluate(world: &World, expression: &str) -> Value {
    world.shop.fed(&["plan", "-f", "-", "--name", "probe"], answer(expression).as_bytes()).exits(0);
    world.change("probe", "terraform_data.web")["after"]["input"].clone()
}

/// An expression for the files that exist in the sandbox's home folder or in the user's.
fn visible_files(world: &World) -> String {
    let homes = ["~".to_owned(), world.absolute("alice")];
    let paths: Vec<_> =
        homes.iter().flat_map(|home| FILES.map(|(path, _)| format!("{home}/{path}"))).collect();
    format!("[for path in {} : path if fileexists(path)]", json!(paths))
}

#[test]
fn a_sandbox_gets_the_logins_that_its_target_names() {
    let world = world("\"AWS_*\", \"GOOGLE_*\", \"ARM_*\"");
    let read = ["~/.aws/config", "~/.aws/credentials", &format!("~/{GOOGLE}")]
        .map(|path| format!("file(\"{path}\")"));
    let seen = evaluate(&world, &format!("[{}, {}]", visible_files(&world), read.join(", ")));
    assert_eq!(
        seen[0],
        json!(["~/.aws/credentials", format!("~/{GOOGLE}"), "~/.azure/azureProfile.json"])
    );
    assert_eq!(seen[1], "[profile shop]\nregion = eu-west-1\n");
    let keys = "[shop]\naws_access_key_id = shop\naws_secret_access_key = canary-of-aws\n";
    assert!(!world.shop.text("shop/plans/probe/plan.json").contains("canary-of"));
    // An answer that spelled the key would be refused.
    let digest = evaluate(&world, "substr(filesha256(\"~/.aws/credentials\"), 0, 12)");
    assert_eq!(digest, Digest::of(keys.as_bytes()).to_string()[..12]);
}

#[test]
fn a_sandbox_gets_no_other_login() {
    let world = world("\"AWS_REGION\"");
    assert_eq!(evaluate(&world, &visible_files(&world)), json!([]));
}

#[test]
fn a_sandbox_gets_no_login_unless_its_target_allows_that() {
    let world = world("\"AWS_*\", \"GOOGLE_*\", \"ARM_*\"");
    world.edit("countersign.toml", "\nsandbox-logins = true", "");
    world.commit();
    assert_eq!(evaluate(&world, &visible_files(&world)), json!([]));
}

#[test]
fn an_edit_reaches_the_work_tree_without_credentials() {
    let world = world("\"AWS_*\"");
    std::fs::remove_file(world.shop.path("alice/keys.json")).unwrap();
    let large = answer("\"large\"");
    let refused = world.shop.fed(&["plan", "-f", "-"], large.as_bytes());
    refused.exits(16).says(&["profile \"shop\"", "aws sso login", "--edit"]);
    assert_eq!(world.shop.text("shop/main.tf"), MODULE);
    let written = world.shop.fed(&["plan", "-f", "-", "--edit"], large.as_bytes());
    written.says(&["the edits are in the work tree"]);
    assert_eq!(world.change(&world.planned(), "terraform_data.web")["after"]["input"], "large");
}
