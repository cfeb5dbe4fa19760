//! A file with the local transitions of a complete search, so that a conformance check need not repeat that search. A
//! file is valid only for the raft-core and the configuration that produced it, so its format may change in any
//! release.

use std::fs;
use std::path::{Path, PathBuf};

use raft_trace::Action;
use serde::{Deserialize, Serialize};

use crate::cluster::fingerprint::fingerprint;
use crate::cluster::interner::Interner;
use crate::cluster::server::Server;
use crate::config::BoundedConfig;

/// A list of local transitions. Many of them share a server or an action, so servers and actions are stored once.
#[derive(Serialize, Deserialize)]
pub struct Transitions {
    servers: Vec<Server>,
    actions: Vec<Action>,
    /// Each transition, as the positions of its server and of its action in the lists above.
    pairs: Vec<(u32, u32)>,
}

impl Transitions {
    /// Returns the path of a configuration's file. The name is derived from everything that the transitions depend on.
    pub fn path(folder: &Path, config: &BoundedConfig) -> PathBuf {
        let BoundedConfig { settings, bounds, script, blocks, .. } = config;
        let of_config = format!("{:?}", (settings, bounds, script, blocks));
        let identity = fingerprint((env!("CARGO_PKG_VERSION"), raft_core::sources(), of_config));
        folder.join(format!("{identity:016x}.json"))
    }

    /// Returns the contents of the file.
    ///
    /// # Panics
    ///
    /// If a variant has given a server a field that JSON cannot hold.
    pub fn encode(all: &[(&Server, Action)]) -> Vec<u8> {
        let (mut servers, mut actions) = (Interner::default(), Interner::default());
        let pairs = all.iter().map(|(server, action)| (servers.id(*server), actions.id(action)));
        let pairs = pairs.collect();
        let (servers, actions) = (servers.into_values().collect(), actions.into_values().collect());
        serde_json::to_vec(&Transitions { servers, actions, pairs })
            .expect("a server is plain data")
    }

    /// Returns the transitions of a configuration, if a folder has all of them.
    pub fn read(folder: &Path, config: &BoundedConfig) -> Option<Transitions> {
        let all: Transitions =
            serde_json::from_slice(&fs::read(Self::path(folder, config)).ok()?).ok()?;
        (all.pairs().count() == all.pairs.len()).then_some(all)
    }

    /// Returns each server with its action.
    pub fn pairs(&self) -> impl Iterator<Item = (&Server, Action)> {
        self.pairs.iter().filter_map(|&(server, action)| {
            Some((self.servers.get(server as usize)?, self.actions.get(action as usize)?.clone()))
        })
    }
}
