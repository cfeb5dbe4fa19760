//! `raftctl status`: shows the statuses of the servers.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use raft_kv::api::{Alarm, AlarmKind, Comparison, Replication, Status, Vote};
use raft_kv::client::Error;
use serde::Serialize;

use crate::args::StatusArgs;
use crate::cluster::{
    Agreement, Cluster, Refused, ServerReply, alarms, deficient, in_words, refusals, statuses, word,
};
use crate::failure::{Exit, Failure};
use crate::output;

/// The JSON report.
#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent verdicts")]
struct Json<'a> {
    leader: Option<u64>,
    term: Option<u64>,
    majority_agrees: bool,
    /// Whether a majority agrees on a leader, and every other member is current.
    redundant: bool,
    /// Whether data differs, is damaged or cannot be stored.
    data_at_risk: bool,
    /// Whether the leader refuses writes for lack of space, or commits none.
    writes_fail: bool,
    /// The members of which any one can be stopped now.
    may_restart: Vec<u64>,
    findings: Vec<&'a Alarm>,
    servers: Vec<JsonServer<'a>>,
}

#[derive(Serialize)]
struct JsonServer<'a> {
    address: String,
    id: Option<u64>,
    status: Option<&'a Status>,
    error: Option<String>,
}

pub(crate) async fn run(cluster: &Cluster, args: &StatusArgs) -> Result<Exit, Failure> {
    let (mut out, results) = args.json.open()?;
    let seen = cluster.survey(Duration::from_secs(2)).await;
    let agreement = Agreement::of(&seen);
    results.write(&json(&seen, agreement))?;
    out.print(&report(&seen, agreement));
    out.finish()?;
    let is_fine = match args.may_restart {
        Some(id) => may_restart(&seen, agreement).contains(&id),
        None => is_healthy(&seen, agreement),
    };
    Ok(if is_fine { Exit::Fine } else { Exit::No })
}

fn is_healthy(seen: &[ServerReply], agreement: Option<Agreement>) -> bool {
    is_redundant(seen, agreement) && risks(seen).next().is_none() && !writes_fail(seen, agreement)
}

/// Returns the kinds of the alarms that say that data is at risk now. One about damage outlasts the repair.
fn risks(seen: &[ServerReply]) -> impl Iterator<Item = AlarmKind> {
    let is_repaired = |alarm: &&Alarm| {
        matches!(alarm.kind, AlarmKind::DiskDamaged | AlarmKind::SnapshotDamaged)
            && statuses(seen).any(|it| it.id == alarm.server && it.damaged == Some(false))
    };
    alarms(seen)
        .filter(move |it| !is_repaired(it))
        .map(|it| it.kind)
        .filter(|it| it.concerns_data())
}

/// Returns whether a restart can make a risk worse. A disk that takes no snapshot may need one to be enlarged.
fn is_restart_risky(seen: &[ServerReply]) -> bool {
    risks(seen).any(|it| !matches!(it, AlarmKind::LogFull | AlarmKind::SnapshotFailed))
}

fn writes_fail(seen: &[ServerReply], agreement: Option<Agreement>) -> bool {
    agreement.is_some_and(|it| it.leader.no_space.is_some())
        || alarms(seen).any(|it| it.kind == AlarmKind::CommitStalled)
}

/// Returns whether a majority agrees on a leader, and no member reduces the redundancy.
fn is_redundant(seen: &[ServerReply], agreement: Option<Agreement>) -> bool {
    agreement.is_some_and(|it| it.is_majority() && deficient(seen, it.leader).is_empty())
}

fn report(seen: &[ServerReply], agreement: Option<Agreement>) -> String {
    let followers = agreement.map_or_default(|it| followers(seen, it.leader));
    table(seen) + &followers + &summary(seen, agreement) + &advice(seen, agreement)
}

/// Returns the members without which a majority of the voters still does its part.
fn may_restart(seen: &[ServerReply], agreement: Option<Agreement>) -> Vec<u64> {
    let is_stable =
        |it: &Agreement| it.is_majority() && !it.leader.changing_members && !is_restart_risky(seen);
    let Some(Agreement { leader, servers, .. }) = agreement.filter(is_stable) else {
        return Vec::new();
    };
    let mut lost = deficient(seen, leader);
    // While no write succeeds anyway, a follower that only waits for space does its part.
    for alarm in
        alarms(seen).filter(|it| it.kind == AlarmKind::LowSpace && leader.no_space.is_some())
    {
        lost.retain(|id, why| *id != alarm.server || *why != word(Some(Replication::Behind)));
    }
    let healthy = leader
        .members
        .iter()
        .filter(|member| member.vote == Vote::Votes && !lost.contains_key(&member.id));
    let is_spare = |id: &u64| healthy.clone().filter(|other| other.id != *id).count() > servers / 2;
    leader.members.iter().map(|member| member.id).filter(is_spare).collect()
}

/// Says which servers may be restarted now.
fn advice(seen: &[ServerReply], agreement: Option<Agreement>) -> String {
    if is_restart_risky(seen) {
        return "DATA AT RISK: act on the alarms above before you restart any server.\n".to_owned();
    }
    let Some(Agreement { leader, .. }) = agreement.filter(Agreement::is_majority) else {
        return "Do not stop any server now. Start the servers that are down.\n".to_owned();
    };
    let spare = may_restart(seen, agreement);
    let names: Vec<String> = spare.iter().map(|id| format!("n{id}")).collect();
    wrapped(&match spare.len() {
        0 => "Do not stop any server now: the cluster could lose quorum.".to_owned(),
        all if all == leader.members.len() => "Any one server may be restarted now.".to_owned(),
        _ => format!(
            "Only {} may be restarted now: the others are needed for a majority.",
            names.join(" or ")
        ),
    })
}

fn wrapped(text: &str) -> String {
    textwrap::fill(text, textwrap::Options::new(100).subsequent_indent("    ")) + "\n"
}

/// Tells of a server's latest consistency check, if it has found all states equal.
fn equal_states(server: &ServerReply) -> Option<String> {
    let Comparison { index, servers, .. } = server.status.as_ref().ok()?.comparison.as_ref()?;
    let are_equal = servers.iter().all(|server| server.digest.is_some() && !server.differs);
    are_equal.then(|| format!("All servers had the same state at index {index}.\n"))
}

/// Returns a table of the other members, as the leader sees them.
fn followers(seen: &[ServerReply], leader: &Status) -> String {
    let others: Vec<_> = leader.members.iter().filter(|member| member.id != leader.id).collect();
    if others.is_empty() {
        return String::new();
    }
    let mut table = output::table(&["id", "last heard", "match", "lag", "state"], &[1, 2, 3]);
    let deficient = deficient(seen, leader);
    for member in others {
        let number = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), output::count);
        let state = deficient.get(&member.id).copied();
        let vote = match member.vote {
            Vote::Votes => "",
            Vote::Learns => ", learner",
            Vote::Leaves => ", leaving",
        };
        table.add_row(vec![
            format!("n{}", member.id),
            member.last_heard_ms.map_or_else(|| "never".to_owned(), ago),
            number(member.match_index),
            number(member.lag),
            state.unwrap_or_else(|| word(member.replication)).to_owned() + vote,
        ]);
    }
    format!("\nFollowers, as seen by n{}:\n{}", leader.id, output::lines(&table))
}

/// Formats the time since an event.
fn ago(milliseconds: u64) -> String {
    match milliseconds {
        0..1000 => format!("{milliseconds} ms"),
        1000..120_000 => format!("{}.{} s", milliseconds / 1000, milliseconds % 1000 / 100),
        120_000..7_200_000 => format!("{} min", milliseconds / 60_000),
        _ => format!("{} h", milliseconds / 3_600_000),
    }
}

fn table(seen: &[ServerReply]) -> String {
    let columns =
        ["id", "address", "role", "term", "leader", "last", "commit", "applied", "snapshot", "log"];
    let mut table = output::table(&columns, &[3, 5, 6, 7, 8, 9]);
    // After a restore, four whole indexes do not fit into a line.
    let long = statuses(seen).flat_map(indexes).filter(|index| *index >= 1_000_000_000_000);
    let base = long.min().map(|least| least - least % 1_000_000);
    let short = |index: u64| {
        base.and_then(|base| index.checked_sub(base))
            .map_or_else(|| index.to_string(), |rest| format!("+{rest}"))
    };
    for server in seen {
        let id = server.id.map_or_else(|| "?".to_owned(), |id| format!("n{id}"));
        let mut row = vec![id, server.address.to_string(), server.role().to_owned()];
        if let Ok(status) = &server.status {
            row.push(status.term.to_string());
            row.push(status.leader.map_or_else(|| "-".to_owned(), |id| format!("n{id}")));
            row.extend(indexes(status).map(short));
            row.push(output::bytes(status.log_bytes));
        } else {
            row.extend(["-"; 7].map(str::to_owned));
        }
        table.add_row(row);
    }
    let legend =
        base.map(|base| format!("Indexes with + are relative to {}.\n", output::count(base)));
    output::lines(&table) + &legend.unwrap_or_default()
}

/// Returns the indexes of the last, the committed and the applied entry and of the snapshot.
pub(crate) fn indexes(status: &Status) -> [u64; 4] {
    [status.last_index, status.commit_index, status.applied_index, status.snapshot_index]
}

/// Says which versions the servers run that have answered.
fn versions(seen: &[ServerReply]) -> String {
    let mut servers = BTreeMap::<_, Vec<_>>::new();
    for status in statuses(seen) {
        servers.entry(&status.program_version).or_default().push(format!("n{}", status.id));
    }
    let line = |(version, names): (_, Vec<_>)| {
        wrapped(&format!("Version {version} runs on {}.", names.join(", ")))
    };
    servers.into_iter().map(line).collect()
}

fn summary(seen: &[ServerReply], agreement: Option<Agreement>) -> String {
    let mut out = "\n".to_owned() + &versions(seen);
    for server in seen {
        if let Err(error) = &server.status {
            let _ = writeln!(out, "{}: {}", server.name(), reason(server, error));
        }
    }
    for Refused { server, by, reason } in refusals(seen) {
        out += &wrapped(&format!("n{by} rejects n{server}: {reason}"));
    }
    out.extend(alarms(seen).map(|alarm| wrapped(&alarm.message)));
    out.extend(crate::cluster::leader(seen).and_then(equal_states));
    let Some(Agreement { leader: leading, agreeing, servers }) = agreement else {
        return out + "NO LEADER: no reachable server is the leader.\n";
    };
    let (leader, term) = (leading.id, leading.term);
    for status in statuses(seen).filter(|status| status.role == "leader" && status.id != leader) {
        let _ = writeln!(out, "n{} is a stale leader from term {}", status.id, status.term);
    }
    if statuses(seen).any(|status| status.id == leader && status.changing_members) {
        out += "A membership change is in progress.\n";
    }
    for status in statuses(seen) {
        if let Some(target) = status.transfer_to {
            let _ = writeln!(out, "n{} is transferring leadership to n{target}.", status.id);
        }
        if status.draining {
            let _ = writeln!(out, "n{} is draining and will avoid leadership.", status.id);
        }
        if status.in_contact == Some(false) && status.leader.is_some() {
            let _ = writeln!(out, "n{} has not heard from its leader recently.", status.id);
        }
    }
    let verdict = if agreeing > servers / 2 { "" } else { "NO MAJORITY: " };
    let _ = writeln!(out, "{verdict}n{leader} leads term {term}; {agreeing} of {servers} agree.");
    let lost = deficient(seen, leading);
    if !lost.is_empty() {
        let healthy = servers.saturating_sub(lost.len());
        let lost = in_words(&lost);
        let _ = writeln!(out, "REDUNDANCY LOST: {healthy} of {servers} voters healthy; {lost}.");
    }
    out.extend(leading.no_space.iter().map(|why| wrapped(&format!("WRITES REFUSED: {why}."))));
    out
}

/// Returns the reason why a server did not answer, without the server's address, which the reader
/// already knows.
pub(crate) fn reason(server: &ServerReply, error: &Error) -> String {
    let text = match error {
        Error::Unavailable { reason, .. } => reason.clone(),
        error => error.to_string(),
    };
    let address = format!("{}: ", server.address);
    text.strip_prefix(&address).unwrap_or(&text).to_owned()
}

fn json<'s>(seen: &'s [ServerReply], agreement: Option<Agreement>) -> Json<'s> {
    let servers = seen.iter().map(|server| JsonServer {
        address: server.address.to_string(),
        id: server.id,
        status: server.status.as_ref().ok(),
        error: server.status.as_ref().err().map(|error| reason(server, error)),
    });
    Json {
        leader: agreement.map(|agreement| agreement.leader.id),
        term: agreement.map(|agreement| agreement.leader.term),
        redundant: is_redundant(seen, agreement),
        data_at_risk: risks(seen).next().is_some(),
        writes_fail: writes_fail(seen, agreement),
        may_restart: may_restart(seen, agreement),
        findings: alarms(seen).collect(),
        majority_agrees: agreement.is_some_and(|agreement| agreement.is_majority()),
        servers: servers.collect(),
    }
}

#[cfg(test)]
mod tests;
