//! A publisher that is killed, or runs twice at once, publishes nothing wrong and loses nothing.

use std::process::Command;

use countersign_core::document::exit_code::Code;
use serde_json::Value;

use super::{HOUR, PUBLISH, World};
use crate::support::crash;
use crate::support::project::Project;

const CHILD: &str = "team::publish::crash::child";

#[test]
#[ignore = "started by the other tests"]
fn child() {
    crash::watch_steps();
    let said = Project::at(&crash::folder()).run(&PUBLISH);
    assert_eq!(said.code, Code::ChangesPresent, "{}{}", said.out, said.err);
}

fn record(world: &World) -> Value {
    let own = std::fs::read_dir(world.path("state/publish")).unwrap().next().unwrap().unwrap();
    serde_json::from_slice(&std::fs::read(own.path().join("record/publisher.json")).unwrap())
        .unwrap()
}

#[track_caller]
fn assert_finished(world: &World, approved: &str) {
    assert_eq!(world.published("main"), approved);
    let record = record(world);
    let admitted: Vec<&Value> = record["approvals"].as_object().unwrap().values().collect();
    assert_eq!(admitted, [approved, approved]);
    assert_eq!(record["position"]["published"], approved);
}

#[test]
fn killed_at_every_step() {
    let world = World::new();
    let (first, approved) = (world.tip(), world.land_value("a", "1"));
    let root = world.project.root();
    let shell = |script: &str| {
        assert!(
            Command::new("sh").args(["-ec", script]).current_dir(root).status().unwrap().success()
        );
    };
    shell("mkdir saved; cp -a state published.git saved");
    let steps = crash::run_to_completion(crash::child(CHILD, root), root);
    assert!(steps.iter().any(|step| step == "publish: pushed"), "{steps:?}");
    for at in crash::sample(1..=steps.len()) {
        shell("rm -rf state published.git; cp -a saved/* .");
        crash::kill_at_step(crash::child(CHILD, root), at);
        assert!([&first, &approved].contains(&&world.published("main")));
        // Once the commit is noted, the time until the next round does not matter.
        let downtime = if record(&world)["waiting"][0].is_null() { 0 } else { 100 * HOUR };
        world.wait(downtime);
        let code = world.publish(&[]).code;
        world.wait(-downtime);
        assert!(
            matches!(code, Code::Ok | Code::ChangesPresent),
            "{code:?} after {}",
            steps[at - 1]
        );
        assert_finished(&world, &approved);
    }
}

#[test]
fn two_at_once_publish_once() {
    let world = World::new();
    let approved = world.land_value("a", "1");
    let mut codes = std::thread::scope(|scope| {
        [(); 3].map(|()| scope.spawn(|| world.publish(&[]).code)).map(|run| run.join().unwrap())
    });
    codes.sort();
    codes.iter().for_each(|code| {
        assert!(matches!(code, Code::Ok | Code::ChangesPresent | Code::LockHeld), "{codes:?}")
    });
    assert_eq!(codes.iter().filter(|code| **code == Code::ChangesPresent).count(), 1);
    assert_finished(&world, &approved);
}

#[test]
fn a_copy_of_the_record_on_another_machine_stops_when_it_falls_behind() {
    let world = World::new();
    let copy =
        Command::new("cp").args(["-a", "state", "copy"]).current_dir(world.project.root()).status();
    assert!(copy.unwrap().success());
    let approved = world.land_value("a", "1");
    world.publishes();
    std::fs::remove_dir_all(world.path("state")).unwrap();
    std::fs::rename(world.path("copy"), world.path("state")).unwrap();
    world.land_value("a", "2");
    assert_eq!(world.round("failed")["code"], 18);
    assert_eq!(world.published("main"), approved);
}

#[test]
fn a_push_that_was_refused_is_judged_again() {
    let world = World::new();
    world.land_value("a", "1");
    let hook = world.path("published.git/hooks/pre-receive");
    std::fs::create_dir(hook.parent().unwrap()).unwrap();
    crate::support::git::write_script(&hook, "exit 1");
    assert!(world.round("failed")["message"].to_string().contains("was not pushed"));
    std::fs::remove_file(hook).unwrap();
    world.revoke_key("bob");
    world.push();
    world.holds("is revoked by a later commit");
}
