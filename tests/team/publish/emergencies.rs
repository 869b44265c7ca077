//! An emergency passes every hold, meets the requirements, and stays until somebody signs its end.

use countersign_core::document::exit_code::Code;

use super::World;
use crate::support::git::git;

#[test]
fn a_covered_edit_of_the_same_file_does_not_take_it_back() {
    let world = World::with(|world| {
        world.allow_emergencies();
        world.add_standing_approval();
    });
    let start = world.tip();
    world.push_value("b", "hot");
    world.open_emergency(|| world.append("manifests/a.yaml", "  fix: applied\n"));
    let urgent = world.merge("urgent");
    world.round("held");
    assert_eq!(
        world.published("main:manifests/a.yaml"),
        world.git("rev-parse main:manifests/a.yaml")
    );

    // Seen from the start, this is only an edit that the standing approval allows.
    world.git(&format!("read-tree --reset -u {start}"));
    world.push_value("a", "2");
    let hints = world.holds("manifests/a.yaml")["hints"].to_string();
    assert!(hints.contains("restore manifests/a.yaml") && hints.contains(&urgent), "{hints}");
    // Nor does a plan that hides the reversal from its approvers count.
    world.approve_difference("blind", &start);
    world.holds("manifests/a.yaml");

    world.git(&format!("checkout {urgent} -- manifests"));
    world.push();
    // An edit on top of the emergency is admitted, and does not stand in the way of the difference.
    world.project.edit("manifests/a.yaml", "\"0\"", "\"3\"");
    world.push();
    world.approve_difference("keep", &start);
    world.publishes();
    assert_eq!([world.deployed("a"), world.deployed("b")], ["3", "hot"]);
}

#[test]
fn it_cannot_lead_the_controller_to_the_first_repository() {
    let world = World::with(World::allow_emergencies);
    let pushed = world.push_value("b", "evil");
    world.open_emergency(|| world.set_application("manifests/application.yaml", "forge.git"));
    let urgent = world.merge("urgent");
    let hold = world.holds("manifests/application.yaml names it as a source");
    assert_eq!(hold["commit"], pushed);
    world.revert(&pushed);
    world.holds("manifests/application.yaml names it as a source");
    world.revert(&urgent);
    world.publishes();
}

#[test]
fn it_passes_a_hold_for_a_requirement() {
    let world = World::with(|world| {
        world.allow_emergencies();
        world.project.edit(
            "countersign.toml",
            "not-deployed = [",
            "not-deployed = [\"/notes/*.yaml\", ",
        );
    });
    world.set_application("notes/example.yaml", "forge.git");
    let pushed = world.push();
    world.land_emergency("a", "1");
    assert_eq!(world.round("held")["hold"]["commit"], pushed);
    assert_eq!([world.deployed("a"), world.published("main:notes")], ["1", ""]);
    world.revert(&pushed);
    world.publishes();
}

#[test]
fn it_leaves_rules_behind_that_miss_a_requirement() {
    let world = World::with(|world| {
        world.allow_emergencies();
        let head = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization";
        world.write("cluster/sync.yaml", &format!("{head}\nspec: {{sourceRef: {{name: own}}}}\n"));
    });
    let rules = world.published("main:countersign.toml");
    world.land("loosen", || {
        world.project.edit(
            "countersign.toml",
            "not-deployed = [",
            "not-deployed = [\"/cluster/*.yaml\", ",
        );
    });
    world.holds("can change without an approval");
    world.land_emergency("a", "1");
    world.round("held");
    assert_eq!([world.deployed("a"), world.published("main:countersign.toml")], ["1", &rules]);
}

#[test]
fn a_commit_that_cannot_be_judged_stops_neither_it_nor_the_revert_behind_new_rules() {
    let world = World::with(|world| {
        world.allow_emergencies();
        world.append("countersign.toml", "\n[limits]\nmax-tree-bytes = 100000\n");
    });
    world.open_emergency(|| world.set("a", "1"));
    world.open("revoke", "main", || world.revoke_key("alice"));
    for person in ["bob", "carol"] {
        world.sign("revoke", person, "");
    }
    world.git("switch --quiet main");
    world.write("plans/x/plan.json", "{}");
    let large = world.push_value("b", &"x".repeat(200_000));
    world.merge("urgent");
    world.merge("revoke");
    // The first round accepts the rules, and the second starts with them.
    for _ in 0..2 {
        let hints = world.round("failed")["hints"].to_string();
        assert!(hints.contains(&format!("revert {large:.12}")), "{hints}");
        assert_eq!([world.deployed("a"), world.deployed("b")], ["1", "0"]);
    }
    world.revert(&large);
    world.publishes();
}

#[test]
fn one_that_builds_on_a_held_change_is_reported_with_a_way_on() {
    let world = World::with(World::allow_emergencies);
    let start = world.tip();
    let pushed = world.push_value("a", "held");
    let told = || world.publish(&["--on-hold", "echo >> ../told"]);
    told();
    let urgent = world.land_emergency("a", "fixed");
    told();
    assert_eq!(std::fs::read(world.path("told")).unwrap().len(), 2);
    let hold = world.holds("waits too: it builds on a change that is not published");
    assert_eq!([&hold["commit"], &hold["emergency"]], [&pushed, &urgent]);
    assert!(hold["hints"][0].to_string().contains(&format!("plan --base {start}")), "{hold}");

    world.open("again", &start, || {});
    world.sign("again", "carol", " --emergency --reason down");
    world.merge("again");
    world.publishes();
    assert_eq!(world.deployed("a"), "fixed");
}

#[test]
fn a_lost_record_is_made_again_after_it_has_gone_ahead() {
    let world = World::with(World::allow_emergencies);
    let (first, keys) = (world.tip(), world.project.trusted().root.digest().to_string());
    let start_anew = |commit: &str| {
        std::fs::remove_dir_all(world.path("state/publish")).unwrap();
        world.publish(&["--start", commit, "--trust-digest", &keys])
    };
    let pushed = world.push_value("b", "evil");
    world.land_emergency("a", "1");
    world.round("held");
    start_anew(&first).assert_message(Code::NotApplyable, "is published already");
    // A subject alone does not make a commit the publisher's.
    let genuine = world.published("main");
    let in_published = |arguments: &[&str]| git(&world.path("published.git"), arguments);
    let subject = format!("Publish the emergency of {first}");
    let forged = in_published(&["commit-tree", "-p", &first, "-m", &subject, "main^{tree}"]);
    in_published(&["update-ref", "refs/heads/main", &forged]);
    start_anew(&forged).assert_message(Code::Usage, "has no commit");
    in_published(&["update-ref", "refs/heads/main", &genuine]);
    start_anew(&genuine).assert_code(Code::Ok);
    assert_eq!(world.holds("manifests/b.yaml")["commit"], pushed);

    world.revert(&pushed);
    let said = start_anew(&world.tip());
    assert!(said.err.contains("go out without a check: 3"), "{}", said.err);
    assert_eq!([world.deployed("a"), world.deployed("b")], ["1", "0"]);
    start_anew(&world.published("main")).assert_code(Code::Ok);
    world.land_value("b", "2");
    world.publishes();
}

#[test]
fn a_controller_that_verifies_commits_gets_only_signed_ones() {
    let world = World::unpublished(|world| {
        world.allow_emergencies();
        let url = world.path("published.git");
        let spec = format!("{{url: {}, verify: {{mode: HEAD}}}}", url.display());
        world.write("cluster/source.yaml", &format!("kind: GitRepository\nspec: {spec}\n"));
    });
    assert!(world.start().err.contains("no emergency can pass a hold until"));
    let pushed = world.push_value("b", "hot");
    world.open_emergency(|| world.set("a", "fixed"));
    world.merge("urgent");
    assert!(world.holds("cannot sign it")["hints"].to_string().contains("commit.gpgsign"));
    assert_eq!(world.deployed("a"), "0");

    let (key, signers) = (world.path("publisher-key"), world.path("signers"));
    let mut generate = std::process::Command::new("ssh-keygen");
    assert!(
        generate
            .args(["-q", "-t", "ed25519", "-N", "", "-f"])
            .arg(&key)
            .status()
            .unwrap()
            .success()
    );
    let public = std::fs::read_to_string(key.with_extension("pub")).unwrap();
    std::fs::write(&signers, format!("* {public}")).unwrap();
    let own = std::fs::read_dir(world.path("state/publish")).unwrap().next().unwrap().unwrap();
    let settings = [
        ("commit.gpgsign", "true"),
        ("gpg.format", "ssh"),
        ("user.signingkey", key.to_str().unwrap()),
    ];
    for (name, value) in settings {
        git(&own.path().join("clone"), &["config", name, value]);
    }
    let allowed = format!("gpg.ssh.allowedSignersFile={}", signers.display());
    let verify = || git(&world.path("published.git"), &["-c", &allowed, "verify-commit", "main"]);
    world.round("held");
    assert_eq!(world.deployed("a"), "fixed");
    verify();
    world.revert(&pushed);
    world.publishes();
    verify();
}
