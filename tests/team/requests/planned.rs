//! How edits become plans.

use std::os::unix::fs::PermissionsExt as _;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::trust::envelope::Envelope;
use countersign_core::trust::sign::Sign as _;
use countersign_manifest::document::effect::{Class, Step};
use countersign_manifest::document::operation::Consent;

use super::{FLAGS, Shop};
use crate::support::git::git;
use crate::support::project::Project;

/// The plan of the branch.
pub(super) const NAME: &str = "feature-more-flags";

#[test]
fn an_edit_is_planned_byte_for_byte_and_named_after_its_branch() {
    let shop = Shop::new();
    let before = shop.read(FLAGS);
    shop.edit();
    shop.plan(&[]);
    let plan = shop.opened(NAME);
    let [file] = plan.effect.files() else { panic!("{:?}", plan.effect.files()) };
    assert_eq!(file.before.as_ref(), Some(&before));
    assert_eq!(file.after, Some(shop.read(FLAGS)));
    let [change] = plan.effect.changes.as_slice() else { panic!("{:?}", plan.effect.changes) };
    assert_eq!(change.id.to_string(), "/ConfigMap/shop/flags");
    assert_eq!(change.actions, [Step::Update]);
    // What is committed meanwhile is no edit any more, unless the base is named.
    shop.git(&["add", "manifests"]);
    shop.git(&["commit", "--quiet", "--message", "Edited"]);
    let said = shop.plan(&[]);
    assert!(said.out.starts_with("No file of a target has uncommitted edits"), "{}", said.out);
    let said = shop.plan(&["--base", "main", "--locked"]);
    assert!(said.err.contains("is up to date"), "{}", said.err);
}

#[test]
fn the_planner_names_the_commit_also_if_references_are_packed() {
    let shop = Shop::new();
    shop.git(&["pack-refs", "--all"]);
    shop.edit();
    shop.plan(&[]);
    let sealed = shop.read(&format!("plans/{NAME}/planner.intoto.json"));
    let key = shop.project.machine_key("planner");
    let signed = Envelope::parse(sealed.as_bytes()).unwrap().verify(&[key.public()]).unwrap();
    let statement: serde_json::Value = serde_json::from_slice(signed.payload()).unwrap();
    assert_eq!(statement["predicate"]["commit"], shop.git(&["rev-parse", "HEAD"]));
}

#[test]
fn replanning_keeps_the_requester_and_allowances() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&["--allow-replace"]);
    let asked = shop.opened(NAME).proposal;
    shop.project.edit(FLAGS, "it works", "it works well");
    shop.project.run_ok(&["plan", "--again", &format!("plans/{NAME}")]);
    let again = shop.opened(NAME).proposal;
    assert_ne!(again, asked);
    assert_eq!(again.requested_by, Some("erin".parse().unwrap()));
    assert_eq!(again.operations[0].replace, Consent::Allowed);
}

#[test]
fn a_plan_that_cannot_be_read_keeps_no_other_from_its_approval() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&[]);
    shop.write("plans/a-broken-one/plan.json", "{}");
    let bytes = std::fs::read(shop.project.file(&format!("plans/{NAME}/plan.json"))).unwrap();
    let digest = Digest::of(&bytes).to_string();
    let said = shop.project.run(&["approve", "--key", "../keys/alice", "--digest", &digest]);
    let said = said.assert_code(Code::Ok);
    assert!(said.contains("plans/a-broken-one is left out"), "{said}");
}

#[test]
fn without_signed_sources_an_edited_manifest_of_no_target_is_named() {
    let shop = Shop::of(Project::new().without_signed_sources());
    shop.write("elsewhere/one.yaml", "kind: ConfigMap\n");
    let said = shop.plan(&[]);
    assert!(
        said.err.contains("not part of any target in countersign.toml: elsewhere/one.yaml"),
        "{said:?}"
    );
}

#[test]
fn comments_change_no_object_and_are_approved_all_the_same() {
    let shop = Shop::new();
    shop.project.edit(FLAGS, "# Switches of the shop.", "# All switches of the shop.");
    shop.plan(&[]);
    let plan = shop.opened(NAME);
    assert!(plan.effect.changes.is_empty());
    assert_eq!(plan.effect.files().len(), 1);
    shop.approve(NAME);
    shop.commit("Said better");
    shop.verify().assert_code(Code::Ok);
}

#[test]
fn files_and_documents_that_go_are_deletions_and_moved_objects_stay() {
    let shop = Shop::new();
    let (old, limits) =
        (shop.read("manifests/shop/old.yaml"), shop.read("manifests/shop/limits.yaml"));
    std::fs::remove_file(shop.project.file("manifests/shop/old.yaml")).unwrap();
    std::fs::remove_file(shop.project.file("manifests/shop/limits.yaml")).unwrap();
    let fresh = limits.replace("name: limits", "name: fresh");
    shop.write("manifests/shop/all.yaml", &format!("{limits}---\n{fresh}"));
    shop.plan(&[]);
    let plan = shop.opened(NAME);
    let found: Vec<(String, &[Step])> = plan
        .effect
        .changes
        .iter()
        .map(|one| (one.id.name.clone(), one.actions.as_slice()))
        .collect();
    let wanted: [(String, &[Step]); 2] =
        [("fresh".to_owned(), &[Step::Create]), ("old".to_owned(), &[Step::Delete])];
    assert_eq!(found, wanted);
    assert_eq!(plan.effect.files().len(), 3);
    assert!(old.contains("name: old"));
}

#[test]
fn what_is_no_object_is_a_change_of_unknown_effect() {
    let shop = Shop::new();
    let list = "resources:\n- flags.yaml\n- old.yaml\n- limits.yaml\n";
    shop.write("manifests/shop/kustomization.yaml", &format!("{list}namePrefix: a-\n"));
    shop.write("manifests/README.txt", "Ours.\n");
    shop.commit("A list");
    // The list follows a file that comes; the prefix renames everything.
    shop.write(
        "manifests/shop/new.yaml",
        &shop.read("manifests/shop/old.yaml").replace("old", "new"),
    );
    shop.write("manifests/shop/kustomization.yaml", &format!("{list}- new.yaml\nnamePrefix: a-\n"));
    shop.plan(&["--name", "follows"]);
    let ids = |name: &str| -> Vec<String> {
        shop.opened(name).effect.changes.iter().map(|one| one.id.to_string()).collect()
    };
    assert_eq!(ids("follows"), ["/ConfigMap/shop/new"]);
    shop.write("manifests/shop/kustomization.yaml", &format!("{list}- new.yaml\nnamePrefix: b-\n"));
    shop.write("manifests/README.txt", "All ours.\n");
    shop.plan(&["--name", "renames"]);
    let wanted = [
        "/ConfigMap/shop/new",
        "countersign/File//README.txt",
        "countersign/Manifest//shop:kustomization.yaml",
    ];
    assert_eq!(ids("renames"), wanted);
    let plan = shop.opened("renames");
    assert!(plan.effect.changes[2].class >= Class::Disruptive);
}

#[test]
fn mode_changes_and_symlinks_are_refused() {
    let shop = Shop::new();
    let path = shop.project.file(FLAGS);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    shop.project
        .run(&["plan"])
        .assert_message(Code::Error, "manifests/shop/flags.yaml becomes executable");
    std::fs::remove_file(&path).unwrap();
    std::os::unix::fs::symlink("old.yaml", &path).unwrap();
    shop.project
        .run(&["plan"])
        .assert_message(Code::Error, "manifests/shop/flags.yaml becomes a symlink");
}

#[test]
fn secret_values_stay_out_of_the_plan_and_as_they_are() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: db, namespace: shop}\nstringData:\n  user: \"canary-user\"\n  password: 'canary-password'\n";
    let shop = Shop::new();
    shop.write("manifests/shop/db.yaml", secret);
    shop.commit("A secret");
    let trusted = shop.project.root().join("trusted");
    git(&trusted, &["checkout", "--quiet", &shop.git(&["rev-parse", "HEAD"])]);
    let refused = "neither add nor change";
    shop.write("manifests/shop/db.yaml", &secret.replace("canary-user", "canary-other"));
    shop.project.run(&["plan"]).assert_message(Code::Error, refused);
    let edited = secret
        .replace("  user: \"canary-user\"\n", "")
        .replace("name: db", "labels: {a: b}, name: db");
    shop.write("manifests/shop/db.yaml", &edited);
    shop.plan(&[]);
    let file = shop.opened(NAME).effect.files()[0].clone();
    let (before, after) = (file.before.unwrap(), file.after.unwrap());
    assert!(before.contains("user: \"(secret 1)\"") && before.contains("password: '(secret 2)'"));
    assert!(after.contains("password: '(secret 2)'") && !after.contains("canary"), "{after}");
    shop.approve(NAME);
    shop.commit("No user");
    shop.verify().assert_code(Code::Ok);
    // The same text but for a value.
    shop.write("manifests/shop/db.yaml", &edited.replace("canary-password", "canary-other"));
    shop.commit("Another password");
    shop.verify().assert_code(Code::PlanStale);
}

#[test]
fn the_case_of_a_file_that_was_edited_in_its_place() {
    let shop = Shop::new();
    shop.edit();
    shop.project.edit("manifests/shop/old.yaml", "a: b", "a: c");
    shop.plan(&["-f", FLAGS, "--name", "flags"]);
    let files = shop.opened("flags").effect.files().to_vec();
    assert_eq!(
        files.iter().map(|file| file.path.as_str()).collect::<Vec<_>>(),
        ["shop/flags.yaml"]
    );
}

#[test]
fn several_plans_are_signed_after_one_review() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&["--name", "flags"]);
    shop.commit("Edited");
    shop.project.edit("manifests/shop/old.yaml", "a: b", "a: c");
    shop.plan(&["--name", "old"]);
    let approve = ["approve", "--key", "../keys/alice"];
    let signed = || {
        ["flags", "old"].map(|name| shop.project.file(&format!("plans/{name}/approvals")).exists())
    };
    let said = shop.project.run_interactive("n\n", &approve);
    said.assert_message(Code::Error, "nothing was signed");
    assert!(said.err.contains("Sign these 2 plans? [y/N]"), "{}", said.err);
    assert_eq!(said.out.matches("Plan: 2 to change.").count(), 1, "one review: {}", said.out);
    assert_eq!(signed(), [false, false]);
    shop.project.run_interactive("y\n", &approve).assert_code(Code::Ok);
    assert_eq!(signed(), [true, true]);
}

#[test]
fn forged_texts_of_a_plan_are_found() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&[]);
    let path = shop.project.file(&format!("plans/{NAME}/plan.json"));
    let text = std::fs::read_to_string(&path).unwrap();
    for (from, to) in [
        // The text of the file, and with it the object.
        ("# it works", "# it breaks"),
        ("\"beta\":\"on\"", "\"beta\":\"no\""),
        ("shop/flags.yaml", "shop/flagz.yaml"),
    ] {
        assert!(text.contains(from), "{from}");
        let forged = text.replacen(from, to, 1);
        assert!(countersign_plan::Plan::open(forged.into_bytes()).is_err(), "{from}");
    }
}

#[test]
fn options_that_would_be_ignored_are_usage_errors() {
    let team = super::team::Team::new("", &[]);
    for options in [
        "--undo p --edit --locked",
        "--edit",
        "--undo p --wait 1",
        "--undo p --set s",
        "--again p --tags a=b",
        "--stack s",
        "--undo p --allow-replace",
    ] {
        team.says(&format!("cs plan {options}"), Code::Usage.number().into(), "");
    }
}
