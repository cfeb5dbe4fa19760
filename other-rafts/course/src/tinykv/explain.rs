//! Explains a finding in TinyKV's terms: the violated property, where to look, and then the run.

use itertools::Itertools as _;
use raft_driver::Input;
use raft_hunt::{Breach, Finding, Harm};
use raft_view::table::Row;

use super::blame::blame;
use super::explore::has_two_changes;
use super::record::{MAX_HEALING, Record, Story};
use crate::run::change::sentences;
use crate::shared::part::Block;

/// The maximum number of steps that are shown of a repeating exchange.
const MAX_REPEATED: usize = 6;

const LEGEND: &str = "A region begins at index 5 in term 5. Entries are shown as index@term; in the text, a6 is \
    command a of term 6. Message fields that are 0 are omitted. A message is lost if no step delivers it.";

/// Returns the name of the property that the run finally violates.
pub(super) fn property(finding: &Finding, story: &Story<'_>) -> String {
    match story.panic() {
        Some(panic) if panic.field.is_empty() => "no-panic",
        Some(panic) => &panic.field,
        None => effect(finding).check.name(),
    }
    .to_owned()
}

fn effect(finding: &Finding) -> &Breach {
    finding.effect.as_ref().unwrap_or(&finding.cause)
}

/// Describes the final failure in a sentence or two.
pub(super) fn damage(finding: &Finding, story: &Story<'_>) -> String {
    let server = story.steps.last().map_or(1, |it| it.0.action.server);
    match (story.panic(), &finding.run.stuck) {
        (Some(panic), _) if !panic.field.is_empty() => format!("At n{server}, {}.", panic.value),
        (Some(panic), _) => {
            let who = if story.steps.is_empty() { "NewRawNode" } else { &format!("n{server}") };
            let stack =
                Some(panic.place()).filter(|it| !it.is_empty()).map(|it| format!("  in {it}"));
            format!(
                "{who} panics: {}",
                panic.value.lines().take(3).chain(stack.as_deref()).join("\n")
            )
        }
        (_, Some(stuck)) => format!(
            "{} between {}. {}",
            if story.length == 0 {
                "No message is lost"
            } else {
                "After the last step, the network heals"
            },
            stuck.up.iter().map(|id| format!("n{id}")).join(", "),
            stuck.reason
        ),
        _ => effect(finding).detail.clone(),
    }
}

/// Returns the sentences about the first wrong step and its source location, and the index of that step.
fn cause(finding: &Finding, story: &Story<'_>) -> Option<(String, usize)> {
    let (blame, Breach { check, detail, .. }) = (blame(finding, story)?, &finding.cause);
    let obligation = (check.harm() == Harm::Danger)
        .then(|| format!("That violates {}: {detail} {}", check.name(), check.sentence()));
    let mut lines = blame.wrong.or(obligation).into_iter().chain(sentences(&blame.places));
    Some((lines.join("\n"), blame.step))
}

/// Returns the note about a violated obligation that led to no observable failure.
pub(super) fn remark(finding: &Finding, story: &Story<'_>) -> String {
    let (cause, step) = cause(finding, story).map_or_default(|it| (it.0, action(story, it.1)));
    let advice = if has_two_changes(finding) {
        "\nRaft or your raftstore must reject that change."
    } else {
        ""
    };
    format!("Note: no failure was found after this step of a random run: {step}\n{cause}{advice}")
}

/// Returns the explanation of a finding. It begins with `verdict`, and `remarks` say whether the run was confirmed.
pub(super) fn explanation(
    verdict: &str,
    finding: &Finding,
    story: &Story<'_>,
    remarks: &[&str],
) -> Vec<Block> {
    let cause = cause(finding, story);
    let marked = cause.as_ref().map(|it| it.1);
    let cause = cause.map(|(text, at)| format!("> Step {}: {}\n{text}", at + 1, action(story, at)));
    let head = format!("{verdict} {}: {}", property(finding, story), damage(finding, story));
    let remarks = needs(finding).into_iter().chain(remarks.iter().copied()).join(" ");
    let mut blocks =
        [Some(head), cause, Some(remarks)].into_iter().flatten().map(Block::Text).collect_vec();
    let is_stuck = finding.run.stuck.is_some();
    let mark = |place: usize| {
        let is_last = place + 1 == story.length && !is_stuck;
        is_last.then_some('X').or((Some(place) == marked).then_some('>'))
    };
    // A column for each server would leave too little room for the names of TinyKV's messages.
    let table = |rows| Block::Table { names: vec!["state changes".to_owned()], rows };
    if story.length > 0 {
        let rows = (0..story.length).map(|it| Row { mark: mark(it), ..row(story, it) });
        blocks.push(table(rows.collect()));
    }
    blocks.push(Block::Text(legend(story)));
    if let Some(stuck) = &finding.run.stuck {
        let state = |id: &u64| {
            let record = story.before(story.steps.len(), *id);
            let fields = changes(&Record::default(), record).join(", ");
            format!("  n{id}: {}", if fields.is_empty() { "has no peer" } else { &fields })
        };
        let states = stuck.up.iter().map(state).join("\n");
        blocks.push(Block::Text(format!("The servers are stuck in this state:\n{states}")));
        let round = last_round(story).into_iter().take(MAX_REPEATED);
        let sender = |at| story.sender(at).map(|it| format!("\n    sent in {}", it.place()));
        let line = |at| format!("  {}{}", action(story, at), sender(at).unwrap_or_default());
        let round = round.map(line).join("\n");
        blocks.extend(
            (!round.is_empty()).then(|| Block::Text(format!("This exchange repeats:\n{round}"))),
        );
    }
    blocks
}

/// Returns the step indexes of the last complete round of a failed recovery: a timer, and the messages that it
/// triggers. For a heartbeat round, only the messages to and from the most lagging server are included.
fn last_round(story: &Story<'_>) -> Vec<usize> {
    let input = |place: usize| &story.steps[place].0.action.input;
    let all = story.length..story.steps.len();
    let timers =
        all.clone().filter(|it| matches!(input(*it), Input::Heartbeat | Input::ElectionTimeout));
    let timers = timers.collect_vec();
    let (first, end) = match timers[..] {
        [.., first, end] if all.len() == MAX_HEALING => (first, end),
        [.., first] => (first, all.end),
        [] => return Vec::new(),
    };
    let server = |place: usize| story.steps[place].0.action.server;
    let round = (first + 1..end).filter(|it| matches!(input(*it), Input::Receive { .. }));
    let others = round.clone().filter(|it| server(*it) != server(first));
    let laggard = others.min_by_key(|it| story.steps[*it].0.after.applied).map(server);
    let concerns = |place: &usize| {
        let is_from =
            matches!(input(*place), Input::Receive { from, .. } if Some(*from) == laggard);
        *input(first) != Input::Heartbeat || is_from || Some(server(*place)) == laggard
    };
    let round = round.filter(concerns).unique_by(|it| story.steps[*it].0.text());
    std::iter::once(first).chain(round).collect()
}

fn legend(story: &Story<'_>) -> String {
    let start = |(id, record): (u64, &Record)| match record.field("committed") {
        Some("5") => None,
        Some(committed) => {
            Some(format!(" n{id} begins with committed={committed} and a compacted log."))
        }
        None => record.panic.is_none().then(|| format!(" n{id} is not an initial member.")),
    };
    LEGEND.to_owned() + &(1..).zip(&story.starts).filter_map(start).join("")
}

/// Returns a caveat if the run needs more than lost messages, delays and crashes.
fn needs(finding: &Finding) -> Option<&'static str> {
    if has_two_changes(finding) {
        Some(
            "The leader accepts a membership change while another is pending (see PendingConfIndex). This is not a \
             violation if your raftstore rejects such a change.",
        )
    } else if finding.disorder.repeats {
        Some(
            "The run needs a duplicated message. Raft should tolerate that, but TinyKV's transport never duplicates \
             messages.",
        )
    } else {
        finding.disorder.overtakes.then_some(
            "The run needs reordered messages. In TinyKV, that happens with snapshots and after a reconnect.",
        )
    }
}

fn action(story: &Story<'_>, place: usize) -> String {
    let step = story.steps[place].0;
    let what = match &step.action.input {
        Input::ElectionTimeout => "ticks until its election timeout",
        Input::Heartbeat => "ticks until its heartbeat",
        Input::EndTransfer => "ticks while it has a leadTransferee",
        Input::Propose { command } => &format!("Propose({command})"),
        Input::Snapshot => "Propose(CompactLog)",
        Input::Transfer { to } => &format!("TransferLeader({to})"),
        Input::ChangeMembers { voters, .. } => {
            &format!("ProposeConfChange to [{}]", voters.iter().join(" "))
        }
        _ => return step.text(),
    };
    format!("n{} {what}", step.action.server)
}

fn row(story: &Story<'_>, at: usize) -> Row {
    let (step, record) = &story.steps[at];
    let mut cell = Vec::new();
    if record.panic.is_some() {
        cell.push("fails".to_owned());
    }
    cell.extend(changes(story.before(at, step.action.server), record));
    if step.after.more.contains_key("destroyed") {
        cell = vec!["is destroyed".to_owned()];
    }
    let servers = vec![cell.join(", ")];
    Row { mark: None, number: at + 1, action: action(story, at), servers }
}

/// Lists the fields that changed. `Progress` is mostly hidden unless the server already was the leader, because only a
/// leader uses it, and a new leader resets all of it.
fn changes(before: &Record, after: &Record) -> Vec<String> {
    let leads = |it: &Record| it.field("State") == Some("Leader");
    let has_progress = leads(after) && (leads(before) || before.fields.is_empty());
    let is_news = |(name, value): &&(String, String)| {
        let is_shown = has_progress
            || !name.starts_with("Prs[")
            || name.ends_with("Match") && leads(after) && value != "0";
        is_shown
            && before.field(name).unwrap_or(if name == "leadTransferee" { "0" } else { "" })
                != value
    };
    after.fields.iter().filter(is_news).map(|(name, value)| format!("{name}={value}")).collect()
}
