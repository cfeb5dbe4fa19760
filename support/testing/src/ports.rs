//! Ports on loopback for the servers of a test.

use std::cell::Cell;
use std::net::{SocketAddr, TcpListener};

use socket2::{Domain, Socket, Type};

use crate::process::{raise_open_file_limit, wait_for};

/// Ports that are reserved for one test, even while no server listens on them. A server that is
/// started again must find its ports free. While it is down, no server of another cluster may
/// listen on them.
#[derive(Debug)]
pub struct Ports {
    first: u16,
    /// The listener on the first port, which reserves all ports of the block.
    _held: TcpListener,
}

impl Ports {
    /// The range for reserved ports. It is below the ports that the operating system assigns by
    /// itself.
    const ALL: std::ops::Range<u16> = 30_000..32_000;
    const COUNT: u16 = 16;

    /// Reserves a block of 15 ports, and raises the limit on open files for the servers that will use them.
    pub fn reserve() -> Ports {
        raise_open_file_limit();
        let blocks = (Ports::ALL.end - Ports::ALL.start) / Ports::COUNT;
        // Processes that run at the same time begin their search at different blocks.
        let begin = std::process::id().wrapping_mul(37) % u32::from(blocks);
        let blocks = (0..blocks).cycle().skip(begin.try_into().unwrap()).take(blocks.into());
        let take = |block: u16| {
            let first = Ports::ALL.start + block * Ports::COUNT;
            let held = TcpListener::bind(("127.0.0.1", first)).ok()?;
            let ports = Ports { first, _held: held };
            (0..Ports::COUNT - 1).all(|number| is_port_free(ports.at(number))).then_some(ports)
        };
        wait_for("free ports", || blocks.clone().find_map(take))
    }

    /// Returns loopback addresses that stay reserved until this thread ends or calls this again.
    #[doc(hidden)]
    pub fn for_this_thread(count: usize) -> Vec<String> {
        thread_local!(static HELD: Cell<Option<Ports>> = const { Cell::new(None) });
        let ports = Ports::reserve();
        let addresses = (0..).take(count).map(|it| format!("127.0.0.1:{}", ports.at(it))).collect();
        HELD.set(Some(ports));
        addresses
    }

    /// Returns the port with this number in the block.
    pub fn at(&self, number: u16) -> u16 {
        assert!(number < Ports::COUNT - 1);
        self.first + 1 + number
    }

    /// Returns `count` ports from the number `first` on.
    pub fn several(&self, first: u16, count: u16) -> Vec<u16> {
        (first..first + count).map(|number| self.at(number)).collect()
    }
}

/// Returns whether a server could listen on a port.
///
/// The probe binds, and does not listen. A child process that another test is starting has a copy of every socket
/// until its `exec`, and the copy of a listener would keep the port taken.
pub fn is_port_free(port: u16) -> bool {
    let probe = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
    probe.set_reuse_address(true).expect("a socket has this option");
    probe.bind(&SocketAddr::from(([127, 0, 0, 1], port)).into()).is_ok()
}
