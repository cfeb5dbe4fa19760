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
    #[error("n{new} was added, and has not taken the place of n{old}: {error}")]
    HalfReplaced { old: u64, new: u64, error: Error },
    #[error("no backup was saved: {0}")]
    NoBackup(String),
    #[error("the states were not compared: {0}")]
    NotCompared(&'static str),
    #[error("RAFTCTL_SERVERS: {0}")]
    Variable(AddressError),
    #[error("{} exists already", path.display())]
    Exists { path: PathBuf },
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: std::io::Error },
    #[error("{} is damaged; make another backup", path.display())]
    Damaged { path: PathBuf },
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Print(#[from] PrintError),
    #[error("{option} has no effect {mode}")]
    NoEffect { option: &'static str, mode: &'static str },
    #[error("cannot read standard input: {0}")]
    Input(std::io::Error),
    #[error("cannot print: {0}")]
    Output(std::io::Error),
    /// The reader of the output has closed the pipe.
    #[error("nobody reads the output")]
    Closed,
    #[error("cannot start: {0}")]
    Runtime(std::io::Error),
    #[error("there is no leader that a majority agrees on")]
    NoLeader,
    #[error("no server that answers knows a server n{id}")]
    NoServer { id: u64 },
    #[error("cannot make a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    #[error("a client of the benchmark cannot connect: {0}")]
    Connect(String),
    #[error("filling stops after {done} of {wanted} keys: {reason}")]
    Fill { done: u64, wanted: u64, reason: String },
    #[cfg(not(feature = "etcd"))]
    #[error("this raftctl was built without the client of etcd")]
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
            Failure::Exists { .. } => "name another one, or say --force to overwrite it",
            Failure::NoEffect { .. } => "leave it out; nothing was done",
            Failure::NoLeader | Failure::NoServer { .. } => {
                "`raftctl status` shows what the servers say"
            }
            Failure::NoBackup(_) => {
                "the leader may have taken a snapshot for it; run the same command again"
            }
            Failure::InDoubt { look, .. } => look,
            Failure::HalfReplaced { .. } => {
                "`raftctl member list` shows the members; run the same command again to go on"
            }
            Failure::Client(Error::NoAuthority(_)) => "name the authority's certificate with --ca",
            Failure::Client(Error::NotTls(_)) => "name it with http:// instead of https://",
            Failure::Client(Error::Refused { failure, .. }) if failure.error == "https_only" => {
                "name it with https:// instead of http://, and its authority with --ca"
            }
            Failure::Client(Error::Refused { failure, .. })
                if ["no_majority", "not_there"].contains(&failure.error.as_str()) =>
            {
                "this was not done; --force does it all the same"
            }
            Failure::Client(Error::Unavailable { .. }) => {
                "nothing was done; `raftctl status` shows who answers, --servers says whom to ask"
            }
            Failure::Client(Error::Unknown { .. }) => {
                "read the key before you write it again, or write with --session"
            }
            Failure::Client(Error::Protocol { .. }) => {
                "is that the address for clients, and the right one?"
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
