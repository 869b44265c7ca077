//! Compares plan and apply of a root module with plain OpenTofu: `cargo bench --bench modules`.
//!
//! All 1,000 resources change: first `terraform_data`, which needs no provider and so maximizes
//! Countersign's share, then the test provider's files. A wrapper script records OpenTofu's CPU
//! time; the rest is Countersign's. Timings are not asserted. Needs `tests/install`.
//! Last, `plan` with the AWS provider is compared with `init` and `plan` in a new clone; `-- --aws`
//! measures only that. Neither side hashes the provider, which `tests/install` puts behind a script.
//! `-- --rounds N` defaults to 3.
#![expect(clippy::expect_used, reason = "a measurement stops at the first surprise")]

#[path = "../folders/process.rs"]
#[allow(dead_code, reason = "another bench's, of which this uses a part")]
mod process;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use countersign_core::document::ids::Digest;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::files;

use process::{Used, ends};

const RESOURCES: usize = 1_000;
const SETTINGS: &str = r#"{"settings": {"max_changes": 1000000}}"#;

const AWS_PROVIDER: &str = r#"provider "aws" {
  region                      = "us-east-1"
  access_key                  = "test"
  secret_key                  = "test"
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
}
"#;

/// A project with one module, and a program that says what it took.
struct Scene {
    root: tempfile::TempDir,
    kind: Kind,
}

/// What one command took, and how much of it its programs did.
struct Row {
    work: &'static str,
    used: Used,
    program: Duration,
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let named = arguments.iter().position(|argument| argument == "--rounds");
    let rounds = named.and_then(|at| arguments.get(at + 1)?.parse().ok()).unwrap_or(3);
    if !arguments.iter().any(|argument| argument == "--aws") {
        for kind in [Kind::Data, Kind::File] {
            measure(kind, rounds);
        }
    }
    measure_aws(rounds);
}

/// A large provider, whose checksum and start take most of the time. Nothing is sent to AWS.
fn measure_aws(rounds: usize) {
    let scene = Scene::new(Kind::Aws);
    println!(
        "\n| AWS provider: `plan` | the program's `init` and `plan` | ratio |\n|---:|---:|---:|"
    );
    for _ in 0..rounds {
        let alone = scene.root.path().join("alone");
        for name in ["main.tf", ".terraform.lock.hcl"] {
            fs::copy(scene.path(name), alone.join(name)).expect("a copy");
        }
        let own =
            scene.alone("", &["init"]).used.cpu + scene.alone("", &["plan", "-out=saved"]).used.cpu;
        fs::remove_dir_all(alone.join(".terraform")).expect("it is removed");
        let [ours, own] =
            [scene.countersign("", &["plan"]).used.cpu, own].map(|time| time.as_secs_f64());
        println!("| {ours:.1} s | {own:.1} s | {:.2} |", ours / own);
    }
}

/// What the resources are.
#[derive(Clone, Copy)]
enum Kind {
    /// `terraform_data`.
    Data,
    /// `shelf_file`.
    File,
    /// `aws_sqs_queue`.
    Aws,
}

fn measure(kind: Kind, rounds: usize) {
    let scene = Scene::new(kind);
    let mut rows = Vec::new();
    scene.module(0);
    for round in 0..=rounds {
        scene.module(round);
        let name = format!("plan-{round}");
        let place = format!("plans/{name}");
        let planned = scene.countersign("plan", &["plan", "--name", &name]);
        let digest = Digest::of(&fs::read(scene.path(&place).join("plan.json")).expect("a plan"));
        let digest = digest.to_string();
        scene.countersign("", &["approve", &place, "--digest", &digest, "--key", "../keys/carol"]);
        let applied = scene.countersign("apply", &["apply", &place, "--trusted", "."]);
        // The first one makes the resources, and changes none.
        if round > 0 {
            rows.extend([planned, applied]);
        }
    }
    fs::copy(scene.path("main.tf"), scene.root.path().join("alone/main.tf")).expect("a copy");
    scene.alone("", &["init"]);
    scene.alone("", &["apply", "-auto-approve"]);
    for round in 0..rounds {
        let text = kind.text(round);
        fs::write(scene.root.path().join("alone/main.tf"), text).expect("it is written");
        rows.push(scene.alone("the program's plan", &["plan", "-out=saved"]));
        rows.push(scene.alone("the program's apply", &["apply", "saved"]));
    }
    scene.allow_saved_plans();
    for round in 0..rounds {
        scene.module(round);
        let tofu = scene.root.path().join("bin/tofu");
        scene.ended("", &tofu, "project", &["plan", "-out=../saved"]);
        // The time of the program is that of its `show`.
        let line = ["plan", "--saved-plan", "../saved", "--trusted", ".", "--name", "saved"];
        rows.push(scene.countersign("plan --saved-plan", &line));
        fs::remove_dir_all(scene.path("plans/saved")).expect("the plan goes");
    }
    let name = kind.name();
    println!(
        "\n| {name} | wall | own processor time | that of the program |\n|---|---:|---:|---:|"
    );
    for Row { work, used, program } in rows {
        let own = used.cpu.saturating_sub(program);
        let [wall, own, program] = [used.wall, own, program].map(|time| time.as_secs_f64());
        println!("| {work} | {wall:.2} s | {own:.2} s | {program:.2} s |");
    }
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Data => "terraform_data",
            Self::File => "shelf_file",
            Self::Aws => "aws_sqs_queue",
        }
    }

    fn text(self, version: usize) -> String {
        let text = format!("\"${{count.index}} in version {version}\"");
        let (head, members) = match self {
            Self::Data => ("", format!("input = {text}")),
            Self::Aws => (AWS_PROVIDER, "name = \"q${count.index}\"".to_owned()),
            Self::File => (
                "terraform {\n  required_providers {\n    shelf = { source = \"example.invalid/test/shelf\" }\n  }\n}\n",
                format!("name = \"f${{count.index}}\"\n  content = {text}"),
            ),
        };
        let name = self.name();
        let count = if matches!(self, Self::Aws) { 10 } else { RESOURCES };
        format!("{head}resource \"{name}\" \"one\" {{\n  count = {count}\n  {members}\n}}\n")
    }
}

impl Scene {
    fn new(kind: Kind) -> Self {
        let root = tempfile::tempdir().expect("a temporary directory");
        let at = root.path();
        for folder in ["project", "alone", "bin", "shelf"] {
            fs::create_dir(at.join(folder)).expect("a directory");
        }
        let script = format!(
            "#!/bin/sh\n{} \"$@\"\ncode=$?\ntimes >> {}/times\nexit $code\n",
            installed("env/bin/tofu").display(),
            at.display()
        );
        let mirror = installed(if matches!(kind, Kind::Aws) { "env/plugins" } else { "providers" });
        let settings = format!(
            "provider_installation {{\n  filesystem_mirror {{\n    path = \"{}\"\n  }}\n}}\n",
            mirror.display()
        );
        fs::write(at.join(".terraformrc"), settings).expect("settings");
        let tofu = at.join("bin/tofu");
        fs::write(&tofu, script).expect("a script");
        fs::set_permissions(&tofu, fs::Permissions::from_mode(0o755)).expect("it can be run");
        let top = files::open_folder(at).expect("the directory opens");
        let keys = top.ensure_private_folder("keys").expect("a directory for keys");
        SecretKey::create(&keys, "carol", "carol", &[1; 32]).expect("a key is made");
        let scene = Self { root, kind };
        scene.module(0);
        // It writes the lock file.
        scene.ended("", &tofu, "project", &["init"]);
        let person = ["--person", "carol", "--key", "../keys/carol.pub"];
        scene.countersign("", &[&["init", "--opentofu", "."], &person[..]].concat());
        for entry in fs::read_dir(scene.path("policies")).into_iter().flatten() {
            fs::remove_file(entry.expect("an entry").path()).expect("the example rule goes");
        }
        fs::write(scene.path("policies/settings.json"), SETTINGS).expect("settings");
        scene
    }

    /// Saved plans need a repository.
    fn allow_saved_plans(&self) {
        let (file, kind) = (self.path("countersign.toml"), "kind = \"opentofu\"\n");
        let settings = fs::read_to_string(&file).expect("settings");
        let allowed = settings.replace(kind, &format!("{kind}allow = [\"saved-plan\"]\n"));
        fs::write(file, allowed).expect("it is written");
        let commit =
            ["-c", "user.name=carol", "-c", "user.email=carol@localhost", "commit", "-m", "All"];
        for line in [&["init"][..], &["add", "main.tf", "countersign.toml"], &commit] {
            self.ended("", Path::new("git"), "project", line);
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join("project").join(name)
    }

    fn module(&self, version: usize) {
        fs::write(self.path("main.tf"), self.kind.text(version)).expect("it is written");
    }

    fn countersign(&self, work: &'static str, arguments: &[&str]) -> Row {
        self.ended(work, Path::new(env!("CARGO_BIN_EXE_countersign")), "project", arguments)
    }

    fn alone(&self, work: &'static str, arguments: &[&str]) -> Row {
        self.ended(work, &self.root.path().join("bin/tofu"), "alone", arguments)
    }

    fn ended(&self, work: &'static str, program: &Path, folder: &str, arguments: &[&str]) -> Row {
        let (at, times) = (self.root.path(), self.root.path().join("times"));
        fs::write(&times, "").expect("nothing was noted yet");
        let mut command = Command::new(program);
        let path = std::env::var("PATH").expect("a path");
        command.args(arguments).current_dir(at.join(folder)).env_clear();
        command.env("PATH", format!("{}/bin:{path}", at.display())).env("HOME", at);
        command.env("COUNTERSIGN_STATE", at.join("state")).env("CHECKPOINT_DISABLE", "1");
        command.env("SHELF_ROOT", at.join("shelf"));
        let used = ends(command, at, 0);
        let noted = fs::read_to_string(times).expect("times were noted");
        Row { work, used, program: noted.split_whitespace().map(time).sum() }
    }
}

/// `1m2.34s`, as a shell says it.
fn time(text: &str) -> Duration {
    let parts = text.strip_suffix('s').and_then(|text| text.split_once('m'));
    let (minutes, seconds) = parts.expect("minutes and seconds");
    let seconds = seconds.parse().map(Duration::from_secs_f64).expect("seconds");
    Duration::from_secs(60 * minutes.parse::<u64>().expect("minutes")) + seconds
}

/// Something that `tests/install` puts into `.cache`.
fn installed(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(".cache").join(name)
}
