//! Formats findings and reports as text. The verdict comes last.

use std::fmt;

use itertools::Itertools as _;
use raft_driver::{Obstacle, Property, Run, Style};
use raft_support::printable::{printable, printable_line};
use raft_support::quantity::{count, counted, counted_as};
use raft_support::text_width::{abridged, wrap_to, wrapped};
use raft_view::checklist::Checklist;
use raft_view::exit_code::Exit;
use raft_view::notation::describe_server;
use raft_view::table::{rows, table_of_rows};

use crate::breach::{Breach, Harm};
use crate::cluster::Feature;
use crate::fuzz_target::{Tally, Topology, place};
use crate::report::{End, MIN_STEPS, Replay, Report, Search};
use crate::shrink::Finding;

impl Finding {
    /// Returns one line with the finding's name and its effect.
    pub fn headline(&self) -> String {
        let name = printable_line(&self.cause.name());
        match (&self.effect, self.harm()) {
            (Some(effect), _) if !self.between.is_empty() => {
                let between = self.between.iter().map(Breach::name);
                let all = between.chain([effect.check.name().to_owned()]);
                format!("{name}, then {}", printable_line(&all.format(", then ").to_string()))
            }
            (Some(effect), _) => {
                format!("{name}, which breaks {}", printable_line(effect.check.name()))
            }
            (None, Harm::Danger) => format!("{name}, without damage so far"),
            (None, _) => name,
        }
    }

    /// Formats the finding's run as a table, followed by the [explanation](Finding::explanation).
    pub fn show(&self, style: Style) -> String {
        let mut common = raft_view::run::Run::from(&self.run);
        common.also_wrong = self.steps_between();
        let mut parts = Vec::from_iter(start(&common, style));
        let Topology { servers, initial } = self.script.topology;
        let outsiders = (initial + 1..=servers).map(|id| format!("n{id}")).join(" and ");
        parts.extend(
            (initial < servers).then(|| format!("Initially outside the cluster: {outsiders}\n")),
        );
        parts.extend(table(&common, &self.replies, style));
        parts.push(self.explanation(style));
        parts.join("\n")
    }

    /// Describes the root cause, its effect, and the network faults that the run needs.
    pub fn explanation(&self, style: Style) -> String {
        let mark = if self.run.contradicted.is_some() { '>' } else { 'X' };
        let mut lines = breach(mark, &self.cause, style);
        lines.extend(self.between.iter().flat_map(|other| breach('>', other, style)));
        lines.extend(self.effect.iter().flat_map(|effect| breach('X', effect, style)));
        let remarks = self.outlook().into_iter().chain([self.network()]);
        lines.extend(remarks.map(|it| wrap_to(it, "", style.width)));
        // Reuse the model checker's explanation only for crashes, duplicated messages and the recovery attempt.
        let violation = self.run.violation.or(Some((0, raft_driver::PropertySet::default())));
        let rest = Run { violation, contradicted: None, ..self.run.clone() }.explanation(style);
        lines.extend(Some(rest.trim_end().to_owned()).filter(|rest| !rest.is_empty()));
        lines.join("\n") + "\n"
    }

    fn outlook(&self) -> Option<&'static str> {
        match self.harm() {
            _ if !self.between.is_empty() => Some(
                "Several obligations are violated; the run does not show which one causes the final failure.",
            ),
            Harm::Danger => Some(
                "No resulting damage was found. Raft's safety proof does not cover this step, but \
                 your implementation may be safe for another reason.",
            ),
            Harm::Slip => Some("By itself, this puts no data at risk."),
            _ => None,
        }
    }

    fn network(&self) -> &'static str {
        match (self.disorder.repeats, self.disorder.overtakes) {
            (false, false) => "No message is duplicated or reordered, so this can happen over TCP.",
            (true, false) => "The run needs a duplicated message.",
            (false, true) => "The run needs a reordered message.",
            (true, true) => "The run needs a duplicated and a reordered message.",
        }
    }
}

impl Replay {
    /// Formats the findings. If there are none, formats the run and a summary of the checks.
    pub fn show(&self, style: Style) -> String {
        if !self.findings.is_empty() {
            let headline = |it: &Finding| wrap_to(&it.headline(), "", style.width) + "\n";
            let all = self.findings.iter().flat_map(|it| [headline(it), it.show(style)]);
            return all.chain((!self.notes.is_empty()).then(|| self.verdict(style))).join("\n");
        }
        let run = raft_view::run::Run::from(&self.run);
        let parts =
            [start(&run, style), table(&run, &self.replies, style), Some(self.verdict(style))];
        parts.into_iter().flatten().join("\n")
    }

    /// Summarizes what was checked and what was skipped. Without findings, also states that nothing was violated.
    pub fn verdict(&self, style: Style) -> String {
        let nothing = if self.notes.is_empty() { "nothing" } else { "nothing that was checked" };
        let passed = format!("{} steps, and {nothing} is violated.", self.run.steps.len());
        let notes = self.notes.iter().cloned().chain(self.tally.in_words());
        let lines = notes.chain(self.findings.is_empty().then_some(passed));
        lines.map(|line| wrap_to(&line, "", style.width) + "\n").collect()
    }
}

impl Tally {
    fn in_words(self) -> impl Iterator<Item = String> {
        let (reads, outcomes) = (counted(self.reads, "read"), counted(self.outcomes, "outcome"));
        let judged = format!("Checked: {reads}, and {outcomes} of proposals.");
        let skipped = format!(
            "Not checked: {}. The driver declares a `drift`, and a lease is valid only while all \
             timers fire through elapsed time, on clocks within that drift.",
            counted(self.skipped_reads, "read")
        );
        let all = [(self != Tally::default(), judged), (self.skipped_reads > 0, skipped)];
        all.into_iter().filter_map(|(is_due, text)| is_due.then_some(text))
    }
}

/// Describes the servers' initial states, unless all are empty.
fn start(run: &raft_view::run::Run, style: Style) -> Option<String> {
    let has_begun = run.start.iter().any(|it| it.term.0 > 0 || it.log.last().index.0 > 0);
    let servers =
        run.start.iter().map(|it| format!("{} {}", it.id, describe_server(it))).join(", ");
    has_begun.then(|| wrap_to(&format!("At the start: {servers}"), "", style.width) + "\n")
}

/// Formats a non-empty run. Replies go into the server's column, so that the action column still parses as a script.
fn table(run: &raft_view::run::Run, replies: &[(usize, String)], style: Style) -> Option<String> {
    let mut rows = rows(run, style.colours);
    for (step, reply) in replies.iter().filter(|(step, _)| *step < run.steps.len()) {
        let cell = &mut rows[*step].servers[place(run.steps[*step].server.0)];
        *cell = if cell.is_empty() { reply.clone() } else { format!("{cell} {reply}") };
    }
    let names = run.start.iter().map(|server| server.id.to_string()).collect_vec();
    (!rows.is_empty()).then(|| table_of_rows(&names, &rows, style.width))
}

fn breach(mark: char, breach: &Breach, style: Style) -> Vec<String> {
    let when = match (breach.harm(), breach.step) {
        (_, 0) => "from the start".to_owned(),
        (Harm::Stall, step) => format!("after step {step}"),
        (_, step) => format!("at step {step}"),
    };
    let mut lines = vec![
        format!("{mark} {} is violated {when}.", printable_line(breach.check.name())),
        wrap_to(&breach.check.sentence(), "    ", style.width),
    ];
    // The reason for a stall is printed in the title of the recovery attempt.
    let detail = abridged(if breach.harm() == Harm::Stall { "" } else { &breach.detail });
    let detail = printable(&detail);
    let parts = detail.lines().flat_map(|line| wrapped(line, style.width.saturating_sub(4)));
    lines.extend(parts.map(|part| format!("    {part}")));
    lines
}

impl Report {
    /// Formats the end of the report: what was explored, the names of the findings, and the verdict.
    pub fn conclusion(&self, style: Style) -> String {
        let wrap = |text: &str, indent| wrap_to(text, indent, style.width);
        let mut lines =
            self.error.iter().map(|it| format!("{}\n", Obstacle::Driver(it.clone()))).collect_vec();
        lines.extend(self.about_driver().iter().chain(&self.notes).map(|text| wrap(text, "")));
        let skipped: Checklist = self.skipped.iter().cloned().collect();
        lines.extend(skipped.gaps().map(|text| wrap(&text, "")));
        let (complete, other): (Vec<_>, Vec<_>) =
            self.searches.iter().partition(|it| it.end == End::Complete);
        for (title, searches) in [
            ("Searched exhaustively, without a violation:", complete),
            ("Searched partially:", other),
        ] {
            lines.extend((!searches.is_empty()).then(|| title.to_owned()));
            lines.extend(searches.iter().map(|search| wrap(&search.in_words(), "    ")));
        }
        lines.push(wrap(&self.long_runs(), ""));
        lines.extend(self.reach.replies.in_words().map(|text| wrap(&text, "")));
        if self.features.contains(&Feature::Threads) {
            let dropped = counted(self.reach.dropped, "run");
            let line = format!("Discarded as not reproducible with real threads: {dropped}.");
            lines.push(wrap(&line, ""));
        }
        let known =
            self.findings.iter().filter(|it| it.is_known).map(|it| it.cause.name()).join("; ");
        lines.extend(
            (!known.is_empty()).then(|| wrap(&format!("Known, and found again: {known}."), "")),
        );
        if !self.known_not_found.is_empty() {
            lines.push("Listed as known, but not found in this hunt:".to_owned());
            lines.extend(self.known_not_found.iter().map(|line| wrap(line, "    ")));
        }
        lines.push(wrap(&self.result(), ""));
        lines.extend(self.new_findings().map(|finding| wrap(&finding.headline(), "    ")));
        lines.join("\n") + "\n"
    }

    fn about_driver(&self) -> Vec<String> {
        let list =
            |title: &str, items: String| (!items.is_empty()).then(|| format!("{title}: {items}."));
        let ordered = "Long runs deliver messages in order, as the driver requests. Exhaustive \
            searches may reorder them.";
        let sentences = [
            list("The driver offers", self.features.iter().map(|it| it.name()).join(", ")),
            list("Driver limits", self.about.limits.join("; ")),
            list("Inputs without effect", self.without_effect.join(", ")),
            self.is_ordered.then(|| ordered.to_owned()),
        ];
        sentences.into_iter().flatten().collect()
    }

    fn long_runs(&self) -> String {
        let reach = &self.reach;
        format!(
            "Long runs: {} with {} steps, and {} under one fair schedule. They reached {}, term {}, {}, {} and {}.",
            count(reach.runs),
            count(reach.steps),
            counted_as(reach.recoveries, "recovery attempt", "recovery attempts"),
            counted(reach.servers, "server"),
            reach.terms,
            counted(reach.leaders, "leader"),
            counted_as(reach.entries, "entry", "entries"),
            counted(reach.changes, "membership change"),
        )
    }

    fn result(&self) -> String {
        let shard =
            if self.shard.count() > 1 { format!(" --shard {}", self.shard) } else { String::new() };
        let hunt = format!(
            "in {:.0} s (--seed {} --threads {}{shard})",
            self.time.as_secs_f64(),
            self.seed,
            self.threads
        );
        let nothing = if self.findings.is_empty() { "NOTHING FOUND" } else { "NOTHING NEW" };
        let replies = self.reach.replies;
        match self.exit() {
            Exit::Fine if replies.reads == 0 && replies.skipped_reads > 0 => {
                format!("{nothing} {hunt}, but no read was checked.")
            }
            Exit::Violated => {
                format!("FOUND {} {hunt}:", counted(self.new_findings().count() as u64, "cause"))
            }
            Exit::Fine => format!(
                "{nothing} {hunt}. Random runs are not a proof; a longer hunt may find more."
            ),
            Exit::Vacuous => format!(
                "VACUOUS: no leader is ever elected, or the script violates a check before its end, {hunt}."
            ),
            Exit::Usage => format!("INCOMPLETE: the driver has failed, {hunt}."),
            _ if !self.was_stopped && !self.skipped.is_empty() => format!(
                "INCOMPLETE: the hunt went on without what made the driver fail (see above), {hunt}. \
                 Fix that, ignore the inputs that your Raft lacks, or name its sizes with --servers."
            ),
            _ if !self.was_stopped && self.reach.steps >= MIN_STEPS => {
                format!(
                    "INCOMPLETE: a suspected violation was not confirmed {hunt}. Give the hunt more time."
                )
            }
            _ if !self.was_stopped => format!(
                "INCOMPLETE: too little was tested {hunt}. The driver answered {}, and the long \
                 runs took {} of the required {}. Give the hunt more time, or make the driver \
                 faster.",
                counted(self.requests, "request"),
                counted(self.reach.steps, "step"),
                count(MIN_STEPS)
            ),
            _ => format!("INCOMPLETE: the hunt was stopped early, {hunt}."),
        }
    }
}

impl Search {
    fn in_words(&self) -> String {
        let bounds = &self.bounds;
        let features = [
            (bounds.snapshots > 0, "snapshots"),
            (bounds.reads > 0, "a read"),
            (bounds.transfers > 0, "a transfer"),
            (bounds.changes > 0, "a removal"),
            (bounds.recovery == raft_driver::Recovery::All, "recovery from every state"),
        ];
        let sizes = [
            counted(bounds.servers, "server"),
            counted(bounds.terms, "term"),
            counted(bounds.commands.into(), "command"),
        ];
        let used = features.iter().filter(|it| it.0).map(|it| it.1);
        let all = sizes.iter().map(String::as_str).chain(used).join(", ");
        let except = self.except.iter().copied().map(Property::name).join(", ");
        let except = if except.is_empty() { except } else { format!(", except {except}") };
        match &self.end {
            End::Complete => format!("{all}{except}"),
            End::Finding => format!("{all}: stopped at a finding"),
            End::Incomplete(reason) | End::Failed(reason) => format!("{all}: {reason}"),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let style = Style::default();
        for finding in self.new_findings() {
            writeln!(out, "{}\n\n{}", finding.headline(), finding.show(style))?;
        }
        out.write_str(self.conclusion(style).trim_end())
    }
}
