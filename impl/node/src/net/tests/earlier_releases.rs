//! Handshakes with release 0.4.0, which begins a connection with its hello, and ends one after an answer.

use super::*;
use crate::messages::inquiry::Answer;
use crate::net::{Incoming, Opening, greet_unidentified};

/// Returns the way to a server of that release, which welcomes every hello. Its cluster began with the disk `origin`.
fn earlier(id: NodeId, origin: u64) -> (Transport, mpsc::Receiver<()>) {
    let (lifecycle, (hellos, greeted)) =
        (lifecycle_of(&hello(id, origin), origin).0, mpsc::channel(8));
    let accepting = Transport::new(|_| async { Ok(tokio::io::empty()) });
    let greet = move |mut incoming: Incoming| {
        let (mut answer, hellos) =
            (lifecycle.member.borrow().answer(&lifecycle.node(), None), hellos.clone());
        async move {
            if let (Answer::Member(report), Opening::Inquiry(_)) = (&mut answer, &incoming.opening)
            {
                report.seeds = None;
                return incoming.answer("test", &answer).await;
            }
            hellos.try_send(()).unwrap();
            incoming.connection.send(&Frame::Welcome).await
        }
    };
    let (port, _) =
        Connector::Program(accepting.clone()).listen("test", ([127, 0, 0, 1], 0).into()).unwrap();
    tokio::spawn(port.serve(greet).unwrap());
    (leading_to(accepting), greeted)
}

fn leading_to(accepting: Transport) -> Transport {
    Transport::new(move |_| {
        let (near, far) = tokio::io::duplex(MAX_GREETING);
        accepting.accept(far, Peer::Trusted);
        std::future::ready(Ok(near))
    })
}

#[tokio::test]
async fn a_receiver_of_an_earlier_release_gets_a_hello_only_if_it_is_in_the_same_cluster() {
    for (origin, is_own) in [(1, true), (0xbeef, false)] {
        let (transport, greeted) = earlier(ONE, origin);
        let dialled = dialler("host:1", hello(TWO, 2), Connector::Program(transport)).dial().await;
        assert_eq!((dialled.is_ok(), greeted.len()), (is_own, usize::from(is_own)));
    }
}

#[tokio::test]
async fn a_dialler_of_an_earlier_release_is_welcome_only_if_its_address_shows_the_same_cluster() {
    for (origin, disk, is_own) in [(1, 1, true), (0xbeef, 0xbeef, false), (1, 0xbeef, false)] {
        let transport = earlier(FOUR, origin).0;
        let one =
            One::listens_on(tempfile::tempdir().unwrap(), &Connector::Program(transport.clone()));
        let to_one = Connector::Program(leading_to(transport));
        let greeted = greet_unidentified("host:1", &hello(FOUR, disk), &to_one).await;
        assert_eq!((greeted.is_ok(), one.known_peers.disk(FOUR).is_some()), (is_own, is_own));
    }
}

/// Returns the way to a proxy without a backend, or to a release before 0.2.0. Both close an inquiry.
fn closing_inquiries() -> Transport {
    let accepting = Transport::new(|_| async { Ok(tokio::io::empty()) });
    let greet = |mut incoming: Incoming| async move {
        match incoming.opening {
            Opening::Hello(_) => incoming.connection.send(&Frame::Welcome).await,
            Opening::Inquiry(_) => Ok(()),
        }
    };
    let (port, _) =
        Connector::Program(accepting.clone()).listen("test", ([127, 0, 0, 1], 0).into()).unwrap();
    tokio::spawn(port.serve(greet).unwrap());
    leading_to(accepting)
}

#[tokio::test]
async fn a_dialler_whose_address_closes_inquiries_is_welcome_only_if_it_was_met_before() {
    for was_met in [true, false] {
        let transport = closing_inquiries();
        let one =
            One::listens_on(tempfile::tempdir().unwrap(), &Connector::Program(transport.clone()));
        assert!(!was_met || one.known_peers.store(&hello(FOUR, 4)).unwrap());
        let to_one = Connector::Program(leading_to(transport));
        let greeted = greet_unidentified("host:1", &hello(FOUR, 4), &to_one).await;
        assert_eq!((greeted.is_ok(), one.known_peers.disk(FOUR).is_some()), (was_met, was_met));
    }
}

#[tokio::test]
async fn a_receiver_that_closes_inquiries_is_accepted_only_if_it_was_met_before() {
    for was_met in [true, false] {
        let mut dialler = dialler("host:1", hello(TWO, 2), Connector::Program(closing_inquiries()));
        let met = One::listens(None);
        assert!(!was_met || met.known_peers.store(&hello(ONE, 1)).unwrap());
        Arc::get_mut(&mut dialler.lifecycle).unwrap().known_peers = met.known_peers.clone();
        assert_eq!(dialler.dial().await.is_ok(), was_met);
    }
}

#[tokio::test(start_paused = true)]
async fn a_dialler_of_an_earlier_release_gets_no_progress_byte() {
    let transport = earlier(FOUR, 1).0;
    let _one =
        One::listens_on(tempfile::tempdir().unwrap(), &Connector::Program(transport.clone()));
    let to_one = Connector::Program(leading_to(transport));
    let mut connection = greet_unidentified("host:1", &hello(FOUR, 1), &to_one).await.unwrap();
    connection.send(&WANTS_REPORTS).await.unwrap();
    let signal = tokio::time::timeout(LONG_SILENCE, connection.reader.receive_signal()).await;
    assert!(signal.is_err(), "{signal:?}");
}
