//! The real `ssh-keygen` signs what the verifier accepts, and accepts what the tests sign.

use std::fs;
use std::path::Path;
use std::process::Command;

use countersign_core::trust::sshsig::NAMESPACE;
use serde_json::json;

use crate::support::git::TestRepository;
use crate::support::history::{History, PROD};
use crate::support::people::SshKey;

/// Runs it with the file `statement` as its input, and returns its output.
fn ssh_keygen(directory: &Path, arguments: &[&str]) -> String {
    let mut command = Command::new("ssh-keygen");
    command.current_dir(directory).env_remove("SSH_AUTH_SOCK").args(arguments);
    let output =
        command.stdin(fs::File::open(directory.join("statement")).unwrap()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn an_ecdsa_key_of_ssh_keygen_approves_a_change() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    fs::write(directory.join("statement"), "").unwrap();
    ssh_keygen(directory, &["-t", "ecdsa", "-b", "256", "-N", "", "-C", "", "-f", "key"]);
    let line = fs::read_to_string(directory.join("key.pub")).unwrap();
    let mut history = History::new();
    history.edit_trust(|trust| trust["principals"][0]["keys"] = json!([line.trim()]));
    history.pin();
    let edit = history.scale(PROD);
    let change = history.propose("scale", &["prod"], &[edit]);
    history.approve(&change, &["bob"]);
    let path = history.prepare(&change, "alice");
    fs::write(directory.join("statement"), history.text(&path).unwrap()).unwrap();
    let signature = ssh_keygen(directory, &["-Y", "sign", "-n", NAMESPACE, "-f", "key"]);
    history.put_text(&format!("{path}.sig"), &signature);
    history.commit();
    let output = TestRepository::of(&history.commits).run(&[]);
    assert!(output.status.success(), "{output:?}");
}

/// No test has a security key. `ssh-keygen` verifies their signatures without one.
#[test]
fn ssh_keygen_accepts_the_signatures_of_the_vectors() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    fs::write(directory.join("statement"), "text").unwrap();
    for (is_p256, device_flags) in [(false, None), (false, Some(1)), (true, None), (true, Some(5))]
    {
        let key = SshKey { owner: "alice", is_p256, device_flags };
        fs::write(directory.join("signers"), format!("alice {}\n", key.line())).unwrap();
        fs::write(directory.join("signature"), key.sign(b"text")).unwrap();
        ssh_keygen(
            directory,
            &["-Y", "verify", "-n", NAMESPACE, "-f", "signers", "-I", "alice", "-s", "signature"],
        );
    }
}
