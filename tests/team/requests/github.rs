//! Checks the comment and the events against GitHub's API description (`fixtures/github`).

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::pipeline::event;
use super::{Shop, remote};
use crate::support::cluster::authority::Authority;
use crate::support::trust::{python, run};

const DESCRIPTION: &str = "fixtures/github/openapi.json";

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn a_job_comments_once_on_its_own_server_and_then_edits_its_comment() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let authority = Authority::new();
    let leaf = authority.server();
    std::fs::write(folder.join("authority.pem"), authority.pem()).unwrap();
    std::fs::write(folder.join("server.pem"), leaf.pem + &leaf.key).unwrap();
    let mut server = Command::new(python())
        .arg(root().join("tests/team/requests/github.py"))
        .args([root().join(DESCRIPTION), folder.join("server.pem"), folder.join("log")])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut said = BufReader::new(server.stdout.take().unwrap());
    let mut port = String::new();
    said.read_line(&mut port).unwrap();

    let address = format!("https://127.0.0.1:{}", port.trim());
    std::fs::write(folder.join("event.json"), r#"{"number": 12}"#).unwrap();
    // Only Git knows the server's authority.
    let settings = format!("[http \"{address}\"]\nsslCAInfo = ~/authority.pem\n");
    std::fs::write(folder.join(".gitconfig"), settings).unwrap();
    // The first is longer than a comment may be, and than an argument of a program.
    for review in ["é".repeat(70_000), "@done\n".to_owned()] {
        std::fs::write(folder.join("review.md"), review).unwrap();
        let mut step = Command::new(env!("CARGO_BIN_EXE_countersign"));
        step.args(["ci", "comment"])
            .stdin(std::fs::File::open(folder.join("review.md")).unwrap())
            .current_dir(folder)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap())
            .env("HOME", folder)
            .env("GITHUB_SERVER_URL", &address)
            .env("GITHUB_API_URL", format!("{address}/api/v3"))
            .envs([("GITHUB_REPOSITORY", "shop/web"), ("GITHUB_EVENT_PATH", "event.json")])
            .env("COUNTERSIGN_API_TOKEN", "none");
        run(&mut step);
    }

    drop(server.stdin.take());
    let mut comments = String::new();
    said.read_to_string(&mut comments).unwrap();
    assert!(server.wait().unwrap().success());
    let log = std::fs::read_to_string(folder.join("log")).unwrap();
    let lines: Vec<&str> = log.lines().map(str::trim_end).collect();
    // A rate limit comes first, and our comment is on the second page.
    assert_eq!(lines, ["GET 429", "GET 200", "POST 201", "GET 200", "GET 200", "PATCH 200"]);
    let comments: Value = serde_json::from_str(&comments).unwrap();
    let texts: Vec<&str> =
        comments.as_array().unwrap().iter().map(|one| one["body"].as_str().unwrap()).collect();
    assert_eq!(texts, ["<!-- countersign -->", "<!-- countersign -->\n@done\n"]);
}

/// Each member of a test's event is one that GitHub sends, of the same type.
#[test]
fn the_events_of_these_tests_are_those_of_github() {
    let shop = Shop::new();
    remote(&shop);
    let description = std::fs::read_to_string(root().join(DESCRIPTION)).unwrap();
    let description: Value = serde_json::from_str(&description).unwrap();
    let group = json!({"merge_group": {
        "base_sha": "b", "base_ref": "refs/heads/main", "head_sha": "h", "head_ref": "refs/heads/x",
    }});
    for (name, event) in [
        ("pull-request-synchronize", event(&shop, "shop/web")),
        ("merge-group-checks-requested", group),
        ("push", json!({"before": "b"})),
    ] {
        described(&event, &description["x-webhooks"][name], name);
    }
}

fn described(value: &Value, schema: &Value, at: &str) {
    let Some(members) = value.as_object() else {
        assert_eq!(schema["type"], "string", "{at}");
        return assert!(value.is_string(), "{at}");
    };
    for (name, member) in members {
        described(member, &schema["properties"][name], &format!("{at}.{name}"));
    }
}
