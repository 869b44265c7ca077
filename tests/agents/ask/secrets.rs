//! Plants secrets everywhere and checks that none reaches the model, a file or a page.

use super::server::Server;
use super::{configure, shop};
use crate::cli::shop::Shop;
use crate::support::canary::Canary;
use crate::support::git::git;

const SECRETS: [&str; 9] = [
    "canary-of-the-model-key",
    "canary-in-the-environment",
    "canary-in-a-variable-of-a-pod",
    "canary-in-a-secret",
    "canary-in-kubectls-note",
    "canary-among-arguments",
    "canary-in-a-config-map",
    "canary-in-a-commit",
    "canary-in-the-question",
];

fn manifest() -> String {
    let [_, _, variable, secret, note, argument, map, ..] = SECRETS;
    format!(
        r#"apiVersion: apps/v1
kind: Deployment
metadata:
  name: leaky
  namespace: shop
  annotations:
    kubectl.kubernetes.io/last-applied-configuration: '{{"env": "{note}"}}'
spec:
  selector: {{matchLabels: {{app: leaky}}}}
  template:
    metadata: {{labels: {{app: leaky}}}}
    spec:
      containers:
      - name: leaky
        image: registry.example/leaky:1
        args: ["--db-password", "{argument}"]
        env: [{{name: DB_PASSWORD, value: {variable}}}]
---
apiVersion: v1
kind: Secret
metadata: {{name: leaky, namespace: shop}}
stringData: {{password: {secret}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {{name: leaky, namespace: shop}}
data: {{url: "{map}"}}
"#
    )
}

#[test]
fn no_secret_leaves_in_a_request_a_log_or_a_file() {
    let [key, environment, .., commit, question] = SECRETS;
    let canary = Canary::new(&SECRETS);
    let server = Server::answering([
        "```yaml\nkind: Wanted\nids: [deployment/shop/leaky, configmap/shop/leaky]\n```",
        "Fine.",
    ]);
    let shop = Shop::new();
    configure(&shop, &server.url(), "chat", r#"send = ["objects", "changes"]"#);
    shop.exports("MODEL_KEY", key);
    shop.exports("SHOP_API_TOKEN", environment);
    shop.write("shop/manifests/shop/leaky.yaml", manifest());
    let folder = shop.path("shop");
    for line in [
        &["init", "-q"][..],
        &["config", "user.name", "a"],
        &["config", "user.email", "a@b"],
        &["add", "-A"],
        &["commit", "-q", "-m", &format!("Set password={commit}")],
    ] {
        git(&folder, line);
    }
    let asked = format!("why does login with password={question} and {environment} fail?");
    let about = ["--about", "Deployment/shop/leaky", "--trusted", "."];
    let mut shown = String::new();
    for line in [
        &["ask", &asked, "--save", "asked", "--log", "ask.log"][..],
        &["evidence", &asked, "--save", "evidence.txt"],
        &["evidence", &asked, "-o", "json"],
    ] {
        let run = shop.run(&[line, &about].concat()).exits(0);
        shown.push_str(&run.stdout);
        shown.push_str(&run.stderr);
    }
    let run = shop
        .run(&["debug-bundle", "report.txt", "--yes", "--include", "ask.log", "--trusted", "."])
        .exits(0);
    shown.push_str(&run.stdout);
    assert_eq!(canary.find_in(shown.as_bytes()), None, "{shown}");
    let heard = server.heard();
    assert_eq!(heard.len(), 2);
    for one in heard {
        assert_eq!(one.keys, [format!("Bearer {key}")], "the key goes into its own header alone");
        assert_eq!(canary.find_in(one.body.to_string().as_bytes()), None, "{}", one.body);
        assert!(one.bytes.len() > 1_000);
    }
    for file in [
        "asked/request-1.json",
        "asked/request-2.json",
        "asked/evidence-2.txt",
        "ask.log",
        "evidence.txt",
        "report.txt",
    ] {
        let text = shop.text(&format!("shop/{file}"));
        assert_eq!(canary.find_in(text.as_bytes()), None, "{file}: {text}");
        assert!(!text.is_empty());
    }
    assert!(shown.contains("variables DB_PASSWORD") && shown.contains("<hidden 1>"), "{shown}");
}

#[test]
fn a_log_has_a_json_document_in_each_line() {
    let server = Server::answering(["Fine."]);
    let shop = shop(&server);
    shop.run(&["ask", "is web fine?", "--log", "ask.log"]).exits(0);
    let log = shop.text("shop/ask.log");
    let lines: Vec<serde_json::Value> = log
        .lines()
        .map(|line| serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}")))
        .collect();
    let said = |text: &str| {
        lines.iter().any(|line| line["message"].as_str().is_some_and(|one| one.contains(text)))
    };
    assert!(said("asked a model") && said("ended") && said("asking test-1"), "{log}");
}

#[test]
fn the_debug_bundle_is_shown_and_needs_confirmation() {
    let shop = Shop::planned();
    shop.run(&["debug-bundle"]).exits(1).says(&["prompting is not possible", "--yes"]);
    assert!(!shop.path("shop/countersign-debug.txt").exists());
    let run = shop.run(&["debug-bundle", "--yes"]).exits(0);
    let text = shop.text("shop/countersign-debug.txt");
    for part in ["## Program", "git: git version", "## countersign.toml", "plans/scale-web: "] {
        assert!(text.contains(part) && run.stdout.contains(part), "{part}: {text}");
    }
    shop.run(&["debug-bundle", "--yes"]).exits(1).says(&["does not exist yet"]);
}
