//! People name the first commit, and nothing starts again without them.

use countersign_core::document::exit_code::Code;

use super::{PUBLISH, World};
use crate::support::git::git;

#[test]
fn a_person_confirms_the_keys_of_the_first_commit() {
    let world = World::unpublished(|_| {});
    let tip = world.tip();
    assert_eq!(world.round("failed")["code"], 18);
    world.publish(&["--start", &tip]).assert_message(Code::Error, "--trust-digest");
    let other = "0".repeat(64);
    world.publish(&["--start", &tip, "--trust-digest", &other]).assert_code(Code::TrustInvalid);
    world.publish(&["--start", &"1".repeat(40)]).assert_message(Code::Usage, "has no commit");
    let start = [&PUBLISH[..], &["--start", &tip]].concat();
    world.project.run_interactive("no\n", &start).assert_message(Code::Error, "SHA256:");
    assert_eq!(world.published("main"), "");
    world.project.run_interactive("yes\n", &start).assert_code(Code::Ok);
    assert_eq!(world.published("main"), tip);
}

#[test]
fn everything_must_be_signed_and_so_must_the_sources_of_the_controller() {
    for key in ["sign-sources", "approve-rule-changes"] {
        let world = World::unpublished(|world| {
            world.project.edit(
                "countersign.toml",
                "edition = 2",
                &format!("{key} = false\nedition = 2"),
            );
        });
        world.start().assert_message(Code::TrustInvalid, key);
    }
    let world = World::unpublished(|_| {});
    let forge = world.path("forge.git");
    let source = format!(
        "kind: GitRepository\nmetadata: {{name: own}}\nspec: {{url: {}}}\n---\n",
        forge.display()
    );
    let user = |kind: &str| {
        format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: {kind}\nspec: {{sourceRef: {{name: own}}}}\n"
        )
    };
    world.write("cluster/sync.yaml", &format!("{source}{}", user("Kustomization")));
    world.push();
    world.start().assert_message(Code::NotApplyable, "cluster/sync.yaml names it as a source");

    world.write("cluster/sync.yaml", &format!("{source}{}", user("ImageUpdateAutomation")));
    world.project.edit(
        "countersign.toml",
        "not-deployed = [",
        "not-deployed = [\"/cluster/*.yaml\", ",
    );
    world.push();
    world.start().assert_message(Code::NotApplyable, "can change without an approval");
    world.project.edit("countersign.toml", "\"/cluster/*.yaml\", ", "");
    world.push();
    world.start().assert_code(Code::Ok);
}

#[test]
fn the_first_repository_is_known_by_its_other_addresses_too() {
    let world = World::unpublished(|world| {
        let [alias, published] = ["alias.git", "published.git"].map(|name| world.path(name));
        let config = std::fs::read_to_string(world.project.file("countersign.toml")).unwrap();
        let own = format!("[gitops]\nrepositories = [{alias:?}, {published:?}]");
        world.write("countersign.toml", &format!("published = {published:?}\n{config}\n{own}\n"));
        world.set_application("manifests/application.yaml", "alias.git");
    });
    world.start().assert_message(Code::NotApplyable, "application.yaml names it as a source");
    world.set_application("manifests/application.yaml", "published.git");
    world.push();
    world.start().assert_code(Code::Ok);
}

#[test]
fn a_lost_record_stops_it_and_a_new_start_cannot_go_back() {
    let world = World::new();
    let (first, keys) = (world.tip(), world.project.trusted().root.digest().to_string());
    world.land_value("a", "1");
    world.publishes();
    std::fs::remove_dir_all(world.path("state/publish")).unwrap();
    assert!(world.round("failed")["message"].to_string().contains("no record"));
    let back = world.publish(&["--start", &first, "--trust-digest", &keys]);
    back.assert_message(Code::NotApplyable, "is published already");
    world.start().assert_code(Code::Ok);
    world.round("up-to-date");
}

#[test]
fn the_clone_can_be_lost_and_another_writer_is_noticed() {
    let world = World::new();
    let (first, published) = (world.tip(), world.path("published.git"));
    let second = world.land_value("a", "1");
    let own = std::fs::read_dir(world.path("state/publish")).unwrap().next().unwrap().unwrap();
    std::fs::remove_dir_all(own.path().join("clone")).unwrap();
    world.publishes();

    git(&published, &["update-ref", "refs/heads/main", &first]);
    assert!(world.publish(&[]).err.contains("has lost what was published"));
    assert_eq!(world.published("main"), second);
    world.push_value("b", "evil");
    world.git("push --quiet ../published.git main");
    assert!(world.round("failed")["message"].to_string().contains("did not put there"));
}

#[test]
fn a_project_can_be_below_the_root() {
    let world = World::unpublished(|_| {});
    // The repository moves one folder up.
    std::fs::rename(world.project.file(".git"), world.path("repository")).unwrap();
    let below = |line: &str| {
        git(
            world.project.root(),
            &[&["--git-dir=repository", "--work-tree=."], &line.split(' ').collect::<Vec<_>>()[..]]
                .concat(),
        )
    };
    let push = || {
        below("add --all shop");
        below("commit --quiet --all --message Move");
        below("push --quiet forge.git main");
        below("rev-parse main")
    };
    let (tip, keys) = (push(), world.project.trusted().root.digest().to_string());
    let start = ["--start", &tip, "--trust-digest", &keys];
    world.publish(&start).assert_message(Code::TrustInvalid, "--project DIR");
    world.publish(&[&start[..], &["--project", "shop"]].concat()).assert_code(Code::Ok);
    world.set("a", "evil");
    push();
    world.holds("manifests/a.yaml");
}
