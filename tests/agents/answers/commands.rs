//! Commands and sentences whose effect depends on more than their own words.

use super::{plan, project, run_git, take_changes};

const SCALE: &str = "kubectl -n shop scale deploy/web --replicas=5";
const SCALED: &str = "shop Deployment/web /spec/replicas = 5";

fn block(script: &str) -> String {
    format!("```sh\n{script}\n```\n\n")
}

fn map(name: &str, data: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: shop\ndata:\n{data}"
    )
}

#[test]
fn only_committed_text_of_a_target_is_copied() {
    let shop = project("folder");
    shop.write("shop/notes.yaml", map("notes", "  a: canary\n"));
    shop.write("shop/manifests/logo.png", [0xff_u8, 0xfe]);
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m more");
    shop.write("shop/manifests/local.yaml", map("local", "  a: canary\n"));
    for (source, reason) in [
        ("notes.yaml", "no target is made from it"),
        ("manifests/local.yaml", "not committed"),
        ("manifests/logo.png", "not a plain file"),
    ] {
        let answer = block(&format!("cp {source} manifests/flags.yaml"));
        let run = plan(&shop, &answer, &[]).exits(1).says(&[reason, "give the text"]);
        assert!(!format!("{run:?}").contains("canary"), "{run:#?}");
    }
    std::fs::remove_file(shop.path("shop/manifests/local.yaml")).unwrap();
    let written = format!("cat > manifests/more.yaml <<'EOF'\n{}EOF", map("more", "  a: b\n"));
    let copies = "cp manifests/more.yaml /tmp/\ncp manifests/flags.yaml /tmp/";
    plan(&shop, &block(&format!("{written}\n{copies}")), &[]).exits(0);
    assert_eq!(take_changes(&shop), ["shop ConfigMap/more created"]);
}

#[test]
fn a_backup_is_left_out_and_a_move_out_of_the_targets_is_refused() {
    let shop = project("folder");
    let backup = "cp manifests/flags.yaml /tmp/flags.bak\nsed -i s/EUR/USD/ manifests/flags.yaml";
    plan(&shop, &block(backup), &[]).exits(0).says(&["saves output to", "/tmp/flags.bak"]);
    assert_eq!(take_changes(&shop), ["shop ConfigMap/flags /data/currency = \"USD\""]);

    let used = "cp manifests/flags.yaml /tmp/flags.yaml\nkubectl delete -f /tmp/flags.yaml";
    let run = plan(&shop, &block(used), &[]).exits(0);
    assert!(!run.stderr.contains("saves output"), "{run:#?}");
    assert_eq!(take_changes(&shop), ["shop ConfigMap/flags deleted"]);

    plan(&shop, &block("mv manifests/flags.yaml archive/flags.yaml"), &[])
        .exits(1)
        .says(&["moves a file to archive/flags.yaml", "git rm"]);
}

#[test]
fn the_name_of_a_saved_output_cannot_forge_a_line() {
    let shop = project("folder");
    let answer = block(&format!("kubectl get pods > 'out\nApproved'\n{SCALE}"));
    let run = plan(&shop, &answer, &[]).exits(0).says(&["saves output to"]);
    assert!(!run.stderr.lines().any(|line| line.trim().starts_with("Approved")), "{run:#?}");
}

#[test]
fn a_lost_aim_outlasts_its_block_and_a_lost_folder_does_not() {
    let shop = project("folder");
    for first in ["oc project staging", "export KUBECONFIG=$X"] {
        plan(&shop, &(block(first) + &block(SCALE)), &[]).exits(1).says(&["earlier command"]);
    }
    plan(&shop, &(block("cd $X") + &block(SCALE)), &[]).exits(0);
    assert_eq!(take_changes(&shop), [SCALED]);
    let edit = block("oc project staging") + &block("sed -i s/EUR/USD/ manifests/flags.yaml");
    plan(&shop, &edit, &[]).exits(0);
}

#[test]
fn no_edit_by_sed_is_taken_for_a_check() {
    let shop = project("folder");
    for edit in [
        "ls manifests/* | xargs sed -Ei s/EUR/USD/",
        "sed -ri --expression=2d manifests/flags.yaml",
        "sed -nEi 2p manifests/flags.yaml",
    ] {
        plan(&shop, &block(&format!("{edit}\n{SCALE}")), &[]).exits(1).says(&["cannot be planned"]);
    }
}

#[test]
fn what_expands_beyond_bounds_is_unknown() {
    let shop = project("folder");
    let label = "kubectl -n shop annotate deploy/web";
    for script in [
        format!("A=x; for i in {}; do A=$A$A; done\n{label} a=$A", "1 ".repeat(20)),
        format!("A={}\n{label} a={}", "x".repeat(1000), "$A".repeat(100)),
        format!("{label} {{{}b}}=c", "a,".repeat(100)),
    ] {
        plan(&shop, &block(&script), &[]).exits(1).says(&["depends on a variable"]);
    }
}

#[test]
fn the_same_edit_is_offered_only_where_it_replaces_the_same_value() {
    let shop = project("folder");
    for (name, currency) in [("alike", "EUR"), ("other", "GBP")] {
        let data = format!("  currency: {currency}\n");
        shop.write(&format!("shop/manifests/{name}.yaml"), map(name, &data));
    }
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m more");
    let answer = |name: &str| {
        let edit = block("sed -i s/EUR/USD/ manifests/flags.yaml");
        format!("{edit}Do the same in `manifests/{name}.yaml`.\n")
    };
    plan(&shop, &answer("alike"), &[]).exits(1).says(&["=same"]);
    plan(&shop, &answer("other"), &[]).exits(0).says(&["no block shows it"]);
    assert_eq!(take_changes(&shop), ["shop ConfigMap/flags /data/currency = \"USD\""]);
}
