//! The certificates of a running server, which are reloaded when their files change.
//!
//! A configuration of TLS cannot change. So those of a server ask [`Certificates`] at every handshake, for their own
//! certificate and for the verdict on the other side's. Connections that are open stay open.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError, RwLock, Weak};
use std::time::{Duration, Instant};

use raft_core::NodeId;
use raft_node::Security;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::ring::default_provider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
};
use tokio_rustls::TlsAcceptor;
use tracing::{info, warn};

use super::credentials::{Credentials, load};
use crate::client::Tls;
use crate::config::TlsConfig;
use crate::server::error::ServerError;

/// The time between two looks at the files.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A certificate is warned of from this many days before its end, once a day.
const WARNING_DAYS: f64 = 31.0;
const DAY: Duration = Duration::from_hours(24);

#[derive(Debug)]
pub(crate) struct Certificates {
    files: TlsConfig,
    id: NodeId,
    current: RwLock<Arc<Credentials>>,
}

impl Certificates {
    /// Reads the files. A thread reads them again when they change or `reload` is set, while the result is in use.
    pub(crate) fn watched(
        files: &TlsConfig,
        id: NodeId,
        reload: Arc<AtomicBool>,
    ) -> Result<Arc<Certificates>, ServerError> {
        let seen = stamps(files);
        let credentials = load(files)?;
        if let Err(doubt) = credentials.check_for(id) {
            warn!("{doubt}");
        }
        let current = RwLock::new(Arc::new(credentials));
        let certificates = Arc::new(Certificates { files: files.clone(), id, current });
        certificates.report_expiry(false);
        let watched = Arc::downgrade(&certificates);
        let thread = std::thread::Builder::new().name("certificates".to_owned());
        thread.spawn(move || watch(&watched, seen, &reload)).map_err(ServerError::System)?;
        Ok(certificates)
    }

    pub(crate) fn for_peers(self: &Arc<Certificates>) -> Security {
        Security { dial: self.dial(), accept: self.accept(true) }
    }

    pub(crate) fn for_clients(self: &Arc<Certificates>) -> TlsAcceptor {
        self.accept(self.files.clients_need_certificates).into()
    }

    /// Returns what this server needs as a client of the leader.
    pub(crate) fn for_forwarding(self: &Arc<Certificates>) -> Tls {
        Tls::with(self.dial())
    }

    fn dial(self: &Arc<Certificates>) -> Arc<ClientConfig> {
        let mut config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .expect("the default provider has the default versions")
            .dangerous()
            .with_custom_certificate_verifier(self.clone())
            .with_client_cert_resolver(self.clone());
        // A resumed session is not verified, and the authority may have changed.
        config.resumption = Resumption::disabled();
        Arc::new(config)
    }

    fn accept(self: &Arc<Certificates>, needs_certificates: bool) -> Arc<ServerConfig> {
        let builder = ServerConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .expect("the default provider has the default versions");
        if !needs_certificates {
            return Arc::new(builder.with_no_client_auth().with_cert_resolver(self.clone()));
        }
        let mut config =
            builder.with_client_cert_verifier(self.clone()).with_cert_resolver(self.clone());
        // As in `dial`.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        Arc::new(config)
    }

    fn current(&self) -> Arc<Credentials> {
        self.current.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Uses what the files have now, unless the other servers would refuse it.
    fn reload(&self) {
        match load(&self.files).and_then(|new| new.check_for(self.id).map(|()| new)) {
            Ok(new) => {
                *self.current.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(new);
                info!("the certificates were read again");
            }
            Err(error) => warn!("the former certificates stay in use: {error}"),
        }
    }

    /// Publishes the time that the certificates have left. Returns whether it has warned of that.
    fn report_expiry(&self, may_warn: bool) -> bool {
        let (current, mut has_warned) = (self.current(), false);
        let now = Duration::from_secs(UnixTime::now().as_secs());
        for (file, path, end) in [
            ("certificate", &self.files.certificate, current.certificate_end),
            ("authority", &self.files.authority, current.authority_end),
        ] {
            let Some(end) = end else { continue };
            let left = end.as_secs_f64() - now.as_secs_f64();
            metrics::gauge!("raft_certificate_expiry_seconds", "file" => file).set(left);
            let days = left / DAY.as_secs_f64();
            if may_warn && days < WARNING_DAYS {
                let when = if left < 0.0 {
                    "has expired".to_owned()
                } else {
                    format!("expires in {days:.1} days")
                };
                warn!(
                    "a certificate in {} {when}; replace the file, no restart is needed",
                    path.display()
                );
                has_warned = true;
            }
        }
        has_warned
    }
}

/// For each file, numbers that change when it is written or replaced, also behind a link, or becomes readable.
type Stamps = [Option<(u64, u64, i64, i64)>; 3];

fn stamps(files: &TlsConfig) -> Stamps {
    use std::os::unix::fs::MetadataExt as _;
    [&files.authority, &files.certificate, &files.key].map(|path| {
        let file = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
        Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
    })
}

fn watch(certificates: &Weak<Certificates>, mut seen: Stamps, reload: &AtomicBool) {
    let mut warned: Option<Instant> = None;
    while let Some(certificates) = certificates.upgrade() {
        let found = stamps(&certificates.files);
        if reload.swap(false, Ordering::Relaxed) || found != seen {
            (seen, warned) = (found, None);
            certificates.reload();
        }
        if certificates.report_expiry(warned.is_none_or(|time| time.elapsed() >= DAY)) {
            warned = Some(Instant::now());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current().own.clone())
    }
}

impl ResolvesClientCert for Certificates {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.current().own.clone())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Passes the methods that both kinds of verifiers have on to one of the current credentials.
macro_rules! signatures_by {
    ($verifier:ident) => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.current().$verifier.verify_tls12_signature(message, certificate, signature)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.current().$verifier.verify_tls13_signature(message, certificate, signature)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.current().$verifier.supported_verify_schemes()
        }
    };
}

impl ServerCertVerifier for Certificates {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.current().of_servers.verify_server_cert(certificate, intermediates, name, ocsp, now)
    }

    signatures_by!(of_servers);
}

impl ClientCertVerifier for Certificates {
    /// Names no authority, because the names could not follow the file. A client then shows what it has.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.current().of_clients.verify_client_cert(certificate, intermediates, now)
    }

    signatures_by!(of_clients);
}
