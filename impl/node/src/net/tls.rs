//! TLS between servers.

use std::io;
use std::sync::Arc;

use raft_core::NodeId;
use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, ServerName};

use super::stream::Stream;

/// The mutual TLS configuration for connections between servers.
///
/// Each side presents a certificate signed by a CA that the other trusts. It must be issued for the server's name
/// (`node-1`, `node-2` and so on) or, with discovery, for its host.
///
/// Session resumption is turned off, because a resumed session skips the verification of certificates.
#[derive(Clone, Debug)]
pub struct Security {
    /// The configuration for outgoing connections.
    pub dial: Arc<rustls::ClientConfig>,
    /// The configuration for incoming connections. It must require a client certificate.
    pub accept: Arc<rustls::ServerConfig>,
}

/// The certificate that the other side has presented.
pub(super) struct Certificate(CertificateDer<'static>);

impl Security {
    pub(super) async fn dial_tls(
        &self,
        stream: Box<dyn Stream>,
        name: String,
    ) -> io::Result<Box<dyn Stream>> {
        let name = ServerName::try_from(name).map_err(io::Error::other)?;
        let mut config = rustls::ClientConfig::clone(&self.dial);
        config.resumption = rustls::client::Resumption::disabled();
        let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
        Ok(Box::new(connector.connect(name, stream).await?))
    }

    /// Returns the server that a dial has met instead, if all that was wrong with its certificate is the name.
    pub(super) fn server_instead(error: &io::Error) -> Option<NodeId> {
        let rustls::Error::InvalidCertificate(CertificateError::NotValidForNameContext {
            presented,
            ..
        }) = error.get_ref()?.downcast_ref()?
        else {
            return None;
        };
        // rustls has the names only as texts, such as `DnsName("node-8")`.
        presented
            .iter()
            .find_map(|it| it.split('"').nth(1)?.strip_prefix("node-")?.parse().ok())
            .map(NodeId)
    }

    pub(super) async fn accept_tls(
        &self,
        stream: impl Stream + 'static,
    ) -> io::Result<(Box<dyn Stream>, Option<Certificate>)> {
        let mut config = rustls::ServerConfig::clone(&self.accept);
        config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        let stream = tokio_rustls::TlsAcceptor::from(Arc::new(config)).accept(stream).await?;
        let presented = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let certificate = presented.map(|it| Certificate(it.clone().into_owned()));
        Ok((Box::new(stream), certificate))
    }
}

impl Certificate {
    pub(super) fn names(&self, name: &str) -> bool {
        let Ok(name) = ServerName::try_from(name) else { return false };
        webpki::EndEntityCert::try_from(&self.0)
            .is_ok_and(|certificate| certificate.verify_is_valid_for_subject_name(&name).is_ok())
    }
}
