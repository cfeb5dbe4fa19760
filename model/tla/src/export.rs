//! The local transitions of configurations, as modules `Exported` for `Steps.tla`.
//!
//! Parsing takes TLC longer than comparing. So a module has each server, input and output once, and
//! a transition is three numbers. Configurations with the same constants share their transitions.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::path::{Path, PathBuf};

use itertools::Itertools;
use raft_checker::any_network::Options;
use raft_checker::bounded_network::level_bfs::Goal;
use raft_checker::cluster::rename::Renaming;
use raft_checker::cluster::server::Server;
use raft_checker::cluster::server_view::describe_server_in_detail;
use raft_checker::config::BoundedConfig;
use raft_checker::control::Control;
use raft_checker::search;
use raft_checker::search::bounded_cluster::{as_actions, bounded_model};
use raft_core::{Paper, ReadId};
use raft_trace::{Action, ApplyMode, DiskMode, Settings};
use raft_view::notation::describe_action;
use raft_view::verdict::Network;

use crate::core_step::{fits_its_record, step};
use crate::error::Error;
use crate::search::{not_stopped, over_any_network};
use crate::value::Value;

/// The most servers whose transitions one module has. It bounds the memory of TLC.
const MAX_ROWS: usize = 3000;

/// The most states of a configuration that is explored again without removing outdated messages.
const FEW_STATES: u64 = 20_000;

/// Returns what a configuration has that the specification does not describe.
pub fn not_covered(config: &BoundedConfig) -> Option<&'static str> {
    match (config.settings.disk, config.settings.apply) {
        (DiskMode::Queued, _) => Some("a queued disk"),
        (_, ApplyMode::Separate) => Some("a separate state machine"),
        (DiskMode::Atomic, ApplyMode::AtOnce) => None,
    }
}

/// The inputs of each server.
type Rows = HashMap<Server, HashSet<Action>>;

/// The local transitions of some configurations.
#[derive(Default)]
pub struct Export {
    groups: Vec<(Settings, Rows)>,
}

/// What one configuration has added to an export.
#[derive(Clone, Copy, Debug)]
pub struct Added {
    /// Its local transitions, including those that other configurations have as well.
    pub transitions: u64,
    /// Whether they are all. A violation ends the search early.
    pub complete: bool,
}

impl Export {
    /// Explores a configuration, and adds one transition of each class that differs only by the names
    /// of servers.
    ///
    /// # Errors
    ///
    /// [`Error::NotCovered`] and [`Error::Stopped`].
    pub fn add(
        &mut self,
        config: &BoundedConfig,
        threads: usize,
        control: &Control,
    ) -> Result<Added, Error> {
        if let Some(reason) = not_covered(config) {
            return Err(Error::NotCovered(config.name.clone(), reason));
        }
        let (mut rows, complete) = explore(config, threads, control)?;
        add_untried_inputs(config, &mut rows);
        let transitions = rows.values().map(|inputs| inputs.len() as u64).sum();
        // A step does not depend on the number of spares.
        let founders = config.settings.founders().len() as u64;
        let settings = Settings { servers: founders, spares: 0, ..config.settings.clone() };
        match self.groups.iter_mut().find(|(known, _)| *known == settings) {
            Some((_, known)) => {
                for (server, inputs) in rows {
                    known.entry(server).or_default().extend(inputs);
                }
            }
            None => self.groups.push((settings, rows)),
        }
        Ok(Added { transitions, complete })
    }

    /// Returns the modules. Simple servers come first, so that differences are shown with them.
    pub fn modules(&self) -> Vec<Module> {
        let mut modules = Vec::new();
        for (settings, rows) in &self.groups {
            let rows = rows.iter().sorted_by_cached_key(|(server, _)| {
                let text = describe_server_in_detail(server);
                (text.len(), text, server.id)
            });
            modules.extend(rows.as_slice().chunks(MAX_ROWS).map(|rows| module(settings, rows)));
        }
        modules
    }
}

fn explore(
    config: &BoundedConfig,
    threads: usize,
    control: &Control,
) -> Result<(Rows, bool), Error> {
    // These checks take time and add no transition.
    let config = BoundedConfig { recover: false, recover_on_any_graph: false, ..config.clone() };
    let (mut rows, renamings) = (Rows::new(), config.renamings());
    let mut add = |(server, input): (&Server, Action)| {
        if server.process.is_some() || matches!(input, Action::Restart { .. }) {
            let (server, input) = representative(&renamings, server, &input);
            rows.entry(server).or_default().insert(input);
        }
    };
    let complete = match config.network {
        Network::Any => {
            let explored =
                over_any_network(&config, Options { threads, ..Options::default() }, control)?;
            as_actions(explored.all_local_transitions()).for_each(&mut add);
            if explored.outcome.kept.states <= FEW_STATES {
                // A removed message was an input only where it was removed. Here it stays one.
                let options =
                    Options { prune: false, max_expanded: 10 * FEW_STATES, ..Options::default() };
                let with_all_messages = over_any_network(&config, options, control)?;
                as_actions(with_all_messages.all_local_transitions()).for_each(add);
            }
            explored.outcome.complete
        }
        Network::Bounded => {
            let model = bounded_model(&config, true, Paper);
            let outcome = search::in_level_order(&model, Goal::Violation, threads, control);
            not_stopped(control)?;
            as_actions(model.local_transitions()).for_each(add);
            outcome.complete && outcome.found_at.is_none()
        }
    };
    Ok((rows, complete))
}

/// Returns the transition that stands for its class. The one that a search finds depends on the order
/// of its threads.
fn representative(renamings: &[Renaming], server: &Server, input: &Action) -> (Server, Action) {
    let hasher = BuildHasherDefault::<DefaultHasher>::new();
    let renamed = renamings.iter().map(|it| (it.server(server), it.action(input)));
    let least =
        renamed.min_by_key(|(server, input)| (hasher.hash_one(server), hasher.hash_one(input)));
    least.unwrap_or_else(|| (server.clone(), input.clone()))
}

/// Adds what a search leaves out: inputs that a server should refuse or ignore, and the restart that
/// is one step with a crash.
fn add_untried_inputs(config: &BoundedConfig, rows: &mut Rows) {
    let mut stopped = Vec::new();
    for (before, inputs) in rows.iter_mut().filter(|(before, _)| before.process.is_some()) {
        let server = before.id;
        let crashes = inputs.iter().filter(|input| matches!(input, Action::Crash { .. }));
        stopped.extend(crashes.filter_map(|crash| step(&config.settings, before, crash)));
        inputs.extend([
            Action::Heartbeat { server },
            Action::LeaderSilent { server },
            Action::CheckQuorum { server },
            Action::TransferLeadership { server, to: server },
            Action::EndTransfer { server },
        ]);
        inputs.extend(config.bounds.members.iter().cloned().map(|members| Action::ChangeMembers {
            server,
            voters: members.voters,
            learners: members.learners,
        }));
        if before.is_leader() {
            inputs.insert(Action::ElectionTimeout { server });
        } else {
            inputs.insert(Action::Propose { server, command: "a".into() });
            inputs.insert(Action::Read { server, id: ReadId(1) });
        }
    }
    for (down, _) in stopped {
        let restart = Action::Restart { server: down.id };
        rows.entry(down).or_default().insert(restart);
    }
}

/// Distinct things, numbered from 1 on like the items of a sequence.
struct Table<T>(HashMap<T, usize>);

impl<T: Clone + Eq + Hash> Table<T> {
    fn new() -> Table<T> {
        Table(HashMap::new())
    }

    fn place(&mut self, item: &T) -> usize {
        self.0.get(item).copied().unwrap_or_else(|| {
            self.0.insert(item.clone(), self.0.len() + 1);
            self.0.len()
        })
    }

    fn define(&self, name: &str, mut text: impl FnMut(&T) -> String) -> String {
        let items = self.0.iter().sorted_by_key(|(_, place)| **place);
        format!("{name} == <<\n{}>>", items.map(|(item, _)| text(item)).join(",\n"))
    }
}

/// Writes a record whose larger fields are references to `ExportedParts`.
fn by_parts(record: &Value, parts: &mut Table<String>) -> String {
    let mut fields = record.fields().map(|(name, value)| match value.to_string() {
        text if text.contains(',') => format!("{name} |-> ExportedParts[{}]", parts.place(&text)),
        text => format!("{name} |-> {text}"),
    });
    format!("[{}]", fields.join(", "))
}

fn module(settings: &Settings, rows: &[(&Server, &HashSet<Action>)]) -> Module {
    let (mut servers, mut inputs, mut outputs) = (Table::new(), Table::new(), Table::new());
    let (mut lines, mut transitions, mut fits) = (Vec::new(), 0, HashMap::new());
    for (before, actions) in rows {
        let mut row = Vec::new();
        for action in actions.iter().sorted_by_cached_key(|action| describe_action(action)) {
            let Some((after, mut output)) = step(settings, before, action) else { continue };
            let next = servers.place(&after);
            if !*fits.entry(next).or_insert_with(|| fits_its_record(settings, &after)) {
                output.unspecified = Some("its disk, or other state, disagrees with this record");
            }
            row.push(format!("<<{},{next},{}>>", inputs.place(action), outputs.place(&output)));
        }
        transitions += row.len() as u64;
        lines.push(format!("<<{}, <<{}>>>>", servers.place(before), row.join(",")));
    }
    let mut parts = Table::new();
    let servers = servers.define("ExportedServers", |it| by_parts(&it.into(), &mut parts));
    let outputs = outputs.define("ExportedOutputs", |it| by_parts(&it.into(), &mut parts));
    let definitions = [
        "---- MODULE Exported ----".to_owned(),
        format!("ExportedFounders == {}", Value::set(&settings.founders())),
        format!("ExportedBatch == {}", settings.limits.batch),
        format!("ExportedWindow == {}", settings.limits.window),
        format!("ExportedPreVote == {}", Value::from(settings.stability.pre_vote)),
        format!("ExportedCheckQuorum == {}", Value::from(settings.stability.check_quorum)),
        parts.define("ExportedParts", String::clone),
        servers,
        inputs.define("ExportedInputs", |it| Value::from(it).to_string()),
        outputs,
        format!("Transitions == <<\n{}>>\n====\n", lines.join(",\n")),
    ];
    Module { text: definitions.join("\n"), transitions }
}

/// A module `Exported`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Module {
    /// Its text.
    pub text: String,
    /// The number of its transitions.
    pub transitions: u64,
}

/// The file of an export that has a line for each module: the number of its transitions.
const COUNTS: &str = "counts.txt";

fn path_of(folder: &Path, number: usize) -> PathBuf {
    folder.join(number.to_string()).join("Exported.tla")
}

/// Writes modules into a folder, as `1/Exported.tla` and so on.
///
/// # Errors
///
/// [`Error::File`].
pub fn write(folder: &Path, modules: &[Module]) -> Result<(), Error> {
    for (number, module) in (1..).zip(modules) {
        let path = path_of(folder, number);
        fs::create_dir_all(path.with_file_name("")).map_err(Error::file(folder))?;
        fs::write(&path, &module.text).map_err(Error::file(&path))?;
    }
    let counts = modules.iter().map(|module| module.transitions).join("\n");
    fs::write(folder.join(COUNTS), counts + "\n").map_err(Error::file(folder))
}

/// Reads the modules of a folder.
///
/// # Errors
///
/// [`Error::NoExport`].
pub fn read(folder: &Path) -> Result<Vec<Module>, Error> {
    let module = |(number, count): (usize, &str)| {
        let text = fs::read_to_string(path_of(folder, number)).ok()?;
        Some(Module { text, transitions: count.parse().ok()? })
    };
    let counts = fs::read_to_string(folder.join(COUNTS)).unwrap_or_default();
    let modules: Option<Vec<Module>> = (1..).zip(counts.lines()).map(module).collect();
    modules.filter(|all| !all.is_empty()).ok_or_else(|| Error::NoExport(folder.to_owned()))
}

#[cfg(test)]
mod tests {
    use raft_checker::config::Catalog;

    use super::*;
    use crate::decode;

    fn export(names: &[&str]) -> Export {
        let (catalog, mut export) = (Catalog::embedded().expect("it parses"), Export::default());
        for name in names {
            let config = catalog.find(name).expect("it exists");
            export.add(&config, 2, &Control::default()).expect("it is covered");
        }
        export
    }

    #[test]
    #[ignore = "merge: all local transitions of two configurations"]
    fn values_lose_nothing_of_servers_and_inputs() {
        for (settings, rows) in export(&["everything-2", "transfer-2"]).groups {
            for (server, inputs) in &rows {
                assert!(fits_its_record(&settings, server), "{server:?}");
                let record = server.into();
                for input in inputs {
                    assert_eq!(decode::action(&input.into(), &record).as_ref(), Some(input));
                }
            }
        }
    }

    #[test]
    fn a_vote_that_the_disk_lacks_makes_a_step_differ() {
        let (settings, rows) = &export(&["election-2"]).groups[0];
        let mut leader = rows.keys().find(|server| server.is_leader()).expect("a leader").clone();
        let inputs = HashSet::from([Action::Heartbeat { server: leader.id }]);
        assert!(!module(settings, &[(&leader, &inputs)]).text.contains("unspecified"));
        leader.disk.voted_for = None;
        assert!(module(settings, &[(&leader, &inputs)]).text.contains("unspecified"));
    }

    #[test]
    fn configurations_share_their_transitions() {
        let counts = |names| export(names).modules().iter().map(|it| it.transitions).collect_vec();
        assert_eq!(counts(&["election-2", "election-2"]), counts(&["election-2"]));
    }
}
