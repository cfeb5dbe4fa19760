//! Servers in this process that reach each other by name, through pipes that can stall and lead astray.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use checked_raft::{Alarm, Config, Peer, Role, Service, Transport};
use raft_testing::WAIT_TIMEOUT;
use tempfile::TempDir;
use tokio::io::{DuplexStream, copy_bidirectional, duplex};
use tokio::sync::Notify;

use crate::support::Sum;

pub(super) const ABC: [&str; 3] = ["a", "b", "c"];

#[derive(Clone)]
pub(super) struct Pipes {
    /// Where each name leads.
    pub(super) names: Arc<Mutex<BTreeMap<String, Transport>>>,
    /// Makes all open pipes carry nothing any more, without an error.
    pub(super) stall: Arc<Notify>,
    home: Arc<TempDir>,
}

impl Pipes {
    pub(super) fn new() -> Pipes {
        Pipes { names: Arc::default(), stall: Arc::default(), home: TempDir::new().unwrap().into() }
    }

    pub(super) fn transport(&self, own: &str) -> Transport {
        let (names, stall) = (Arc::downgrade(&self.names), self.stall.clone());
        let dial = move |name: String| {
            let target = names.upgrade().and_then(|it| it.lock().unwrap().get(&name).cloned());
            std::future::ready(
                target.map(|it| pipe(&it, stall.clone())).ok_or(ErrorKind::NotFound.into()),
            )
        };
        self.names
            .lock()
            .unwrap()
            .entry(own.to_owned())
            .or_insert_with(|| Transport::new(dial))
            .clone()
    }

    /// Makes a name lead to a transport, which may be one of other `Pipes`. Open pipes stay.
    pub(super) fn lead(&self, name: &str, to: &Transport) {
        self.names.lock().unwrap().insert(name.to_owned(), to.clone());
    }

    pub(super) fn folder(&self, own: &str) -> PathBuf {
        self.home.path().join(own)
    }

    pub(super) fn config(&self, own: &str, seeds: &[&str]) -> Config {
        Config::discover("test", own, self.folder(own), seeds.iter().copied())
            .transport(&self.transport(own))
            .discovery_timeout(WAIT_TIMEOUT)
            .tune(|it| it.bounds.request_timeout = WAIT_TIMEOUT)
    }

    pub(super) async fn start(&self, own: &str, seeds: &[&str]) -> Service<Sum> {
        joined(self.config(own, seeds)).await
    }

    pub(super) async fn start_all(&self) -> [Service<Sum>; 3] {
        let [a, b, c] = ABC.map(|own| self.start(own, &ABC));
        tokio::join!(a, b, c).into()
    }

    pub(super) async fn wipe(&self, own: &str, server: &Service<Sum>) {
        server.shutdown().await.unwrap();
        std::fs::remove_dir_all(self.folder(own)).unwrap();
    }
}

fn pipe(target: &Transport, stall: Arc<Notify>) -> DuplexStream {
    let ((near, mut left), (mut right, far)) = (duplex(64 << 10), duplex(64 << 10));
    target.accept(far, Peer::Trusted);
    tokio::spawn(async move {
        tokio::select! {
            _ = copy_bidirectional(&mut left, &mut right) => {}
            () = stall.notified() => std::future::pending().await,
        }
    });
    near
}

/// Starts a server and joins. Meanwhile it requests a bootstrap, as a careless operator would, so that the first servers of a test
/// get their cluster. That must be harmless for all later ones.
pub(super) async fn joined(config: Config) -> Service<Sum> {
    let join = async {
        let service = Service::open(config.clone()).await.unwrap();
        service.join(WAIT_TIMEOUT).await.map(|()| service).unwrap()
    };
    let request = async {
        let _ = Service::<Sum>::bootstrap(config.clone()).await;
        std::future::pending().await
    };
    tokio::select! {
        service = join => service,
        never = request => never,
    }
}

/// Returns why a server that looks for its cluster for a while finds none.
pub(super) async fn obstacle(config: Config) -> String {
    Service::<Sum>::open(config.discovery_timeout(Duration::from_millis(1500)))
        .await
        .unwrap_err()
        .to_string()
}

/// Repeats a failing search until its reason contains `words`. On a busy machine, a search can time out before its
/// peers have answered.
pub(super) async fn await_obstacle(config: Config, words: &str) {
    soon(async {
        loop {
            let why = obstacle(config.clone()).await;
            if why.contains(words) {
                return;
            }
            println!("{why}");
        }
    })
    .await;
}

pub(super) async fn has_alarm(server: &Service<Sum>, is_wanted: fn(&Alarm) -> bool) {
    while !server.alarms().await.iter().any(|(_, it)| is_wanted(it)) {
        server.node().next_tick().await.unwrap();
    }
}

pub(super) async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(WAIT_TIMEOUT, future).await.expect("it happens in time")
}

pub(super) async fn leader(servers: &[Service<Sum>]) -> &Service<Sum> {
    soon(async {
        loop {
            if let Some(leader) = servers.iter().find(|it| it.watch().now().role == Role::Leader) {
                return leader;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await
}
