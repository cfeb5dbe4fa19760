//! The hosts of one cluster, and the links between them.
//!
//! Each cluster has a subnet of 127.0.0.0/8, so all servers use the same ports. `preload.c` redirects a connection to
//! a peer to the proxy of that pair of hosts, so a server has one address for all, as discovery requires.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::net::{Ipv4Addr, TcpListener};

use itertools::iproduct;
use tokio::runtime::{Builder, Runtime};

use super::proxy::Link;
use crate::protocol::Host;

pub(crate) struct Network {
    latest: Host,
    links: BTreeMap<(Host, Host), Link>,
    runtime: Runtime,
    /// Keeps other runs out of the subnet.
    _reservation: TcpListener,
}

impl Network {
    pub(crate) fn reserve() -> io::Result<Network> {
        let reserve = || {
            let host = Host(Ipv4Addr::new(127, rand::random_range(1..255), rand::random(), 0));
            TcpListener::bind(host.for_peers()).map(|it| (host, it))
        };
        let (latest, reservation) = reserve().or_else(|_| reserve()).or_else(|_| reserve())?;
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_io().build()?;
        Ok(Network { latest, links: BTreeMap::new(), runtime, _reservation: reservation })
    }

    /// Returns a host that has not been used. A run needs fewer than the 254 that there are.
    pub(crate) fn new_host(&mut self) -> Host {
        let [a, b, c, number] = self.latest.0.octets();
        self.latest = Host(Ipv4Addr::new(a, b, c, number % 254 + 1));
        self.latest
    }

    /// Creates the links that are missing between these hosts.
    pub(crate) fn connect(&mut self, hosts: &[Host]) -> io::Result<()> {
        for (from, to) in iproduct!(hosts, hosts) {
            if let Entry::Vacant(entry) = self.links.entry((*from, *to)) {
                let proxy = (to.0, from.proxy_port()).into();
                entry.insert(Link::new(self.runtime.handle(), proxy, to.for_peers().into())?);
            }
        }
        Ok(())
    }

    /// Returns the link between two [connected](Network::connect) hosts.
    pub(crate) fn link(&self, from: Host, to: Host) -> &Link {
        &self.links[&(from, to)]
    }
}
