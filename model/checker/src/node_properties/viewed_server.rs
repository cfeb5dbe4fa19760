//! A server as a search stores it.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::cluster::server::Server;
use crate::node_properties::UnfoldedServer;

/// A server, with the view of it that the properties of the cluster use.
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
