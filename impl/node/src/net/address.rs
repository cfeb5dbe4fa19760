//! The parser for `host:port`, wherever an operator enters one.
//!
//! An address that cannot work is an [`AddressError`]. One that works only in special cases gets a [warning](HostPort::warning).
//! Addresses are never rewritten, because servers compare them as text.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use raft_node_core::MAX_ADDRESS;

/// Why an address cannot work.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid address {text:?}: {reason}; expected `host:port`, such as \"db1:7201\"")]
pub struct AddressError {
    text: String,
    reason: &'static str,
}

impl AddressError {
    fn new(text: &str, reason: &'static str) -> AddressError {
        AddressError { text: text.chars().take(MAX_ADDRESS).collect(), reason }
    }

    /// Returns what is wrong, without the address.
    pub fn reason(&self) -> &'static str {
        self.reason
    }

    /// Returns whether a stored membership can have this address, which it can if it ends with a port. A server that has
    /// data then still starts, with a warning: it may never use the address.
    pub fn was_tolerated(&self) -> bool {
        self.reason != TOO_LONG && split(&self.text).is_ok()
    }
}

const TOO_LONG: &str = "it must be at most 260 bytes long";
const _: () = assert!(MAX_ADDRESS == 260);

/// A well-formed address.
#[derive(Clone, Copy, Debug)]
pub struct HostPort<'t> {
    text: &'t str,
    host: &'t str,
    port: u16,
}

#[expect(clippy::missing_errors_doc, reason = "the error type says it all")]
impl<'t> HostPort<'t> {
    /// Parses an address to listen on or to dial.
    pub fn parse(text: &'t str) -> Result<HostPort<'t>, AddressError> {
        check(text).map_err(|reason| AddressError::new(text, reason))
    }

    /// Parses an address that becomes part of a URL.
    pub fn parse_authority(text: &'t str) -> Result<HostPort<'t>, AddressError> {
        let address = HostPort::parse(text)?;
        if address.lacks_brackets() {
            return Err(AddressError::new(text, "an IPv6 address needs brackets"));
        }
        Ok(address)
    }

    /// Refuses port 0, with which only a sole server can work.
    pub fn dialable(self) -> Result<HostPort<'t>, AddressError> {
        if self.port == 0 {
            Err(AddressError::new(self.text, "nobody can connect to port 0"))
        } else {
            Ok(self)
        }
    }

    /// Returns why other machines may not reach a server that advertises this address.
    pub fn warning(self) -> Option<String> {
        let why = match self.ip() {
            Some(ip) if ip.is_unspecified() => {
                "is a wildcard, which leads every machine to itself. Advertise a name or IP address of the server, and use the wildcard only to listen"
            }
            _ if self.port == 0 => "has port 0, to which nobody can connect",
            _ if self.lacks_brackets() => {
                "is ambiguous. Put the IPv6 address in brackets, as in [::1]:7201"
            }
            None if is_numeric(self.host) => {
                "is not a standard IPv4 address. Write four numbers without leading zeros"
            }
            None if !self.host.is_ascii() => {
                "is not ASCII. DNS needs the Punycode form of the name"
            }
            _ => return None,
        };
        Some(format!("the address {:?} {why}", self.text))
    }

    /// Returns a warning if a server that advertises this address would listen on loopback, although its name or its `peers`
    /// suggest other machines. Debian resolves a machine's own name to 127.0.1.1.
    pub fn loopback_warning<'p>(
        self,
        listen: SocketAddr,
        peers: impl IntoIterator<Item = &'p String>,
    ) -> Option<String> {
        let mut all = peers.into_iter().filter_map(|it| check(it).ok());
        let spans_machines = !self.is_local() || all.any(|it| !it.is_local());
        (listen.ip().is_loopback() && spans_machines).then(|| {
            format!("the server advertises {:?}, and listens on the loopback address {listen}, which other machines cannot reach", self.text)
        })
    }

    fn is_local(self) -> bool {
        self.ip().map_or(self.host.eq_ignore_ascii_case("localhost"), |ip| {
            ip.is_loopback() || ip.is_unspecified()
        })
    }

    fn ip(self) -> Option<IpAddr> {
        host(self.text).parse().ok()
    }

    fn lacks_brackets(self) -> bool {
        is_ipv6(self.host)
    }
}

/// Returns the name or the IP address in `host:port`.
pub fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

fn split(text: &str) -> Result<(&str, u16), &'static str> {
    let (host, port) =
        text.rsplit_once(':').filter(|_| !text.ends_with(']')).ok_or("the port is missing")?;
    Ok((host, port.parse().map_err(|_| "it must end with a port from 1 to 65535")?))
}

fn check(text: &str) -> Result<HostPort<'_>, &'static str> {
    match () {
        () if text.len() > MAX_ADDRESS => return Err(TOO_LONG),
        () if text.contains("://") => return Err("it is a URL"),
        () if text.contains(is_invisible) => {
            return Err("it has a space or an unprintable character");
        }
        () => {}
    }
    let (host, port) = split(text)?;
    let bare = host.strip_circumfix('[', ']').unwrap_or(host);
    let labels = || host.strip_suffix('.').unwrap_or(host).split('.');
    let is_label =
        |it: &str| !it.is_empty() && it.chars().all(|c| c.is_alphanumeric() || "-_".contains(c));
    let address = HostPort { text, host, port };
    match () {
        () if address.ip().is_some_and(|ip| ip.is_multicast() || ip == IpAddr::from([255; 4])) => {
            Err("TCP has no multicast or broadcast")
        }
        () if is_ipv6(bare) => Ok(address),
        () if is_ipv6(text) => Err("the port is missing"),
        () if host.is_empty() => Err("the host is missing"),
        () if !labels().all(is_label) => Err("the host is neither a name nor an IP address"),
        () if is_numeric(host)
            && labels().count() >= 4
            && (labels().count() > 4 || labels().any(|it| it.parse::<u8>().is_err())) =>
        {
            Err("an IPv4 address has four numbers up to 255")
        }
        () => Ok(address),
    }
}

fn is_invisible(c: char) -> bool {
    c.is_whitespace() || c.is_control()
}

fn is_numeric(host: &str) -> bool {
    host.chars().all(|c| c.is_ascii_digit() || c == '.')
}

/// The address may have a zone, as in `fe80::1%2`.
fn is_ipv6(text: &str) -> bool {
    text.split('%').next().is_some_and(|it| it.parse::<Ipv6Addr>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_that_cannot_work_is_refused_with_the_reason() {
        for (reason, texts) in [
            ("a URL", &["http://a:1", "tcp://me@a:1/v1"][..]),
            ("a space", &[" a:1\n"]),
            ("port is missing", &["a", "1", "fe80::1", "[::1]"]),
            ("end with a port", &["a:1/", "a:65536"]),
            ("host is missing", &[":1"]),
            ("neither a name", &["'a':1", "a:1,b:2", "[a]:1", "a:1:2", "a..b:1", "${HOST}:1"]),
            ("four numbers", &["10.0.0.256:1"]),
            ("multicast", &["224.0.0.1:1"]),
        ] {
            for text in texts {
                assert!(HostPort::parse(text).unwrap_err().reason.contains(reason), "{text}");
            }
        }
        assert!(HostPort::parse_authority("::1:80").unwrap_err().reason.contains("brackets"));
    }

    #[test]
    fn only_a_suspect_address_gets_a_warning() {
        let is_suspect = |text| HostPort::parse(text).unwrap().warning().is_some();
        for text in
            ["a:1", "DB_1.example.:65535", "10.0.0.1:1", "[::1]:1", "[fe80::1%2]:1", "3com:1"]
        {
            assert!(!is_suspect(text), "{text}");
        }
        for text in ["0.0.0.0:1", "[::]:1", "a:0", "::1:1", "127.1:1", "10.0.0.010:1", "büro:1"] {
            assert!(is_suspect(text), "{text}");
        }
    }

    #[test]
    fn loopback_is_suspect_unless_all_addresses_say_that_it_is_meant() {
        let warns = |own, listen: &str, peer: &str| {
            HostPort::parse(own)
                .unwrap()
                .loopback_warning(listen.parse().unwrap(), [&peer.to_owned()])
                .is_some()
        };
        assert!(warns("db1:1", "127.0.1.1:1", "db2:1") && warns("localhost:1", "[::1]:1", "db2:1"));
        assert!(
            !warns("db1:1", "0.0.0.0:1", "db2:1")
                && !warns("localhost:1", "[::1]:1", "127.0.0.1:2")
        );
    }
}
