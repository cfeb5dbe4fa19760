//! A finding in the words of TinyKV: what is broken and where to look, and then the run.

use itertools::Itertools as _;
use raft_driver::Input;
use raft_hunt::{Breach, Finding, Harm};
use raft_view::table::Row;

use super::blame::{blame, last_round};
use super::explore::has_two_changes;
use super::record::{Record, Story};
use crate::part::Block;

/// The most steps of an exchange that are shown.
const MOST_REPEATED: usize = 6;

const LEGEND: &str = "A region begins at index 5 in term 5. An entry is index@term. A message has no fields that are \
    0, and is lost if no step has it.";

/// Returns the name of what a run breaks in the end.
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

/// Returns what goes wrong in the end, in a sentence or two.
pub(super) fn damage(finding: &Finding, story: &Story<'_>) -> String {
    let server = story.steps.last().map_or(1, |it| it.0.action.server);
    match (story.panic(), &finding.run.stuck) {
        (Some(panic), _) if !panic.field.is_empty() => format!("At n{server}, {}.", panic.value),
        (Some(panic), _) if story.steps.is_empty() => format!("NewRawNode panics: {}", panic.value),
        (Some(panic), _) => format!("n{server} panics: {}", panic.value.lines().take(3).join("\n")),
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

/// Returns the sentences about the first wrong step and its function, and the place of that step.
fn cause(
    finding: &Finding,
    story: &Story<'_>,
    files: &[(String, String)],
) -> (String, Option<usize>) {
    let (blame, cause) = (blame(finding, story, files), &finding.cause);
    let obligation = (cause.check.harm() == Harm::Danger).then(|| {
        format!("That breaks {}: {} {}", cause.check.name(), cause.detail, cause.check.sentence())
    });
    (blame.wrong.or(obligation).into_iter().chain([blame.look]).join("\n"), blame.step)
}

/// Returns the note about a broken obligation that has led to no damage.
pub(super) fn remark(finding: &Finding, story: &Story<'_>, files: &[(String, String)]) -> String {
    let (cause, step) = cause(finding, story, files);
    let step = step.map(|it| action(story, it)).unwrap_or_default();
    format!("Note: no damage was found after this step of a random run: {step}\n{cause}")
}

/// Returns the explanation. `verdict` is its first word, and `remarks` say how sure that is.
pub(super) fn explanation(
    verdict: &str,
    finding: &Finding,
    story: &Story<'_>,
    files: &[(String, String)],
    remarks: &[&str],
) -> Vec<Block> {
    let (cause, marked) = cause(finding, story, files);
    let step = marked.map(|it| format!("> Step {}: {}\n", it + 1, action(story, it)));
    let cause = step.unwrap_or_default() + &cause;
    let head = format!("{verdict} {}: {}", property(finding, story), damage(finding, story));
    let remarks = needs(finding).into_iter().chain(remarks.iter().copied()).join(" ");
    let mut blocks = [head, cause, remarks].map(Block::Text).into_iter().collect_vec();
    let is_stuck = finding.run.stuck.is_some();
    let mark = |place: usize| {
        let is_last = place + 1 == story.length && !is_stuck;
        is_last.then_some('X').or((Some(place) == marked).then_some('>'))
    };
    // A column for each server would leave too little room for the names of TinyKV's messages.
    let table = |rows| Block::Table { names: vec!["changes of that server".to_owned()], rows };
    if story.length > 0 {
        let rows = (0..story.length).map(|it| Row { mark: mark(it), ..row(story, it) });
        blocks.push(table(rows.collect()));
    }
    let starts = (1..).zip(&story.starts).filter_map(|(id, it): (u64, _)| {
        Some(format!(
            "n{id} with committed={} and Prs={}",
            it.field("committed")?,
            it.field("Prs")?
        ))
    });
    let differ = !story.starts.iter().map(|it| &it.fields).all_equal();
    let start =
        if differ { format!(" The run begins: {}.", starts.format(", ")) } else { String::new() };
    blocks.push(Block::Text(format!("{LEGEND}{start}")));
    if let Some(stuck) = &finding.run.stuck {
        let state = |id: &u64| {
            let record = story.before(story.steps.len(), *id);
            format!("  n{id}: {}", changes(&Record::default(), record).join(", "))
        };
        let states = stuck.up.iter().map(state).join("\n");
        blocks.push(Block::Text(format!("The servers are stuck like this:\n{states}")));
        let round = last_round(story).into_iter().take(MOST_REPEATED);
        let round = round.map(|it| format!("  {}", action(story, it))).join("\n");
        blocks.extend((!round.is_empty()).then(|| Block::Text(format!("This repeats:\n{round}"))));
    }
    blocks
}

/// Returns what a run needs beyond lost and late messages, and crashes.
fn needs(finding: &Finding) -> Option<&'static str> {
    if has_two_changes(finding) {
        Some(
            "The leader takes a change of the members while another one is pending (see PendingConfIndex). This is \
             no violation if your raftstore refuses that.",
        )
    } else if finding.disorder.repeats {
        Some(
            "The run needs a message that arrives twice. Raft should bear that, but TinyKV's transport repeats none.",
        )
    } else {
        finding.disorder.overtakes.then_some(
            "The run needs a message that is overtaken. In TinyKV, that happens to snapshots and when a connection \
             is made anew.",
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

/// Only a leader uses its Progress, and a new one resets all of it.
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
