//! Certificates and keys from files.

use std::fmt::Display;
use std::fs::{File, Metadata};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use raft_node_core::storage::directory::absolute;
use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::Error;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::CertifiedKey;

use super::expiry::Validity;
use super::{expiry, pem};

/// The size limit of a file, in bytes, in case a path names a database or a device.
const LARGEST: u64 = 1 << 20;

/// Returns the cryptography of all TLS connections.
///
/// From 0.23.48 on, rustls deprecates ring because it has no post-quantum key exchange. The alternative, aws-lc-rs, would
/// add a large C library to every user's build. `docs/operate/tls.md` states the limit.
#[allow(deprecated, reason = "earlier versions of rustls would not fulfil an `expect`")]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// The PEM files of a server.
#[derive(Clone, Debug)]
pub struct PemFiles {
    /// The certificate authorities that the server trusts.
    pub authority: PathBuf,
    /// The server's certificate, followed by any intermediates.
    pub certificate: PathBuf,
    /// The private key of that certificate.
    pub key: PathBuf,
}

/// The reason why a file cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("TLS {file}: {message}")]
pub struct PemError {
    /// The file's field in [`PemFiles`].
    pub file: &'static str,
    /// The path, the problem and the remedy.
    pub message: String,
    /// Whether reading failed, as opposed to parsing or verifying.
    pub is_unreadable: bool,
}

/// A path with the name of its field in [`PemFiles`].
#[derive(Clone, Copy)]
struct PemFile<'f> {
    file: &'static str,
    path: &'f Path,
}

impl PemFile<'_> {
    fn unusable(self, why: &dyn Display) -> PemError {
        let message = format!("{} cannot be used: {why}", self.path.display());
        PemError { file: self.file, message, is_unreadable: false }
    }

    fn unreadable(self, error: &io::Error) -> PemError {
        let path = self.path.display();
        let message =
            format!("cannot read {path}: {error}. Specify a PEM file that this user can read");
        PemError { file: self.file, message, is_unreadable: true }
    }

    fn read<T>(self, wanted: &str, parse: fn(&[u8]) -> Result<T, Error>) -> Result<T, PemError> {
        let mut text = Vec::new();
        let length =
            File::open(self.path).and_then(|it| it.take(LARGEST + 1).read_to_end(&mut text));
        if length.map_err(|error| self.unreadable(&error))? as u64 > LARGEST {
            return Err(self.unusable(&"the file is larger than 1 MiB; check the path"));
        }
        parse(&text).map_err(|error| {
            self.unusable(&match error {
                Error::Io(error) => error.to_string(),
                Error::NoItemsFound => {
                    format!("no {wanted} found; expected a PEM file that contains one")
                }
                Error::MissingSectionEnd { .. } | Error::IllegalSectionStart { .. } => {
                    "the PEM file is incomplete; write the whole file again".to_owned()
                }
                error => format!("{error}; expected a PEM file with a {wanted}"),
            })
        })
    }
}

/// Values that change when a file is written or replaced, also behind a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stamp {
    length: u64,
    modified: Option<SystemTime>,
    /// The inode's number and change time, because `cp -p` preserves the modification time.
    #[cfg(unix)]
    inode: (u64, i64, i64),
}

impl Stamp {
    fn of(path: &Path) -> Option<Stamp> {
        #[cfg(unix)]
        use std::os::unix::fs::MetadataExt as _;
        let file = path.metadata().ok().filter(Metadata::is_file)?;
        Some(Stamp {
            length: file.len(),
            modified: file.modified().ok(),
            #[cfg(unix)]
            inode: (file.ino(), file.ctime(), file.ctime_nsec()),
        })
    }
}

/// What the files of a server say: its own certificate, and whose it accepts.
#[derive(Debug)]
pub struct Credentials {
    pub(super) files: PemFiles,
    /// Taken before the files were read, so that a concurrent write counts as a change.
    pub(super) stamps: [Option<Stamp>; 3],
    pub(super) own: Arc<CertifiedKey>,
    pub(super) of_clients: Arc<dyn ClientCertVerifier>,
    pub(super) of_servers: Arc<dyn ServerCertVerifier>,
    certificate_validities: Vec<Validity>,
    authority_validities: Vec<Validity>,
}

impl Credentials {
    /// Returns the name and path of each file with certificates, and when those are valid.
    pub(super) fn validities(&self) -> impl Iterator<Item = (&'static str, &Path, &[Validity])> {
        let [authority, certificate, _] = self.files.each();
        [(certificate, &self.certificate_validities), (authority, &self.authority_validities)]
            .into_iter()
            .map(|(it, all)| (it.file, it.path, all.as_slice()))
    }

    /// Checks that servers with the same authority accept the certificate for `name`, in both directions.
    ///
    /// # Errors
    ///
    /// The reason why they would refuse it.
    pub fn check_for(&self, name: &str) -> Result<(), PemError> {
        let ([authority, certificate, _], now) = (self.files.each(), UnixTime::now());
        let verify = || -> Result<(), Box<dyn std::error::Error>> {
            let (own, chain) = self.own.cert.split_first().ok_or("no certificate found")?;
            self.of_servers.verify_server_cert(
                own,
                chain,
                &ServerName::try_from(name)?,
                &[],
                now,
            )?;
            self.of_clients.verify_client_cert(own, chain, now)?;
            Ok(())
        };
        verify().map_err(|error| {
            certificate.unusable(&format!(
                "other servers would reject this certificate ({error}). It must be valid now, be \
                 signed by a CA in {}, name {name} in its subjectAltName, and allow both \
                 serverAuth and clientAuth",
                authority.path.display()
            ))
        })
    }
}

impl PemFiles {
    fn each(&self) -> [PemFile<'_>; 3] {
        [("authority", &self.authority), ("certificate", &self.certificate), ("key", &self.key)]
            .map(|(file, path)| PemFile { file, path })
    }

    /// A path that is missing, or is no regular file, has no stamp.
    pub(super) fn stamps(&self) -> [Option<Stamp>; 3] {
        self.each().map(|it| Stamp::of(it.path))
    }

    /// Reads the files.
    ///
    /// # Errors
    ///
    /// A file cannot be read or parsed, or the key does not match the certificate.
    pub fn load(&self) -> Result<Credentials, PemError> {
        let (stamps, [authority, certificate, key]) = (self.stamps(), self.each());
        let authorities = authority.read("certificate", pem::certificates)?;
        let chain = certificate.read("certificate", pem::certificates)?;
        let key = key.read("private key", pem::private_key)?;

        let provider = crypto_provider();
        let mut roots = RootCertStore::empty();
        for certificate in &authorities {
            roots.add(certificate.clone()).map_err(|error| authority.unusable(&error))?;
        }
        let roots = Arc::new(roots);
        // If the certificate and the key do not match, either of the two files can be the wrong one.
        let mismatch = |error: rustls::Error| {
            if matches!(error, rustls::Error::InvalidCertificate(_)) {
                return certificate.unusable(&format!(
                    "{error}; the certificate must be X.509 v3, with a subjectAltName"
                ));
            }
            let other = format!(
                "{error}. Does the certificate belong to the key in {}?",
                self.key.display()
            );
            certificate.unusable(&other)
        };
        let own = CertifiedKey::from_der(chain, key, &provider).map_err(mismatch)?;
        let of_clients =
            WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
        let of_servers = WebPkiServerVerifier::builder_with_provider(roots, provider);
        Ok(Credentials {
            files: PemFiles {
                authority: absolute(&self.authority),
                certificate: absolute(&self.certificate),
                key: absolute(&self.key),
            },
            stamps,
            certificate_validities: expiry::validities(&own.cert),
            authority_validities: expiry::validities(&authorities),
            own: Arc::new(own),
            of_clients: of_clients.build().map_err(|error| authority.unusable(&error))?,
            of_servers: of_servers.build().map_err(|error| authority.unusable(&error))?,
        })
    }
}
