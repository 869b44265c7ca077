//! Runs both tables through every source and every output.

use serde_json::{Map, Value, json};

use super::tables::{MARK, ORDINARY, canaries};
use super::{apply, approve, commit, module, shop_with};
use crate::agents::ask::server::Server;
use crate::agents::mcp::Client;
use crate::cli::kube_project::{KubeProject, proposal};
use crate::cli::shop::Shop;
use crate::support::canary::Canary;
use crate::support::localstack;
use crate::support::stacks::{Account, REGION};
use crate::team::requests::{self, pipeline};

const PLAN: &str = "plans/change";

/// Both tables as one map.
fn settings(version: &str) -> Map<String, Value> {
    let ordinary = ORDINARY.iter().map(|(name, value)| ((*name).to_owned(), json!(value)));
    canaries(version)
        .into_iter()
        .map(|(name, value)| (name, json!(value)))
        .chain(ordinary)
        .collect()
}

fn variables(version: &str) -> Value {
    settings(version).iter().map(|(name, value)| json!({"name": name, "value": value})).collect()
}

#[track_caller]
fn assert_hidden(output: &str, text: &str) {
    let around = |(at, _): (usize, &str)| {
        &text[text.floor_char_boundary(at.saturating_sub(60))..text.floor_char_boundary(at + 20)]
    };
    let leaks: Vec<_> = text.match_indices(MARK).map(around).collect();
    assert!(leaks.is_empty() && !text.is_empty(), "{output} has {leaks:#?}");
}

#[track_caller]
fn assert_readable(output: &str, text: &str) {
    let hidden: Vec<_> = ORDINARY.iter().filter(|(_, value)| !text.contains(value)).collect();
    assert!(hidden.is_empty(), "{output} lacks {hidden:#?}");
}

/// Plans through MCP, checks all outputs, and applies. Text that is `committed` may be in the plan,
/// and in the reviews for approvers.
fn check_outputs(shop: &Shop, propose: &Value, committed: bool) {
    let mut agent = Client::start(shop.command(&["mcp", "--log", "../log"]));
    for (tool, arguments) in [
        ("plan_propose", propose),
        ("plan_review", &json!({"plan": "change", "full": true})),
        ("plan_status", &json!({})),
        ("evidence_collect", &json!({})),
    ] {
        let (text, is_error) = agent.call(tool, arguments);
        assert!(!is_error, "{text}");
        assert_hidden(tool, &text);
    }
    agent.leaves();

    let review = |format| shop.run(&["review", PLAN, "--full", "-o", format]).exits(0).stdout;
    let markdown = review("markdown");
    assert_hidden("Markdown", &markdown);
    assert_readable("Markdown", &markdown);
    let mut job = shop.command(&["review", PLAN]);
    job.env("CI", "true");
    assert_hidden("the job's log", &shop.finish(&[], job).exits(0).stdout);
    if committed {
        assert!(review("text").contains(MARK), "approvers read what they sign");
    } else {
        assert_hidden("the plan", &shop.text("shop/plans/change/plan.json"));
        ["text", "json", "html"]
            .into_iter()
            .for_each(|format| assert_hidden(format, &review(format)));
    }

    approve(shop, "change");
    let applied = apply(shop, "change").exits(0);
    assert_hidden("the apply", &(applied.stdout + &applied.stderr));
    assert_hidden("the receipts", &shop.run(&["log", "-o", "json"]).exits(0).stdout);
    let (leaks, files) = Canary::new(&[MARK]).scan_files(&shop.path(&shop.ledger()));
    assert!(leaks.is_empty() && files > 0, "the ledger has {leaks:?}");
    ask(shop, "what has changed?");
}

/// Checks the request to a model, the log and the debug bundle. Returns the request.
fn ask(shop: &Shop, question: &str) -> String {
    let server = Server::without_usage("Fine.");
    let send = "context-tokens = 100000\nsend = [\"objects\", \"changes\", \"templates\", \"events\", \"logs\"]";
    crate::agents::ask::configure(shop, &server.url(), "chat", send);
    shop.run(&["ask", question, "--log", "../log", "--trusted", "."]).exits(0);
    let request = server.requests()[0]["messages"][1]["content"].as_str().unwrap().to_owned();
    assert_hidden("the request", &request);
    assert_hidden("the log", &shop.text("log"));
    shop.run(&["debug-bundle", "../bundle", "--yes", "--include", "../log"]).exits(0);
    assert_hidden("the debug bundle", &shop.text("bundle"));
    request
}

/// Changes every secret in a committed file, and adds a second object.
fn check_edits(kustomization: Option<&str>) {
    let pod = |name: &str, version| {
        let pod = json!({"spec": {"containers": [{"name": "a", "image": "a:1", "env": variables(version)}]}});
        let object = json!({"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": name, "namespace": "shop"}, "template": pod});
        serde_saphyr::to_string(&object).unwrap()
    };
    let mut files = vec![("manifests/pods.yaml", pod("a", "a"))];
    files.extend(kustomization.map(|text| ("manifests/kustomization.yaml", text.to_owned())));
    let shop = shop_with(&files.iter().map(|(path, text)| (*path, &**text)).collect::<Vec<_>>());
    commit(&shop);
    shop.run(&["init"]).exits(0);
    assert_eq!(shop.text("shop/countersign.toml").contains("render = "), kustomization.is_some());
    commit(&shop);
    shop.write("shop/manifests/pods.yaml", format!("{}---\n{}", pod("a", "b"), pod("b", "c")));
    check_outputs(&shop, &json!({"name": "change"}), true);
}

#[test]
fn from_a_folder() {
    check_edits(None);
}

#[test]
fn from_a_build() {
    check_edits(Some("namePrefix: prod-\nresources: [pods.yaml]\n"));
}

#[test]
fn from_a_cluster() {
    let project = KubeProject::new();
    let mut deployment = project.deployment("web", "web:1");
    deployment["spec"]["template"]["spec"]["containers"][0]["env"] = variables("a");
    project.ours(&deployment);
    project.ours(&project.map("old", &settings("b").into()));
    let operations = json!([
        super::cluster::patch(&project, "replace", "image", "web:2"),
        project.deletion("v1", "ConfigMap", "old"),
    ]);
    check_outputs(&project.shop, &json!({"content": proposal(&operations)}), false);
}

#[test]
fn from_a_stack() {
    let (account, shop) = (Account::new(), shop_with(&[]));
    let login =
        format!("[default]\naws_access_key_id = {}\naws_secret_access_key = x\n", account.0);
    shop.write("alice/.aws/credentials", login);
    let queue = |seconds, metadata: Value| {
        let properties = json!({"DelaySeconds": seconds});
        json!({"Resources": {"Orders": {"Type": "AWS::SQS::Queue", "Properties": properties, "Metadata": metadata}}})
    };
    account.deploy("CreateStack", "shop-edge", &queue(1, settings("a").into()));
    let endpoint = localstack::address();
    shop.run(&["init", "--stack", "shop-*", "--region", REGION, "--endpoint", endpoint]).exits(0);

    shop.write("shop/literal.json", queue(2, settings("b").into()).to_string());
    let refused = shop.run(&["plan", "-f", "literal.json", "--stack", "shop-edge"]).exits(1);
    assert_hidden("the error", &refused.says(&["a literal secret value"]).stderr);
    let content = queue(2, json!({"Owner": "shop"})).to_string();
    check_outputs(
        &shop,
        &json!({"content": content, "stack": "shop-edge", "name": "change"}),
        false,
    );
}

#[test]
fn from_a_module() {
    let code = "variable \"settings\" {}\nresource \"terraform_data\" \"app\" { input = var.settings }\n\
                output \"all\" { value = var.settings }\n";
    let shop = module(code, &json!({"settings": settings("a")}));
    check_outputs(&shop, &json!({"name": "change"}), false);
}

#[test]
fn from_a_log() {
    let line = |(name, value): (&String, &Value)| format!("read {name}: {value}\n");
    let log: String = settings("a").iter().map(line).collect();
    assert_readable("the request", &ask(&Shop::new(), &log));
}

#[test]
fn from_input_that_is_refused() {
    let shop = Shop::new();
    let mut agent = Client::start(shop.command(&["mcp"]));
    for (name, value) in canaries("a") {
        shop.write("shop/.env", format!("{name}={value}\n"));
        let (text, is_error) = agent.call("plan_propose", &json!({"files": [".env"], "name": "a"}));
        assert!(is_error, "{text}");
        assert_hidden("the error", &text);
    }
    agent.leaves();
}

#[test]
fn in_the_comment_on_a_pull_request() {
    let shop = requests::Shop::new();
    let metadata = json!({"name": "old", "namespace": "shop"});
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": settings("a")});
    shop.write("manifests/shop/old.yaml", &serde_saphyr::to_string(&map).unwrap());
    shop.commit("Add settings");
    requests::remote(&shop);
    let [event, summary] = ["event.json", "summary.md"].map(|name| shop.project.root().join(name));
    std::fs::write(&event, pipeline::event(&shop, "shop/web").to_string()).unwrap();
    let variables = [
        ("GITHUB_EVENT_PATH", event.to_str().unwrap()),
        ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap()),
    ];
    let printed = pipeline::run(&shop, &shop.path(), &variables, &["ci", "request"]);
    assert_hidden("the job's log", &format!("{printed:?}"));
    let comment = std::fs::read_to_string(summary).unwrap();
    assert_hidden("the comment", &comment);
    assert_readable("the comment", &comment);
}

#[test]
fn drift_compares_a_file_with_a_secret_by_its_digest() {
    let text = |password| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: db, namespace: shop}}\n\
             data: {{DB_PASSWORD: {password}}}\n"
        )
    };
    let (file, shop) =
        ("shop/manifests/db.yaml", shop_with(&[("manifests/db.yaml", &text("k7Rw1"))]));
    commit(&shop);
    shop.run(&["init"]).exits(0);
    commit(&shop);
    shop.write(file, text("p9Xq2Lm4Zt"));
    shop.run(&["plan", "--name", "change"]).exits(0);
    approve(&shop, "change");
    apply(&shop, "change").exits(0);
    let drift = |code| shop.run(&["drift", "--trusted", "."]).exits(code).stdout;
    assert!(drift(0).contains("1 compared"));

    shop.write(file, text("w3Nv8Hs5Yc"));
    let report = drift(2);
    assert!(report.contains("db.yaml") && !report.contains("p9Xq2") && !report.contains("w3Nv8"));
}
