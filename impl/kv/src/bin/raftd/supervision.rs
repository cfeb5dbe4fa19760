//! What passes between a server and whoever runs it: signals, and notifications for systemd.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_kv::server::Phase;
use sd_notify::NotifyState::{ExtendTimeoutUsec, Ready, Status, Stopping};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag;
use tokio::io::AsyncReadExt as _;
use tokio::signal::unix::{SignalKind, signal};

/// The time that systemd gives a start to get further, in microseconds.
const NEXT_PROGRESS: u32 = 90_000_000;

/// The signals of a server.
pub(crate) struct Signals {
    /// Whether SIGTERM and SIGINT end the process at once, because nothing waits for them yet.
    end_at_once: Arc<AtomicBool>,
    /// Whether there was a SIGHUP.
    pub(crate) hangup: Arc<AtomicBool>,
}

impl Signals {
    /// Catches the signals from now on. Process 1 of a container gets only those that it catches.
    pub(crate) fn catch() -> io::Result<Signals> {
        let signals =
            Signals { end_at_once: Arc::new(AtomicBool::new(true)), hangup: Arc::default() };
        for signal in [SIGTERM, SIGINT] {
            flag::register_conditional_shutdown(signal, 0, signals.end_at_once.clone())?;
        }
        flag::register(SIGHUP, signals.hangup.clone())?;
        Ok(signals)
    }

    /// Waits for SIGTERM or SIGINT, or for the end of standard input.
    pub(crate) async fn asked_to_stop(self, until_stdin_ends: bool) {
        let (Ok(mut terminate), Ok(mut interrupt)) =
            (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
        else {
            tracing::warn!(
                "cannot install signal handlers; SIGTERM will skip the graceful shutdown"
            );
            return std::future::pending().await;
        };
        self.end_at_once.store(false, Ordering::SeqCst);
        let stdin_ends =
            async { while !matches!(tokio::io::stdin().read(&mut [0]).await, Ok(0) | Err(_)) {} };
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            () = stdin_ends, if until_stdin_ends => {}
        }
        tracing::info!("stopping");
    }
}

/// Tells systemd what the server is doing, if it runs in a unit with `Type=notify`. Ready does not wait for a
/// leader: the first server of a cluster would never be started.
pub(crate) fn notify(phase: Phase<'_>) {
    let state = match phase {
        Phase::Starting(progress) => [ExtendTimeoutUsec(NEXT_PROGRESS), Status(progress)],
        Phase::Serving => [Ready, Status("serving")],
        Phase::Stopping => [Stopping, Status("stopping")],
    };
    if let Err(error) = sd_notify::notify(&state) {
        tracing::warn!(
            %error,
            "cannot notify the service manager at NOTIFY_SOCKET; continuing, but the manager may \
             time out and stop the server. Check that this user can write to that socket"
        );
    }
}
