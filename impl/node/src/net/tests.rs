//! Handshakes over real sockets, with and without certificates.

mod silence;
mod slow_links;
mod unidentified;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raft_core::{
    Index, InstallSnapshot, LogPosition, Membership, NodeId, ReadRound, Snapshot, Term,
};
use raft_node_core::decisions::lifecycle::{NodeView, Record};
use raft_node_core::messages::inquiry::{Inquiry, Sender};
use raft_node_core::messages::peer_message::FromPeer;
use raft_node_core::messages::wire::{self, Frame, Hello, Purpose, VERSION};
use raft_node_core::storage::directory::{OsDirectory, is_damage};
use raft_node_core::storage::small_files::SmallFiles;
use raft_node_core::storage::snapshot_store::SnapshotStore;
use raft_node_core::{AddressBook, Identity, Members, Overview, SnapshotName};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};

use super::SharedMonitor;
use super::connection::Signal;
use super::progress::{Arrivals, LONG_SILENCE, Responder};
use super::{
    By, Connection, Connector, Dialler, KnownPeers, Listener, MAX_HANDSHAKE_FRAME, Naming,
    NetError, Peer, Refusals, Security, SharedLifecycle, Transport, certificate_name,
};
use crate::interface::options::Options;
use crate::threads::panic_supervisor::Supervisor;

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);
const THREE: NodeId = NodeId(3);
const FOUR: NodeId = NodeId(4);
const FIVE: NodeId = NodeId(5);

/// The authority that signs the certificates of a cluster.
struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    fn new() -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        Authority(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    /// Returns the TLS configuration of a server, with a certificate for its id.
    fn security(&self, id: NodeId) -> Security {
        self.security_of(&certificate_name(id))
    }

    fn security_of(&self, name: &str) -> Security {
        let params = CertificateParams::new([name.to_owned()]).unwrap();
        let key = KeyPair::generate().unwrap();
        let chain = vec![params.signed_by(&key, &self.0).unwrap().der().clone()];
        let key = || PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(self.0.der().clone()).unwrap();
        let roots = Arc::new(roots);
        let provider = super::certificates::crypto_provider();
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
        let accept = ServerConfig::builder_with_provider(provider.clone())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(verifier.build().unwrap())
            .with_single_cert(chain.clone(), key())
            .unwrap();
        let dial = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key())
            .unwrap();
        Security { dial: Arc::new(dial), accept: Arc::new(accept) }
    }
}

/// A listening server 1, in a cluster of three servers.
struct One {
    address: SocketAddr,
    refusals: Arc<Refusals>,
    known_peers: Arc<KnownPeers>,
    members: watch::Sender<Members>,
    lifecycle: Arc<SharedLifecycle>,
    inbox: mpsc::Receiver<FromPeer>,
    directory: tempfile::TempDir,
}

impl One {
    fn listens(security: Option<Security>) -> One {
        One::listens_with(tempfile::tempdir().unwrap(), security)
    }

    fn listens_with(directory: tempfile::TempDir, security: Option<Security>) -> One {
        One::listens_on(directory, &Connector::Tcp(security, Naming::Id))
    }

    fn listens_on(directory: tempfile::TempDir, connector: &Connector) -> One {
        let (sender, inbox) = mpsc::channel(1);
        let refusals = Arc::new(Refusals::default());
        let (shared, members) = lifecycle_of(&hello(ONE, 1), 1);
        let peers = OsDirectory::at(directory.path()).unwrap();
        let known_peers = Arc::new(KnownPeers::open(SmallFiles::new(peers)).unwrap());
        let shared = Arc::into_inner(shared).unwrap();
        let lifecycle = Arc::new(SharedLifecycle { known_peers: known_peers.clone(), ..shared });
        let founders = [(THREE, "host:3".to_owned())].into();
        let snapshots = SnapshotStore::new(OsDirectory::at(directory.path()).unwrap(), u64::MAX);
        let supervisor = Supervisor::new().0;
        let listener = Listener::new(
            &lifecycle,
            &founders,
            connector,
            &snapshots,
            sender,
            &refusals,
            &supervisor,
        );
        let (port, address) = connector.listen("test", "127.0.0.1:0".parse().unwrap()).unwrap();
        tokio::spawn(port.serve(move |it| listener.clone().accept(it)).unwrap());
        One { address, refusals, known_peers, members, lifecycle, inbox, directory }
    }

    fn dialler(&self, hello: Hello, security: Option<Security>) -> Dialler {
        dialler(&self.address.to_string(), hello, Connector::Tcp(security, Naming::Id))
    }

    /// Dials the server and begins a handshake. Returns the reason if the handshake is refused.
    async fn handshake(&self, hello: Hello, security: Option<Security>) -> Result<(), String> {
        match self.dialler(hello, security).dial().await {
            Ok(_) => Ok(()),
            Err(NetError::Refused(why) | NetError::Stranger(why)) => Err(why),
            Err(error) => panic!("no answer to the greeting: {error}"),
        }
    }

    fn why_refused(&self, id: NodeId) -> Option<String> {
        self.refusals.lately(id, By::Us, Instant::now())
    }
}

/// Returns the lifecycle of the sender of a hello. It knows `origin` as the disk of server 1, which identifies its cluster.
fn lifecycle_of(hello: &Hello, origin: u64) -> (Arc<SharedLifecycle>, watch::Sender<Members>) {
    let Hello { cluster, from: node, address, founders, backup, disk, .. } = hello.clone();
    let membership = Membership::of_voters(founders.clone()).into();
    let (members, known) = watch::channel(Members { membership, ..Members::default() });
    let addresses = founders.iter().map(|id| (*id, format!("host:{}", id.0))).collect();
    let options = Options::new(&cluster, node, addresses, ([127, 0, 0, 1], 0).into(), "".into());
    let mut record = Record { address: address.clone(), ..Record::default() };
    record.cluster.founder_disks = Some([(ONE, origin)].into());
    let view =
        NodeView { last: LogPosition { term: Term(1), index: Index(1) }, ..NodeView::default() };
    let member = Options { address, ..options }.member(Some(record), &view);
    let directory = tempfile::tempdir().unwrap();
    let files = SmallFiles::new(OsDirectory::at(directory.path()).unwrap());
    let lifecycle = SharedLifecycle {
        member: watch::Sender::new(member),
        identity: Identity { cluster, node, founders, backup, disk },
        members: known,
        overview: watch::channel(Overview::default()).1,
        monitor: SharedMonitor::default(),
        known_peers: Arc::new(KnownPeers::open(files).unwrap()),
        seen: std::sync::Mutex::default(),
        bootstrap_request: std::sync::Mutex::default(),
    };
    (Arc::new(lifecycle), members)
}

/// Returns a dialler of the cluster of [`One`].
fn dialler(address: &str, hello: Hello, connector: Connector) -> Dialler {
    let (lifecycle, fallbacks, refusals) =
        (lifecycle_of(&hello, 1).0, Arc::default(), Arc::default());
    Dialler { address: address.to_owned(), fallbacks, hello, connector, lifecycle, refusals }
}

fn hello(from: NodeId, disk: u64) -> Hello {
    let (cluster, address) = ("test".to_owned(), format!("host:{}", from.0));
    let (founders, purpose) = ([ONE, TWO, THREE].into(), Purpose::Messages);
    Hello { cluster, from, to: ONE, address, founders, backup: None, disk, purpose }
}

#[tokio::test]
async fn who_claims_to_be_a_server_that_its_certificate_does_not_name_does_not_lock_that_one_out() {
    let authority = Authority::new();
    let one = One::listens(Some(authority.security(ONE)));
    for purpose in [Purpose::Messages, Purpose::Snapshot] {
        // Server 2, with its own certificate, claims to be server 3 with a new disk.
        let lie = Hello { purpose, ..hello(THREE, 99) };
        let refused = one.handshake(lie, Some(authority.security(TWO))).await;
        assert_eq!(refused, Err("the peer's certificate does not name n3".to_owned()));
        assert_eq!(one.why_refused(THREE), None, "nothing is known of server 3");
    }
    for purpose in [Purpose::Messages, Purpose::Snapshot] {
        let right = Hello { purpose, ..hello(THREE, 3) };
        assert_eq!(one.handshake(right, Some(authority.security(THREE))).await, Ok(()));
    }
    assert!(one.inbox.is_empty());
}

#[tokio::test]
async fn with_discovery_a_certificate_names_the_host_of_a_server() {
    let authority = Authority::new();
    let of = |name| Connector::Tcp(Some(authority.security_of(name)), Naming::Host);
    let one = One::listens_on(tempfile::tempdir().unwrap(), &of("127.0.0.1"));
    let inquiry = Inquiry::new("test", Sender::Anonymous);
    assert!(of("host").inquire(&one.address.to_string(), None, &inquiry).await.is_ok());
    let elsewhere = Hello { address: "other:3".to_owned(), ..hello(THREE, 99) };
    for (name, hello) in
        [("other", hello(THREE, 99)), ("other", elsewhere), ("host", hello(THREE, 3))]
    {
        let dialler = Dialler { connector: of(name), ..one.dialler(hello, None) };
        assert_eq!(dialler.try_handshake().await.is_ok(), name == "host");
    }
}

#[tokio::test]
async fn a_stream_of_the_program_is_refused_unless_its_peer_is_the_server_that_greets() {
    let accepting = Transport::new(|_| async { Ok(tokio::io::empty()) });
    let one = One::listens_on(tempfile::tempdir().unwrap(), &Connector::Program(accepting.clone()));
    let at = |address: &str| Peer::Address(address.to_owned());
    for (peer, hello, is_accepted) in [
        (Peer::Id(2), hello(THREE, 99), false),
        (at("host:2"), hello(THREE, 99), false),
        (at("host:2"), Hello { address: "host:2".to_owned(), ..hello(THREE, 99) }, false),
        (at("host:2"), hello(FOUR, 99), false),
        (Peer::Trusted, Hello { to: TWO, ..hello(THREE, 99) }, false),
        (Peer::Id(3), hello(THREE, 3), true),
        (at("host:3"), hello(THREE, 3), true),
        (at("host:4"), hello(FOUR, 4), true),
        (Peer::Trusted, hello(THREE, 99), false),
    ] {
        let (accepting, named) = (accepting.clone(), peer.clone());
        let dialling = Transport::new(move |_| {
            let (near, far) = tokio::io::duplex(MAX_HANDSHAKE_FRAME);
            accepting.accept(far, named.clone());
            std::future::ready(Ok(near))
        });
        let answer = dialler("host:1", hello, Connector::Program(dialling)).try_handshake().await;
        assert_eq!(answer.is_ok(), is_accepted, "{peer:?}: {answer:?}");
    }
    assert_eq!(one.known_peers.disk(THREE), Some(3));
}

#[tokio::test]
async fn a_greeting_with_anything_wrong_in_it_leaves_no_disk_behind() {
    let one = One::listens(None);
    let wrong = [
        (Hello { cluster: "other".to_owned(), ..hello(THREE, 99) }, "not \"other\""),
        (Hello { to: TWO, ..hello(THREE, 99) }, "this is n1, not n2"),
        (Hello { founders: [ONE, THREE].into(), ..hello(THREE, 99) }, "the initial members differ"),
        (hello(ONE, 99), "another server is also n1"),
    ];
    for (hello, words) in wrong {
        let why = one.handshake(hello, None).await.unwrap_err();
        assert!(why.contains(words), "{why}");
    }
    assert_eq!(one.known_peers.address(THREE), None);
    assert_eq!(one.handshake(hello(THREE, 3), None).await, Ok(()));
    assert_eq!(one.known_peers.address(THREE), Some("host:3".to_owned()));
}

#[tokio::test]
async fn a_twin_with_the_same_name_and_ids_is_refused_in_words_that_name_both_clusters() {
    let one = One::listens(None);
    let removed = AddressBook { removed: [FOUR].into(), ..AddressBook::default() };
    one.members.send_modify(|members| members.book = removed);
    for (from, purpose) in
        [(TWO, Purpose::Messages), (FOUR, Purpose::Messages), (FIVE, Purpose::Snapshot)]
    {
        let hello = Hello { purpose, ..hello(from, 7) };
        let twin =
            Dialler { lifecycle: lifecycle_of(&hello, 0xbeef).0, ..one.dialler(hello, None) };
        let Err(NetError::Stranger(why)) = twin.dial().await else { panic!("it is believed") };
        let names =
            ["n1 at \"host:1\", of cluster 0000000000000001", "of cluster 000000000000beef"];
        assert!(names.iter().all(|it| why.contains(it)) && !why.contains("removed"), "{why}");
    }
    assert_eq!(one.known_peers.disks(), [].into());
}

#[tokio::test]
async fn a_server_that_joins_is_heard_and_one_that_was_removed_is_not() {
    let mut one = One::listens(None);
    // Server 1 does not know yet that server 4 has joined.
    let four = one.dialler(hello(FOUR, 4), None);
    let mut connection = four.dial().await.expect("it is heard");
    connection.send(&Frame::LeaderAlive(Term(1))).await.unwrap();
    assert!(matches!(one.inbox.recv().await, Some(FromPeer::Message(FOUR, _))));
    assert_eq!(one.known_peers.address(FOUR), Some("host:4".to_owned()));

    let removed = AddressBook { removed: [FOUR].into(), ..AddressBook::default() };
    one.members.send_modify(|members| (members.book, members.are_changing) = (removed, true));
    assert_eq!(one.handshake(hello(FOUR, 4), None).await, Ok(()), "it may still be needed");
    let mut connection = four.dial().await.expect("it is heard");
    one.members.send_modify(|members| members.are_changing = false);
    let why = one.handshake(hello(FOUR, 4), None).await.unwrap_err();
    assert!(why.contains("n4 was removed from the cluster. Stop it."), "{why}");
    // The connection that it had ends with its next message.
    connection.send(&Frame::LeaderAlive(Term(2))).await.unwrap();
    assert!(connection.receive(MAX_HANDSHAKE_FRAME).await.is_err());
    assert!(one.inbox.is_empty());
}

#[tokio::test]
async fn a_server_of_other_founders_is_refused_and_both_sides_know_why() {
    let one = One::listens(None);
    let other = Hello { founders: [THREE, FOUR, FIVE].into(), ..hello(THREE, 3) };
    let dialler = one.dialler(other, None);
    let Err(NetError::Stranger(why)) = dialler.dial().await else { panic!("it is listened to") };
    assert_eq!(why, "the initial members differ: n3 has 3 4 5, n1 has 1 2 3");
    assert_eq!(one.why_refused(THREE).as_ref(), Some(&why));
    assert_eq!(dialler.refusals.at_address_of(ONE, Instant::now()), Some(why));
    // A refusal ends when a later handshake is accepted.
    let mended = Dialler { refusals: dialler.refusals, ..one.dialler(hello(THREE, 3), None) };
    assert!(mended.dial().await.is_ok());
    assert_eq!(mended.refusals.at_address_of(ONE, Instant::now()), None);
}

#[tokio::test]
async fn founders_with_different_backups_refuse_each_other_and_a_server_that_joins_has_none() {
    let one = One::listens(None);
    let backup = "snapshot-1200-3-53000-0a1b2c3d".parse().ok();
    assert!(backup.is_some());
    let why = one.handshake(Hello { backup, ..hello(THREE, 3) }, None).await.unwrap_err();
    let words =
        "restored from different backups: n3 from snapshot-1200-3-53000-0a1b2c3d, n1 from none";
    assert!(why.contains(words), "{why}");
    assert_eq!(one.known_peers.address(THREE), None, "nothing is known of it");
    assert_eq!(one.handshake(hello(THREE, 3), None).await, Ok(()));
    assert_eq!(one.handshake(Hello { backup, ..hello(FOUR, 4) }, None).await, Ok(()));
}

#[tokio::test]
async fn a_second_disk_under_a_known_id_is_refused_and_the_first_one_still_accepted() {
    let one = One::listens(None);
    assert_eq!(one.handshake(hello(THREE, 3), None).await, Ok(()));
    let why = one.handshake(hello(THREE, 4), None).await.unwrap_err();
    assert!(why.contains("n3 previously connected with a different data directory"), "{why}");
    assert_eq!(one.why_refused(THREE), Some(why.clone()));
    assert_eq!(one.handshake(hello(THREE, 3), None).await, Ok(()));
    let restarted = One::listens_with(one.directory, None);
    assert_eq!(restarted.handshake(hello(THREE, 4), None).await, Err(why));
    assert_eq!(restarted.handshake(hello(THREE, 3), None).await, Ok(()));
}

#[test]
fn a_list_of_disks_gets_a_checksum_and_is_then_refused_with_any_bit_flipped_or_its_end_cut() {
    let directory = tempfile::tempdir().unwrap();
    let (files, path) = (
        SmallFiles::new(OsDirectory::at(directory.path()).unwrap()),
        directory.path().join("peers"),
    );
    std::fs::write(&path, "2 00000000000000a2\n3 00000000000000a3\n").unwrap();
    assert_eq!(KnownPeers::open(files.clone()).unwrap().disk(THREE), Some(0xa3));
    let intact = std::fs::read(&path).unwrap();
    let flipped = |bit: usize| {
        [&intact[..bit / 8], &[intact[bit / 8] ^ 1 << (bit % 8)], &intact[bit / 8 + 1..]].concat()
    };
    for bytes in
        (0..8 * intact.len()).map(flipped).chain((0..intact.len()).map(|it| intact[..it].to_vec()))
    {
        std::fs::write(&path, bytes).unwrap();
        assert!(is_damage(&KnownPeers::open(files.clone()).unwrap_err()));
    }
}

#[tokio::test]
async fn a_handshake_in_another_wire_format_is_refused_with_both_formats_named() {
    let one = One::listens(None);
    let mut bytes = Vec::new();
    wire::encode(&Frame::Hello(hello(THREE, 3)), &mut bytes);
    bytes[0] = VERSION - 1;
    let mut stream = TcpStream::connect(one.address).await.unwrap();
    stream.write_all(&bytes).await.unwrap();
    // The answer begins with the version of the listener, which the other release reports.
    let mut answer = Connection::new(Box::new(stream));
    let Frame::Refused(why) = answer.receive(MAX_HANDSHAKE_FRAME).await.unwrap() else {
        panic!("welcome")
    };
    let (theirs, ours) = (VERSION - 1, VERSION);
    assert_eq!(
        why,
        format!("unsupported wire format version {theirs}; this binary uses version {ours}")
    );
    assert_eq!(one.handshake(hello(THREE, 3), None).await, Ok(()));
}

#[tokio::test]
async fn a_server_that_answers_in_another_wire_format_counts_as_one_that_refuses() {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap().to_string();
    let newer = async {
        let (mut stream, _) = socket.accept().await.unwrap();
        let mut refusal = Vec::new();
        wire::encode(&Frame::Refused("in a format that nobody knows yet".to_owned()), &mut refusal);
        refusal[0] = VERSION + 1;
        stream.write_all(&refusal).await.unwrap();
        stream
    };
    let dialler = dialler(&address, hello(THREE, 3), Connector::Tcp(None, Naming::Id));
    let (connection, _stream) = tokio::join!(dialler.dial(), newer);
    assert!(connection.is_err());
    let why = dialler.refusals.lately(ONE, By::Them, Instant::now());
    let (theirs, ours) = (VERSION + 1, VERSION);
    let words =
        format!("unsupported wire format version {theirs}; this binary uses version {ours}");
    assert_eq!(why, Some(words));
}

#[tokio::test]
async fn a_server_that_comes_back_is_found_while_a_former_address_of_it_is_silent() {
    let one = One::listens(None);
    let usual = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = usual.local_addr().unwrap().to_string();
    let dialler = Dialler { address, ..one.dialler(hello(TWO, 2), None) };
    *dialler.fallbacks.offered.lock().unwrap() = vec![silent.local_addr().unwrap().to_string()];
    let server = one.address;
    tokio::spawn(async move {
        usual.accept().await?.0.set_zero_linger()?;
        let _unanswered = silent.accept().await?;
        let (mut second, _) = usual.accept().await?;
        tokio::io::copy_bidirectional(&mut second, &mut TcpStream::connect(server).await?).await
    });
    dialler.dial().await.unwrap();
    assert_eq!(dialler.fallbacks.taken.lock().unwrap().clone(), None);
}

/// The name of a snapshot of four bytes.
const SNAPSHOT: &str = "snapshot-7-1-4-90c1667d";

fn offer(term: u64) -> InstallSnapshot {
    let name: SnapshotName = SNAPSHOT.parse().unwrap();
    let snapshot = Snapshot {
        last_included_index: name.last_included.index,
        last_included_term: name.last_included.term,
        handle: name.handle(),
        membership: None,
    };
    InstallSnapshot { term: Term(term), snapshot, read_round: ReadRound(0) }
}

/// Waits for less than the 30 s after which a silent transfer is closed anyway.
async fn is_closed(mut connection: Connection) -> bool {
    matches!(
        tokio::time::timeout(Duration::from_secs(28), connection.receive(MAX_HANDSHAKE_FRAME))
            .await,
        Ok(Err(_))
    )
}

#[tokio::test]
async fn the_offer_of_the_next_leader_ends_the_transfer_of_the_former_one() {
    let one = One::listens(None);
    let offers = async |from: NodeId| {
        let hello = Hello { purpose: Purpose::Snapshot, ..hello(from, from.0) };
        let mut connection = one.dialler(hello, None).dial().await.unwrap();
        connection.send(&Frame::SnapshotOffer(offer(from.0))).await.unwrap();
        connection
    };
    let mut former = offers(TWO).await;
    assert_eq!(former.receive(MAX_HANDSHAKE_FRAME).await.unwrap(), Frame::SnapshotWanted(0));
    let mut next = offers(THREE).await;
    assert!(is_closed(former).await);
    assert_eq!(next.receive(MAX_HANDSHAKE_FRAME).await.unwrap(), Frame::SnapshotWanted(0));
}

#[tokio::test]
async fn a_leader_that_is_deposed_ends_its_transfer() {
    let one = One::listens(None);
    std::fs::write(one.directory.path().join(SNAPSHOT), "four").unwrap();
    let store = SnapshotStore::new(OsDirectory::at(one.directory.path()).unwrap(), u64::MAX);
    let receiver = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = receiver.local_addr().unwrap().to_string();
    let dialler = Dialler { address, ..one.dialler(hello(TWO, 2), None) };
    let mut link = super::SnapshotLink::default();
    link.start(&dialler, offer(2), &store, &Supervisor::new().0);
    let mut connection = Connection::new(Box::new(receiver.accept().await.unwrap().0));
    connection.receive(MAX_HANDSHAKE_FRAME).await.unwrap_err();
    let answer = one.lifecycle.member.borrow().answer(&one.lifecycle.node(), None);
    connection.writer.send_other(|out| answer.encode(out)).await.unwrap();
    connection.receive(MAX_HANDSHAKE_FRAME).await.unwrap();
    link.end_unless(Some(Term(2)));
    connection.send(&Frame::Welcome).await.unwrap();
    assert_eq!(
        connection.receive(MAX_HANDSHAKE_FRAME).await.unwrap(),
        Frame::SnapshotOffer(offer(2))
    );
    link.end_unless(None);
    assert!(is_closed(connection).await);
}

#[tokio::test(start_paused = true)]
async fn a_receiver_that_is_still_reading_its_part_says_so_before_the_sender_gives_up() {
    let directory = tempfile::tempdir().unwrap();
    let store = SnapshotStore::new(OsDirectory::at(directory.path()).unwrap(), u64::MAX);
    let (reception, (inbox, _messages)) = (super::Reception::default(), mpsc::channel(1));
    let _reading = reception.turn.lock().await;
    let (near, far) = tokio::io::duplex(MAX_HANDSHAKE_FRAME);
    let mut sender = Connection::new(Box::new(near));
    sender.send(&Frame::SnapshotOffer(offer(2))).await.unwrap();
    let Connection { reader, writer, .. } = Connection::new(Box::new(far));
    let responder = Responder::new(writer, Arrivals::default());
    let received = reception.receive(reader, responder, TWO, &store, &inbox);
    super::within(LONG_SILENCE, received).await.unwrap();
    assert!(matches!(sender.receive(MAX_HANDSHAKE_FRAME).await, Ok(Frame::Refused(_))));
}

#[test]
fn a_sender_keeps_its_snapshot_for_a_receiver_that_reads_but_not_for_ever() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join(SNAPSHOT), "four").unwrap();
    let store = SnapshotStore::new(OsDirectory::at(directory.path()).unwrap(), u64::MAX);
    let mut outbound = raft_node_core::snapshot_transfer::Outbound::default();
    let is_kept = |_: &u32| {
        let mut attempt = outbound.attempt(offer(2), &store, 1).unwrap();
        attempt.await_reading();
        outbound.broke(attempt)
    };
    assert_eq!((0..100).take_while(is_kept).count(), 62);
}

#[tokio::test]
async fn the_first_ping_of_a_connection_gets_no_pong() {
    let one = One::listens(None);
    let mut connection = one.dialler(hello(TWO, 2), None).dial().await.unwrap();
    for frame in [Frame::Ping, Frame::Ping] {
        connection.send(&frame).await.unwrap();
    }
    let (mut stream, mut answers) = (connection.into_stream(), Vec::new());
    stream.shutdown().await.unwrap();
    stream.read_to_end(&mut answers).await.unwrap();
    assert_eq!(answers, [Signal::Pong as u8]);
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_stays_down_is_dialled_at_least_once_a_second() {
    let (sender, mut attempts) = mpsc::channel(1);
    let transport = Transport::new(move |_| {
        let _ = sender.try_send(());
        async { Err::<tokio::io::Empty, _>(std::io::ErrorKind::ConnectionRefused.into()) }
    });
    let dialler = dialler("host:1", hello(TWO, 2), Connector::Program(transport));
    let (supervisor, _panics) = Supervisor::new();
    let _link = super::Link::start(dialler, 1 << 20, &supervisor);
    for _ in 0..100 {
        tokio::time::timeout(Duration::from_secs(1), attempts.recv()).await.unwrap().unwrap();
    }
}

#[tokio::test]
async fn a_handshake_succeeds_while_silent_connections_fill_all_places() {
    let (one, mut silent) = (One::listens(None), Vec::new());
    for _ in 0..super::incoming::MAX_HANDSHAKES {
        silent.push(tokio::net::TcpStream::connect(one.address).await.unwrap());
    }
    assert_eq!(one.handshake(hello(TWO, 2), None).await, Ok(()));
}
