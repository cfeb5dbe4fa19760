//! The names and paths of earlier releases, for programs that were written against them. In this repository, only
//! the tests of these paths use them.

#![allow(missing_docs)]

pub use raft_support::text_width;
pub use raft_view::{exit_code, log_figure, server_state, term_colours};

pub use crate::cluster::asked_rules;
pub use crate::config::{claim, features};
pub use crate::evidence::{baseline, coverage, damage, decisive_answers, mutants, rule_map};
pub use crate::node_properties::property_checks;
pub use crate::query::text_error as mistake;
pub use crate::runs::{explanation, trace_file};
pub use crate::search as searches;
pub use crate::search::{action_coverage, bounded_cluster};

/// Released functions that only wrap another function, and that no program calls. The module in which each was
/// released re-exports it.
pub(crate) mod wrappers {
    use std::sync::Arc;

    use raft_explore::any_network::{Scale, SearchError};
    use raft_explore::bounded_network::stateright::{Outcome, Strategy, search};
    use raft_explore::control::Control;
    use raft_view::verdict::{Network, Report};

    use crate::check::{Options, Task, check_task};
    use crate::config::BoundedConfig;
    use crate::evidence::mutants::Mutant;
    use crate::scenario::ask::{Answers, ask_with};
    use crate::scenario::file::Scenario;
    use crate::search::bounded_cluster::{BoundedCluster, BoundedModel};

    /// Checks one configuration over any network, distributed over several processes or with checkpoints. The identity
    /// in `scale` identifies the program.
    ///
    /// # Errors
    ///
    /// If a process is lost, or if a checkpoint cannot be written or read.
    ///
    /// # Panics
    ///
    /// If no threads can be started.
    pub fn check_at_scale(
        config: &BoundedConfig,
        options: Options,
        scale: &Scale,
        control: &Control,
    ) -> Result<Report, SearchError> {
        let options = Options { network: Some(Network::Any), ..options };
        Ok(check_task(&Task::without_queries(config), options, scale, control, &mut |_| {})?.report)
    }

    /// Explores a scenario whose servers run a mutant, and answers its questions. The search continues past the
    /// properties that the mutant violates.
    ///
    /// # Panics
    ///
    /// If no threads can be started.
    pub fn ask_mutant(
        mutant: Mutant,
        scenario: &Scenario,
        threads: usize,
        control: &Control,
    ) -> Answers {
        ask_with(Some(mutant), scenario, threads, control)
    }

    /// Explores a cluster over a bounded network with one of stateright's strategies.
    pub fn by_strategy(
        model: &Arc<BoundedModel>,
        strategy: Strategy,
        threads: usize,
        control: &Control,
    ) -> Outcome<BoundedCluster> {
        search(model, strategy, threads, control)
    }
}

pub mod behaviour {
    pub use crate::evidence::baseline::behaviour::{Example as Step, *};
}

pub mod explorer {
    pub use crate::scenario::stepper::{
        Screen as View, ShownStep as Step, Stepper as Explorer, StepperError as ExplorerError, *,
    };
}

pub mod notation {
    pub use raft_view::notation::*;

    pub use crate::cluster::server_view::describe_server_in_detail;
}

#[deprecated(note = "its name is `stateright_model`")]
pub mod plain {
    pub use crate::stateright_model::{
        StaterightModel as PlainModel, StaterightState as PlainState,
    };
}

pub mod protocol {
    pub use raft_view::protocol::*;

    pub use crate::cluster::asked_rules::Noting;
}

pub mod replay {
    pub use crate::cluster::asked_rules::Answer;
    pub use crate::runs::replay::{ReplayedStep as Step, *};
}

#[deprecated(note = "its name is `decisive_answers`")]
pub mod rule_answers {
    pub use crate::evidence::decisive_answers::RuleAnswers;
}

pub mod properties {
    pub use raft_view::properties::{Property, PropertySet, Witness, WitnessSet};

    pub use crate::node_properties::{UnfoldedServer as View, *};

    /// Wraps the property definitions of raft-view in their former signatures. The body of each function is one expression.
    macro_rules! former_parameters {
        ($($property:ident { $($name:ident($($parameter:tt)*) = $body:expr;)* })*) => {$(
            #[allow(unused_imports, unreachable_pub)]
            pub mod $property {
                use raft_core::{Node, NodeId, PersistentState};
                use raft_trace::Action;
                use raft_view::history::{Fact, History};
                use raft_view::properties::$property as now;
                pub use raft_view::properties::$property::*;

                use super::{View, disks, on_disk, seen};
                use crate::cluster::server::Server;

                $(pub fn $name($($parameter)*) -> bool { $body })*
            }
        )*};
    }

    former_parameters! {
        committed_on_majority {
            broken(views: &[&View], history: &History) = now::broken(&disks(views), history);
            witnessed(views: &[&View], history: &History) = now::witnessed(&disks(views), history);
        }
        election_safety {
            broken(a: &View, b: &View) = now::broken(&a.view(), &b.view());
            witnessed(a: &View, b: &View) = now::witnessed(&a.view(), &b.view());
        }
        leader_append_only {
            broken(before: &Node, after: &Node) = now::broken(&seen(before), &seen(after));
            witnessed(before: &Node, after: &Node, action: &Action) =
                matches!(action, Action::Propose { .. }) && now::witnessed(&seen(before), &seen(after));
        }
        leader_completeness {
            broken(view: &View, history: &History) = now::broken(&view.view(), history);
            witnessed(view: &View, history: &History) = now::witnessed(&view.view(), history);
        }
        log_matching {
            broken(a: &View, b: &View) = now::broken(&a.view(), &b.view());
            witnessed(before: &Node, after: &Node) = now::witnessed(&seen(before), &seen(after));
        }
        monotonic {
            disk_broken(before: &PersistentState, after: &PersistentState) =
                now::disk_broken(&on_disk(before), &on_disk(after));
            broken(before: &Node, after: &Node) = now::broken(&seen(before), &seen(after));
            witnessed(before: &Node, action: &Action) = now::witnessed(&seen(before), action);
        }
        own_term_commit {
            broken(before: &Node, after: &Node) = now::broken(&seen(before), &seen(after));
            witnessed(after: &Node) = now::witnessed(&seen(after), &after.membership, after.durable_index());
        }
        reads {
            forgotten(before: &Server, after: &Server, facts: &[Fact]) =
                super::reads_end::forgotten(before, after, facts);
        }
        state_machine_safety {
            witnessed(views: &[&View]) = now::witnessed(views.iter().map(|view| view.commands_applied));
        }
        vote_once {
            witnessed(before: &Node, action: &Action) = now::witnessed(&seen(before), action);
        }
    }

    fn seen(node: &raft_core::Node) -> raft_view::View<'_> {
        raft_view::View::of_node(node)
    }

    fn on_disk(disk: &raft_core::PersistentState) -> raft_view::View<'_> {
        raft_view::View::of_disk(raft_core::NodeId(1), disk)
    }

    fn disks<'s>(views: &[&'s View]) -> Vec<raft_view::View<'s>> {
        views.iter().map(|view| view.disk()).collect()
    }
}

pub mod story {
    use raft_core::{
        Config, LeaderStability, Limits, Log, NodeId, Pace, Paper, ReadRound, Snapshot,
    };
    use raft_view::properties::PropertySet;
    use raft_view::run::Run;
    pub use raft_view::run::{Departure, Fate, Message};
    use raft_view::{DriverRun, Progress, Role, View, Viewed as _};

    use crate::cluster::server::{Process, Server};
    use crate::runs::replay::Replay;

    #[derive(Clone, Debug)]
    pub struct Story {
        pub start: Vec<Server>,
        pub steps: Vec<Step>,
        pub violation: Option<(usize, PropertySet)>,
        pub contradicted: Option<usize>,
    }

    #[derive(Clone, Debug)]
    pub struct Step {
        pub server: NodeId,
        pub text: String,
        pub message: Option<Message>,
        pub after: Vec<Server>,
    }

    impl From<Story> for Run {
        fn from(story: Story) -> Run {
            let views =
                |servers: &[Server]| servers.iter().map(|it| it.view().into_owned()).collect();
            let mut run = Run::new(views(&story.start));
            (run.violation, run.contradicted) = (story.violation, story.contradicted);
            for Step { server, text, message, after } in story.steps {
                run.push(server, text, message, views(&after));
            }
            run
        }
    }

    impl From<&Replay> for Story {
        fn from(replay: &Replay) -> Story {
            let after = replay.steps.iter().map(|step| step.after.servers.clone());
            story(&replay.into(), replay.start.servers.clone(), after)
        }
    }

    impl<R: DriverRun> From<&R> for Story {
        fn from(run: &R) -> Story {
            let (run, servers) =
                (run.run(), |views: &[View<'_>]| views.iter().map(server).collect());
            story(&run, servers(&run.start), run.steps.iter().map(|step| servers(&step.after)))
        }
    }

    fn story(run: &Run, start: Vec<Server>, after: impl Iterator<Item = Vec<Server>>) -> Story {
        let steps = run.steps.iter().cloned().zip(after);
        let steps = steps.map(|(it, after)| Step {
            server: it.server,
            text: it.text,
            message: it.message,
            after,
        });
        Story {
            start,
            steps: steps.collect(),
            violation: run.violation,
            contradicted: run.contradicted,
        }
    }

    /// Converts a driver's view to a server of the model, because a `Story` can only contain such servers.
    fn server(view: &View<'_>) -> Server {
        let View { id, term: current_term, voted_for, .. } = *view;
        let (last_included_index, last_included_term) = (view.log.base.index, view.log.base.term);
        let snapshot = Snapshot { last_included_index, last_included_term, ..Snapshot::none() };
        let log = Log::new(snapshot, view.log.entries.to_vec());
        let disk = raft_core::PersistentState { current_term, voted_for, log: log.clone() };
        let config = Config::new(id, [id].into(), Limits::default(), LeaderStability::off());
        let node =
            raft_core::Node::boot(&Paper, config).ok().filter(|_| !view.is_down()).map(|node| {
                raft_core::Node {
                    membership: node.config.membership_at(&log, log.last_index()),
                    commit_index: view.commit,
                    last_applied: view.applied,
                    role: role(view),
                    current_term,
                    voted_for,
                    log,
                    ..node
                }
            });
        let applied = view.log.indexed().filter(|(index, _)| *index <= view.applied);
        let state_machine = applied.map(|(_, entry)| entry.clone()).collect();
        Server { id, disk, state_machine, process: node.map(Process::of), released_vote: None }
    }

    fn role(view: &View<'_>) -> raft_core::Role {
        let progress = |&Progress { follower, match_index, next_index, .. }| {
            (
                follower,
                raft_core::Progress {
                    match_index,
                    next_index,
                    pace: Pace::Probe,
                    acked_round: ReadRound(0),
                },
            )
        };
        match view.role {
            Role::PreCandidate => raft_core::Role::PreCandidate { pre_votes: [view.id].into() },
            Role::Candidate => raft_core::Role::Candidate { votes: [view.id].into() },
            Role::Leader => raft_core::Role::Leader(raft_core::Leadership {
                followers: view.followers.iter().map(progress).collect(),
                read_round: ReadRound(0),
                reads: [].into(),
                answered: [].into(),
                transfer: None,
            }),
            _ => raft_core::Role::Follower { leader: None, in_contact: false },
        }
    }
}

pub mod run_table {
    pub use raft_view::table::{NARROWEST, Row, table_of_rows};

    use super::story::Story;
    use crate::cluster::server::Server;

    pub fn table(run: impl Into<Story>, width: usize) -> String {
        raft_view::table::table(run.into(), width, false)
    }

    pub fn table_with(
        run: impl Into<Story>,
        width: usize,
        describe: fn(&Server) -> String,
    ) -> String {
        let story = run.into();
        let names: Vec<String> = story.start.iter().map(|server| server.id.to_string()).collect();
        table_of_rows(&names, &rows(&story, describe), width)
    }

    pub fn rows(story: &Story, describe: fn(&Server) -> String) -> Vec<Row> {
        let mut rows = raft_view::table::rows(&story.clone().into(), false);
        let cells = rows
            .iter_mut()
            .zip(&story.steps)
            .flat_map(|(row, step)| row.servers.iter_mut().zip(&step.after));
        cells
            .filter(|(cell, _)| !cell.is_empty())
            .for_each(|(cell, server)| *cell = describe(server));
        rows
    }
}

pub mod diagram {
    pub use self::{mermaid::mermaid, svg::svg};
    pub use raft_view::diagram::{Theme, curve_plot, layout};

    pub mod mermaid {
        pub fn mermaid(run: impl Into<super::super::story::Story>) -> String {
            raft_view::diagram::mermaid(run.into())
        }
    }

    pub mod svg {
        pub use raft_view::diagram::svg::{Theme, style_sheet};

        pub fn svg(
            run: impl Into<super::super::story::Story>,
            title: &str,
            theme: Theme,
        ) -> String {
            raft_view::diagram::svg(run.into(), title, theme)
        }
    }
}
