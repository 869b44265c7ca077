//! A freeze holds changes back by the publisher's clock, and by the newest rules that it has accepted.

use super::{HOUR, World};

const UNTIL: &str = "2026-03-11T09:00:00Z";
/// It begins an hour after the tests' clock does.
const FREEZE: &str =
    "\n[[environments.prod.freezes]]\nfrom = 2026-03-01T10:00:00Z\nuntil = 2026-03-11T09:00:00Z\n";

fn add_freeze(world: &World) {
    let config = std::fs::read_to_string(world.project.file("countersign.toml")).unwrap();
    world.write("countersign.toml", &format!("{config}{FREEZE}"));
}

#[test]
fn an_emergency_passes_alone_and_the_rest_follows_when_the_freeze_ends() {
    let world = World::with(|world| {
        world.allow_emergencies();
        add_freeze(world);
    });
    // It is merged in time, and not published in time.
    let waiting = world.land_value("b", "1");
    world.wait(2 * HOUR);
    let hold = world.holds(&format!("prod is frozen until {UNTIL}"));
    assert_eq!([&hold["commit"], &hold["until"]], [waiting.as_str(), UNTIL]);

    world.land_emergency("a", "1");
    assert_eq!(world.round("held")["hold"]["until"], UNTIL);
    assert_eq!([world.deployed("a"), world.deployed("b")], ["1", "0"]);
    assert_eq!(world.published("main:plans/b-1"), "");

    // All approvals have expired by then. They were valid when they were first seen, and are unused.
    world.wait(240 * HOUR);
    world.publishes();
}

#[test]
fn only_the_quorum_sets_or_lifts_a_freeze_and_that_counts_for_earlier_commits() {
    let world = World::with(World::add_standing_approval);
    world.wait(2 * HOUR);
    world.push_value("a", "1");
    world.land("freeze", || add_freeze(&world));
    assert_eq!(world.holds("prod is frozen")["until"], UNTIL);

    let lift = || world.project.edit("countersign.toml", FREEZE, "");
    lift();
    let pushed = world.push();
    world.holds("prod is frozen");
    world.revert(&pushed);
    world.land("lift", lift);
    world.publishes();
}
