//! Keys and trust roots for tests. The keys come from fixed seeds and protect nothing.

use std::path::Path;
use std::process::Command;

use countersign_core::document::ids::Label;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::root::{RootError, TrustRoot};
use countersign_core::trust::sign::Sign as _;
use serde_json::{Value, json};

pub(crate) use super::keys::secret;

/// The public half of [`secret`].
pub(crate) fn public(seed: u8) -> PublicKey {
    secret(seed).public().clone()
}

/// The `.pub` line of [`secret`].
pub(crate) fn line(seed: u8) -> String {
    public(seed).to_openssh()
}

pub(crate) fn label(text: &str) -> Label {
    text.parse().unwrap()
}

/// A person of a trust root.
pub(crate) fn person(id: &str, seed: u8, roles: &[&str]) -> Value {
    json!({"id": id, "machine": false, "owner": "", "keys": [line(seed)], "roles": roles})
}

/// A machine of a trust root.
pub(crate) fn machine(id: &str, owner: &str, seed: u8, roles: &[&str]) -> Value {
    json!({"id": id, "machine": true, "owner": owner, "keys": [line(seed)], "roles": roles})
}

/// An entry of a quorum: `require` is role and count.
pub(crate) fn entry(environment: &str, class: &str, require: &[(&str, u32)]) -> Value {
    let require: Vec<_> =
        require.iter().map(|(role, count)| json!({"role": role, "count": count})).collect();
    json!({"environment": environment, "class": class, "require": require,
           "requesterMayApprove": false})
}

/// A trust root with three people and two machines, as JSON that tests can corrupt. Alice (seed 1)
/// and bob (2) have role `sre`, carol (3) has `dba` and `sre`; alice owns `planner` (4) and bob
/// `applier` (5). `prod` requires one sre, plus one dba for `outage` or worse.
pub(crate) fn root() -> Value {
    json!({
        "apiVersion": "countersign/v1", "kind": "TrustRoot", "version": 7,
        "expiresAt": "2099-01-01T00:00:00Z",
        "principals": [
            person("alice", 1, &["sre"]),
            machine("applier", "bob", 5, &["applier"]),
            person("bob", 2, &["sre"]),
            person("carol", 3, &["dba", "sre"]),
            machine("planner", "alice", 4, &["planner"]),
        ],
        "quorum": [
            entry("prod", "none", &[("sre", 1)]),
            entry("prod", "outage", &[("dba", 1), ("sre", 1)]),
        ],
        "limits": {"approvalMaxHours": 24},
        "revoked": {"approvals": [], "keys": []},
    })
}

/// The normalized bytes of a trust root whose lists are already sorted.
pub(crate) fn serialize_root(root: &Value) -> Vec<u8> {
    let mut bytes = serde_json::to_vec_pretty(root).unwrap();
    bytes.push(b'\n');
    bytes
}

pub(crate) fn load(root: &Value) -> Result<TrustRoot, RootError> {
    TrustRoot::parse(&serialize_root(root))
}

/// The Python in which `tests/run` installed third-party libraries.
pub(crate) fn python() -> String {
    std::env::var("COUNTERSIGN_TEST_PYTHON")
        .expect("COUNTERSIGN_TEST_PYTHON is not set; run the tests with tests/run")
}

/// Runs a program and returns its stdout. Panics with its stderr on failure.
pub(crate) fn run(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {stderr}");
    String::from_utf8(output.stdout).unwrap()
}

/// Generates a key pair with `ssh-keygen` and returns the private key's path.
pub(crate) fn keygen(folder: &Path, name: &str, arguments: &[&str]) -> std::path::PathBuf {
    let path = folder.join(name);
    let mut command = Command::new("ssh-keygen");
    command.args(["-q", "-C", "test", "-f"]).arg(&path).args(arguments);
    run(&mut command);
    path
}
