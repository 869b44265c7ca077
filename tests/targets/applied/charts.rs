//! Charts that cannot be planned, hooks that fail, and the check of a request.

use serde_json::{Value, json};

use super::helm::{hook, map, release, template};
use super::{apply, approve, commit, document, plan, ship};
use crate::support::git::git;

#[test]
fn what_is_not_supported_is_refused_by_name() {
    let project = release();
    let lookup = "a: '{{ lookup \"v1\" \"Secret\" \"a\" \"b\" | len }}'";
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {b: canary-1}\n";
    project.theirs(&project.map("foreign", &json!({"a": "b"})));
    for (text, said) in [
        (map("a", "", lookup), "`lookup` (shop/templates/one.yaml)"),
        (map("a", "", "a: '{{ .Release.Revision }}'"), "`.Release.Revision`"),
        (hook("a-", "pre-install", "").replace("  name:", "  generateName:"), "`generateName`"),
        (hook("a", "pre-install,post-install", ""), "would run twice"),
        (hook("a", "pre-install", "helm.sh/hook-delete-policy: soon"), "deletion policy soon"),
        (secret.to_owned(), "a#/stringData/b"),
        (map("foreign", "", "a: b"), "--force-conflicts"),
    ] {
        template(&project, "one", &text);
        let run = plan(&project.shop, "refused", &[]).exits(1).says(&[said]);
        assert!(!format!("{run:?}").contains("canary"), "{run:#?}");
    }
    // A branch that is not taken does not count.
    template(
        &project,
        "one",
        &format!("{{{{ if false }}}}\n{}{{{{ end }}}}\n{}", map("a", "", lookup), map("b", "", "")),
    );
    plan(&project.shop, "accepted", &[]).exits(0);
    assert_eq!(
        document(&project.shop, "accepted")["effect"]["changes"][0]["resource"]["name"],
        "b"
    );
}

#[test]
fn init_sets_up_the_chart_and_one_error_names_all_that_it_still_needs() {
    let project = release();
    let lookup = "a: '{{ lookup \"v1\" \"Secret\" \"a\" \"b\" | len }}'";
    let others = "---\n{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {b: c}}\n\
        ---\n{apiVersion: v1, kind: Secret, metadata: {name: d, namespace: other}, data: {e: Zg==}}\n\
        ---\n{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: g}}\n";
    template(&project, "all", &format!("{}{others}", map("a", "", lookup)));
    project.shop.write("shop/chart/values.openshift.yaml", "{}\n");
    let init = project.shop.run(&["init", "--context", "prod", "--namespace", project.name()]);
    let table = init.exits(0).stdout;
    assert!(table.contains("source = \"chart\"\nrender = \"helm\""), "{table}");
    plan(&project.shop, "refused", &[]).exits(1).says(&[
        "helm.offline = true",
        "cluster-scoped = true",
        "\"other\"]",
        "[secrets.a-b]",
        "Secret/other/d#/data/e",
    ]);
}

#[test]
fn another_object_with_the_name_of_a_deleted_member_is_not_adopted() {
    let project = release();
    template(&project, "all", &map("settings", "", "a: b"));
    ship(&project.shop, "install", &[]);
    let theirs = project.map("settings", &json!({"other": "x"}));
    project.gone(&theirs);
    project.theirs(&theirs);
    plan(&project.shop, "again", &[]).exits(1).says(&["are not part of", "--force-conflicts"]);
}

#[test]
fn a_failed_hook_stops_the_release_and_is_deleted_if_it_asks_for_that() {
    let project = release();
    let (shop, job) = (&project.shop, project.namespace.path_of("batch/v1", "jobs/migrate"));
    let options = "helm.sh/hook-delete-policy: hook-failed, countersign/wait: '1'";
    let never_ends = hook("migrate", "pre-install", options)
        .replace("completions: 0", "completions: 1")
        + "  suspend: true\n  ttlSecondsAfterFinished: 600\n";
    template(&project, "all", &(never_ends + &map("settings", "", "a: b")));
    plan(shop, "install", &[]).exits(0);
    approve(shop, "install");
    apply(shop, "install", &[]).exits(21).says(&["migrate"]);
    assert_eq!(project.data("settings"), Value::Null);
    assert_eq!(project.admin().get(&job).0, 404);
    // The hook has not succeeded, so its absence lets nothing go on.
    assert_ne!(apply(shop, "install", &["--resume"]).code, Some(0));
    assert_eq!(project.data("settings"), Value::Null);

    apply(shop, "install", &["--abandon", "--reason", "the hook hangs"]).exits(0);
    template(&project, "all", &(hook("migrate", "pre-install", "") + &map("settings", "", "a: b")));
    ship(shop, "mended", &[]);
    assert_eq!(project.data("settings"), json!({"a": "b"}));
}

#[test]
fn a_request_is_covered_only_by_the_plan_of_its_whole_chart() {
    let project = release();
    let (shop, folder) = (&project.shop, project.shop.path("shop"));
    git(&folder, &["worktree", "add", "-q", "--detach", "../trusted"]);
    git(&folder, &["switch", "-qc", "install"]);
    template(&project, "all", &map("settings", "", "a: b"));
    plan(shop, "install", &["--base", "main", "--reason", "we open"]).exits(0);
    assert_eq!(document(shop, "install")["proposal"]["intent"]["request"], "we open");
    approve(shop, "install");
    commit(shop);
    let verify = || shop.run(&["verify", "--request", "--trusted", "../trusted"]);
    verify().exits(0);
    template(&project, "more", &hook("unseen", "post-install", ""));
    commit(shop);
    assert_ne!(verify().says(&["plans/install"]).code, Some(0));
}
