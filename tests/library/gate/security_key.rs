//! Approvals with a security key, emulated in an agent and used by the real `ssh-keygen`.

use std::ffi::OsString;
use std::io::{Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::document::exit_code::Code;
use countersign_core::trust::key::{KeyError, PublicKey};
use countersign_core::trust::sign::Sign as _;
use countersign_core::trust::sshsig::NAMESPACE;
use sha2::{Digest as _, Sha256};

use crate::support::apply::now;
use crate::support::project::{CommandEnv, CommandOutput, Project};
use crate::support::trust::{public, secret};

const KIND: &[u8] = b"sk-ssh-ed25519@openssh.com";
const SEED: u8 = 40;

fn string(text: &[u8]) -> Vec<u8> {
    [&u32::try_from(text.len()).unwrap().to_be_bytes()[..], text].concat()
}

/// The public half, made for this application.
fn blob(application: &str) -> Vec<u8> {
    [string(KIND), string(public(SEED).as_bytes()), string(application.as_bytes())].concat()
}

fn line(application: &str) -> String {
    format!("{} {}", std::str::from_utf8(KIND).unwrap(), STANDARD.encode(blob(application)))
}

/// An agent with the device, which says so much of who is there: 1 for a touch.
fn device(socket: &Path, flags: u8) {
    let listener = UnixListener::bind(socket).unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            answer(stream.unwrap(), flags);
        }
    });
}

fn answer(mut stream: UnixStream, flags: u8) {
    let mut length = [0; 4];
    while stream.read_exact(&mut length).is_ok() {
        let mut request = vec![0; u32::from_be_bytes(length) as usize];
        stream.read_exact(&mut request).unwrap();
        let answer = match request[0] {
            11 => [vec![12], vec![0, 0, 0, 1], string(&blob("ssh:")), string(b"")].concat(),
            13 => {
                let message = &request[1 + string(&blob("ssh:")).len() + 4..request.len() - 4];
                let counter = 7_u32.to_be_bytes();
                let signed = [
                    &Sha256::digest(b"ssh:")[..],
                    &[flags],
                    &counter,
                    &Sha256::digest(message)[..],
                ];
                let signature = secret(SEED).sign(&signed.concat()).unwrap();
                let parts = [string(KIND), string(&signature), vec![flags], counter.to_vec()];
                [vec![14], string(&parts.concat())].concat()
            }
            _ => vec![5],
        };
        stream.write_all(&string(&answer)).unwrap();
    }
}

/// A plan that waits for dora, who has a security key, and her approval.
fn approves(flags: u8) -> (Project, CommandOutput) {
    let project = Project::new();
    let ssh = project.root().join("home/.ssh");
    std::fs::create_dir(&ssh).unwrap();
    std::fs::write(ssh.join("id_ed25519_sk.pub"), format!("{} dora\n", line("ssh:"))).unwrap();
    let key = "../home/.ssh/id_ed25519_sk.pub";
    project.run_ok(&["trust", "add", "dora", "--key", key, "--role", "approver"]);
    let project = project.with_plan(crate::support::project::SMALL);
    let socket = project.root().join("agent");
    device(&socket, flags);
    let mut environment: Vec<_> = std::env::vars_os().collect();
    environment.push((OsString::from("SSH_AUTH_SOCK"), socket.into()));
    let place = CommandEnv {
        directory: project.file(""),
        home: project.root().join("home"),
        state: project.root().join("state"),
        environment,
    };
    let digest = project.digest().to_string();
    let clock: crate::support::project::Clock = Arc::new(now);
    let said = place.run(&clock, &["approve", "plans/change", "--digest", &digest]);
    (project, said)
}

#[test]
fn a_touched_key_approves_as_ssh_keygen_signs_and_verifies() {
    let (project, said) = approves(1);
    said.assert_code(Code::Ok);
    let status = project.run(&["status", "plans/change"]).out;
    assert!(status.contains("Approvals: 1 of 2: dora (approver)"), "{status}");

    let entries = std::fs::read_dir(project.plan_file("approvals")).unwrap();
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let [statement, signature] = &files[..] else { panic!("{files:?}") };
    let signers = project.root().join("signers");
    std::fs::write(&signers, format!("dora {}\n", line("ssh:"))).unwrap();
    let mut verify = Command::new("ssh-keygen");
    verify.args(["-Y", "verify", "-I", "dora", "-n", NAMESPACE, "-f"]).arg(&signers);
    verify.arg("-s").arg(signature).stdin(std::fs::File::open(statement).unwrap());
    assert!(verify.stdout(Stdio::null()).status().unwrap().success());
}

#[test]
fn a_signature_without_a_touch_is_refused_and_leaves_nothing() {
    let (project, said) = approves(0);
    said.assert_message(Code::Error, "the signature of the security key does not count");
    assert!(!project.plan_file("approvals").exists());
}

#[test]
fn a_security_key_differs_from_the_plain_key_with_the_same_point() {
    let key = PublicKey::from_openssh(&line("ssh:")).unwrap();
    assert_eq!(key.to_openssh(), line("ssh:"));
    assert_ne!(key, public(SEED));
    assert_ne!(key, PublicKey::from_openssh(&line("ssh:work")).unwrap());
    // What it signs as it is would need no touch.
    assert!(!key.verify(b"x", &secret(SEED).sign(b"x").unwrap()));
    for other in ["", "webauthn", "ssh: \u{1b}", "SSH:"] {
        let refused = PublicKey::from_openssh(&line(other)).unwrap_err();
        assert_eq!(refused, KeyError::Application(other.to_owned()));
    }
}
