//! Services on the program's streams, and the test that the program can run on those.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use checked_raft::{Config, Peer, Service, Transport};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex};

use super::pipes::{Pipes, await_obstacle, joined, obstacle, soon};
use crate::support::Sum;

#[tokio::test]
async fn two_services_share_a_transport_and_keep_their_states_apart() {
    let pipes = Pipes::new();
    let start = |name: &str, id, own| {
        let config = Config::new(name, id, pipes.folder(own).join(name), [(1, "a"), (2, "b")]);
        joined(config.transport(&pipes.transport(own)))
    };
    let (x1, x2, y1, y2) = tokio::join!(
        start("x", 1, "a"),
        start("x", 2, "b"),
        start("y", 1, "a"),
        start("y", 2, "b")
    );
    tokio::try_join!(x1.submit(1), y1.submit(2)).unwrap();
    assert_eq!(tokio::try_join!(x2.query(()), y2.query(())), Ok((1, 2)));
}

#[tokio::test]
async fn two_servers_of_one_service_cannot_share_a_transport() {
    let pipes = Pipes::new();
    let _first = pipes.start("a", &["a"]).await;
    let why = obstacle(pipes.config("b", &["a"]).transport(&pipes.transport("a"))).await;
    assert!(why.contains("already running on this transport"), "{why}");
}

#[tokio::test]
async fn streams_that_stall_without_an_error_are_replaced() {
    let pipes = Pipes::new();
    let servers = pipes.start_all().await;
    pipes.stall.notify_waiters();
    assert_eq!(servers[0].submit(1).await, Ok(1));
}

#[tokio::test]
async fn an_idle_stream_is_kept() {
    let pipes = Pipes::new();
    let servers = pipes.start_all().await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    // No stream can be opened any more.
    pipes.names.lock().unwrap().clear();
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert_eq!(servers[0].submit(1).await, Ok(1));
}

#[tokio::test]
async fn a_name_that_leads_to_another_server_founds_no_cluster() {
    let (pipes, seeds) = (Pipes::new(), ["a", "b", "c"]);
    let second = pipes.transport("b");
    pipes.names.lock().unwrap().insert("c".to_owned(), second);
    let _second = tokio::spawn(Service::<Sum>::open(pipes.config("b", &seeds)));
    await_obstacle(pipes.config("a", &seeds), "at \"c\" advertises the address \"b\"").await;
}

#[tokio::test(start_paused = true)]
async fn a_stream_without_a_handshake_is_closed() {
    for bytes in [&b""[..], b"\x05", b"GET / HTTP/1.1\r\n\r\n"] {
        let (mut near, far) = duplex(1024);
        Pipes::new().transport("a").accept(far, Peer::Trusted);
        near.write_all(bytes).await.unwrap();
        soon(near.read_to_end(&mut Vec::new())).await.unwrap();
    }
}

/// Checks a transport whose streams pass through a proxy.
async fn verdict<F>(proxy: fn(DuplexStream, DuplexStream) -> F) -> String
where
    F: Future<Output: Send> + Send + 'static,
{
    let own = Arc::new(OnceLock::<Transport>::new());
    let accepting = own.clone();
    let transport = own.get_or_init(|| {
        Transport::new(move |_| {
            let ((near, left), (right, far)) = (duplex(4096), duplex(4096));
            accepting.get().unwrap().accept(far, Peer::Trusted);
            tokio::spawn(proxy(left, right));
            std::future::ready(Ok(near))
        })
    });
    transport.check("itself").await.err().map_or_default(|error| error.to_string())
}

#[tokio::test(start_paused = true)]
async fn the_check_of_a_transport_names_the_requirement_that_a_proxy_breaks() {
    use tokio::io::{copy, copy_bidirectional, split};

    let right = verdict(|mut a, mut b| async move { copy_bidirectional(&mut a, &mut b).await });
    assert_eq!(right.await, "");
    let eats_a_byte = verdict(|mut a, mut b| async move {
        a.read_u8().await?;
        copy_bidirectional(&mut a, &mut b).await
    });
    assert!(eats_a_byte.await.contains("with its first bytes"));
    let one_way = verdict(|mut a, mut b| async move { copy(&mut a, &mut b).await });
    assert!(one_way.await.contains("arrive unchanged"));
    let never_ends = verdict(|a, b| async move {
        let ((mut from_a, mut to_a), (mut from_b, mut to_b)) = (split(a), split(b));
        tokio::join!(copy(&mut from_a, &mut to_b), copy(&mut from_b, &mut to_a))
    });
    assert!(never_ends.await.contains("and then ends"));
}

/// Forwards bytes. Once the source has ended, it discards what the reader has no room for.
async fn impatient(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    let (mut queue, mut queued) = duplex(1 << 20);
    let receive = async {
        let _ = tokio::io::copy(&mut from, &mut queue).await;
        tokio::time::sleep(Duration::from_millis(1)).await;
    };
    tokio::select! {
        () = receive => {}
        _ = tokio::io::copy(&mut queued, &mut to) => {}
    }
}

#[tokio::test(start_paused = true)]
async fn the_check_of_a_transport_finds_a_backlog_that_is_discarded_on_close() {
    let why = verdict(|a, b| async move {
        let ((from_a, to_a), (from_b, to_b)) = (tokio::io::split(a), tokio::io::split(b));
        tokio::select! {
            () = impatient(from_a, to_b) => {}
            () = impatient(from_b, to_a) => {}
        }
    });
    assert!(why.await.contains("of the dialling end did not all arrive"));
}

#[tokio::test(start_paused = true)]
async fn the_check_of_a_transport_finds_a_loss_on_one_close_in_thirty() {
    static CLOSES: AtomicUsize = AtomicUsize::new(1);
    let why = verdict(|a, b| async move {
        let ((mut from_a, mut to_a), (mut from_b, mut to_b)) =
            (tokio::io::split(a), tokio::io::split(b));
        let back = async {
            let mut first = vec![from_b.read_u8().await?];
            let mut head = (&mut from_b).take(1 << 20);
            let ended =
                tokio::time::timeout(Duration::from_millis(100), head.read_to_end(&mut first))
                    .await;
            if ended.is_err() || !CLOSES.fetch_add(1, Ordering::Relaxed).is_multiple_of(30) {
                to_a.write_all(&first).await?;
            }
            tokio::io::copy(&mut from_b, &mut to_a).await
        };
        tokio::select! {
            _ = back => {}
            _ = tokio::io::copy(&mut from_a, &mut to_b) => {}
        }
    });
    assert!(why.await.contains("of the accepting end did not all arrive"));
}

#[tokio::test(start_paused = true)]
async fn the_check_of_a_transport_accepts_streams_that_take_long_to_open() {
    let why = verdict(|mut a, mut b| async move {
        tokio::time::sleep(Duration::from_millis(500)).await;
        tokio::io::copy_bidirectional(&mut a, &mut b).await
    });
    assert_eq!(why.await, "");
}
