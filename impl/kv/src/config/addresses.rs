//! What is wrong or suspect about the addresses and paths of a configuration.
//!
//! `raftd init` and `raftd config check` refuse what is wrong. `raftd run` only warns of it, as far as earlier releases started
//! with it, so that no upgrade keeps a server down.

use raft_node::internal::{AddressError, HostPort};

use super::{Config, KeyError};

type Parsed<'c> = (String, Result<HostPort<'c>, AddressError>);

impl Config {
    /// Returns the addresses at which others look for servers, with their keys.
    fn advertised(&self) -> impl Iterator<Item = Parsed<'_>> {
        let members =
            (1..).zip(&self.members).map(|(n, it)| (format!("members[{n}]"), &it.peer, &it.client));
        let join = self.join.iter().map(|it| ("join".to_owned(), &it.peer, &it.client));
        let is_alone = self.members.len() == 1 && self.join.is_none();
        members.chain(join).flat_map(move |(table, peer, client)| {
            let peer =
                HostPort::parse(peer).and_then(|it| if is_alone { Ok(it) } else { it.dialable() });
            [
                (format!("{table}.peer"), peer),
                (format!("{table}.client"), HostPort::parse_authority(client)),
            ]
        })
    }

    /// Refuses the addresses with which no server starts.
    pub(crate) fn check_addresses(&self) -> Result<(), KeyError> {
        let (own, table) = self.own()?;
        let listen = |key: &str, set: &Option<String>| Some((key.to_owned(), set.clone()?));
        let listened = [
            listen("listen_peers", &self.listen_peers)
                .or(Some((format!("{table}.peer"), own.peer))),
            listen("listen_clients", &self.listen_clients)
                .or(Some((format!("{table}.client"), own.client))),
            listen("listen_health", &self.listen_health),
        ];
        let of_listened = listened
            .into_iter()
            .flatten()
            .filter_map(|(key, it)| Some((key, HostPort::parse(&it).err()?)));
        let of_advertised = self
            .advertised()
            .filter_map(|(key, it)| Some((key, it.err().filter(|it| !it.was_tolerated())?)));
        of_advertised
            .chain(of_listened)
            .try_for_each(|(key, error)| KeyError::refuse(key, error.to_string()))
    }

    /// Refuses what a new configuration must not have.
    pub(crate) fn check_strictly(&self) -> Result<(), KeyError> {
        if self.data.iter().any(|part| part == "~") && !self.data.exists() {
            return KeyError::refuse("data", "only a shell expands `~`; write the whole path");
        }
        self.advertised().try_for_each(|(key, it)| {
            it.map(drop).or_else(|error| KeyError::refuse(key, error.to_string()))
        })
    }

    /// Logs a warning for each address that is wrong or suspect. This resolves the server's own names.
    pub(crate) fn warn_of_addresses(&self) {
        for (key, parsed) in self.advertised() {
            if let Some(warning) = parsed.map_or_else(|it| Some(it.to_string()), HostPort::warning)
            {
                tracing::warn!("{key}: {warning}");
            }
        }
        let Ok((own, _)) = self.own() else { return };
        for (key, is_set, advertised, listen) in [
            ("listen_peers", self.listen_peers.is_some(), &own.peer, self.peer_address()),
            ("listen_clients", self.listen_clients.is_some(), &own.client, self.client_address()),
        ] {
            if let (false, Ok(advertised), Ok(listen)) =
                (is_set, HostPort::parse(advertised), listen)
                && let Some(warning) =
                    advertised.loopback_warning(listen, self.members.iter().map(|it| &it.peer))
            {
                tracing::warn!(
                    "{warning}. Correct the address, or set {key} = \"0.0.0.0:{}\"",
                    listen.port()
                );
            }
        }
    }
}
