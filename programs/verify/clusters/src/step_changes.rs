//! Compares the outputs of all single steps with the baseline, and shows one step that differs.
//!
//! The baseline has only hashes, one for each shard of each slice. To find a step, the first shard that differs is
//! enumerated again, and each of its steps is also taken by the version of raft-core that produced the baseline.

use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;

use itertools::Itertools as _;
use raft_core::{Config, Effect, HaltReason, Index, Input, Node, PersistentState};
use raft_steps::{Case, LoneServer, Scale, Stimulus, Watch, enumerate_shard, sample_shard};
use raft_support::shard::Shard;
use raft_support::text_width::wrap;
use raft_verify::steps::{OutputHashes, RANDOM, RANDOM_STATES, parts};
use raft_verify::wrong_step::with_headings;
use raft_view::protocol::{Memory, Protocol};

/// The slices whose steps have other outputs than in the baseline.
pub(crate) struct StepChanges {
    /// Their names, the plainest first.
    slices: Vec<&'static str>,
    /// The first shard of the first of them that differs, unless the baseline lacks that slice.
    shard: Option<Shard>,
    example: Option<String>,
}

impl StepChanges {
    /// Returns `None` if nothing differs.
    pub(crate) fn between(accepted: &OutputHashes, now: &OutputHashes) -> Option<StepChanges> {
        let names = parts(Scale::DEFAULT).into_iter().map(|it| it.0);
        let slices = names.filter(|name| accepted.get(*name) != now.get(*name)).collect_vec();
        let first = *slices.first()?;
        let shard = accepted.get(first).zip(now.get(first)).and_then(|(accepted, now)| {
            let place = accepted.split(' ').zip(now.split(' ')).position(|(a, b)| a != b)?;
            format!("{}/{}", place + 1, now.split(' ').count()).parse().ok()
        });
        Some(StepChanges { slices, shard, example: None })
    }

    /// Finds the first step that `accepted` and `now` take differently, as far as the notation shows. `has_answered` tells
    /// whether `accepted` has understood every step since it was last asked.
    pub(crate) fn find_example(
        &mut self,
        (accepted, now): (&(dyn Protocol + Sync), &(dyn Protocol + Sync)),
        has_answered: &(dyn Fn() -> bool + Sync),
        watch: &Watch,
    ) {
        let part = parts(Scale::DEFAULT).into_iter().find(|it| it.0 == self.slices[0]);
        let Some(((name, _, size), shard)) = part.zip(self.shard) else { return };
        let both = Both { accepted, now, has_answered, watch, example: OnceLock::new() };
        match name {
            RANDOM => sample_shard(&size, (RANDOM_STATES, 0), &both, (1, shard), watch),
            _ => enumerate_shard(&size, &both, (1, shard), watch),
        };
        self.example = both.example.into_inner();
    }

    pub(crate) fn show(&self) -> String {
        match &self.example {
            Some(example) => format!(
                "A single step differs, in a state that no configuration reaches:\n{example}"
            ),
            None => {
                wrap(
                    &format!(
                        "Single steps differ, in {} slices of `raftcheck steps`.",
                        self.slices.len()
                    ),
                    "",
                ) + "\n"
            }
        }
    }
}

/// Takes each step with two versions of raft-core, and stops the enumeration at the first difference.
struct Both<'a> {
    accepted: &'a (dyn Protocol + Sync),
    now: &'a (dyn Protocol + Sync),
    has_answered: &'a (dyn Fn() -> bool + Sync),
    watch: &'a Watch,
    example: OnceLock<String>,
}

impl Both<'_> {
    fn compare(&self, case: &Case) {
        if self.watch.stop.load(Relaxed) {
            return;
        }
        let [accepted, now] = [self.accepted, self.now].map(|it| case.describe(it));
        if !(self.has_answered)() || accepted == now {
            return;
        }
        // The first two parts are the state and the input.
        let outputs = |parts: &[(&str, Vec<String>)]| {
            let with_heading = |(heading, lines): &(&str, Vec<String>)| {
                let prefix = if *heading == "after" { "after: " } else { "" };
                let prefixes = std::iter::once(prefix).chain(std::iter::repeat(""));
                prefixes.zip(lines).map(|(prefix, line)| format!("{prefix}{line}")).collect_vec()
            };
            parts[2..].iter().flat_map(with_heading).collect_vec()
        };
        let (server, input) = (("server", now[0].1.clone()), now[1].clone());
        let parts = [server, input, ("before", outputs(&accepted)), ("now", outputs(&now))];
        let _ = self.example.set(with_headings(&parts));
        self.watch.stop.store(true, Relaxed);
    }
}

impl Protocol for Both<'_> {
    fn step(&self, node: &mut Node, memory: &mut Memory, input: Input, effects: &mut Vec<Effect>) {
        if self.watch.stop.load(Relaxed) {
            return self.now.step(node, memory, input, effects);
        }
        let (before, mut accepted) = (node.clone(), (node.clone(), effects.clone()));
        self.accepted.step(&mut accepted.0, &mut memory.clone(), input.clone(), &mut accepted.1);
        self.now.step(node, memory, input.clone(), effects);
        if (self.has_answered)() && (&accepted.0, &accepted.1) != (node, effects) {
            // `Case::of` would build the sender's whole log, and the indexes of a moved step reach 2^62.
            self.compare(&Case::new(LoneServer::of(before), Stimulus::Input(input, Vec::new())));
        }
    }

    fn restart(
        &self,
        config: Config,
        disk: PersistentState,
        applied: Index,
    ) -> Result<Node, HaltReason> {
        if let Some(case) = Case::of_restart(config.clone(), disk.clone(), applied) {
            self.compare(&case);
        }
        self.now.restart(config, disk, applied)
    }
}

#[cfg(test)]
mod tests {
    use raft_cli::interrupt::Interrupt;
    use raft_core::{Message, Pace, Paper, Role};
    use raft_verify::steps::{Options, Steps};

    use super::*;

    /// A correct leader that probes with one entry instead of a whole batch.
    struct ShortProbes;

    impl Protocol for ShortProbes {
        fn step(
            &self,
            node: &mut Node,
            memory: &mut Memory,
            input: Input,
            effects: &mut Vec<Effect>,
        ) {
            Paper.step(node, memory, input, effects);
            let Role::Leader(leadership) = &node.role else { return };
            for effect in effects {
                if let Effect::Send { to, message: Message::AppendEntries(request), .. } = effect
                    && leadership.followers.get(to).is_some_and(|it| it.pace == Pace::Probe)
                {
                    request.entries.truncate(1);
                }
            }
        }

        fn restart(
            &self,
            config: Config,
            disk: PersistentState,
            applied: Index,
        ) -> Result<Node, HaltReason> {
            Paper.restart(config, disk, applied)
        }
    }

    fn hashes(protocol: &(dyn Protocol + Sync), threads: usize) -> OutputHashes {
        let names = ["votes", "hints", RANDOM].map(str::to_owned).to_vec();
        let steps = Steps::check(
            &Options { names, random: 2000, ..Options::all(threads) },
            protocol,
            &Interrupt::default(),
        );
        assert!(steps.failure().is_none());
        steps.output_hashes()
    }

    #[test]
    fn the_same_code_has_the_same_hashes_with_any_number_of_threads() {
        assert!(StepChanges::between(&hashes(&Paper, 1), &hashes(&Paper, 3)).is_none());
    }

    #[test]
    fn hashes_that_differ_for_the_same_behaviour_have_no_example() {
        let hashes = |first: &str| {
            OutputHashes::from([("roles".to_owned(), first.to_owned() + &" 0".repeat(15))])
        };
        let mut changes = StepChanges::between(&hashes("0"), &hashes("1")).unwrap();
        changes.find_example((&Paper, &Paper), &|| true, &Watch::default());
        assert_eq!((changes.slices, changes.example), (vec!["roles"], None));
    }

    #[test]
    fn a_change_that_needs_batches_is_shown_before_and_after() {
        let mut changes =
            StepChanges::between(&hashes(&Paper, 2), &hashes(&ShortProbes, 2)).unwrap();
        assert_eq!(changes.slices, ["hints", RANDOM]);
        changes.find_example((&Paper, &ShortProbes), &|| true, &Watch::default());
        let example = changes.example.unwrap();
        let sent = |heading| {
            example.lines().find_map(|it| it.trim().strip_prefix(heading)).unwrap().trim()
        };
        assert!(
            sent("before").len() > sent("now").len() && sent("now").starts_with("to n2: append"),
            "{example}"
        );
    }
}
