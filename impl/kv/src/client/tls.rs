//! The authority that a client trusts, and the certificate of the client.

use std::fmt;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use raft_cli::text;
use raft_node::internal::certificates::{crypto_provider, pem};
use rustls::pki_types::pem::Error as PemError;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, InvalidMessage, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::{Address, Error};

/// The authority that a client trusts, and the certificate of the client.
#[derive(Clone)]
pub struct Tls {
    connector: TlsConnector,
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tls")
    }
}

impl Tls {
    /// Reads the authority's certificate, and the certificate and the key of this client if the
    /// servers ask for them. All files are in PEM format.
    ///
    /// # Errors
    ///
    /// A file cannot be read, or has unusable content.
    pub fn read(authority: &Path, identity: Option<(&Path, &Path)>) -> Result<Tls, Error> {
        let mut roots = RootCertStore::empty();
        for certificate in certificates(authority)? {
            roots.add(certificate).map_err(|error| unusable(authority, error))?;
        }
        let builder = ClientConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable(authority, error))?
            .with_root_certificates(roots);
        let config = match identity {
            None => builder.with_no_client_auth(),
            Some((certificate, key)) => {
                let chain = certificates(certificate)?;
                let secret = pem::private_key(&read(key)?).map_err(|error| bad_pem(key, &error))?;
                builder
                    .with_client_auth_cert(chain, secret)
                    .map_err(|error| unusable(certificate, error))?
            }
        };
        Ok(Tls::with(Arc::new(config)))
    }

    pub(crate) fn with(config: Arc<ClientConfig>) -> Tls {
        Tls { connector: TlsConnector::from(config) }
    }

    pub(super) async fn wrap(
        &self,
        server: &Address,
        stream: TcpStream,
    ) -> std::io::Result<TlsStream<TcpStream>> {
        let name = ServerName::try_from(server.host().to_owned()).map_err(std::io::Error::other)?;
        self.connector.connect(name, stream).await.map_err(|error| {
            let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
            // A server without TLS answers the handshake with plain HTTP, which is not a TLS
            // record.
            let is_no_record = matches!(
                inner,
                Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType))
            );
            if is_no_record { ErrorKind::Unsupported.into() } else { error }
        })
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    pem::certificates(&read(path)?).map_err(|error| bad_pem(path, &error))
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    text::read_settings_as_bytes(path).map_err(|error| unusable(path, &error))
}

fn bad_pem(path: &Path, error: &PemError) -> Error {
    match error {
        PemError::Io(error) => unusable(path, error),
        PemError::NoItemsFound => {
            unusable(path, "the file does not contain the expected PEM certificate or key")
        }
        error => unusable(path, error),
    }
}

fn unusable(path: &Path, reason: impl fmt::Display) -> Error {
    Error::Tls { path: path.to_owned(), reason: reason.to_string() }
}
