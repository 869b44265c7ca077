//! Projects with several manifest folders: the targets `init` creates, and the one a plan selects.

use super::shop::Shop;

const BASE: &str = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: shop}\nspec:\n  replicas: 2\n  selector: {matchLabels: {app: web}}\n  template:\n    metadata: {labels: {app: web}}\n    spec: {containers: [{name: web, image: web:1}]}\n";

/// A project with these files and no others, after `init`.
fn project(files: &[(&str, &str)]) -> Shop {
    let shop = Shop::bare();
    std::fs::remove_dir_all(shop.path("shop/manifests")).unwrap();
    for (path, text) in files {
        shop.write(&format!("shop/{path}"), *text);
    }
    shop.run(&["init"]).exits(0);
    shop
}

fn patch(kind: &str, name: &str, merge: &str) -> String {
    let version = if kind == "Deployment" { "apps/v1" } else { "v1" };
    format!(
        "apiVersion: countersign/v1\nkind: Proposal\nname: {name}\noperations:\n- patch:\n    resource: {{apiVersion: {version}, kind: {kind}, namespace: shop, name: web}}\n    merge: {merge}\n"
    )
}

#[test]
fn the_objects_say_which_folder_is_meant() {
    let part =
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec: {replicas: 4}\n";
    let shop = project(&[("base/web.yaml", BASE)]);
    let overlay = "resources: [../base]\nnamespace: shop\npatches: [{path: web.yaml}]\n";
    shop.write("shop/test/kustomization.yaml", overlay);
    shop.write("shop/test/web.yaml", part);
    let target = "[environments.prod.targets.test]\nkind = \"directory\"\npath = \"test\"\nnamespace = \"shop\"\n";
    shop.write("shop/countersign.toml", shop.text("shop/countersign.toml") + target);
    shop.write("shop/more.yaml", patch("Deployment", "more", "{spec: {replicas: 3}}"));
    let run = shop.run(&["plan", "-f", "more.yaml"]).exits(0);
    assert!(run.stdout.contains("Target manifests: directory base/"), "{}", run.stdout);
    let run = shop.run(&["plan", "-f", "more.yaml", "--target", "test"]).exits(0);
    assert!(run.stdout.contains("replicas  4 -> 3"), "{}", run.stdout);
    // Nobody can tell where a new object belongs.
    let note = BASE.replace("name: web,", "name: new,");
    shop.write("shop/new.yaml", note);
    shop.run(&["plan", "-f", "new.yaml"]).exits(1).says(&["--target"]);
}

#[test]
fn variants_of_the_same_objects_are_told_apart() {
    let shop = project(&[("deploy/aws/web.yaml", BASE), ("deploy/gcp/web.yaml", BASE)]);
    let config = shop.text("shop/countersign.toml");
    assert!(config.contains("path = \"deploy/aws\""), "{config}");
}

#[test]
fn manifests_in_several_folders_make_the_project_a_target() {
    let bare = BASE.replace(", namespace: shop", "");
    let shop = project(&[
        ("apps/web.yaml", &bare),
        ("infra/more.yaml", &bare.replace("name: web}", "name: more}")),
        ("charts/web/templates/web.yaml", "kind: {{ .Values.kind }}\n"),
    ]);
    let config = shop.text("shop/countersign.toml");
    assert!(config.contains("path = \".\"\nnamespace = \"default\""), "{config}");
    // What `init` says comes next works as it stands.
    let told = shop.told();
    let (before, next) = told.split_once("  $EDITOR ").unwrap();
    let commit = before.lines().find(|line| line.contains("git commit")).unwrap();
    let git = "git() { command git -c user.name=alice -c user.email=alice@example.com \"$@\"; }";
    let committed = std::process::Command::new("sh")
        .args(["-c", &format!("{git}; {commit}")])
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .current_dir(shop.path("shop"))
        .output()
        .unwrap();
    assert!(committed.status.success(), "{committed:?}");
    let file = format!("shop/{}", next.split_whitespace().next().unwrap());
    shop.write(&file, shop.text(&file).replace("replicas: 2", "replicas: 3"));
    let run = shop.run(&["plan"]).exits(0);
    assert!(run.stdout.contains("replicas  2 -> 3"), "{}", run.stdout);
}

#[test]
fn overlays_of_a_base_outside_of_the_project_are_targets() {
    let shop = project(&[
        ("prod/kustomization.yaml", "resources: [../../base]\nreplicas: [{name: web, count: 4}]\n"),
        ("test/kustomization.yaml", "resources: [../../base]\n"),
    ]);
    let config = shop.text("shop/countersign.toml");
    for line in ["targets.prod]\n", "targets.test]\n", "\nrender = \"kustomize\""] {
        assert!(config.contains(line), "no {line} in {config}");
    }
    let told = shop.told();
    assert!(told.contains("edit on a branch, and plan the edit"), "{told}");
}

#[test]
fn an_unknown_environment_or_target_is_an_error_in_every_command() {
    let shop = project(&[("manifests/web.yaml", BASE)]);
    shop.write("shop/same.yaml", BASE);
    let commands: [&[&str]; 6] = [
        &["plan", "--detailed-exitcode"],
        &["plan", "-f", "same.yaml", "--name", "same"],
        &["drift"],
        &["evidence"],
        &["log"],
        &["ledger", "show"],
    ];
    for command in commands {
        let run = shop.run(&[command, &["--env", "production"]].concat());
        run.exits(1).says(&["has no environment production; it has prod"]);
        let run = shop.run(&[command, &["--target", "manifest"]].concat());
        run.exits(1).says(&["has no target manifest; it has manifests"]);
    }
    shop.run(&["plan", "--env", "production"]).says(&["did you mean prod?"]);
}
