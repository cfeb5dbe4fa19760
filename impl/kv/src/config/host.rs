//! Hosts and origins in URLs and in the headers of requests.

use std::net::IpAddr;

use hyper::http::uri::{Authority, Scheme};

/// A host in a URL or a `Host` header.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    /// An IP address. An IPv4-mapped IPv6 address is converted to its IPv4 address.
    Ip(IpAddr),
    /// A host name in lower case, without a dot at its end.
    Name(String),
}

impl Host {
    /// Parses a name, an IPv4 address, or an IPv6 address with or without brackets. A port is not
    /// allowed.
    pub fn parse(text: &str) -> Option<Host> {
        let bare = text.strip_circumfix('[', ']');
        if let Ok(ip) = bare.unwrap_or(text).parse::<IpAddr>() {
            return Some(Host::Ip(ip.to_canonical()));
        }
        let is_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        let name = text.strip_suffix('.').unwrap_or(text);
        let name = Some(name).filter(|name| !name.is_empty() && name.chars().all(is_name));
        name.map(|name| Host::Name(name.to_ascii_lowercase()))
    }

    /// Returns the host in `host` or `host:port`. An IPv6 address must have brackets.
    pub fn of_authority(text: &str) -> Option<Host> {
        let authority: Authority = text.parse().ok()?;
        // `Authority` also takes a user name, and any text as the port.
        let rest = text.strip_prefix(authority.host())?;
        let is_valid = matches!(rest, "" | ":") || authority.port().is_some();
        Host::parse(authority.host()).filter(|_| is_valid && !text.contains('@'))
    }

    /// Returns whether the host is a loopback address or `localhost`, and therefore always means
    /// the sender's own machine.
    pub fn is_loopback(&self) -> bool {
        match self {
            Host::Ip(ip) => ip.is_loopback(),
            Host::Name(name) => name == "localhost",
        }
    }
}

/// Returns whether the text is `scheme://host` or `scheme://host:port`, with nothing after it.
pub(super) fn is_origin(text: &str) -> bool {
    let parts = text.split_once("://");
    parts.is_some_and(|(scheme, authority)| {
        !scheme.is_empty()
            && scheme.parse::<Scheme>().is_ok()
            && Host::of_authority(authority).is_some()
    })
}
