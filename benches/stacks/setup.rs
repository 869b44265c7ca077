//! A LocalStack account with one stack for `aws` and one for the release build's project.

use std::fs;
use std::path::Path;
use std::process::Command;

use countersign_core::document::ids::Digest;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::files;
use serde_json::{Map, Value, json};

use crate::aws_cli::{Names, Steps};
use crate::process::{Used, ends};
use crate::support::localstack;
use crate::support::proxy::Proxy;
use crate::support::stacks::{Account, REGION};

/// Thresholds that let a plan of any size pass the built-in rules.
const SETTINGS: &str = r#"{"settings": {"max_changes": 1000000}}"#;
const THEIRS: &str = "shop-theirs";
const OURS: &str = "shop-ours";

pub(crate) struct Scene {
    root: tempfile::TempDir,
    account: Account,
    proxy: Proxy,
}

impl Scene {
    /// An account without stacks, and a project for it.
    pub(crate) fn new() -> Self {
        let address = localstack::address().trim_start_matches("http://");
        let proxy = Proxy::new(address.parse().expect("it is an address"));
        let root = tempfile::tempdir().expect("a temporary directory");
        let scene = Self { root, account: Account::new(), proxy };
        let at = scene.root.path();
        fs::create_dir(at.join("project")).expect("a directory");
        let top = files::open_folder(at).expect("the directory opens");
        let keys = top.ensure_private_folder("keys").expect("a directory for keys");
        SecretKey::create(&keys, "carol", "carol", &[1; 32]).expect("a key is made");
        let endpoint = scene.endpoint();
        let target = ["init", "--stack", "shop-*", "--region", REGION, "--endpoint", &endpoint];
        let person = ["--person", "carol", "--key", "../keys/carol.pub"];
        scene.countersign(&[&target[..], &person[..]].concat());
        for entry in fs::read_dir(at.join("project/policies")).into_iter().flatten() {
            fs::remove_file(entry.expect("an entry").path()).expect("the example rule goes");
        }
        scene.write("policies/settings.json", SETTINGS);
        scene
    }

    fn endpoint(&self) -> String {
        format!("http://{}", self.proxy.address())
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.root.path().join("project").join(name);
        fs::create_dir_all(path.parent().expect("it has one")).expect("a directory");
        fs::write(path, text).expect("it is written");
    }

    /// Makes both stacks.
    pub(crate) fn make(&self, count: usize) {
        for stack in [THEIRS, OURS] {
            self.account.deploy("CreateStack", stack, &template(count, 0));
        }
    }

    /// How many requests came since this was asked last.
    pub(crate) fn take_requests(&self) -> usize {
        self.proxy.take_requests().len()
    }

    /// What a person does with `aws`, all of its processes together.
    pub(crate) fn by_hand(&self, steps: Steps, version: usize) -> Used {
        self.write("theirs.json", &template(crate::FEW, version).to_string());
        // What one way leaves for the next has a name of its own.
        let kept = matches!(steps, Steps::LeastPlan | Steps::LeastApply);
        let change_set = format!("by-hand-{}-{version}", if kept { "kept" } else { "seen" });
        let names = Names { stack: THEIRS, change_set: &change_set, template: "theirs.json" };
        let python = Path::new(env!("CARGO_MANIFEST_DIR")).join(".cache/localstack/bin/python");
        let mut all = Used::default();
        for line in steps.lines(&names) {
            let mut command = Command::new(&python);
            command.args(["-m", "awscli"]).args(&line);
            let used = self.run(command);
            all.wall += used.wall;
            all.cpu += used.cpu;
        }
        all
    }

    /// `countersign plan` of this version of the stack.
    pub(crate) fn plan(&self, count: usize, version: usize) -> Used {
        self.write("ours.json", &template(count, version).to_string());
        let name = name(version);
        self.countersign(&["plan", "-f", "ours.json", "--stack", OURS, "--name", &name])
    }

    /// `countersign plan` of a stack that is not there.
    pub(crate) fn plan_new(&self, count: usize) -> Used {
        self.write("new.json", &template(count, 0).to_string());
        self.countersign(&["plan", "-f", "new.json", "--stack", "shop-new", "--name", "new"])
    }

    /// `countersign apply` of a plan, which is approved before.
    pub(crate) fn apply(&self, version: usize) -> Used {
        let place = format!("plans/{}", name(version));
        let path = self.root.path().join("project").join(&place).join("plan.json");
        let digest = Digest::of(&fs::read(path).expect("plan.json is there")).to_string();
        self.countersign(&["approve", &place, "--digest", &digest, "--key", "../keys/carol"]);
        let _approving = self.take_requests();
        self.countersign(&["apply", &place, "--trusted", "."])
    }

    fn countersign(&self, arguments: &[&str]) -> Used {
        let mut command = Command::new(env!("CARGO_BIN_EXE_countersign"));
        command.args(arguments);
        self.run(command)
    }

    /// Runs a program in the project, which must succeed.
    fn run(&self, mut command: Command) -> Used {
        let root = self.root.path();
        command.current_dir(root.join("project")).env_clear();
        command.env("HOME", root).env("COUNTERSIGN_STATE", root.join("state"));
        command.env("AWS_ACCESS_KEY_ID", &self.account.0).env("AWS_SECRET_ACCESS_KEY", "secret");
        command.env("AWS_REGION", REGION).env("AWS_DEFAULT_REGION", REGION);
        // Countersign takes no address from here.
        command.env("AWS_ENDPOINT_URL", self.endpoint());
        command.env("PATH", std::env::var_os("PATH").unwrap_or_default());
        ends(command, root, 0)
    }
}

fn name(version: usize) -> String {
    format!("version-{version}")
}

/// So many topics, all of which say their version.
fn template(count: usize, version: usize) -> Value {
    let topic = |at: usize| {
        let shown = json!({"Fn::Sub": format!("${{Shop}} {at} {version}")});
        let topic = json!({"Type": "AWS::SNS::Topic", "Properties": {"DisplayName": shown}});
        (format!("T{at}"), topic)
    };
    let resources: Map<String, Value> = (0..count).map(topic).collect();
    let shop = json!({"Type": "String", "Default": "shop"});
    json!({"Parameters": {"Shop": shop}, "Resources": resources})
}
