//! `diff --history`

use super::{assert_prints, commit, committed, run_git, web};
use crate::support::git::write_script;

#[test]
fn each_commit_is_judged_and_the_riskiest_comes_first() {
    let shop = committed();
    run_git(&shop, &["rm", "--quiet", "k8s/claim.yaml"]);
    commit(&shop, "Tidy up");
    for (path, text, subject) in [
        ("k8s/web.yaml", web(2, "1.1"), "Release"),
        ("README.md", "# Shop\n".to_owned(), "Describe"),
        ("k8s/web.yaml", web(5, "1.1"), "Scale"),
        ("infra/main.tf", "resource \"terraform_data\" \"web\" {}\n".to_owned(), "Add a module"),
    ] {
        shop.write(&format!("shop/{path}"), text);
        commit(&shop, subject);
    }

    let run = shop.run(&["diff", "--history", "5"]).exits(0);
    assert_prints(
        &run,
        &[
            "4 of the last 5 commits",
            "1 25 % would have been denied",
            "1 25 % had an alarm in their first line",
            "1 25 % would have made approvers acknowledge an outage",
            "1 25 % had an unknown effect",
            "1 25 % would have passed under an auto-approval rule",
            "Tidy up DATA-LOSS: deletes PersistentVolumeClaim shop/uploads (1Gi). DENIED",
            "Add a module 1 root module was not run.",
        ],
    );
    let places = ["Tidy up", "Release", "Scale"].map(|subject| run.stdout.find(subject).unwrap());
    assert!(places.is_sorted(), "{}", run.stdout);
    let report = shop.run(&["diff", "--history", "200", "HEAD~3", "-o", "json"]).exits(0).json();
    assert_eq!(report["examined"], 3);
}

#[test]
fn a_commit_whose_target_is_gone_is_counted_as_not_understood() {
    let shop = committed();
    shop.write("shop/old/values.yaml", "size: small\n");
    commit(&shop, "Add a cluster");
    run_git(&shop, &["rm", "--quiet", "-r", "old"]);
    commit(&shop, "Remove it");
    let run = shop.run(&["diff", "--history", "3"]).exits(0);
    assert_prints(&run, &["Not understood: 2 of the last 3 commits", "1 of the others"]);
}

#[test]
fn alarms_beyond_the_list_are_counted() {
    let shop = committed();
    for round in 0..12 {
        for replicas in [0, 2] {
            shop.write("shop/k8s/web.yaml", web(replicas, "1.0"));
            commit(&shop, &format!("Scale in round {round}"));
        }
    }
    let run = shop.run(&["diff", "--history", "24"]).exits(0);
    assert_prints(&run, &["12 50 % had an alarm", "More with an alarm or a denial: 2."]);
}

#[test]
fn an_interrupted_history_has_the_commits_so_far() {
    let shop = committed();
    for replicas in 3..6 {
        shop.write("shop/k8s/web.yaml", web(replicas, "1.0"));
        commit(&shop, "Scale");
    }
    // Git sends the signal when it is asked about the first commit, as the parent of the second.
    let first = shop.text("shop/.git/logs/HEAD").split(' ').nth(1).unwrap().to_owned();
    let path = std::env::var("PATH").unwrap();
    let git =
        format!("case \"$*\" in *{first}*) kill -INT $PPID;; esac\nPATH='{path}' exec git \"$@\"");
    std::fs::create_dir(shop.path("bin")).unwrap();
    write_script(&shop.path("bin/git"), &git);
    shop.exports("PATH", &format!("{}:{path}", shop.path("bin").display()));

    let run = shop.run(&["diff", "--history", "4"]).exits(130);
    assert_prints(&run, &["2 of the last 2 commits"]);
    assert_eq!(
        shop.run(&["diff", "--history", "4", "-o", "json"]).exits(130).json()["examined"],
        2
    );
}

#[test]
fn a_commit_whose_file_the_clone_lacks_does_not_end_the_history() {
    let shop = committed();
    for replicas in [0, 3, 4, 5] {
        shop.write("shop/k8s/web.yaml", web(replicas, "1.0"));
        commit(&shop, &format!("Scale to {replicas}"));
    }
    let blob = run_git(&shop, &["rev-parse", "HEAD~:k8s/web.yaml"]);
    let (directory, name) = blob.trim().split_at(2);
    std::fs::remove_file(shop.path(&format!("shop/.git/objects/{directory}/{name}"))).unwrap();

    let run = shop.run(&["diff", "--history", "4"]).exits(0);
    assert_prints(&run, &["2 50 % had an unknown effect", "Scale to 0 OUTAGE"]);
    run.says(&["because a part has no review: 2"]);
}
