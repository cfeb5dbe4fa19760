//! A server with its projection cached, as searches and queries store it. [`crate::cluster::server`] explains how it
//! relates to the other types that stand for a server.
//!
//! Invariant: `view` is computed from `server`. So equality, hashing and serialization use only `server`, and a changed
//! server needs a new `ViewedServer`.

use std::borrow::Borrow;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::cluster::server::Server;
use crate::cluster::unfolded_server::UnfoldedServer;

/// A [`Server`] with its [`UnfoldedServer`] cached, so that snapshots are not decoded again for every property check.
///
/// [`crate::cluster::server`] compares the types that stand for a server.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "Server", into = "Server")]
pub struct ViewedServer {
    /// The server.
    pub server: Server,
    pub(crate) view: UnfoldedServer,
}

impl From<Server> for ViewedServer {
    fn from(server: Server) -> ViewedServer {
        let view = UnfoldedServer::of(&server);
        ViewedServer { server, view }
    }
}

impl From<ViewedServer> for Server {
    fn from(viewed: ViewedServer) -> Server {
        viewed.server
    }
}

impl Borrow<Server> for ViewedServer {
    fn borrow(&self) -> &Server {
        &self.server
    }
}

impl PartialEq for ViewedServer {
    fn eq(&self, other: &ViewedServer) -> bool {
        self.server == other.server
    }
}

impl Eq for ViewedServer {}

impl Hash for ViewedServer {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.server.hash(hasher);
    }
}
