//! A report for people: what was checked, what was found, and the verdict, which comes last.

mod common_run;
mod obstacle;
mod run;

use std::fmt;

use itertools::Itertools as _;
use raft_support::quantity::{bytes, count, counted};
use raft_support::text_width::wrap_to;
use raft_view::bounds::{Budget, claim};
use raft_view::exit_code::Exit;
use raft_view::properties::{Property, Witness};
use raft_view::verdict::{Incomplete, Verdict};

use crate::bounds::{Members, Recovery};
use crate::report::{Obstacle, Report};
use crate::search::property_checks::CHECKED;
pub use run::Style;

impl Report {
    /// Returns the exit code of a program that ends with this report.
    pub fn exit(&self) -> Exit {
        match (self.summary.verdict, &self.obstacle) {
            (Verdict::Violated, _) => Exit::Violated,
            (_, Some(Obstacle::Driver(_))) => Exit::Usage,
            (Verdict::Incomplete, _) => Exit::Incomplete,
            (Verdict::Vacuous, _) => Exit::Vacuous,
            (Verdict::Holds, _) => Exit::Fine,
        }
    }

    /// Returns the runs that the verdict is about, in one sentence: the bounds, and the limits of the driver.
    pub fn claim(&self) -> String {
        let bounds = &self.bounds;
        let budgets = [
            (Budget::Commands, bounds.commands),
            (Budget::Reads, bounds.reads),
            (Budget::Crashes, bounds.crashes),
            (Budget::Snapshots, bounds.snapshots),
            (Budget::Transfers, bounds.transfers),
            (Budget::Changes, bounds.changes),
        ];
        let servers = counted(bounds.servers, "server");
        let (members, limits) = (&bounds.members, &self.about.limits);
        let parts = [
            Some(format!("{servers}, {}", claim("any network", bounds.terms, &budgets))),
            (!members.is_empty()).then(|| {
                format!("new members {}", members.iter().map(Members::in_notation).join(" or "))
            }),
            (bounds.crashes == 0).then(|| "no crash".to_owned()),
            bounds.check_quorum.then(|| self.check_quorum_in_words().to_owned()),
            (bounds.recovery == Recovery::Sample && self.has_tried_recovery())
                .then(|| "recovery only from a sample of the states".to_owned()),
            (self.holds()
                && bounds.reads > 0
                && !self.summary.properties_tested.contains(&Property::Reads))
            .then(|| "reads are not checked".to_owned()),
            (!bounds.failing_calls).then(|| "no call fails".to_owned()),
            (!limits.is_empty()).then(|| format!("the driver's limits: {}", limits.join("; "))),
        ];
        parts.into_iter().flatten().join("; ")
    }

    /// Says only what the servers were seen to do.
    fn check_quorum_in_words(&self) -> &'static str {
        if self.summary.witnesses.contains(&Witness::LeaderWithoutQuorum) {
            "leaders check their quorum"
        } else if self.holds() {
            "followers notice a silent leader, but no leader checks its quorum"
        } else {
            "check-quorum inputs"
        }
    }

    fn has_tried_recovery(&self) -> bool {
        let recovers = |it: &Property| matches!(it, Property::CanRecover | Property::TransferEnds);
        self.summary.properties_tested.iter().any(recovers)
    }

    /// Returns the name of the Raft, and the run or the obstacle that was found.
    pub fn findings(&self, style: Style) -> String {
        let name = &self.about.name;
        let parts = [
            (!name.is_empty()).then(|| wrap_to(name, "", style.width) + "\n"),
            self.run.as_ref().map(|run| run.show(style)),
            self.obstacle.as_ref().map(|found| obstacle::show(found, style.width)),
        ];
        parts.into_iter().flatten().map(|part| part + "\n").collect()
    }

    /// Returns the numbers, the notes, the properties that were tested, and the verdict.
    pub fn conclusion(&self, style: Style) -> String {
        let summary = &self.summary;
        let mut sentences = Vec::new();
        if self.obstacle.is_none() {
            sentences.push(self.numbers());
        }
        sentences.extend(self.notes.iter().cloned());
        let mut list = |title: &str, properties: &[Property]| {
            let names = properties.iter().map(|property| property.name()).join(", ");
            sentences.extend((!names.is_empty()).then(|| format!("{title}: {names}.")));
        };
        list("Also violated", &summary.also_broken);
        if matches!(summary.verdict, Verdict::Holds | Verdict::Vacuous) {
            list("Tested", &summary.properties_tested);
            let (shown, hidden): (Vec<_>, Vec<_>) =
                summary.properties_not_tested.iter().partition(|it| CHECKED.contains(it));
            list(
                "Not tested here (left out, or the situation that tests them did not occur)",
                &shown,
            );
            list("Never tested through a driver", &hidden);
        }
        sentences.push(self.verdict());
        sentences.iter().map(|sentence| wrap_to(sentence, "", style.width) + "\n").collect()
    }

    fn numbers(&self) -> String {
        let summary = &self.summary;
        let states = if summary.distinct_states == 1 { "state" } else { "states" };
        let renamed = summary
            .symmetry
            .map(|_| format!(" ({} without symmetry reduction)", count(summary.orbit_states)));
        let memory = match summary.peak_bytes {
            0 => String::new(),
            peak => format!(", at most {} of memory", bytes(peak)),
        };
        format!(
            "{} {states}{}, {} requests, {:.1} s{memory}.",
            count(summary.distinct_states),
            renamed.unwrap_or_default(),
            count(self.requests),
            summary.seconds
        )
    }

    fn verdict(&self) -> String {
        let (summary, claim) = (&self.summary, self.claim());
        match summary.verdict {
            Verdict::Holds => format!("HOLDS: {claim}."),
            Verdict::Violated => {
                let property = summary.property.map_or("a property", Property::name);
                format!("VIOLATED: {property}, with {claim}.")
            }
            Verdict::Vacuous => {
                format!("VACUOUS: too little happens to prove anything, with {claim}.")
            }
            Verdict::Incomplete => {
                let reason = summary.incomplete_because.as_ref().unwrap_or(&Incomplete::Unfinished);
                format!("INCOMPLETE: {reason}, so nothing is proven.")
            }
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let style = Style::default();
        write!(out, "{}{}", self.findings(style), self.conclusion(style).trim_end())
    }
}
