//! The command line.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Parser, Subcommand};
use raft_cli::json::JsonArgs;
use raft_cli::options::{duration, positive_duration};
use raft_kv::client::Address;

/// Reads and writes keys of a cluster of raftd, shows what it does, and measures it.
#[derive(Debug, Parser)]
#[command(name = "raftctl", version, after_help = EXIT_CODES)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(subcommand)]
    pub(crate) command: Command,
}

const EXIT_CODES: &str = "\
Exit codes: 0 done; 1 no such key, a conflict, a leadership that was not handed over, a server that has
not caught up, or for `status`, no leader that a majority agrees on, or a member that is silent, behind
or refused; 2 wrong usage, a file that cannot be used, or a request that the servers refuse; 3 nobody
knows whether the request was or will be done; 4 no server took the request, and it will not be done;
70 internal error.";

const BENCH: &str = "\
A closed loop: every client has one request outstanding, on a connection of its own to the leader.
Latencies are of requests that begin within the measured time, rates of those that end within it.
Puts have no session, gets are linearizable. Measuring etcd needs a build with --features etcd.
It leaves keys behind in the cluster that it measures, named bench-0000000000 and so on.";

const SERVERS: &str = "\
Servers, with commas between them [default: $RAFTCTL_SERVERS, else those of `raftd dev`: \
http://127.0.0.1:7101 and the ports 7102 and 7103]";

const CAS: &str = "raftctl cas [OPTIONS] <KEY> <VALUE|-|--file FILE> <--expect VERSION|--absent>";

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Servers")]
pub(crate) struct ClusterArgs {
    /// Servers, with commas between them
    #[arg(long, global = true, value_name = "URLS", value_delimiter = ',', help = SERVERS)]
    pub(crate) servers: Option<Vec<Address>>,

    /// The certificate of the authority to believe, for https
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) ca: Option<PathBuf>,

    /// This client's certificate, for servers that ask for it
    #[arg(long, global = true, value_name = "FILE", requires_all = ["client_key", "ca"])]
    pub(crate) client_cert: Option<PathBuf>,

    /// The key of this client's certificate
    #[arg(long, global = true, value_name = "FILE", requires = "client_cert")]
    pub(crate) client_key: Option<PathBuf>,

    /// How long to try to read or write a key [default: 10s]
    #[arg(long, global = true, value_name = "TIME", value_parser = positive_duration)]
    pub(crate) timeout: Option<Duration>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Ask every server how it sees itself and the cluster
    Status(StatusArgs),
    /// Compare the keys, values and sessions of all servers
    ///
    /// Each server reads its whole state at one index, while clients go on. The exit code is 0 if all members have
    /// the same state, and 1 if one differs or could not be compared.
    Verify(VerifyArgs),
    /// Watch the servers, live
    Watch(WatchArgs),
    /// Read the value of a key
    Get(GetArgs),
    /// Write the value of a key
    #[command(override_usage = "raftctl put [OPTIONS] <KEY> <VALUE|-|--file FILE>")]
    Put(PutArgs),
    /// Append to the value of a key
    #[command(override_usage = "raftctl append [OPTIONS] <KEY> <VALUE|-|--file FILE>")]
    Append(PutArgs),
    /// Delete a key
    Delete(DeleteArgs),
    /// Write the value of a key if its version is the expected one
    #[command(override_usage = CAS)]
    Cas(CasArgs),
    /// Have the leader take a snapshot
    Snapshot(SnapshotArgs),
    /// Save the state of the cluster in a file, for `raftd init --backup`
    Backup(BackupArgs),
    /// Hand the leadership over to another server
    Transfer(TransferArgs),
    /// Hand the leadership over, and leave it to the others until the server is restarted
    Drain(DrainArgs),
    /// Show and change the members of the cluster
    Member(MemberArgs),
    /// Make certificates for tests
    Cert(CertArgs),
    /// Measure how fast the cluster is
    #[command(after_help = BENCH)]
    Bench(BenchArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct VerifyArgs {
    /// How long to wait until the servers have read their states
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = positive_duration)]
    pub(crate) patience: Duration,

    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct WatchArgs {
    /// How often to look
    #[arg(long, value_name = "TIME", default_value = "200ms", value_parser = positive_duration)]
    pub(crate) interval: Duration,
}

#[derive(Debug, clap::Args)]
pub(crate) struct GetArgs {
    /// The key
    pub(crate) key: OsString,

    /// Print the version instead of the value, for `cas --expect`
    #[arg(long)]
    pub(crate) version: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct PutArgs {
    /// The key
    pub(crate) key: OsString,

    #[command(flatten)]
    pub(crate) value: ValueArgs,

    #[command(flatten)]
    pub(crate) session: SessionArgs,
}

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct ValueArgs {
    /// The value; - reads it from standard input
    pub(crate) value: Option<OsString>,

    /// Read the value from a file, byte for byte; - is standard input
    #[arg(long, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct SessionArgs {
    /// Open a session first, so that the write can be repeated safely if its outcome is unknown
    #[arg(long)]
    pub(crate) session: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct DeleteArgs {
    /// The key
    pub(crate) key: OsString,

    #[command(flatten)]
    pub(crate) session: SessionArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct CasArgs {
    /// The key
    pub(crate) key: OsString,

    #[command(flatten)]
    pub(crate) value: ValueArgs,

    #[command(flatten)]
    pub(crate) expected: ExpectedArgs,

    #[command(flatten)]
    pub(crate) session: SessionArgs,
}

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct ExpectedArgs {
    /// The version that must be there
    #[arg(long, value_name = "VERSION")]
    pub(crate) expect: Option<u64>,

    /// The key must not exist
    #[arg(long)]
    pub(crate) absent: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct SnapshotArgs {
    /// Ask all servers, not only the leader
    #[arg(long)]
    pub(crate) all: bool,
}

/// The folder to which a command writes. All commands take it with and without the option's name.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct FolderArgs {
    /// The folder to write to
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,

    /// The same
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl FolderArgs {
    pub(crate) fn path(&self) -> &Path {
        self.out.as_deref().or(self.folder.as_deref()).unwrap_or(Path::new(""))
    }
}

/// The name of the file contains its length and its checksum.
#[derive(Debug, clap::Args)]
pub(crate) struct BackupArgs {
    #[command(flatten)]
    pub(crate) folder: FolderArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct TransferArgs {
    /// The id of the server that is to lead [default: the one that can take over soonest]
    #[arg(value_name = "ID", value_parser = server_id)]
    pub(crate) to: Option<u64>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct DrainArgs {
    /// The id of the server. It votes and replicates on, and leads again only if no other server
    /// becomes leader
    #[arg(value_name = "ID", value_parser = server_id)]
    pub(crate) server: u64,

    /// Let the server lead again
    #[arg(long)]
    pub(crate) undo: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct MemberArgs {
    #[command(subcommand)]
    pub(crate) command: MemberCommand,

    /// Make the change even if no majority of the voters answers after it, or if a member does not answer at its
    /// new address. This can end all reads and writes for good
    #[arg(long, global = true)]
    pub(crate) force: bool,
}

/// Every command names the state that it wants, so it can be repeated.
#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    /// List the members, as the leader sees them
    List {
        #[command(flatten)]
        json: JsonArgs,
    },
    /// Let a server receive the log, without a vote; or tell the cluster that a member has moved
    Add {
        /// The id of the server, which no server has had before
        #[arg(value_name = "ID", value_parser = server_id)]
        server: u64,

        #[command(flatten)]
        addresses: AddressArgs,
    },
    /// Let a server vote that was added, as soon as it has caught up
    Promote {
        /// The id of the server
        #[arg(value_name = "ID", value_parser = server_id)]
        server: u64,

        #[command(flatten)]
        patience: PatienceArgs,
    },
    /// Remove a server. A leader hands over first
    ///
    /// It is refused if no majority of the voters that are left would answer. The refusal names the servers that
    /// do not answer, and which of them to remove instead.
    Remove {
        /// The id of the server
        #[arg(value_name = "ID", value_parser = server_id)]
        server: u64,
    },
    /// Add a server, and when it has caught up, let it vote in the place of another one
    Replace {
        /// The id of the server that leaves; it may be down
        #[arg(value_name = "OLD", value_parser = server_id)]
        old: u64,

        /// The id of the server that takes its place, which no server has had before
        #[arg(value_name = "NEW", value_parser = server_id)]
        new: u64,

        #[command(flatten)]
        addresses: AddressArgs,

        #[command(flatten)]
        patience: PatienceArgs,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct AddressArgs {
    /// Where the other servers reach it
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) peer: String,

    /// Where clients reach it
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) client: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct PatienceArgs {
    /// How long to wait until the server has caught up
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = positive_duration)]
    pub(crate) patience: Duration,
}

#[derive(Debug, clap::Args)]
pub(crate) struct CertArgs {
    #[command(flatten)]
    pub(crate) folder: FolderArgs,

    /// How many servers need one
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    pub(crate) nodes: u16,

    /// A further name or IP address under which the servers are reached; may be repeated
    #[arg(long = "host", value_name = "NAME")]
    pub(crate) hosts: Vec<String>,

    /// Overwrite existing files
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct BenchArgs {
    /// How many clients; several numbers are measured one after the other
    #[arg(long, value_name = "N,..", value_delimiter = ',', default_value = "1,64,256")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=10_000))]
    pub(crate) clients: Vec<u16>,

    /// How long to measure
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = positive_duration)]
    pub(crate) duration: Duration,

    /// How long to wait before that, under load
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = duration)]
    pub(crate) warm_up: Duration,

    /// The size of the values
    #[arg(long, value_name = "SIZE", default_value = "256", value_parser = value_size)]
    pub(crate) value_size: usize,

    /// How many different keys are written and read
    #[arg(long, value_name = "N", default_value_t = 100_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=9_999_999_999))]
    pub(crate) keys: u64,

    /// How many of 100 requests read, linearizably
    #[arg(long, value_name = "PERCENT", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=100))]
    pub(crate) reads: u8,

    /// First write different keys until that much is stored, for example 100MB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(crate) fill: Option<u64>,

    /// Measure these servers of etcd instead
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    #[arg(conflicts_with_all = ["servers", "ca", "client_cert"])]
    pub(crate) etcd: Option<Vec<String>>,

    /// Print how the latencies are distributed
    #[arg(long)]
    pub(crate) histogram: bool,

    /// On how many threads the clients run
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=256))]
    pub(crate) threads: u16,

    /// Where the choice of keys begins to differ
    #[arg(long, default_value_t = 0)]
    pub(crate) seed: u64,

    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// Parses a number of bytes, such as `4096`, `100MB` or `64KiB`.
fn size(text: &str) -> Result<u64, String> {
    let number_end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(number_end);
    let factor: u64 = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "b" => 1,
        "k" | "kb" => 1000,
        "m" | "mb" => 1_000_000,
        "g" | "gb" => 1_000_000_000,
        "ki" | "kib" => 1 << 10,
        "mi" | "mib" => 1 << 20,
        "gi" | "gib" => 1 << 30,
        _ => return Err("it must be a number of bytes, such as 4096, 100MB or 64KiB".to_owned()),
    };
    let number: u64 = number.parse().map_err(|_| "it must begin with a number".to_owned())?;
    number.checked_mul(factor).ok_or_else(|| "it is too large".to_owned())
}

/// Parses the id of a server, such as `2` or `n2`.
fn server_id(text: &str) -> Result<u64, String> {
    let text = text.trim();
    let digits = text.strip_prefix(['n', 'N']).unwrap_or(text);
    match digits.parse() {
        Ok(id) if id > 0 => Ok(id),
        _ => Err("it must be the id of a server, such as 2 or n2".to_owned()),
    }
}

fn value_size(text: &str) -> Result<usize, String> {
    const LARGEST: u64 = 16 << 20;
    match size(text)? {
        size if size > LARGEST => Err("a value has at most 16 MiB".to_owned()),
        size => usize::try_from(size).map_err(|_| "it is too large".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        <Args as clap::CommandFactory>::command().debug_assert();
    }

    #[test]
    fn ids_of_servers() {
        assert_eq!((server_id("2"), server_id("n12"), server_id(" N3")), (Ok(2), Ok(12), Ok(3)));
        for wrong in ["", "n", "0", "-1", "nn2", "127.0.0.1"] {
            assert!(server_id(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn sizes() {
        assert_eq!(size("256"), Ok(256));
        assert_eq!(size("100MB"), Ok(100_000_000));
        assert_eq!(size("64 KiB"), Ok(65_536));
        for wrong in ["", "MB", "-1", "1.5MB", "1XB", "99999999999999999999", "99999999999GB"] {
            assert!(size(wrong).is_err(), "{wrong}");
        }
    }
}
