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

/// Writes the entries in a sentence of the hunt as the table does: `7@6:a` for `a6 at index 7`.
fn in_our_notation(sentence: &str) -> String {
    let mut parts = sentence.split(" at index ");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let entry = text.rsplit(' ').next().unwrap_or_default().to_owned();
        let content = entry.trim_end_matches(|it: char| it.is_ascii_digit());
        let (term, rest) =
            (&entry[content.len()..], part.trim_start_matches(|it: char| it.is_ascii_digit()));
        // `n` begins the name of a server, and is no command.
        if term.is_empty() || content == "n" || content.len() != 1 && !content.ends_with('}') {
            text = format!("{text} at index {part}");
            continue;
        }
        let command =
            if content.starts_with(['-', '{']) { String::new() } else { format!(":{content}") };
        let (head, index) = (&text[..text.len() - entry.len()], &part[..part.len() - rest.len()]);
        text = format!("{head}{index}@{term}{command}{rest}");
    }
    text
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
        _ => in_our_notation(&effect(finding).detail),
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
        format!(
            "That breaks {}: {} {}",
            cause.check.name(),
            in_our_notation(&cause.detail),
            cause.check.sentence()
        )
    });
    (blame.wrong.or(obligation).into_iter().chain([blame.look]).join("\n"), blame.step)
}

/// Returns the note about a broken obligation that has led to no damage.
pub(super) fn remark(finding: &Finding, story: &Story<'_>, files: &[(String, String)]) -> String {
    let (cause, step) = cause(finding, story, files);
    let step = step.map(|it| action(story, it)).unwrap_or_default();
    let advice = if has_two_changes(finding) {
        " Raft or your raftstore has to refuse that change."
    } else {
        ""
    };
    format!("Note: no damage was found after this step of a random run: {step}\n{cause}{advice}")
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
    blocks.push(Block::Text(legend(story)));
    if let Some(stuck) = &finding.run.stuck {
        let state = |id: &u64| {
            let record = story.before(story.steps.len(), *id);
            let fields = changes(&Record::default(), record).join(", ");
            format!("  n{id}: {}", if fields.is_empty() { "has no peer" } else { &fields })
        };
        let states = stuck.up.iter().map(state).join("\n");
        blocks.push(Block::Text(format!("The servers are stuck like this:\n{states}")));
        let round = last_round(story).into_iter().take(MOST_REPEATED);
        let round = round.map(|it| format!("  {}", action(story, it))).join("\n");
        blocks.extend((!round.is_empty()).then(|| Block::Text(format!("This repeats:\n{round}"))));
    }
    blocks
}

fn legend(story: &Story<'_>) -> String {
    let start = |(id, record): (u64, &Record)| match record.field("committed") {
        Some("5") => None,
        Some(committed) => {
            Some(format!(" n{id} begins with committed={committed} and a compacted log."))
        }
        None => record.panic.is_none().then(|| format!(" n{id} is no member at first.")),
    };
    LEGEND.to_owned() + &(1..).zip(&story.starts).filter_map(start).join("")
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

#[cfg(test)]
mod tests {
    use super::in_our_notation;

    #[test]
    fn only_entries_get_the_notation_of_the_table() {
        let sentence =
            "n3 takes c13 at index 9, after -14 at index 9. n1 and n3 differ at index 7.";
        assert_eq!(
            in_our_notation(sentence),
            "n3 takes 9@13:c, after 9@14. n1 and n3 differ at index 7."
        );
    }
}
