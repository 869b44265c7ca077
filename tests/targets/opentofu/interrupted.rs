//! Partial applies, and resuming them.

use std::process::Child;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use super::harness::{World, programs, usual};
use crate::support::state_server::StateServer;

/// The second takes long enough to be in the way.
fn slow(milliseconds: u32) -> String {
    format!(
        "resource \"shelf_file\" \"one\" {{\n  name = \"one\"\n}}\n\
         resource \"shelf_file\" \"two\" {{\n  name     = \"two\"\n  content  = shelf_file.one.id\n  delay_ms = {milliseconds}\n}}\n\
         resource \"shelf_file\" \"three\" {{\n  name    = \"three\"\n  content = shelf_file.two.id\n}}\n"
    )
}

fn remote(program: &'static str, server: &StateServer, module: &str) -> World {
    let world = World::new(program, &format!("{}{module}", server.backend()));
    world.edit(
        "countersign.toml",
        "kind = \"opentofu\"\n",
        "kind = \"opentofu\"\nlock-seconds = 1\n",
    );
    world
}

fn wait_for(what: &str, mut is: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is() {
        assert!(began.elapsed() < Duration::from_secs(60), "no {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// The program that a process started.
fn child_of(parent: &Child) -> Pid {
    let parent = parent.id().to_string();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        let stat = std::fs::read_to_string(entry.path().join("stat")).unwrap_or_default();
        let Some((head, rest)) = stat.rsplit_once(") ") else { continue };
        let is_program = head.ends_with("(tofu") || head.ends_with("(terraform");
        if is_program && rest.split(' ').nth(1) == Some(&parent) {
            let id = entry.file_name().to_str().unwrap().parse().unwrap();
            return Pid::from_raw(id).unwrap();
        }
    }
    panic!("no program of {parent}");
}

#[test]
fn an_interrupted_apply_leaves_a_valid_state_and_can_be_resumed() {
    for program in usual() {
        for signal in [Signal::INT, Signal::TERM] {
            let server = StateServer::start();
            let world = remote(program, &server, &slow(1500));
            let plan = world.approved();
            let child = world.applying(&plan);
            wait_for("file", || world.shelf("one").is_some());
            kill_process(Pid::from_child(&child), signal).unwrap();
            let run = world.shop.waited(&["apply"], child);
            assert_eq!(run.code, Some(21), "{run:#?}");
            assert!(!server.is_locked());
            assert_eq!(world.shelf("three"), None);
            world.apply(&plan, &[]).exits(0);
            assert_eq!(world.shelf("three").as_deref(), Some("two"));
        }
    }
}

#[test]
fn what_a_killed_program_made_is_not_made_twice() {
    for program in programs() {
        let server = StateServer::start();
        let world = remote(program, &server, &slow(60_000));
        let plan = world.approved();
        let child = world.applying(&plan);
        wait_for("file", || world.shelf("one").is_some());
        // The ledger hears of it a moment later.
        std::thread::sleep(Duration::from_millis(300));
        kill_process(child_of(&child), Signal::KILL).unwrap();
        world.shop.waited(&["apply"], child).exits(25);
        assert!(server.is_locked());
        let locked = world.apply(&plan, &["--resume"]);
        locked.exits(15).says(&["Error acquiring the state lock", "force-unlock"]);
        server.unlock();
        world.shop.write("shelf/one", "there");
        let resumed = world.apply(&plan, &["--resume"]);
        let blocks = resumed.exits(25).stdout;
        assert_eq!(world.shelf("one").as_deref(), Some("there"), "it is not written again");
        world.apply(&plan, &["--abandon", "--reason", "killed"]).exits(0);
        world.write("imports.tf", &blocks);
        assert_eq!(world.change(&world.planned(), "shelf_file.one")["flags"][0], "adopts");
    }
}

#[test]
fn an_unsaved_state_is_saved_on_resume() {
    for program in programs() {
        let server = StateServer::start();
        let world = remote(program, &server, &slow(1000));
        let plan = world.approved();
        let child = world.applying(&plan);
        wait_for("file", || world.shelf("one").is_some());
        server.set_reject_writes(true);
        world.shop.waited(&["apply"], child).exits(25).says(&["errored.tfstate"]);
        let kept = world.shop.names("state/opentofu");
        assert!(kept.iter().any(|name| name.ends_with("errored.tfstate")), "{kept:?}");
        server.set_reject_writes(false);
        server.unlock();
        world.apply(&plan, &["--resume"]).exits(0);
        let kept = world.shop.names("state/opentofu");
        assert!(!kept.iter().any(|name| name.ends_with("errored.tfstate")), "{kept:?}");
        assert!(world.run(&["plan"]).exits(0).stdout.contains("No change"));
    }
}

#[test]
fn a_foreign_lock_is_reported_with_its_holder() {
    let server = StateServer::start();
    let world = remote("tofu", &server, &slow(0));
    let plan = world.approved();
    server.lock();
    world.apply(&plan, &[]).exits(15).says(&["bob@laptop"]);
    assert_eq!(world.shelf("one"), None);
    server.unlock();
    world.apply(&plan, &[]).exits(0);
}

#[test]
fn a_failure_is_reported_and_the_rest_can_be_applied() {
    for program in usual() {
        let world = World::new(program, "resource \"terraform_data\" \"first\" {}\n");
        // A first apply would have made a state, if nothing else.
        world.applied();
        world.module(&["resource \"terraform_data\" \"first\" {}\n", &slow(0)].concat());
        let plan = world.approved();
        world.shop.exports("SHELF_FAIL", "one");
        // Nothing was made, so that the plan holds as it was.
        world.apply(&plan, &[]).exits(20).says(&["The shelf is full"]);
        world.shop.exports("SHELF_FAIL", "two");
        world.apply(&plan, &[]).exits(21).says(&["The shelf is full"]);
        assert!(world.shelf("one").is_some());
        world.shop.exports("SHELF_FAIL", "");
        world.apply(&plan, &["--resume"]).exits(0);
        assert!(world.shelf("two").is_some() && world.shelf("three").is_some());
    }
}

#[test]
fn a_replacement_that_stopped_half_way_goes_on_from_there() {
    for (program, first) in usual().into_iter().flat_map(|one| [(one, false), (one, true)]) {
        let module = |name: &str| {
            format!(
                "resource \"shelf_file\" \"one\" {{\n  name = \"{name}\"\n  lifecycle {{\n    create_before_destroy = {first}\n  }}\n}}\n"
            )
        };
        let world = World::new(program, &module("old"));
        world.applied();
        world.module(&module("new"));
        let plan = world.approved();
        // The new one is there, and the old one is not gone; or the other way round.
        let (switch, name) = if first { ("SHELF_KEEP", "old") } else { ("SHELF_FAIL", "new") };
        world.shop.exports(switch, name);
        world.apply(&plan, &[]).exits(21);
        assert_eq!((world.shelf("old").is_some(), world.shelf("new").is_some()), (first, first));
        world.shop.exports(switch, "");
        world.apply(&plan, &["--resume"]).exits(0);
        assert_eq!((world.shelf("old").is_some(), world.shelf("new").is_some()), (false, true));
    }
}

#[test]
fn an_apply_that_is_given_up_says_what_it_left() {
    let world = World::new("tofu", &slow(0));
    let plan = world.approved();
    world.shop.exports("SHELF_FAIL", "two");
    world.apply(&plan, &[]).exits(21);
    let given_up = world.apply(&plan, &["--abandon", "--reason", "another way"]);
    assert!(given_up.stdout.contains("(1 written, 2 not)"), "{given_up:#?}");
    world.shop.exports("SHELF_FAIL", "");
    world.applied();
}

/// `one` is created, and then a provisioner runs until it is stopped.
fn in_provisioner(server: &StateServer, uses_terragrunt: bool) -> (World, String, Child) {
    let module = r#"
resource "shelf_file" "one" { name = "one" }
resource "terraform_data" "run" {
  input = shelf_file.one.id
  provisioner "local-exec" { command = "touch $SHELF_ROOT/begun; exec sleep 100" }
}
"#;
    let world = remote("tofu", server, module);
    if uses_terragrunt {
        world.write("terragrunt.hcl", "");
        world.set("terragrunt = true");
    }
    let plan = world.approved();
    let child = world.applying(&plan);
    wait_for("provisioner", || world.shelf("begun").is_some());
    (world, plan, child)
}

#[test]
fn after_a_signal_in_a_provisioner_resume_tells_what_was_written_and_a_way_on() {
    for uses_terragrunt in [false, true] {
        let (world, plan, child) = in_provisioner(&StateServer::start(), uses_terragrunt);
        kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
        world.shop.waited(&["apply"], child).exits(21);
        let parts = [
            "terraform_data.run",
            "tainted",
            "Written: shelf_file.one",
            "give it up with",
            "--abandon",
        ];
        world.apply(&plan, &["--resume"]).exits(21).says(&parts);
        world.apply(&plan, &["--abandon", "--reason", "tainted"]).exits(0);
        assert_eq!(world.change(&world.planned(), "terraform_data.run")["actions"][0], "delete");
    }
}

#[test]
fn the_program_saves_its_state_when_countersign_is_killed() {
    for uses_terragrunt in [false, true] {
        let server = StateServer::start();
        let (world, _, mut child) = in_provisioner(&server, uses_terragrunt);
        child.kill().unwrap();
        child.wait().unwrap();
        wait_for("unlocked state", || !server.is_locked());
        assert!(world.own(&["state", "list"]).contains("shelf_file.one"));
    }
}
