//! `raftd`: runs a server of the replicated key-value service, or several servers on one machine to
//! try the service.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod allocator;
mod dev;
mod fatal;
mod log_filter;
mod stderr;
mod supervision;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, Subcommand, ValueEnum};
use raft_cli::output::{Output, complain};
use raft_core::NodeId;
use raft_kv::config::{self, Config, ConfigError, Settings};
use raft_kv::server::{self, Server, ServerError};
use raft_node::Recovery;
use raft_node::internal::HostPort;
use raft_node_core::AddressBook;

/// A replicated key-value server that runs the same Raft code that `raftcheck` model-checks.
///
/// Exit codes: 0 clean shutdown; 2 invalid command line or configuration; 3 data or disk error; 4 address already in
/// use; 70 the server detected an internal inconsistency and stopped.
#[derive(Parser)]
#[command(name = "raftd", version, max_term_width = 100)]
struct Args {
    #[command(subcommand)]
    command: Command,
    /// Log output format.
    #[arg(long, global = true, value_enum, default_value = "text")]
    log_format: LogFormat,
}

#[derive(Clone, Copy, Default, ValueEnum)]
enum LogFormat {
    #[default]
    Text,
    Json,
}

impl LogFormat {
    fn name(self) -> &'static str {
        match self {
            LogFormat::Text => "text",
            LogFormat::Json => "json",
        }
    }
}

#[derive(Subcommand)]
enum Command {
    /// Run a local three-server cluster, print its addresses, and restart any server that dies. Ctrl-C or SIGTERM stops
    /// all of them.
    Dev(dev::Args),
    /// Initialize a new server's data directory, once. `run` never does this: a server that lost its data has forgotten
    /// its vote, and must not start as if it were new.
    Init {
        #[command(flatten)]
        config: ConfigFile,
        /// Restore from this file, written by `raftctl backup`. All initial members need the same file. Clusters
        /// restored from the same file need different names.
        #[arg(long, value_name = "FILE")]
        backup: Option<PathBuf>,
    },
    /// Disaster recovery: make a stopped server the only member after a permanent loss of quorum.
    ///
    /// Without --lose-what-is-missing, this is a dry run that reports what would be kept. Do the dry run on every
    /// surviving server, and recover the most up-to-date one. Never restart the others; add new members instead.
    Recover {
        #[command(flatten)]
        config: ConfigFile,
        /// Perform the recovery, losing every acknowledged write that this server does not have.
        #[arg(long)]
        lose_what_is_missing: bool,
        /// If every server's log is damaged: keep this log up to its first damaged record.
        #[arg(long)]
        salvage: bool,
    },
    /// Run one server.
    #[command(after_long_help = config::help())]
    Run(RunArgs),
    /// Inspect configuration files.
    Config(ConfigArgs),
}

/// The configuration that a command reads. All commands take it with and without the option's name.
#[derive(clap::Args)]
#[group(required = true, multiple = false)]
struct ConfigFile {
    /// Configuration file; - reads standard input.
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// Alternative to FILE.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl ConfigFile {
    fn path(self) -> PathBuf {
        self.config.or(self.file).unwrap_or_default()
    }
}

#[derive(clap::Args)]
struct ConfigArgs {
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Subcommand)]
enum ConfigCommand {
    /// Validate a configuration: parse it, resolve its addresses, and load its certificates and keys. Does not read the
    /// data directory. Prints one line and exits with 0 if it is valid; otherwise exits with 2.
    #[command(after_long_help = config::help())]
    Check {
        #[command(flatten)]
        config: ConfigFile,
    },
}

#[derive(clap::Args)]
struct RunArgs {
    #[command(flatten)]
    config: ConfigFile,
    /// Append every Raft step of this server to this file, for `raftgate validate`.
    #[arg(long)]
    trace_log: Option<PathBuf>,
    /// Fallback address for a peer that is unreachable at the address in the log; may be repeated. Use it when all
    /// servers have moved and none of those in the configuration file remains.
    #[arg(long = "peer", value_name = "ID=HOST:PORT", value_parser = peer)]
    peers: Vec<(NodeId, String)>,
    /// Stop when standard input ends, as `raftd dev` wants it.
    #[arg(long, hide = true)]
    until_stdin_ends: bool,
}

fn peer(text: &str) -> Result<(NodeId, String), String> {
    let parsed = text.split_once('=').and_then(|(id, address)| {
        Some((id.strip_prefix(['n', 'N']).unwrap_or(id).parse().ok()?, address))
    });
    let (id, address) = parsed.ok_or("expected ID=HOST:PORT, such as 5=10.0.0.5:7201")?;
    HostPort::parse(address).and_then(HostPort::dialable).map_err(|error| error.to_string())?;
    Ok((NodeId(id), address.to_owned()))
}

fn main() -> ExitCode {
    let args = raft_cli::options::parse::<Args>();
    let variable = std::env::var_os("RAFTD_LOG").unwrap_or_default();
    let (filter, unknown) = log_filter::parse(&variable.to_string_lossy());
    // A log that cannot be written must not stop a server.
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(|| stderr::Stderr)
        .log_internal_errors(false);
    match args.log_format {
        LogFormat::Text => log.with_ansi(false).with_target(false).init(),
        LogFormat::Json => log.json().init(),
    }
    let format = args.log_format;
    for directive in unknown {
        tracing::error!(
            "RAFTD_LOG: {directive:?} names no log level; expected off, error, warn, info, debug, trace or TARGET=LEVEL"
        );
    }
    let ended = match args.command {
        Command::Dev(mut dev) => {
            dev.log_format = format;
            Ok(dev::run(&dev))
        }
        Command::Init { config, backup } => init(&config.path(), backup.as_deref(), format),
        Command::Recover { config, lose_what_is_missing, salvage: true } => {
            salvage(&config.path(), lose_what_is_missing, format)
        }
        Command::Recover { config, lose_what_is_missing, salvage: false } => {
            recover(&config.path(), lose_what_is_missing, format)
        }
        Command::Run(run) => run_one(run, format),
        Command::Config(ConfigArgs { command: ConfigCommand::Check { config } }) => {
            check(&config.path(), format)
        }
    };
    stderr::finish();
    ended.unwrap_or_else(|failure| failure)
}

/// The exit code of a command. The reason for an `Err` has been printed.
type Ended = Result<ExitCode, ExitCode>;

fn run_one(args: RunArgs, format: LogFormat) -> Ended {
    let file = args.config.path();
    let failed = |error| failed(error, &file, format);
    let signals = supervision::Signals::catch().map_err(ServerError::System).map_err(failed)?;
    fatal::print_panics(format);
    let settings = Settings::read(&file).map_err(|error| bad_config(error, format))?;
    allocator::keep_to_budget(&settings);
    // The server needs file descriptors for its files and for thousands of connections.
    if let Err(error) = rlimit::increase_nofile_limit(1 << 16) {
        tracing::warn!(
            %error,
            "cannot raise the open file limit; keeping the current limit. If the server runs out \
             of file descriptors, raise `ulimit -n` or LimitNOFILE"
        );
    }
    let mut server = Server::new(settings);
    (server.peers, server.trace_log) = (args.peers, args.trace_log);
    server.reload = signals.hangup.clone();
    server.report = supervision::notify;
    let stop = signals.asked_to_stop(args.until_stdin_ends);
    server::metrics::install().and_then(|metrics| server.run(&metrics, stop)).map_err(failed)?;
    Ok(ExitCode::SUCCESS)
}

fn init(file: &Path, backup: Option<&Path>, format: LogFormat) -> Ended {
    let config = Config::read(file).map_err(|error| bad_config(error, format))?;
    server::create_data(&config, backup).map_err(|error| failed(error, file, format))?;
    let Config { cluster, id, data, .. } = &config;
    let data = data.display();
    say(&format!("OK: initialized {data} for server {id} of cluster \"{cluster}\"\n"), format)
}

fn recover(file: &Path, perform: bool, format: LogFormat) -> Ended {
    let config = Config::read(file).map_err(|error| bad_config(error, format))?;
    let Recovery { last, membership } =
        server::recover(&config, perform).map_err(|error| failed(error, file, format))?;
    let removed = AddressBook::of(&membership).removed.into_iter();
    let removed: Vec<String> = removed.map(|id| id.to_string()).collect();
    let (id, removed) = (config.id, removed.join(" "));
    let has = format!("n{id} has the log up to term {}, index {}", last.term, last.index);
    let text = if perform {
        format!(
            "{has}, and is now the only member.\nPermanently removed: {removed}. Never \
             restart them. Add new servers with `raftctl member add`.\n"
        )
    } else {
        format!(
            "{has}.\nNothing was changed. If a majority is permanently lost, and no other \
             survivor has a higher term\n(or the same term and a higher index), rerun with \
             --lose-what-is-missing.\nThat makes n{id} the only member, loses every \
             acknowledged write missing from its log,\nand permanently removes: {removed}.\n"
        )
    };
    say(&text, format)
}

fn salvage(file: &Path, perform: bool, format: LogFormat) -> Ended {
    let config = Config::read(file).map_err(|error| bad_config(error, format))?;
    let salvage = server::salvage(&config, perform).map_err(|error| failed(error, file, format))?;
    let next = if perform {
        "This server is now the only member. Never restart the others; add new servers \
         with\n`raftctl member add`."
    } else {
        "Nothing was changed. Rerun with --lose-what-is-missing on the server that keeps the \
         most entries."
    };
    say(&format!("A salvage of n{} {salvage}.\n{next}\n", config.id), format)
}

fn failed(error: ServerError, config: &Path, format: LogFormat) -> ExitCode {
    if let ServerError::Config(error) = error {
        return bad_config(error.in_file(config), format);
    }
    fatal::print(&error.to_string(), format);
    ExitCode::from(error.exit_code())
}

/// Prints a line on standard output.
fn say(line: &str, format: LogFormat) -> Ended {
    let mut out = Output::stdout();
    out.print(line);
    out.finish().map(|()| ExitCode::SUCCESS).map_err(|error| {
        fatal::print(&error.to_string(), format);
        ExitCode::from(3)
    })
}

fn check(file: &Path, format: LogFormat) -> Ended {
    let config = Config::read(file).map_err(|error| bad_config(error, format))?;
    server::check(&config).map_err(|error| bad_config(error.in_file(file), format))?;
    let Config { cluster, id, members, join, tls, .. } = &config;
    let tls = if tls.is_some() { "with TLS" } else { "without TLS" };
    let role = if join.is_some() { "joins".to_owned() } else { format!("of {} in", members.len()) };
    say(&format!("OK: server {id} {role} cluster \"{cluster}\", {tls}\n"), format)
}

fn bad_config(error: ConfigError, format: LogFormat) -> ExitCode {
    match format {
        LogFormat::Json => fatal::print(&error.one_line(), format),
        LogFormat::Text => complain(format_args!("{:?}", miette::Report::new(error))),
    }
    ExitCode::from(2)
}
