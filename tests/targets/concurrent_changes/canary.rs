//! Traces a secret from plan to apply. It reaches the cluster, but no file, output, error or
//! process list.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::{PlannedProject, Policy};
use crate::cli::kube_project::{KubeProject, PLAN, applies, proposal};
use crate::support::canary::{Canary, watch_processes};
use crate::support::cluster::cluster;
use crate::support::proxy::{Fault, Rule, writes};

const OLD: &str = "canary-of-yesterday-5Zr>~?";
const FILE: &str = "canary-of-a-file-7Qx>~?";
const COMMAND: &str = "canary-of-a-command-3Kd>~?";

/// A project with a Secret `db` in the cluster, and sources for two of its values.
fn project() -> KubeProject<'static> {
    let project = KubeProject::new();
    let toml = project.shop.text("shop/countersign.toml");
    let entries = format!(
        "\n[secrets.of-file]\nfile = \"../of-file\"\ntargets = [\"main\"]\n\
         pointers = [\"Secret/{0}/db#/stringData/file\"]\n\
         [secrets.of-command]\ncommand = [\"sh\", \"-c\", \"sleep 0.1; cat ../of-command\"]\ntargets = [\"main\"]\n\
         pointers = [\"Secret/{0}/db#/stringData/command\"]\n",
        project.name()
    );
    project.shop.write("shop/countersign.toml", format!("{toml}{entries}"));
    project.shop.write("of-file", FILE);
    project.shop.write("of-command", COMMAND);
    project.theirs(&project.object("v1", "Secret", "db", &json!({"stringData": {"file": OLD}})));
    project
}

#[test]
fn a_secret_value_gets_to_its_place_and_is_found_nowhere_else() {
    let project = project();
    let asked = json!({"stringData": {
        "file": {"$secret": "of-file"}, "command": {"$secret": "of-command"}}});
    let secret = project.object("v1", "Secret", "db", &asked);
    let mut operation = applies(&secret);
    operation["force"] = json!("allowed");
    let mut wrong = secret.clone();
    wrong["dta"] = json!("x");
    let shop = &project.shop;
    let (output, lines) = watch_processes(|| {
        let mut output = String::new();
        let mut runs = vec![
            // Errors of the server that repeat what was sent.
            project.plan(&json!([{"apply": wrong, "force": "allowed"}])).exits(1),
            project.plan(&json!([operation])).exits(0),
        ];
        for form in ["text", "markdown", "json"] {
            runs.push(shop.run(&["review", PLAN, "-o", form]).exits(0));
        }
        runs.push(shop.run(&["-v", "policy", "check", PLAN]));
        runs.push(project.approve().exits(0));
        // Cut, read back, and refused.
        let proxy = cluster().proxy();
        project.through(&proxy);
        proxy.add(Rule::each(Fault::Status(500, None)).filter(writes).times(1));
        runs.push(project.apply_with(&["-v"]).exits(20));
        let path = format!("{}/db", project.namespace.path("secrets"));
        let merge = "application/merge-patch+json";
        let frozen = |yes: bool| json!({"immutable": yes});
        assert_eq!(project.admin().patch(&path, merge, &frozen(true)).0, 200);
        let mark = cluster().mark();
        runs.push(project.apply_with(&["--resume"]));
        assert_ne!(runs.last().unwrap().code, Some(0));
        runs.push(shop.run(&["verify", PLAN, "--trusted", ".", "--live"]));
        let data = json!({"data": {"file": STANDARD.encode(OLD)}});
        project.gone(&secret);
        project.theirs(&project.object("v1", "Secret", "db", &data));
        runs.push(project.apply_with(&["--resume"]));
        runs.push(project.apply_with(&["--abandon", "--reason", "it is another object"]).exits(0));
        assert_eq!(project.writes(mark), []);
        let mut again = operation.clone();
        again["reason"] = json!("once more");
        let named = proposal(&json!([again])).replace("\"change\"", "\"again\"");
        shop.write("proposal.json", named);
        let line = ["plan", "-f", "../proposal.json", "--requested-by", "alice"];
        runs.push(shop.run(&line).exits(0));
        let digest = shop.digest("again");
        let all = "--acknowledge=data-loss,outage";
        runs.push(shop.run(&["approve", "plans/again", "--digest", &digest, all]).exits(0));
        runs.push(shop.run(&["apply", "plans/again", "--trusted", ".", "-v"]).exits(0));
        for line in [&["log"][..], &["-o", "json", "log"], &["status"], &["ledger", "show"]] {
            runs.push(shop.run(line).exits(0));
        }
        for run in &runs {
            output.push_str(&format!("{run:?}\n"));
        }
        output
    });
    let path = format!("{}/db", project.namespace.path("secrets"));
    let data = project.admin().read(&path)["data"].clone();
    assert_eq!(data, json!({"file": STANDARD.encode(FILE), "command": STANDARD.encode(COMMAND)}));
    let canary = Canary::new(&[OLD, FILE, COMMAND]);
    assert_eq!(canary.find_in(output.as_bytes()), None, "{output}");
    let ours: Vec<&String> = lines.iter().filter(|line| line.contains("countersign")).collect();
    assert!(ours.len() > 5, "{lines:?}");
    assert!(lines.iter().any(|line| line.contains("../of-command")), "its source was seen at work");
    for line in &lines {
        assert_eq!(canary.find_in(line.as_bytes()), None, "{line}");
    }
    // All that there is: the project with its plans and receipts, the state folder, the home.
    let (files, seen) = canary.scan_files(&shop.path(""));
    assert!(seen > 30, "{seen}");
    assert_eq!(files, ["of-command", "of-file"].map(str::to_owned).into());
    assert_ne!(data, Value::Null);
}

/// The language of policies cannot decode base64, as a webhook can: the policy is told the plain value.
#[test]
fn what_the_cluster_quotes_of_a_secret_when_it_refuses_the_write_is_left_out() {
    let project = PlannedProject(project());
    let asked = json!({"stringData": {"file": {"$secret": "of-file"}}});
    let mut operation = applies(&project.object("v1", "Secret", "db", &asked));
    operation["force"] = json!("allowed");
    project.approved(&json!([operation]));
    let proxy = project.cluster.proxy();
    project.through(&proxy);
    proxy.add(Rule::each(Fault::Gate).filter(writes).times(1));
    let mark = project.cluster.mark();
    let applying = project.applying(&["-v"]);
    proxy.wait_until_held(1);
    project.policy(Policy::Quotes(FILE));
    proxy.forward_held();
    let run = applying.ended().exits(20).says(&["too weak: ", ", after "]);
    let codes: Vec<u16> = project.writes(mark).iter().map(|event| event.code).collect();
    assert_eq!(codes, [422], "{run:#?}");
    let canary = Canary::new(&[OLD, FILE]);
    assert_eq!(canary.find_in(format!("{run:?}").as_bytes()), None, "{run:#?}");
    assert_eq!(project.receipts().len(), 1);
    let (files, _) = canary.scan_files(&project.shop.path(""));
    assert_eq!(files, ["of-file".to_owned()].into());
}
