//! Every backend notices records that are missing, misplaced or not its own.

use countersign_ledger::{Damage, LedgerError};
use countersign_manifest::document::receipt::Outcome;

use super::{Place, name, read, write};
use crate::support::apply::*;

pub(crate) fn a_receipt_that_does_not_belong_is_refused(place: &Place) {
    let ledger = place.created();
    type Spoil = fn(
        &mut countersign_core::document::statement::Statement<
            countersign_manifest::document::receipt::Receipt,
        >,
    );
    let spoils: [(&str, Spoil); 6] = [
        ("another plan", |r| r.plan = plan("x")),
        ("another apply", |r| r.predicate.apply_id = id(999)),
        ("another target", |r| r.predicate.target = label("other")),
        ("another environment", |r| r.predicate.environment = label("dev")),
        ("another chain", |r| r.predicate.previous = plan("x").to_string()),
        ("a chain begun anew", |r| r.predicate.previous = String::new()),
    ];
    // A target of its own for each: a refused receipt leaves its target locked.
    let applied_once = |number: u64| {
        let (name, first) = (format!("t{number}"), plan(&format!("first {number}")));
        let lock = locked(&ledger, &name, first, false);
        let spent = spend(&ledger, lock, &ids(&[number]), id(number), false).unwrap();
        finish(&ledger, spent, Outcome::Applied).unwrap();
        let lock = locked(&ledger, &name, plan(&name), false);
        spend(&ledger, lock, &ids(&[100 + number]), id(100 + number), false).unwrap()
    };
    for (number, (what, spoil)) in (10_u64..).zip(spoils) {
        let spent = applied_once(number);
        let (name, apply_id) = (spent.lock().target().clone(), spent.apply_id().clone());
        let mut bad = receipt(spent.lock(), &apply_id, Outcome::Applied, Vec::new());
        spoil(&mut bad);
        let refused = ledger.finish(spent, &envelope(&bad), None);
        assert!(matches!(refused, Err(LedgerError::Receipt(_))), "{what}: {refused:?}");
        assert_eq!(ledger.receipts(&name).unwrap().len(), 1, "{what}");
        let rounds = ledger.attempts(plan(name.target.as_str())).unwrap();
        assert!(rounds[0].state.is_open(), "{what}");
        let locks = ledger.locks().unwrap();
        assert!(locks.iter().any(|(target, _)| *target == name), "{what}");
    }
    let garbage = [&b""[..], b"{}", b"{\"payload\":\"!\"}", b"{\"payload\":\"e30=\"}", b"[1]"];
    for (number, garbage) in (30_u64..).zip(garbage) {
        let refused = ledger.finish(applied_once(number), garbage, None);
        assert!(matches!(refused, Err(LedgerError::ReceiptUnread(_))), "{refused:?}");
    }
}

pub(crate) fn a_chain_with_a_missing_receipt_is_damaged(place: &Place) {
    let ledger = place.created();
    for number in [10, 11] {
        let lock = locked(&ledger, "main", plan(&number.to_string()), false);
        let spent = spend(&ledger, lock, &ids(&[number]), id(number), false).unwrap();
        finish(&ledger, spent, Outcome::Applied).unwrap();
    }
    let chain = ledger.receipts(&target("main")).unwrap();
    assert_eq!(chain[1].statement.predicate.previous, chain[0].digest.to_string());
    let lock = locked(&ledger, "main", plan("next"), false);
    assert_eq!(lock.previous_receipt(), Some(chain[1].digest));
    ledger.release(lock).unwrap();
    // The second receipt alone, in the place of the first of another target.
    let alone = name("receipt/prod/alone/000000000001");
    write(&place.home(), &alone, &chain[1].envelope, None).unwrap();
    ledger.refresh().unwrap();
    let damaged = ledger.receipts(&target("alone"));
    assert!(matches!(damaged, Err(LedgerError::Damaged { .. })), "{damaged:?}");
    assert!(ledger.describe().is_err());
}

pub(crate) fn a_record_under_another_name_is_damaged(place: &Place) {
    let ledger = place.created();
    let lock = locked(&ledger, "main", plan("a"), false);
    let spent = spend(&ledger, lock, &ids(&[10]), id(100), false).unwrap();
    finish(&ledger, spent, Outcome::Applied).unwrap();
    let store = place.home();
    let copy = |from: &str, to: &str| {
        let found = read(&store, &name(from)).unwrap();
        write(&store, &name(to), &found.bytes, None).unwrap();
    };
    copy(&format!("plan/{}", plan("a")), &format!("plan/{}", plan("b")));
    copy(&format!("approval/{}", id(10)), &format!("approval/{}", id(11)));
    copy("lock/prod/main", "lock/prod/other");
    ledger.refresh().unwrap();
    let damaged = |result: Result<(), LedgerError>| {
        assert!(
            matches!(result, Err(LedgerError::Damaged { source: Damage::Misplaced, .. })),
            "{result:?}"
        );
    };
    damaged(ledger.attempts(plan("b")).map(|_| ()));
    damaged(ledger.approval_use(plan("a"), &id(11)).map(|_| ()));
    damaged(ledger.lock(&target("other"), plan("c"), id(9), holder(), false).map(|_| ()));
    damaged(ledger.describe().map(|_| ()));
}
