//! A test cluster's certificate authority. Each cluster has its own, which can be rebuilt from its
//! key.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, KeyPair, KeyUsagePurpose, SanType,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// A certificate authority.
#[derive(Debug)]
pub(crate) struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    pem: String,
}

/// A certificate and its private key, both PEM.
#[derive(Clone, Debug)]
pub(crate) struct Leaf {
    pub(crate) pem: String,
    pub(crate) key: String,
}

impl Authority {
    /// The digest of its public key, for the key `ca` of a target, by another library than the program's.
    pub(crate) fn pin(&self) -> String {
        use rcgen::PublicKeyData as _;
        let key = KeyPair::from_pem(&self.key_pem()).unwrap();
        format!(
            "sha256:{}",
            countersign_core::document::ids::Digest::of(&key.subject_public_key_info())
        )
    }

    /// Creates a CA with a new key.
    pub(crate) fn new() -> Self {
        Self::from_key(KeyPair::generate().unwrap())
    }

    /// Rebuilds a CA from its PEM private key.
    pub(crate) fn from_key_pem(key: &str) -> Self {
        Self::from_key(KeyPair::from_pem(key).unwrap())
    }

    fn from_key(key: KeyPair) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name = distinguished_name("countersign-test-authority", &[]);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let issuer = CertifiedIssuer::self_signed(params, key).unwrap();
        let pem = issuer.pem();
        Self { issuer, pem }
    }

    /// The CA certificate as PEM.
    pub(crate) fn pem(&self) -> &str {
        &self.pem
    }

    /// The CA certificate as DER.
    pub(crate) fn der(&self) -> CertificateDer<'static> {
        self.issuer.der().clone()
    }

    /// Its private key.
    pub(crate) fn key_pem(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Issues a server certificate for the loopback address.
    pub(crate) fn server(&self) -> Leaf {
        let mut params = CertificateParams::default();
        params.distinguished_name = distinguished_name("server", &[]);
        params.subject_alt_names = vec![
            SanType::IpAddress([127, 0, 0, 1].into()),
            SanType::DnsName("localhost".try_into().unwrap()),
        ];
        self.leaf(params, ExtendedKeyUsagePurpose::ServerAuth)
    }

    /// Issues a client certificate for this user and groups.
    pub(crate) fn client(&self, name: &str, groups: &[&str]) -> Leaf {
        let mut params = CertificateParams::default();
        params.distinguished_name = distinguished_name(name, groups);
        self.leaf(params, ExtendedKeyUsagePurpose::ClientAuth)
    }

    fn leaf(&self, mut params: CertificateParams, purpose: ExtendedKeyUsagePurpose) -> Leaf {
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![purpose];
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().unwrap();
        let pem = params.signed_by(&key, &self.issuer).unwrap().pem();
        Leaf { pem, key: key.serialize_pem() }
    }
}

impl Leaf {
    /// The certificate, for TLS.
    pub(crate) fn chain(&self) -> Vec<CertificateDer<'static>> {
        vec![CertificateDer::from_pem_slice(self.pem.as_bytes()).unwrap()]
    }

    /// The key, for TLS.
    pub(crate) fn private_key(&self) -> PrivateKeyDer<'static> {
        PrivateKeyDer::from_pem_slice(self.key.as_bytes()).unwrap()
    }
}

fn distinguished_name(name: &str, groups: &[&str]) -> DistinguishedName {
    let mut named = DistinguishedName::new();
    named.push(DnType::CommonName, name);
    // A distinguished name holds one value per type, so a second group would replace the first.
    assert!(groups.len() < 2, "{groups:?}");
    for group in groups {
        named.push(DnType::OrganizationName, *group);
    }
    named
}
