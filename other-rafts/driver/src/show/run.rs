//! A driver's run for people: its table, and what it breaks.

use std::fmt;

use itertools::Itertools as _;
use raft_support::printable::printable;
use raft_support::text_width::{WIDTH, abridged, wrap_to, wrapped};
use raft_view::notation::describe_server;
use raft_view::properties::{Property, PropertySet};
use raft_view::table::{rows, table, table_of_rows};

use super::common_run::describe;
use crate::interface::input::Input;
use crate::interface::view::View;
use crate::run::{Run, Stuck};

/// The number of steps that are shown from each end of an attempt to recover.
const ENDS_OF_ATTEMPT: usize = 8;

/// The look of a text.
#[derive(Clone, Copy, Debug)]
pub struct Style {
    /// The most columns.
    pub width: usize,
    /// Whether entries have the colours of their terms.
    pub colours: bool,
}

impl Default for Style {
    /// A hundred columns without colours.
    fn default() -> Style {
        Style { width: WIDTH, colours: false }
    }
}

impl fmt::Display for Run {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.show(Style::default()).trim_end())
    }
}

impl Run {
    /// Returns a table with a column for each server, and the [explanation](Run::explanation).
    pub fn show(&self, style: Style) -> String {
        let run = raft_view::run::Run::from(self);
        let is_blank = |view: &View| view.term == 0 && view.last_index() == 0;
        let parts = [
            (!self.start.iter().all(is_blank))
                .then(|| cluster("At the start", &run.start, style) + "\n"),
            (!self.steps.is_empty()).then(|| table(run, style.width, style.colours)),
            Some(self.explanation(style)),
        ];
        parts.into_iter().flatten().join("\n")
    }

    /// Returns the sentences of the broken properties, and the facts that the table does not show.
    pub fn explanation(&self, style: Style) -> String {
        let stuck =
            || Some((self.steps.len(), [self.stuck.as_ref()?.property].into_iter().collect()));
        let Some((place, broken)) = self.violation.or_else(stuck) else {
            return format!("{} steps, and nothing is violated.\n", self.steps.len());
        };
        let steps = self.steps.len().min(place + 1);
        let when =
            if steps == 0 { "from the start".to_owned() } else { format!("at step {steps}") };
        let indented = |text: &str| wrap_to(text, "    ", style.width);
        let mut lines = Vec::new();
        for property in broken.iter() {
            lines.push(format!("X {} is violated {when}.", property.name()));
            lines.push(indented(sentence(property)));
        }
        if let Some(earlier) = self.contradicted {
            lines.push(format!("> It contradicts what happened at step {}.", earlier + 1));
        }
        for (number, step) in (1..).zip(&self.steps) {
            let Some(detail) = step.detail.as_deref().map(abridged) else { continue };
            let detail = printable(&detail);
            lines.push(format!("At step {number}:"));
            let parts =
                detail.lines().flat_map(|line| wrapped(line, style.width.saturating_sub(4)));
            lines.extend(parts.map(|part| format!("    {part}")));
        }
        lines.extend((0..steps).filter_map(|place| self.lost_at(place)));
        lines.extend((0..steps).filter_map(|place| self.repeated_at(place)));
        lines.extend(self.hidden(steps, broken));
        lines.extend(self.stuck.iter().map(|stuck| self.attempt(stuck, style)));
        lines.join("\n") + "\n"
    }

    /// Says which persistent state of Figure 2 a server loses, if a step is a restart after all its writes.
    fn lost_at(&self, place: usize) -> Option<String> {
        let step = &self.steps[place];
        let Input::Restart { writes: None } = step.action.input else { return None };
        let (id, before, _) =
            self.views(&self.steps[..place]).find(|(id, ..)| *id == step.action.server)?;
        let lost = loss(before, &step.after)?;
        Some(format!("At step {}, n{id} restarts without {lost}.", place + 1))
    }

    /// Says that the network repeats a message, if it arrives more often than it was sent.
    fn repeated_at(&self, place: usize) -> Option<String> {
        let (step, before) = (&self.steps[place], &self.steps[..place]);
        let Input::Receive { from, message, answers } = &step.action.input else { return None };
        let sent = before.iter().filter(|it| it.action.server == *from).flat_map(|it| &it.sent);
        // Equal messages may have left in other terms, or after other writes.
        let wanted = (step.action.server, message, answers);
        let copies = sent.filter(|it| (it.to, &it.message, &it.answers) == wanted).count();
        let last =
            before.iter().positions(|it| it.action == step.action).nth(copies.checked_sub(1)?)?;
        let (now, earlier) = (place + 1, last + 1);
        Some(format!("At step {now}, the network duplicates the message of step {earlier}."))
    }

    /// Describes the disks that lack something after some steps, and the state machines, where they matter.
    fn hidden(&self, steps: usize, broken: PropertySet) -> Vec<String> {
        let views = || self.views(&self.steps[..steps]);
        let disks = views().filter_map(|(id, now, restarted)| {
            let (lost, state) = (loss(now, restarted)?, describe(id, restarted));
            Some(format!("    n{id} would restart without {lost}, as {state}"))
        });
        let mut lines: Vec<String> =
            disks.filter(|_| broken.contains(Property::CommittedOnMajority)).collect();
        if broken.contains(Property::StateMachineSafety)
            || broken.contains(Property::SnapshotIsPrefix)
        {
            lines.extend(views().map(|(id, now, _)| {
                format!("    n{id} has applied [{}]", printable(&now.commands.join(" ")))
            }));
        }
        if !lines.is_empty() {
            lines.insert(0, format!("After step {steps}:"));
        }
        lines
    }

    /// Shows the beginning and the end of an attempt to recover.
    fn attempt(&self, stuck: &Stuck, style: Style) -> String {
        let mut run = raft_view::run::Run::from(&self.with_attempt(usize::MAX));
        (run.violation, run.contradicted) = (None, None);
        let mut rows = rows(&run, style.colours).split_off(self.steps.len());
        let mut shown = format!("{} steps", rows.len());
        if rows.len() > 3 * ENDS_OF_ATTEMPT {
            rows.drain(ENDS_OF_ATTEMPT..rows.len() - ENDS_OF_ATTEMPT);
            shown = format!("the first and the last {ENDS_OF_ATTEMPT} of {shown}");
        }
        let names: Vec<String> = run.start.iter().map(|server| server.id.to_string()).collect();
        let up = stuck.up.iter().map(|id| format!("n{id}")).join(" and ");
        let reason = stuck.reason.trim_end_matches('.');
        let title = format!(
            "From there on, with {up} up and no new message lost: {reason}. The attempt under one fair schedule, {shown}:"
        );
        let end = run.steps.last().map_or(&run.start, |step| &step.after);
        format!(
            "\n{}\n\n{}\n{}",
            wrap_to(&title, "", style.width),
            table_of_rows(&names, &rows, style.width),
            cluster("At its end", end, style)
        )
    }
}

fn cluster(title: &str, servers: &[raft_view::View<'_>], style: Style) -> String {
    let mut servers = servers.iter().map(|it| format!("{} {}", it.id, describe_server(it)));
    wrap_to(&format!("{title}: {}", servers.join(", ")), "", style.width)
}

/// Returns the sentence of a property, as it is checked with a driver.
fn sentence(property: Property) -> &'static str {
    match property {
        Property::NobodyHalts => {
            "A server never panics, whatever the network, timers and crashes do."
        }
        Property::TransferEnds => {
            "If no message is lost, a leadership transfer ends with the target as leader (thesis, 3.10)."
        }
        _ => property.sentence(),
    }
}

/// Names the persistent state that a server has, and does not have after a restart.
fn loss(now: &View, restarted: &View) -> Option<String> {
    let vote = now.voted_for.filter(|_| now.voted_for != restarted.voted_for);
    let is_shorter = restarted.last_index() < now.last_index();
    let lost = [
        (restarted.term < now.term).then(|| format!("term {}", now.term)),
        vote.filter(|_| restarted.term <= now.term).map(|id| format!("its vote for n{id}")),
        is_shorter.then(|| format!("its log from index {}", restarted.last_index() + 1)),
    ];
    Some(lost.into_iter().flatten().join(" and ")).filter(|lost| !lost.is_empty())
}
