//! Handshakes with a server that begins with its hello, or does not answer an inquiry.

use raft_node_core::messages::wire::WireError;

use super::*;
use crate::net::{Incoming, Opening, handshake_unidentified};

/// Returns the way to a server that answers inquiries. Its cluster began with the disk `origin`.
fn answering(id: NodeId, origin: u64) -> Transport {
    let lifecycle = lifecycle_of(&hello(id, origin), origin).0;
    serving(move |incoming: Incoming| {
        let answer = lifecycle.member.borrow().answer(&lifecycle.node(), None);
        async move { incoming.answer("test", &answer).await }
    })
}

/// Returns the way to a server of an old release, whose answers lack the aliases.
fn of_old_release(id: NodeId) -> Transport {
    let lifecycle = lifecycle_of(&hello(id, 1), 1).0;
    serving(move |mut incoming: Incoming| {
        let mut frame = Vec::new();
        lifecycle.member.borrow().answer(&lifecycle.node(), None).encode(&mut frame);
        let body = frame[wire::HEADER..frame.len() - 2].to_vec();
        let encode = move |out: &mut Vec<u8>| wire::encode_body(&Unframed(body), out);
        async move { incoming.connection.writer.send_other(encode).await }
    })
}

/// Bytes that are encoded as they are.
struct Unframed(Vec<u8>);

impl serde::Serialize for Unframed {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeTuple as _;
        let mut tuple = to.serialize_tuple(self.0.len())?;
        self.0.iter().try_for_each(|it| tuple.serialize_element(it))?;
        tuple.end()
    }
}

/// Returns the way to a server that closes an inquiry, as a proxy without a backend does.
fn closing_inquiries() -> Transport {
    serving(|mut incoming: Incoming| async move {
        match incoming.opening {
            Opening::Hello(_) => incoming.connection.send(&Frame::Welcome).await,
            Opening::Inquiry(_) => Ok(()),
        }
    })
}

fn serving<F: Future<Output = Result<(), NetError>> + Send + 'static>(
    accept: impl Fn(Incoming) -> F + Clone + Send + Sync + 'static,
) -> Transport {
    let accepting = Transport::new(|_| async { Ok(tokio::io::empty()) });
    let (port, _) =
        Connector::Program(accepting.clone()).listen("test", ([127, 0, 0, 1], 0).into()).unwrap();
    tokio::spawn(port.serve(accept).unwrap());
    leading_to(accepting)
}

fn leading_to(accepting: Transport) -> Transport {
    Transport::new(move |_| {
        let (near, far) = tokio::io::duplex(MAX_HANDSHAKE_FRAME);
        accepting.accept(far, Peer::Trusted);
        std::future::ready(Ok(near))
    })
}

/// Performs a handshake with n1 as n4, whose address leads to `transport`.
async fn handshake(transport: Transport, disk: u64, was_met: bool) -> Result<(), String> {
    let one = One::listens_on(tempfile::tempdir().unwrap(), &Connector::Program(transport.clone()));
    assert!(!was_met || one.known_peers.store(&hello(FOUR, disk)).unwrap());
    let to_one = Connector::Program(leading_to(transport));
    let result = handshake_unidentified("host:1", &hello(FOUR, disk), &to_one).await;
    assert_eq!(one.known_peers.disk(FOUR).is_some(), was_met || result.is_ok());
    result.map(drop).map_err(|it| it.to_string())
}

#[tokio::test]
async fn a_dialler_that_begins_with_its_hello_is_welcome_only_if_its_address_shows_the_same_cluster()
 {
    for (origin, disk, is_own) in [(1, 1, true), (0xbeef, 0xbeef, false), (1, 0xbeef, false)] {
        assert_eq!(handshake(answering(FOUR, origin), disk, false).await.is_ok(), is_own);
    }
}

#[tokio::test]
async fn a_dialler_that_cannot_be_asked_back_is_refused_even_if_it_was_met_before() {
    for transport in [of_old_release(FOUR), closing_inquiries()] {
        let why = handshake(transport, 1, true).await.unwrap_err();
        assert!(why.contains("has not said which cluster"), "{why}");
    }
}

#[tokio::test]
async fn a_receiver_of_an_old_release_is_named_as_such() {
    let dialler = dialler("host:1", hello(TWO, 2), Connector::Program(of_old_release(ONE)));
    assert!(matches!(dialler.dial().await, Err(NetError::Wire(WireError::OldRelease))));
}

#[tokio::test]
async fn a_receiver_that_closes_inquiries_gets_no_connection_even_if_it_was_met_before() {
    let mut dialler = dialler("host:1", hello(TWO, 2), Connector::Program(closing_inquiries()));
    let met = One::listens(None);
    assert!(met.known_peers.store(&hello(ONE, 1)).unwrap());
    Arc::get_mut(&mut dialler.lifecycle).unwrap().known_peers = met.known_peers.clone();
    assert!(dialler.dial().await.is_err());
}
