//! ECDSA P-256 keys and their SSH signatures, made by the real `ssh-keygen`.

use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::trust::key::{KeyError, PublicKey};
use countersign_core::trust::ssh_wire::{WireReader, push_string, read_string_pair};
use countersign_core::trust::sshsig::{self, NAMESPACE, SshsigError};
use tempfile::TempDir;

use crate::support::trust::{keygen, run};

const KIND: &[u8] = b"ecdsa-sha2-nistp256";

fn new_key() -> (TempDir, PublicKey) {
    let directory = tempfile::tempdir().unwrap();
    let path = keygen(directory.path(), "key", &["-t", "ecdsa", "-b", "256", "-N", ""]);
    let line = std::fs::read_to_string(path.with_extension("pub")).unwrap();
    let key = PublicKey::from_openssh(&line).unwrap();
    assert_eq!(format!("{} test\n", key.to_openssh()), line);
    (directory, key)
}

fn sign(directory: &TempDir, message: &str) -> String {
    std::fs::write(directory.path().join(message), message).unwrap();
    let mut command = Command::new("ssh-keygen");
    command
        .current_dir(directory)
        .args(["-q", "-Y", "sign", "-n", NAMESPACE, "-f", "key", message]);
    run(command.env_remove("SSH_AUTH_SOCK"));
    std::fs::read_to_string(directory.path().join(format!("{message}.sig"))).unwrap()
}

fn strings(parts: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    parts.iter().for_each(|part| push_string(&mut bytes, part));
    bytes
}

fn unarmor(armored: &str) -> Vec<u8> {
    let body: String = armored.lines().filter(|line| !line.starts_with('-')).collect();
    STANDARD.decode(body).unwrap()
}

fn armor(blob: &[u8]) -> String {
    format!(
        "-----BEGIN SSH SIGNATURE-----\n{}\n-----END SSH SIGNATURE-----\n",
        STANDARD.encode(blob)
    )
}

#[test]
fn what_ssh_keygen_signs_verifies() {
    let (directory, key) = new_key();
    let listed = run(Command::new("ssh-keygen").current_dir(&directory).args(["-lf", "key"]));
    assert!(listed.contains(key.fingerprint().as_str()));
    assert!(!key.signs_envelopes() && !key.is_ed25519() && !key.is_security_key());
    // Half of the numbers in a signature need a leading zero.
    for message in ["a", "b", "c", "d", "e", "f"] {
        let armored = sign(&directory, message);
        assert_eq!(sshsig::verify(&armored, message.as_bytes(), &[&key]).unwrap().key(), &key);
        let refused = sshsig::verify(&armored, b"other", &[&key]).unwrap_err();
        assert_eq!(refused, SshsigError::NotSigned(key.fingerprint()));
    }
}

#[test]
fn a_signature_has_one_encoding_and_no_zero() {
    let (directory, key) = new_key();
    let blob = unarmor(&sign(&directory, "a"));
    let mut wire = WireReader::new(&blob[10..]);
    let fields = [(); 5].map(|()| wire.string().unwrap());
    let (r, s) = read_string_pair(read_string_pair(fields[4]).unwrap().1).unwrap();
    let verifies = |numbers: &[&[u8]]| {
        let signature = strings(&[KIND, &strings(numbers)]);
        let blob = [&blob[..10], &strings(&fields[..4]), &strings(&[&signature])].concat();
        sshsig::verify(&armor(&blob), b"a", &[&key]).is_ok()
    };
    assert!(verifies(&[r, s]));
    let padded = [&[0], r].concat();
    let too_long = [&[1, 1], r].concat();
    for numbers in
        [&[s, r][..], &[&padded, s], &[&too_long, s], &[b"", b""], &[&[0], s], &[r], &[r, s, s]]
    {
        assert!(!verifies(numbers), "{numbers:?}");
    }
}

#[test]
fn a_key_is_an_uncompressed_point_of_its_curve() {
    let (_directory, key) = new_key();
    let point = key.as_bytes();
    let read = |parts: &[&[u8]]| PublicKey::from_blob(&strings(parts));
    let off_curve = [&point[..64], &[point[64] ^ 1]].concat();
    let compressed = [&[2 + (point[64] & 1)], &point[1..33]].concat();
    let hybrid = [&[6 + (point[64] & 1)], &point[1..]].concat();
    assert_eq!(read(&[KIND, b"nistp256", &off_curve]), Err(KeyError::Point));
    assert_eq!(read(&[KIND, b"nistp256", &hybrid]), Err(KeyError::Point));
    assert_eq!(read(&[KIND, b"nistp256", &compressed]), Err(KeyError::Encoding));
    assert_eq!(read(&[KIND, b"nistp256", &[0]]), Err(KeyError::Encoding));
    assert_eq!(read(&[KIND, b"nistp384", point]), Err(KeyError::Encoding));

    let on_device = b"sk-ecdsa-sha2-nistp256@openssh.com";
    assert!(read(&[on_device, b"nistp256", point, b"ssh:"]).unwrap().is_security_key());
    assert_eq!(read(&[on_device, b"nistp256", point]), Err(KeyError::Encoding));
    assert_eq!(
        read(&[on_device, b"nistp256", point, b"a"]),
        Err(KeyError::Application("a".to_owned()))
    );
}
