//! A project that a released program wrote still opens, complete: plans in every state, approvals,
//! receipts, keys and ledgers. `fixtures/releases/` has one archive for each release, named after its
//! commit. Approvals in it hold for a hundred years.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;
use serde_json::Value;

/// What the release said of its project.
#[derive(Deserialize)]
struct Made {
    /// State of each plan.
    states: BTreeMap<String, String>,
}

struct Project {
    root: tempfile::TempDir,
    made: Made,
}

/// How a command ended.
#[derive(Debug)]
struct Run {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

impl Run {
    #[track_caller]
    fn exits(self, code: i32) -> Self {
        assert_eq!(self.code, Some(code), "{self:#?}");
        self
    }

    #[track_caller]
    fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:#?}"))
    }
}

impl Project {
    fn of(release: &str) -> Self {
        let root = tempfile::tempdir().unwrap();
        let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/releases");
        let unpacked = Command::new("tar")
            .args(["--no-same-owner", "-xzf"])
            .arg(releases.join(format!("{release}.tar.gz")))
            .arg("-C")
            .arg(root.path())
            .status();
        assert!(unpacked.unwrap().success());
        for private in ["state", "keys"] {
            let path = root.path().join(private);
            let closed = Command::new("chmod").args(["-R", "go-rwx"]).arg(path).status();
            assert!(closed.unwrap().success());
        }
        fs::create_dir(root.path().join("home")).unwrap();
        let config = root.path().join("shop/countersign.toml");
        let text = fs::read_to_string(&config).unwrap();
        fs::write(&config, text.replace("@ROOT@", root.path().to_str().unwrap())).unwrap();
        let made = fs::read(root.path().join("made.json")).unwrap();
        Self { made: serde_json::from_slice(&made).unwrap(), root }
    }

    fn path(&self, below: &str) -> PathBuf {
        self.root.path().join("shop").join(below)
    }

    fn run(&self, arguments: &[&str]) -> Run {
        let output = Command::new(env!("CARGO_BIN_EXE_countersign"))
            .args(arguments)
            .current_dir(self.root.path().join("shop"))
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap())
            .env("HOME", self.root.path().join("home"))
            .env("COUNTERSIGN_STATE", self.root.path().join("state"))
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
        Run { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
    }

    fn plan(&self, name: &str) -> (Vec<u8>, Value) {
        let bytes = fs::read(self.path(&format!("plans/{name}/plan.json"))).unwrap();
        let document = serde_json::from_slice(&bytes).unwrap();
        (bytes, document)
    }

    /// The files of the target are those of the plan's bytes.
    fn is_written(&self, name: &str) {
        let (_, document) = self.plan(name);
        let target = document.pointer("/effect/target/path").and_then(Value::as_str).unwrap();
        for file in document.pointer("/effect/files").and_then(Value::as_array).unwrap() {
            let path = self.path(&format!("{target}/{}", file["path"].as_str().unwrap()));
            assert_eq!(fs::read_to_string(path).ok().as_deref(), file["after"].as_str(), "{name}");
        }
    }

    /// The receipts of a ledger, all of them verified.
    fn receipts(&self, ledger: &[&str], count: usize) {
        let log = self.run(&[&["log", "-o", "json"], ledger].concat()).exits(0).json();
        let log = log.as_array().unwrap();
        assert_eq!(log.len(), count, "{ledger:?}");
        assert!(log.iter().all(|receipt| receipt["verified"] == true), "{log:#?}");
    }
}

#[test]
fn data_from_the_first_release_is_still_usable() {
    let project = Project::of("e29c005");
    project.run(&["trust", "check"]).exits(0);
    let states = project.run(&["status", "-o", "json"]).exits(0).json();
    let states: BTreeMap<&str, &str> = states
        .as_array()
        .unwrap()
        .iter()
        .map(|plan| (plan["plan"].as_str().unwrap(), plan["state"].as_str().unwrap()))
        .collect();

    for (name, state) in &project.made.states {
        let plan = format!("plans/{name}");
        for format in ["text", "markdown", "json"] {
            project.run(&["review", &plan, "-o", format]).exits(0);
        }
        let denied = if name == "denied" { 10 } else { 0 };
        project.run(&["policy", "check", &plan]).exits(denied);
        assert_eq!(states[plan.as_str()], state, "{name}");
    }
    project.receipts(&[], 2);
    project.receipts(&["--env", "test"], 4);
    project.receipts(&["--env", "prod", "--target", "parts"], 1);
    project.receipts(&["--env", "shared"], 1);
    for ledger in [&[][..], &["--env", "test"], &["--env", "shared"]] {
        project.run(&[&["ledger", "show"], ledger].concat()).exits(0);
    }
    for (name, code) in [
        ("applied", 12),
        ("applied-by-two", 12),
        ("resumed", 12),
        ("given-up", 12),
        ("planned", 11),
        ("denied", 10),
        ("rejected", 12),
    ] {
        project.run(&["apply", &format!("plans/{name}"), "--trusted", "."]).exits(code);
    }
    for (name, more) in [
        ("approved", &[][..]),
        ("approved-by-ssh-keygen", &[]),
        ("data-loss", &[]),
        ("shared-approved", &["--commit"]),
    ] {
        let plan = format!("plans/{name}");

        project.run(&["verify", &plan, "--trusted", ".", "--live"]).exits(0);
        let apply = [&["apply", &plan, "--trusted", "."], more].concat();
        project.run(&apply).exits(0);
        project.is_written(name);
        project.run(&apply).exits(12);
    }

    project.run(&["apply", "plans/half", "--trusted", "."]).exits(15);
    project.run(&["apply", "plans/half", "--trusted", ".", "--resume"]).exits(0);
    project.is_written("half");
    project.receipts(&[], 5);
    project.receipts(&["--env", "prod", "--target", "parts"], 2);
    project.receipts(&["--env", "shared"], 2);
}

#[test]
fn a_plan_of_the_first_release_can_be_planned_again() {
    let project = Project::of("e29c005");
    project.run(&["plan", "--again", "plans/planned"]).exits(0);
    let (_, document) = project.plan("planned");
    assert_eq!(document["rules"], 2);
    assert_eq!(document["proposal"]["name"], "planned");
}

#[test]
fn plans_of_every_kind_from_the_second_release_keep_their_state_and_approvals() {
    let project = Project::of("5b2bde3");
    for (name, state) in &project.made.states {
        let plan = format!("plans/{name}");
        let review = project.run(&["review", &plan, "-o", "json"]).exits(0).json();
        assert_eq!(review[0]["verdict"].is_object(), state == "ready", "{name}");
        let status =
            project.run(&["status", &plan, "--trusted", ".", "-o", "json"]).exits(0).json();
        assert_eq!(status[0]["state"], state.as_str(), "{status:#}");
    }
    for name in ["undo-open", "withdrawn-open"] {
        project.run(&["apply", &format!("plans/{name}"), "--trusted", ".", "--commit"]).exits(0);
        project.is_written(name);
    }
    fs::write(project.path("policies/more.json"), "{\"more\": 1}").unwrap();
    let refused = project.run(&["verify", "plans/agent-open", "--trusted", "."]).exits(12);
    assert!(refused.stderr.contains("other policies"), "{refused:#?}");
}
