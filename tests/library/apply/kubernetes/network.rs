//! Network failures during an apply. A request's outcome is resolved before the next one starts, no
//! successful write is repeated, and unknown outcomes are reported as unknown.

use std::cell::Cell;
use std::time::Duration;

use countersign_kubernetes::execute::ApplyTimeouts;
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_plan::Plan;
use countersign_project::custody::vault::Vault;
use serde_json::{Value, json};

use super::harness::{Ended, Hooks, PATIENCE, Stage, applied, authority};
use crate::support::apply::now;
use crate::support::cluster::{cluster, restartable};
use crate::support::crash::run_parallel_with;
use crate::support::proxy::{Fault, Proxy, Rule, writes};
use crate::support::tls::TlsProxy;

fn behind() -> (Stage, Proxy) {
    through(Stage::new())
}

/// A stage that reaches its cluster through a proxy.
pub(super) fn through(mut stage: Stage) -> (Stage, Proxy) {
    let authority = cluster().authority();
    let proxy = Proxy::with_tls(cluster().address(), TlsProxy::new(authority, authority));
    stage.server = Some(format!("https://{}", proxy.address()));
    (stage, proxy)
}

/// Where objects of a kind (as it stands in a path) were read since this was asked last.
pub(super) fn reads(proxy: &Proxy, kind: &str) -> Vec<String> {
    let seen = proxy.take_requests().into_iter();
    let reads = seen.filter(|seen| seen.method == "GET" && seen.target.contains(kind));
    reads.map(|seen| seen.target).collect()
}

/// A creation, an update and a deletion, one after the other.
fn three(stage: &Stage) -> Plan {
    stage.ours(&stage.configmap("b", json!({"a": "1"})));
    stage.ours(&stage.configmap("c", json!({"a": "1"})));
    stage.plan(json!([
        {"id": "a", "apply": stage.configmap("a", json!({"a": "2"}))},
        {"id": "b", "apply": stage.configmap("b", json!({"a": "2"})), "dependsOn": ["a"]},
        {"id": "c", "dependsOn": ["b"], "delete": {
            "apiVersion": "v1", "kind": "ConfigMap", "namespace": stage.name(), "name": "c"}},
    ]))
}

fn all_three(stage: &Stage) -> [Value; 3] {
    ["a", "b", "c"].map(|name| stage.data(name))
}

fn done() -> [Value; 3] {
    [json!({"a": "2"}), json!({"a": "2"}), Value::Null]
}

/// Those that had an effect.
fn landed(ended: &Ended) -> usize {
    ended.writes.iter().filter(|write| write.code < 400).count()
}

#[test]
fn an_answer_that_is_lost_is_read_back() {
    for fault in [Fault::CutAfter, Fault::CutWithin] {
        for number in 1..=3 {
            let (stage, proxy) = behind();
            let plan = three(&stage);
            proxy.add(Rule::each(fault).filter(writes).starting_at(number).times(1));
            let ended = stage.apply(&plan);
            ended.must(Outcome::Applied);
            assert_eq!(ended.fates(), [Fate::Written; 3], "{fault:?} {number}");
            assert_eq!(all_three(&stage), done(), "{fault:?} {number}");
            assert_eq!(landed(&ended), 3, "{fault:?} {number}: {:?}", ended.writes);
            let asks = ended.told.iter().any(|told| told.starts_with("finding out whether"));
            assert!(asks, "{:?}", ended.told);
        }
    }
}

#[test]
fn a_lost_request_stops_the_apply_and_is_sent_on_resume() {
    let faults = [Fault::CutHead, Fault::CutBody, Fault::Status(503, None), Fault::Answer(500)];
    let cases = faults.into_iter().flat_map(|fault| (1..=3).map(move |number| (fault, number)));
    run_parallel_with(4, cases, |(fault, number)| {
        let (stage, proxy) = behind();
        let plan = three(&stage);
        proxy.add(Rule::each(fault).filter(writes).starting_at(number).times(1));
        let ended = stage.apply(&plan);
        let outcome = if number == 1 { Outcome::FailedClean } else { Outcome::Partial };
        assert_eq!(ended.report.outcome(), outcome, "{fault:?} {number}: {}", ended.stop());
        assert!(ended.stop().contains("had no effect"), "{fault:?} {number}: {}", ended.stop());
        assert_eq!(landed(&ended), number - 1, "{fault:?} {number}: {:?}", ended.writes);
        let ended = stage.resume(&plan);
        ended.must(Outcome::Applied);
        assert_eq!(all_three(&stage), done(), "{fault:?} {number}");
        assert_eq!(landed(&ended), 4 - number, "{fault:?} {number}: {:?}", ended.writes);
    });
}

#[test]
fn a_server_that_is_busy_is_asked_again() {
    let (stage, proxy) = behind();
    let plan = three(&stage);
    proxy.add(Rule::each(Fault::Status(429, Some(1))).filter(writes).starting_at(2).times(1));
    let ended = stage.apply(&plan);
    ended.must(Outcome::Applied);
    assert_eq!(landed(&ended), 3, "{:?}", ended.writes);
}

#[test]
fn a_throttled_write_is_not_retried_after_approvals_expire() {
    let (stage, proxy) = behind();
    let plan = three(&stage);
    proxy.add(Rule::each(Fault::Status(429, Some(1))).filter(writes).starting_at(2).times(1));
    let busy = Cell::new(false);
    let now = || {
        busy.set(busy.get() || proxy.take_requests().iter().any(|seen| seen.fault.is_some()));
        if busy.get() { "2026-03-01T10:00:00Z".parse().unwrap() } else { now() }
    };
    let ended = stage.apply_with(&plan, Hooks { now: &now, ..Hooks::default() });
    ended.must(Outcome::Partial);
    assert!(busy.get());
    assert_eq!(ended.fates(), [Fate::Written, Fate::NotWritten, Fate::NotWritten]);
    assert_eq!(landed(&ended), 1, "{:?}", ended.writes);
    assert_eq!(all_three(&stage), [json!({"a": "2"}), json!({"a": "1"}), json!({"a": "1"})]);
}

#[test]
fn an_unacknowledged_write_that_was_reverted_is_not_treated_as_lost() {
    // Who keeps the field afterwards: this program again, or whoever undid it.
    for (undone_by, outcome, says) in [
        ("countersign", Outcome::Partial, "somebody has undone it since"),
        ("somebody", Outcome::Indeterminate, "somebody else has changed it meanwhile"),
    ] {
        let (stage, proxy) = behind();
        let plan = three(&stage);
        // The cluster tells when something was written by the second.
        std::thread::sleep(Duration::from_millis(1100));
        proxy.add(Rule::each(Fault::CutAfter).filter(writes).starting_at(2).times(1));
        let written = ("PATCH", "/configmaps/b?fieldManager");
        proxy.add(Rule::each(Fault::Gate).on(("GET", "/configmaps/b")).after(written).times(1));
        let ended = std::thread::scope(|scope| {
            let applying = scope.spawn(|| stage.apply(&plan));
            proxy.wait_until_held(1);
            let before = stage.configmap("b", json!({"a": "1"}));
            stage.cluster.admin().apply_as(undone_by, &before);
            proxy.forward_held();
            applying.join().unwrap()
        });
        ended.must(outcome);
        assert_eq!(ended.fates(), [Fate::Written, Fate::Failed, Fate::NotWritten], "{undone_by}");
        assert!(ended.stop().contains(says), "{}", ended.stop());
        let again = stage.resume(&plan);
        assert!(again.writes.is_empty(), "{:?}", again.writes);
        let known = again.stop().contains("is as it was before since");
        assert_eq!(known, outcome == Outcome::Partial, "{}", again.stop());
    }
}

#[test]
fn a_server_that_is_gone_after_a_request_leaves_it_unknown() {
    let (stage, proxy) = behind();
    let plan = three(&stage);
    proxy.add(Rule::each(Fault::CutAfter).filter(writes).starting_at(2).times(1));
    // From then on, nothing gets through.
    proxy.add(Rule::each(Fault::CutHead).after(("PATCH", "/configmaps/b")));
    let patience = ApplyTimeouts { max_outage: Duration::from_secs(2), ..PATIENCE };
    let ended = stage.apply_with(&plan, Hooks { patience, ..Hooks::default() });
    ended.must(Outcome::Indeterminate);
    assert_eq!(ended.fates(), [Fate::Written, Fate::Failed, Fate::NotWritten]);
    assert!(ended.stop().contains("not known"), "{}", ended.stop());
    proxy.heal();
    let ended = stage.resume(&plan);
    ended.must(Outcome::Applied);
    assert_eq!(ended.fates(), [Fate::AlreadyWritten, Fate::AlreadyWritten, Fate::Written]);
    assert_eq!(all_three(&stage), done());
}

#[test]
fn an_unanswered_request_is_read_back_and_not_resent() {
    let (stage, proxy) = behind();
    let plan = three(&stage);
    proxy.add(Rule::each(Fault::StallAfter).filter(writes).starting_at(2).times(1));
    let ended = stage.apply(&plan);
    ended.must(Outcome::Applied);
    assert_eq!(landed(&ended), 3, "{:?}", ended.writes);
    assert_eq!(all_three(&stage), done());
}

#[test]
fn nothing_else_begins_while_a_request_is_in_doubt() {
    let (stage, proxy) = behind();
    let names: Vec<String> = (0..120).map(|at| format!("x{at:03}")).collect();
    let plan = stage.plan(Value::Array(
        names.iter().map(|name| applied(&stage.configmap(name, json!({"a": "1"})))).collect(),
    ));
    proxy.add(Rule::each(Fault::CutHead).filter(writes).starting_at(5).times(1));
    let ended = stage.apply(&plan);
    ended.must(Outcome::Partial);
    let fates = ended.fates();
    let count = |fate| fates.iter().filter(|found| **found == fate).count();
    assert_eq!(count(Fate::Failed), 1, "{fates:?}");
    // On a busy machine some more are answered before it is known that one will not be.
    assert!(count(Fate::NotWritten) >= 120 - 5 - 4 * 16, "{fates:?}");
    assert_eq!(count(Fate::Written), landed(&ended), "{fates:?}");
    let ended = stage.resume(&plan);
    ended.must(Outcome::Applied);
    assert_eq!(landed(&ended), 120 - count(Fate::Written), "{:?}", ended.writes);
}

#[test]
fn an_api_server_restart_loses_nothing() {
    let (_turn, cluster) = restartable();
    let ca = authority(cluster);
    for moment in [1, 2, 8, 15, 30] {
        let stage = Stage::on(cluster, &ca, "");
        let names: Vec<String> = (0..24).map(|at| format!("x{at:02}")).collect();
        let plan = stage.plan(Value::Array(
            names.iter().map(|name| applied(&stage.configmap(name, json!({"a": "1"})))).collect(),
        ));
        let asked = Cell::new(0);
        let interrupted = || {
            if asked.replace(asked.get() + 1) == moment {
                cluster.restart_api_server();
            }
            false
        };
        let hooks = || Hooks { audited: false, ..Hooks::default() };
        let first = Hooks { interrupted: &interrupted, ..hooks() };
        let mut ended = stage.apply_with(&plan, first);
        let mut rounds = 0;
        while ended.report.outcome() != Outcome::Applied {
            assert_ne!(ended.report.outcome(), Outcome::Indeterminate, "{}", ended.stop());
            rounds += 1;
            assert!(rounds < 3, "{moment}: {}", ended.stop());
            ended = stage.round(&plan, hooks(), true, Vault::empty());
        }
        for name in &names {
            // A creation that had been sent twice would have been refused.
            assert_eq!(stage.data(name), json!({"a": "1"}), "{moment} {name}");
        }
    }
}
