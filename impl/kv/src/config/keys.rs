//! The only list of the keys of the configuration file. `raftd run --help`, `CONFIGURATION.md` and
//! the messages about misplaced keys are generated from it.

use std::fmt::Write as _;

use IfAbsent::{Means, Refused, Value};

/// The effect of a key that is not in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfAbsent {
    /// The configuration is refused.
    Refused,
    /// The key has this value, written as in the file.
    Value(&'static str),
    /// A description of the effect, which is not one fixed value.
    Means(&'static str),
}

impl IfAbsent {
    fn text(self) -> &'static str {
        match self {
            IfAbsent::Refused => "required",
            IfAbsent::Value(text) | IfAbsent::Means(text) => text,
        }
    }
}

/// A key of the configuration file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Key {
    /// The table that the key belongs to; empty for the top of the file.
    pub table: &'static str,
    /// Its name in that table.
    pub name: &'static str,
    /// The type of its value, or the unit if the value is a number with a unit.
    pub unit: &'static str,
    /// The effect if the key is absent.
    pub if_absent: IfAbsent,
    /// A description for people.
    pub sentence: &'static str,
}

impl Key {
    /// Returns the key with its table, such as `timing.heartbeat`.
    pub fn path(&self) -> String {
        match self.table {
            "" => self.name.to_owned(),
            table => format!("{table}.{}", self.name),
        }
    }
}

/// A table of the configuration file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Table {
    /// Its name; empty for the top of the file.
    pub name: &'static str,
    /// The line that begins the table.
    pub header: &'static str,
    /// A description for people.
    pub sentence: &'static str,
}

/// All tables, in the order in which they are explained.
pub const TABLES: &[Table] = &[
    Table { name: "", header: "top of the file", sentence: "Keys before the first [table]." },
    Table {
        name: "members",
        header: "[[members]]",
        sentence: "One per initial member, with the same ids on every server, forever. For later \
                   changes, use `raftctl member`.",
    },
    Table {
        name: "join",
        header: "[join]",
        sentence: "Only for a new member of an existing cluster.",
    },
    Table {
        name: "timing",
        header: "[timing]",
        sentence: "Elections and heartbeats; the same on every server. `raftd config check` rejects a heartbeat \
                   above 5 s and election timeouts above 30 and 60 s, and `raftd run` warns of them.",
    },
    Table {
        name: "stability",
        header: "[stability]",
        sentence: "Leader stability options; the same on every server.",
    },
    Table { name: "snapshots", header: "[snapshots]", sentence: "Log compaction settings." },
    Table {
        name: "tls",
        header: "[tls]",
        sentence: "Certificates, as PEM files; paths are relative to the configuration. They are read again when \
                   they change, and on SIGHUP. Without this table, the server listens only on \
                   loopback, unless `insecure_plaintext` allows more.",
    },
];

/// Creates a line of [`KEYS`].
const fn key(
    table: &'static str,
    name: &'static str,
    unit: &'static str,
    if_absent: IfAbsent,
    sentence: &'static str,
) -> Key {
    Key { table, name, unit, if_absent, sentence }
}

/// All keys, in the order in which they are explained.
#[rustfmt::skip] // One line for each key.
pub const KEYS: &[Key] = &[
    key("", "cluster", "text", Refused, "Cluster name, 1 to 64 bytes. Peers with another name are rejected."),
    key("", "id", "number", Refused, "This server's id. Ids are never reused: a replacement needs a new one."),
    key("", "data", "path", Refused, "Data directory, relative to this file; `raftd init` creates it."),
    key("", "listen_peers", "host:port", Means("own peer"), "Listen address for peers."),
    key("", "listen_clients", "host:port", Means("own client"), "Listen address for clients."),
    key("", "listen_health", "host:port", Means("none"), "Extra plain-HTTP address for /livez, /readyz and /metrics, unaffected by client connection limits."),
    key("", "insecure_plaintext", "list of text", Value("[]"), "Listeners that may go without TLS beyond loopback: peers, clients, health. Anyone who reaches one of the first two can read and change all data."),
    key("", "names", "list of text", Value("[]"), "Additional names or IP addresses, without ports, accepted in the Host header."),
    key("", "allowed_origins", "list of text", Value("[]"), "Browser origins allowed to send requests, such as https://app.example."),
    key("", "threads", "number", Value("2"), "How many threads serve clients; at least 1."),
    key("", "max_connections", "number", Value("2000"), "Client connection limit; exceeding it closes the longest-idle connection."),
    key("", "max_connections_per_address", "number", Means("half of max_connections"), "Connection limit per IPv4 address or IPv6 /64."),
    key("", "cache_mib", "MiB", Value("128"), "Memory that the key-value store may use as a cache."),
    key("", "request_timeout", "duration", Value("\"5s\""), "After this time a request is answered with outcome unknown."),
    key("", "keep_alive", "duration", Value("\"1m 15s\""), "How long a connection stays open without a request; 1 s to 24 h. Keep it above the idle timeout of a load balancer."),
    key("", "reserve_mib", "MiB", Value("16"), "Disk space kept free beyond the next snapshot's needs; below it, writes that add data get 507. At least 1."),
    key("", "memory_mib", "MiB", Means("2048 plus the cache"), "Memory budget for the log, all queues and the cache, which gets at most an eighth. At least 128. Give the process half as much again."),
    key("", "strict_durability", "true or false", Value("false"), "Whether each log write waits for a second fsync, so that damage to the last second before a power loss is detected too."),
    key("members", "id", "number", Refused, "Unique server id, at least 1."),
    key("members", "peer", "host:port", Refused, "Where the other servers reach it."),
    key("members", "client", "host:port", Refused, "Where clients reach it; also used in redirects."),
    key("join", "peer", "host:port", Refused, "Where the other servers reach this one."),
    key("join", "client", "host:port", Refused, "Where clients reach this server."),
    key("timing", "election_min", "duration", Value("\"150ms\""), "The shortest election timeout; at least twice the heartbeat. Elections get extra time for two disk writes."),
    key("timing", "election_max", "duration", Value("\"300ms\""), "The longest election timeout; above the shortest."),
    key("timing", "heartbeat", "duration", Value("\"50ms\""), "The leader's heartbeat interval."),
    key("stability", "pre_vote", "true or false", Value("true"), "Whether a server asks, before it starts an election, whether a majority would vote for it."),
    key("stability", "check_quorum", "true or false", Value("true"), "Whether a leader that hears from no majority steps down, after one to two times election_min, and a server that hears from its leader grants no vote."),
    key("snapshots", "log_mib", "MiB", Value("32"), "A snapshot is taken when the log is this long, or a quarter of the last snapshot if that is more, at most 256 MiB; 1 to 256."),
    key("snapshots", "mib_per_second", "MiB/s", Value("16"), "Minimum snapshot throughput; it rises with load. The first 128 MiB pass at 4 times that. At least 1."),
    key("tls", "authority", "path", Refused, "CA certificate for servers and clients (key usage keyCertSign); several during CA rotation."),
    key("tls", "certificate", "path", Refused, "This server's certificate; it names node-ID, with this server's id, and the host that clients use. Key usage: digitalSignature. Extended key usages: both serverAuth and clientAuth, or no such extension."),
    key("tls", "key", "path", Refused, "The private key of the certificate."),
    key("tls", "clients_need_certificates", "true or false", Value("true"), "Whether clients must present a certificate from the CA (extended key usage clientAuth). Without one, anyone who reaches the port can read and change all data."),
];

/// Returns the keys of a table.
pub fn of_table(table: &str) -> impl Iterator<Item = &'static Key> {
    KEYS.iter().filter(move |key| key.table == table)
}

const EXAMPLE: &str = r#"cluster = "demo"
id = 1                          # which server this is
data = "data/node-1"            # relative to this file

[[members]]                     # one for each server that forms the cluster
id = 1
peer = "10.0.0.1:7201"          # where the other servers reach it
client = "10.0.0.1:7101"        # where clients reach it

[tls]                           # `raftctl cert` makes these files
authority = "pki/ca.pem"
certificate = "pki/node-1.pem"
key = "pki/node-1.key"

[timing]
heartbeat = "20ms"
"#;

/// The maximum width of the text for terminals, in columns.
const WIDTH: usize = 98;

/// Returns the description of the whole configuration for `--help`.
pub fn help() -> String {
    let mut text = "The configuration is a TOML file. An example:\n\n".to_owned();
    for line in EXAMPLE.lines() {
        let _ = writeln!(text, "{}", format!("  {line}").trim_end());
    }
    text += "\nEvery key, with the type or the unit of its value, and its default. A duration is a text \
             such as\n\"50ms\", \"5s\" or \"1m 30s\".\n";
    let longest = |column: fn(&Key) -> &'static str| {
        KEYS.iter().map(|key| column(key).len()).max().unwrap_or(0)
    };
    let names = longest(|key| key.name);
    let units = longest(|key| key.unit);
    let defaults = longest(|key| key.if_absent.text());
    for Table { name, header, sentence } in TABLES {
        let sentence = wrapped(sentence, "  ", "  ");
        let _ = write!(text, "\n{header}\n{sentence}\n\n");
        for Key { name, unit, if_absent, sentence, .. } in of_table(name) {
            let default = if_absent.text();
            let columns = format!("  {name:names$}  {unit:units$}  {default:defaults$}  ");
            let _ = writeln!(text, "{}", wrapped(sentence, &columns, &" ".repeat(columns.len())));
        }
    }
    text
}

fn wrapped(text: &str, first: &str, others: &str) -> String {
    let options = textwrap::Options::new(WIDTH).initial_indent(first).subsequent_indent(others);
    textwrap::fill(text, options)
}

const WHEN_TO_RAISE_TIMEOUTS: &str = "
## When to raise the election timeouts

Raise them if `raft_leader_changes_total` grows although no server has failed: the leader or its network pauses for
longer than `election_min`. Typical causes are container CPU limits, VM migrations and cross-region links.
Set `election_min` above the longest pause plus `heartbeat`, and `election_max` to twice that. The price is a longer
outage when a leader does fail: about `election_max`.
";

/// Returns the text of the page `CONFIGURATION.md`.
pub fn page() -> String {
    let mut text = format!(
        "# raftd configuration\n\n\
         A TOML file, which `raftd run --config FILE` reads and `raftd config check FILE` checks. \
         `raftd run --help`\nprints this reference. An example:\n\n```toml\n{EXAMPLE}```\n\n\
         A duration is a text such as `\"50ms\"`, `\"5s\"` or `\"1m 30s\"`. Unknown keys are rejected.\n"
    );
    for Table { name, header, sentence } in TABLES {
        let title = if name.is_empty() { (*header).to_owned() } else { format!("`{header}`") };
        let _ = write!(
            text,
            "\n## {title}\n\n{sentence}\n\n| key | type or unit | default | |\n| --- | --- | --- | --- |\n"
        );
        for Key { name, unit, if_absent, sentence, .. } in of_table(name) {
            let default = match if_absent {
                Value(value) => format!("`{value}`"),
                other => other.text().to_owned(),
            };
            let _ = writeln!(text, "| `{name}` | {unit} | {default} | {sentence} |");
        }
    }
    text + WHEN_TO_RAISE_TIMEOUTS
}
