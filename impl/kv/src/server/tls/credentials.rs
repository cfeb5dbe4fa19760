//! Certificates and keys from files.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raft_core::NodeId;
use raft_node::certificate_name;
use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::pem::Error;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::CertifiedKey;

use crate::config::{KeyError, TlsConfig};
use crate::pem;

/// A file that the configuration names, with the configuration key that names it.
#[derive(Clone, Copy)]
struct PemFile<'c> {
    key: &'static str,
    path: &'c Path,
}

impl PemFile<'_> {
    /// Returns the error for a file with unusable content.
    fn unusable(self, why: &dyn Display) -> KeyError {
        KeyError::new(self.key, format!("{} cannot be used: {why}", self.path.display()))
    }

    fn unreadable(self, error: &Error, wanted: &str) -> KeyError {
        match error {
            Error::Io(error) => {
                let message = format!(
                    "cannot read {}: {error}. Name a PEM file that this user can read; \
                     `raftctl cert --out DIR` makes certificates for tests",
                    self.path.display()
                );
                KeyError::new(self.key, message)
            }
            Error::NoItemsFound => self
                .unusable(&format!("there is no {wanted} in it; it must be a PEM file with one")),
            error => self.unusable(&format!("{error}; it must be a PEM file with a {wanted}")),
        }
    }

    fn certificates(self) -> Result<Vec<CertificateDer<'static>>, KeyError> {
        pem::certificates(self.path).map_err(|error| self.unreadable(&error, "certificate"))
    }

    fn private_key(self) -> Result<PrivateKeyDer<'static>, KeyError> {
        pem::private_key(self.path).map_err(|error| self.unreadable(&error, "private key"))
    }
}

/// What the files of a server say: its own certificate, and whose it accepts.
#[derive(Debug)]
pub(crate) struct Credentials {
    pub(crate) own: Arc<CertifiedKey>,
    pub(crate) of_clients: Arc<dyn ClientCertVerifier>,
    pub(crate) of_servers: Arc<dyn ServerCertVerifier>,
    /// When the first certificate of each file expires, since the Unix epoch.
    pub(crate) certificate_end: Option<Duration>,
    pub(crate) authority_end: Option<Duration>,
}

impl Credentials {
    /// Checks that servers with the same authority accept the certificate as that of server `id`, in both directions.
    pub(crate) fn check_for(&self, id: NodeId) -> Result<(), KeyError> {
        let (name, now) = (certificate_name(id), UnixTime::now());
        let verify = || -> Result<(), Box<dyn std::error::Error>> {
            let (own, chain) = self.own.cert.split_first().ok_or("there is none")?;
            self.of_servers.verify_server_cert(
                own,
                chain,
                &ServerName::try_from(name.as_str())?,
                &[],
                now,
            )?;
            self.of_clients.verify_client_cert(own, chain, now)?;
            Ok(())
        };
        verify().map_err(|error| {
            let message = format!(
                "other servers would refuse it ({error}). It has to be valid now, be signed by \
                 tls.authority, name {name}, and allow both serverAuth and clientAuth"
            );
            KeyError::new("tls.certificate", message)
        })
    }
}

/// Reads the files of a server.
///
/// # Errors
///
/// [`KeyError`] with the configuration key of the file that cannot be used.
pub(crate) fn load(config: &TlsConfig) -> Result<Credentials, KeyError> {
    let authority = PemFile { key: "tls.authority", path: &config.authority };
    let certificate = PemFile { key: "tls.certificate", path: &config.certificate };
    let private_key = PemFile { key: "tls.key", path: &config.key };

    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let (mut roots, authorities) = (RootCertStore::empty(), authority.certificates()?);
    for certificate in &authorities {
        roots.add(certificate.clone()).map_err(|error| authority.unusable(&error))?;
    }
    let roots = Arc::new(roots);
    // If the certificate and the key do not match, either of the two files can be the wrong one.
    let mismatch = |error: rustls::Error| {
        let other = format!("{error}. Does it belong to the key in {}?", config.key.display());
        certificate.unusable(&other)
    };
    let own =
        CertifiedKey::from_der(certificate.certificates()?, private_key.private_key()?, &provider)
            .map_err(mismatch)?;
    let of_clients = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
    let of_servers = WebPkiServerVerifier::builder_with_provider(roots, provider);
    Ok(Credentials {
        certificate_end: own.cert.iter().filter_map(not_after).min(),
        authority_end: authorities.iter().filter_map(not_after).min(),
        own: Arc::new(own),
        of_clients: of_clients.build().map_err(|error| authority.unusable(&error))?,
        of_servers: of_servers.build().map_err(|error| authority.unusable(&error))?,
    })
}

/// Returns the end of a certificate's validity, since the Unix epoch (RFC 5280, section 4.1).
fn not_after(certificate: &CertificateDer<'_>) -> Option<Duration> {
    #[expect(
        clippy::redundant_closure_for_method_calls,
        reason = "the method is not general over lifetimes"
    )]
    let fields = |der: &[u8]| {
        yasna::parse_der(der, |all| all.collect_sequence_of(|one| one.read_der())).ok()
    };
    let signed = fields(fields(certificate)?.first()?)?;
    // The sequences in the signed part begin with the algorithm, the issuer and the validity.
    let validity = signed.iter().filter_map(|field| fields(field)).nth(2)?;
    let end = yasna::parse_der(validity.get(1)?, |time| {
        Ok(if time.lookahead_tag()? == yasna::tags::TAG_UTCTIME {
            *time.read_utctime()?.datetime()
        } else {
            *time.read_generalized_time()?.datetime()
        })
    });
    Some(Duration::from_secs(end.ok()?.unix_timestamp().try_into().unwrap_or(0)))
}
