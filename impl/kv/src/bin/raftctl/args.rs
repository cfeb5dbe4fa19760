//! The command line.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Parser, Subcommand};
use raft_cli::json::JsonArgs;
use raft_cli::options::{duration, positive_duration};
use raft_kv::client::Address;
use raft_node::internal::{AddressError, HostPort};

/// Command-line client for raftd: read and write keys, and inspect, manage and benchmark a cluster.
#[derive(Debug, Parser)]
#[command(name = "raftctl", version, after_help = EXIT_CODES)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    #[command(subcommand)]
    pub(crate) command: Command,
}

const EXIT_CODES: &str = "\
Exit codes:
   0  success
   1  key not found, conflict, failed leadership transfer, or a server that has not caught up;
      for `status`: no quorum agrees on a leader, or a member is unresponsive, lagging or rejected
   2  usage error, unusable file, or a request that the servers reject
   3  unknown outcome: the request may have taken effect, or may still do so
   4  no server accepted the request, and it will not take effect
  70  internal error";

const BENCH: &str = "\
Closed-loop benchmark: each client keeps one request in flight on its own connection to the leader.
Latency covers requests that start in the measured interval; throughput, those that finish in it.
Puts use no session; gets are linearizable. Measuring etcd requires a build with --features etcd.
The benchmark leaves its keys (bench-0000000000 and so on) in the cluster.";

const SERVERS: &str = "\
Comma-separated server URLs [default: $RAFTCTL_SERVERS, else those of `raftd dev`: \
http://127.0.0.1:7101 and the ports 7102 and 7103]";

const CAS: &str = "raftctl cas [OPTIONS] <KEY> <VALUE|-|--file FILE> <--expect VERSION|--absent>";

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Servers")]
pub(crate) struct ClusterArgs {
    /// Comma-separated server URLs
    #[arg(long, global = true, value_name = "URLS", value_delimiter = ',', help = SERVERS)]
    pub(crate) servers: Option<Vec<Address>>,

    /// CA certificate to trust for HTTPS
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) ca: Option<PathBuf>,

    /// Client certificate, for servers that require mutual TLS
    #[arg(long, global = true, value_name = "FILE", requires_all = ["client_key", "ca"])]
    pub(crate) client_cert: Option<PathBuf>,

    /// Private key for the client certificate
    #[arg(long, global = true, value_name = "FILE", requires = "client_cert")]
    pub(crate) client_key: Option<PathBuf>,

    /// Timeout for reading or writing a key, including retries. A slow transfer may take longer [default: 10s]
    #[arg(long, global = true, value_name = "TIME", value_parser = positive_duration)]
    pub(crate) timeout: Option<Duration>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show each server's status and its view of the cluster
    Status(StatusArgs),
    /// Run a consistency check of the keys, values and sessions on all servers
    ///
    /// Each server reads its whole state at the same log index while it keeps serving clients. Exits with 0 if all
    /// members have the same state, and with 1 if one differs or could not be compared.
    Verify(VerifyArgs),
    /// Show live server status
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
    /// Compare-and-swap: write a key only if it has the expected version
    #[command(override_usage = CAS)]
    Cas(CasArgs),
    /// Take a snapshot on the leader
    Snapshot(SnapshotArgs),
    /// Back up the cluster state to a file, for `raftd init --backup`
    Backup(BackupArgs),
    /// Transfer leadership to another server
    Transfer(TransferArgs),
    /// Move leadership off a server, and keep it off until that server restarts
    Drain(DrainArgs),
    /// Show or change the cluster membership
    Member(MemberArgs),
    /// Generate TLS certificates for testing
    Cert(CertArgs),
    /// Measure throughput and latency
    #[command(after_help = BENCH)]
    Bench(BenchArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct StatusArgs {
    /// Exit with 0 exactly if this server may be restarted now, whatever else is wrong
    #[arg(long, value_name = "ID", value_parser = server_id)]
    pub(crate) may_restart: Option<u64>,

    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct VerifyArgs {
    /// How long to wait for the servers to read their states
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = positive_duration)]
    pub(crate) patience: Duration,

    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct WatchArgs {
    /// Polling interval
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

    /// Read the value from a file, byte for byte; - reads standard input
    #[arg(long, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct SessionArgs {
    /// Open a client session first, so that the write can be retried safely if its outcome is unknown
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
    /// Expected current version of the key
    #[arg(long, value_name = "VERSION")]
    pub(crate) expect: Option<u64>,

    /// Require that the key does not exist
    #[arg(long)]
    pub(crate) absent: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct SnapshotArgs {
    /// Take a snapshot on every server, not only the leader
    #[arg(long)]
    pub(crate) all: bool,
}

/// The folder to which a command writes. All commands take it with and without the option's name.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct FolderArgs {
    /// Output directory
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,

    /// Alternative to DIR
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
    /// Id of the new leader [default: the server that can take over soonest]
    #[arg(value_name = "ID", value_parser = server_id)]
    pub(crate) to: Option<u64>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct DrainArgs {
    /// Id of the server to drain. It still votes and replicates, but becomes leader only if no other server does
    #[arg(value_name = "ID", value_parser = server_id)]
    pub(crate) server: u64,

    /// Allow the server to become leader again
    #[arg(long)]
    pub(crate) undo: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct MemberArgs {
    #[command(subcommand)]
    pub(crate) command: MemberCommand,

    /// Make the change even if it leaves no reachable quorum, or if a member is unreachable at its new address. This
    /// can make the cluster permanently unavailable for reads and writes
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
    /// Add a server as a learner (non-voting member), or update a member's addresses
    Add {
        /// Server id; a new member needs one that has never been used
        #[arg(value_name = "ID", value_parser = server_id)]
        server: u64,

        #[command(flatten)]
        addresses: AddressArgs,
    },
    /// Promote a learner to voter once it has caught up
    Promote {
        /// Server id
        #[arg(value_name = "ID", value_parser = server_id)]
        server: u64,

        #[command(flatten)]
        patience: PatienceArgs,
    },
    /// Remove a server. A leader transfers leadership first
    ///
    /// The request is rejected if the remaining voters would have no reachable quorum. The error lists the unreachable
    /// servers, and which of them to remove instead.
    Remove {
        /// Server id
        #[arg(value_name = "ID", value_parser = server_id)]
        server: u64,
    },
    /// Add a server and, once it has caught up, make it a voter in place of another
    Replace {
        /// Id of the server to remove; it may be down
        #[arg(value_name = "OLD", value_parser = server_id)]
        old: u64,

        /// Id of the new member, which must never have been used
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
    /// Address at which peers reach the server
    #[arg(long, value_name = "HOST:PORT", value_parser = |it: &str| address(it, HostPort::parse(it)))]
    pub(crate) peer: String,

    /// Address at which clients reach the server
    #[arg(long, value_name = "HOST:PORT")]
    #[arg(value_parser = |it: &str| address(it, HostPort::parse_authority(it)))]
    pub(crate) client: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct PatienceArgs {
    /// How long to wait for the server to catch up
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = positive_duration)]
    pub(crate) patience: Duration,
}

#[derive(Debug, clap::Args)]
pub(crate) struct CertArgs {
    #[command(flatten)]
    pub(crate) folder: FolderArgs,

    /// Number of server certificates
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    pub(crate) nodes: u16,

    /// Additional host name or IP address for the server certificates; may be repeated
    #[arg(long = "host", value_name = "NAME")]
    pub(crate) hosts: Vec<String>,

    /// Overwrite existing files
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct BenchArgs {
    /// Number of concurrent clients; several values are measured in turn
    #[arg(long, value_name = "N,..", value_delimiter = ',', default_value = "1,64,256")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=10_000))]
    pub(crate) clients: Vec<u16>,

    /// Duration of each measurement
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = positive_duration)]
    pub(crate) duration: Duration,

    /// Warm-up time under load before measuring
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = duration)]
    pub(crate) warm_up: Duration,

    /// Size of each value
    #[arg(long, value_name = "SIZE", default_value = "256", value_parser = value_size)]
    pub(crate) value_size: usize,

    /// Number of distinct keys
    #[arg(long, value_name = "N", default_value_t = 100_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=9_999_999_999))]
    pub(crate) keys: u64,

    /// Percentage of requests that are linearizable reads
    #[arg(long, value_name = "PERCENT", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=100))]
    pub(crate) reads: u8,

    /// Preload distinct keys up to this total size, for example 100MB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(crate) fill: Option<u64>,

    /// Benchmark these etcd servers instead
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    #[arg(conflicts_with_all = ["servers", "ca", "client_cert"])]
    pub(crate) etcd: Option<Vec<String>>,

    /// Print a latency histogram
    #[arg(long)]
    pub(crate) histogram: bool,

    /// Number of client threads
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=256))]
    pub(crate) threads: u16,

    /// Random seed for choosing keys
    #[arg(long, default_value_t = 0)]
    pub(crate) seed: u64,

    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// Accepts the address of a member, and prints a warning if it is suspect.
fn address(text: &str, parsed: Result<HostPort<'_>, AddressError>) -> Result<String, AddressError> {
    if let Some(warning) = parsed?.dialable()?.warning() {
        raft_cli::output::complain(format_args!("warning: {warning}"));
    }
    Ok(text.to_owned())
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
        _ => return Err("expected a size in bytes, such as 4096, 100MB or 64KiB".to_owned()),
    };
    let number: u64 = number
        .parse()
        .map_err(|_| "expected a size that starts with a number, such as 100MB".to_owned())?;
    number.checked_mul(factor).ok_or_else(|| "the size is too large".to_owned())
}

/// Parses the id of a server, such as `2` or `n2`.
fn server_id(text: &str) -> Result<u64, String> {
    let text = text.trim();
    let digits = text.strip_prefix(['n', 'N']).unwrap_or(text);
    match digits.parse() {
        Ok(id) if id > 0 => Ok(id),
        _ => Err("expected a server id, such as 2 or n2".to_owned()),
    }
}

fn value_size(text: &str) -> Result<usize, String> {
    const LARGEST: u64 = 16 << 20;
    match size(text)? {
        size if size > LARGEST => Err("the value size must be at most 16 MiB".to_owned()),
        size => usize::try_from(size).map_err(|_| "the size is too large".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_valid() {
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
