//! DSSE envelopes with one signature. The received bytes are verified against keys that the caller
//! trusts. Only the canonical encoding that [`seal`] writes is accepted. The envelope's `keyid`
//! never selects the key, but must match the key that verifies.
//! Format: secure-systems-lab/dsse, protocol.md and envelope.md, version 1.0.2.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};
use thiserror::Error;

use super::Verified;
use super::fingerprint::Fingerprint;
use super::key::PublicKey;
use super::sign::{Sign, SignError};
use crate::document::canonical::{self, CanonicalError};
use crate::document::statement::PAYLOAD_TYPE;

/// Maximum size of an envelope: 16 MiB. The largest payload, the receipt of a plan with 10,000
/// changes, takes about 3 MiB.
pub const MAX_BYTES: usize = 16 << 20;

/// Why an envelope cannot be parsed or verified.
#[derive(Debug, Error)]
pub enum EnvelopeError {
    /// More than [`MAX_BYTES`].
    #[error("the envelope is larger than {MAX_BYTES} bytes")]
    TooLarge,
    /// Not canonical JSON.
    #[error("the envelope is not canonical JSON with one final line feed")]
    NotCanonical(#[source] CanonicalError),
    /// A member has the wrong type.
    #[error("the envelope's {member} is not {wanted}")]
    Shape {
        /// Which member.
        member: &'static str,
        /// What it should be.
        wanted: &'static str,
    },
    /// A required member is missing.
    #[error("the envelope has no {0}")]
    Missing(&'static str),
    /// An unknown or misspelled member.
    #[error("the envelope has an unknown member {0:?}")]
    Unknown(String),
    /// An unexpected `payloadType`.
    #[error("the envelope's payloadType is {0:?}, not {PAYLOAD_TYPE:?}")]
    PayloadType(String),
    /// Not exactly one signature. Each signer uses a separate file.
    #[error("the envelope has {0} signatures, not one; each signer has an envelope of their own")]
    Signatures(usize),
    /// Not canonical base64.
    #[error("the envelope's {0} is not canonical base64")]
    Base64(&'static str),
    /// Not 64 bytes.
    #[error("the envelope's signature has {0} bytes, not 64")]
    SignatureLength(usize),
    /// No trusted key made this signature over these bytes.
    #[error(
        "the envelope is not signed by any of the {tried} keys tried; it names the key {named:?}"
    )]
    NotSigned {
        /// How many keys were tried.
        tried: usize,
        /// The envelope's `keyid`, an unauthenticated hint.
        named: String,
    },
    /// A trusted key made the signature, and the envelope names another.
    #[error("the envelope names the key {named:?}, but is signed by {signer}")]
    KeyId {
        /// `keyid` of the envelope.
        named: String,
        /// The key that verifies.
        signer: Fingerprint,
    },
}

/// Why a payload could not be sealed.
#[derive(Debug, Error)]
pub enum SealError {
    /// The signer failed.
    #[error("the envelope cannot be signed")]
    Sign(#[source] SignError),
    /// The signer returned a signature that does not verify.
    #[error("the holder of the key {0} gave a signature that does not verify")]
    InvalidSignature(Fingerprint),
    /// The envelope would exceed [`MAX_BYTES`].
    #[error("the envelope would be larger than {MAX_BYTES} bytes")]
    TooLarge,
    /// The envelope cannot be serialized.
    #[error("the envelope cannot be written")]
    Write(#[source] CanonicalError),
}

/// The bytes that are signed: "pre-authentication encoding", with lengths in bytes.
fn pre_auth_encode(kind: &str, body: &[u8]) -> Vec<u8> {
    let mut out = format!("DSSEv1 {} {kind} {} ", kind.len(), body.len()).into_bytes();
    out.extend_from_slice(body);
    out
}

/// Signs `payload`, the bytes of a statement. The result is JSON text that ends in a line feed,
/// and was verified before it is returned.
///
/// # Errors
/// [`SealError`].
pub fn seal(payload: &[u8], signer: &dyn Sign) -> Result<Vec<u8>, SealError> {
    let message = pre_auth_encode(PAYLOAD_TYPE, payload);
    let signature = signer.sign(&message).map_err(SealError::Sign)?;
    let key = signer.public();
    if !key.verify(&message, &signature) {
        return Err(SealError::InvalidSignature(key.fingerprint()));
    }
    let envelope = serde_json::json!({
        "payload": STANDARD.encode(payload),
        "payloadType": PAYLOAD_TYPE,
        "signatures": [{"keyid": key.fingerprint(), "sig": STANDARD.encode(signature)}],
    });
    let bytes = canonical::to_bytes(&envelope).map_err(SealError::Write)?;
    if bytes.len() > MAX_BYTES { Err(SealError::TooLarge) } else { Ok(bytes) }
}

/// The JSON document in an envelope, if one of the keys has signed it.
pub fn open<T: serde::de::DeserializeOwned>(bytes: &[u8], keys: &[&PublicKey]) -> Option<T> {
    serde_json::from_slice(Envelope::parse(bytes).ok()?.verify(keys).ok()?.payload()).ok()
}

/// A parsed but unverified envelope. Its payload is only accessible through verification.
#[derive(Debug)]
pub struct Envelope {
    payload: Vec<u8>,
    signature: [u8; 64],
    key_id: String,
}

impl Envelope {
    /// Parses an envelope, accepting only the encoding that [`seal`] writes. DSSE allows others,
    /// but a committed and reviewed file should have exactly one.
    ///
    /// # Errors
    /// [`EnvelopeError`]. The signature is not verified here.
    pub fn parse(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        if bytes.len() > MAX_BYTES {
            return Err(EnvelopeError::TooLarge);
        }
        let value = canonical::read_value(bytes).map_err(EnvelopeError::NotCanonical)?;
        let mut members = expect_object(value, "whole")?;
        let payload = take_string(&mut members, "payload")?;
        let kind = take_string(&mut members, "payloadType")?;
        let signatures =
            members.remove("signatures").ok_or(EnvelopeError::Missing("signatures"))?;
        reject_unknown_members(members)?;
        if kind != PAYLOAD_TYPE {
            return Err(EnvelopeError::PayloadType(kind));
        }
        let Value::Array(mut signatures) = signatures else {
            return Err(EnvelopeError::Shape { member: "signatures", wanted: "a list" });
        };
        let signature = match (signatures.pop(), signatures.len()) {
            (Some(signature), 0) => signature,
            (None, _) => return Err(EnvelopeError::Signatures(0)),
            (Some(_), others) => return Err(EnvelopeError::Signatures(others + 1)),
        };
        let mut members = expect_object(signature, "signatures[0]")?;
        let signature = take_string(&mut members, "sig")?;
        let named = take_string(&mut members, "keyid")?;
        reject_unknown_members(members)?;
        let signature = decode_base64(&signature, "sig")?;
        let signature = <[u8; 64]>::try_from(signature)
            .map_err(|bytes| EnvelopeError::SignatureLength(bytes.len()))?;
        Ok(Self { payload: decode_base64(&payload, "payload")?, signature, key_id: named })
    }

    /// The envelope's `keyid`. It is unauthenticated, so use it only in messages.
    pub fn claimed_key_id(&self) -> &str {
        &self.key_id
    }

    /// The payload before any verification. It may only say where to look.
    pub fn claimed_payload(&self) -> &[u8] {
        &self.payload
    }

    /// Verifies the signature against each key, regardless of `keyid`.
    ///
    /// # Errors
    /// [`EnvelopeError::NotSigned`]; [`EnvelopeError::KeyId`] if `keyid` does not match the key
    /// that verifies.
    pub fn verify(self, keys: &[&PublicKey]) -> Result<Verified, EnvelopeError> {
        let Self { payload, signature, key_id: named } = self;
        let message = pre_auth_encode(PAYLOAD_TYPE, &payload);
        let Some(key) = keys.iter().find(|key| key.verify(&message, &signature)) else {
            return Err(EnvelopeError::NotSigned { tried: keys.len(), named });
        };
        let signer = key.fingerprint();
        if signer.as_str() != named {
            return Err(EnvelopeError::KeyId { named, signer });
        }
        Ok(Verified::new(payload, (*key).clone()))
    }
}

fn expect_object(value: Value, member: &'static str) -> Result<Map<String, Value>, EnvelopeError> {
    let Value::Object(members) = value else {
        return Err(EnvelopeError::Shape { member, wanted: "an object" });
    };
    Ok(members)
}

fn take_string(
    members: &mut Map<String, Value>,
    member: &'static str,
) -> Result<String, EnvelopeError> {
    match members.remove(member) {
        Some(Value::String(text)) => Ok(text),
        Some(_) => Err(EnvelopeError::Shape { member, wanted: "a string" }),
        None => Err(EnvelopeError::Missing(member)),
    }
}

fn reject_unknown_members(members: Map<String, Value>) -> Result<(), EnvelopeError> {
    let Some((name, _)) = members.into_iter().next() else { return Ok(()) };
    Err(EnvelopeError::Unknown(name))
}

fn decode_base64(text: &str, member: &'static str) -> Result<Vec<u8>, EnvelopeError> {
    // This engine requires padding and rejects trailing bits, so the encoding is unique.
    STANDARD.decode(text).map_err(|_| EnvelopeError::Base64(member))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_count_bytes() {
        assert_eq!(
            pre_auth_encode("http://example.com/HelloWorld", b"hello world"),
            b"DSSEv1 29 http://example.com/HelloWorld 11 hello world"
        );
        assert_eq!(pre_auth_encode("é", "ü".as_bytes()), "DSSEv1 2 é 2 ü".as_bytes());
        assert_eq!(pre_auth_encode("", b""), b"DSSEv1 0  0 ");
    }

    /// The seed is 32 times 0x01; the signature was made by two other libraries (dalek, pyca).
    #[test]
    fn matches_the_golden_vector() {
        let key = ed25519_dalek::SigningKey::from_bytes(&[1; 32]);
        let message = pre_auth_encode("http://example.com/HelloWorld", b"hello world");
        let signature = ed25519_dalek::Signer::sign(&key, &message);
        assert_eq!(
            STANDARD.encode(signature.to_bytes()),
            "Nrk8af+XDppIl0eJ8+q/+iZzBrfcnO4JSOHj7OUiv6PchqFqZz2QZsHYymPKVGJB5hl52X/qzoeOScPJBhdVDg=="
        );
        let public = PublicKey::from_bytes(key.verifying_key().as_bytes()).unwrap();
        assert_eq!(
            public.fingerprint().as_str(),
            "SHA256:fe85JkIjo8VPe+XqXJGH5Mau1EMFdK1OdKvJUFicyA8"
        );
        assert!(public.verify(&message, &signature.to_bytes()));
    }
}
