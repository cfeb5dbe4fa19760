//! A queue of jobs on redb, in three processes: `cargo run -p checked-raft --example queue`.
//!
//! It starts itself three times. Type `init` once, to create the cluster. Other lines go to a server: `1 push a job`, `2 pop`,
//! `3 length`. `kill 2` kills a server and starts it again. The data is in `queue-data`.

mod state;

use std::error::Error;
use std::io::{Write, stdin};
use std::process::{Child, Stdio};

use checked_raft::{Config, Service, block_on};
use state::{Command, Queue};

fn main() -> Result<(), Box<dyn Error>> {
    match std::env::args().nth(1) {
        Some(id) => serve(id.parse()?),
        None => pass_lines_on(),
    }
}

fn config(id: u64) -> Config {
    let founders = [1, 2, 3].map(|id| (id, format!("127.0.0.1:{}", 7310 + id)));
    Config::new("queue", id, format!("queue-data/{id}"), founders)
}

/// Runs one server, until its input ends.
fn serve(id: u64) -> Result<(), Box<dyn Error>> {
    let queue = Service::<Queue>::start(config(id)).map_err(|error| error.to_string())?;
    for line in stdin().lines() {
        let line = line?;
        let reply = match line.split_once(' ').unwrap_or((&line, "")) {
            ("push", job) => {
                block_on(queue.submit(Command::Push(job.into()))).map(|_| "pushed".into())
            }
            ("pop", "") => block_on(queue.submit(Command::Pop)).map(|job| format!("{job:?}")),
            ("length", "") => block_on(queue.query(())).map(|length| length.to_string()),
            _ => Ok("usage: push JOB, pop, or length".into()),
        };
        println!("server {id}: {}", reply.unwrap_or_else(|error| error.to_string()));
    }
    Ok(queue.stop()?)
}

fn start(id: usize) -> std::io::Result<Child> {
    let mut server = std::process::Command::new(std::env::current_exe()?);
    server.arg(id.to_string()).stdin(Stdio::piped()).spawn()
}

fn pass_lines_on() -> Result<(), Box<dyn Error>> {
    let mut servers = [start(1)?, start(2)?, start(3)?];
    let place = |id: &str| ["1", "2", "3"].iter().position(|known| *known == id);
    for line in stdin().lines() {
        let line = line?;
        let (first, rest) = line.split_once(' ').unwrap_or_default();
        if line == "init" {
            let created = block_on(Service::<Queue>::bootstrap(config(1)));
            println!("{}", created.map_or_else(|error| error.to_string(), |()| "created".into()));
        } else if let ("kill", Some(place)) = (first, place(rest)) {
            servers[place].kill()?;
            servers[place].wait()?;
            servers[place] = start(place + 1)?;
        } else if let Some(input) = place(first).and_then(|place| servers[place].stdin.as_mut()) {
            writeln!(input, "{rest}")?;
        } else {
            println!("usage: init, ID push JOB, ID pop, ID length, or kill ID; the ids are 1 to 3");
        }
    }
    for server in &mut servers {
        server.wait()?;
    }
    Ok(())
}
