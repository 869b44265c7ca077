//! Input that a plan has as it is.

use serde_json::json;

use super::tables::MARK;
use super::{apply, approve, commit};
use crate::agents::mcp::Client;
use crate::cli::shop::Shop;

pub(super) const CIPHERTEXT: &str = "ENC[AES256_GCM,data:QmFzZQ==,iv:aXY=,tag:dGFn,type:str]";

fn map(password: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: db, namespace: shop}}\ndata:\n  password: {password}\n"
    )
}

#[test]
fn sops_ciphertext_is_ordinary_text() {
    let shop = Shop::new();
    let secret = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: login, namespace: shop}}\ndata:\n  a: {CIPHERTEXT}\nsops:\n  mac: {CIPHERTEXT}\n"
    );
    let line = ["plan", "-f", "-", "--name", "login"];
    let imitation = secret.replace(CIPHERTEXT, "ENC[hunter2]");
    shop.fed(&line, imitation.as_bytes()).exits(1).says(&["a literal secret value"]);
    shop.fed(&line, secret.as_bytes()).exits(0);
    assert!(shop.run(&["review", "plans/login"]).exits(0).stdout.contains(CIPHERTEXT));
    approve(&shop, "login");
    apply(&shop, "login").exits(0);
}

#[test]
fn a_secret_from_outside_git_is_refused() {
    let shop = Shop::new();
    shop.write("shop/.gitignore", "*.local.yaml\n");
    commit(&shop);
    let piped = ["plan", "-f", "-", "--name", "db"];
    shop.write("shop/db.local.yaml", map("canary-one"));
    shop.run(&["plan", "-f", "db.local.yaml", "--name", "db"])
        .exits(1)
        .says(&["Git ignores db.local.yaml"]);
    shop.exports("DB_PASSWORD", "canary-two");
    shop.fed(&piped, map("canary-two").as_bytes()).exits(1).says(&["of this environment"]);
    shop.write("shop/manifests/db.local.yaml", map("canary-one"));
    shop.fed(&piped, map("none").as_bytes()).exits(1).says(&["Git ignores it"]);
    assert!(!shop.told().contains(MARK) && shop.names("shop/plans").is_empty());
}

#[test]
fn a_directory_can_list_a_name_that_only_looks_like_a_secret() {
    let shop = Shop::new();
    let config = shop.text("shop/countersign.toml");
    let listed = "kind = \"directory\"\nnot-secret = [\"password\"]";
    shop.write("shop/countersign.toml", config.replace("kind = \"directory\"", listed));
    commit(&shop);
    let mut agent = Client::start(shop.command(&["mcp"]));
    agent.data("plan_propose", &json!({"content": map("canary-two"), "name": "db"}));
    assert!(shop.text("shop/plans/db/plan.json").contains("canary-two"));
    agent.leaves();
}

#[test]
fn an_agent_writes_neither_a_new_secret_nor_its_placeholder() {
    let shop = Shop::new();
    shop.write("shop/manifests/db.yaml", map("canary-one"));
    commit(&shop);
    let diff =
        "--- a/manifests/db.yaml\n+++ b/manifests/db.yaml\n@@\n data:\n+  token: canary-two\n";
    let command = "kubectl -n shop patch cm db -p '{\"data\": {\"password\": \"canary-two\"}}'";
    let mut agent = Client::start(shop.command(&["mcp"]));
    for content in [&map("canary-two"), diff, command] {
        agent.refuses("plan_propose", &json!({"content": content}), "bring a secret into Git");
    }
    agent.refuses("plan_propose", &json!({"content": map("<hidden 1>")}), "placeholder");
    assert!(shop.names("shop/plans").is_empty());
    // What Git has already is no news.
    agent.data("plan_propose", &json!({"content": map("canary-one") + "  user: app\n"}));
    agent.leaves();
}

#[test]
fn a_part_of_a_tracked_line_is_refused_like_any_new_secret() {
    let shop = Shop::new();
    shop.write("shop/manifests/db.yaml", map("canary-one-two"));
    shop.write("shop/settings.env", "DB_PASSWORD=k7Rw1pXq\nHOST=canary-host\n");
    commit(&shop);
    let mut agent = Client::start(shop.command(&["mcp"]));
    for part in ["canary-one", "k7Rw1p", "DB_PASSWORD=k7R", "canary-host"] {
        agent.refuses("plan_propose", &json!({"content": map(part)}), "bring a secret into Git");
    }
    agent.data("plan_propose", &json!({"content": map("k7Rw1pXq")}));
    agent.leaves();
}

#[test]
fn without_signed_sources_an_agent_sees_that_a_value_changes() {
    let shop = Shop::new();
    let config = shop.text("shop/countersign.toml");
    shop.write("shop/countersign.toml", format!("sign-sources = false\n{config}"));
    shop.write("shop/manifests/db.yaml", map("canary-one"));
    let mut agent = Client::start(shop.command(&["mcp"]));
    let mut propose =
        |content| agent.call("plan_propose", &json!({"content": content, "name": "db"}));
    let (text, _) = propose(map("canary-two"));
    assert!(text.contains(r#""<hidden 1>" -> "<hidden 2>""#) && !text.contains(MARK), "{text}");
    let (text, is_error) = propose(map("<hidden 1>"));
    assert!(is_error && text.contains("placeholder"), "{text}");
    agent.leaves();
}

#[test]
fn a_stale_plan_quotes_no_secret() {
    let shop = Shop::new();
    shop.write("shop/manifests/db.yaml", map("canary-one"));
    shop.fed(&["plan", "-f", "-", "--name", "db"], map("none").as_bytes()).exits(0);
    approve(&shop, "db");
    shop.write("shop/manifests/db.yaml", map("canary-two"));
    let refused = apply(&shop, "db").exits(13).says(&["/data/password"]);
    assert!(!refused.stderr.contains(MARK), "{refused:#?}");
}
