//! Undeployable edits, and successive plans on one branch.

use countersign_core::document::exit_code::Code;

use super::planned::NAME;
use super::{FLAGS, Shop};

#[test]
fn an_edit_that_leaves_no_manifest_is_refused_with_its_line() {
    let shop = Shop::new();
    for (from, to, what) in [
        ("\ndata:", "\n data:", "flags.yaml"),
        ("  beta: \"off\"", "  beta: \"on\"\n  beta: \"off\"", "beta"),
    ] {
        shop.project.edit(FLAGS, from, to);
        let said = shop.project.run(&["plan"]);
        said.assert_message(Code::Error, what);
        assert!(said.err.contains("line "), "{}", said.err);
        assert!(!shop.project.file("plans").exists());
        shop.git(&["checkout", "--quiet", "manifests"]);
    }
    shop.write("manifests/shop/login.yaml", "kind: Secret\n metadata: {\ndata:\n  a: YQ==\n");
    shop.project.run(&["plan"]).assert_message(Code::Error, "correct the YAML");
    std::fs::remove_file(shop.project.file("manifests/shop/login.yaml")).unwrap();
    // Words about Secrets are only words.
    shop.write("manifests/README.md", "No `kind: Secret` here, and no data: values.\n");
    shop.plan(&[]);
    assert_eq!(shop.opened(NAME).effect.changes[0].id.to_string(), "countersign/File//README.md");
}

#[test]
fn the_list_of_a_kustomization_goes_with_its_files() {
    let shop = Shop::new();
    let list = "resources:\n- flags.yaml\n- old.yaml\n- limits.yaml\n";
    shop.write("manifests/shop/kustomization.yaml", list);
    shop.commit("A list");
    let old = shop.read("manifests/shop/old.yaml");
    std::fs::remove_file(shop.project.file("manifests/shop/old.yaml")).unwrap();
    let said = shop.project.run(&["plan"]);
    said.assert_message(Code::Error, "manifests/shop/kustomization.yaml lists old.yaml");
    shop.write("manifests/shop/kustomization.yaml", &list.replace("- old.yaml\n", ""));
    shop.write("manifests/shop/new.yaml", &old.replace("name: old", "name: new"));
    let said = shop.plan(&[]);
    let unbuilt = "shop/new.yaml is not in manifests/shop/kustomization.yaml";
    assert!(format!("{}{}", said.out, said.err).replace("\n  ", " ").contains(unbuilt), "{said:?}");
}

#[test]
fn a_later_edit_has_a_plan_of_its_own() {
    let shop = Shop::new();
    shop.edit();
    shop.plan(&[]);
    shop.approve(NAME);
    shop.commit("Edited and approved");
    let first = shop.read(&format!("plans/{NAME}/plan.json"));
    shop.project.edit("manifests/shop/old.yaml", "a: b", "a: c");
    shop.plan(&[]);
    assert_eq!(shop.read(&format!("plans/{NAME}/plan.json")), first);
    let second = format!("{NAME}-2");
    assert_eq!(shop.opened(&second).effect.files()[0].path, "shop/old.yaml");
    shop.approve(&second);
    shop.commit("One more, approved");
    shop.verify().assert_code(Code::Ok);
    // A request has one change of each file.
    shop.project.edit(FLAGS, "it works", "it works well");
    let said = shop.project.run(&["plan"]);
    said.assert_message(
        Code::Error,
        &format!("{FLAGS} was edited again since").replace("manifests/", ""),
    );
}

#[test]
fn a_plan_that_needs_a_role_that_nobody_has_asks_for_no_approval() {
    let policy = "package db\nrequire_approval contains {\"role\": \"dba\", \"count\": 1, \"msg\": \"data\"}\n";
    let team = super::team::Team::new("", &[("policies/db.rego", policy)]);
    let text = team.says("sed -i s/one/two/ manifests/a.yaml; cs plan", 0, "cannot be approved");
    assert!(text.contains("nobody") && !text.contains("countersign approve"), "{text}");
}
