//! Which listeners may go without TLS.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::{Config, KeyError};

/// One of the ports of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Listener {
    /// For the other servers.
    Peers,
    /// For clients.
    Clients,
    /// For health checks and metrics. It never has TLS.
    Health,
}

impl Config {
    /// Refuses a listener that strangers could reach without TLS, unless `insecure_plaintext` names it.
    ///
    /// The caller passes the addresses on which it listens, because a name may resolve differently the next time.
    pub(crate) fn check_listeners(
        &self,
        peers: SocketAddr,
        clients: SocketAddr,
        health: Option<SocketAddr>,
    ) -> Result<(), KeyError> {
        let without_tls = |address| self.tls.is_none().then_some(address);
        let plain = [
            (Listener::Peers, "peers", without_tls(peers)),
            (Listener::Clients, "clients", without_tls(clients)),
            (Listener::Health, "health", health),
        ];
        let (mut needed, mut exposed) = (Vec::new(), Vec::new());
        for (listener, name, address) in plain {
            let Some(address) = address.filter(|it| !it.ip().to_canonical().is_loopback()) else {
                continue;
            };
            needed.push(name);
            exposed.extend(
                (!self.insecure_plaintext.contains(&listener)).then_some((listener, address)),
            );
        }
        let danger = match exposed.first() {
            None => return Ok(()),
            Some((Listener::Health, address)) => format!(
                "listen_health has no TLS, so anyone who reaches {address} could read the metrics. \
                 Use a loopback address"
            ),
            Some((_, address)) => format!(
                "{address} is not a loopback address, so without TLS anyone who reaches it could \
                 read and change all data. Add a [tls] table"
            ),
        };
        KeyError::refuse(
            "insecure_plaintext",
            format!(
                "{danger}, or, if only trusted hosts can reach it, put insecure_plaintext = \
                 {needed:?} at the top of the file"
            ),
        )
    }
}
