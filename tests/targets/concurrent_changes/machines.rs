//! Machines that share only a cluster ledger: one dies or loses the ledger, and a fresh one
//! resumes.

use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::cli::kube_project::{KubeProject, PLAN, applies};
use crate::cli::shop::Run;
use crate::support::cluster::audit::{Event, Mark};
use crate::support::cluster::ledger::{grant, identity, wait_for_access};
use crate::support::cluster::user::User;
use crate::support::cluster::{Namespace, cluster, rights};
use crate::support::crash::{run_parallel_with, sample};
use crate::support::proxy::{Fault, Proxy, RequestPattern, Rule, writes};

/// What is sent to the target, and not to the ledger.
const TO_TARGET: RequestPattern = ("PATCH|DELETE", "");

/// A project whose ledger is in the cluster.
struct Shared {
    project: KubeProject<'static>,
    ledger: Namespace,
}

impl std::ops::Deref for Shared {
    type Target = KubeProject<'static>;

    fn deref(&self) -> &Self::Target {
        &self.project
    }
}

impl Shared {
    /// With so many seconds for a lease, and half of that for an answer.
    fn with(lease: u32) -> Self {
        let (project, ledger) = (KubeProject::new(), cluster().namespace("ledger"));
        grant(cluster(), ledger.name(), &project.user);
        let place = identity();
        project.shop.keeps_its_ledger_in(&format!(
            "kind = \"kubernetes\"\ncontext = \"prod\"\ncluster = \"{}\"\nca = \"{}\"\n\
             namespace = \"{}\"\nlease-seconds = {lease}\ntimeout-seconds = {}",
            place.uid,
            place.ca_spki,
            ledger.name(),
            lease / 2
        ));
        project.shop.run(&["ledger", "create"]).exits(0);
        Self { project, ledger }
    }

    /// A run on a machine that has nothing but the repository, and the applier's key.
    fn elsewhere(&self, machine: &str, line: &[&str]) -> Run {
        self.shop.finish(line, self.on(machine, line))
    }

    fn on(&self, machine: &str, line: &[&str]) -> Command {
        let mut command = self.shop.command(line);
        command.env("COUNTERSIGN_STATE", self.shop.path(machine));
        command.env("COUNTERSIGN_APPLIER_KEY", self.shop.path("state/keys/shop/applier"));
        command
    }

    /// An apply on a machine that must end so, and send nothing that is meant but to the ledger.
    #[track_caller]
    fn refuses_on(&self, machine: &str, more: &[&str], code: i32) -> Run {
        let mark = cluster().mark();
        let line = [&["apply", PLAN, "--trusted", "."], more].concat();
        let run = self.elsewhere(machine, &line).exits(code);
        let mut sent = self.writes(mark);
        sent.retain(|event| event.namespace != self.ledger.name());
        assert_eq!(sent, [], "{run:#?}");
        run
    }

    /// Another user with the same rights, whose kubeconfig is `other.json`.
    fn somebody_else(&self) -> User {
        let user = cluster().user();
        cluster().apply_all(&rights::target(self.name(), user.name()));
        grant(cluster(), self.ledger.name(), &user);
        wait_for_access(&user, &self.namespace.path("configmaps"));
        let config = user.kubeconfig_value(cluster().server(), cluster().ca_pem());
        self.shop.write("other.json", config.to_string());
        user
    }

    /// What landed in the namespace of the target since then.
    fn landed(&self, since: Mark) -> Vec<Event> {
        self.landed_by(&self.user, since)
    }

    fn landed_by(&self, user: &User, since: Mark) -> Vec<Event> {
        let mut landed = cluster().writes(user.name(), since);
        landed.retain(|event| event.namespace == self.name() && (200..300).contains(&event.code));
        landed
    }
}

/// Creations, updates, deletions and a replacement, of twelve objects.
fn twelve(shared: &Shared) -> Value {
    let mut operations = Vec::new();
    for at in 0..4 {
        let (made, changed) = (format!("made-{at}"), format!("changed-{at}"));
        shared.ours(&shared.map(&changed, &json!({"a": "1"})));
        operations.push(applies(&shared.map(&made, &json!({"a": "2"}))));
        operations.push(applies(&shared.map(&changed, &json!({"a": "2"}))));
    }
    for at in 0..3 {
        let gone = format!("gone-{at}");
        shared.ours(&shared.map(&gone, &json!({"a": "1"})));
        operations.push(shared.deletion("v1", "ConfigMap", &gone));
    }
    let mut web = shared.deployment("web", "example.invalid/web:1");
    web["spec"]["replicas"] = json!(0);
    shared.ours(&web);
    web["spec"]["selector"]["matchLabels"] = json!({"app": "other"});
    web["spec"]["template"]["metadata"]["labels"] = json!({"app": "other"});
    operations.push(json!({"apply": web, "replace": "allowed"}));
    Value::Array(operations)
}

/// Thirteen: a replacement takes two.
const REQUESTS: usize = 13;

/// Kills the program with SIGKILL once the proxy has met the fault.
fn killed_at(shared: &Shared, proxy: &Proxy, fault: Fault) {
    let line = ["apply", PLAN, "--trusted", "."];
    let mut process = shared.shop.command(&line).spawn().unwrap();
    let begun = Instant::now();
    while !proxy.take_requests().iter().any(|seen| seen.fault == Some(fault)) {
        let over = process.try_wait().unwrap();
        assert!(over.is_none(), "{fault:?}: it ended before: {over:?}");
        assert!(begun.elapsed() < Duration::from_secs(90), "{fault:?}: it was not met");
        std::thread::sleep(Duration::from_millis(5));
    }
    process.kill().unwrap();
    process.wait().unwrap();
}

#[test]
fn an_apply_killed_after_any_request_is_finished_by_a_machine_that_knows_only_the_ledger() {
    run_parallel_with(3, sample(1..=REQUESTS), |number| {
        let shared = Shared::with(20);
        let operations = twelve(&shared);
        shared.approved(&operations);
        let mark = cluster().mark();
        let (proxy, fault) = (cluster().proxy(), Fault::StallAfter);
        proxy.add(Rule::each(fault).on(TO_TARGET).filter(writes).starting_at(number).times(1));
        shared.through(&proxy);
        killed_at(&shared, &proxy, fault);
        shared.straight();
        let run = shared.elsewhere("second", &["apply", PLAN, "--trusted", ".", "--resume"]);
        assert_eq!(run.code, Some(0), "request {number}: {run:#?}");
        // Nobody is left to wonder what takes so long.
        run.says(&["waiting up to 20 s to see whether applier is still working on prod/main"]);
        for at in 0..4 {
            assert_eq!(shared.data(&format!("made-{at}")), json!({"a": "2"}), "request {number}");
            assert_eq!(shared.data(&format!("changed-{at}")), json!({"a": "2"}));
        }
        for at in 0..3 {
            assert_eq!(shared.data(&format!("gone-{at}")), Value::Null, "request {number}");
        }
        let web = shared.namespace.path_of("apps/v1", "deployments/web");
        let web = shared.admin().read(&web);
        assert_eq!(web["spec"]["selector"]["matchLabels"], json!({"app": "other"}));
        let landed = shared.landed(mark);
        assert_eq!(landed.len(), REQUESTS, "request {number}: {landed:?}");
        // Wherever it is asked for again.
        for machine in ["state", "third"] {
            shared.refuses_on(machine, &[], 12).says(&["was already used"]);
        }
    });
}

#[test]
fn an_apply_killed_at_any_ledger_write_ends_up_complete() {
    // The lock, the approvals, each write before and after it is made, and the end.
    const RECORDS: usize = 11;
    run_parallel_with(RECORDS, 1..=RECORDS, |number| {
        let shared = Shared::with(20);
        shared.approved(&in_a_row(&shared));
        let (mark, proxy, fault) = (cluster().mark(), cluster().proxy(), Fault::StallAfter);
        proxy.add(
            Rule::each(fault).on(("POST|PUT", "")).filter(writes).starting_at(number).times(1),
        );
        shared.through(&proxy);
        killed_at(&shared, &proxy, fault);
        shared.straight();
        // Whoever comes next goes on, or begins; or finds that the end was recorded.
        let line = ["apply", PLAN, "--trusted", "."];
        let on = shared.elsewhere("second", &[&line[..], &["--resume"]].concat());
        let begun =
            if on.code == Some(0) { 0 } else { shared.elsewhere("second", &line).code.unwrap() };
        assert!(matches!(begun, 0 | 12), "record {number}: {on:#?}");
        let landed: Vec<String> = shared.landed(mark).into_iter().map(|event| event.name).collect();
        assert_eq!(landed, ["a", "b", "c"], "record {number}: {on:#?}");
        shared.refuses_on("third", &[], 12).says(&["was already used"]);
    });
}

/// Three objects, one after the other.
fn in_a_row(shared: &Shared) -> Value {
    let mut operations = Vec::new();
    let names = ["a", "b", "c"];
    for (at, name) in names.into_iter().enumerate() {
        let mut operation = applies(&shared.map(name, &json!({"a": "1"})));
        operation["id"] = json!(name);
        if at > 0 {
            operation["dependsOn"] = json!([names[at - 1]]);
        }
        operations.push(operation);
    }
    Value::Array(operations)
}

#[test]
fn nothing_more_is_begun_once_the_ledger_is_gone() {
    let shared = Shared::with(60);
    shared.approved(&in_a_row(&shared));
    let proxy = cluster().proxy();
    proxy.add(Rule::each(Fault::Gate).on(TO_TARGET).filter(writes).starting_at(2).times(1));
    shared.through(&proxy);
    let mark = cluster().mark();
    let applying = shared.applying(&[]);
    proxy.wait_until_held(1);
    let ledger = format!("/api/v1/namespaces/{}", shared.ledger.name());
    assert_eq!(shared.admin().delete(&ledger, &Value::Null).0, 200);
    shared.admin().wait_for(&ledger, "gone", Value::is_null);
    proxy.forward_held();
    let run = applying.ended();
    // What was under way had been recorded; its successor cannot be.
    let landed: Vec<String> = shared.landed(mark).into_iter().map(|event| event.name).collect();
    assert_eq!(landed, ["a", "b"], "{run:#?}");
    assert_eq!(run.code, Some(25), "{run:#?}");
    run.says(&["the ledger did not take the receipt", "gone with it if that was deleted"]);
    assert_eq!(shared.data("c"), Value::Null);
    // Neither who saw the ledger nor who did not takes its absence for a beginning.
    for machine in ["state", "second"] {
        for more in [&[][..], &["--resume"]] {
            shared.refuses_on(machine, more, 18);
        }
    }
    assert_eq!(shared.data("c"), Value::Null);
}

#[test]
fn a_connection_that_stalls_is_given_up_and_what_became_of_its_request_is_found_out() {
    // At the second write of three: it got there, or it did not.
    let cases = [(Fault::StallAfter, 0), (Fault::Stall, 21)];
    run_parallel_with(2, cases, |(fault, code)| {
        let project = KubeProject::new();
        let mut operations = Vec::new();
        for name in ["a", "b", "c"] {
            operations.push(applies(&project.map(name, &json!({"a": "1"}))));
        }
        operations[1]["dependsOn"] = json!(["op-1"]);
        operations[2]["dependsOn"] = json!(["op-2"]);
        project.approved(&json!(operations));
        let proxy = cluster().proxy();
        proxy.add(Rule::each(fault).filter(writes).starting_at(2).times(1));
        project.through(&proxy);
        let mark = cluster().mark();
        let run = project.apply();
        assert_eq!(run.code, Some(code), "{fault:?}: {run:#?}");
        if code != 0 {
            project.apply_with(&["--resume"]).exits(0);
        }
        let mut landed: Vec<String> = project
            .writes(mark)
            .into_iter()
            .filter(|event| (200..300).contains(&event.code))
            .map(|event| event.name)
            .collect();
        landed.sort();
        assert_eq!(landed, ["a", "b", "c"], "{fault:?}");
    });
}

#[test]
fn of_two_machines_that_begin_at_once_one_applies_and_the_other_writes_nothing() {
    let shared = Shared::with(20);
    shared.approved(&twelve(&shared));
    let other = shared.somebody_else();
    let (mark, line) = (cluster().mark(), ["apply", PLAN, "--trusted", "."]);
    let begun =
        [("one", "alice/.kube/config"), ("other", "other.json")].map(|(machine, config)| {
            let mut command = shared.on(machine, &line);
            command.env("KUBECONFIG", shared.shop.path(config)).spawn().unwrap()
        });
    let runs = begun.map(|child| shared.shop.waited(&line, child));
    let landed = [&shared.user, &other].map(|user| shared.landed_by(user, mark).len());
    let codes = runs.each_ref().map(|run| run.code);
    // Whoever comes second finds the target locked, or the approval spent.
    match codes {
        [Some(0), Some(12 | 15)] => assert_eq!(landed, [REQUESTS, 0]),
        [Some(12 | 15), Some(0)] => assert_eq!(landed, [0, REQUESTS]),
        _ => panic!("{runs:#?}"),
    }
}
