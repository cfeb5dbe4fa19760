//! The failures of the program, their messages, and the exit codes.

use std::path::PathBuf;

use raft_cli::file::FileError;
pub(crate) use raft_cli::output::complain;
use raft_cli::output::{PrintError, complain_with_help};
use raft_kv::api::Outcome;
use raft_kv::client::{AddressError, Error};

/// The exit code of the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Fine = 0,
    /// The answer is negative: no such key, a conflict, or for `status`, no leader or a member that
    /// is silent, behind or refused.
    No = 1,
    Usage = 2,
    Unknown = 3,
    Unavailable = 4,
    Internal = 70,
}

/// The reason why the program stops.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Client(#[from] Error),
    /// A command of an operator may still take effect. Contains what shows whether it has.
    #[error("{error}")]
    InDoubt { error: Error, look: &'static str },
    /// Of the two steps of a replacement, only the first one was done.
    #[error("n{new} was added, but has not replaced n{old}: {error}")]
    HalfReplaced { old: u64, new: u64, error: Error },
    #[error("no backup was saved: {0}")]
    NoBackup(String),
    #[error("consistency check not completed: {0}")]
    NotCompared(&'static str),
    #[error("RAFTCTL_SERVERS: {0}")]
    Variable(AddressError),
    #[error("{} already exists", path.display())]
    Exists { path: PathBuf },
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("a value must be at most {} bytes long; nothing was sent", raft_kv::command::MAX_VALUE)]
    TooLarge,
    #[error("cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: std::io::Error },
    #[error("{} is corrupt; take another backup", path.display())]
    Damaged { path: PathBuf },
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Print(#[from] PrintError),
    #[error("{option} has no effect {mode}")]
    NoEffect { option: &'static str, mode: &'static str },
    #[error("cannot read standard input: {0}")]
    Input(std::io::Error),
    #[error("cannot write to standard output: {0}")]
    Output(std::io::Error),
    /// The reader of the output has closed the pipe.
    #[error("standard output was closed")]
    Closed,
    #[error("cannot start the async runtime: {0}")]
    Runtime(std::io::Error),
    #[error("no leader is recognized by a majority of voters")]
    NoLeader,
    #[error("no reachable server lists n{id} as a member")]
    NoServer { id: u64 },
    #[error("cannot generate a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    #[error("a benchmark client cannot connect: {0}")]
    Connect(String),
    #[error("--fill failed after {done} of {wanted} keys: {reason}")]
    Fill { done: u64, wanted: u64, reason: String },
    #[cfg(not(feature = "etcd"))]
    #[error("this raftctl was built without etcd support")]
    NoEtcd,
}

impl Failure {
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Failure::Closed => Exit::Fine,
            Failure::NotCompared(_) => Exit::No,
            Failure::Client(error)
            | Failure::InDoubt { error, .. }
            | Failure::HalfReplaced { error, .. } => exit_after(error),
            Failure::NoLeader
            | Failure::NoBackup(_)
            | Failure::Connect(_)
            | Failure::Fill { .. } => Exit::Unavailable,
            _ => Exit::Usage,
        }
    }

    /// Returns the failure of a command of an operator. `look` says what shows whether it has taken effect.
    pub(crate) fn of_operator(error: Error, look: &'static str) -> Failure {
        match error {
            // It is probably no server of this store.
            Error::Protocol { .. } => Failure::Client(error),
            error if error.outcome() == Outcome::Unknown => Failure::InDoubt { error, look },
            error => Failure::Client(error),
        }
    }

    /// Prints the failure, and advice on what to do about it.
    pub(crate) fn print(&self) {
        if matches!(self, Failure::Closed) {
            return;
        }
        let help = match self {
            Failure::File(error) => error.help(),
            _ => self.help().map(str::to_owned),
        };
        complain_with_help(&self.to_string(), help);
    }

    fn help(&self) -> Option<&'static str> {
        Some(match self {
            Failure::Exists { .. } => "choose another path, or pass --force to overwrite it",
            Failure::NoEffect { .. } => "remove the option; nothing was done",
            Failure::NoLeader | Failure::NoServer { .. } => {
                "run `raftctl status` to see the state of each server"
            }
            Failure::NoBackup(_) => {
                "retry the backup; the leader may already have taken a snapshot"
            }
            Failure::Connect(_) => "check `raftctl status` and the addresses in --servers",
            Failure::Fill { .. } => "the written keys remain; check `raftctl status`, then rerun",
            Failure::InDoubt { look, .. } => look,
            Failure::HalfReplaced { .. } => {
                "`raftctl member list` shows the members; rerun the command to resume"
            }
            Failure::Client(Error::NoAuthority(_)) => "pass the CA certificate with --ca",
            Failure::Client(Error::NotTls(_)) => "use http:// instead of https://",
            Failure::Client(Error::Refused { failure, .. }) if failure.error == "https_only" => {
                "use https:// instead of http://, and pass the CA certificate with --ca"
            }
            Failure::Client(Error::Refused { failure, .. })
                if ["no_majority", "not_there"].contains(&failure.error.as_str()) =>
            {
                "the change was rejected; pass --force to skip this safety check"
            }
            Failure::Client(Error::Unavailable { .. }) => {
                "the request had no effect; check `raftctl status` and the addresses in --servers"
            }
            Failure::Client(Error::Unknown { .. }) => {
                "read the key before retrying, or use --session for automatic, \
                 exactly-once retries"
            }
            Failure::Client(Error::Protocol { .. }) => {
                "check that --servers lists raftd client addresses, not peer addresses"
            }
            #[cfg(not(feature = "etcd"))]
            Failure::NoEtcd => {
                "install protoc (on Debian: apt-get install protobuf-compiler), then \
                 cargo build --release -p raft-kv --features etcd"
            }
            _ => return None,
        })
    }
}

fn exit_after(error: &Error) -> Exit {
    match error {
        error if error.outcome() == Outcome::Unknown => Exit::Unknown,
        Error::Refused { failure, .. }
            if ["not_transferred", "not_caught_up"].contains(&failure.error.as_str()) =>
        {
            Exit::No
        }
        Error::Unavailable { .. } | Error::Refused { status: 500.., .. } => Exit::Unavailable,
        _ => Exit::Usage,
    }
}
