//! The addresses by which the pods know each other.

use std::fmt;

use super::pod::{SEEDS, address_of, place_of};

/// The first pod of the second site.
const SECOND_SITE: usize = 2;

/// How a configuration names the initial members. Each of them advertises its private address, `pod-N`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Network {
    /// All by their private addresses.
    Flat,
    /// Those of its own site by their private addresses, and the others by public ones.
    TwoSites,
    /// Each by the address of a gateway that no other configuration has.
    Gateways,
}

impl Network {
    /// Returns the address that the configuration of one pod has for the initial member at another.
    pub(super) fn address(self, from: usize, to: usize) -> String {
        match self {
            Network::TwoSites if (from < SECOND_SITE) != (to < SECOND_SITE) => self.public(to),
            Network::Gateways if from != to => format!("gateway-{from}-{to}"),
            _ => address_of(to),
        }
    }

    /// Returns the address that a later member advertises. It goes into the log, so it has to work from everywhere.
    pub(super) fn public(self, place: usize) -> String {
        if self == Network::Flat { address_of(place) } else { format!("public-{place}") }
    }

    /// Returns false if a pod dials a private address that is not of its own network.
    pub fn routes(self, from: usize, address: &str) -> bool {
        let to = place_of(address);
        self == Network::Flat
            || to >= SEEDS
            || address.starts_with("public-")
            || self.address(from, to) == address
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Network::Flat => Ok(()),
            Network::TwoSites => write!(f, "; NAT before pod {SECOND_SITE}"),
            Network::Gateways => write!(f, "; a gateway for each pair"),
        }
    }
}
