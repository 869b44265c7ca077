//! What a model can look up, and what it is told about the rest.

use serde_json::{Value, json};

use super::exact::{edits, last_message, with_model};
use super::{project, run_git};
use crate::agents::mcp::Client;
use crate::cli::shop::Shop;
use crate::support::moto::Moto;

pub(super) fn need(ids: &[&str]) -> String {
    json!({"need": ids}).to_string()
}

fn give_up() -> String {
    json!({"summary": "I cannot.", "edits": []}).to_string()
}

fn config_map(name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\ndata: {{mode: slow}}\n")
}

pub(super) fn add_target(shop: &Shop, lines: &str) {
    let config = shop.text("shop/countersign.toml");
    shop.write(
        "shop/countersign.toml",
        format!("{config}\n[environments.prod.targets.more]\n{lines}\n"),
    );
    run_git(shop, "add -A");
    run_git(shop, "commit -q -m target");
}

#[test]
fn any_file_of_a_large_repository_is_found_read_and_edited() {
    let last = "manifests/zone/last.yaml";
    let answers = [
        need(&["search/NEEDLE", "files/manifests/zone"]),
        need(&[&format!("file/{last}")]),
        edits(&[(last, "slow", "fast")]).to_string(),
    ];
    let (shop, server) = with_model("folder", &answers);
    for number in 0..320 {
        shop.write(
            &format!("shop/manifests/many/{number}.yaml"),
            config_map(&format!("n{number}")),
        );
    }
    shop.write(&format!("shop/{last}"), config_map("needle\n  namespace: shop"));
    let run = shop.run(&["ask", "--plan", "be fast"]).exits(0).prints("slow -> fast");
    run.says(&["The model looks up files/manifests/zone, search/NEEDLE."]);

    let requests = server.requests();
    assert!(requests[0].to_string().len() < 30_000);
    assert!(last_message(&requests[0]).contains("many/ (320)"), "{}", requests[0]);
    assert!(last_message(&requests[1]).contains("manifests/zone/last.yaml:4: name: needle"));
    assert!(last_message(&requests[1]).contains("in manifests/zone: last.yaml"));
    assert!(last_message(&requests[2]).contains("  | data: {mode: slow}"));
}

#[test]
fn a_search_sees_no_secret_no_ignored_file_and_nothing_behind_a_link() {
    let shop = project("folder");
    shop.write("shop/manifests/login.yaml", "apiVersion: v1\nkind: Secret\nmetadata: {name: login}\nstringData: {a: canary-Otter-4417}\n");
    shop.write("shop/manifests/note.yaml", "# We log in with canary-Otter-4417.\n");
    shop.write("shop/.gitignore", "local.yaml\n");
    shop.write("shop/manifests/local.yaml", config_map("canary"));
    shop.write("outside.yaml", config_map("canary"));
    std::os::unix::fs::symlink(shop.path("outside.yaml"), shop.path("shop/manifests/link.yaml"))
        .unwrap();
    run_git(&shop, "add -A");
    for subject in ["Use canary-Otter-4417", "Set the password to canary77"] {
        shop.write("shop/manifests/subject.yaml", format!("# {}\n", subject.len()));
        run_git(&shop, "add -A");
        crate::support::git::git(&shop.path("shop"), &["commit", "-qm", subject]);
    }

    let mut agent = Client::start(shop.command(&["mcp"]));
    assert_eq!(agent.data("file_search", &json!({"text": "canary"}))["total"], 0);
    let found = agent.data("file_search", &json!({"text": "we log"}));
    assert_eq!(
        found["matches"],
        json!([{"path": "manifests/note.yaml", "line": 1, "text": "# We log in with <hidden 1>."}])
    );
    agent.refuses("file_search", &json!({"text": " "}), "empty");
    let evidence = agent.data("evidence_collect", &json!({})).to_string();
    assert!(evidence.contains("Set the password") && !evidence.contains("canary"), "{evidence}");
}

#[test]
fn what_nobody_can_confirm_is_withheld_and_named() {
    let (shop, server) =
        with_model("folder", &[need(&["file/manifests/web.yaml", "search/replicas"]), give_up()]);
    shop.write(
        "shop/countersign.toml",
        shop.text("shop/countersign.toml").replace(", \"files\"]", "]"),
    );
    let run = shop.run(&["ask", "--plan", "more web", "--trusted", "."]).exits(0);
    run.says(&["Not read: file/manifests/web.yaml: `send`", "nothing was planned"]);
    let sent = server.requests()[1].to_string();
    assert!(
        sent.contains("does not list files")
            && !sent.contains("replicas: 3\\n  |")
            && !sent.contains("web.yaml:7"),
        "{sent}"
    );
}

#[test]
fn a_target_that_cannot_be_read_is_named_and_stops_no_question() {
    let (shop, server) = with_model("folder", &[need(&["deployment/shop/other"]), give_up()]);
    shop.write("shop/broken/kustomization.yaml", "resources: [absent.yaml]\n");
    add_target(&shop, "kind = 'directory'\npath = 'broken'\nrender = 'kustomize'");
    shop.run(&["ask", "--plan", "more web"]).exits(0).says(&["Not read: target prod/more"]);
    let requests = server.requests();
    assert!(last_message(&requests[0]).contains("deployment/shop/web"));
    assert!(last_message(&requests[1]).contains("whether it exists is not known"));
    assert!(requests.iter().all(|request| last_message(request).contains("target prod/more")));
}

#[test]
fn the_renderer_tells_the_files_of_an_object_and_what_it_has_not_rendered() {
    let shop = project("folder");
    for name in ["blog", "wiki"] {
        let application = json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
            "metadata": {"name": name, "namespace": "flux-system"},
            "spec": {"path": format!("apps/{name}"), "targetNamespace": name, "namePrefix": "our-",
                "postBuild": {"substitute": {"APP": "cache"}},
                "sourceRef": {"kind": "GitRepository", "name": "flux-system"}}});
        shop.write(&format!("shop/cluster/{name}.yaml"), application.to_string());
        shop.write(&format!("shop/apps/{name}/a.yaml"), config_map("our"));
        shop.write(&format!("shop/apps/{name}/b.yaml"), config_map("${APP}"));
    }
    let release = json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": "pages"},
        "spec": {"chart": {"spec": {"chart": "wiki", "sourceRef": {"kind": "HelmRepository", "name": "absent"}}}}});
    shop.write("shop/apps/wiki/release.yaml", release.to_string());
    add_target(&shop, "kind = 'directory'\npath = 'cluster'\nrender = 'flux'");

    let mut agent = Client::start(shop.command(&["mcp"]));
    let cache = json!({"kind": "ConfigMap", "namespace": "wiki", "name": "our-cache"});
    assert_eq!(
        agent.data("object_read", &cache)["files"],
        json!(["apps/wiki/b.yaml", "cluster/wiki.yaml"])
    );
    assert_eq!(agent.data("object_dependents", &cache)["complete"], Value::Bool(false));
    for (tool, arguments) in
        [("object_dependents", cache), ("object_list", json!({})), ("evidence_collect", json!({}))]
    {
        let text = agent.data(tool, &arguments)["text"].to_string();
        assert!(text.contains("HelmRelease wiki/our-pages: not all of its objects"), "{text}");
        assert!(!text.contains("UnknownEffect"), "{text}");
    }
}

#[test]
fn the_state_of_a_module_has_its_risks_and_its_cost() {
    let shop = project("folder");
    let resource = |kind: &str, attributes: Value| {
        json!({"mode": "managed", "type": kind, "name": "web",
        "provider": "provider[\"terraform.io/builtin/terraform\"]", "instances": [{"attributes": attributes}]})
    };
    let open = json!({"ingress": [{"from_port": 22, "to_port": 22, "protocol": "tcp", "cidr_blocks": ["0.0.0.0/0"]}]});
    let resources = [
        resource("aws_security_group", open),
        resource("aws_instance", json!({"instance_type": "t3.small"})),
    ];
    let state = json!({"version": 4, "serial": 1, "lineage": "one", "resources": resources});
    shop.write("state.json", state.to_string());
    shop.write(
        "shop/infra/main.tf",
        format!(
            "terraform {{\n  backend \"local\" {{ path = {:?} }}\n}}\n",
            shop.path("state.json")
        ),
    );
    shop.write(
        "shop/policies/prices.yaml",
        "settings: {prices: {currency: EUR, resources: {aws_instance: {t3.small: 15.5}}}}\n",
    );
    add_target(&shop, "kind = 'opentofu'\npath = 'infra'");

    let run = shop.run(&["evidence", "--cost", "--target", "more"]).exits(0);
    let run = run
        .prints("risk/aws_security_group.web: ")
        .prints("22")
        .prints("cost/estimate: 15.50 EUR a month");
    run.prints("the bill of AWS: `environment` of the target names no credentials");
}

#[test]
fn copies_of_quoted_and_lowercase_secrets_are_not_found() {
    let shop = project("overlays");
    let generator = "secretGenerator:\n- name: extra\n  literals: ['A=\"Qw8quotedVal99\"', B=correcthorsebattery]\n";
    shop.write("shop/manifests/kustomization.yaml", format!("resources: [copy.yaml]\n{generator}"));
    shop.write(
        "shop/manifests/copy.yaml",
        config_map("copy").replace("slow", "needle Qw8quotedVal99 correcthorsebattery"),
    );
    add_target(&shop, "kind = 'directory'\npath = 'manifests'\nrender = 'kustomize'");
    let (found, _) =
        Client::start(shop.command(&["mcp"])).call("file_search", &json!({"text": "needle"}));
    assert!(
        found.contains("copy.yaml") && !found.contains("Qw8") && !found.contains("horse"),
        "{found}"
    );
}

#[test]
fn a_broken_build_leaves_the_files_and_the_commits_of_its_base() {
    let shop = project("overlays");
    shop.write("shop/base/kustomization.yaml", "resources: [missing.yaml]\n");
    run_git(&shop, "commit -qam break-the-base");
    shop.run(&["evidence", "--env", "prod", "what changed?"])
        .exits(0)
        .prints("break-the-base")
        .prints("Could not be read");
}

#[test]
fn a_module_in_aws_has_the_bill_of_its_own_account() {
    let moto = Moto::start();
    let spent = json!({"Keys": ["Amazon EC2"], "Metrics": {"UnblendedCost": {"Amount": "41.5", "Unit": "USD"}}});
    let bill = json!({"results": [{"ResultsByTime": [{"Groups": [spent]}, {"Groups": [spent]}]}]});
    let address = format!("{}/moto-api/static/ce/cost-and-usage-results", moto.address);
    let mut curl = std::process::Command::new("curl");
    curl.args([
        "--silent",
        "--fail",
        "--noproxy",
        "*",
        "--header",
        "Content-Type: application/json",
    ]);
    assert!(curl.args(["--data", &bill.to_string(), &address]).status().unwrap().success());

    let shop = project("folder");
    let state = shop.path("state.json");
    shop.write(
        "shop/infra/main.tf",
        format!("terraform {{\n  backend \"local\" {{ path = {state:?} }}\n}}\n"),
    );
    let variables = "['AWS_ENDPOINT_URL', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']";
    add_target(&shop, &format!("kind = 'opentofu'\npath = 'infra'\nenvironment = {variables}"));
    shop.exports("AWS_ENDPOINT_URL", &moto.address);
    shop.exports("AWS_ACCESS_KEY_ID", "test");
    shop.exports("AWS_SECRET_ACCESS_KEY", "canary-of-the-key");
    for (owner, expected) in [
        ("123456789012", "Amazon EC2: 83.00 USD"),
        ("999999999999", "the credentials are for account 123456789012"),
    ] {
        let attributes = json!({"arn": format!("arn:aws:ec2:us-east-1:{owner}:instance/i-1")});
        let instance = json!({"mode": "managed", "type": "aws_instance", "name": "web",
            "provider": "provider[\"terraform.io/builtin/terraform\"]", "instances": [{"attributes": attributes}]});
        let state = json!({"version": 4, "serial": 1, "lineage": "one", "resources": [instance]});
        shop.write("state.json", state.to_string());
        shop.run(&["evidence", "--cost", "--target", "more"]).exits(0).prints(expected);
    }
}
