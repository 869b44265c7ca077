//! The named planner must sign this plan, only an applier can apply, and swapping files after
//! verification has no effect.

use std::sync::atomic::{AtomicUsize, Ordering};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::Statement;
use countersign_core::trust::envelope::{Envelope, seal};
use countersign_core::trust::sign::Sign as _;
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_project::custody::key_file::SecretKey;

use crate::support::apply::{label, now};
use crate::support::project::{PLAN, Project, SMALL, key_of};

fn statement(project: &Project) -> Statement<PlannerPredicate> {
    let sealed = std::fs::read(project.plan_file("planner.intoto.json")).unwrap();
    let planner = project.machine_key("planner");
    let opened = Envelope::parse(&sealed).unwrap().verify(&[planner.public()]).unwrap();
    Statement::from_bytes(opened.payload()).unwrap()
}

fn put(project: &Project, key: &SecretKey, statement: &Statement<PlannerPredicate>) {
    let sealed = seal(&statement.to_bytes().unwrap(), key).unwrap();
    std::fs::write(project.plan_file("planner.intoto.json"), sealed).unwrap();
}

#[test]
fn a_planners_statement_by_anybody_else_or_about_anything_else_is_refused() {
    let project = Project::approved();
    std::fs::remove_file(project.plan_file("planner.intoto.json")).unwrap();
    project.assert_apply_refused(Code::PlanIntegrity, "planner.intoto.json is missing");

    for key in [Project::new().machine_key("applier"), key_of("alice"), key_of("mallory")] {
        let project = Project::approved();
        // The keys of machines are made anew for each project.
        let honest = statement(&project);
        put(&project, &key, &honest);
        project.assert_apply_refused(
            Code::PlanIntegrity,
            "is not signed by planner, whom the plan names",
        );
    }

    let project = Project::approved();
    let other = Statement { plan: Digest::of(b"other"), ..statement(&project) };
    put(&project, &project.machine_key("planner"), &other);
    project.assert_apply_refused(Code::PlanIntegrity, "is about plan");

    let project = Project::approved();
    let mut other = statement(&project);
    other.predicate.principal = label("applier");
    put(&project, &project.machine_key("planner"), &other);
    project.assert_apply_refused(Code::PlanIntegrity, "applier");

    let project = Project::approved();
    let approvals = std::fs::read_dir(project.plan_file("approvals")).unwrap();
    let approval = approvals.map(|entry| entry.unwrap().path()).min().unwrap();
    std::fs::copy(approval, project.plan_file("planner.intoto.json")).unwrap();
    project
        .assert_apply_refused(Code::PlanIntegrity, "is not signed by planner, whom the plan names");
}

#[test]
fn a_removed_planner_or_planner_key_invalidates_the_plan() {
    let project = Project::approved();
    let key = project.machine_key("planner").public().fingerprint().to_string();
    project.run_ok(&["trust", "revoke", &key]);
    project
        .assert_apply_refused(Code::PlanIntegrity, "is not signed by planner, whom the plan names");

    let project = Project::approved();
    project.run_ok(&["trust", "remove", "planner"]);
    project.assert_apply_refused(
        Code::PlanIntegrity,
        "who is not a `planner` in trust.json version 6",
    );
}

#[test]
fn only_an_applier_applies() {
    for person in ["alice", "mallory"] {
        let project = Project::approved();
        let key = format!("../keys/{person}");
        let before = project.snapshot();
        let said = project.apply_with(&["--key", &key]);
        said.assert_message(Code::Error, "trust.json version 5 does not list it for any applier");
        assert!(project.snapshot() == before);
    }
}

/// The clock is first read when the plan, its papers and the trusted side have been read.
#[test]
fn files_that_are_swapped_after_they_were_read_change_nothing() {
    let project = Project::approved();
    let folder = project.file(PLAN);
    let config = project.file("countersign.toml");
    let reads = AtomicUsize::new(0);
    let project = project.with_clock(move || {
        if reads.fetch_add(1, Ordering::SeqCst) == 0 {
            std::fs::write(folder.join("plan.json"), "{}\n").unwrap();
            std::fs::remove_dir_all(folder.join("approvals")).unwrap();
            std::fs::write(&config, "").unwrap();
        }
        now()
    });
    project.apply().assert_code(Code::Ok);
    let flags = std::fs::read_to_string(project.file("manifests/shop/flags.yaml")).unwrap();
    assert!(flags.contains("beta: \"on\""), "{flags}");
}

#[test]
fn a_tampered_receipt_chain_is_reported() {
    type Spoil = fn(&std::path::Path);
    let cases: [Spoil; 6] = [
        |chain| std::fs::remove_file(chain.join("000000000002.json")).unwrap(),
        |chain| std::fs::remove_dir_all(chain).unwrap(),
        |chain| std::fs::remove_file(chain.join("000000000001.json")).unwrap(),
        |chain| {
            let (first, second) =
                (chain.join("000000000001.json"), chain.join("000000000002.json"));
            let bytes = std::fs::read(&first).unwrap();
            std::fs::rename(&second, &first).unwrap();
            std::fs::write(&second, bytes).unwrap();
        },
        |chain| {
            let path = chain.join("000000000001.json");
            let text = std::fs::read_to_string(&path).unwrap();
            let at = text.find("\"sig\":\"").unwrap() + 10;
            let other = if text.as_bytes()[at] == b'A' { "B" } else { "A" };
            std::fs::write(&path, format!("{}{other}{}", &text[..at], &text[at + 1..])).unwrap();
        },
        |chain| std::fs::write(chain.join("000000000002.json"), "{}\n").unwrap(),
    ];
    for spoil in cases {
        let project = Project::approved();
        project.apply().assert_code(Code::Ok);
        let second = SMALL.replace("name: change", "name: second").replace("\"on\"", "\"later\"");
        let project = project.with_plan(&second);
        let digest = std::fs::read(project.file("plans/second/plan.json")).unwrap();
        for person in ["alice", "bob"] {
            let digest = Digest::of(&digest).to_string();
            let key = format!("../keys/{person}");
            project.run_ok(&["approve", "plans/second", "--key", &key, "--digest", &digest]);
        }
        project.run_ok(&["apply", "plans/second", "--trusted", "."]);
        project.run_ok(&["log"]);
        spoil(&project.ledger_folder().join("receipt/prod/manifests"));
        let said = project.run(&["log"]);
        assert_ne!(said.code, Code::Ok, "{}", said.out);
    }
}
