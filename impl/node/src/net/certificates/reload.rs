//! The certificates of a running server, which are reloaded when their files change.
//!
//! A configuration of TLS cannot change. So those of a server ask [`Certificates`] at every handshake, for their own
//! certificate and for the verdict on the other side's. Connections that are open stay open.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, Weak};
use std::time::{Duration, Instant};

use raft_node_core::Alarm;
use raft_node_core::metrics::{ServiceScope, recorder};
use raft_node_core::threads::lock::Locked as _;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
};
use tracing::{info, warn};

use super::credentials::{Credentials, crypto_provider};
use super::expiry;
use crate::net::Security;

/// The time between two looks at the files.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The time between two warnings of an expiry.
const DAY: Duration = Duration::from_hours(24);

/// The latest usable contents of a server's PEM files.
#[derive(Debug)]
pub struct Certificates {
    /// The name that other servers expect in the certificate.
    name: String,
    current: RwLock<Arc<Credentials>>,
    /// What is wrong with the files as they are now.
    problem: Mutex<Option<String>>,
}

impl Certificates {
    /// Starts a thread that reads the files again when they change or `reload` is set, while the result is in use.
    ///
    /// # Errors
    ///
    /// The system cannot start a thread.
    pub fn watched(
        credentials: Credentials,
        name: String,
        reload: Arc<AtomicBool>,
    ) -> io::Result<Arc<Certificates>> {
        let problem = credentials.check_for(&name).inspect_err(|doubt| warn!("{doubt}")).err();
        let problem = Mutex::new(problem.map(|it| it.to_string()));
        let current = RwLock::new(Arc::new(credentials));
        let certificates = Arc::new(Certificates { name, current, problem });
        certificates.publish_expiry();
        let watched = Arc::downgrade(&certificates);
        let thread = std::thread::Builder::new().name("certificates".to_owned());
        let scope = ServiceScope::current();
        thread.spawn(move || scope.run(|| watch(&watched, &reload)))?;
        Ok(certificates)
    }

    /// Returns the alarms about the certificates in use, and about the files.
    pub fn alarms(&self) -> Vec<Alarm> {
        let (problem, current) = (self.problem.locked().clone(), self.current());
        let expiring =
            current.validities().filter_map(|(_, path, all)| expiry::alarm(&path.display(), all));
        expiring.chain(problem.map(Alarm::CertificateUnusable)).collect()
    }

    /// Returns the configuration for mutual TLS between servers.
    pub fn for_peers(self: &Arc<Certificates>) -> Security {
        Security { dial: self.dial(), accept: self.accept(true) }
    }

    /// Returns the configuration for a port that clients connect to.
    pub fn for_clients(self: &Arc<Certificates>, need_certificates: bool) -> Arc<ServerConfig> {
        self.accept(need_certificates)
    }

    fn dial(self: &Arc<Certificates>) -> Arc<ClientConfig> {
        let mut config = ClientConfig::builder_with_provider(crypto_provider())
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
        let builder = ServerConfig::builder_with_provider(crypto_provider())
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
    fn reload(&self) -> Result<(), String> {
        let loaded = self.current().files.load().and_then(|new| {
            new.check_for(&self.name)?;
            *self.current.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(new);
            info!("reloaded the TLS certificates");
            Ok(())
        });
        let loaded = loaded.map_err(|error| error.to_string());
        *self.problem.locked() = loaded.clone().err();
        loaded
    }

    fn publish_expiry(&self) {
        for (file, _, all) in self.current().validities() {
            let Some(end) = all.iter().map(|it| it.end).min() else { continue };
            let left = end.as_secs_f64() - expiry::now().as_secs_f64();
            recorder::gauge("raft_certificate_expiry_seconds", &[("file", file)]).set(left);
        }
    }

    /// Returns whether there was anything to warn of.
    fn warn_of_expiry(&self) -> bool {
        let mut has_warned = false;
        for alarm in self.alarms() {
            let Alarm::CertificateExpires { source, left } = alarm else { continue };
            let when = if left.is_zero() {
                "has expired".to_owned()
            } else {
                format!("expires in {:.1} days", left.div_duration_f64(DAY))
            };
            warn!("a certificate in {source} {when}; replace the file, no restart is needed");
            has_warned = true;
        }
        has_warned
    }
}

fn watch(certificates: &Weak<Certificates>, reload: &AtomicBool) {
    let Some(mut seen) = certificates.upgrade().map(|it| it.current().stamps) else { return };
    let mut warned: Option<Instant> = None;
    while let Some(certificates) = certificates.upgrade() {
        let found = certificates.current().files.stamps();
        if reload.swap(false, Ordering::Relaxed) || found != seen {
            (seen, warned) = (found, None);
            if let Err(error) = certificates.reload() {
                warn!("cannot reload the TLS certificates; keeping the current ones: {error}");
            }
        } else if certificates.problem.locked().is_some() && !found.contains(&None) {
            // Unchanged files can become usable: the issuer's clock was ahead, or no file descriptor was free. The
            // problem is in the log already.
            let _ = certificates.reload();
        }
        certificates.publish_expiry();
        if warned.is_none_or(|time| time.elapsed() >= DAY) && certificates.warn_of_expiry() {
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
