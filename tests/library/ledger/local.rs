//! The ledger suite on a folder, plus file system failures.

use std::path::Path;

use countersign_ledger::local::LocalStore;
use countersign_ledger::store::{ProcessLocks as _, Store as _, StoreError};
use countersign_ledger::{Ledger, LedgerBackend, LedgerError};

use super::suite::Place;
use crate::support::apply::*;
use crate::support::crash::{child, folder, unprivileged};

fn place() -> Place {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("state/shop");
    Place {
        open: Box::new(move || LedgerBackend::local(LocalStore::create(&path).unwrap())),
        folder,
    }
}

suite!(place());

#[test]
fn a_file_lock_is_exclusive() {
    let folder = tempfile::tempdir().unwrap();
    let store = || LocalStore::create(&folder.path().join("ledger")).unwrap();
    let (one, other) = (store(), store());
    let name = |text: &str| text.parse().unwrap();
    let held = one.try_lock(&name("prod/main")).unwrap().expect("nobody has it");
    assert!(one.try_lock(&name("prod/main")).unwrap().is_none());
    assert!(other.try_lock(&name("prod/main")).unwrap().is_none());
    assert!(other.try_lock(&name("prod/other")).unwrap().is_some());
    drop(held);
    assert!(other.try_lock(&name("prod/main")).unwrap().is_some());
}

#[test]
fn a_folder_that_is_not_there_is_a_missing_ledger() {
    let place = place();
    let path = place.folder.path().join("nowhere");
    assert!(matches!(LocalStore::open(&path), Err(StoreError::Missing(_))));
}

#[test]
fn others_cannot_read_the_folder() {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = tempfile::tempdir().unwrap();
    drop(create_local_ledger(&folder.path().join("ledger")));
    let mode = |path: &str| {
        let found = std::fs::metadata(folder.path().join(path)).unwrap();
        found.permissions().mode() & 0o777
    };
    assert_eq!((mode("ledger"), mode("ledger/head.json")), (0o700, 0o600));
}

#[test]
fn a_folder_that_others_may_change_is_no_ledger() {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ledger");
    drop(create_local_ledger(&path));
    let mode = |bits| {
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(bits)).unwrap();
    };
    for exposed in [0o770, 0o702, 0o777, 0o1777] {
        mode(exposed);
        for refused in [LocalStore::open(&path), LocalStore::create(&path)] {
            let error = refused.unwrap_err();
            let StoreError::Unusable { place, source } = &error else { panic!("{error}") };
            assert_eq!(*place, path.display().to_string());
            assert!(source.to_string().contains("may be changed by others"), "{source}");
        }
    }
    mode(0o755);
    LocalStore::open(&path).unwrap();
}

#[test]
fn a_symlink_anywhere_in_the_ledger_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ledger");
    let ledger = create_local_ledger(&path);
    let outside = folder.path().join("outside");
    std::fs::create_dir(&outside).unwrap();
    for place in ["plan", "approval", "journal", "lock", "hold", "receipt", "write.hold"] {
        let link = path.join(place);
        let kept = path.with_file_name("kept");
        if link.exists() {
            std::fs::rename(&link, &kept).unwrap();
        }
        let to = if place == "write.hold" { outside.join("file") } else { outside.clone() };
        std::os::unix::fs::symlink(&to, &link).unwrap();
        let result = whole_apply(&ledger);
        assert!(matches!(result, Err(LedgerError::Unusable { .. })), "{place}: {result:?}");
        std::fs::remove_file(&link).unwrap();
        if kept.exists() {
            std::fs::rename(&kept, &link).unwrap();
        }
        for (_, lock) in ledger.locks().unwrap() {
            ledger.unlock(&lock.id).unwrap();
        }
        assert_eq!(std::fs::read_dir(&outside).unwrap().count(), 0, "{place}");
    }
    whole_apply(&ledger).unwrap();
    let linked = folder.path().join("linked");
    std::os::unix::fs::symlink(&path, &linked).unwrap();
    assert!(matches!(LocalStore::open(&linked), Err(StoreError::Unusable { .. })));
}

/// One apply with ids of its own.
fn whole_apply(ledger: &Ledger) -> Result<(), LedgerError> {
    let (plan, approval) = (plan(unique_id().as_str()), unique_id());
    let lock = ledger.lock(&target("main"), plan, unique_id(), holder(), false)?;
    let spent = spend(ledger, lock, &[approval].into(), unique_id(), false)?;
    let recorded = ledger.begin(&spent, "web.yaml", None, None)?;
    ledger.record_done(&spent, recorded.written())?;
    finish(ledger, spent, countersign_manifest::document::receipt::Outcome::Applied).map(|_| ())
}

#[test]
fn a_ledger_whose_folder_was_taken_away_says_where_and_why() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ledger");
    let ledger = create_local_ledger(&path);
    std::fs::remove_dir_all(&path).unwrap();
    match whole_apply(&ledger) {
        Err(error @ LedgerError::Unusable { .. }) => {
            assert!(error.to_string().contains(path.to_str().unwrap()), "{error}");
            let cause = std::error::Error::source(&error).unwrap();
            assert!(cause.to_string().contains("hold"), "{cause}");
        }
        other => panic!("{other:?}"),
    }
}

/// The system refuses every write beyond a size, as a full disk does.
#[test]
fn a_full_disk_spends_nothing_or_can_be_resumed() {
    for most in [0, 1, 60, 120, 200, 250, 300, 400] {
        let folder = tempfile::tempdir().unwrap();
        drop(create_local_ledger(&folder.path().join("ledger")));
        let status = child("library::ledger::local::child_on_a_full_disk", folder.path())
            .env("COUNTERSIGN_TEST_MOST", most.to_string())
            .status()
            .unwrap();
        assert!(status.success(), "{most}: {status}");
        let ledger = open_local_ledger(&folder.path().join("ledger"));
        ledger.describe().unwrap();
        assert_eq!(temporaries(folder.path()), 0, "{most}: a full disk is not made fuller");
        let lock = locked(&ledger, "main", plan("a"), true);
        let spent = spend(&ledger, lock, &ids(&[10, 11]), id(101), true).unwrap();
        finish(&ledger, spent, countersign_manifest::document::receipt::Outcome::Applied).unwrap();
    }
}

#[test]
#[ignore = "run by a_full_disk_spends_nothing_or_can_be_resumed"]
fn child_on_a_full_disk() {
    let most: u64 = std::env::var("COUNTERSIGN_TEST_MOST").unwrap().parse().unwrap();
    let ledger = open_local_ledger(&folder().join("ledger"));
    // SIGXFSZ would end the process; with a handler, the write fails instead.
    let seen = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(false));
    signal_hook::flag::register(rustix::process::Signal::XFSZ.as_raw(), seen).unwrap();
    let limit = rustix::process::Rlimit { current: Some(most), maximum: Some(most) };
    rustix::process::setrlimit(rustix::process::Resource::Fsize, limit).unwrap();
    let result = ledger
        .lock(&target("main"), plan("a"), unique_id(), holder(), false)
        .and_then(|lock| spend(&ledger, lock, &ids(&[10, 11]), id(100), false))
        .and_then(|spent| ledger.begin(&spent, &"x".repeat(400), None, None).map(|_| ()));
    match result {
        Err(LedgerError::Unusable { source, .. }) => {
            assert!(source.source().is_some(), "{source}");
        }
        other => panic!("{other:?}"),
    }
}

pub(crate) fn temporaries(folder: &Path) -> usize {
    let mut found = 0;
    for entry in std::fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        if entry.file_type().unwrap().is_dir() {
            found += temporaries(&entry.path());
        } else if entry.file_name().to_str().unwrap().starts_with(".countersign-") {
            found += 1;
        }
    }
    found
}

#[test]
fn a_line_that_was_cut_short_is_not_read() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ledger");
    let ledger = create_local_ledger(&path);
    let lock = locked(&ledger, "main", plan("a"), false);
    let spent = spend(&ledger, lock, &ids(&[10]), id(100), false).unwrap();
    ledger.begin(&spent, "web.yaml", None, None).unwrap();
    let journal = path.join(format!("journal/{}.lines", id(100)));
    let whole = std::fs::read(&journal).unwrap();
    for cut in 1..whole.len() {
        std::fs::write(&journal, &whole[..cut]).unwrap();
        assert!(ledger.journal_lines(&id(100)).unwrap().is_empty(), "{cut}");
    }
    std::fs::write(&journal, [&whole[..], b"{\"is\":\"done\"}\n"].concat()).unwrap();
    assert!(matches!(ledger.journal_lines(&id(100)), Err(LedgerError::Damaged { .. })));
}

#[test]
fn what_others_leave_in_the_folder_is_no_record() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ledger");
    let ledger = create_local_ledger(&path);
    std::fs::create_dir(path.join("plan")).unwrap();
    std::fs::write(path.join("plan/.countersign-00.tmp"), "x").unwrap();
    std::fs::write(path.join("plan/README"), "x").unwrap();
    std::fs::write(path.join("plan/A b.json"), "x").unwrap();
    let store = LocalStore::open(&path).unwrap();
    assert!(store.names(&"plan".parse().unwrap()).unwrap().is_empty());
    whole_apply(&ledger).unwrap();
    assert_eq!(temporaries(&path), 0, "the next lock clears up");
    assert!(path.join("plan/README").exists());
}

#[test]
fn a_read_only_ledger_is_read_and_not_written() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ledger");
    let ledger = create_local_ledger(&path);
    whole_apply(&ledger).unwrap();
    set_mode(folder.path(), 0o555, 0o444);
    let status =
        unprivileged("library::ledger::local::child_reads_only", folder.path()).status().unwrap();
    set_mode(folder.path(), 0o755, 0o644);
    assert!(status.success(), "{status}");
}

fn set_mode(path: &Path, folders: u32, files: u32) {
    use std::os::unix::fs::PermissionsExt as _;
    let is_folder = path.is_dir();
    let mode = if is_folder { folders } else { files };
    // Open while its entries are changed, as told afterwards.
    if is_folder {
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
        for entry in std::fs::read_dir(path).unwrap() {
            set_mode(&entry.unwrap().path(), folders, files);
        }
    }
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
#[ignore = "run by a_read_only_ledger_is_read_and_not_written"]
fn child_reads_only() {
    let ledger = open_local_ledger(&folder().join("ledger"));
    assert_eq!(ledger.describe().unwrap().plans.len(), 1);
    match whole_apply(&ledger) {
        Err(LedgerError::Unusable { source, .. }) => {
            let cause = std::error::Error::source(&*source).unwrap();
            assert!(cause.to_string().contains("denied"), "{source}: {cause}");
        }
        other => panic!("{other:?}"),
    }
    let made = LocalStore::create(&folder().join("another"));
    assert!(matches!(made, Err(StoreError::Unusable { .. })), "{made:?}");
}
