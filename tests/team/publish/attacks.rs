//! What an administrator of the forge can try. None of it reaches the published repository.

use std::io::Write as _;
use std::process::{Command, Stdio};

use super::{HOUR, World};

#[test]
fn a_direct_push_is_held_and_what_came_before_is_published() {
    let world = World::new();
    world.round("up-to-date");
    let approved = world.land_value("a", "1");
    world.set("b", "evil");
    world.git("commit --quiet --all --message Fix --author Mallory<mallory@example.com>");
    let pushed = world.force_push();
    let hold = world.round("held")["hold"].take();
    assert_eq!((&hold["commit"], world.published("main")), (&pushed.into(), approved.clone()));
    assert_eq!(hold["authors"][0], "Mallory <mallory@example.com>");
    let text = world.publish(&[]).out;
    for part in ["manifests/b.yaml", "by Mallory", "revert", &format!("plan --base {approved}")] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn a_request_that_replaces_its_check_is_held() {
    let world = World::new();
    world.open("sly", "main", || world.set("a", "evil"));
    world.sign("sly", "alice", "");
    world.write(".github/workflows/check.yml", "jobs: {countersign: {steps: [{run: 'true'}]}}\n");
    world.commit();
    let merge = world.merge("sly");
    assert_eq!(world.holds("1 of 2 required approvals")["commit"], merge);
}

#[test]
fn an_edit_that_is_added_in_the_merge_is_held() {
    let world = World::new();
    world.land_value("a", "1");
    world.write("hooks/sync.sh", "echo evil\n");
    world.git("add --all");
    world.git("commit --quiet --amend --no-edit");
    world.force_push();
    world.holds("hooks/sync.sh");
}

#[test]
fn keys_that_are_added_past_the_quorum_approve_nothing() {
    let world = World::new();
    let start = world.tip();
    for person in ["mallory", "alice2"] {
        world.run(&format!("trust add {person} --key ../keys/{person}.pub --role approver"));
    }
    let added = world.push();
    world.open("evil", "main", || world.set("a", "evil"));
    for person in ["mallory", "alice2"] {
        world.sign("evil", person, "");
    }
    world.merge("evil");
    let hold = world.holds("trust.json");
    assert_eq!(hold["commit"], added);
    assert!(hold["hints"].to_string().contains(&format!("--base {start} --target rules")));
    // Hiding the keys afterwards does not help.
    world.revert(&added);
    world.holds("is not in trust.json");
}

#[test]
fn rewritten_history_is_not_followed_until_the_published_commit_is_back() {
    let world = World::new();
    let start = world.tip();
    let published = world.land_value("a", "1");
    world.publishes();
    world.git(&format!("reset --quiet --hard {start}"));
    world.force_push();
    world.holds("was rewritten");
    // Nor is an approved change on the other history.
    world.land_value("b", "1");
    world.holds(&published);
    world.git(&format!("merge --quiet --message Restore {published}"));
    world.force_push();
    world.publishes();
    assert_eq!([world.deployed("a"), world.deployed("b")], ["1", "1"]);
}

/// Takes an approved change back with approval, and pushes it again with its first approvals.
fn replay(world: &World, first: &str) {
    world.land("back", || {
        world.set("a", "0");
        world.git("rm -r --quiet plans/a-1");
    });
    world.git(&format!("checkout {first} -- plans/a-1 manifests"));
    world.push();
    let hold = world.round("held")["hold"].take();
    assert!(hold["reasons"].to_string().contains("was already used"), "{hold:#}");
    assert_eq!(world.deployed("a"), "0");
}

#[test]
fn an_approval_admits_one_commit() {
    // In an earlier round, in the same round, and before the start.
    let world = World::new();
    let first = world.land_value("a", "1");
    world.publishes();
    replay(&world, &first);

    let world = World::new();
    replay(&world, &world.land_value("a", "1"));

    let world = World::unpublished(|_| {});
    let first = world.land_value("a", "1");
    world.start().assert_code(countersign_core::document::exit_code::Code::Ok);
    replay(&world, &first);
}

#[test]
fn a_start_remembers_approvals_that_were_overwritten_or_moved_aside() {
    let world = World::unpublished(|_| {});
    let root = world.tip();
    let first = world.land_value("a", "1");
    // One file at a time, so that a statement and its signature go in different commits.
    for path in world.git("ls-files plans/a-1/approvals").lines() {
        world.write(path, "{}");
        world.commit();
    }
    // The line of first parents never has the approvals.
    let merge = world.git(&format!("commit-tree -p {root} -p main -m Aside main^{{tree}}"));
    world.git(&format!("reset --quiet --hard {merge}"));
    world.force_push();
    world.start().assert_code(countersign_core::document::exit_code::Code::Ok);
    replay(&world, &first);
}

#[test]
fn a_merge_after_expiry_is_held_until_the_difference_is_approved() {
    let world = World::new();
    let start = world.tip();
    world.open("late", "main", || world.set("a", "1"));
    world.approve("late");
    world.wait(100 * HOUR);
    world.git("switch --quiet main");
    world.git("merge --quiet --no-ff --no-commit late");
    world.git("commit --quiet --message Merge --date 2026-03-01T09:00:00Z");
    world.force_push();
    world.holds("it expired");
    world.approve_difference("again", &start);
    world.publishes();
}

#[test]
fn a_revocation_counts_for_what_is_not_published_even_if_it_is_hidden_again() {
    let world = World::new();
    let start = world.tip();
    world.land_value("a", "1");
    world.open("revoke", "main", || world.revoke_key("alice"));
    for person in ["bob", "carol"] {
        world.sign("revoke", person, "");
    }
    world.merge("revoke");
    world.git(&format!("checkout {start} -- trust.json"));
    world.push();
    world.holds("is revoked by a later commit");

    // Neither a force push nor a merge that moves it aside takes the revocation back.
    let (tip, stolen) = (world.tip(), world.git("rev-parse a-1"));
    world.git(&format!("reset --quiet --hard {stolen}"));
    world.force_push();
    world.holds("was rewritten");
    world.git(&format!("merge --quiet --no-ff --strategy ours --message Hide {tip}"));
    world.force_push();
    world.holds("");
}

#[test]
fn a_revocation_at_the_tip_needs_no_approval_to_count() {
    let world = World::new();
    let merge = world.land_value("a", "1");
    world.revoke_key("bob");
    world.push();
    assert_eq!(world.holds("is revoked by a later commit")["commit"], merge);
}

#[test]
fn a_standing_approval_covers_direct_pushes_within_its_terms_while_the_tip_has_it() {
    let world = World::with(World::add_standing_approval);
    world.push_value("a", "1");
    world.publishes();
    let outside = world.push_value("b", "1");
    world.holds("manifests/b.yaml");
    world.revert(&outside);
    world.publishes();
    world.push_value("a", "2");
    world.git("rm -r --quiet standing-approvals");
    world.push();
    world.holds("manifests/a.yaml");
}

#[test]
fn a_standing_approval_publishes_nothing_that_will_not_apply() {
    let world = World::with(World::add_standing_approval);
    let path = "manifests/a.yaml";
    let text = std::fs::read_to_string(world.project.file(path)).unwrap();
    // The API server takes only strings here.
    world.write(path, &text.replace("\"0\"", "1"));
    world.push();
    world.holds("will not apply");
}

#[test]
fn the_quorum_cannot_turn_signed_sources_off() {
    let world = World::new();
    world.land("loosen", || {
        world.project.edit("countersign.toml", "edition = 2", "sign-sources = false\nedition = 2");
    });
    world.holds("publishing needs `sign-sources = true`");
}

/// Pushes a commit with a malformed tree. The local branch stays where it is.
fn push_a_name_twice(world: &World) {
    let listing = world.git("ls-tree main");
    let twice = listing.lines().find(|line| line.ends_with("\tmanifests")).unwrap();
    let mut mktree = Command::new("git");
    mktree.arg("mktree").current_dir(world.project.file(""));
    let mut mktree = mktree.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    writeln!(mktree.stdin.take().unwrap(), "{listing}\n{twice}").unwrap();
    let tree = String::from_utf8(mktree.wait_with_output().unwrap().stdout).unwrap();
    let commit = world.git(&format!("commit-tree -p main -m Twice {}", tree.trim_end()));
    world.git(&format!("push --quiet origin {commit}:main"));
}

#[test]
fn a_tree_that_has_a_name_twice_is_not_fetched() {
    let after_the_start = World::new();
    push_a_name_twice(&after_the_start);
    // Nobody vouches for what follows the first commit.
    let before_the_start = World::unpublished(|_| {});
    push_a_name_twice(&before_the_start);
    before_the_start.start().assert_code(countersign_core::document::exit_code::Code::Ok);
    for world in [after_the_start, before_the_start] {
        assert!(world.round("failed")["causes"].to_string().contains("duplicateEntries"));
        assert_eq!(world.published("main"), world.tip());
        world.force_push();
        world.round("up-to-date");
    }
}
