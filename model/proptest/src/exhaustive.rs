//! Stateright's search of a bounded configuration, with a user's closure as its monitor.

use std::num::NonZero;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use itertools::Itertools as _;
use proptest::test_runner::TestCaseResult;
use raft_checker::cluster::Cluster;
use raft_checker::config::{BoundedConfig, Catalog, ConfigError, Network};
use raft_checker::runs::lenient::{Condition, Test};
use raft_checker::search;
use raft_checker::search::action_coverage::ActionCoverage;
use raft_checker::search::bounded_cluster::{
    BoundedCluster, BoundedModel, as_actions, bounded_model, plain_cluster,
};
use raft_checker::search::run_translation::{actions, plain_action};
use raft_checker::stateright_model::StaterightModel;
use raft_core::Paper;
use raft_explore::bounded_network::monitored::{Monitor, Monitored, Seen, SeenStep};
use raft_explore::control::{Control, StopReason};
use raft_support::quantity::count;
use raft_support::watchdog::watched;
use raft_trace::{Action, ClusterTrace};

use crate::progress::Progress;
use crate::tally::Tally;

/// The most states of a search.
const MOST_STATES: u64 = 100_000_000;

/// The time between two looks at the size of a search.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

type OfStates = dyn Fn(&Cluster) -> TestCaseResult + Send + Sync;
type OfSteps = dyn Fn(&Cluster, &Action, &Cluster) -> TestCaseResult + Send + Sync;

#[derive(Clone)]
pub(crate) enum Closure {
    OfStates(Arc<OfStates>),
    OfSteps(Arc<OfSteps>),
}

/// A closure during one check.
pub(crate) struct Judge {
    closure: Closure,
    pub(crate) tally: Tally,
}

impl Judge {
    pub(crate) fn new(closure: Closure) -> Judge {
        Judge { closure, tally: Tally::default() }
    }

    /// Lends it as a test of single runs.
    pub(crate) fn with_test<T>(&self, work: impl FnOnce(Test<'_>) -> T) -> T {
        let work = |condition: Condition<'_>| work(Test { protocol: &Paper, condition });
        match &self.closure {
            Closure::OfStates(holds) => {
                work(Condition::OfStates(&|it| self.tally.judge(|| holds(it))))
            }
            Closure::OfSteps(holds) => work(Condition::OfSteps(&|before, action, after| {
                self.tally.judge(|| holds(before, action, after))
            })),
        }
    }
}

impl Monitor<BoundedCluster> for Judge {
    fn admits(&self, state: Seen<'_, BoundedCluster>) -> bool {
        let Closure::OfStates(holds) = &self.closure else { return true };
        self.tally.judge(|| holds(&cluster(&state))).is_ok()
    }

    fn step(&self, memory: u64, step: SeenStep<'_, BoundedCluster>) -> Option<u64> {
        let Closure::OfSteps(holds) = &self.closure else { return Some(memory) };
        let (before, after) = (cluster(&step.before), cluster(&step.after));
        self.tally
            .judge(|| holds(&before, &plain_action(step.action()), &after))
            .ok()
            .map(|()| memory)
    }
}

fn cluster(state: &Seen<'_, BoundedCluster>) -> Cluster {
    plain_cluster(&state.servers(), &state.in_flight(), state.history())
}

/// The search of a configuration.
pub(crate) struct Search {
    model: Arc<BoundedModel>,
    plain: StaterightModel,
}

impl Search {
    /// Takes the name of a configuration, the path of its file, or its text.
    #[track_caller]
    pub(crate) fn new(config: &str) -> Search {
        let config = match read(config) {
            Ok(config) => config,
            Err(error) => panic!("{error}"),
        };
        let model = Arc::new(bounded_model(&config, false, Paper));
        Search { plain: StaterightModel::new(model.system().config().clone()), model }
    }

    pub(crate) fn has_run(&self, trace: &ClusterTrace) -> bool {
        self.plain.has_run(trace)
    }

    /// Returns runs that cover the search, or one that fails.
    #[track_caller]
    pub(crate) fn run(&self, judge: &Arc<Judge>) -> Result<Vec<ClusterTrace>, ClusterTrace> {
        let config = self.model.system().config();
        let trace = |steps| raft_checker::check::trace(config, actions(config, &Paper, steps), "");
        let script = trace(Vec::new());
        if judge
            .with_test(|it| it.run_actions(&script.settings, &script.actions).violation.is_some())
        {
            return Err(script);
        }
        let Monitored { violation, complete, covering_runs } = self.explore(judge);
        if let Some(steps) = violation {
            return Err(trace(steps));
        }
        assert!(
            complete,
            "INCOMPLETE: the search has over {} states. Lower its bounds.",
            count(MOST_STATES)
        );
        let transitions = &as_actions(self.model.local_transitions()).collect_vec();
        let coverage =
            ActionCoverage { config, network: Network::Bounded, protocol: &Paper, transitions };
        let idle = coverage.idle_actions();
        assert!(idle.is_empty(), "VACUOUS: {}.", idle.join("; "));
        Ok(std::iter::once(script).chain(covering_runs.into_iter().map(trace)).collect())
    }

    fn explore(&self, judge: &Arc<Judge>) -> Monitored<BoundedCluster> {
        let (control, mut progress) = (Control::default(), Progress::new());
        let look = || {
            let states = control.progress.distinct.load(Relaxed);
            if states > MOST_STATES {
                control.stop(StopReason::MemoryLimit);
            }
            progress.show(format_args!("stateright has visited {} states", count(states)));
        };
        let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
        let (model, monitor) = (Arc::clone(&self.model), Arc::clone(judge));
        watched(LOOK_INTERVAL, look, || {
            search::with_monitor(model, (monitor, 0), threads, &control)
        })
    }
}

fn read(config: &str) -> Result<BoundedConfig, ConfigError> {
    let config = if config.contains('=') {
        BoundedConfig::parse(Path::new("search.toml"), config)?
    } else {
        Catalog::embedded()?.find(config)?
    };
    BoundedConfig { network: Network::Bounded, ..config.clone() }.check_script().map(|()| config)
}
