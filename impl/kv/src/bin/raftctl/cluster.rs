//! The servers to ask, and the statuses that they return.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use raft_kv::api::{Alarm, AlarmKind, Member, Replication, Status, Vote};
use raft_kv::client::{Address, Client, Error, Options, Tls};
use tokio::task::JoinSet;

use crate::args::{ClusterArgs, SessionArgs};
use crate::failure::Failure;

/// The addresses at which `raftd dev` serves clients.
const DEV: [&str; 3] = ["http://127.0.0.1:7101", "http://127.0.0.1:7102", "http://127.0.0.1:7103"];

/// The environment variable with the servers, for a command line without `--servers`.
const VARIABLE: &str = "RAFTCTL_SERVERS";

/// The servers to ask.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) servers: Vec<Address>,
    pub(crate) options: Options,
}

impl Cluster {
    pub(crate) fn new(args: ClusterArgs) -> Result<Cluster, Failure> {
        let servers = match args.servers {
            Some(servers) => servers,
            None => servers_by_default()?,
        };
        let identity = args.client_cert.as_deref().zip(args.client_key.as_deref());
        let tls = args.ca.as_deref().map(|ca| Tls::read(ca, identity)).transpose()?;
        let deadline = args.timeout.unwrap_or(Duration::from_secs(10));
        // A long timeout has to reach each attempt too, or a server with a slow disk could never answer in time.
        let request_timeout = deadline.min(Duration::from_secs(5)).max(deadline / 4);
        let options = Options { request_timeout, deadline, tls };
        Client::new(servers.clone(), options.clone())?;
        Ok(Cluster { servers, options })
    }

    pub(crate) fn client(&self) -> Result<Client, Failure> {
        Ok(Client::new(self.servers.clone(), self.options.clone())?)
    }

    /// Returns a client for a write. If a session is opened first, the write has the rest of the
    /// timeout.
    pub(crate) async fn writer(&self, args: &SessionArgs) -> Result<Client, Failure> {
        let began = Instant::now();
        let mut client = self.client()?;
        if args.session {
            client.open_session().await?;
            client.set_deadline(rest(self.options.deadline, began));
        }
        Ok(client)
    }

    /// Returns a client of one server only, at the addresses where it was `seen`, at its advertised address, or behind any of
    /// the given ones.
    pub(crate) fn client_of(&self, seen: &[ServerReply], id: u64) -> Result<Client, Failure> {
        let answered = seen.iter().filter(|it| it.id == Some(id) && it.status.is_ok());
        let advertised = seen.iter().filter_map(|server| {
            let member = server.status.as_ref().ok()?.members.iter().find(|it| it.id == id)?;
            as_address(&member.client_address, &server.address)
        });
        let mut addresses: Vec<_> =
            answered.map(|it| it.address.clone()).chain(advertised).collect();
        let status = statuses(seen)
            .next()
            .filter(|_| !addresses.is_empty())
            .ok_or(Failure::NoServer { id })?;
        addresses.extend_from_slice(&self.servers);
        let mut distinct = BTreeSet::new();
        addresses.retain(|it| distinct.insert(it.clone()));
        let mut client = Client::new(addresses, self.options.clone())?;
        client.pin(&status.cluster, id);
        Ok(client)
    }

    /// Asks all servers, including those that only other servers list. Each of up to three looks waits for
    /// `poll_timeout`, but at least for a tenth of the timeout and at most for half of it.
    pub(crate) async fn survey(&self, poll_timeout: Duration) -> Vec<ServerReply> {
        let timeout = self.options.deadline;
        let mut poller = StatusPoller::new(self, poll_timeout.clamp(timeout / 10, timeout / 2));
        let mut seen = poller.look().await;
        // Behind a load balancer, the second look can miss the server that has answered the first.
        for _ in 0..2 {
            if poller.add_members(&seen) {
                seen = poller.look().await;
            }
        }
        seen
    }
}

/// Returns the rest of a time. The result is never zero, because a deadline of zero means one
/// attempt without a deadline.
pub(crate) fn rest(time: Duration, since: Instant) -> Duration {
    time.saturating_sub(since.elapsed()).max(Duration::from_millis(1))
}

impl ClusterArgs {
    /// Refuses options about servers in a mode in which no server is asked.
    pub(crate) fn refuse_without_effect(&self, mode: &'static str) -> Result<(), Failure> {
        let given = [
            ("--servers", self.servers.is_some()),
            ("--ca", self.ca.is_some()),
            ("--client-cert", self.client_cert.is_some()),
            ("--timeout", self.timeout.is_some()),
        ];
        match given.into_iter().find(|(_, given)| *given) {
            Some((option, _)) => Err(Failure::NoEffect { option, mode }),
            None => Ok(()),
        }
    }
}

fn servers_by_default() -> Result<Vec<Address>, Failure> {
    let text = std::env::var(VARIABLE).unwrap_or_default();
    let text = if text.trim().is_empty() { DEV.join(",") } else { text };
    text.split(',').map(|server| server.parse().map_err(Failure::Variable)).collect()
}

/// The answer of one server.
#[derive(Debug)]
pub(crate) struct ServerReply {
    pub(crate) address: Address,
    /// The id of the server, from its own answer or from that of another server.
    pub(crate) id: Option<u64>,
    pub(crate) status: Result<Status, Error>,
}

impl ServerReply {
    pub(crate) fn new(address: Address, status: Result<Status, Error>) -> ServerReply {
        ServerReply { address, id: status.as_ref().ok().map(|it| it.id), status }
    }

    fn findings(&self) -> impl Iterator<Item = &Alarm> {
        self.status.iter().flat_map(|it| &it.findings)
    }

    /// Returns a name such as `n1`, or the address if the server's id is not known.
    pub(crate) fn name(&self) -> String {
        self.id.map_or_else(|| self.address.to_string(), |id| format!("n{id}"))
    }

    pub(crate) fn role(&self) -> &str {
        self.status.as_ref().map_or("unreachable", |status| &status.role)
    }
}

/// Asks servers repeatedly, on connections that it keeps open.
pub(crate) struct StatusPoller {
    clients: Vec<(Address, Client)>,
    options: Options,
    /// The servers that have answered at each address. An address with several is a load balancer.
    ids: BTreeMap<Address, BTreeSet<u64>>,
}

impl StatusPoller {
    pub(crate) fn new(cluster: &Cluster, poll_timeout: Duration) -> StatusPoller {
        let request_timeout = poll_timeout.min(cluster.options.request_timeout);
        let tls = cluster.options.tls.clone();
        // There is only one attempt, because the poller must show that a server is unreachable.
        let options = Options { request_timeout, deadline: Duration::ZERO, tls };
        let mut poller = StatusPoller { clients: Vec::new(), options, ids: BTreeMap::new() };
        for server in &cluster.servers {
            poller.add(server.clone());
        }
        poller
    }

    fn add(&mut self, server: Address) {
        if self.clients.iter().all(|(known, _)| *known != server)
            && let Ok(client) = Client::new(vec![server.clone()], self.options.clone())
        {
            self.clients.push((server, client));
        }
    }

    /// Adds the servers that did not answer, but that other servers list. Returns whether any
    /// server was added.
    pub(crate) fn add_members(&mut self, seen: &[ServerReply]) -> bool {
        let before = self.clients.len();
        let answered: Vec<u64> = statuses(seen).map(|status| status.id).collect();
        for (status, address) in
            seen.iter().filter_map(|s| Some((s.status.as_ref().ok()?, &s.address)))
        {
            let others = status.members.iter().filter(|member| !answered.contains(&member.id));
            for member in others {
                if let Some(server) = as_address(&member.client_address, address) {
                    self.add(server);
                }
            }
        }
        self.clients.len() > before
    }

    /// Asks all servers at the same time.
    pub(crate) async fn look(&mut self) -> Vec<ServerReply> {
        let mut asking = JoinSet::new();
        for (place, (address, mut client)) in self.clients.drain(..).enumerate() {
            asking.spawn(async move {
                let status = client.status().await;
                (place, address, client, status)
            });
        }
        let mut answers = asking.join_all().await;
        answers.sort_by_key(|(place, ..)| *place);
        let mut seen = Vec::new();
        for (_, address, client, status) in answers {
            self.clients.push((address.clone(), client));
            seen.push(ServerReply::new(address, status));
        }
        set_other_clusters_aside(&mut seen);
        self.drop_balanced_duplicates(&mut seen);
        name_the_silent(&mut seen);
        seen.sort_by_key(|server| (server.id.is_none(), server.id));
        seen
    }

    fn drop_balanced_duplicates(&mut self, seen: &mut Vec<ServerReply>) {
        for server in &*seen {
            self.ids.entry(server.address.clone()).or_default().extend(server.id);
        }
        let is_direct = |server: &ServerReply| self.ids[&server.address].len() <= 1;
        let direct: Vec<u64> =
            seen.iter().filter(|it| is_direct(it)).filter_map(|it| it.id).collect();
        seen.retain(|it| is_direct(it) || it.id.is_none_or(|id| !direct.contains(&id)));
    }
}

/// Discards the answers from other clusters than the one that most servers belong to, or else the first server.
/// Their ids and terms would pass for those of members.
pub(crate) fn set_other_clusters_aside(seen: &mut [ServerReply]) {
    let names: Vec<String> = statuses(seen).map(|status| status.cluster.clone()).collect();
    let servers = |name: &&String| names.iter().filter(|other| other == name).count();
    let Some(ours) = names.iter().rev().max_by_key(servers) else { return };
    for server in seen {
        if let Ok(Status { id, cluster, .. }) = &server.status
            && cluster != ours
        {
            let reason = format!(
                "this address belongs to n{id} of cluster \"{cluster}\", not to \
                     cluster \"{ours}\""
            );
            *server = ServerReply::new(
                server.address.clone(),
                Err(Error::Unavailable { waited: Duration::ZERO, reason }),
            );
        }
    }
}

/// Returns the alarms of all servers, without duplicates.
pub(crate) fn alarms(seen: &[ServerReply]) -> impl Iterator<Item = &Alarm> {
    let all = seen.iter().flat_map(ServerReply::findings);
    all.map(|alarm| ((alarm.server, alarm.kind), alarm)).collect::<BTreeMap<_, _>>().into_values()
}

/// Sets the ids of servers that did not answer, from the answers of the others.
fn name_the_silent(seen: &mut [ServerReply]) {
    let named = |address: &Address| {
        let members = statuses(seen).flat_map(|status| &status.members);
        let mut ids = members.filter_map(|member| {
            let same = as_address(&member.client_address, address).as_ref() == Some(address);
            same.then_some(member.id)
        });
        ids.next()
    };
    let ids: Vec<_> = seen.iter().map(|s| s.id.or_else(|| named(&s.address))).collect();
    for (server, id) in seen.iter_mut().zip(ids) {
        server.id = id;
    }
}

/// Parses an address that a server lists. If it has no scheme, it gets the scheme of `like`, the
/// address at which that server was reached.
fn as_address(text: &str, like: &Address) -> Option<Address> {
    let scheme = if like.is_secure() { "https" } else { "http" };
    let whole = if text.contains("://") { text.to_owned() } else { format!("{scheme}://{text}") };
    whole.parse().ok()
}

/// Returns the statuses of the servers that answered.
pub(crate) fn statuses(seen: &[ServerReply]) -> impl Iterator<Item = &Status> {
    seen.iter().filter_map(|server| server.status.as_ref().ok())
}

/// A leader, and the number of voters that agree on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Agreement<'s> {
    pub(crate) leader: &'s Status,
    pub(crate) agreeing: usize,
    pub(crate) servers: usize,
}

impl<'s> Agreement<'s> {
    /// Returns the leader of the latest term, and the number of servers that agree on it.
    pub(crate) fn of(seen: &'s [ServerReply]) -> Option<Agreement<'s>> {
        let leaders = statuses(seen).filter(|status| status.role == "leader");
        let leader = leaders.max_by_key(|status| status.term)?;
        let voters: Vec<u64> =
            leader.members.iter().filter(|it| it.vote == Vote::Votes).map(|it| it.id).collect();
        let agrees = |status: &&Status| {
            voters.contains(&status.id)
                && status.members.iter().any(|member| member.id == leader.id)
                && status.term == leader.term
                && (status.id == leader.id || status.leader == Some(leader.id))
        };
        let ids: BTreeSet<u64> = statuses(seen).filter(agrees).map(|status| status.id).collect();
        Some(Agreement { leader, agreeing: ids.len(), servers: voters.len() })
    }

    pub(crate) fn is_majority(&self) -> bool {
        self.agreeing > self.servers / 2
    }
}

/// A server that another server refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refused {
    pub(crate) server: u64,
    pub(crate) by: u64,
    pub(crate) reason: String,
}

/// Returns the refusals between servers, each once, according to the servers that answered.
pub(crate) fn refusals(seen: &[ServerReply]) -> Vec<Refused> {
    let mut found: Vec<Refused> = Vec::new();
    for status in statuses(seen) {
        for member in &status.members {
            let here = member.refused.clone().map(|reason| (member.id, status.id, reason));
            let there = member.refuses.clone().map(|reason| (status.id, member.id, reason));
            for (server, by, reason) in here.into_iter().chain(there) {
                if found.iter().all(|known| (known.server, known.by) != (server, by)) {
                    found.push(Refused { server, by, reason });
                }
            }
        }
    }
    found.sort_by_key(|refused| (refused.server, refused.by));
    found
}

/// Returns the voters that reduce the redundancy, with a word about each: those that the leader does not
/// report as current, those that did not answer, the members that refuse the leader, and the members that
/// are refused by a member outside this list. If a server in this list refuses another member, that
/// does not count, and neither does a refusal of or by a server that is no member any more.
pub(crate) fn deficient(seen: &[ServerReply], leader: &Status) -> BTreeMap<u64, &'static str> {
    let votes = |member: &&Member| member.vote == Vote::Votes;
    let others = leader.members.iter().filter(votes).filter(|member| member.id != leader.id);
    // A server that has moved may have been asked at its former address as well.
    let is_silent = |id| {
        seen.iter().any(|server| server.id == Some(id))
            && statuses(seen).all(|status| status.id != id)
    };
    let mut found: BTreeMap<u64, &'static str> = others
        .filter_map(|member| match member.replication {
            Some(Replication::Current) if is_silent(member.id) => Some((member.id, "unreachable")),
            Some(Replication::Current) => None,
            other => Some((member.id, word(other))),
        })
        .collect();
    let restoring = statuses(seen).filter(|status| status.applied_index < status.snapshot_index);
    found.extend(restoring.map(|status| (status.id, "restoring a snapshot")));
    let differing = alarms(seen).filter(|alarm| alarm.kind.is_divergence());
    found.extend(differing.map(|alarm| (alarm.server, "diverged")));
    let is_member = |id| leader.members.iter().any(|member| member.id == id);
    let (leaders, others): (Vec<_>, Vec<_>) = refusals(seen)
        .into_iter()
        .filter(|refused| is_member(refused.server) && is_member(refused.by))
        .partition(|refused| refused.server == leader.id);
    for refused in leaders {
        found.entry(refused.by).or_insert("refusing the leader");
    }
    for refused in others {
        if !found.contains_key(&refused.by) {
            found.insert(refused.server, "refused");
        }
    }
    // Followers that do not reach each other elect nobody when the leader stops.
    let is_voter = |id| leader.members.iter().filter(votes).any(|member| member.id == id);
    for server in seen {
        let is_healthy = server.id.is_some_and(|id| is_voter(id) && !found.contains_key(&id));
        for alarm in server.findings().filter(|it| is_healthy && it.kind == AlarmKind::NotReached) {
            found.entry(alarm.server).or_insert("not reached by all");
        }
    }
    found.retain(|id, _| is_voter(*id));
    found
}

/// Returns the state of a replication as a word for people.
pub(crate) fn word(replication: Option<Replication>) -> &'static str {
    match replication {
        Some(Replication::Current) => "current",
        Some(Replication::Behind) => "behind",
        Some(Replication::Silent) => "silent",
        Some(Replication::Snapshot) => "being sent a snapshot",
        Some(Replication::Refused) => "refused",
        None => "unknown",
    }
}

/// Returns the servers with a word about each, such as `n2 is silent, n3 is refused`.
pub(crate) fn in_words(deficient: &BTreeMap<u64, &'static str>) -> String {
    let words: Vec<_> = deficient.iter().map(|(id, word)| format!("n{id} is {word}")).collect();
    words.join(", ")
}

/// Returns the answer of the leader on which a majority agrees.
pub(crate) fn leader(seen: &[ServerReply]) -> Option<&ServerReply> {
    let agreement = Agreement::of(seen).filter(Agreement::is_majority)?;
    seen.iter().find(|server| server.status.is_ok() && server.id == Some(agreement.leader.id))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options_for(timeout: Duration) -> Options {
        let args = ClusterArgs {
            servers: Some(vec![DEV[0].parse().expect("an address")]),
            ca: None,
            client_cert: None,
            client_key: None,
            timeout: Some(timeout),
        };
        Cluster::new(args).expect("valid options").options
    }

    #[test]
    fn the_timeout_option_is_the_deadline_of_the_client() {
        let timeout = Duration::from_secs(3);
        assert_eq!(options_for(timeout).deadline, timeout);
    }

    #[test]
    fn a_long_timeout_lengthens_each_attempt() {
        let attempt = |seconds| options_for(Duration::from_secs(seconds)).request_timeout.as_secs();
        assert_eq!([3, 10, 20, 120].map(attempt), [3, 5, 5, 30]);
    }
}
