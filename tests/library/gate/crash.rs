//! Kills an apply at every durable step. Resuming gives the same bytes as an uninterrupted run,
//! approvals are spent once, and the receipt chain stays valid.

use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use countersign_core::document::exit_code::Code;
use countersign_ledger::AttemptState;
use countersign_manifest::document::receipt::Outcome;

use crate::support::apply::{locked, plan, target};
use crate::support::crash::{
    child, folder, kill_at_step, run_parallel, run_to_completion, sample, watch_steps,
};
use crate::support::project::{PLAN, Project, Snapshot};

const CHILD: &str = "library::gate::crash::child_applies";

#[test]
#[ignore = "run by the tests of this file"]
fn child_applies() {
    let project = Project::at(&folder());
    watch_steps();
    project.apply().assert_code(Code::Ok);
}

/// The steps of an undisturbed run, and the manifests after it.
fn recorded() -> (Vec<String>, Snapshot) {
    let whole = tempfile::tempdir().unwrap();
    let project = Project::many_approved().copy_to(whole.path());
    let steps = run_to_completion(child(CHILD, whole.path()), whole.path());
    (steps, project.manifests())
}

#[test]
fn an_apply_killed_at_any_step_resumes_to_the_same_bytes() {
    let (steps, after) = recorded();
    assert!(steps.len() > 100, "{steps:?}");
    // Not begun, half-way, and done.
    let seen = [0; 3].map(AtomicUsize::new);
    run_parallel(sample(1..=steps.len()), |at| {
        let folder = tempfile::tempdir().unwrap();
        let project = Project::many_approved().copy_to(folder.path());
        kill_at_step(child(CHILD, folder.path()), at);
        let step = format!("{at}: {}", steps[at - 1]);
        let plain = project.apply();
        let state = match plain.code {
            Code::Ok => usize::from(plain.err.contains("going on where it stopped")),
            Code::ApprovalInvalid => {
                assert!(plain.err.contains("was already used"), "{step}: {}", plain.err);
                2
            }
            other => panic!("{step}: {other:?} {}", plain.err),
        };
        seen[state].fetch_add(1, Ordering::SeqCst);
        whole(&project, &after, &step);
    });
    let seen = seen.map(AtomicUsize::into_inner);
    assert!(seen.iter().all(|count| *count > 0), "{seen:?}");
}

/// Everything is as after an undisturbed run.
fn whole(project: &Project, after: &Snapshot, step: &str) {
    assert_eq!(project.manifests(), *after, "{step}");
    let ledger = project.ledger();
    let rounds = ledger.attempts(project.digest()).unwrap();
    let finished =
        rounds.iter().filter(|round| matches!(round.state, AttemptState::Finished { .. })).count();
    assert_eq!(finished, 1, "{step}: {rounds:?}");
    assert!(rounds.iter().all(|round| round.approvals.len() == 2), "{step}: {rounds:?}");
    // Killed after its receipt was stored, it has no second one.
    assert_eq!(outcomes(project), [Outcome::Applied], "{step}");
    let log = project.run(&["log", PLAN]);
    assert_eq!(log.code, Code::Ok, "{step}: {}", log.err);
    let again = project.apply();
    assert_eq!(again.code, Code::ApprovalInvalid, "{step}: {}", again.err);
    // Killed before it gave its lock back, it is still in nobody's way.
    let next = locked(&ledger, "manifests", plan("next"), false);
    ledger.release(next).unwrap();
    assert!(ledger.locks().unwrap().is_empty(), "{step}");
    let leftovers: Vec<_> = project
        .snapshot()
        .into_keys()
        .filter(|name| name.contains(".countersign-") && name.contains("manifests"))
        .collect();
    assert!(leftovers.is_empty(), "{step}: {leftovers:?}");
}

/// How the applies ended that have a receipt, oldest first.
fn outcomes(project: &Project) -> Vec<Outcome> {
    let receipts = project.ledger().receipts(&target("manifests")).unwrap();
    receipts.iter().map(|receipt| receipt.statement.predicate.outcome).collect()
}

/// A project whose apply was killed right after its receipt was stored.
fn killed_after_its_receipt(folder: &Path) -> Project {
    let (steps, _) = recorded();
    let stored = steps.iter().position(|step| step == "create 000000000001.json: done").unwrap();
    let project = Project::many_approved().copy_to(folder);
    kill_at_step(child(CHILD, folder), stored + 1);
    assert_eq!(outcomes(&project), [Outcome::Applied]);
    project
}

#[test]
fn an_apply_killed_after_its_receipt_keeps_that_outcome() {
    let folder = tempfile::tempdir().unwrap();
    let project = killed_after_its_receipt(folder.path());
    let resumed = project.apply();
    resumed.assert_code(Code::Ok);
    assert!(resumed.out.contains("Applied plans/change: 4 files written."), "{}", resumed.out);
    assert_eq!(outcomes(&project), [Outcome::Applied]);
    assert_eq!(std::fs::read_dir(project.plan_file("receipts")).unwrap().count(), 1);
    project.apply_with(&["--resume"]).assert_code(Code::ApprovalInvalid);

    // There is nothing to give up either, whether or not somebody took the lock away before.
    for unlocks in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let project = killed_after_its_receipt(folder.path());
        if unlocks {
            let locks = project.ledger().locks().unwrap();
            project.run_ok(&["ledger", "unlock", locks[0].1.id.as_str()]);
        }
        let said = project.apply_with(&["--abandon", "--reason", "the runner died"]);
        said.assert_message(Code::Error, "nothing to resume or to give up");
        assert_eq!(outcomes(&project), [Outcome::Applied]);
        project.apply().assert_message(Code::ApprovalInvalid, "was already used");
        project.run_ok(&["log", PLAN]);
    }
}

#[test]
fn without_the_edition_an_unfinished_apply_is_resumed_only_on_request() {
    let folder = tempfile::tempdir().unwrap();
    let project = Project::many_approved().copy_to(folder.path());
    kill_at_step(child(CHILD, folder.path()), recorded_half());
    project.edit("countersign.toml", "edition = 2", "approval-hours = 96");
    project.apply().assert_message(Code::LockHeld, "--resume");
    project.apply_with(&["--resume"]).assert_code(Code::Ok);
}

#[test]
#[ignore = "run by one_that_is_killed_while_it_is_given_up_is_given_up_once"]
fn child_gives_up() {
    let project = Project::at(&folder());
    watch_steps();
    project.apply_with(&["--abandon", "--reason", "the runner died"]).assert_code(Code::Ok);
}

#[test]
fn a_killed_abandon_is_recorded_once() {
    let half_way = |folder: &Path| {
        let project = Project::many_approved().copy_to(folder);
        kill_at_step(child(CHILD, folder), recorded_half());
        std::fs::remove_file(folder.join("steps.txt")).unwrap();
        project
    };
    let whole = tempfile::tempdir().unwrap();
    half_way(whole.path());
    let steps = run_to_completion(
        child("library::gate::crash::child_gives_up", whole.path()),
        whole.path(),
    );
    let stored = steps.iter().position(|step| step == "create 000000000001.json: done").unwrap();
    run_parallel(sample(stored..=steps.len()), |at| {
        let folder = tempfile::tempdir().unwrap();
        let project = half_way(folder.path());
        kill_at_step(child("library::gate::crash::child_gives_up", folder.path()), at);
        let again = project.apply_with(&["--abandon", "--reason", "again"]);
        assert!(matches!(again.code, Code::Ok | Code::Error), "{at}: {}", again.err);
        assert_eq!(outcomes(&project), [Outcome::Abandoned], "{at}");
        project.apply_with(&["--resume"]).assert_code(Code::ApprovalInvalid);
    });
}

/// A step at which some of the files are written.
fn recorded_half() -> usize {
    static HALF: OnceLock<usize> = OnceLock::new();
    *HALF.get_or_init(|| {
        let (steps, _) = recorded();
        steps.iter().position(|step| step == "replace flags.yaml: done").unwrap() + 1
    })
}

#[test]
fn a_killed_apply_can_be_given_up_and_grants_nothing_afterwards() {
    let (steps, _) = recorded();
    let given_up = AtomicUsize::new(0);
    run_parallel((1..=steps.len()).step_by(9), |at| {
        let folder = tempfile::tempdir().unwrap();
        let project = Project::many_approved().copy_to(folder.path());
        kill_at_step(child(CHILD, folder.path()), at);
        let step = format!("{at}: {}", steps[at - 1]);
        // All that a killed process leaves beside whole files are temporary ones of its own.
        let own = |name: &String| name.contains(".countersign-");
        let mut left = project.manifests();
        let said = project.apply_with(&["--abandon", "--reason", "the runner died"]);
        match said.code {
            // Nothing was begun, or all of it was done.
            Code::Error => {
                assert!(said.err.contains("no unfinished apply"), "{step}: {}", said.err)
            }
            Code::Ok => {
                left.retain(|name, _| !own(name));
                given_up.fetch_add(1, Ordering::SeqCst);
                for more in [&[][..], &["--resume"]] {
                    let again = project.apply_with(more);
                    assert_eq!(again.code, Code::ApprovalInvalid, "{step}: {}", again.err);
                }
                assert!(project.ledger().locks().unwrap().is_empty(), "{step}");
                let log = project.run(&["log", PLAN]);
                assert_eq!(log.code, Code::Ok, "{step}: {}", log.err);
            }
            other => panic!("{step}: {other:?} {}", said.err),
        }
        assert_eq!(project.manifests(), left, "{step}");
    });
    assert!(given_up.into_inner() > 3);
}
