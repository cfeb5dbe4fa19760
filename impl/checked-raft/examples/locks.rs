//! The in-memory lock service of the tutorial. Run `cargo run -p checked-raft --example locks -- ID` for the ids 1 to 3,
//! then once with `init` for the id, and later for 4. Server `ID` accepts one request per line on port `7400 + ID`:
//! `KEY lock LOCK OWNER`, `KEY unlock LOCK OWNER` or `who LOCK`. `KEY` is an idempotency key that the client chooses.

use std::collections::HashMap;
use std::error::Error;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use checked_raft::{CallError, Config, Service, State, block_on};
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
struct Locks {
    /// The owner of each lock, and its fencing token.
    held: HashMap<String, (String, u64)>,
    last_token: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Command {
    Lock { lock: String, owner: String },
    Unlock { lock: String, owner: String },
}

#[derive(Debug, Serialize, Deserialize)]
enum Answer {
    Granted { token: u64 },
    Released,
    Refused,
}

impl State for Locks {
    type Command = Command;
    type Answer = Answer;
    type Query = String;
    type Reply = Option<(String, u64)>;

    fn apply(&mut self, command: Command) -> Answer {
        match command {
            Command::Lock { lock, owner } if !self.held.contains_key(&lock) => {
                self.last_token += 1;
                self.held.insert(lock, (owner, self.last_token));
                Answer::Granted { token: self.last_token }
            }
            Command::Unlock { lock, owner }
                if self.held.get(&lock).is_some_and(|it| it.0 == owner) =>
            {
                self.held.remove(&lock);
                Answer::Released
            }
            _ => Answer::Refused,
        }
    }

    fn query(&self, lock: String) -> Option<(String, u64)> {
        self.held.get(&lock).cloned()
    }
}

fn config(id: u64) -> Config {
    let address = |id: u64| format!("127.0.0.1:{}", 7300 + id);
    let initial_members = [1, 2, 3].map(|id| (id, address(id)));
    Config::new("locks", id, format!("locks-data/{id}"), initial_members).address(address(id))
}

fn main() -> Result<(), Box<dyn Error>> {
    match std::env::args().nth(1).ok_or("usage: locks ID, or: locks init")?.as_str() {
        "init" => block_on(Service::<Locks>::bootstrap(config(1))).map_err(Box::from),
        id => run(id.parse()?),
    }
    .map_err(|error| error.to_string().into())
}

fn run(id: u64) -> Result<(), Box<dyn Error>> {
    let service = Service::<Locks>::start(config(id))?;
    block_on(service.join(Duration::from_mins(1)))?;

    let (clients, shared) =
        (TcpListener::bind(format!("127.0.0.1:{}", 7400 + id))?, service.clone());
    std::thread::spawn(move || {
        for client in clients.incoming().flatten() {
            let service = shared.clone();
            std::thread::spawn(move || serve(&service, &client));
        }
    });
    Ok(service.wait()?)
}

fn serve(service: &Service<Locks>, mut client: &TcpStream) -> std::io::Result<()> {
    for line in BufReader::new(client).lines() {
        let reply = block_on(reply(service, &line?));
        writeln!(client, "{}", reply.unwrap_or_else(|error| format!("error: {error}")))?;
    }
    Ok(())
}

async fn reply(service: &Service<Locks>, line: &str) -> Result<String, CallError> {
    use Command::{Lock, Unlock};
    let (key, command) = match line.split_whitespace().collect::<Vec<_>>()[..] {
        [key, "lock", lock, owner] => (key, Lock { lock: lock.into(), owner: owner.into() }),
        [key, "unlock", lock, owner] => (key, Unlock { lock: lock.into(), owner: owner.into() }),
        ["who", lock] => return Ok(format!("{:?}", service.query(lock.into()).await?)),
        _ => return Ok("usage: KEY lock|unlock LOCK OWNER, or: who LOCK".into()),
    };
    Ok(format!("{:?}", service.submit_as(key, command).await?))
}

#[test]
fn the_locks_are_the_same_on_every_server() {
    use checked_raft::proptest::prelude::*;

    let commands = prop_oneof![
        ("[ab]", "[xy]").prop_map(|(lock, owner)| Command::Lock { lock, owner }),
        ("[ab]", "[xy]").prop_map(|(lock, owner)| Command::Unlock { lock, owner }),
    ];
    checked_raft::check::<Locks>(commands, "[ab]");
}
