//! The server of ../vectors.txt.

mod raftdriver;

use raftdriver::{
    About, Entry, Follower, Host, Input, Members, Role, Sent, Server, Snapshot, View,
};

struct Probe {
    host: Host,
    seen: Vec<String>,
    is_full: bool,
}

impl Probe {
    fn start(host: Host) -> Probe {
        if host.load::<String>("b").is_some_and(|it| it == "greet") {
            host.send(Sent { to: 1, message: "back".into(), ..Sent::default() });
        }
        let seen = vec![format!("start {} of {}", host.id, host.servers.len())];
        Probe { host, seen, is_full: false }
    }

    fn obey(&mut self, from: u64, order: &str) {
        let (host, number) = (&self.host, |text: &str| text.parse().unwrap());
        match order.split(' ').collect::<Vec<_>>()[..] {
            ["store", key, value] => host.store(key, &value),
            ["send", to, text] => {
                host.send(Sent { to: number(to), message: text.into(), ..Sent::default() });
            }
            ["answer", message] => {
                let (text, answers) = ("in words".into(), Some(order.into()));
                host.send(Sent { to: from, message: message.into(), term: Some(7), text, answers });
            }
            ["read", id, index] => host.answer_read(number(id), number(index)),
            ["refuse", id] => host.refuse_read(number(id)),
            ["broken", name, text] => host.broken(name, text),
            ["print", text] => println!("{text}"),
            ["panic", text] => panic!("{text}"),
            ["full"] => self.is_full = true,
            _ => assert_ne!(order, "assert"),
        }
    }
}

impl Server for Probe {
    fn step(&mut self, input: Input) {
        let digits = |ids: Vec<u64>| ids.iter().map(u64::to_string).collect::<String>();
        let seen = match input {
            Input::Receive { from, message, .. } => {
                return message.split(';').for_each(|order| self.obey(from, order));
            }
            Input::Fail { to, .. } => format!("disconnect {to}"),
            Input::ElectionTimeout => "election_timeout".into(),
            Input::Heartbeat => "heartbeat".into(),
            Input::Propose { command } => format!("propose {command}"),
            Input::Snapshot => "snapshot".into(),
            Input::Read { id } => format!("read {id}"),
            Input::Transfer { to } => format!("transfer {to}"),
            Input::EndTransfer => "end_transfer".into(),
            Input::ChangeMembers { voters, learners } => {
                format!("change_members {}+{}", digits(voters), digits(learners))
            }
            Input::CheckQuorum => "check_quorum".into(),
            Input::LeaderSilent => "leader_silent".into(),
            Input::Restart { .. } => "restart".into(),
        };
        self.seen.push(seen);
    }

    fn view(&self) -> View {
        let stored = |key: &str| (key.into(), self.host.load(key).unwrap_or_default());
        let (commands, more) = (self.seen.clone(), ["a", "b"].map(stored).into());
        if self.is_full { full() } else { View { commands, more, ..View::default() } }
    }
}

fn full() -> View {
    let members = |old_voters, learners| Some(Members { voters: vec![1, 2], old_voters, learners });
    View {
        term: 3,
        voted_for: Some(2),
        role: Role::Leader,
        leader: Some(2),
        snapshot: Snapshot { index: 4, term: 1, members: members(vec![1, 2, 3], vec![]) },
        log: vec![
            Entry { term: 2, ..Entry::default() },
            Entry { term: 2, command: Some("a".into()), ..Entry::default() },
            Entry {
                term: 3,
                command: None,
                members: members(vec![1], vec![3]),
                when_applied: true,
            },
        ],
        commit: 6,
        applied: 5,
        commands: vec!["z".into()],
        followers: [(1, Follower { matched: 6, next: 8 })].into(),
        ..View::default()
    }
}

fn main() -> std::io::Result<()> {
    let about = About { name: "probe".into(), limits: vec!["a limit".into()], ordered: true };
    raftdriver::serve(&about, Probe::start)
}
