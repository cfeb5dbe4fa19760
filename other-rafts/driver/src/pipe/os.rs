//! What a pipe needs of the operating system. Elsewhere than on Unix, everything builds and no driver starts.

pub(super) use system::{Socket, signal, socket_pair};

#[cfg(unix)]
mod system {
    use std::os::fd::OwnedFd;
    use std::os::unix::process::ExitStatusExt as _;
    use std::process::{ExitStatus, Stdio};

    pub(crate) type Socket = std::os::unix::net::UnixStream;

    /// Returns our end of a stream, and that of a child.
    pub(crate) fn socket_pair() -> std::io::Result<(Socket, Stdio)> {
        Socket::pair().map(|(ours, theirs)| (ours, OwnedFd::from(theirs).into()))
    }

    pub(crate) fn signal(status: ExitStatus) -> Option<i32> {
        status.signal()
    }
}

#[cfg(not(unix))]
mod system {
    use std::process::{ExitStatus, Stdio};

    pub(crate) type Socket = std::net::TcpStream;

    pub(crate) fn socket_pair() -> std::io::Result<(Socket, Stdio)> {
        Err(std::io::Error::other("a driver in another process needs Linux, macOS or WSL"))
    }

    pub(crate) fn signal(_: ExitStatus) -> Option<i32> {
        None
    }
}
