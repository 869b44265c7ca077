//! Joining a project: `init` in a clone creates missing keys and explains how to enrol them,
//! committed receipts show what was applied, and projects with the same name share no state.

use std::fs;
use std::process::Command;

use super::shop::{Run, Shop, copy, fixtures};

/// One person's machine, with a copy of alice's project as a clone has it.
struct Colleague<'s> {
    shop: &'s Shop,
    name: &'static str,
}

impl<'s> Colleague<'s> {
    fn new(shop: &'s Shop, name: &'static str, seed: u8) -> Self {
        copy(&shop.path("shop"), &shop.path(name).join("clones/shop"));
        shop.key(&format!("{name}/.ssh"), "id_ed25519", seed);
        Self { shop, name }
    }

    fn command(&self, folder: &str, line: &[&str]) -> Command {
        let home = self.shop.path(self.name);
        let mut command = self.shop.command(line);
        command.current_dir(home.join("clones/shop").join(folder));
        command.env("HOME", &home).env("COUNTERSIGN_STATE", home.join("state"));
        command
    }

    fn run_in(&self, folder: &str, line: &[&str]) -> Run {
        self.shop.finish(line, self.command(folder, line))
    }

    fn run(&self, line: &[&str]) -> Run {
        self.run_in("", line)
    }

    /// The lines that `init` prints to enrol somebody, run as they stand by a shell.
    fn enrols(&self, init: &Run) -> usize {
        let lines = init.stdout.lines().filter_map(|line| line.strip_prefix("  countersign "));
        let mut count = 0;
        for line in lines {
            let script = format!("{} {line}", env!("CARGO_BIN_EXE_countersign"));
            let mut command = Command::new("sh");
            command
                .arg("-c")
                .arg(script)
                .current_dir(self.shop.path(self.name).join("clones/shop"));
            assert!(command.status().unwrap().success(), "{line}");
            count += 1;
        }
        count
    }
}

fn more_web(shop: &Shop) -> String {
    let web = shop.text("shop/manifests/shop/web.yaml").replace("replicas: 3", "replicas: 4");
    shop.write("web.yaml", web);
    shop.path("web.yaml").display().to_string()
}

#[test]
fn a_colleague_joins_by_the_command_that_the_hint_names() {
    let shop = Shop::new();
    let bob = Colleague::new(&shop, "bob", 2);
    let file = more_web(&shop);
    let plan = ["plan", "-f", &file, "--name", "more"];
    let before = fs::read(shop.path("bob/clones/shop/trust.json")).unwrap();
    bob.run(&plan).exits(1).says(&["`countersign init` makes the planner key"]);

    let init = bob.run(&["init"]).exits(0);
    assert!(init.stdout.contains("Joined project shop"), "{init:#?}");
    let after = fs::read(shop.path("bob/clones/shop/trust.json")).unwrap();
    assert_eq!(before, after, "nothing in the project is changed");
    assert!(!shop.path("bob/state/ledgers").exists(), "an empty ledger lets approvals count again");
    // Now there is a key, and trust.json does not know it; the hint still works.
    bob.run(&plan).exits(1).says(&["may not sign here", "`countersign init` prints the commands"]);
    let again = bob.run_in("manifests/shop", &["init"]).exits(0);
    assert!(again.stdout.contains("existed"), "{again:#?}");

    assert_eq!(bob.enrols(&again), 3);
    bob.run(&plan).exits(0);
    let last = bob.run(&["init"]).exits(0);
    assert_eq!(bob.enrols(&last), 0, "{last:#?}");
    // Bob's planner is his own: he does not count as an approver of what it planned for somebody.
    let planned = shop.text("bob/clones/shop/plans/more/plan.json");
    assert!(planned.contains("\"planner\":\"bob-planner\""), "{planned}");
}

#[test]
fn enrolment_steps_are_machine_readable() {
    let shop = Shop::new();
    let bob = Colleague::new(&shop, "bob", 2);
    let told = bob.run(&["init", "-o", "json"]).exits(0).json();
    assert_eq!((&told["project"], &told["person"]), (&"shop".into(), &"bob".into()));
    assert_eq!(told["enrol"].as_array().unwrap().len(), 3);
    assert_eq!(told["machines"][0]["principal"], serde_json::Value::Null);
}

#[test]
fn a_second_machine_of_the_same_person_adds_keys_to_the_same_principals() {
    let shop = Shop::new();
    let laptop = Colleague::new(&shop, "laptop", 1);
    let init = laptop.run(&["init"]).exits(0);
    for part in ["trust add planner --key 'ssh-ed25519 ", "trust add applier --key 'ssh-ed25519 "] {
        assert!(init.stdout.contains(part), "{init:#?}");
    }
    assert_eq!(laptop.enrols(&init), 2, "alice's own key is enrolled");
    let file = more_web(&shop);
    laptop.run(&["plan", "-f", &file, "--name", "more"]).exits(0);
}

#[test]
fn a_missing_personal_key_is_reported() {
    let shop = Shop::new();
    let other = Colleague::new(&shop, "other", 1);
    let init = other.run(&["init", "--person", "bob"]).exits(0);
    assert!(init.stdout.contains("bob          has no key here"), "{init:#?}");
    shop.key("other/keys", "bob", 7);
    let init = other.run(&["init", "--person", "bob", "--key", "../../keys/bob.pub"]).exits(0);
    assert_eq!(other.enrols(&init), 3);
    // A key that is somebody else's is refused, and so is the name of a machine.
    let line = ["init", "--person", "carol", "--key", "../../keys/bob.pub"];
    other.run(&line).exits(1).says(&["somebody else's"]);
    other.run(&["init", "--person", "planner"]).exits(1).says(&["is a machine"]);
    other.run(&["init", "--name", "other"]).exits(1).says(&["holds project shop"]);
}

#[test]
fn a_revoked_key_of_a_machine_is_named_with_its_file() {
    let shop = Shop::new();
    let key = shop.text("state/keys/shop/planner.pub");
    let told = shop.run(&["trust", "show"]).exits(0).stdout;
    let (_, planner) = told.split_once("planner  machine").unwrap();
    let fingerprint = planner.split_whitespace().find(|word| word.starts_with("SHA256:")).unwrap();
    shop.run(&["trust", "revoke", fingerprint]).exits(0);
    let run = shop.run(&["init"]).exits(0);
    assert!(run.stdout.contains("REVOKED"), "{run:#?}");
    let file = shop.path("state/keys/shop/planner");
    assert!(run.stdout.contains(&file.display().to_string()), "{run:#?}");
    fs::remove_file(&file).unwrap();
    fs::remove_file(shop.path("state/keys/shop/planner.pub")).unwrap();
    let run = shop.run(&["init"]).exits(0);
    assert!(run.stdout.contains("countersign trust add planner --key"), "{run:#?}");
    assert_ne!(shop.text("state/keys/shop/planner.pub"), key);
}

#[test]
fn a_clone_knows_by_the_receipts_what_was_applied() {
    let shop = Shop::approved();
    shop.run(&["apply", "plans/scale-web", "--trusted", "."]).exits(0);
    let bob = Colleague::new(&shop, "bob", 2);
    let state = |more: &[&str]| {
        let line = [&["status", "-o", "json"], more].concat();
        bob.run(&line).exits(0).json()[0]["state"].clone()
    };
    assert_eq!(state(&[]), "applied");
    let run = bob.run(&["status", "-v"]).exits(0);
    assert!(run.stdout.contains("by applier at "), "{run:#?}");
    // A receipt that nobody's applier signed says nothing.
    let folder = shop.path("bob/clones/shop/plans/scale-web/receipts");
    let name = fs::read_dir(&folder).unwrap().next().unwrap().unwrap().path();
    let text = fs::read_to_string(&name).unwrap();
    fs::write(&name, text.replacen("\"sig\":\"", "\"sig\":\"A", 1)).unwrap();
    assert_eq!(state(&[]), "stale", "the directory is as it was applied");
    let run = bob.run(&["status", "-v"]).exits(0);
    assert!(run.stdout.contains("Not counted: receipts/"), "{run:#?}");
}

#[test]
fn a_plan_is_stale_once_its_folder_has_changed() {
    let shop = Shop::planned();
    let state = || shop.run(&["status", "-o", "json"]).exits(0).json()[0].clone();
    assert_eq!(state()["state"], "waiting");
    let web = shop.text("shop/manifests/shop/web.yaml");
    shop.write("shop/manifests/shop/web.yaml", web.replace("replicas: 3", "replicas: 7"));
    let stale = state();
    assert_eq!((&stale["state"], &stale["refusals"][0]["code"]), (&"stale".into(), &13.into()));
    assert!(!stale["next"].as_str().unwrap().is_empty());
    let run = shop.run(&["status", "--state", "stale", "-v"]).exits(0);
    assert!(run.stdout.contains("/spec/replicas is 7, was 3 when planned"), "{run:#?}");
    shop.approve().exits(13).says(&["stale", "/spec/replicas is 7", "nothing was signed"]);
    assert_eq!(shop.names("shop/plans/scale-web/approvals"), Vec::<String>::new());
    let reject = ["reject", "plans/scale-web", "--reason", "it is old"];
    shop.run(&reject).exits(0);
    // What the plan does not touch may change.
    shop.write("shop/manifests/shop/web.yaml", &web);
    let note = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: note, namespace: shop}\n";
    shop.write("shop/manifests/shop/note.yaml", note);
    std::thread::sleep(std::time::Duration::from_millis(1100));
    shop.approve().exits(0);
    assert_eq!(state()["state"], "ready");
}

#[test]
fn a_decision_lists_the_files_to_commit() {
    let shop = Shop::planned();
    let run = shop.approve().exits(0);
    assert!(run.stdout.ends_with("Next: countersign status plans/scale-web\n"), "{run:#?}");
    fs::create_dir(shop.path("shop/.git")).unwrap();
    let run = shop.approve().exits(0);
    let commit = "git add plans/scale-web && git commit -m \"Approve scale-web\"\n";
    assert!(run.stdout.ends_with(commit), "{run:#?}");
}

#[test]
fn two_projects_of_one_name_have_a_ledger_each() {
    let shop = Shop::approved();
    shop.run(&["trust", "renew"]).exits(0);
    shop.run(&["apply", "plans/scale-web", "--trusted", "."]).exits(0);
    copy(&fixtures().join("shop"), &shop.path("client/shop/manifests"));
    let run = |line: &[&str]| {
        let mut command = shop.command(line);
        command.current_dir(shop.path("client/shop"));
        shop.finish(line, command).exits(0)
    };
    run(&["init"]);
    run(&["plan", "-f", &more_web(&shop), "--name", "more"]);
    let bytes = fs::read(shop.path("client/shop/plans/more/plan.json")).unwrap();
    let digest = countersign_core::document::ids::Digest::of(&bytes).to_string();
    run(&["approve", "plans/more", "--digest", &digest]);
    run(&["apply", "plans/more", "--trusted", "."]);
    assert_eq!(shop.names("state/ledgers").len(), 2);
}

#[test]
fn a_project_without_an_id_keeps_the_ledger_of_its_name() {
    let shop = Shop::new();
    let toml = shop.text("shop/countersign.toml");
    let id = toml.lines().find(|line| line.starts_with("id = ")).unwrap();
    shop.write("shop/countersign.toml", toml.replace(id, ""));
    shop.run(&["ledger", "show"]).exits(18).says(&["state/ledgers/shop "]);
    shop.run(&["ledger", "create"]).exits(0);
    assert!(shop.path("state/ledgers/shop/head.json").exists());
}

#[test]
fn rights_of_an_agent_on_stacks_are_to_make_change_sets_and_no_more() {
    let shop = Shop::bare();
    shop.run(&["init"]).exits(0);
    let toml = shop.text("shop/countersign.toml");
    shop.write("shop/countersign.toml", format!("{toml}\n{STACKS}"));
    shop.run(&["init", "--agent"]).exits(0);
    let text = shop.text("shop/agent/prod-stacks.json");
    let policy: serde_json::Value = serde_json::from_str(&text).unwrap();
    for forbidden in
        ["Execute", "DeleteStack", "UpdateStack", "CreateStack", "SetStackPolicy", ":*\""]
    {
        assert!(!text.contains(forbidden), "{forbidden} is in {text}");
    }
    let statements = policy["Statement"].as_array().unwrap();
    let made = statements.iter().find(|one| one["Action"][0] == "cloudformation:CreateChangeSet");
    let made = made.unwrap();
    assert_eq!(made["Condition"]["StringLike"]["cloudformation:ChangeSetName"], "countersign-*");
    let stack = "arn:aws-cn:cloudformation:cn-north-1:123456789012:stack/shop-*/*";
    assert_eq!(made["Resource"], serde_json::json!([stack]));
    assert!(text.contains("arn:aws-cn:s3:::shop-templates/countersign/*"));
}

const STACKS: &str = "\
[environments.prod.targets.stacks]
kind = \"cloudformation\"
account = \"123456789012\"
region = \"cn-north-1\"
stacks = [\"shop-*\"]
bucket = \"shop-templates\"
";
