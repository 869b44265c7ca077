//! Checks the GitHub workflow against GitHub's API description (`fixtures/github`), with the real
//! `gh`.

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

/// The commands of the step that comments, as the workflow has them.
fn commands() -> String {
    let workflow =
        include_str!("../../crates/setup/src/pipeline/templates/github/post-comment.yml");
    workflow.rsplit_once("run: |\n").unwrap().1.to_owned()
}

#[test]
fn the_workflow_comments_once_and_then_edits_its_comment() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let authority = Authority::new();
    let leaf = authority.server();
    std::fs::write(folder.join("authority.pem"), authority.pem()).unwrap();
    std::fs::write(folder.join("server.pem"), leaf.pem + &leaf.key).unwrap();
    let mut server = Command::new(python())
        .arg(root().join("tests/requests/github.py"))
        .args([root().join(DESCRIPTION), folder.join("server.pem"), folder.join("log")])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut said = BufReader::new(server.stdout.take().unwrap());
    let mut port = String::new();
    said.read_line(&mut port).unwrap();

    for comment in ["<!-- countersign -->\n**Not yet:** é `x`\n", "<!-- countersign -->\n@done\n"]
    {
        std::fs::write(folder.join("comment.md"), comment).unwrap();
        let mut step = Command::new("bash");
        // As the runner starts it.
        step.args(["--noprofile", "--norc", "-eo", "pipefail", "-c", &commands()])
            .current_dir(folder)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap())
            .env("HOME", folder)
            .env("SSL_CERT_FILE", folder.join("authority.pem"))
            .env("GH_HOST", format!("127.0.0.1:{}", port.trim()))
            .env("GH_ENTERPRISE_TOKEN", "none")
            .env("GH_TELEMETRY", "false")
            .env("GH_NO_UPDATE_NOTIFIER", "1")
            .envs([("PR", "12"), ("ISSUES", "repos/shop/web/issues")]);
        run(&mut step);
    }

    drop(server.stdin.take());
    let mut comments = String::new();
    said.read_to_string(&mut comments).unwrap();
    assert!(server.wait().unwrap().success());
    let log = std::fs::read_to_string(folder.join("log")).unwrap();
    let lines: Vec<&str> = log.lines().map(str::trim_end).collect();
    assert_eq!(lines, ["GET 200", "POST 201", "GET 200", "PATCH 200"]);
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
