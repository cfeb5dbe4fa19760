//! One of three servers of a `checked_raft::Service`, for `release/service.py`. It compiles against every release from
//! `fe3d2209` on.
//!
//! The arguments are `memory|disk ID PORT DIRECTORY`. It takes one request per connection at `PORT + ID` of 127.0.0.1,
//! and stops when its standard input ends.

pub(crate) mod ledger;

use std::error::Error;
use std::fmt::Debug;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;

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
    let [_, kind, id, port, directory] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("the arguments are memory|disk ID PORT DIRECTORY".into());
    };
    let (id, port): (u64, u64) = (id.parse()?, port.parse()?);
    let members = [1, 2, 3].map(|id| (id, format!("127.0.0.1:{}", port + 10 + id)));
    // A server that was down during a snapshot then needs that snapshot.
    let config =
        Config::new("test", id, directory, members).tune(|it| it.bounds.compaction_patience = 0);
    let clients = TcpListener::bind(format!("127.0.0.1:{}", port + id))?;
    if kind == "disk" {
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
