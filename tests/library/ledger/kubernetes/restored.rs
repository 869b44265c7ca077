//! A ledger restored from a backup lacks later spends. Even a fresh machine refuses it.

use super::*;

#[test]
fn every_machine_refuses_a_ledger_restored_from_backup() {
    let ground = Ground::new();
    let ledger = Ledger::create(ground.home(), &label("shop"), id(1), now()).unwrap();
    // A backup, which leaves out what the server would not take.
    let admin = cluster().admin();
    let path = ground.namespace.path("configmaps");
    let kept = admin.read(&ground.at("head"));
    let lock = locked(&ledger, "main", plan("a"), false);
    drop(spend(&ledger, lock, &ids(&[10]), id(100), false).unwrap());
    assert!(Ledger::open(ground.home(), &label("shop")).is_ok());
    for objects in [&path, &ground.namespace.path_of("coordination.k8s.io/v1", "leases")] {
        assert_eq!(admin.delete(objects, &Value::Null).0, 200);
    }
    let mut copy = kept;
    for member in ["uid", "resourceVersion", "creationTimestamp", "managedFields"] {
        copy["metadata"].as_object_mut().unwrap().remove(member);
    }
    assert_eq!(admin.post(&path, &copy).0, 201);
    let opened = Ledger::open(ground.home(), &label("shop"));
    let error = opened.err().map(|error| error_chain::to_line(&error)).unwrap_or_default();
    assert!(error.contains("was restored from a backup"), "{error}");
}
