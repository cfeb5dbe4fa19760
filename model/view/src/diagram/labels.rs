//! The labels of the steps of a sequence diagram, without coordinates: texts, and logs as rows of small boxes.

use raft_support::text_width::wrapped;

use crate::properties::{Property, PropertySet};
use crate::run::{Fate, Run};
use crate::server_state::{EntryState, ServerState};
use crate::view::View;

/// The number of letters after which a label goes on in the next line.
const LABEL_LETTERS: usize = 44;

/// The number of letters after which a command goes on in the next line of its box.
const BOX_LETTERS: usize = 16;

/// The number of entries that are drawn before the first one that is different.
const ENTRIES_BEFORE: u64 = 6;

/// The distance from one line of text to the next.
pub(super) const LINE: i32 = 14;

/// The distance from one line of text to the next in a box.
pub(super) const BOX_LINE: i32 = 13;

/// The distance from a box to its text, and the height of the line below a committed entry.
pub(super) const BOX_EDGE: i32 = 3;

/// The reason why a step is marked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// It breaks a property.
    Violation,
    /// A later step contradicts it.
    Contradicted,
}

/// The style of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextStyle {
    /// The title of the picture.
    Title,
    /// The name of a server.
    Server,
    /// An action.
    Action,
    /// The new state of a server, or the legend.
    Detail,
    /// The term or the command of an entry, in its box.
    Entry,
    /// A text about a marked step.
    Marked(Mark),
}

impl TextStyle {
    /// Returns the size of the letters.
    pub const fn size(self) -> i32 {
        match self {
            TextStyle::Title | TextStyle::Server => 14,
            TextStyle::Action | TextStyle::Detail | TextStyle::Entry | TextStyle::Marked(_) => 11,
        }
    }

    /// Returns the width of a letter. Fonts of fixed width take 0.5 to 0.61 of the size; this is
    /// more.
    pub const fn advance(self) -> i32 {
        match self.size() {
            14 => 9,
            _ => 7,
        }
    }
}

/// A line of a label.
pub(super) enum Label {
    Text(String, TextStyle),
    /// A part of a log.
    Boxes(Vec<EntryBox>),
}

/// An entry, or the snapshot before the first one.
pub(super) struct EntryBox {
    pub(super) lines: Vec<String>,
    /// The number of the colour of its term; none for a snapshot.
    pub(super) colour: Option<usize>,
    pub(super) committed: bool,
}

/// A step of the run.
pub(super) struct Row {
    /// The number of its lane, counted from 0.
    pub(super) lane: usize,
    /// Whether the step is one of the lane's server.
    pub(super) on_lifeline: bool,
    pub(super) labels: Vec<Label>,
    pub(super) mark: Option<Mark>,
}

impl Label {
    pub(super) fn width(&self) -> i32 {
        match self {
            Label::Text(text, style) => length(text) * style.advance(),
            Label::Boxes(boxes) => boxes.iter().map(EntryBox::width).sum(),
        }
    }

    pub(super) fn height(&self) -> i32 {
        match self {
            Label::Text(..) => LINE,
            Label::Boxes(boxes) => box_height(boxes) + 3 * BOX_EDGE,
        }
    }
}

impl EntryBox {
    pub(super) fn new(entry: &EntryState, committed: bool) -> EntryBox {
        let mut lines = vec![entry.term.to_string()];
        lines.extend(textwrap::wrap(&entry.text, BOX_LETTERS).into_iter().map(String::from));
        EntryBox { lines, colour: Some(entry.colour), committed }
    }

    pub(super) fn width(&self) -> i32 {
        let longest = self.lines.iter().map(|line| length(line)).max().unwrap_or(0);
        longest * TextStyle::Entry.advance() + 2 * BOX_EDGE
    }
}

/// Returns the height of boxes beside each other.
pub(super) fn box_height(boxes: &[EntryBox]) -> i32 {
    let lines = boxes.iter().map(|entry| entry.lines.len()).max().unwrap_or(0);
    i32::try_from(lines).unwrap_or(0) * BOX_LINE + 4
}

/// Returns the names of broken properties. A hunt's finding has none: its title names the check.
pub(super) fn names(broken: PropertySet) -> String {
    let names: Vec<_> = broken.iter().map(Property::name).collect();
    if names.is_empty() { "a property".to_owned() } else { names.join(", ") }
}

/// Returns the steps of a run.
pub(super) fn rows(run: &Run) -> Vec<Row> {
    let Run { violation, contradicted, .. } = *run;
    let mut rows = Vec::new();
    for (place, step) in run.steps.iter().enumerate() {
        let on_lifeline = step.fate().is_none_or(|fate| fate == Fate::Delivered);
        let lane = run.start.iter().position(|other| other.id == step.server).unwrap_or(0);
        let action = format!("{} {}", place + 1, step.text);
        let mut labels = text(&action, TextStyle::Action);
        if let (Some(was), Some(is)) = (run.before(place).get(lane), step.after.get(lane)) {
            labels.extend(change(&ServerState::of(was), &ServerState::of(is)));
        }
        let mut mark = None;
        if let Some((_, broken)) = violation.filter(|(violation, _)| *violation == place) {
            let style = TextStyle::Marked(Mark::Violation);
            mark = Some(Mark::Violation);
            let breaks = |property: Property| text(&format!("violates {}", property.name()), style);
            labels.extend(broken.iter().flat_map(breaks));
        } else if let Some((violation, _)) = violation.filter(|_| contradicted == Some(place)) {
            let style = TextStyle::Marked(Mark::Contradicted);
            mark = Some(Mark::Contradicted);
            labels.extend(text(&format!("step {} contradicts this", violation + 1), style));
        } else if run.also_wrong.contains(&place) {
            mark = Some(Mark::Contradicted);
            labels
                .extend(text("violates another obligation", TextStyle::Marked(Mark::Contradicted)));
        }
        rows.push(Row { lane, on_lifeline, labels, mark });
    }
    rows
}

/// Returns what each server is before the first step, or nothing if all start for the first time.
pub(super) fn start(servers: &[View<'_>]) -> Vec<Vec<Label>> {
    let states: Vec<ServerState> = servers.iter().map(ServerState::of).collect();
    let is_new = |state: &ServerState| state.term.0 == 0 && state.role == "follower";
    if states.iter().all(is_new) {
        return Vec::new();
    }
    let describe = |state: &ServerState| {
        let mut labels = text(&state.headline(), TextStyle::Detail);
        labels.extend(log(state, 0));
        labels.extend(notes(state));
        labels
    };
    states.iter().map(describe).collect()
}

/// Returns what is different at a server.
fn change(was: &ServerState, is: &ServerState) -> Vec<Label> {
    let mut labels = Vec::new();
    if was.headline() != is.headline() {
        labels.extend(text(&is.headline(), TextStyle::Detail));
    }
    let has_other_log = (was.snapshot, &was.entries) != (is.snapshot, &is.entries);
    // A crash loses the commit index, and no entry.
    if has_other_log || (!is.is_down() && was.commit_index != is.commit_index) {
        labels.extend(log(is, unchanged(was, is)));
    }
    if was.notes != is.notes {
        labels.extend(notes(is));
    }
    labels
}

fn text(text: &str, style: TextStyle) -> Vec<Label> {
    wrapped(text, LABEL_LETTERS).into_iter().map(|line| Label::Text(line, style)).collect()
}

fn notes(state: &ServerState) -> Vec<Label> {
    if state.notes.is_empty() {
        Vec::new()
    } else {
        text(&state.notes.join("; "), TextStyle::Detail)
    }
}

/// Returns the last index up to which two states of a server agree on the entries and on which are committed.
fn unchanged(was: &ServerState, is: &ServerState) -> u64 {
    let (before, now) = (was.snapshot.index.0, is.snapshot.index.0);
    if before != now {
        return 0;
    }
    let same = was.entries.iter().zip(&is.entries).take_while(|(was, is)| was == is).count() as u64;
    let same = now + same;
    let committed = was.commit_index.min(is.commit_index).0;
    if was.commit_index == is.commit_index { same } else { same.min(committed) }
}

/// Returns a log in as many lines as it needs. Most entries up to the index `unchanged` share one box, or else a
/// long run would repeat a long log at each step.
fn log(state: &ServerState, unchanged: u64) -> Vec<Label> {
    let base = state.snapshot;
    let shared = unchanged.saturating_sub(ENTRIES_BEFORE);
    let is_shared = shared > base.index.0 + 1;
    let first = if is_shared { shared } else { base.index.0 };
    let as_before = is_shared.then(|| EntryBox {
        lines: vec![format!("{} to {shared}", base.index.0 + 1), "as before".to_owned()],
        colour: None,
        committed: shared <= state.commit_index.0,
    });
    let snapshot = (base.index.0 > 0).then(|| EntryBox {
        lines: vec!["snapshot".to_owned(), format!("to {}, term {}", base.index, base.term)],
        colour: None,
        committed: true,
    });
    let entries = (base.index.0 + 1..).zip(&state.entries).filter(|(index, _)| *index > first);
    let entries = entries.map(|(index, entry)| EntryBox::new(entry, index <= state.commit_index.0));
    let max = i32::try_from(LABEL_LETTERS).unwrap_or(0) * TextStyle::Entry.advance();
    let mut lines: Vec<Vec<EntryBox>> = Vec::new();
    let mut width = max;
    for next in snapshot.into_iter().chain(as_before).chain(entries) {
        width += next.width();
        if width > max {
            width = next.width();
            lines.push(Vec::new());
        }
        lines.last_mut().expect("the first entry begins a line").push(next);
    }
    if lines.is_empty() {
        return text("empty log", TextStyle::Detail);
    }
    lines.into_iter().map(Label::Boxes).collect()
}

/// Returns how many letters wide a text is; letters such as Chinese ones count twice.
pub(super) fn length(text: &str) -> i32 {
    i32::try_from(textwrap::core::display_width(text)).unwrap_or(i32::MAX / 64)
}
