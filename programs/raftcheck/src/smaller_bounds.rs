//! Finds the largest bounds within those of a stopped search that are cheap enough.
//!
//! Each alternative starts from three servers, one term and no feature, and raises bounds for as long as it can.

use raft_checker::cluster::budget::ANY;
use raft_checker::config::BoundedConfig;
use raft_trace::{ApplyMode, DiskMode};

#[derive(Clone, Copy)]
enum Bound {
    Servers,
    Terms,
    Commands,
    Crashes,
    Snapshots,
    Reads,
    Transfers,
    Changes,
    Apply,
    Disk,
}

const FEATURES: [Bound; 8] = [
    Bound::Commands,
    Bound::Crashes,
    Bound::Snapshots,
    Bound::Reads,
    Bound::Transfers,
    Bound::Changes,
    Bound::Apply,
    Bound::Disk,
];

/// Returns up to three alternatives, which keep as much as possible of the servers, of the terms, and of the features. No
/// bound of an alternative can be raised without making it too expensive.
pub(crate) fn alternatives(
    wanted: &BoundedConfig,
    is_cheap: &dyn Fn(&BoundedConfig) -> bool,
) -> Vec<BoundedConfig> {
    let Some(least) = smallest(wanted).filter(is_cheap) else { return Vec::new() };
    let raising = Raising { wanted, is_cheap };
    // Most features are of little interest without a change of leader.
    let two_terms = raising.once(&least, Bound::Terms).unwrap_or_else(|| least.clone());
    let every_bound = [&[Bound::Terms][..], &FEATURES[..], &[Bound::Servers][..]].concat();
    let starts = [
        raising.fully(least.clone(), &[Bound::Servers]),
        raising.fully(least, &[Bound::Terms]),
        raising.fully(two_terms, &FEATURES),
    ];
    let mut all = Vec::new();
    for start in starts {
        let config = raising.fully(start, &every_bound);
        if !all.contains(&config) {
            all.push(config);
        }
    }
    all
}

/// Names everything that can happen within the wanted bounds, but not within the smaller ones.
pub(crate) fn lost(wanted: &BoundedConfig, smaller: &BoundedConfig) -> Vec<&'static str> {
    let features = |BoundedConfig { settings, bounds, .. }: &BoundedConfig| {
        [
            (bounds.max_term > 1, "a change of leader"),
            (bounds.proposals > 0, "commands"),
            (bounds.crashes > 0, "crashes"),
            (bounds.snapshots > 0, "snapshots"),
            (bounds.reads > 0, "reads"),
            (bounds.transfers > 0, "transfers"),
            (bounds.changes > 0, "membership changes"),
            (settings.apply == ApplyMode::Separate, "separate apply"),
            (settings.disk == DiskMode::Queued, "queued disks"),
        ]
    };
    let pairs = features(wanted).into_iter().zip(features(smaller));
    pairs.filter_map(|((had, name), (has, _))| (had && !has).then_some(name)).collect()
}

fn smallest(wanted: &BoundedConfig) -> Option<BoundedConfig> {
    let mut least = wanted.clone();
    let BoundedConfig { settings, bounds, properties, .. } = &mut least;
    // Memberships name their servers.
    let keeps_servers = bounds.changes > 0 || settings.spares > 0;
    let most = settings.servers;
    (bounds.max_term, bounds.proposals, bounds.crashes, bounds.snapshots) = (1, 0, 0, 0);
    (bounds.reads, bounds.transfers, bounds.changes, bounds.members) = (0, 0, 0, Vec::new());
    (settings.apply, settings.disk) = (ApplyMode::AtOnce, DiskMode::Atomic);
    // Flags that change the bounds drop the list of required properties.
    *properties = None;
    let fewest = if keeps_servers { most } else { most.min(3) };
    (fewest..=most).find_map(|servers| {
        least.settings.servers = servers;
        // A query may name a server.
        least.validate().is_ok().then(|| least.clone())
    })
}

struct Raising<'a> {
    wanted: &'a BoundedConfig,
    is_cheap: &'a dyn Fn(&BoundedConfig) -> bool,
}

impl Raising<'_> {
    /// Raises the bounds in turn, until none can be raised.
    fn fully(&self, mut config: BoundedConfig, bounds: &[Bound]) -> BoundedConfig {
        loop {
            let before = config.clone();
            for bound in bounds {
                config = self.once(&config, *bound).unwrap_or(config);
            }
            if config == before {
                return config;
            }
        }
    }

    /// Moves one bound a step towards its wanted value. Returns `None` if the result is too expensive.
    fn once(&self, config: &BoundedConfig, bound: Bound) -> Option<BoundedConfig> {
        let (mut next, wanted) = (config.clone(), &self.wanted.bounds);
        let BoundedConfig { settings, bounds, .. } = &mut next;
        let step = |now: u8, most: u8| if most == ANY { ANY } else { most.min(now + 1) };
        match bound {
            Bound::Servers => {
                settings.servers = self.wanted.settings.servers.min(settings.servers + 1);
            }
            Bound::Terms => bounds.max_term = wanted.max_term.min(bounds.max_term + 1),
            Bound::Commands => bounds.proposals = step(bounds.proposals, wanted.proposals),
            Bound::Crashes => bounds.crashes = step(bounds.crashes, wanted.crashes),
            Bound::Snapshots => bounds.snapshots = step(bounds.snapshots, wanted.snapshots),
            Bound::Reads => bounds.reads = step(bounds.reads, wanted.reads),
            Bound::Transfers => bounds.transfers = step(bounds.transfers, wanted.transfers),
            Bound::Changes => {
                bounds.changes = step(bounds.changes, wanted.changes);
                bounds.members.clone_from(&wanted.members);
            }
            Bound::Apply => settings.apply = self.wanted.settings.apply,
            Bound::Disk => settings.disk = self.wanted.settings.disk,
        }
        if bounds.transfers > 0 {
            // The target of a transfer needs a term of its own.
            bounds.max_term = bounds.max_term.max(wanted.max_term.min(2));
        }
        Some(next).filter(self.is_cheap)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chosen_search::tests::with_line;

    /// Returns the servers, terms, commands and transfers of each alternative in which their sum is at most `max_sum`.
    fn within(line: &str, max_sum: u64) -> Vec<[u64; 4]> {
        let numbers = |BoundedConfig { settings, bounds, .. }: &BoundedConfig| {
            [settings.servers, bounds.max_term, bounds.proposals.into(), bounds.transfers.into()]
        };
        let is_cheap = |it: &BoundedConfig| numbers(it).iter().sum::<u64>() <= max_sum;
        with_line(line, |_, chosen| alternatives(&chosen[0], &is_cheap))
            .iter()
            .map(numbers)
            .collect()
    }

    #[test]
    fn the_alternatives_keep_the_servers_the_terms_and_the_features() {
        assert_eq!(
            within("--servers 5 --terms 10 --commands 2", 7),
            [[5, 2, 0, 0], [3, 4, 0, 0], [3, 2, 2, 0]]
        );
    }

    #[test]
    fn a_transfer_is_never_left_without_a_second_term() {
        assert_eq!(
            within("--servers 5 --commands 0 --transfers 1", 7),
            [[5, 2, 0, 0], [4, 2, 0, 1]]
        );
        assert_eq!(within("--commands 0 --transfers 1", 5), [[3, 2, 0, 0]]);
    }

    #[test]
    fn the_servers_of_a_membership_change_stay() {
        let all = within("--servers 4 --terms 9 --members 1,4", 7);
        assert!(!all.is_empty() && all.iter().all(|it| it[0] == 4), "{all:?}");
    }
}
