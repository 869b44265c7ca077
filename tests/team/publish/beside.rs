//! Signatures in the ref of a pull request, by the publisher's own clock. `tests/team/setup/publish.sh` has
//! whole pipelines.

use countersign_core::document::exit_code::Code;

use super::{HOUR, World};

fn with_refs() -> World {
    World::with(|world| world.append("countersign.toml", "\n[requests]\nrecords = \"ref\"\n"))
}

/// Has the quorum sign a committed plan, and keeps the signatures out of every branch.
fn sign_beside(world: &World, name: &str) -> String {
    world.git(&format!("switch --quiet --detach {name}"));
    world.approve(name);
    let signed = world.git("rev-parse HEAD");
    world.git("switch --quiet main");
    signed
}

fn push_ref(world: &World, commit: &str) {
    world.git(&format!("push --quiet --force origin {commit}:refs/countersign-requests/1"));
}

#[test]
fn a_late_signature_must_be_valid_when_it_arrives() {
    let world = with_refs();
    world.open("one", "main", || world.set("a", "1"));
    let withheld = sign_beside(&world, "one");
    world.merge("one");
    world.holds("0 of 2");
    world.wait(100 * HOUR);
    push_ref(&world, &withheld);
    world.holds("it expired");
    world.wait(HOUR);
    push_ref(&world, &sign_beside(&world, "one"));
    world.publishes();
}

#[test]
fn signatures_in_a_ref_do_not_expire_behind_a_hold() {
    let world = with_refs();
    let pushed = world.push_value("b", "evil");
    world.open("one", "main", || world.set("a", "1"));
    push_ref(&world, &sign_beside(&world, "one"));
    world.merge("one");
    world.holds("manifests/b.yaml");
    world.wait(100 * HOUR);
    world.revert(&pushed);
    world.publishes();
}

#[test]
fn sign_from_is_refused_at_the_start_and_with_a_quorum() {
    let world = with_refs();
    let settings = std::fs::read_to_string(world.project.file("countersign.toml")).unwrap();
    let table = "[environments.prod]\n";
    let (before, after) = settings.split_once(table).unwrap_or((&settings, ""));
    let loosened = format!("{before}\n{table}sign-from = \"outage\"\n{after}");
    world.land("loosen", || world.write("countersign.toml", &loosened));
    world.holds("an environment has `sign-from`");
    world.start().assert_code(Code::TrustInvalid);
}
