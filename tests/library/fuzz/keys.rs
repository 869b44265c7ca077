//! SSH: public keys, key files, signatures, and what an agent answers.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::sign::Sign as _;
use countersign_core::trust::sshsig;
use countersign_project::custody::agent::Agent;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::passphrase;

use super::{Target, fuzz};
use crate::support::trust::{keygen, line, public, run, secret};

const WIRE: &[&str] = &[
    "\0\0\0\x0bssh-ed25519",
    "\0\0\0\x20",
    "\0\0\0\x40",
    "\0\0\0\0",
    "\0\0\0\x01",
    "none",
    "SSHSIG",
    "sha512",
    "sha256",
    "approval.v1@countersign",
    "openssh-key-v1\0",
    "ssh-rsa",
    "\x7f\x7f\x7f\x7f",
    "\x01\x02\x03",
];

/// The bytes between the lines of an armour.
fn unarmored(text: &str) -> Vec<u8> {
    let lines: String = text.lines().filter(|line| !line.starts_with("-----")).collect();
    STANDARD.decode(lines).unwrap()
}

fn armored(kind: &str, bytes: &[u8]) -> String {
    let text = STANDARD.encode(bytes);
    let lines: Vec<&str> =
        text.as_bytes().chunks(70).map(|line| std::str::from_utf8(line).unwrap()).collect();
    format!("-----BEGIN {kind}-----\n{}\n-----END {kind}-----\n", lines.join("\n"))
}

#[test]
fn a_line_of_a_public_key_gives_the_key_that_it_spells() {
    fuzz(&public_key());
}

pub(crate) fn public_key() -> Target {
    let words: &[&str] =
        &["ssh-ed25519 ", "AAAA", "=", " ", "\t", "\n", "ssh-rsa", "command=\"x\" ", "\u{e9}"];
    let seeds = vec![line(1).into_bytes(), format!("{} alice@host", line(2)).into_bytes()];
    Target::new(seeds, words, 3_000, |input, _| {
        let Ok(text) = std::str::from_utf8(input) else { return false };
        let Ok((key, comment)) = PublicKey::from_openssh_with_comment(text) else { return false };
        let written = format!("{} {comment}", key.to_openssh());
        assert!(written.split_whitespace().eq(text.split_whitespace()), "{written}");
        assert_eq!(PublicKey::from_openssh(&key.to_openssh()).unwrap(), key);
        true
    })
}

#[test]
fn a_key_file_gives_a_key_that_signs_for_its_public_half() {
    fuzz(&key_file());
}

pub(crate) fn key_file() -> Target {
    let folder = tempfile::tempdir().unwrap();
    let path = keygen(folder.path(), "key", &["-t", "ed25519", "-N", ""]);
    let seeds = vec![unarmored(&std::fs::read_to_string(path).unwrap())];
    Target::new(seeds, WIRE, 500, |input, _| {
        let text = armored("OPENSSH PRIVATE KEY", input);
        let read =
            SecretKey::parse(text.as_bytes(), Path::new("key"), &mut passphrase::never_prompt);
        let Ok(key) = read else { return false };
        assert!(key.public().verify(b"message", &key.sign(b"message").unwrap()));
        true
    })
}

#[test]
fn a_signature_of_ssh_keygen_counts_only_as_it_was_made() {
    fuzz(&signature());
}

pub(crate) fn signature() -> Target {
    let folder = tempfile::tempdir().unwrap();
    let path = keygen(folder.path(), "key", &["-t", "ed25519", "-N", ""]);
    let line = std::fs::read_to_string(path.with_extension("pub")).unwrap();
    let key = PublicKey::from_openssh(&line).unwrap();
    std::fs::write(folder.path().join("message"), "message").unwrap();
    let mut command = std::process::Command::new("ssh-keygen");
    command.args(["-q", "-Y", "sign", "-n", sshsig::NAMESPACE, "-f"]).arg(path);
    run(command.arg(folder.path().join("message")));
    let good = unarmored(&std::fs::read_to_string(folder.path().join("message.sig")).unwrap());
    let first = good.clone();
    // Only the very bytes are taken, and those are tried again whenever a mutation undoes another.
    Target::new(vec![good], &["", "\0"], 1_000, move |input, _| {
        let taken = sshsig::verify(&armored("SSH SIGNATURE", input), b"message", &[&key]).is_ok();
        assert_eq!(taken, input == first);
        taken
    })
}

/// An agent that answers each request with the next of these.
fn scripted_agent() -> (Agent, mpsc::Sender<Vec<u8>>) {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("agent");
    let listener = UnixListener::bind(&socket).unwrap();
    let (send, answers) = mpsc::channel::<Vec<u8>>();
    // It ends when nobody can send any more.
    std::thread::spawn(move || {
        let _kept = folder;
        for answer in answers {
            let (mut stream, _) = listener.accept().unwrap();
            let mut length = [0; 4];
            stream.read_exact(&mut length).unwrap();
            let mut request = vec![0; usize::try_from(u32::from_be_bytes(length)).unwrap()];
            stream.read_exact(&mut request).unwrap();
            // Who has read enough closes its end.
            let _closed = stream.write_all(&answer);
        }
    });
    (Agent::new(&socket).with_timeout(Duration::from_secs(5)), send)
}

fn wire(bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).unwrap().to_be_bytes();
    [&length[..], bytes].concat()
}

/// What an agent says that holds the first key.
fn key_list() -> Vec<u8> {
    let blob = STANDARD.decode(line(1).split(' ').nth(1).unwrap()).unwrap();
    wire(&[&[12, 0, 0, 0, 1][..], &wire(&blob), &wire(b"alice")].concat())
}

#[test]
fn arbitrary_agent_key_lists_are_handled() {
    fuzz(&agent_keys());
}

pub(crate) fn agent_keys() -> Target {
    let (agent, answers) = scripted_agent();
    Target::new(vec![key_list()], WIRE, 1_000, move |input, _| {
        answers.send(input.to_vec()).unwrap();
        let Ok(held) = agent.keys() else { return false };
        assert!(held.keys.len() <= input.len() && held.others <= input.len());
        true
    })
}

#[test]
fn only_valid_agent_signatures_are_accepted() {
    fuzz(&agent_signature());
}

pub(crate) fn agent_signature() -> Target {
    let signature = [wire(b"ssh-ed25519"), wire(&secret(1).sign(b"message").unwrap())].concat();
    let signed = wire(&[&[14][..], &wire(&signature)].concat());
    let (agent, answers) = scripted_agent();
    answers.send(key_list()).unwrap();
    let key = public(1);
    let signer = agent.signer(&key.fingerprint()).unwrap();
    Target::new(vec![signed], WIRE, 1_000, move |input, _| {
        answers.send(input.to_vec()).unwrap();
        let Ok(signature) = signer.sign(b"message") else { return false };
        assert!(key.verify(b"message", &signature));
        true
    })
}
