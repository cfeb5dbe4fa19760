//! One of three servers of a `checked_raft::Service`, for `release/service.py`. It also compiles against the last
//! release.
//!
//! The arguments are `KIND NUMBER PORT DIRECTORY`. `KIND` is `memory` or `disk`, and then `NUMBER` is the server's id;
//! with the suffix `-discovery`, the server generates its id. It takes one request per connection at `PORT + NUMBER` of
//! 127.0.0.1, and stops when its standard input ends. The number 0 requests the bootstrap instead.

pub(crate) mod ledger;

use std::error::Error;
use std::fmt::Debug;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::time::Duration;

use checked_raft::{Config, NodeId, Replicated, Service, block_on};
use ledger::{InMemory, Ledger, Numbered, OnDisk, Shape};

/// The ledger in memory or on a disk.
pub(crate) trait AnyLedger:
    Replicated<Command = Numbered, Answer = Numbered, Query = (), Reply = Ledger>
{
}

impl AnyLedger for InMemory {}
impl AnyLedger for OnDisk {}

fn main() -> Result<(), Box<dyn Error>> {
    let [_, kind, number, port, directory] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("the arguments are KIND NUMBER PORT DIRECTORY".into());
    };
    let (number, port): (u64, u64) = (number.parse()?, port.parse()?);
    let address = |number: u64| format!("127.0.0.1:{}", port + 10 + number);
    let (is_bootstrap, number) = (number == 0, number.max(1));
    let config = if kind.ends_with("-discovery") {
        Config::discover("test", address(number), directory, [1, 2, 3].map(address))
    } else {
        Config::new("test", number, directory, [1, 2, 3].map(|id| (id, address(id))))
    };
    if is_bootstrap {
        return Ok(block_on(Service::<InMemory>::bootstrap(config))?);
    }
    // A server that was down during a snapshot then needs that snapshot.
    let config = config.tune(|it| it.bounds.compaction_patience = 0);
    // A few clients then fill the tables of keys. The stored data of a release have fewer.
    let config = config
        .tune(|it| (it.bounds.max_keys, it.bounds.key_lifetime) = (256, Duration::from_secs(5)));
    let clients = TcpListener::bind(format!("127.0.0.1:{}", port + number))?;
    if kind.starts_with("disk") {
        serve::<OnDisk>(config, clients)
    } else {
        serve::<InMemory>(config, clients)
    }
}

fn serve<S: AnyLedger>(config: Config, clients: TcpListener) -> Result<(), Box<dyn Error>> {
    let service = Service::<S>::start(config)?;
    let shared = service.clone();
    std::thread::spawn(move || {
        for mut client in clients.incoming().flatten() {
            let service = shared.clone();
            std::thread::spawn(move || {
                let request = BufReader::new(&client).lines().next()?.ok()?;
                client.write_all((reply(&service, &request) + "\n").as_bytes()).ok()
            });
        }
    });
    std::io::stdin().read_to_end(&mut Vec::new())?;
    Ok(service.stop()?)
}

/// Returns JSON, or `error` and the reason.
pub(crate) fn reply<S: AnyLedger>(service: &Service<S>, request: &str) -> String {
    let words: Vec<&str> = request.split_whitespace().collect();
    block_on(perform(service, &words)).unwrap_or_else(|error| format!("error {error:?}"))
}

async fn perform<S: AnyLedger>(
    service: &Service<S>,
    request: &[&str],
) -> Result<String, Box<dyn Error>> {
    let node = service.node();
    Ok(match *request {
        ["submit", number, ref name @ ..] => {
            let number = number.parse()?;
            let command = (number, Shape::of(number));
            let (position, shape) = match *name {
                [] => service.submit(command).await,
                [text] => service.submit_as(text, command).await,
                [client, serial, ..] => service.submit_as((client, serial.parse()?), command).await,
            }?;
            same(&shape, &Shape::of(number))?;
            position.to_string()
        }
        ["numbers"] => {
            let (ledger, mut expected) = (service.query(()).await?, Ledger::default());
            for number in &ledger.numbers {
                expected.record((*number, Shape::of(*number)));
            }
            same(&ledger, &expected)?;
            format!("{:?}", ledger.numbers)
        }
        ["join"] => {
            service.join(Duration::from_secs(20)).await?;
            service.id().to_string()
        }
        ["members"] => format!("{:?}", service.members().keys()),
        ["address"] => format!("{:?}", service.members().get(&service.id()).ok_or("not a member")?),
        ["backup"] => format!("{:?}", service.backup(Vec::new()).await?.1),
        ["snapshot"] => service.snapshot().await?.0.to_string(),
        ["compacted"] => node.status().await.ok_or("stopped")?.snapshot_index.0.to_string(),
        ["leader"] => service.watch().now().leader.map_or(0, |id| id.0).to_string(),
        ["transfer", to] => node.transfer(Some(NodeId(to.parse()?))).await?.0.to_string(),
        ["compare"] => {
            node.compare_states();
            "true".to_owned()
        }
        ["digests"] => texts(node.comparison().iter().flat_map(|it| it.digests.values())),
        ["alarms"] => texts(service.alarms().await),
        _ => return Err("no such request".into()),
    })
}

/// Compares by text, in which a NaN equals itself and the two zeros differ.
fn same<T: Debug>(found: &T, expected: &T) -> Result<(), String> {
    let (found, expected) = (format!("{found:?}"), format!("{expected:?}"));
    if found == expected { Ok(()) } else { Err(format!("Changed: {expected} to {found}")) }
}

fn texts(items: impl IntoIterator<Item: Debug>) -> String {
    format!("{:?}", items.into_iter().map(|item| format!("{item:?}")).collect::<Vec<_>>())
}
