//! Rendering uses only repository files and the user's own programs, and runs only on request.

use countersign_core::document::exit_code::Code;

use super::{BASE, FILES, OVERLAY, PROD, WEB, assert_effect_unknown, shop};
use crate::team::requests::Shop;

fn plan(shop: &Shop) -> crate::support::project::CommandOutput {
    shop.project.run(&["plan", "--trusted", "."])
}

#[test]
fn nothing_from_outside_of_the_repository_is_built() {
    let shop = shop(PROD, &FILES);
    std::fs::write(shop.project.root().join("secret.yaml"), WEB).unwrap();
    for (entry, because) in [
        ("resources: [https://example.org/web.yaml]", "is not an allowed source"),
        ("resources: [github.com/example/web//deploy?ref=v1]", "is not an allowed source"),
        ("resources: [git@example.org:web.git]", "is not an allowed source"),
        ("resources: [/etc]", "is outside the repository"),
        ("resources: [../../../secret.yaml]", "is outside the repository"),
        ("resources: [../../nowhere]", "nowhere does not exist"),
        ("patches: [{path: \"https://example.org/patch.yaml\"}]", "is not an allowed source"),
        ("openapi: {path: \"http://example.org/schema\"}", "is not an allowed source"),
        (
            "configMapGenerator: [{name: a, files: [\"a=https://example.org/a\"]}]",
            "is not an allowed source",
        ),
        ("helmCharts: [{name: a, repo: \"https://charts.example.org\"}]", "not an allowed source"),
        ("nonsense: 1", "kubectl failed"),
    ] {
        let text =
            format!("{}\n{entry}\n", if entry.starts_with("resources") { "" } else { OVERLAY });
        shop.write("overlays/prod/kustomization.yaml", &text);
        assert_effect_unknown(&shop, because);
    }
    shop.git(&["checkout", "--quiet", "."]);
    std::os::unix::fs::symlink("../../secret.yaml", shop.project.file("base/link.yaml")).unwrap();
    shop.write("base/kustomization.yaml", "resources: [web.yaml, link.yaml]\n");
    shop.commit("A link that leaves");
    shop.write("overlays/prod/kustomization.yaml", &OVERLAY.replace('3', "4"));
    assert_effect_unknown(&shop, "outside the repository (the symlink base/link.yaml leads there)");
}

#[test]
fn a_file_from_outside_of_its_folder_is_built_as_flux_builds_it() {
    let shared = WEB.replace("web:1", "web:2");
    let files = [&FILES[..], &[("shared/web.yaml", shared.as_str())]].concat();
    let shop = shop(PROD, &files);
    std::fs::remove_file(shop.project.file("base/web.yaml")).unwrap();
    std::os::unix::fs::symlink("../shared/web.yaml", shop.project.file("base/web.yaml")).unwrap();
    plan(&shop).assert_code(Code::Ok);
    let changes = shop.opened("feature-more-flags").effect.changes;
    assert_eq!(
        changes[0].after["spec"]["template"]["spec"]["containers"][0]["image"],
        "example.org/web:2"
    );
}

#[test]
fn a_generator_that_needs_a_plugin_has_an_unknown_effect() {
    let generator =
        "apiVersion: viaduct.ai/v1\nkind: ksops\nmetadata: {name: x}\nfiles: [a.yaml]\n";
    let shop = shop(PROD, &[&FILES[..], &[("overlays/prod/secrets.yaml", generator)]].concat());
    let old = "patchesStrategicMerge: []\n";
    let text = format!("{OVERLAY}\ngenerators: [secrets.yaml]\n{old}");
    shop.write("overlays/prod/kustomization.yaml", &text);
    assert_effect_unknown(&shop, "it needs the Kustomize plugin ksops");
    assert_effect_unknown(&shop, "plugins are never run");
}

/// A shop where `kubectl` is this script.
fn with_script(script: &str) -> Shop {
    let shop = shop(PROD, &FILES);
    let folder = shop.project.root().join("bin");
    std::fs::create_dir(&folder).unwrap();
    std::fs::write(folder.join("kubectl"), format!("#!/bin/sh\n{script}\n")).unwrap();
    crate::support::git::make_executable(folder.join("kubectl"));
    shop.project.edit("overlays/prod/kustomization.yaml", "count: 3", "count: 4");
    Shop { project: shop.project.with_programs(vec![folder]) }
}

#[test]
fn a_program_that_is_missing_fails_or_never_stops_printing_is_named() {
    let missing = with_script("");
    std::fs::remove_file(missing.project.root().join("bin/kubectl")).unwrap();
    plan(&missing).assert_message(Code::Error, "kubectl is not installed");
    let fails = with_script("echo 'no such thing' >&2; exit 3");
    assert_effect_unknown(&fails, "kubectl failed: no such thing");
    let endless = with_script("yes 'a: b'");
    let limit = "\n[limits]\nmax-tree-bytes = 10000000\n";
    endless.write("countersign.toml", &(endless.read("countersign.toml") + limit));
    plan(&endless).assert_message(Code::Error, "kubectl prints more than 10000000 bytes");
}

#[test]
fn a_program_sees_no_variable_and_no_home_of_the_user() {
    let shop = with_script("env > \"$HOME/../../../../seen\"; echo 'no' >&2; exit 1");
    assert_effect_unknown(&shop, "kubectl failed: no");
    let seen = std::fs::read_to_string(shop.project.root().join("seen")).unwrap();
    let home = shop.project.root().join("home").display().to_string();
    assert!(!seen.contains(&home) && !seen.contains("CARGO"), "{seen}");
}

#[test]
fn reading_a_plan_builds_nothing_and_a_request_cannot_ask_for_it() {
    let shop = shop(PROD, &FILES);
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    // The configuration of the checkout is not that of the protected branch.
    shop.write("countersign.toml", &shop.read("countersign.toml").replace("overlays/prod", "base"));
    shop.project
        .run(&["plan"])
        .assert_message(Code::Error, "target shop is rendered by Kustomize from base");
    shop.git(&["checkout", "--quiet", "countersign.toml"]);
    plan(&shop).assert_code(Code::Ok);
    let marked = with_script("touch \"$HOME/../../../../ran\"; exit 1");
    for entry in ["plans", "base"] {
        let (from, to) = (shop.project.file(entry), marked.project.file(""));
        let copied = std::process::Command::new("cp").arg("-r").arg(from).arg(to).status();
        assert!(copied.unwrap().success());
    }
    for line in [&["status"][..], &["review", "plans/feature-more-flags"]] {
        marked.project.run(line);
    }
    assert!(!marked.project.root().join("ran").exists());
    assert_eq!(BASE, "resources: [web.yaml]\n");
}
