//! Connects raft.rs to the checker: `raftcheck hunt target/debug/driver`. Put your Raft in its place.

mod raft;
mod raftdriver;

use raft::{Message, Position, Raft, Stable, Surroundings};
use raftdriver::{About, Entry, Follower, Host, Input, Role, Sent, Server, View};

/// The disk, the network and the state machine of a server.
struct Around {
    host: Host,
    commands: Vec<String>,
}

impl Surroundings for Around {
    fn save(&mut self, stable: &Stable) {
        self.host.store("raft", stable);
    }

    fn send(&mut self, to: u64, term: u64, message: Message) {
        let text = words(term, &message);
        let message = serde_json::to_string(&(term, message)).unwrap();
        self.host.send(Sent { to, message, term: Some(term), text, answers: None });
    }

    fn apply(&mut self, command: &str) {
        self.commands.push(command.to_owned());
    }
}

/// Starts a server from the host's disk, also after a crash.
fn start(host: Host) -> Raft<Around> {
    let (stable, servers) = (host.load("raft").unwrap_or_default(), host.servers.clone());
    Raft::new(host.id, &servers, stable, Around { host, commands: Vec::new() })
}

impl Server for Raft<Around> {
    fn step(&mut self, input: Input) {
        match input {
            Input::Receive { from, message, .. } => {
                let (term, message) = serde_json::from_str(&message).unwrap();
                self.receive(from, term, message);
            }
            Input::ElectionTimeout => self.election_timeout(),
            Input::Heartbeat => self.heartbeat(),
            Input::Propose { command } => self.propose(Some(command)),
            _ => {} // Yours may also have snapshots, reads, transfers and changes of the members.
        }
    }

    fn view(&self) -> View {
        let entry = |(term, command)| Entry { term, command, ..Entry::default() };
        let view = View {
            term: self.stable.term,
            voted_for: self.stable.voted_for,
            log: self.stable.log.iter().cloned().map(entry).collect(),
            commit: self.commit as u64,
            applied: self.commit as u64,
            commands: self.around.commands.clone(),
            ..View::default()
        };
        match &self.role {
            raft::Role::Follower => view,
            raft::Role::Candidate { votes } => {
                View { role: Role::Candidate, ..view }.with("votes", votes)
            }
            raft::Role::Leader { followers } => {
                let followers = followers.iter().map(|(peer, it)| {
                    (*peer, Follower { matched: it.matched as u64, next: it.next as u64 })
                });
                View { role: Role::Leader, followers: followers.collect(), ..view }
            }
        }
    }
}

/// Returns a message as tables show it. A driver works without this.
fn words(term: u64, message: &Message) -> String {
    let position = |(term, index): &Position| match index {
        0 => "start".to_owned(),
        _ => format!("{index}@{term}"),
    };
    match message {
        Message::RequestVote { last } => format!("vote? t{term} log {}", position(last)),
        Message::Vote => format!("vote t{term}"),
        Message::Append { previous, entries, commit } => {
            let entry = |it: &raft::Entry| format!("{}{}", it.1.as_deref().unwrap_or("-"), it.0);
            let entries = entries.iter().map(entry).collect::<Vec<_>>().join(" ");
            format!("append t{term} {}+[{entries}] c{commit}", position(previous))
        }
        Message::Ack { index } => format!("ack {index} t{term}"),
        Message::Refusal { index } => format!("no {index} t{term}"),
        Message::Stale => format!("stale t{term}"),
    }
}

fn main() -> std::io::Result<()> {
    raftdriver::serve(&About { name: "a small Raft in Rust".into(), ..About::default() }, start)
}
