//! The people of the test project, and their signatures. The keys come from the names and protect
//! nothing.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::document::ids::Label;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::sign::{Sign, SignError};
use countersign_core::trust::sshsig::NAMESPACE;
use ed25519_dalek::Signer as _;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256, Sha512};

/// The quorum of `staging`.
pub(crate) const DEVELOPER: &[&str] = &["dave"];
/// The quorum of `prod` for a mutating change.
pub(crate) const OPERATORS: &[&str] = &["alice", "bob"];
/// The highest quorum of both environments.
pub(crate) const EVERYBODY: &[&str] = &["alice", "bob", "carol", "dave"];

pub(crate) fn label(text: &str) -> Label {
    text.parse().unwrap()
}

pub(crate) fn person(id: &str, roles: &[&str]) -> Value {
    let keys = [Key::of(id).public.to_openssh()];
    json!({"id": id, "keys": keys, "machine": false, "owner": "", "roles": roles})
}

pub(crate) fn trust() -> Value {
    let entry = |environment: &str, class: &str, require: Value| {
        json!({"environment": environment, "class": class, "require": require,
               "requesterMayApprove": false})
    };
    json!({
        "apiVersion": "countersign/v1", "kind": "TrustRoot", "version": 1,
        "expiresAt": "2099-01-01T00:00:00Z",
        "principals": [
            person("alice", &["dev", "oncall", "sre"]),
            person("bob", &["oncall", "sre"]),
            person("carol", &["dba", "sre"]),
            person("dave", &["dev"]),
            {"id": "robot", "keys": [Key::of("robot").public.to_openssh()], "machine": true,
             "owner": "alice", "roles": ["planner"]},
        ],
        "quorum": [
            entry("prod", "none", json!([{"role": "sre", "count": 1}])),
            entry("prod", "mutating", json!([{"role": "sre", "count": 2}])),
            entry("prod", "data-loss", json!([{"role": "dba", "count": 1}, {"role": "sre", "count": 2}])),
            entry("staging", "none", json!([{"role": "dev", "count": 1}])),
            entry("staging", "data-loss", json!([{"role": "dev", "count": 2}])),
        ],
        "emergencies": [
            {"environment": "prod", "reviewHours": 24, "role": "oncall"},
            {"environment": "staging", "reviewHours": 24, "role": "dev"},
        ],
        "limits": {"approvalMaxHours": 24},
        "revoked": {"approvals": [], "keys": []},
    })
}

/// An Ed25519 key.
pub(crate) struct Key {
    secret: ed25519_dalek::SigningKey,
    pub(crate) public: PublicKey,
}

impl Key {
    pub(crate) fn of(name: &str) -> Self {
        // Validating a public key takes longer than a signature, so each is made once.
        thread_local! {
            static KNOWN: std::cell::RefCell<Vec<(String, PublicKey)>> = Default::default();
        }
        let secret = ed25519_dalek::SigningKey::from_bytes(&Sha256::digest(name).into());
        let public = KNOWN.with_borrow_mut(|known| {
            if let Some((_, public)) = known.iter().find(|(owner, _)| owner == name) {
                return public.clone();
            }
            let public = PublicKey::from_bytes(secret.verifying_key().as_bytes()).unwrap();
            known.push((name.to_owned(), public.clone()));
            public
        });
        Self { secret, public }
    }
}

impl Sign for Key {
    fn public(&self) -> &PublicKey {
        &self.public
    }

    fn sign(&self, message: &[u8]) -> Result<[u8; 64], SignError> {
        Ok(self.secret.sign(message).to_bytes())
    }
}

/// A key that makes SSH signatures.
#[derive(Clone, Copy)]
pub(crate) struct SshKey {
    pub(crate) owner: &'static str,
    pub(crate) is_p256: bool,
    /// The flags that a security key signs, of which 1 is the touch; `None` for other keys.
    pub(crate) device_flags: Option<u8>,
}

impl SshKey {
    pub(crate) fn line(self) -> String {
        format!("{} {}", self.kind(), STANDARD.encode(self.blob()))
    }

    pub(crate) fn sign(self, message: &[u8]) -> String {
        let fields = strings(&[NAMESPACE.as_bytes(), b"", b"sha512"]);
        let mut signed = [&b"SSHSIG"[..], &fields, &strings(&[&Sha512::digest(message)])].concat();
        let mut from_device = Vec::new();
        if let Some(flags) = self.device_flags {
            from_device = vec![flags, 0, 0, 0, 7];
            signed = [&Sha256::digest("ssh:")[..], &from_device, &Sha256::digest(signed)].concat();
        }
        let raw = if self.is_p256 {
            let signature: p256::ecdsa::Signature = self.p256().sign(&signed);
            let (r, s) = signature.split_bytes();
            strings(&[&mpint(&r), &mpint(&s)])
        } else {
            Key::of(self.owner).sign(&signed).unwrap().to_vec()
        };
        let signature = [strings(&[self.kind().as_bytes(), &raw]), from_device].concat();
        let head = [&b"SSHSIG\0\0\0\x01"[..], &strings(&[&self.blob()])].concat();
        let body = STANDARD.encode([head, fields, strings(&[&signature])].concat());
        format!("-----BEGIN SSH SIGNATURE-----\n{body}\n-----END SSH SIGNATURE-----\n")
    }

    fn kind(self) -> &'static str {
        match (self.is_p256, self.device_flags) {
            (false, None) => "ssh-ed25519",
            (false, Some(_)) => "sk-ssh-ed25519@openssh.com",
            (true, None) => "ecdsa-sha2-nistp256",
            (true, Some(_)) => "sk-ecdsa-sha2-nistp256@openssh.com",
        }
    }

    fn p256(self) -> p256::ecdsa::SigningKey {
        p256::ecdsa::SigningKey::from_slice(&Sha256::digest(self.owner)).unwrap()
    }

    fn blob(self) -> Vec<u8> {
        let mut blob = strings(&[self.kind().as_bytes()]);
        if self.is_p256 {
            let point = self.p256().verifying_key().to_sec1_point(false);
            blob.extend(strings(&[b"nistp256", point.as_bytes()]));
        } else {
            blob.extend(strings(&[Key::of(self.owner).public.as_bytes()]));
        }
        if self.device_flags.is_some() {
            blob.extend(strings(&[b"ssh:"]));
        }
        blob
    }
}

fn strings(parts: &[&[u8]]) -> Vec<u8> {
    let with_length = |part: &&[u8]| [&(part.len() as u32).to_be_bytes()[..], part].concat();
    parts.iter().flat_map(with_length).collect()
}

fn mpint(number: &[u8]) -> Vec<u8> {
    let mut digits: Vec<u8> = number.iter().copied().skip_while(|byte| *byte == 0).collect();
    if digits[0] >= 0x80 {
        digits.insert(0, 0);
    }
    digits
}
