//! Mutual TLS: rotation, unusable files, and expiry.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use checked_raft::{Alarm, Config, Security, Service, ServiceError, block_on};
use raft_node::internal::certificates::crypto_provider;
use raft_testing::{WAIT_TIMEOUT, wait_for};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, ClientConnection, HandshakeKind, RootCertStore, ServerConfig};

use crate::support::{Site, Sum};

const DAY: Duration = Duration::from_hours(24);

type Authority = CertifiedIssuer<'static, KeyPair>;

fn valid(name: &str, days: u32) -> CertificateParams {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_after =
        rcgen::date_time_ymd(1970, 1, 1) + UNIX_EPOCH.elapsed().unwrap() + days * DAY;
    params
}

fn authority(name: &str, days: u32) -> Authority {
    let mut params = valid(name, days);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    Authority::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

/// Returns the contents of a server's files: the authority, the certificate and the key.
fn issue(authority: &Authority, params: &CertificateParams) -> [String; 3] {
    let key = KeyPair::generate().unwrap();
    [authority.pem(), params.signed_by(&key, authority).unwrap().pem(), key.serialize_pem()]
}

fn install(site: &Site, id: u64, texts: &[String; 3]) -> [PathBuf; 3] {
    let paths = ["ca", "pem", "key"].map(|end| site.home.path().join(format!("{id}.{end}")));
    paths.iter().zip(texts).for_each(|(path, text)| std::fs::write(path, text).unwrap());
    paths
}

fn start(site: &Site, id: u64, texts: &[String; 3]) -> Result<Service<Sum>, ServiceError> {
    let [authority, certificate, key] = install(site, id, texts);
    site.initialize(id);
    Service::start(site.config(id).tls_files(authority, certificate, key)?)
}

fn alarms(server: &Service<Sum>) -> String {
    let mut alarms = block_on(server.alarms());
    alarms.retain(|(_, it)| {
        matches!(it, Alarm::CertificateExpires { .. } | Alarm::CertificateUnusable(_))
    });
    format!("{alarms:?}")
}

fn await_alarms(server: &Service<Sum>, words: &str) {
    wait_for(words, || alarms(server).contains(words).then_some(()));
}

/// Returns rustls's default configurations, which resume sessions.
fn by_hand([authority, certificate, key]: &[String; 3]) -> Security {
    let parse = |text: &String| CertificateDer::from_pem_slice(text.as_bytes()).unwrap();
    let key = || PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(parse(authority)).unwrap();
    let verifier =
        WebPkiClientVerifier::builder_with_provider(roots.clone().into(), crypto_provider());
    let accept = ServerConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(verifier.build().unwrap());
    let dial = ClientConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots);
    Security {
        dial: Arc::new(dial.with_client_auth_cert(vec![parse(certificate)], key()).unwrap()),
        accept: Arc::new(accept.with_single_cert(vec![parse(certificate)], key()).unwrap()),
    }
}

/// Connects to server 1. Returns the kind of handshake, unless either side has rejected the other.
fn handshake(site: &Site, client: &Security) -> Option<HandshakeKind> {
    let tls = ClientConnection::new(client.dial.clone(), "node-1".try_into().unwrap()).unwrap();
    let mut stream = rustls::StreamOwned::new(tls, TcpStream::connect(site.address(1)).unwrap());
    stream.flush().ok()?;
    let _ = stream.sock.shutdown(std::net::Shutdown::Write);
    let end = stream.read(&mut [0]).unwrap_err().kind();
    stream.conn.handshake_kind().filter(|_| end == std::io::ErrorKind::UnexpectedEof)
}

#[test]
fn a_running_server_changes_to_a_new_authority_and_then_rejects_the_old_one() {
    let (site, old, new) = (Site::of(2), authority("old", 20), authority("new", 99));
    let files = |id: u64, issuer, trusted: &[&Authority]| {
        let [_, certificate, key] = issue(issuer, &valid(&format!("node-{id}"), 99));
        [trusted.iter().map(|it| it.pem()).collect(), certificate, key]
    };
    let one = start(&site, 1, &files(1, &old, &[&old])).unwrap();
    await_alarms(&one, "1.ca");
    // Each new start of the second server needs new handshakes, in both directions.
    for (sum, issuer) in [(1, &old), (2, &new)] {
        install(&site, 1, &files(1, issuer, &[&old, &new]));
        let two = start(&site, 2, &files(2, &new, &[issuer])).unwrap();
        assert_eq!(block_on(two.submit(1)), Ok(sum));
    }
    let clients = [&old, &new].map(|issuer| by_hand(&files(2, issuer, &[&new])));
    let accepted = || clients.each_ref().map(|it| handshake(&site, it).is_some());
    assert_eq!(accepted(), [true, true]);
    install(&site, 1, &files(1, &new, &[&new]));
    await_alarms(&one, "[]");
    assert_eq!(accepted(), [false, true]);
}

#[test]
fn a_recovery_asks_the_successor_at_a_former_members_address_although_it_has_another_name() {
    let (site, authority) = (Site::initialized(2), authority("CA", 30));
    let texts = |id: u64| issue(&authority, &valid(&format!("node-{id}"), 30));
    let [one, two] = [1, 2].map(|id| start(&site, id, &texts(id)).unwrap());
    assert_eq!(block_on(one.submit(7)), Ok(7));
    drop((one, two));
    let [ca, certificate, key] = install(&site, 3, &texts(3));
    let successor =
        site.config(3).address(site.address(2)).tls_files(ca, certificate, key).unwrap();
    let _successor = Service::<Sum>::start(successor).unwrap();
    let [ca, certificate, key] = install(&site, 1, &texts(1));
    block_on(Service::<Sum>::recover(site.config(1).tls_files(ca, certificate, key).unwrap()))
        .unwrap();
    assert_eq!(block_on(start(&site, 1, &texts(1)).unwrap().query(())), Ok(7));
}

#[test]
fn unusable_files_raise_an_alarm_and_never_replace_working_ones() {
    let (site, ca) = (Site::of(1), authority("ca", 99));
    let good = issue(&ca, &valid("node-1", 99));
    let server = start(&site, 1, &good).unwrap();
    let with = |place: usize, text: &str| {
        let mut files = good.clone();
        text.clone_into(&mut files[place]);
        files
    };
    for (files, words) in [
        (with(1, &good[1][..200]), "incomplete"),
        (with(0, ""), "no certificate"),
        (with(2, &ca.key().serialize_pem()), "belong to the key"),
        (with(0, &authority("other", 99).pem()), "UnknownIssuer"),
        (issue(&ca, &valid("node-2", 99)), "not valid for name"),
        (good.clone(), "[]"),
    ] {
        install(&site, 1, &files);
        await_alarms(&server, words);
        assert!(handshake(&site, &by_hand(&good)).is_some(), "{words}");
    }
    let error = start(&site, 1, &with(2, "")).unwrap_err().to_string();
    assert!(error.contains("1.key cannot be used: no private key found"), "{error}");
}

#[test]
fn a_renewal_from_an_issuer_whose_clock_is_ahead_is_loaded_once_it_is_valid() {
    let (site, ca) = (Site::of(1), authority("ca", 99));
    let server = start(&site, 1, &issue(&ca, &valid("node-1", 0))).unwrap();
    assert!(alarms(&server).contains("1.pem\", left: 0ns"));
    let mut early = valid("node-1", 32);
    early.not_before = early.not_after - 32 * DAY + Duration::from_secs(2);
    install(&site, 1, &issue(&ca, &early));
    await_alarms(&server, "[]");
}

#[test]
fn with_discovery_a_certificate_has_to_name_the_host() {
    let (site, ca) = (Site::of(1), authority("ca", 99));
    let [authority, certificate, key] = install(&site, 1, &issue(&ca, &valid("node-1", 99)));
    let config =
        Config::discover("test", site.address(1), site.home.path().join("1"), [site.address(1)]);
    let config = config.tls_files(authority, certificate, key).unwrap();
    // A bootstrap would fail at this certificate.
    block_on(Service::<Sum>::import(config.clone(), Sum(0))).unwrap();
    let server = Service::start(config).unwrap();
    await_alarms(&server, "name 127.0.0.1 in its subjectAltName");
    install(&site, 1, &issue(&ca, &valid("127.0.0.1", 99)));
    await_alarms(&server, "[]");
    block_on(server.join(WAIT_TIMEOUT)).unwrap();
}

#[test]
fn a_security_built_by_hand_has_an_expiry_alarm_and_resumes_no_session() {
    let (site, security) =
        (Site::of(1), by_hand(&issue(&authority("ca", 99), &valid("node-1", 30))));
    let server = Service::start(site.config(1).tls(security.clone())).unwrap();
    assert!(alarms(&server).contains("CertificateExpires"));
    for _ in 0..2 {
        assert_eq!(handshake(&site, &security), Some(HandshakeKind::Full));
    }
}

#[test]
fn relative_files_are_reloaded_after_a_change_of_the_working_directory() {
    crate::embedding::process::alone(|site| {
        let authority = authority("authority", 365);
        install(site, 1, &issue(&authority, &valid("node-1", 365)));
        std::env::set_current_dir(&site.home).unwrap();
        site.initialize(1);
        let config = site.config(1).tls_files("1.ca", "1.pem", "1.key").unwrap();
        let server = Service::start(config).unwrap();
        std::env::set_current_dir("1").unwrap();
        install(site, 1, &issue(&authority, &valid("node-1", 2)));
        await_alarms(&server, "CertificateExpires");
    });
}
