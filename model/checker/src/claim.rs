//! What a configuration claims when it holds, in one sentence.

use crate::cluster::budget::{ANY, Bounds};
use crate::config::{BoundedConfig, Network};

/// Returns the claim: what may happen any number of times, and then what is bounded.
///
/// `any network, any number of crashes; up to 2 terms and 1 command`
pub fn claim(config: &BoundedConfig) -> String {
    claim_over(&network(config), &config.bounds)
}

/// Returns the claim for some bounds, and a network that is given in words.
pub fn claim_over(network: &str, bounds: &Bounds) -> String {
    let free: Vec<String> = free_actions(bounds).map(|(_, many)| many.to_owned()).collect();
    let free =
        if free.is_empty() { String::new() } else { format!(", any number of {}", list(&free)) };
    let limits = std::iter::once(count(bounds.max_term, "term", "terms")).chain(limits(bounds));
    format!("{network}{free}; up to {}", list(&limits.collect::<Vec<_>>()))
}

/// Returns the bounds on what clients, operators and disks do, each in words: `1 crash`, `any number of snapshots`.
pub(crate) fn bounds_in_words(bounds: &Bounds) -> Vec<String> {
    limits(bounds)
        .chain(free_actions(bounds).map(|(_, many)| format!("any number of {many}")))
        .collect()
}

fn network(config: &BoundedConfig) -> String {
    let Bounds { in_flight, heartbeats, .. } = config.bounds;
    match config.network {
        Network::Any => "any network".to_owned(),
        Network::Bounded => format!(
            "{} in flight, {}",
            count(in_flight as u64, "message", "messages"),
            count(heartbeats.into(), "heartbeat", "heartbeats")
        ),
    }
}

/// The bounds on what happens beside terms and messages, with a word for one and for many.
fn budgets(bounds: &Bounds) -> [(u8, (&'static str, &'static str)); 6] {
    let Bounds { proposals, reads, crashes, snapshots, transfers, changes, .. } = *bounds;
    [
        (proposals, ("client command", "client commands")),
        (reads, ("read", "reads")),
        (crashes, ("crash", "crashes")),
        (snapshots, ("snapshot", "snapshots")),
        (transfers, ("transfer of the leadership", "transfers of the leadership")),
        (changes, ("change of the members", "changes of the members")),
    ]
}

fn free_actions(bounds: &Bounds) -> impl Iterator<Item = (&'static str, &'static str)> {
    budgets(bounds).into_iter().filter(|(bound, _)| *bound == ANY).map(|(_, words)| words)
}

fn limits(bounds: &Bounds) -> impl Iterator<Item = String> {
    let limited = budgets(bounds).into_iter().filter(|(bound, _)| *bound != ANY && *bound > 0);
    limited.map(|(bound, (one, many))| count(bound.into(), one, many))
}

fn count(number: u64, one: &str, many: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { many })
}

fn list(parts: &[String]) -> String {
    match parts {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn claim_of(bounds: &str) -> String {
        let text = format!(
            "tier = \"smoke\"\nabout = \"\"\nleaves-out = \"much\"\nnetwork = \"any\"\nservers = 3\n\
             batch = 1\nwindow = 1\ndisk = \"atomic\"\napply = \"at-once\"\n[bounds]\nheartbeats = 0\n\
             in_flight = 2\n{bounds}"
        );
        claim(&BoundedConfig::parse(Path::new("test.toml"), &text).expect("it is sound"))
    }

    #[test]
    fn a_claim_names_what_has_no_bound_before_what_has_one() {
        let bounds = "max_term = 2\nproposals = 1\ncrashes = \"any\"\nsnapshots = \"any\"";
        assert_eq!(
            claim_of(bounds),
            "any network, any number of crashes and snapshots; up to 2 terms and 1 client command"
        );
    }

    #[test]
    fn a_claim_leaves_out_what_does_not_happen() {
        assert_eq!(claim_of("max_term = 3\nproposals = 0"), "any network; up to 3 terms");
    }
}
