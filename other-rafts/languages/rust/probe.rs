//! The server of ../vectors.txt.

mod raftdriver;

use raftdriver::{
    About, Entry, Follower, Host, Input, Members, Offers, Role, Sent, Server, Snapshot, Timing,
    View,
};

struct Probe {
    host: Host,
    seen: Vec<String>,
    is_full: bool,
    /// The name and the order of each job.
    jobs: Vec<(String, String)>,
    /// The time until the timer, and its order.
    alarm: Option<(u64, String)>,
}

impl Probe {
    fn start(host: Host) -> Probe {
        let verb = if host.is_joiner() { "join" } else { "start" };
        let seen = vec![format!("{verb} {} of {}", host.id, host.servers.len())];
        let mut probe = Probe { host, seen, is_full: false, jobs: vec![], alarm: None };
        match probe.host.load::<String>("b").as_deref() {
            Some("greet") => probe.obey(1, "send 1 back"),
            Some("load") => probe.obey(1, "job write 0 try load send 1 loaded"),
            _ => {}
        }
        probe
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
            [how @ ("job" | "anyjob"), kind, id, ref rest @ ..] => {
                let name = format!("{kind} {id}");
                (if how == "job" { Host::job } else { Host::job_in_any_order })(host, &name);
                self.jobs.push((name, rest.join(" ")));
            }
            ["try", operation, ref rest @ ..] => {
                if !host.fails(operation) {
                    self.obey(from, &rest.join(" "));
                }
            }
            ["timer", ms, ref rest @ ..] => self.alarm = Some((number(ms), rest.join(" "))),
            ["done", command] => host.done(command),
            ["refused", command] => host.refused(command),
            ["unknown", command] => host.unknown(command),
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

    fn end_job(&mut self, name: &str) {
        let (_, order) = self.jobs.remove(self.jobs.iter().position(|it| it.0 == name).unwrap());
        self.obey(0, &order);
    }

    fn wait(&mut self, ms: u64) {
        self.seen.push(format!("wait {ms}"));
        match self.alarm.take() {
            Some((left, order)) if left == ms => self.obey(0, &order),
            alarm => self.alarm = alarm.map(|(left, order)| (left - ms, order)),
        }
    }

    fn timer(&self) -> Option<u64> {
        self.alarm.as_ref().map(|it| it.0)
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
    if std::env::args().len() == 1 {
        return raftdriver::serve(&about, Probe::start);
    }
    let offers = Offers {
        jobs: vec!["write".into(), "apply".into()],
        errors: true,
        joining: true,
        outcomes: true,
        retries: true,
        learners_campaign: true,
        any_server: true,
        clock: Some(Timing { election_timeout: 300, drift: Some(10), recovery: Some(20) }),
        threads: true,
    };
    raftdriver::serve_offering(&about, &offers, Probe::start)
}
