//! Pins exactly one certificate authority by the digest of its public key. TLS then verifies the
//! server against it on every connection.

use std::collections::BTreeSet;

use countersign_core::document::ids::Digest;

use super::kubeconfig::{ClusterConfig, ConnectError};

/// The certificates (DER) of the pinned authority, or of the only one, and its digest.
pub(super) fn select_authority(
    access: &ClusterConfig,
    roots: Vec<Vec<u8>>,
    pinned: Option<&str>,
) -> Result<(Vec<Vec<u8>>, String), ConnectError> {
    let unreadable =
        || access.unusable("its certificate authority is no PEM certificate".to_owned());
    let mut all = Vec::new();
    for root in roots {
        let digest = spki_digest(&root).ok_or_else(unreadable)?;
        all.push((digest, root));
    }
    let digests: BTreeSet<String> = all.iter().map(|(digest, _)| digest.clone()).collect();
    let listed = || digests.iter().cloned().collect::<Vec<_>>().join(", ");
    let meant = match (pinned, digests.len()) {
        (_, 0) => return Err(unreadable()),
        (Some(pinned), _) if digests.contains(pinned) => pinned.to_owned(),
        (Some(pinned), _) => {
            let (context, pinned) = (access.context.clone(), pinned.to_owned());
            return Err(ConnectError::Authority { context, found: listed(), pinned });
        }
        (None, 1) => listed(),
        (None, _) => {
            return Err(access.unusable(format!(
                "names several certificate authorities ({}); leave the one that signed the \
                 server's certificate",
                listed()
            )));
        }
    };
    all.retain(|(digest, _)| *digest == meant);
    Ok((all.into_iter().map(|(_, root)| root).collect(), meant))
}

/// `sha256:` digest of a certificate's SubjectPublicKeyInfo (DER), as in RFC 7469; `None` if the
/// certificate is invalid.
pub(super) fn spki_digest(certificate: &[u8]) -> Option<String> {
    let certificate = certificate.into();
    let anchor = webpki::anchor_from_trusted_cert(&certificate).ok()?;
    let key = webpki::spki_for_anchor(&anchor);
    Some(format!("sha256:{}", Digest::of(key.as_ref())))
}
