//! A certificate authority (CA) that can be rotated.

use std::path::Path;
use std::{fs, io};

use checked_raft::NodeId;
use checked_raft::node::internal::certificate_name;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose,
};

use crate::protocol::{PEM_FILES, Settings};

/// The file with the certificate and the key of all clients, beside that of the CAs that they trust.
pub(crate) const CLIENT_PEM: &str = "client.pem";

pub(crate) struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub(crate) fn generate() -> io::Result<Authority> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, format!("CA {}", rand::random::<u32>()));
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let issuer = generate_key().and_then(|key| CertifiedIssuer::self_signed(params, key));
        issuer.map(Authority).map_err(io::Error::other)
    }

    pub(crate) fn pem(&self) -> String {
        self.0.pem()
    }

    /// Writes a new certificate and key into a server's directory, with the CAs that it has to trust.
    pub(crate) fn issue(
        &self,
        directory: &Path,
        server: &Settings,
        trusted: &str,
    ) -> io::Result<()> {
        let (id, host) = (certificate_name(NodeId(server.id)), server.host.0.to_string());
        let names = match server.target {
            target if target.uses_discovery() => vec![host],
            target if target.is_service() => vec![id],
            _ => vec![id, host],
        };
        let (certificate, key) = self.sign(names)?;
        PEM_FILES
            .iter()
            .zip([trusted, &certificate, &key])
            .try_for_each(|(name, text)| fs::write(directory.join(name), text))
    }

    /// Returns a new certificate for these names, and its key.
    pub(crate) fn sign(&self, names: Vec<String>) -> io::Result<(String, String)> {
        let key = generate_key().map_err(io::Error::other)?;
        let certificate = CertificateParams::new(names).and_then(|it| it.signed_by(&key, &self.0));
        Ok((certificate.map_err(io::Error::other)?.pem(), key.serialize_pem()))
    }
}

/// With rcgen's default, P-384, handshakes take twice the CPU time, and time out on a busy machine.
fn generate_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}
