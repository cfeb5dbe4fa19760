//! Binds the address of this process, and waits for DNS if it has to.
//!
//! The DNS record of the address may be created after the process has started. Until then, the name does not resolve,
//! or resolves to the machine that had it before. Both end by themselves, so this process tries again.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener};
use std::time::{Duration, Instant};

/// How long this process waits for its name to resolve to this machine.
pub(super) const NAME_TIME: Duration = Duration::from_mins(5);

/// Listens at an address. `look_up` returns what its name stands for. `wait` gets the reason before each new
/// attempt, and returns whether there is one.
///
/// # Errors
///
/// If the name does not lead to this machine after `limit`, or if nobody can listen there.
pub(super) fn listen(
    address: &str,
    limit: Duration,
    look_up: impl Fn(&str) -> io::Result<Vec<SocketAddr>>,
    wait: impl Fn(&io::Error) -> bool,
) -> io::Result<TcpListener> {
    let began = Instant::now();
    let has_name = address.parse::<SocketAddr>().is_err();
    loop {
        let error = match look_up(address).map(|found| TcpListener::bind(&found[..])) {
            Err(unknown) => unknown,
            Ok(Err(error)) if error.kind() == ErrorKind::AddrNotAvailable && has_name => error,
            Ok(bound) => return bound,
        };
        if began.elapsed() >= limit || !wait(&error) {
            return Err(error);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const NAME: &str = "raftcheck-0.raftcheck:7400";

    /// An address that no machine has: it is for documentation.
    const ELSEWHERE: &str = "192.0.2.1:0";

    /// Listens with a name that is unknown at first, then leads to another machine, and then to this one.
    fn listen_with_new_name(address: &str, limit: Duration) -> (io::Result<TcpListener>, usize) {
        let looked = Cell::new(0);
        let look_up = |_: &str| {
            looked.set(looked.get() + 1);
            match looked.get() {
                1 => Err(io::Error::other("Name or service not known")),
                2 => Ok(vec![ELSEWHERE.parse().expect("an address")]),
                _ => Ok(vec!["127.0.0.1:0".parse().expect("an address")]),
            }
        };
        (listen(address, limit, look_up, |_| true), looked.get())
    }

    #[test]
    fn a_name_that_is_not_known_yet_is_waited_for() {
        let (listener, attempts) = listen_with_new_name(NAME, NAME_TIME);
        let address = listener.expect("the name is known").local_addr().expect("it is bound");
        assert!(address.ip().is_loopback());
        assert_eq!(attempts, 3);
    }

    #[test]
    fn a_name_that_is_never_known_is_an_error_after_the_limit() {
        let (listener, attempts) = listen_with_new_name(NAME, Duration::ZERO);
        assert!(listener.expect_err("it is wrong").to_string().contains("not known"));
        assert_eq!(attempts, 1);
    }

    #[test]
    fn an_address_of_another_machine_is_an_error_at_once() {
        let look_up = |address: &str| Ok(vec![address.parse().expect("an address")]);
        let wait = |_: &io::Error| panic!("it stays wrong");
        let error = listen(ELSEWHERE, NAME_TIME, look_up, wait).expect_err("it is not ours");
        assert_eq!(error.kind(), ErrorKind::AddrNotAvailable);
    }
}
