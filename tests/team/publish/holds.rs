//! The ways past a hold, and what goes on behind one.

use countersign_core::document::ids::Digest;

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal};

use super::{HOUR, PUBLISH, World};

#[test]
fn work_behind_a_hold_keeps_its_approvals_and_follows_a_revert() {
    let world = World::new();
    let pushed = world.push_value("b", "evil");
    world.land_value("a", "1");
    // This one is rebased, and edits the same file again.
    world.open("rebased", "main", || world.set("a", "2"));
    world.approve("rebased");
    world.git("switch --quiet -C main");
    world.force_push();
    assert_eq!(world.holds("manifests/b.yaml")["commit"], pushed);
    // The approvals were valid when the publisher first saw them.
    world.wait(100 * HOUR);
    world.land("revert", || world.set("b", "0"));
    world.publishes();
    world.round("up-to-date");
}

#[test]
fn the_quorum_approves_a_difference_that_has_approved_changes_too() {
    let world = World::new();
    let start = world.tip();
    world.push_value("b", "hot");
    world.land_value("a", "1");
    world.open("keep", &start, || {});
    world.sign("keep", "alice", "");
    world.merge("keep");
    world.holds("plans/keep");
    world.holds("1 of 2");
    world.sign("keep", "bob", "");
    world.force_push();
    world.publishes();
}

#[test]
fn the_previous_quorum_approves_rules_that_were_pushed() {
    let world = World::new();
    let start = world.tip();
    world.run("trust add mallory --key ../keys/mallory.pub --role approver");
    world.push();
    world.holds("trust.json");
    world.approve_difference("rules", &format!("{start} --target rules"));
    world.publishes();
}

#[test]
fn a_lost_key_is_replaced_behind_a_hold_and_then_lifts_it() {
    let world = World::new();
    let start = world.tip();
    world.push_value("b", "hot");
    world.land("new-key", || {
        world.run("trust add carol --key ../keys/alice2.pub --role approver");
        world.revoke_key("carol");
    });
    world.holds("manifests/b.yaml");
    world.open("keep", &format!("{start} --target manifests"), || {});
    for key in ["alice", "alice2"] {
        world.sign("keep", key, "");
    }
    world.merge("keep");
    world.publishes();
}

#[test]
fn an_emergency_goes_ahead_alone_and_is_not_taken_back() {
    let world = World::with(World::allow_emergencies);
    let pushed = world.push_value("b", "evil");
    let urgent = world.land_emergency("a", "1");
    assert_eq!(world.round("held")["hold"]["commit"], pushed);
    assert_eq!([world.deployed("a"), world.deployed("b")], ["1", "0"]);
    world.holds("manifests/b.yaml");

    // The branch is as it was at the start, and that is no longer what is published.
    world.git(&format!("read-tree --reset -u {pushed}^"));
    world.push();
    world.holds("manifests/a.yaml");
    world.git(&format!("checkout {urgent} -- manifests/a.yaml"));
    world.push();
    let ahead = world.published("main");
    world.publishes();
    assert_eq!(world.published("main^2"), ahead);
    world.land_value("b", "1");
    world.publishes();
}

#[test]
fn a_source_in_the_first_repository_is_held_until_it_is_corrected() {
    let world = World::new();
    let application = |repository| world.set_application("manifests/application.yaml", repository);
    world.land("past", || application("forge.git"));
    world.holds("manifests/application.yaml names it as a source");
    world.land("through", || application("published.git"));
    world.publishes();
}

#[test]
fn the_command_runs_once_for_each_hold_and_again_if_it_fails() {
    let world = World::new();
    let pushed = world.push_value("b", "evil");
    assert!(world.publish(&["--on-hold", "false"]).err.contains("--on-hold failed"));
    let told = || {
        world.publish(&["--on-hold", "cat >> ../told"]);
        std::fs::read_to_string(world.path("told")).unwrap()
    };
    assert!(told().contains(&pushed));
    world.push_value("a", "evil");
    assert_eq!(told().matches("\"held\"").count(), 1);
    world.revert(&pushed);
    assert_eq!(told().matches("\"held\"").count(), 2);
}

#[test]
fn approvals_do_not_expire_while_the_published_repository_is_down() {
    let world = World::new();
    world.land_value("a", "1");
    std::fs::rename(world.path("published.git"), world.path("away")).unwrap();
    assert_eq!(world.round("failed")["code"], 1);
    world.wait(100 * HOUR);
    std::fs::rename(world.path("away"), world.path("published.git")).unwrap();
    world.publishes();
}

#[test]
fn it_repeats_until_it_is_ended() {
    let world = World::new();
    let mut publisher = Command::new(env!("CARGO_BIN_EXE_countersign"));
    publisher.args(PUBLISH).args([
        "--every",
        "1s",
        "--on-hold",
        "cat > ../part; mv ../part ../told",
    ]);
    publisher.current_dir(world.project.file("")).env("COUNTERSIGN_STATE", world.path("state"));
    let mut publisher = publisher.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(publisher.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.next().unwrap().starts_with("Up to date"));
    let pushed = world.push_value("b", "evil");
    let held = lines.find(|line| line.starts_with("Holding"));
    rustix::process::kill_process(Pid::from_child(&publisher), Signal::TERM).unwrap();
    assert!(publisher.wait().unwrap().success());
    assert!(held.unwrap().contains(&pushed));
    assert!(std::fs::read_to_string(world.path("told")).unwrap().contains(&pushed));
}

#[test]
fn a_lasting_failure_is_reported_until_the_command_succeeds() {
    // Each round fails, for lack of a record.
    let world = World::unpublished(|_| {});
    let command = "if [ -e ../tried ]; then cat >> ../told; else touch ../tried; false; fi";
    let mut publisher = Command::new(env!("CARGO_BIN_EXE_countersign"));
    publisher.args(PUBLISH).args(["--every", "1s", "--on-hold", command]);
    publisher.current_dir(world.project.file("")).env("COUNTERSIGN_STATE", world.path("state"));
    let mut publisher = publisher.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let told = || std::fs::read_to_string(world.path("told")).unwrap_or_default();
    let deadline = Instant::now() + Duration::from_secs(60);
    while told().is_empty() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(100));
    }
    // Later rounds do not report it again.
    std::thread::sleep(Duration::from_millis(2_500));
    rustix::process::kill_process(Pid::from_child(&publisher), Signal::TERM).unwrap();
    assert!(publisher.wait().unwrap().success());
    assert_eq!(told().matches("\"failed\"").count(), 1);
}

#[test]
fn a_fast_forward_does_not_lead_around_a_hold() {
    let world = World::new();
    world.open("request", "main", || world.set("a", "1"));
    world.approve("request");
    world.git("switch --quiet main");
    let pushed = world.push_value("b", "1");
    world.holds("manifests/b.yaml");

    world.git("switch --quiet request");
    world.git("merge --quiet --message Update main");
    world.git("switch --quiet main");
    world.git("merge --quiet --ff-only request");
    world.force_push();
    // The second round must remember where main was, too.
    for _ in 0..2 {
        assert_eq!(world.holds("manifests/b.yaml")["commit"], pushed);
    }
    world.revert(&pushed);
    world.publishes();
}

#[test]
fn colleagues_approve_each_other_behind_a_hold() {
    let world = World::new();
    let pushed = world.push_value("b", "evil");
    let land = |author: &str, value: &str, signer: &str| {
        world.open(value, "main", || {
            world.set("a", value);
            world.git(&format!("commit -qam Edit --author {author}<{author}@example.com>"));
        });
        world.sign(value, signer, "");
        world.sign(value, "carol", "");
        world.merge(value);
    };
    land("alice", "one", "bob");
    land("bob", "two", "alice");
    world.revert(&pushed);
    world.publishes();

    let pushed = world.push_value("b", "evil");
    world.set("a", "three");
    world.git("commit -qam Edit --author bob<bob@example.com>");
    world.revert(&pushed);
    world.approve_difference("kept", &world.published("main"));
    world.holds("authors");
}

#[test]
fn a_quorum_that_comes_with_another_file_counts_behind_a_hold() {
    let world = World::new();
    world.open("early", "main", || world.set("a", "1"));
    world.approve("early");
    world.git("switch --quiet main");
    let pushed = world.push_value("b", "evil");
    world.git("switch --quiet --create stricter");
    world.run("trust quorum prod --require approver=3");
    world.write("CODEOWNERS", "* @alice\n");
    world.commit();
    world.run("plan --base main --requested-by erin");
    let [rules, change] = ["stricter-rules/plan.json", "stricter-change/change.json"].map(|file| {
        Digest::of(&std::fs::read(world.project.file(&format!("plans/{file}"))).unwrap())
    });
    for person in ["alice", "bob"] {
        world.run(&format!(
            "approve plans/stricter-change --key ../keys/{person} --digest {rules},{change}"
        ));
    }
    world.commit();
    world.merge("stricter");
    world.holds("manifests/b.yaml");
    world.merge("early");
    world.revert(&pushed);
    world.holds("2 of 3");
}
