//! The obligations in Rust and those of the proof judge the same steps alike.

use std::collections::BTreeMap;
use std::io::{Seek as _, Write as _};
use std::process::Command;

use fastrand::Rng;
use itertools::Itertools as _;
use raft_checker::evidence::mutants;
use raft_core::{Entry, Index, Membership, NodeId, Payload, ReadId, Term};
use raft_steps::{Size, Varies};
use raft_testing::repository;
use raft_view::obligations::{Body, Cause, Obligation, ServerStep, State, Stored};
use raft_view::{LogView, Role};
use serde_json::{Value, json};

use super::cases;

fn config(members: &Membership) -> Value {
    json!({ "voters": members.voters, "oldVoters": members.old_voters })
}

fn log(entries: &[Entry]) -> Value {
    let entry = |entry: &Entry| {
        // Entries that differ get different numbers: the bytes of a command, or the set of the learners.
        let command = match &entry.payload {
            Payload::Noop => 0,
            Payload::Command(bytes) => {
                bytes.as_slice().iter().fold(1, |n, it| n * 256 + u64::from(*it))
            }
            Payload::Membership(members) => members.learners.iter().map(|id| 1 << id.0).sum(),
        };
        json!({ "term": entry.term, "command": command, "config": entry.membership().map(|it| config(it)) })
    };
    entries.iter().map(entry).collect()
}

fn stored(it: &Stored<'_>) -> Value {
    json!({ "term": it.term, "vote": it.voted_for, "log": log(it.log), "snapshot": it.snapshot })
}

fn state(it: &State<'_>) -> Value {
    let role = match it.view.role {
        Role::Leader => "leader",
        Role::Candidate => "candidate",
        _ => "follower",
    };
    let followers = it.view.followers.iter();
    let followers = followers
        .map(|p| json!({ "follower": p.follower, "index": p.match_index, "round": p.round }));
    let reads =
        it.reads.iter().map(|r| json!({ "id": r.id, "index": r.read_index, "round": r.round }));
    json!({
        "term": it.view.term, "vote": it.view.voted_for, "log": log(it.log()), "snapshot": it.snapshot,
        "role": role, "commit": it.view.commit, "machine": log(it.machine), "votes": it.votes,
        "followers": followers.collect_vec(), "round": it.round, "reads": reads.collect_vec(),
    })
}

fn body(body: &Body<'_>) -> Value {
    match body {
        Body::RequestVote(it) => {
            json!({ "requestVote": { "lastTerm": it.term, "lastIndex": it.index } })
        }
        Body::Vote(candidate) => json!({ "vote": { "candidate": candidate } }),
        Body::Offer(it) => {
            json!({ "offer": { "offer": { "log": log(&it.log), "commit": it.commit, "round": it.round } } })
        }
        Body::Ack(index, round) => json!({ "ack": { "index": index, "round": round } }),
        other => panic!("the proof does not know {other:?}"),
    }
}

fn line(step: &ServerStep<'_>) -> String {
    let input = match &step.cause {
        Cause::Receive(sender, term, it) => {
            json!({ "receive": { "message": { "sender": sender, "term": term, "body": body(it) } } })
        }
        Cause::Read(id) => json!({ "read": { "id": id } }),
        _ => json!("other"),
    };
    let sends = step
        .sends
        .iter()
        .map(|it| json!({ "term": it.term, "body": body(&it.body), "waits": it.waits }));
    let line = json!({
        "self": step.before.view.id, "founders": config(step.founders), "input": input,
        "before": state(step.before), "after": state(step.after), "applied": step.applied,
        "disk": step.disk.iter().map(stored).collect_vec(), "write": step.write.as_ref().map(stored),
        "sends": sends.collect_vec(), "serves": step.serves,
    });
    line.to_string()
}

fn nudge(number: &mut u64, random: &mut Rng) {
    *number = if random.bool() { *number + 1 } else { number.saturating_sub(1) };
}

/// Changes one part of a state at random.
fn spoil<'s>(state: &mut State<'s>, other: &'s [Entry], random: &mut Rng) {
    let view = &mut state.view;
    match random.u8(..13) {
        0 => nudge(&mut view.term.0, random),
        1 => view.voted_for = [None, Some(NodeId(1)), Some(NodeId(2))][random.usize(..3)],
        2 => view.role = [Role::Follower, Role::Candidate, Role::Leader][random.usize(..3)],
        3 => nudge(&mut view.commit.0, random),
        4 => _ = view.log.entries.to_mut().pop(),
        5 => view
            .log
            .entries
            .to_mut()
            .extend(other.iter().map(|it| Entry { term: view.term, ..it.clone() })),
        6 => view.log = LogView::whole(other),
        7 => nudge(&mut state.snapshot.0, random),
        8 => state.machine = other,
        9 => state.votes.push(NodeId(random.u64(1..4))),
        10 => nudge(&mut state.round.0, random),
        11 => state.reads.iter_mut().for_each(|it| nudge(&mut it.round.0, random)),
        _ => view.followers.iter_mut().take(1).for_each(|it| {
            nudge(if random.bool() { &mut it.match_index.0 } else { &mut it.round.0 }, random);
        }),
    }
}

/// Shows a step with one random change, so that every clause is seen to fail.
fn spoiled(
    step: &ServerStep<'_>,
    other: &[Entry],
    random: &mut Rng,
    look: &mut dyn FnMut(&ServerStep<'_>),
) {
    let (mut before, mut after, mut sends) =
        (step.before.clone(), step.after.clone(), step.sends.to_vec());
    let (mut spoiled, serves) = (step.clone(), [ReadId(random.u64(1..4))]);
    match (random.u8(..9), sends.first_mut()) {
        (0, _) => spoil(&mut before, other, random),
        (1, _) => spoiled.serves = &serves,
        (2, _) => spoiled.write = None,
        (3, Some(send)) if random.bool() => send.waits = random.usize(..4),
        (3, Some(send)) => send.term = Term(random.u64(1..4)),
        (4 | 5, Some(send)) => match &mut send.body {
            Body::RequestVote(it) => nudge(&mut it.index.0, random),
            Body::Vote(candidate) => nudge(&mut candidate.0, random),
            Body::Offer(it) if random.bool() => it.log = other.to_vec().into(),
            Body::Offer(it) => {
                nudge(if random.bool() { &mut it.commit.0 } else { &mut it.round.0 }, random);
            }
            Body::Ack(index, round) => {
                nudge(if random.bool() { &mut index.0 } else { &mut round.0 }, random);
            }
            _ => {}
        },
        (4, None) => spoiled.applied = Index(0),
        _ => spoil(&mut after, other, random),
    }
    (spoiled.before, spoiled.after, spoiled.sends) = (&before, &after, &sends);
    look(&spoiled);
}

/// Returns steps of mutants and spoiled steps, each with the names of the obligations that Rust finds broken. Of the
/// steps with the same findings it keeps a limited number, so that rare ones are not crowded out.
fn judged_steps() -> Vec<(String, String)> {
    let (mut steps, mut kinds) = (Vec::new(), BTreeMap::<_, usize>::new());
    let mut keep = |step: &ServerStep<'_>| {
        let wrong = |it: &Obligation| Some((it.name(), step.keeps(*it).err()?));
        let broken = Obligation::ALL.iter().filter_map(wrong).collect_vec();
        let (before, after) = (&step.before.view, &step.after.view);
        let changes =
            [before.commit != after.commit, before.log != after.log, !step.serves.is_empty()];
        let seen = kinds.entry((broken.clone(), before.role, after.role, changes)).or_default();
        *seen += 1;
        if *seen <= if broken.is_empty() { 200 } else { 4 } {
            steps.push((line(step), broken.iter().map(|it| it.0).join(" ")));
        }
    };
    let leaders = [
        Varies::Leader,
        Varies::Commit,
        Varies::Matches,
        Varies::Joint,
        Varies::AckInputs,
        Varies::ChangeInputs,
    ];
    let mut changing = Size::new(3, 2, 2, &leaders);
    changing.changes = 1;
    let all =
        cases(Size::everything(3, 3, 3, 2), 5).take(200_000).chain(cases(changing, 6).take(50_000));
    let (mutants, mut random) = (mutants::all(), Rng::with_seed(7));
    for ((case, other), mutant) in all.tuple_windows().zip(mutants.iter().cycle()) {
        let _ = case.judge_and_look(mutant, &mut |step| {
            keep(step);
            spoiled(step, &other.server.log, &mut random, &mut keep);
        });
    }
    steps
}

fn lake(arguments: &[&str], input: std::fs::File) -> String {
    // `raftgate compare` takes this lock while it builds in the same folder.
    let turn = std::fs::File::open(repository("specs/proof/lakefile.toml")).unwrap();
    turn.lock().unwrap();
    let mut lake = Command::new("lake");
    lake.args(arguments).current_dir(repository("specs/proof")).stdin(input);
    let output = lake.output().expect("Lean is installed: see specs/obligations.md");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "merge: needs Lean"]
fn the_obligations_in_rust_and_in_lean_judge_alike() {
    let steps = judged_steps();
    for obligation in Obligation::ALL {
        let broken = steps.iter().filter(|(_, names)| names.contains(obligation.name())).count();
        assert!(broken >= 20, "only {broken} steps break {}", obligation.name());
    }
    let mut file = tempfile::tempfile().unwrap();
    lake(&["build", "Raft.Decide"], file.try_clone().unwrap());
    writeln!(file, "{}", steps.iter().map(|(line, _)| line).join("\n")).unwrap();
    file.rewind().unwrap();
    let answers = lake(&["env", "lean", "--run", "Judge.lean"], file);
    assert_eq!(answers.lines().count(), steps.len());
    for ((line, in_rust), in_lean) in steps.iter().zip(answers.lines()) {
        assert_eq!(in_rust, in_lean, "{line}");
    }
    println!("{} steps were compared", steps.len());
}
