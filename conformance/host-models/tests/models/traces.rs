//! The traces in `specs/lifecycle-traces`, on the model.

use std::collections::BTreeSet;

use raft_host_models::lifecycle::{Action, Configuration, GUARDS, World, configurations};
use stateright::{Expectation, Model as _};

pub(crate) struct Trace {
    pub(crate) name: String,
    /// With all guards.
    pub(crate) configuration: Configuration,
    pub(crate) actions: Vec<Action>,
    without: Vec<String>,
    violates: Option<String>,
}

pub(crate) fn traces() -> Vec<Trace> {
    let files = std::fs::read_dir(raft_testing::repository("specs/lifecycle-traces")).unwrap();
    let paths: BTreeSet<_> = files.map(|it| it.unwrap().path()).collect();
    let read = |path: std::path::PathBuf| {
        let text = std::fs::read_to_string(&path).unwrap();
        let values = |key: &'static str| {
            text.lines().filter_map(move |it| it.strip_prefix(key)).map(String::from)
        };
        let name = values("configuration: ").next().unwrap();
        let steps = text.lines().filter(|it| it.starts_with(' '));
        Trace {
            name: path.file_stem().unwrap().display().to_string(),
            configuration: configurations(false).into_iter().find(|it| it.name == name).unwrap(),
            actions: steps.map(|it| action(it.split_once(". ").unwrap().1)).collect(),
            without: values("without: ").collect(),
            violates: values("violates: ").next(),
        }
    };
    paths.into_iter().map(read).collect()
}

fn action(text: &str) -> Action {
    Action::all(8)
        .find(|it| it.to_string() == text)
        .unwrap_or_else(|| panic!("no action reads {text:?}"))
}

/// Returns the properties that the actions violate. An action that is refused changes nothing.
fn violated(model: &Configuration, actions: &[Action]) -> BTreeSet<&'static str> {
    let step = |world: &mut World, action: &Action| {
        *world = world.after(*action).unwrap_or_else(|| world.clone());
        Some(world.clone())
    };
    let states: Vec<World> = actions.iter().scan(model.init_states().remove(0), step).collect();
    let invariants =
        model.properties().into_iter().filter(|it| it.expectation == Expectation::Always);
    invariants
        .filter(|it| states.iter().any(|state| !(it.condition)(model, state)))
        .map(|it| it.name)
        .collect()
}

#[test]
fn no_trace_violates_a_property() {
    for Trace { name, configuration, actions, .. } in traces() {
        assert_eq!(violated(&configuration, &actions), [].into(), "{name}");
    }
}

#[test]
fn without_any_one_guard_its_traces_are_counterexamples() {
    let mut shown = BTreeSet::new();
    for Trace { name, mut configuration, actions, without, violates } in traces() {
        let Some(property) = violates else { continue };
        configuration.without =
            GUARDS.iter().filter(|it| without.contains(&it.0.into())).map(|it| it.1).collect();
        assert!(violated(&configuration, &actions).contains(&*property), "{name}");
        shown.extend(configuration.without.first().copied().filter(|_| without.len() == 1));
    }
    assert_eq!(shown, GUARDS.map(|it| it.1).into());
}
