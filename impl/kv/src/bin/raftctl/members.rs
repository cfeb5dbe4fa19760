//! `raftctl member`: shows and changes the members of the cluster.

use std::time::{Duration, Instant};

use raft_cli::json::JsonArgs;
use raft_cli::progress::Progress;
use raft_kv::api::{Member, Members, NewMember, Outcome, Vote};
use raft_kv::client::{Client, Error};
use serde::Serialize;

use crate::args::{AddressArgs, MemberArgs, MemberCommand};
use crate::cluster::{Cluster, leader, word};
use crate::failure::{Exit, Failure};
use crate::output;

/// The time between two attempts to promote a server that catches up.
const PAUSE: Duration = Duration::from_millis(100);

/// What shows whether a change has taken effect.
const HOW_TO_CHECK: &str =
    "`raftctl member list` shows the members; the command is idempotent and safe to retry";

/// The JSON report of `member list`.
#[derive(Serialize)]
struct Json<'a> {
    leader: u64,
    /// Whether a change of the members is not complete.
    changing: bool,
    members: &'a [Member],
}

pub(crate) async fn run(cluster: &Cluster, args: MemberArgs) -> Result<Exit, Failure> {
    let mut client = cluster.client()?;
    client.force_member_changes(args.force);
    match args.command {
        MemberCommand::List { json } => return list(cluster, &json).await,
        MemberCommand::Add { server, addresses } => {
            let members = client.add_member(server, &addresses.into()).await.map_err(failed)?;
            let learns = members.learners.contains(&server);
            let state = if learns {
                format!("is a learner. Run `raftctl member promote {server}` to make it a voter")
            } else {
                "is a member at that address".to_owned()
            };
            output::print(&format!("n{server} {state}.\n"))?;
        }
        MemberCommand::Promote { server, patience } => {
            let promoted = promote(cluster, &mut client, server, None, patience.patience).await;
            let members = promoted.map_err(failed)?;
            output::print(&format!("n{server} is a voter. {}\n", voters(&members)))?;
        }
        MemberCommand::Remove { server } => {
            let members = client.remove_member(server).await.map_err(failed)?;
            output::print(&format!(
                "n{server} was removed and can be stopped. {}\n",
                voters(&members)
            ))?;
        }
        MemberCommand::Replace { old, new, addresses, patience } => {
            client.add_member(new, &addresses.into()).await.map_err(failed)?;
            let promoted = promote(cluster, &mut client, new, Some(old), patience.patience).await;
            let members = promoted.map_err(|error| match error.outcome() {
                Outcome::Unknown => failed(error),
                Outcome::NotDone => Failure::HalfReplaced { old, new, error },
            })?;
            let voters = voters(&members);
            output::print(&format!(
                "n{new} replaced n{old}, which can now be stopped. {voters}\n"
            ))?;
        }
    }
    Ok(Exit::Fine)
}

impl From<AddressArgs> for NewMember {
    fn from(AddressArgs { peer, client }: AddressArgs) -> NewMember {
        NewMember { peer_address: peer, client_address: client }
    }
}

fn failed(error: Error) -> Failure {
    Failure::of_operator(error, HOW_TO_CHECK)
}

fn voters(members: &Members) -> String {
    let ids: Vec<String> = members.voters.iter().map(|id| format!("n{id}")).collect();
    format!("The voters are {}.", ids.join(" "))
}

/// Lets a server vote as soon as it has caught up.
async fn promote(
    cluster: &Cluster,
    client: &mut Client,
    server: u64,
    replaces: Option<u64>,
    time_limit: Duration,
) -> Result<Members, Error> {
    let began = Instant::now();
    let mut progress = Progress::new();
    // Whether an earlier attempt may have been done.
    let mut doubt = false;
    loop {
        match client.promote_member(server, replaces).await {
            Err(Error::Refused { failure, .. })
                if failure.error == "not_caught_up" && began.elapsed() < time_limit =>
            {
                doubt |= failure.outcome == Outcome::Unknown;
            }
            result => {
                progress.clear();
                return result.map_err(|error| if doubt { error.in_doubt() } else { error });
            }
        }
        progress.show(catching_up(cluster, server).await, None);
        tokio::time::sleep(PAUSE).await;
    }
}

/// Describes how far a server has caught up.
async fn catching_up(cluster: &Cluster, server: u64) -> String {
    let seen = cluster.survey(Duration::from_secs(1)).await;
    let status = leader(&seen).and_then(|leader| leader.status.as_ref().ok());
    let member = status.and_then(|status| status.members.iter().find(|member| member.id == server));
    match member {
        Some(Member { replication, lag: Some(lag), .. }) => {
            let (state, lag) = (word(*replication), output::count(*lag));
            format!("waiting for n{server} to catch up: {state}, lag of {lag} entries")
        }
        _ => format!("waiting for n{server} to catch up"),
    }
}

async fn list(cluster: &Cluster, json: &JsonArgs) -> Result<Exit, Failure> {
    let (mut out, results) = json.open()?;
    let seen = cluster.survey(Duration::from_secs(2)).await;
    let status = leader(&seen).and_then(|leader| leader.status.as_ref().ok());
    let status = status.ok_or(Failure::NoLeader)?;
    let changing = status.changing_members;
    results.write(&Json { leader: status.id, changing, members: &status.members })?;
    let mut table = output::table(&["id", "", "state", "peer address", "client address"], &[]);
    for member in &status.members {
        let vote = match member.vote {
            Vote::Votes => "voter",
            Vote::Learns => "learner",
            Vote::Leaves => "leaving",
        };
        let state = if member.id == status.id { "leader" } else { word(member.replication) };
        let Member { id, peer_address, client_address, .. } = member;
        table.add_row([&format!("n{id}"), vote, state, peer_address, client_address]);
    }
    out.print(&output::lines(&table));
    if changing {
        out.print("\nA membership change is in progress.\n");
    }
    out.finish()?;
    Ok(Exit::Fine)
}
