//! Standing approvals from their proposal to the receipt. `exceptions.rs` has what they do not cover.

use countersign_core::document::exit_code::Code;
use serde_json::json;

use super::exceptions::{Office, deployment};
use crate::cli::kube_project::KubeProject;
use crate::support::git::git;

#[test]
fn a_covered_request_gets_no_commit_and_is_recorded_once() {
    let office = Office::new(
        "",
        &[],
        "sed -i 's/^kind = \"local\".*/kind = \"git\"/' countersign.toml; cs ledger create",
    );
    office.says("bump staging 2; check", 0, "staging/web.yaml under auto-approval rule images");
    assert!(office.read("../comment").contains("Auto-approval rule images covers this change"));
    assert_eq!(
        office.ok("git diff --name-only main origin/one; git status --short"),
        "staging/web.yaml\n"
    );
    office.says("land", 0, "Receipt: the ledger");
    office.says("cs ci merged --base HEAD^", 0, "is done");
    office.later(24 * 40, &["ci", "merged", "--base", "HEAD^"]).assert_code(Code::Ok);
    assert_eq!(office.ok("git status --short"), "");
    let log = office.json("cs log");
    let used = &log[0]["receipt"]["basis"]["standing"];
    assert_eq!((log.as_array().unwrap().len(), &used["signers"]), (1, &json!(["alice", "bob"])));
    assert_eq!(used["merge"]["commit"], office.ok("git rev-parse main").trim());

    // The stored plan can be read, and is no way to apply it again.
    let digest = log[0]["plan"].as_str().unwrap();
    office.says(&format!("cs ledger restore {digest}; digest plans/*/plan.json"), 0, digest);
    office.says("cs apply plans/standing-* --trusted .", 14, "who is not a `planner`");

    // The same change in another merge is another use.
    office.ok("branch back; bump staging 1; land; branch again; bump staging 2; land");
    assert_eq!(office.kinds(""), "standing standing standing");
}

#[test]
fn only_what_is_not_covered_gets_a_plan() {
    let office = Office::new("", &[], "");
    office.says(
        "bump staging 2; bump manifests 2; check",
        11,
        "manifests/web.yaml: plan one-manifests is not approved",
    );
    assert_eq!(office.ok("ls plans"), "one-change\none-manifests\n");
    office.ok("approve bob; check; land");
    assert_eq!(office.kinds(""), "approved standing");

    office.says(
        "branch two; sed -i s/slow/fast/ staging/web.yaml; check",
        11,
        "auto-approval rule images: it does not allow",
    );
    assert!(office.read("../comment").contains(
        "it does not allow this change of `/spec/template/spec/containers/0/env/0/value`"
    ));
    office.ok("approve bob; check; land");

    // One push with a planned and a covered request for the same target.
    office.ok("git tag before; branch three; sed -i s/cart:1/cart:2/ staging/cart.yaml; cs plan; approve bob; git tag planned
        branch four; bump staging 3; merge; git merge -q --no-ff -m Merge planned; git push -q origin main; cs ci merged --base before");
    assert_eq!(office.kinds(""), "approved standing approved approved standing");
}

#[test]
fn nothing_is_built_of_a_commit_that_was_not_allowed() {
    let files = [("overlay/kustomization.yaml", "resources: []\n")];
    let office = Office::new(super::team::OVERLAY, &files, "");
    office.ok(
        r#"mkdir ../spy; for name in kustomize kubectl; do
        printf '#!/bin/sh\n: >"%s/../built"; exit 1\n' "$PWD" >../spy/$name; chmod +x ../spy/$name; done
        echo 'namePrefix: a-' >>overlay/kustomization.yaml; save"#,
    );
    let check = "PATH=$PWD/../spy:$PATH; save; cs ci request --base main --allow";
    office.says(&format!("{check} $(git rev-parse main)"), 16, "--allow names");
    assert!(!office.path("../built").exists());
    office.run(&format!("{check} $(git rev-parse HEAD)"));
    assert!(office.path("../built").exists());
}

#[test]
fn a_merge_after_expiry_is_detected() {
    let office = Office::new("", &[], "");
    office.ok("bump staging 2; check; merge");
    let late = office.later(24 * 31, &["ci", "merged", "--base", "HEAD^"]);
    late.assert_message(Code::ApprovalRequired, "it expired at");
    assert_eq!(office.json("cs log"), json!([]));
    assert_eq!(office.kinds(""), "uncovered");
}

#[test]
fn it_is_proposed_signed_renewed_and_revoked() {
    let office = Office::new("", &[], "");
    for (options, code, phrase) in [
        ("images \"${IMAGES[@]}\"", 1, "standing-approvals/images exists"),
        ("x --env dev --object '*/*/*/*' --image-tags --class none", 64, "dev"),
        (
            "x --env prod --object '*/*/*/*' --image-tags --class data-loss",
            64,
            "always needs people",
        ),
        (
            "x --env prod --object '*/*/*/*' --image-tags --class none --flag effect-unknown",
            64,
            "always need people",
        ),
        ("x --env prod --object '*/*/*/*' --field '' --class none", 64, "is not empty"),
        ("x --env prod --object web --image-tags --class none", 64, "group/Kind/namespace/name"),
    ] {
        office.says(&format!("propose {options}"), code, phrase);
    }
    office.says("cs standing renew images --until 2099-01-01", 64, "in the next 366 days");
    office.says(
        "sed -i s/50/60/ policies/replicas.rego; cs standing list",
        0,
        "Not in force: it was signed under other policies",
    );
    office.ok("cs plan; approve bob; check; land");
    let renew = "cs standing renew images --until $(at '9 days') --key ../bob";
    let shown = office.says(&format!("branch two; {renew}"), 1, "--digest HEX");
    assert!(shown.contains("apps/Deployment/shop/web*"), "{shown}");
    office.says(&format!("{renew} --digest $(digest trust.json)"), 12, "nothing was signed");
    assert_eq!(office.ok("git status --short"), "");
    office.says(
        &format!("{renew} --digest $(digest $TERMS); check"),
        11,
        "it needs more signatures",
    );
    office.says("cosign images bob", 1, "bob has signed it already");
    office.says(
        "cs standing sign images --key ../carol --digest $(digest trust.json)",
        12,
        "nothing was signed",
    );
    office.says(
        "cosign images carol; cs standing list",
        0,
        "Not in force: the protected branch does not",
    );
    assert_eq!(office.json("cs standing list")[0]["inForce"], false);
    office.says("check; land; cs standing list", 0, "In force.");
    office.ok("branch three; bump staging 2; check; land");
    assert_eq!(office.json("cs standing list")[0]["signers"], json!(["bob", "carol"]));
    office.says(
        "branch four; cs standing revoke images; check",
        11,
        "trust.json: plan four-rules is not approved",
    );
    office.ok("approve bob; check; land");
    office.says("branch five; bump staging 3; check", 11, "is not approved");
    assert_eq!(office.kinds(""), "rule-change outside standing rule-change");
}

#[test]
fn it_matches_what_is_built_for_each_environment() {
    let overlay = |environment: &str| {
        format!(
            "[environments.{environment}.targets.{environment}-built]\nkind = \"directory\"\npath = \"overlays/{environment}\"\nrender = \"kustomize\"\n"
        )
    };
    let files = [
        ("base/web.yaml", &*deployment("web")),
        ("base/kustomization.yaml", "resources: [web.yaml]\n"),
        ("overlays/prod/kustomization.yaml", "resources: [../../base]\n"),
        (
            "overlays/staging/kustomization.yaml",
            "resources: [../../base]\nimages: [{name: r.example/web, newTag: v1}]\n",
        ),
    ];
    let office = Office::new(&(overlay("prod") + &overlay("staging")), &files, "");
    let edit = |from: &str, to: &str| {
        format!("branch one; sed -i 's|{from}|{to}|' overlays/staging/kustomization.yaml")
    };
    office.says(
        &format!("{}; verify", edit("newTag: v1", "newName: evil.example/web")),
        11,
        "it does not allow this change",
    );
    office.says(&format!("{}; verify", edit("base", "absent")), 11, "cannot be rendered");
    office.says("branch one; bump base 2; verify", 11, "rendered for prod/prod-built: no plan");
    office.says(
        &format!("{}; check; land", edit("v1", "v2")),
        0,
        "rendered for staging/staging-built under auto-approval rule images",
    );
    let row = |options| office.rows(options).pop().unwrap();
    assert_eq!((&row("")["kind"], &row("")["rebuilt"]), (&json!("standing"), &json!(false)));
    assert_eq!(
        (&row("--rebuild")["kind"], &row("--rebuild")["rebuilt"]),
        (&json!("standing"), &json!(true))
    );
}

#[test]
fn a_cluster_gets_each_covered_merge_once() {
    let project = KubeProject::new();
    let (shop, folder) = (&project.shop, project.shop.path("shop"));
    project.configure("source = \"cluster\"\n");
    let write = |data| {
        // The target supplies the namespace.
        let mut map = project.map("settings", &data);
        map["metadata"].as_object_mut().unwrap().remove("namespace");
        shop.write("shop/cluster/settings.yaml", serde_json::to_string_pretty(&map).unwrap())
    };
    let commit = || {
        git(&folder, &["add", "--all"]);
        git(&folder, &["commit", "--quiet", "--message", "Change"]);
    };
    let merged = || shop.run(&["ci", "merged", "--base", "HEAD^"]);
    let first = json!({"size": "small", "mode": "a"});
    project.plan(&json!([{"apply": project.map("settings", &first)}])).exits(0);
    project.approve().exits(0);
    project.apply().exits(0);
    write(first);
    let until = countersign_project::clock::now().plus_seconds(86_400).to_string();
    let terms = [
        "--env",
        "prod",
        "--object",
        &format!("/ConfigMap/{}/settings", project.name()),
        "--version-field",
        "/data/size",
        "--class",
        "disruptive",
    ];
    shop.run(&[&["standing", "create", "size", "--until", &until][..], &terms].concat()).exits(0);
    git(&folder, &["init", "--quiet"]);
    commit();
    for size in ["large", "huge"] {
        write(json!({"size": size, "mode": "a"}));
        commit();
        merged().exits(0);
        assert_eq!(project.data("settings")["size"], size);
    }
    // Running the earlier job again must not take the later merge back.
    git(&folder, &["switch", "--quiet", "--detach", "HEAD^"]);
    assert!(merged().exits(0).stdout.contains("is done"));
    git(&folder, &["switch", "--quiet", "-"]);
    write(json!({"size": "tiny", "mode": "b"}));
    commit();
    merged().exits(11);
    assert_eq!(project.data("settings"), json!({"size": "huge", "mode": "a"}));
    let report = shop.run(&["audit", "-o", "json"]).exits(11).json();
    let mut kinds: Vec<_> = report["rows"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| row["kind"].as_str().unwrap())
        .collect();
    kinds.sort_unstable();
    assert_eq!(kinds, ["approved", "rule-change", "standing", "standing", "uncovered"]);
}

#[test]
fn releases_and_shared_files_of_a_cluster_need_people() {
    let cluster = |name: &str, more: &str| {
        format!(
            "[environments.staging.targets.{name}]\nkind = \"kubernetes\"\ncontext = \"none\"\nsource = \"{name}\"\n{more}\
             cluster = \"11111111-1111-1111-1111-111111111111\"\nca = \"sha256:{}\"\nnamespaces = [\"shop\"]\n",
            "1".repeat(64)
        )
    };
    let shared = "[environments.prod.targets.shared]\nkind = \"directory\"\npath = \"live\"\nexclude = [\"web.yaml\"]\n";
    let targets = cluster("chart", "render = \"helm\"\n") + &cluster("live", "") + shared;
    let files = [
        ("chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
        ("chart/templates/web.yaml", &deployment("web")),
        ("live/web.yaml", &deployment("web")),
        ("live/cart.yaml", &deployment("cart")),
    ];
    let office = Office::new(&targets, &files, "");
    office.says("bump chart/templates 2; verify", 11, "a Helm release runs hooks");
    // Asking the cluster shows that a standing approval is considered.
    let asks = "staging/live: ";
    office.says("branch one; bump live 2; verify", 11, asks);
    let said = office.says("echo '# more' >> live/cart.yaml; verify", 11, "live/web.yaml");
    assert!(!said.contains(asks), "{said}");
}
