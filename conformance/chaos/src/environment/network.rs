//! The hosts of one cluster, and the links between them.
//!
//! Each cluster has a subnet of 127.0.0.0/8, so all servers use the same ports. `preload.c` redirects a connection to
//! a peer to the proxy of that pair of hosts, so a server can have one address for all, as discovery requires.
//! Its public address leads to the same proxy, and the proxy's own address serves as a gateway.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::net::{Ipv4Addr, TcpListener};

use itertools::iproduct;
use tokio::runtime::{Builder, Runtime};

use super::proxy::Link;
use crate::feature::{Feature, Features};
use crate::protocol::Host;

pub(crate) struct Network {
    latest: Host,
    links: BTreeMap<(Host, Host), Link>,
    /// For each host, the link by which the followers of raftd forward requests to it.
    forwarding: BTreeMap<Host, Link>,
    features: Features,
    runtime: Runtime,
    /// Keeps other runs out of the subnet.
    _reservation: TcpListener,
}

impl Network {
    pub(crate) fn reserve(features: &Features) -> io::Result<Network> {
        let reserve = || {
            let host = Host(Ipv4Addr::new(127, rand::random_range(1..255), rand::random(), 0));
            TcpListener::bind(host.for_peers()).map(|it| (host, it))
        };
        let (latest, reservation) = reserve().or_else(|_| reserve()).or_else(|_| reserve())?;
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let ((links, forwarding), features) = (Default::default(), features.clone());
        Ok(Network { latest, links, forwarding, features, runtime, _reservation: reservation })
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
                let link = Link::new(self.runtime.handle(), proxy, to.for_peers().into())?;
                if self.features.contains(&Feature::Proxies) {
                    link.accept_without_backend();
                }
                entry.insert(link);
            }
        }
        for to in hosts.iter().filter(|_| self.features.contains(&Feature::StreamedWrites)) {
            if let Entry::Vacant(entry) = self.forwarding.entry(*to) {
                let (proxy, target) = (to.for_forwarding().into(), to.for_clients().into());
                entry.insert(Link::new(self.runtime.handle(), proxy, target)?).lose_replies();
            }
        }
        Ok(())
    }

    /// Returns the settings of the network that have had their effect.
    pub(crate) fn effects(&self) -> impl Iterator<Item = Feature> {
        let has_lost_reply = self.forwarding.values().any(|it| it.resets() > 0);
        let has_closed = self.links.values().any(|it| it.closed_without_backend() > 0);
        let effects = [(Feature::StreamedWrites, has_lost_reply), (Feature::Proxies, has_closed)];
        effects.into_iter().filter_map(|(feature, has_effect)| has_effect.then_some(feature))
    }

    /// Returns the link between two [connected](Network::connect) hosts.
    pub(crate) fn link(&self, from: Host, to: Host) -> &Link {
        &self.links[&(from, to)]
    }
}
