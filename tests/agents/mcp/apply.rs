//! `plan_apply` needs `--apply` and approvals, and finishes even if the client stops waiting.

use std::time::{Duration, Instant};

use countersign_core::document::exit_code::Code;
use countersign_project::files::open_folder;
use serde_json::{Value, json};

use super::Client;
use crate::support::project::Project;

/// The trusted side, as seen from the folder where the server is started.
const APPLY: [&str; 3] = ["--apply", "--trusted", ".."];

/// A plan that alice and bob approved at the time of the servers.
fn approved() -> Project {
    let now = countersign_project::clock::now();
    let project = Project::planned().with_clock(move || now);
    project.approve("alice");
    project.approve("bob");
    project
}

fn order(project: &Project) -> Value {
    json!({"plan": "change", "digest": project.digest()})
}

#[test]
fn it_applies_what_people_approved_and_nothing_else() {
    let project = Project::planned();
    let before = project.snapshot();
    let mut client = Client::with(&project, &APPLY);
    client.refuses("plan_apply", &order(&project), "approval_required");
    client.refuses("plan_apply", &json!({"plan": "change"}), "missing field `digest`");
    let other = json!({"plan": "change", "digest": "0".repeat(64)});
    client.refuses("plan_apply", &other, "is not the requested plan");
    for more in ["approved", "key", "resume", "trusted"] {
        let mut order = order(&project);
        order[more] = json!("yes");
        client.refuses("plan_apply", &order, "unknown field");
    }
    client.leaves();
    assert_eq!(project.snapshot(), before);

    let project = approved();
    let mut client = Client::with(&project, &APPLY);
    let text = client.works("plan_apply", &order(&project));
    assert!(text.starts_with("Applied plans/change"), "{text}");
    assert!(client.works("receipt_read", &json!({"plan": "change"})).contains("1 receipt"));
    client.refuses("plan_apply", &order(&project), "already used");
    client.leaves();
}

#[test]
fn approvals_that_the_agents_user_could_have_signed_do_not_count() {
    let project = approved();
    let ssh = project.root().join("home/.ssh");
    std::fs::create_dir(&ssh).unwrap();
    // Also where it has an unusual name, or is a link.
    std::os::unix::fs::symlink("../../keys/alice", ssh.join("work")).unwrap();
    let mut client = Client::with(&project, &APPLY);
    let reason = "alice's private key can be read here without a passphrase";
    client.refuses("plan_apply", &order(&project), reason);
    std::fs::create_dir(ssh.join("keys")).unwrap();
    std::fs::remove_file(ssh.join("work")).unwrap();
    std::fs::copy(project.root().join("keys/alice"), ssh.join("keys/work")).unwrap();
    client.refuses("plan_apply", &order(&project), reason);
    // With a passphrase, it takes a person.
    std::fs::remove_file(ssh.join("keys/work")).unwrap();
    std::fs::copy(project.root().join("keys/alice"), ssh.join("work")).unwrap();
    let mut lock = std::process::Command::new("ssh-keygen");
    lock.args(["-q", "-p", "-P", "", "-N", "secret", "-f"]).arg(ssh.join("work"));
    crate::support::trust::run(&mut lock);
    client.works("plan_apply", &order(&project));
    client.leaves();
}

#[test]
fn without_the_appliers_key_it_is_not_offered() {
    let project = Project::planned();
    let key = project.root().join("state/keys/shop/applier");
    std::fs::remove_file(&key).unwrap_or_else(|error| panic!("{}: {error}", key.display()));
    let mut client = Client::with(&project, &APPLY);
    let listed = client.ask("tools/list", &json!({}));
    assert_eq!(listed["result"]["tools"].as_array().unwrap().len(), 12);
    client.leaves();
    let said = project.run(&["mcp", "--apply"]);
    said.assert_message(Code::Usage, "`--trusted DIR` is required");
}

#[test]
fn an_apply_goes_on_when_nobody_waits_for_it() {
    let project = approved();
    let applied = |project: &Project| project.run(&["status", "plans/change"]).out;
    let mut client = Client::with(&project, &APPLY);
    // Nothing can be recorded meanwhile, so the apply takes long.
    let writing = open_folder(&project.ledger_folder()).unwrap().lock("write.hold").unwrap();
    let begun = Instant::now();
    let text = client.works("plan_apply", &order(&project));
    assert!(begun.elapsed() < Duration::from_secs(10));
    assert!(text.contains("is still running in the background"), "{text}");
    let status = json!({"plan": "change"});
    assert!(client.works("plan_status", &status).contains("plan_apply is still running"));
    client.refuses("plan_apply", &order(&project), "already running for change");
    assert!(!applied(&project).starts_with("plans/change: applied"));
    // The client goes away, and so does the server, without any chance to tidy up.
    client.server.kill().unwrap();
    client.server.wait().unwrap();
    drop(writing);
    while !applied(&project).starts_with("plans/change: applied") {
        assert!(begun.elapsed() < Duration::from_secs(60), "{}", applied(&project));
        std::thread::sleep(Duration::from_millis(50));
    }
}
