//! With a ledger in a bucket of the same account, one machine finishes another's apply.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::json;

use super::project::Project;
use crate::cli::shop::{Run, Shop};
use crate::support::http::{Connection, build_response};
use crate::support::proxy::{Fault, Rule};
use crate::support::tcp_server::Port;

const STACK: &str = "shop-edge";
const APPLY: [&str; 4] = ["apply", "plans/shop-edge", "--trusted", "."];

/// An apply on a machine that has nothing but the clone, the applier's key and the masking key.
fn on(project: &Project, machine: &str, more: &[&str]) -> Run {
    let line = [&APPLY[..], more].concat();
    let mut command = project.shop.command(&line);
    command.env("COUNTERSIGN_STATE", project.shop.path(machine));
    command.env("COUNTERSIGN_APPLIER_KEY", project.shop.path("state/keys/shop/applier"));
    command.env("COUNTERSIGN_MASKING_KEY", project.shop.text("state/masking").trim());
    project.shop.finish(&line, command)
}

#[test]
fn a_fresh_runner_ends_what_a_dead_one_began_and_applies_nothing_twice() {
    let project = Project::shared(60);
    project.approved(STACK, &[]);

    let executes = |request: &crate::support::http::Request| {
        super::concurrent_changes::says(request, "ExecuteChangeSet")
    };
    let proxy = project.proxied();
    proxy.add(Rule::each(Fault::StallAfter).filter(executes).times(1));
    let mut child = project.applying(STACK);
    while project.account.status(STACK) != "CREATE_COMPLETE" {
        if child.try_wait().unwrap().is_some() {
            panic!("it did not wait for its answer: {:#?}", project.shop.waited(&APPLY, child));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    proxy.heal();

    let ended = on(&project, "another", &[]).exits(0);
    assert!(ended.stdout.contains("output  Orders = "), "{ended:#?}");
    assert_eq!(project.account.operations(STACK), 1);
    on(&project, "third", &[]).exits(12).says(&["was already used"]);
    assert_eq!(project.account.operations(STACK), 1);
}

#[test]
fn the_credentials_of_a_ledger_in_a_bucket_come_from_where_the_aws_program_has_them() {
    let seen: Arc<Mutex<Vec<String>>> = Arc::default();
    let kept = Arc::clone(&seen);
    let server = Port::free().open(move |peer| {
        let mut connection = Connection::from_tcp(&peer.stream).unwrap();
        while let Ok(Some(request)) = connection.request() {
            let field = |name| request.head.field(name).unwrap_or_default().to_owned();
            let signed = field("authorization");
            let key = signed.split_once("Credential=").and_then(|(_, rest)| rest.split_once('/'));
            let key = key.map_or("nobody", |(key, _)| key);
            let told = format!("{key} {}", field("x-amz-security-token"));
            kept.lock().unwrap().push(told.trim_end().to_owned());
            let body = b"<Error><Code>NoSuchBucket</Code></Error>";
            if connection.send(&build_response("404 Not Found", "", body)).is_err() {
                return;
            }
        }
    });
    let shop = Shop::new();
    let keys_until = |end: &str| {
        json!({"Version": 1, "AccessKeyId": "PASSING", "SecretAccessKey": "secret",
            "SessionToken": "token", "Expiration": end})
        .to_string()
    };
    shop.write("keys.json", keys_until("2999-01-01T00:00:00Z"));
    let process = shop.path("keys");
    let (calls, file) = (shop.path("calls"), shop.path("keys.json"));
    let lines = format!("echo asked >> {}\ncat {}\n", calls.display(), file.display());
    shop.write("keys", lines);
    shop.write(
        "alice/.aws/config",
        format!("[profile ops]\ncredential_process = sh {}\n", process.display()),
    );
    shop.write(
        "alice/.aws/credentials",
        "[default]\naws_access_key_id = STAYING\naws_secret_access_key = secret\n",
    );
    let ledger = format!(
        "kind = \"object-store\"\nurl = \"s3://ledger/shop\"\nregion = \"us-east-1\"\nendpoint = \"http://{}\"",
        server.address()
    );
    shop.keeps_its_ledger_in(&ledger);
    let asked = |profile: &str, variables: &[(&str, &str)]| {
        let line = ["ledger", "create"];
        let toml = shop.text("shop/countersign.toml");
        shop.write("shop/countersign.toml", toml.replace(&ledger, &format!("{ledger}{profile}")));
        let mut command = shop.command(&line);
        command.env("AWS_EC2_METADATA_DISABLED", "true").envs(variables.iter().copied());
        let run = shop.finish(&line, command).exits(18);
        shop.write("shop/countersign.toml", toml);
        let mut seen = std::mem::take(&mut *seen.lock().unwrap());
        seen.dedup();
        (run, seen)
    };
    let there = "there is no bucket or container ledger";
    let (run, keys) = asked("", &[]);
    assert_eq!(keys, ["STAYING"], "{run:#?}");
    run.says(&[there]);
    assert_eq!(asked("", &[("AWS_PROFILE", "ops")]).1, ["PASSING token"]);
    let variables = [("AWS_ACCESS_KEY_ID", "GIVEN"), ("AWS_SECRET_ACCESS_KEY", "secret")];
    assert_eq!(asked("", &variables).1, ["GIVEN"]);
    // Those that end are asked for again: first for the ledger, then for its request.
    shop.write("keys.json", keys_until("2000-01-01T00:00:00Z"));
    assert_eq!(asked("", &[("AWS_PROFILE", "ops")]).1, ["PASSING token"]);
    assert!(shop.text("calls").lines().count() > 2, "{}", shop.text("calls"));
    // What is pinned counts, whatever the environment has.
    assert_eq!(asked("\nprofile = \"ops\"", &variables).1, ["PASSING token"]);
    let (run, keys) = asked("\nprofile = \"nobody\"", &variables);
    assert!(keys.is_empty(), "{keys:?}");
    run.says(&["there are no AWS credentials for profile \"nobody\""]);
}
