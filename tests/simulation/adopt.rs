//! Creates the team's repository, and sets Countersign up in it as the manual says.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::account::Signer;
use crate::computer::Computer;
use crate::settings::{Environment, Setting, Workload};
use crate::story::{Person, Setup, Variant};
use crate::support::cluster::cluster;
use crate::support::programs::installed;
use crate::target::Target;

/// Leaves the first commit on `main` of Alice's remote.
pub(crate) fn adopt(alice: &Computer, setup: &Setup, target: Option<&Target>) {
    write_sources(alice, setup, target);
    alice.git("checkout -B main");
    alice.commit().unwrap();
    enrol_people(alice, setup);
    if let Some(target) = target {
        connect_cluster(alice, target);
    }
    if setup.has(Variant::FirstEdition) {
        edit_config(alice, "edition = 2", "");
    }
    if setup.has(Variant::RecordsOnBranch) {
        let config = alice.read("countersign.toml") + "\n[requests]\nrecords = \"branch\"\n";
        alice.write("countersign.toml", &config);
    }
    // No job installs this program, so it need not be the real one.
    alice.write("../program", "#!/bin/sh\n");
    alice.must("ci setup github --owner alice --program ../program");
    // After a job is killed, the next watches its lock for this long, by a clock that no test can set.
    edit_config(alice, "[ledger]", "[ledger]\nlease-seconds = 20\ntimeout-seconds = 10");
    if setup.has(Variant::SignFrom) {
        for environment in Environment::ALL {
            let table = format!("[environments.{}]", environment.name());
            edit_config(alice, &table, &format!("{table}\nsign-from = \"outage\""));
        }
    }
    alice.commit().unwrap();
    alice.git("push origin main");
    alice.git("remote set-head origin main");
}

fn write_sources(alice: &Computer, setup: &Setup, target: Option<&Target>) {
    for workload in Workload::ALL {
        alice.write(workload.file(), &workload.manifest());
    }
    for setting in [Setting::Script, Setting::Notes] {
        alice.write(setting.file(), &format!("sync {}0\n", setting.prefix()));
    }
    alice.write("base/kustomization.yaml", "resources: [app.yaml]\n");
    for environment in Environment::ALL {
        let is_chained = environment == Environment::Prod && setup.has(Variant::ChainedOverlays);
        let base = if is_chained { "../staging" } else { "../../base" };
        let namespace = target.map_or(environment.name(), |target| target.namespace(environment));
        alice.write(
            &format!("overlays/{}/kustomization.yaml", environment.name()),
            &format!("namespace: {namespace}\nresources: [{base}, app.yaml]\n"),
        );
    }
}

fn enrol_people(alice: &Computer, setup: &Setup) {
    for person in Person::ALL {
        let key = key_file(alice, Signer { person, key: 0 });
        if person == Person::Alice {
            alice.must(&format!("init --person alice --key {key}.pub"));
        }
        let roles = match person {
            Person::Alice => "--role developer --role on-call",
            Person::Bob | Person::Carol => "--role developer --role approver",
            Person::Dave => "--role developer",
        };
        alice.must(&format!("trust add {person} --key {key}.pub {roles}"));
    }
    let approvers = if setup.has(Variant::TwoApprovers) { 2 } else { 1 };
    alice.must(&format!("trust quorum prod --require approver={approvers}"));
    alice.must("trust quorum staging --require developer=1");
    for environment in Environment::ALL {
        alice.must(&format!("trust emergency {} --role on-call", environment.name()));
    }
}

/// Deploys the overlays by hand, and makes them the sources of two clusters.
fn connect_cluster(alice: &Computer, target: &Target) {
    for environment in Environment::ALL {
        let overlay = format!("overlays/{}", environment.name());
        let rendered =
            alice.run_program(&installed("env/bin/kustomize"), &format!("build {overlay}"));
        // kubectl itself would take a fifth of the story's time.
        for object in serde_saphyr::from_multiple(&rendered.unwrap()).unwrap() {
            cluster().admin().apply_as_kubectl(&object);
        }
        edit_config(
            alice,
            &format!("kind = \"directory\"\npath = \"{overlay}\""),
            &format!("{}\nsource = \"{overlay}\"", target.identity(environment)),
        );
    }
}

fn edit_config(alice: &Computer, from: &str, to: &str) {
    let config = alice.read("countersign.toml");
    assert!(config.contains(from), "{from:?} is not in\n{config}");
    alice.write("countersign.toml", &config.replace(from, to));
}

/// The private key of a signer, as a path from any clone. Its first use creates it.
pub(crate) fn key_file(computer: &Computer, signer: Signer) -> String {
    let file = format!("../../{}-key-{}", signer.person, signer.key);
    if !computer.path(&file).exists() {
        let mut keygen = Command::new("ssh-keygen");
        keygen.args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(computer.path(&file));
        assert!(keygen.status().unwrap().success());
    }
    file
}

/// A file that `ci setup` has left on Alice's laptop, for the secrets of the pipeline.
pub(crate) fn secret_file(root: &Path, name: &str) -> PathBuf {
    root.join("alice/.local/state/countersign").join(name)
}
