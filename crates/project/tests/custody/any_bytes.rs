//! The parsers handle arbitrary bytes and accept only valid input.

use countersign_core::trust::envelope::{Envelope, seal};
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::root::TrustRoot;
use countersign_core::trust::sshsig;
use countersign_project::custody::key_file::SecretKey;
use countersign_project::custody::passphrase;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::Value;

use crate::support::trust::{line, public, root, secret, serialize_root};

/// Bytes that are nearly those of `good`: a few places are cut out, doubled or written over.
fn nearly(good: Vec<u8>) -> impl Strategy<Value = Vec<u8>> {
    let edit = (any::<prop::sample::Index>(), 0..4_usize, prop::collection::vec(any::<u8>(), 0..4));
    prop::collection::vec(edit, 1..4).prop_map(move |edits| {
        let mut bytes = good.clone();
        for (at, cut, put) in edits {
            let at = at.index(bytes.len() + 1);
            let end = (at + cut).min(bytes.len());
            bytes.splice(at..end, put);
        }
        bytes
    })
}

/// A value whose lists are sorted: in a trust root their order means nothing.
fn sorted(value: Value) -> Value {
    match value {
        Value::Array(items) => {
            let mut items: Vec<Value> = items.into_iter().map(sorted).collect();
            items.sort_by_key(Value::to_string);
            Value::Array(items)
        }
        Value::Object(members) => members.into_iter().map(|(k, v)| (k, sorted(v))).collect(),
        other => other,
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(11), ..ProptestConfig::default() })]

    #[test]
    fn an_envelope_opens_to_what_was_signed_or_not_at_all(bytes in nearly(seal(b"{}", &secret(1)).unwrap())) {
        let opened = Envelope::parse(&bytes).and_then(|envelope| envelope.verify(&[&public(1)]));
        if let Ok(verified) = opened {
            prop_assert_eq!(verified.payload(), b"{}");
            prop_assert_eq!(bytes, seal(b"{}", &secret(1)).unwrap());
        }
    }

    #[test]
    fn a_root_is_what_its_bytes_say_or_does_not_load(bytes in nearly(serialize_root(&root()))) {
        if let Ok(root) = TrustRoot::parse(&bytes) {
            let value = |bytes: &[u8]| sorted(serde_json::from_slice(bytes).unwrap());
            prop_assert_eq!(value(root.to_bytes()), value(&bytes));
        }
    }

    #[test]
    fn a_key_line_gives_that_key_or_none(bytes in nearly(line(1).into_bytes())) {
        let text = String::from_utf8_lossy(&bytes);
        if let Ok((key, comment)) = PublicKey::from_openssh_with_comment(&text) {
            let written = format!("{} {comment}", key.to_openssh());
            prop_assert_eq!(written.trim(), text.trim());
        }
    }

    #[test]
    fn no_bytes_are_a_key_file_or_an_ssh_signature(bytes in prop::collection::vec(any::<u8>(), 0..600)) {
        let framed = format!(
            "-----BEGIN SSH SIGNATURE-----\n{}\n-----END SSH SIGNATURE-----\n",
            base64::Engine::encode(&base64::engine::general_purpose::STANDARD, &bytes)
        );
        prop_assert!(sshsig::verify(&framed, b"message", &[&public(1)]).is_err());
        let framed = framed.replace("SSH SIGNATURE", "OPENSSH PRIVATE KEY");
        let name = std::path::Path::new("x");
        prop_assert!(SecretKey::parse(framed.as_bytes(), name, &mut passphrase::never_prompt).is_err());
    }
}
