//! Explores a configuration, and observes the local transitions that are then compared with the baseline.

use std::sync::OnceLock;

use itertools::Itertools as _;
use raft_checker::any_network::SearchError;
use raft_checker::check::{Options, Report};
use raft_checker::cluster::server::Server;
use raft_checker::config::{BoundedConfig, Strategy};
use raft_checker::evidence::baseline::Entry;
use raft_checker::evidence::baseline::behaviour::{Behaviour, Example};
use raft_trace::Action;
use raft_view::verdict::Network;

/// The result of a search, before it is compared with the baseline.
pub(crate) struct Explored {
    pub(crate) report: Report,
    pub(crate) network: Network,
    pub(crate) behaviour: Behaviour,
    /// All local transitions if the behaviour differs from the baseline's, and otherwise none.
    pub(crate) transitions: Vec<(Server, Action)>,
}

impl Explored {
    /// Returns the exact search, unless another one is demanded: only its transitions can be compared.
    pub(crate) fn strategy(config: &BoundedConfig, options: &Options<'_>) -> Strategy {
        match options.strategy_for(config) {
            Strategy::Automatic => Strategy::Exact,
            other => other,
        }
    }

    /// Runs `search` with an observer in its options. The behaviour lists the transitions that are like the examples of the
    /// `accepted` entry, or all of them.
    pub(crate) fn by(
        search: impl FnOnce(&Options<'_>) -> Result<Report, SearchError>,
        config: &BoundedConfig,
        options: &Options<'_>,
        accepted: Option<&Entry>,
        lists_all: bool,
    ) -> Result<Explored, SearchError> {
        let list =
            |step: &Example| lists_all || accepted.is_some_and(|it| it.has_example_like(step));
        let observed = OnceLock::new();
        let observe = |all: &[(&Server, Action)]| {
            let behaviour = Behaviour::of(config, all.iter().cloned(), options.threads, &list);
            let differs = accepted.is_some_and(|entry| entry.classes != behaviour.classes);
            let kept =
                all.iter().filter(|_| differs).map(|(it, action)| ((*it).clone(), action.clone()));
            observed.get_or_init(|| (behaviour, kept.collect_vec()));
        };
        let strategy = Explored::strategy(config, options);
        let on_transitions = (strategy != Strategy::Layered).then_some(&observe as _);
        let report =
            search(&Options { strategy: Some(strategy), on_transitions, ..options.clone() })?;
        let (behaviour, transitions) = observed.into_inner().unwrap_or_default();
        Ok(Explored { report, network: options.network_for(config), behaviour, transitions })
    }
}
