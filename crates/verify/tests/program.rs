//! The program on real repositories: its options, reports and exit codes.

use std::process::Output;
use std::time::SystemTime;

use countersign_core::document::statement::Purpose;
use countersign_core::instant::Instant;
use countersign_verify::history::MAX_COMMITS_PER_MERGE;
use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::support::beside::Texts;
use crate::support::git::TestRepository;
use crate::support::history::{HOUR, History, MANIFEST, PROD, SETTINGS, STAGING};
use crate::support::people::{DEVELOPER, EVERYBODY, OPERATORS};

/// The exit code and both outputs.
fn shown(output: &Output) -> String {
    let [stdout, stderr] =
        [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    format!("exit code {}\n{stdout}{stderr}", output.status.code().unwrap())
}

#[track_caller]
fn assert_ends(output: &Output, code: i32, text: &str) {
    assert!(
        output.status.code() == Some(code) && shown(output).contains(text),
        "{}",
        shown(output)
    );
}

fn one_signed_merge(mut history: History) -> History {
    let edit = history.scale(PROD);
    history.merge(&["prod"], &[edit], OPERATORS);
    history
}

/// A merge of each kind.
fn signed_history() -> History {
    let mut history = one_signed_merge(History::new());
    history.commits[1].is_merge = true;
    history.merge_terms(|_| {});
    history.replace(PROD, "web:1.0", "web:1.1");
    history.commit();
    let edit = history.scale(STAGING);
    history.commit();
    history.merge(&["staging"], &[edit], DEVELOPER);
    let edit = history.replace(PROD, "1Gi", "2Gi");
    let change = history.propose("memory", &["prod"], &[edit]);
    history.decide(&change, "bob", Purpose::Emergency, |_| {});
    history.commit();
    history
}

#[test]
fn the_report_says_who_signed_each_merge() {
    let repository = TestRepository::of(&signed_history().commits);
    assert_snapshot!("signed", shown(&repository.run(&[])));
    let report: Value = serde_json::from_slice(&repository.run(&["--output=json"]).stdout).unwrap();
    assert_snapshot!("signed_json", format!("{report:#}"));
}

/// A recorded merge whose quorum signs an hour after its commit.
fn signed_late(was_recorded_before: bool) -> TestRepository {
    let mut history = History::new();
    history.enrol_applier();
    let edit = history.scale(PROD);
    history.commit();
    if was_recorded_before {
        history.record_merge(1, &Texts::new());
    }
    history.wait(HOUR);
    let change = history.propose("scale", &["prod"], &[edit]);
    history.approve(&change, OPERATORS);
    let records = history.take_records();
    history.record_merge(1, &records);
    TestRepository::of(&history.commits).with(&history.beside)
}

#[test]
fn the_report_says_that_a_signature_came_late() {
    for (repository, text, late) in [
        (signed_late(true), "signed AFTER THE MERGE, at 2026-01-05T10:30:00Z", "afterMerge"),
        (signed_late(false), "after the merge, unless that was a fast-forward", "afterCommit"),
    ] {
        let output = repository.run(&[]);
        assert_ends(&output, 0, text);
        assert_ends(&output, 0, "every merge passes, with 1 signed after the merge or its commit");
        let report: Value =
            serde_json::from_slice(&repository.run(&["-o", "json"]).stdout).unwrap();
        assert_eq!(report["merges"][0]["late"], late);
    }
}

#[test]
fn the_report_says_how_wide_a_rule_is() {
    let mut history = History::new();
    history.merge_terms(|terms| {
        terms["sources"] = json!({"paths": ["**"], "keys": ["*"], "values": "word"})
    });
    history.replace(PROD, "debug: false", "debug: true");
    history.commit();
    let output = TestRepository::of(&history.commits).run(&[]);
    assert_ends(&output, 0, "it allows any word under any key, in any file");
    assert_ends(&output, 0, "every merge passes, with 1 auto-approved.");
}

#[test]
fn the_report_names_the_environment_that_holds_a_change_back() {
    let mut history = History::new();
    let edit = history.scale(STAGING);
    history.merge(&["prod", "staging"], &[edit], DEVELOPER);
    let output = TestRepository::of(&history.commits).run(&[]);
    assert_ends(&output, 11, "it also names prod, where it lacks 2 × sre");
}

#[test]
fn an_open_pull_request_explains_only_a_push_of_its_own_edit() {
    for (pushed, cause) in [("2Gi", "plans/memory-change has this"), ("3Gi", "nothing signs its")] {
        let mut history = History::new();
        let edit = history.replace(PROD, "1Gi", "2Gi");
        history.propose("memory", &["prod"], &[edit]);
        let records = history.take_records();
        history.beside.refs.push(records);
        history.replace(PROD, "2Gi", pushed);
        history.commit();
        assert_ends(
            &TestRepository::of(&history.commits).with(&history.beside).run(&[]),
            11,
            cause,
        );
    }
}

#[test]
fn the_report_says_why_a_path_is_not_signed() {
    let mut history = History::new();
    let edit = history.scale(PROD);
    history.merge(&["prod"], &[edit], &["alice", "robot", "stranger"]);
    let edit = history.scale(STAGING);
    history.replace(STAGING, "1Gi", "2Gi");
    history.merge(&["staging"], &[edit], DEVELOPER);
    let edit = history.write("prod/db.yaml", "a: 1\n");
    let change = history.propose("db", &["prod"], &[edit]);
    history.approve(&change, OPERATORS);
    history.wait(24 * HOUR);
    history.commit();
    let edit = history.write("prod/rebased.yaml", "a: 1\n");
    history.commit();
    history.merge(&["prod"], &[edit], &["bob"]);
    history.write("prod/it's\n\u{1b}[2K\u{202e}all is signed", "");
    history.write("plans/a/plan.json", "kind: Pod");
    history.commit();
    history.write("countersign.toml", "");
    history.commit();
    assert_snapshot!("unsigned", shown(&TestRepository::of(&history.commits).run(&["-o", "text"])));
}

#[test]
fn a_range_has_a_beginning_and_an_end() {
    let mut history = one_signed_merge(History::new());
    history.scale(STAGING);
    history.commit();
    let repository = TestRepository::of(&history.commits);
    assert_ends(&repository.run(&[]), 11, "NOT SIGNED");
    assert_ends(&repository.run(&["--to", "main~1"]), 0, "Verified 1 commit since");
    assert_ends(&repository.run(&["--from", "main"]), 0, "Verified 0 commits since");
    assert_ends(
        &repository.run(&["--from", "main", "--to", "main~1"]),
        1,
        "somebody has rewritten it",
    );
    assert_ends(&repository.run(&["--to", "--all"]), 1, "has no commit --all");
    assert_ends(&repository.run(&["--to", "nothing"]), 1, "has no commit nothing");
    assert!(!shown(&repository.run(&["--to", "main~1"])).contains("--each-commit"));
}

#[test]
fn an_approval_stays_used_if_it_was_deleted_before_the_pinned_commit() {
    // The first approvals are signed by a clock that is ahead, and are valid for one more second.
    let mut history = History::new();
    history.wait(48 * HOUR);
    let first = history.now;
    let edit = history.scale(PROD);
    let change = history.propose("scale", &["prod"], &[edit]);
    history.wait(300);
    history.approve(&change, OPERATORS);
    history.now = first;
    history.commit();
    let records = history.remove_all("plans/");
    history.write(PROD, MANIFEST);
    history.now = history.commits[0].time;
    history.commit();
    history.now = first.plus_seconds(24 * HOUR + 299);
    let pinned = history.commit();
    history.now = history.commits[pinned].time;
    history.scale(PROD);
    for (path, file) in records {
        history.put(&path, Some(file));
    }
    history.commit();
    let repository = TestRepository::of(&history.commits);
    assert_ends(&repository.run(&["--from", &repository.ids[pinned]]), 11, "was already used");
}

#[test]
fn a_commit_of_a_merged_branch_cannot_be_pinned() {
    let repository = TestRepository::of(&signed_history().commits);
    assert_ends(&repository.run(&["--from", "topic"]), 1, "not among the first parents");
}

#[test]
fn each_commit_refuses_a_push_that_poses_as_the_beginning_of_a_pull_request() {
    let mut history = History::new();
    history.replace(PROD, "debug: false", "debug: true");
    history.commit();
    history.write(PROD, MANIFEST);
    let repository = TestRepository::of(&one_signed_merge(history).commits);
    assert_ends(&repository.run(&[]), 0, "only the result is verified");
    assert_ends(&repository.run(&["--each-commit", "-o", "text"]), 11, "NOT SIGNED");
}

#[test]
fn a_merge_has_a_limited_number_of_commits() {
    let mut history = History::new();
    history.write("README.md", "");
    history.commit();
    let edit = history.scale(PROD);
    history.commit();
    for _ in 2..MAX_COMMITS_PER_MERGE {
        history.commit();
    }
    let mut longer = history.clone();
    longer.commit();
    for (mut history, code) in [(history, 0), (longer, 11)] {
        history.merge(&["prod"], std::slice::from_ref(&edit), OPERATORS);
        assert_ends(&TestRepository::of(&history.commits).run(&[]), code, "");
    }
}

/// The branch `feature` is made from the first commit, and `main` has moved since.
fn with_pull_request(age: i64, on_main: &str, people: &[&str]) -> TestRepository {
    let mut history = History::beginning(Instant::from(SystemTime::now()).plus_seconds(-age), "");
    let mut feature = history.clone();
    let edit = feature.scale(PROD);
    feature.merge(&["prod"], &[edit], people);
    let edit = history.replace(PROD, on_main, "9");
    let change = history.propose("other", &["prod"], &[edit]);
    // The ids of these approvals differ from those on the other branch.
    history.approve(&change, &["carol", "carol"]);
    history.remove_all("plans/other-change/approvals");
    history.approve(&change, OPERATORS);
    history.commit();
    let repository = TestRepository::of(&history.commits);
    repository.add_branch("feature", &feature.commits[1]);
    repository
}

#[test]
fn a_pull_request_is_verified_as_if_it_were_merged_now() {
    let verify =
        |age, on_main, people| with_pull_request(age, on_main, people).run(&["--pr", "feature"]);
    assert_ends(&verify(HOUR, "1Gi", OPERATORS), 0, "Verified 2 commits");
    assert_ends(&verify(HOUR, "1Gi", &["alice"]), 11, "it lacks 1 × sre");
    assert_ends(&verify(25 * HOUR, "1Gi", OPERATORS), 11, "it expired at");
    let conflict = verify(HOUR, "2", OPERATORS);
    assert_ends(&conflict, 1, "Merge conflict in prod/web.yaml\nHint: resolve the conflicts");
}

#[test]
fn a_pull_request_is_verified_with_its_ref_whatever_other_refs_have() {
    for (people, code, text) in
        [(OPERATORS, 0, "signed, unrecorded"), (&["bob"], 11, "it lacks 1 × sre")]
    {
        let mut history =
            History::beginning(Instant::from(SystemTime::now()).plus_seconds(-HOUR), "");
        let edit = history.scale(PROD);
        let change = history.propose("scale", &["prod"], &[edit]);
        history.approve(&change, people);
        history.beside.refs = vec![history.take_records()];
        history.commit();
        let repository = TestRepository::of(&history.commits).with(&history.beside);
        let tree = repository.git(&["rev-parse", "@^{tree}"]);
        let malformed =
            commit_with_entry(&repository, format!("040000 tree {tree}\t..").as_bytes());
        repository.git(&["update-ref", "refs/countersign-requests/0", &malformed]);
        repository.git(&["update-ref", "refs/countersign-requests/tree", &tree]);
        assert_ends(&repository.run(&["--to", "main~1", "--pr", "main"]), code, text);
    }
}

#[test]
fn each_commit_divides_a_recorded_merge() {
    let mut history = History::beginning(History::new().now, "ops/");
    history.enrol_applier();
    history.replace(PROD, "debug: false", "debug: true");
    history.commit();
    history.write(PROD, MANIFEST);
    let edit = history.scale(PROD);
    let change = history.propose("scale", &["prod"], &[edit]);
    history.approve(&change, OPERATORS);
    let records = history.take_records();
    history.commit();
    history.record_merge(2, &records);
    let repository = TestRepository::of(&history.commits).with(&history.beside);
    assert_ends(&repository.run(&["--project=ops"]), 0, "(and 1 before it) signed\n");
    assert_ends(&repository.run(&["--project=ops", "--each-commit"]), 11, "NOT SIGNED");
}

#[test]
fn a_commit_is_not_judged_in_the_future() {
    let history = History::beginning(Instant::from(SystemTime::now()).plus_seconds(HOUR), "");
    let repository = TestRepository::of(&one_signed_merge(history).commits);
    assert_ends(&repository.run(&[]), 11, "it is from the future");
}

#[test]
fn a_project_may_be_in_a_directory_and_the_program_may_run_anywhere() {
    let mut history = one_signed_merge(History::beginning(History::new().now, "ops/shop/"));
    history.write("ops/shop/notes/a.txt", "");
    history.commit();
    history.write("notes/a.txt", "");
    history.commit();
    let repository = TestRepository::of(&history.commits);
    assert_ends(&repository.run(&[]), 1, "there is no countersign.toml");
    assert_ends(&repository.run(&["--project", "./ops/shop/", "--to", "@~1"]), 0, "all is signed");

    let below = repository.path().join("ops");
    std::fs::create_dir(&below).unwrap();
    let from_below = repository.run(&["--project=ops/shop", "-C", below.to_str().unwrap()]);
    assert_ends(&from_below, 11, "notes/a.txt: nothing signs its diff");
    let mut in_hook = repository.verifier();
    in_hook.env("GIT_DIR", ".git").args(["--project=ops/shop", "--from", &repository.ids[0]]);
    assert_eq!(shown(&in_hook.output().unwrap()), shown(&from_below));
}

#[test]
fn a_repository_may_use_sha256() {
    let repository = TestRepository::with_hash(&signed_history().commits, "sha256");
    assert_ends(&repository.run(&[]), 0, "every merge passes");
}

#[test]
fn rules_that_cannot_be_used_end_the_walk() {
    let mut history = History::new();
    let edit = history.write("countersign.toml", &SETTINGS.replace("edition = 2", "edition = 1"));
    history.merge(&["prod", "staging"], &[edit], EVERYBODY);
    history.commit();
    let repository = TestRepository::of(&history.commits);
    assert_ends(
        &repository.run(&[]),
        11,
        "was verified: countersign.toml cannot be used: it does not turn",
    );
    assert_ends(&repository.run(&["--from", "main"]), 1, "pin a commit that has the project");
}

fn one_push() -> TestRepository {
    let mut history = History::new();
    history.scale(PROD);
    history.commit();
    TestRepository::of(&history.commits)
}

#[test]
fn a_tag_does_not_stand_in_for_the_pinned_commit_or_the_branch() {
    let repository = one_push();
    let pinned = &repository.ids[0];
    for (name, target) in [(&pinned[..12], "HEAD"), (pinned, "HEAD"), ("main", pinned)] {
        repository.git(&["tag", name, target]);
    }
    assert_ends(&repository.run(&["--from", &pinned[..12]]), 1, "give the full id");
    assert_ends(&repository.run(&["--to", "main"]), 1, "give the full id");
    assert_ends(&repository.run(&["--to", "refs/heads/main"]), 11, "NOT SIGNED");
}

#[test]
fn a_replacement_or_a_graft_hides_nothing() {
    let repository = one_push();
    let [before, after] =
        ["@~1", "@"].map(|name| repository.git(&["rev-parse", &format!("{name}^{{tree}}")]));
    repository.git(&["replace", &after, &before]);
    std::fs::create_dir(repository.path().join(".git/info")).unwrap();
    std::fs::write(repository.path().join(".git/info/grafts"), format!("{}\n", repository.ids[1]))
        .unwrap();
    let output = repository.run(&[]);
    assert_ends(&output, 11, "NOT SIGNED");
    assert_eq!(output.stderr, b"");
}

/// Commits the first tree of a repository with one more entry, as `git mktree` reads it.
fn commit_with_entry(repository: &TestRepository, entry: &[u8]) -> String {
    let listing = repository.git(&["ls-tree", &repository.ids[0]]) + "\n";
    let input = [listing.as_bytes(), entry, b"\n"].concat();
    let tree = repository.git_with_input(&["mktree", "--missing"], &input);
    repository.git(&["commit-tree", "-m", "more", "-p", &repository.ids[0], &tree])
}

#[test]
fn a_tree_that_git_would_not_write_passes_nothing() {
    let repository = one_push();
    let inner = format!("040000 tree {}\t..\n", repository.git(&["rev-parse", "@^{tree}"]));
    let docs = repository.git_with_input(&["mktree"], inner.as_bytes());
    let blob = repository.git(&["rev-parse", "@:prod/web.yaml"]);
    let missing = "1".repeat(40);
    let cases: [(Vec<u8>, i32, &str); 4] = [
        (format!("040000 tree {docs}\tdocs").into(), 1, "the malformed path docs/../"),
        (format!("100644 blob {missing}\ta").into(), 1, "in a full clone"),
        (format!("040000 tree {missing}\ta").into(), 1, "in a full clone"),
        ([format!("100644 blob {blob}\ta").as_bytes(), b"\xff.md"].concat(), 11, r"a\0ff.md\0: "),
    ];
    for (entry, code, text) in cases {
        assert_ends(
            &repository.run(&["--to", &commit_with_entry(&repository, &entry)]),
            code,
            text,
        );
    }
}

#[test]
fn wrong_options_and_a_missing_repository_are_errors() {
    let repository = TestRepository::of(&[]);
    let mut transcript = String::new();
    for line in ["", "--from", "--form a", "--from a -o yaml", "--from a --help"] {
        let output = repository.verifier().args(line.split_whitespace()).output().unwrap();
        transcript += &format!("$ countersign-verify {line}\n{}\n", shown(&output));
    }
    assert_snapshot!("options", transcript);
    let version = repository.verifier().arg("-V").output().unwrap();
    assert_ends(&version, 0, &format!("countersign-verify {}\n", env!("CARGO_PKG_VERSION")));
    let elsewhere = repository.verifier().args(["--from", "a", "-C", "missing"]).output().unwrap();
    assert_ends(&elsewhere, 1, "git rev-parse failed");
}
