//! Exact edits: from a file, from an agent, and from the model of `ask`.

use serde_json::{Value, json};

use super::{plan, project, run_git, take_changes};
use crate::agents::ask::configure;
use crate::agents::ask::server::Server;
use crate::agents::mcp::Client;
use crate::cli::shop::Shop;

const WEB: &str = "manifests/web.yaml";
const PROD: &str = "overlays/prod/kustomization.yaml";

pub(super) fn edits(list: &[(&str, &str, &str)]) -> Value {
    let edit =
        |(path, old, new): &(&str, &str, &str)| json!({"path": path, "old": old, "new": new});
    json!({"edits": list.iter().map(edit).collect::<Vec<_>>()})
}

/// A project whose model may see files, and answers with these texts.
pub(super) fn with_model(name: &str, answers: &[String]) -> (Shop, Server) {
    let (shop, server) = (project(name), Server::without_usage_of(answers));
    configure(&shop, &server.url(), "chat", r#"send = ["objects", "changes", "files"]"#);
    run_git(&shop, "commit -q -a -m model");
    (shop, server)
}

pub(super) fn last_message(request: &Value) -> &str {
    request["messages"].as_array().unwrap().last().unwrap()["content"].as_str().unwrap()
}

#[test]
fn every_edit_that_does_not_fit_is_reported_and_none_is_made() {
    let shop = project("folder");
    let document = edits(&[
        (WEB, "replicas: 3", "replicas: 4"),
        (WEB, "memory: 255Mi", "memory: 1Gi"),
        (WEB, "namespace: shop", "namespace: other"),
        ("flags.yaml", "west", "east"),
        ("countersign.toml", "", "name = 'a'"),
        ("../outside.yaml", "", "a: 1"),
    ]);
    let run = plan(&shop, &document.to_string(), &["--edit"]).exits(1);
    let said = run.stderr.split_whitespace().collect::<Vec<_>>().join(" ");
    for reason in [
        "limits: {memory: 256Mi}",
        "several times (line 5, line 36)",
        "did you mean manifests/flags.yaml?",
        "belongs to the configuration",
        "not a path within the project",
    ] {
        assert!(said.contains(reason), "{reason}: {said}");
    }
    assert_eq!(run_git(&shop, "status --porcelain"), "");
}

#[test]
fn edits_change_create_and_delete_files_without_writing_any() {
    let shop = project("folder");
    let account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: web, namespace: shop}";
    let mut document = edits(&[
        (WEB, "replicas: 3", "replicas: 4"),
        (WEB, "replicas: 4", "replicas: 5"),
        ("manifests/account.yaml", "", account),
    ]);
    document["delete_files"] = json!(["manifests/flags.yaml"]);
    plan(&shop, &document.to_string(), &[]).exits(0);
    let expected = [
        "shop ConfigMap/flags deleted",
        "shop Deployment/web /spec/replicas = 5",
        "shop ServiceAccount/web created",
    ];
    assert_eq!(take_changes(&shop), expected);
    assert_eq!(run_git(&shop, "status --porcelain"), "");
}

#[test]
fn the_calls_of_an_agent_add_up_to_a_pull_request_that_passes() {
    let shop = project("overlays");
    run_git(&shop, "worktree add -q --detach ../trusted");
    run_git(&shop, "checkout -q -b more");
    let mut client = Client::start(shop.command(&["mcp", "--edit"]));
    let broken = edits(&[(PROD, "../../base", "../../gone")]);
    client.refuses("plan_propose", &broken, "cannot be rendered");
    assert_eq!(run_git(&shop, "status --porcelain"), "");
    client.data("plan_propose", &edits(&[(PROD, "count: 3", "count: 4")]));
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m four");
    let result = client.data("plan_propose", &edits(&[(PROD, "count: 4", "count: 5")]));
    let status = client.data("plan_status", &json!({}));
    client.leaves();
    assert!(result["text"].as_str().unwrap().contains("3 -> 5"), "{result}");
    assert!(!format!("{result}{status}").contains("countersign approve"), "{result}{status}");

    let digest = result["plans"][0]["digest"].as_str().unwrap();
    let folder = format!("plans/{}", result["plans"][0]["name"].as_str().unwrap());
    shop.run(&["approve", &folder, "--digest", digest]).exits(0);
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m five");
    shop.run(&["verify", "--request", "--trusted", "../trusted"]).exits(0);
}

#[test]
fn without_the_option_an_agent_is_told_that_its_edits_still_wait() {
    let shop = project("overlays");
    let mut client = Client::start(shop.command(&["mcp"]));
    let result = client.data("plan_propose", &edits(&[(PROD, "count: 3", "count: 4")]));
    let patch = format!("plans/{}/edits.patch", result["plans"][0]["name"].as_str().unwrap());
    let mut waits = || client.data("plan_status", &json!({})).to_string().contains(&patch);
    assert!(waits() && shop.text(&format!("shop/{PROD}")).contains("count: 3"));
    run_git(&shop, &format!("apply {patch}"));
    assert!(!waits());
    client.leaves();
}

#[test]
fn a_chart_value_that_becomes_a_secret_is_hidden_and_survives_an_edit() {
    let shop = project("chart");
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: queue}\nstringData:\n  pin: '{{ .Values.pin }}'\n  url: 'amqp://shop:{{ .Values.login }}@queue'\n";
    shop.write("shop/chart/templates/secret.yaml", secret);
    shop.write("shop/values-prod.yaml", "login: canary-words\nreplicaCount: 3\npin: 90417\n");
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m secret");
    let mut client = Client::start(shop.command(&["mcp", "--edit"]));
    let read = client.data("file_read", &json!({"path": "values-prod.yaml"}));
    let shown = read["text"].as_str().unwrap();
    let guess = edits(&[("values-prod.yaml", "login: canary", "login: other")]);
    client.refuses("plan_propose", &guess, "`old` is not in the file");
    let edit = edits(&[("values-prod.yaml", shown, &shown.replace("Count: 3", "Count: 4"))]);
    let result = client.data("plan_propose", &edit);
    let review =
        client.data("plan_review", &json!({"plan": result["plans"][0]["name"], "full": true}));
    let stored = shop
        .text(&format!("shop/plans/{}/plan.json", result["plans"][0]["name"].as_str().unwrap()));
    let all = format!("{read}{result}{review}{stored}");
    assert!(!all.contains("canary") && !all.contains(" 90417"), "{all}");
    let expected = "login: canary-words\nreplicaCount: 4\npin: 90417\n";
    assert_eq!(shop.text("shop/values-prod.yaml"), expected);

    // Without a build, nothing tells which values are secret.
    shop.write("shop/chart/templates/secret.yaml", "{{ fail \"broken\" }}");
    run_git(&shop, "commit -q -a -m broken");
    client.refuses("file_read", &json!({"path": "values-prod.yaml"}), "until its chart renders");
    client.leaves();
}

#[test]
fn a_model_corrects_what_does_not_fit_or_apply_before_a_plan_is_written() {
    let answers = [
        edits(&[(WEB, "replicas: 2", "replicas: 5")]),
        edits(&[(WEB, "replicas: 3", "replicas: five")]),
        edits(&[("file/manifests/web.yaml", "replicas: 3", "replicas: 5")]),
    ];
    let (shop, server) = with_model("folder", &answers.map(|answer| answer.to_string()));
    shop.run(&["ask", "--plan", "five replicas of web"]).exits(0);
    let requests = server.requests();
    assert!(last_message(&requests[0]).contains("|   replicas: 3"), "{}", requests[0]);
    assert!(last_message(&requests[1]).contains("the nearest line is"), "{}", requests[1]);
    assert!(last_message(&requests[2]).contains("will not apply"), "{}", requests[2]);
    assert_eq!(take_changes(&shop), ["shop Deployment/web /spec/replicas = 5"]);
}

#[test]
fn after_the_last_correction_a_person_sees_what_will_not_apply() {
    let answer = edits(&[(WEB, "replicas: 3", "replicas: five")]).to_string();
    let (shop, server) = with_model("folder", &vec![answer; 4]);
    shop.run(&["ask", "--plan", "five replicas of web"]).exits(0).prints("DENIED");
    assert_eq!(server.requests().len(), 3);
}

#[test]
fn a_model_turns_a_chat_answer_into_edits_and_words_alone_are_no_result() {
    let answer = edits(&[(WEB, "replicas: 3", "replicas: 5")]).to_string();
    let (shop, server) = with_model("folder", &["Sure, I will.".to_owned(), answer]);
    shop.write("advice.md", "| replicas | 3 | 5 |\n\nLog in with password=canary-Zq81xTw4.\n");
    shop.run(&["ask", "--plan", "--edit", "-f", "../advice.md"]).exits(0);
    let requests = server.requests();
    let task = last_message(&requests[0]);
    assert!(task.contains("| replicas | 3 | 5 |") && !task.contains("canary"), "{task}");
    assert!(last_message(&requests[1]).contains("only words"), "{}", requests[1]);
    assert!(shop.text("shop/manifests/web.yaml").contains("replicas: 5"));
}

#[test]
fn planning_exact_edits_again_takes_no_other_edit_in_their_place() {
    let shop = project("folder");
    let document = edits(&[(WEB, "replicas: 3", "replicas: 4")]).to_string();
    plan(&shop, &document, &["--name", "more"]).exits(0);
    let planned = shop.text("shop/plans/more/plan.json");
    let flags = "shop/manifests/flags.yaml";
    shop.write(flags, shop.text(flags).replace("west", "east"));
    shop.run(&["plan", "--again", "plans/more"]).exits(1).says(&["plan -f FILE --name more"]);
    assert_eq!(shop.text("shop/plans/more/plan.json"), planned);
}
