//! Kills an apply at every durable step, on every backend. Either nothing was spent, or a fresh
//! machine can resume.

use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use countersign_ledger::local::LocalStore;
use countersign_ledger::{ApprovalUse, AttemptState, Ledger, LedgerBackend, LedgerError};
use countersign_manifest::document::receipt::Outcome;

use super::kinds::{Ground, Kind, opened_by};
use super::local::temporaries;
use crate::support::apply::*;
use crate::support::crash::{folder, kill_at_step, run_parallel, run_to_completion, watch_steps};

const CHILD: &str = "library::ledger::crash::child_applies";
const LEASE: Duration = Duration::from_secs(6);

#[test]
fn a_round_killed_at_any_step_spent_nothing_or_is_resumed() {
    let steps = killed_at_every_step(Kind::Local);
    assert!(steps.len() > 60, "{steps:?}");
}

#[test]
fn a_round_in_a_branch_killed_at_any_step_is_resumed_from_another_clone() {
    let steps = killed_at_every_step(Kind::Git);
    let pushes = steps.iter().filter(|step| *step == "git push").count();
    assert!(pushes >= 4, "{steps:?}");
}

#[test]
fn a_round_in_a_bucket_killed_at_any_step_is_resumed_from_another_machine() {
    let steps = killed_at_every_step(Kind::Object);
    assert!(steps.len() >= 16, "{steps:?}");
}

#[test]
fn a_round_in_a_namespace_killed_at_any_step_is_resumed_from_another_machine() {
    let steps = killed_at_every_step(Kind::Kubernetes);
    assert!(steps.len() >= 16, "{steps:?}");
}

fn killed_at_every_step(kind: Kind) -> Vec<String> {
    let whole = Ground::with_ledger(kind, LEASE);
    let steps = run_to_completion(whole.child(CHILD), whole.folder.path());
    let seen = Mutex::new([0; 3]);
    run_parallel(1..=steps.len(), |at| {
        let ground = Ground::with_ledger(kind, LEASE);
        kill_at_step(ground.child(CHILD), at);
        let state = after(&ground, &format!("{at}: {}", steps[at - 1]));
        seen.lock().unwrap()[state] += 1;
    });
    let seen = seen.into_inner().unwrap();
    assert!(seen.iter().all(|count| *count > 0), "{seen:?}");
    steps
}

#[test]
#[ignore = "run by killed_at_every_step"]
fn child_applies() {
    let ledger = opened_by("runner");
    watch_steps();
    let lock = locked(&ledger, "main", plan("a"), false);
    let spent = spend(&ledger, lock, &ids(&[10, 11]), id(100), false).unwrap();
    let recorded = ledger.begin(&spent, "web.yaml", None, Some(plan("x"))).unwrap();
    ledger.record_done(&spent, recorded.written()).unwrap();
    finish(&ledger, spent, Outcome::Applied).unwrap();
}

/// Which of unspent, resumable and finished it was.
fn after(ground: &Ground, step: &str) -> usize {
    let ledger = ground.open("other");
    ledger.describe().unwrap();
    let uses = [10, 11].map(|number| ledger.approval_use(plan("a"), &id(number)).unwrap());
    assert_eq!(uses[0], uses[1], "{step}: all are spent or none is");
    let lock = locked(&ledger, "main", plan("a"), true);
    if ground.kind == Kind::Local {
        assert_eq!(temporaries(ground.folder.path()), 0, "{step}");
    }
    let resumed = spend(&ledger, lock, &ids(&[10, 11]), id(101), true);
    let state = match (&uses[0], resumed) {
        (ApprovalUse::Unspent, Ok(spent)) => {
            assert!(spent.resumes().is_empty(), "{step}");
            finish(&ledger, spent, Outcome::Applied).unwrap();
            0
        }
        (ApprovalUse::Resumable { .. }, Ok(spent)) => {
            assert_eq!(spent.resumes(), [id(100)], "{step}");
            finish(&ledger, spent, Outcome::Applied).unwrap();
            1
        }
        // By its receipt it has ended, whether or not it could record that itself.
        (
            ApprovalUse::Spent { .. } | ApprovalUse::Resumable { .. },
            Err(LedgerError::Spent { .. }),
        ) => 2,
        (uses, resumed) => panic!("{step}: {uses:?}, {resumed:?}"),
    };
    // The runner that was killed goes on too, in whatever it left behind.
    let ledger = ground.open("runner");
    let rounds = ledger.attempts(plan("a")).unwrap();
    let finished =
        rounds.iter().filter(|round| matches!(round.state, AttemptState::Finished { .. })).count();
    assert_eq!(finished, 1, "{step}: {rounds:?}");
    assert!(ledger.locks().unwrap().is_empty(), "{step}");
    assert_eq!(ledger.receipts(&target("main")).unwrap().len(), 1, "{step}");
    let next = locked(&ledger, "main", plan("b"), false);
    drop(spend(&ledger, next, &ids(&[12]), id(102), false).unwrap());
    state
}

#[test]
fn a_ledger_killed_while_it_is_made_is_there_or_can_be_made() {
    const CHILD: &str = "library::ledger::crash::child_creates";
    let whole = tempfile::tempdir().unwrap();
    let child = |folder: &Path| crate::support::crash::child(CHILD, folder);
    let steps = run_to_completion(child(whole.path()), whole.path());
    for at in 1..=steps.len() {
        let folder = tempfile::tempdir().unwrap();
        kill_at_step(child(folder.path()), at);
        let path = folder.path().join("ledger");
        let store = || LedgerBackend::local(LocalStore::open(&path).unwrap());
        match Ledger::open(store(), &label("shop")) {
            Ok(ledger) => assert_eq!(*ledger.id(), id(1), "{at}"),
            Err(LedgerError::Missing(_)) => {
                Ledger::create(store(), &label("shop"), id(2), now()).unwrap();
            }
            Err(other) => panic!("{at}: {other:?}"),
        }
    }
}

#[test]
#[ignore = "run by a_ledger_killed_while_it_is_made_is_there_or_can_be_made"]
fn child_creates() {
    watch_steps();
    drop(create_local_ledger(&folder().join("ledger")));
}
