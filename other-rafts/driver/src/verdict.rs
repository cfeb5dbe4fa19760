//! The verdict about a search, and what a reader has to know beside it.

use itertools::Itertools as _;
use raft_explore::any_network::Kept;
use raft_explore::control::StopReason;
use raft_support::quantity::count;
use raft_view::properties::{Property, PropertySet, Witness};
use raft_view::verdict::{self, Incomplete, Network, Verdict};

use crate::bounds::{ANY, Bounds, Recovery};
use crate::interface::driver::About;
use crate::interface::view::{Role, View};
use crate::learning::equivalence_test::Coverage;
use crate::learning::event::{Cause, Local};
use crate::learning::finiteness::largest_fields;
use crate::learning::symmetry::Renamings;
use crate::learning::transitions::{Row, Table};
use crate::report::{Obstacle, Report};
use crate::run::Run;
use crate::search::property_checks::{CHECKED, wanted};
use crate::search::{Options, Reached};

/// Everything that a check has found.
pub(crate) struct Evidence<'e> {
    pub(crate) table: &'e Table,
    pub(crate) bounds: &'e Bounds,
    pub(crate) options: &'e Options,
    pub(crate) reached: Reached,
    pub(crate) obstacle: Option<Obstacle>,
    /// The number of states from which recoveries were tried.
    pub(crate) recoveries: u64,
    pub(crate) stopped: Option<StopReason>,
}

impl Evidence<'_> {
    pub(crate) fn report(self, about: About, requests: u64) -> Report {
        let (table, bounds) = (self.table, self.bounds.clone());
        let (verdict, notes) = match (&self.obstacle, &self.reached.run, self.reached.complete) {
            (Some(_), ..) => (Verdict::Incomplete, Vec::new()),
            (_, Some(run), _) => (Verdict::Violated, notes_on_run(run)),
            (.., None) => (Verdict::Incomplete, self.notes_on_stop()),
            (.., Some(coverage)) => match self.what_never_happens() {
                missing if missing.is_empty() => (Verdict::Holds, self.notes_on_success(coverage)),
                missing => (Verdict::Vacuous, missing),
            },
        };
        let summary = self.summary(&about, verdict);
        let orbits = table.explored().map(|row| table.state(row.transition.to).orbit.iter().min());
        let views = orbits.unique().count() as u64;
        let (run, obstacle) = (self.reached.run, self.obstacle);
        Report { about, bounds, summary, run, obstacle, views, requests, notes }
    }

    /// Returns a sentence for everything that the bounds allow, and that never had an effect.
    fn what_never_happens(&self) -> Vec<String> {
        let (table, bounds) = (self.table, self.bounds);
        let shows = |it: fn(&View) -> bool| {
            table.explored().any(|row| it(&table.state(row.transition.to).view))
        };
        if !shows(|view| view.role == Role::Leader) {
            return vec!["No server ever becomes leader.".to_owned()];
        }
        let serves = self.reached.witnessed.contains(Property::Reads.witness());
        let applies = shows(|view| !view.commands.is_empty());
        let restarts = self.has_effect(|it| it == Local::Restart);
        let compacts = self.has_effect(|it| it == Local::Snapshot);
        let transfers = self.has_effect(|it| matches!(it, Local::Transfer(_)));
        let all = [
            ("commands", bounds.commands, applies, "No view ever has a command in `commands`"),
            ("reads", bounds.reads, serves, "No read is ever answered"),
            ("crashes", bounds.crashes, restarts, "No restart has an effect"),
            ("snapshots", bounds.snapshots, compacts, "No snapshot is ever taken"),
            ("transfers", bounds.transfers, transfers, "No transfer begins before the last term"),
        ];
        let missing = all.into_iter().filter(|(_, bound, happens, _)| *bound > 0 && !happens);
        let mut missing = missing
            .map(|(bound, .., text)| format!("{text}. Fix the driver, or set `{bound}` to 0."))
            .collect_vec();
        for (place, members) in bounds.members.iter().enumerate() {
            if !self.has_effect(|it| it == Local::ChangeMembers(place)) {
                missing.push(format!(
                    "No membership change to {} has an effect. Fix the driver, or remove this set from `members`.",
                    members.in_notation()
                ));
            }
        }
        if bounds.check_quorum
            && !self.checks_quorum()
            && !self.has_effect(|it| it == Local::LeaderSilent)
        {
            missing.push(
                "No leader steps down at `check_quorum`, and `leader_silent` has no effect. Fix \
                 the driver, or set `check_quorum` to false."
                    .to_owned(),
            );
        }
        missing
    }

    /// Returns whether one of some inputs has ever changed a server, or made it send.
    fn has_effect(&self, is_it: impl Fn(Local) -> bool) -> bool {
        self.table.explored().any(|Row { from, event, transition, .. }| {
            matches!(event.cause, Cause::Local(it) if is_it(it))
                && (transition.to != *from || !transition.sent.is_empty())
        })
    }

    /// Returns whether a leader has ever stepped down for lack of a quorum.
    fn checks_quorum(&self) -> bool {
        self.table.explored().any(|row| {
            row.event == Local::CheckQuorum.into()
                && self.table.state(row.transition.to).view.role != Role::Leader
        })
    }

    fn notes_on_stop(&self) -> Vec<String> {
        let advice = "Only the check of recovery from every state is unfinished. With `--recovery \
            sample`, this search completes.";
        let advice = self.reached.has_previewed.then(|| advice.to_owned());
        let largest = largest_fields(self.table);
        self.note_on_symmetry().into_iter().chain([largest]).chain(advice).collect()
    }

    fn notes_on_success(&self, Coverage { tried, all }: Coverage) -> Vec<String> {
        let part =
            if tried < all { format!("{} of", count(tried as u64)) } else { "all".to_owned() };
        let mut notes = vec![format!(
            "The view was tested for omitted state on {part} {} (path, next input) pairs; none was found.",
            count(all as u64)
        )];
        if tried < all {
            notes.push(
                "A sample can miss state that the view omits. `check --compare-all` tests every pair."
                    .to_owned(),
            );
        }
        if self.recoveries > 0 {
            notes.push(
                "Recovery was tried under one fair schedule, not in all fair runs.".to_owned(),
            );
        }
        if self.bounds.recovery == Recovery::Sample && self.recoveries > 0 {
            notes.push(format!("Recovery was tried from a sample of {} states.", self.recoveries));
        }
        let counts_writes = self.table.explored().any(|row| row.transition.writes() > 0);
        if self.bounds.crashes > 0 && !counts_writes {
            notes.push(
                "The driver does not report `writes`, so servers crash only between inputs."
                    .to_owned(),
            );
        }
        notes.extend(self.note_on_symmetry());
        notes
    }

    fn note_on_symmetry(&self) -> Option<String> {
        let asked = Renamings::new(self.bounds, self.options.symmetry);
        let text = "The servers' behaviour depends on their ids, so symmetry reduction is off.";
        (asked.all() != self.table.renamings.all()).then(|| text.to_owned())
    }

    fn tested(&self) -> PropertySet {
        let has_witness = |property: Property| self.reached.witnessed.contains(property.witness());
        let is_tested = |property: &Property| match property {
            // Two candidates of one term test it as well.
            Property::ElectionSafety if has_witness(Property::VoteOnce) => true,
            Property::NobodyHalts => self.reached.kept.states > 0,
            Property::CanRecover | Property::TransferEnds => self.recoveries > 0,
            _ => has_witness(*property),
        };
        let wanted = wanted(self.bounds, self.options.except);
        CHECKED.into_iter().filter(|it| wanted.contains(*it)).filter(is_tested).collect()
    }

    fn summary(&self, about: &About, verdict: Verdict) -> verdict::Summary {
        let Kept { tuples, states, unfolded, steps, .. } = self.reached.kept;
        let (table, tested) = (self.table, self.tested());
        let mut broken = self.reached.run.iter().flat_map(Run::broken);
        let reason = match self.obstacle {
            Some(Obstacle::Driver(_)) => Some(Incomplete::DriverFailed),
            Some(Obstacle::Forgotten(_)) => Some(Incomplete::ViewOmitsState),
            Some(Obstacle::Grows(_)) => Some(Incomplete::ViewGrows),
            None => self.stopped.map(Incomplete::Stopped),
        };
        verdict::Summary {
            name: if about.name.is_empty() { "driver".to_owned() } else { about.name.clone() },
            verdict,
            incomplete_because: reason.filter(|_| verdict == Verdict::Incomplete),
            network: Network::Any,
            any_crashes: self.bounds.crashes == ANY,
            server_tuples: Some(tuples),
            states_hash: None,
            distinct_states: states,
            symmetry: table.renamings.is_used().then_some("servers"),
            orbit_states: unfolded,
            transitions: steps,
            local_transitions: table.asked() as u64,
            depth: None,
            seconds: 0.0,
            peak_bytes: 0,
            blocked_by_in_flight: 0,
            collision_odds: 0.0,
            witnesses: tested
                .iter()
                .map(Property::witness)
                .filter(|it| self.reached.witnessed.contains(*it))
                .chain(self.checks_quorum().then_some(Witness::LeaderWithoutQuorum))
                .collect(),
            properties_required: None,
            properties_tested: tested.iter().collect(),
            properties_not_tested: PropertySet::all().without(tested).iter().collect(),
            properties_missed: Vec::new(),
            property: broken.next(),
            also_broken: broken.collect(),
            trace: None,
            rules_asked: None,
            violation: None,
        }
    }
}

fn notes_on_run(run: &Run) -> Vec<String> {
    let note = |step: usize| {
        format!(
            "At step {step}, a call receives the response to an earlier, identical call. This \
             cannot happen on a transport that matches responses to calls."
        )
    };
    run.reused_answer().map(|reused| note(reused.step + 1)).into_iter().collect()
}
