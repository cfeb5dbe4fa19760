//! Nothing depends on the names of the servers. A server acts alike under any other name, and its
//! messages go to the servers with the other names. Symmetry reduction relies on this law.

use quickcheck::{Gen, QuickCheck};
use raft_checker::cluster::Cluster;
use raft_checker::cluster::rename::Renaming;
use raft_checker::cluster::server::Server;
use raft_checker::runs::generator::settings;
use raft_checker::runs::lenient::Test;
use raft_core::Paper;
use raft_testing::by_tier;
use raft_trace::{Action, Envelope, Settings};

#[test]
fn a_server_acts_alike_under_every_name() {
    #[expect(clippy::needless_pass_by_value, reason = "quickcheck passes values")]
    fn law(has_five: bool, random: u16, seeds: Vec<u64>) -> bool {
        let settings = settings(if has_five { 5 } else { 3 }, 0, random);
        let renamings = Renaming::all(settings.servers);
        let mut cluster = Cluster::boot(&settings, &Paper);
        let actions = Test::of(&Paper).run_phases(&settings, random.into(), &seeds).actions;
        // Entries are not renamed: see `Renaming`.
        let actions = actions.iter().filter(|it| !matches!(it, Action::ChangeMembers { .. }));
        // One renaming for each action. All schedules together have every renaming in many states.
        actions.zip(renamings.iter().cycle()).all(|(action, renaming)| {
            let before = action.server().and_then(|id| cluster.server(id)).cloned();
            let possible = cluster.act(&settings, &Paper, action).is_ok();
            before
                .is_none_or(|before| !possible || acts_alike(&settings, &before, action, renaming))
        })
    }
    QuickCheck::new()
        .rng(Gen::from_size_and_seed(80, raft_testing::seed()))
        .tests(by_tier([20, 20, 400]))
        .quickcheck(law as fn(_, _, _) -> _);
}

/// Returns whether acting and then renaming is the same as renaming and then acting.
fn acts_alike(settings: &Settings, before: &Server, action: &Action, renaming: &Renaming) -> bool {
    let mut acted = before.clone();
    let mut renamed = renaming.server(before);
    let seen = acted.act(settings, &Paper, action).expect("it was possible");
    let Ok(seen_renamed) = renamed.act(settings, &Paper, &renaming.action(action)) else {
        return false;
    };
    let sent = seen.reaction.sent.iter().map(|envelope| renaming.envelope(envelope));
    sorted(sent) == sorted(seen_renamed.reaction.sent)
        && as_set(&renamed, settings) == renaming.server(&acted)
        && (seen.reaction.facts, seen.broken, seen.witnessed)
            == (seen_renamed.reaction.facts, seen_renamed.broken, seen_renamed.witnessed)
}

/// Returns the server with its waiting messages in the order in which a renaming puts them. Their
/// order means nothing.
fn as_set(server: &Server, settings: &Settings) -> Server {
    let unchanged = &Renaming::all(settings.servers)[0];
    unchanged.server(server)
}

/// Sorts messages. The order in which they leave means nothing: the network is a multiset.
fn sorted(envelopes: impl IntoIterator<Item = Envelope>) -> Vec<Envelope> {
    let mut envelopes: Vec<Envelope> = envelopes.into_iter().collect();
    envelopes.sort();
    envelopes
}
