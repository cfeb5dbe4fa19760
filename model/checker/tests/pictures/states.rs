//! Servers as data, and the notation of runs in colour, say what the notation says.

use raft_checker::cluster::Cluster;
use raft_checker::runs::replay::Replay;
use raft_core::{Bytes, LeaderStability, Limits, NodeId};
use raft_trace::{Action, ApplyMode, DiskMode, Settings};
use raft_view::diagram::layout::Picture;
use raft_view::notation::{describe_server, describe_server_in_colour};
use raft_view::server_state::{EntryState, ServerState};
use raft_view::table::table;

use super::runs;

fn all_runs() -> Vec<Replay> {
    let corpus = runs::corpus().into_iter().map(|(.., replay)| replay);
    corpus.chain(runs::random()).chain([runs::small(), long_command()]).collect()
}

/// Returns the run of a server with a command that is wider than any column.
fn long_command() -> Replay {
    alone(&["long".repeat(60)])
}

/// Returns the run of a server alone that leads and gets these commands.
fn alone(commands: &[String]) -> Replay {
    let settings = Settings {
        spares: 0,
        limits: Limits { batch: 1, window: 1, reads: 1 },
        stability: LeaderStability::off(),
        disk: DiskMode::Atomic,
        apply: ApplyMode::AtOnce,
        ..Settings::of_servers(1)
    };
    let server = NodeId(1);
    let propose =
        |command: &String| Action::Propose { server, command: Bytes::from(command.as_str()) };
    let actions: Vec<Action> = std::iter::once(Action::ElectionTimeout { server })
        .chain(commands.iter().map(propose))
        .collect();
    Replay::run(&settings, &actions).expect("a server alone elects itself")
}

fn clusters(run: &Replay) -> impl Iterator<Item = &Cluster> {
    std::iter::once(&run.start).chain(run.steps.iter().map(|step| &step.after))
}

#[test]
fn a_server_as_data_says_what_its_notation_says() {
    let runs = all_runs();
    for server in runs.iter().flat_map(clusters).flat_map(|cluster| &cluster.servers) {
        let state = ServerState::of(server);
        assert_eq!(state.notation, describe_server(server));
        let Some(rest) = state.notation.strip_prefix(&notation(&state)) else {
            panic!("{} is not the beginning of {}", notation(&state), state.notation);
        };
        assert_eq!(rest.split_whitespace().count(), state.notes.len(), "{rest}: {:?}", state.notes);
    }
}

/// Writes the notation from the data alone, up to the commit index.
fn notation(state: &ServerState) -> String {
    let role = match state.role {
        "leader" => "L",
        "candidate" => "C",
        "pre-candidate" => "P",
        "follower" | "learner" => "F",
        role => &format!("{role} T"),
    };
    // The vote of a candidate for itself goes without saying.
    let vote = state.voted_for.as_ref().filter(|vote| state.is_down() || **vote != state.name);
    let vote = vote.map_or_else(String::new, |vote| format!(" v{}", &vote[1..]));
    let base = state.snapshot.index;
    let snapshot = if base.0 > 0 { format!("{{{base}}}") } else { String::new() };
    let entries: Vec<String> = state.entries.iter().map(entry).collect();
    let commit = if state.is_down() { String::new() } else { format!(" c{}", state.commit_index) };
    format!("{role}{}{vote} {snapshot}[{}]{commit}", state.term, entries.join(" "))
}

fn entry(entry: &EntryState) -> String {
    let text = match entry.text.as_str() {
        command if entry.is_command => command.to_owned(),
        "no-op" => "-".to_owned(),
        members => format!("{{{}}}", members_notation(members)),
    };
    format!("{text}{}", entry.term)
}

fn members_notation(text: &str) -> String {
    let words = [("joint: ", ""), ("members ", ""), (", learners ", "+"), (" and ", ">")];
    let text = words.iter().fold(text.to_owned(), |text, (word, sign)| text.replace(word, sign));
    text.replace(' ', ",").replace('n', "")
}

#[test]
fn a_table_in_colour_has_the_same_letters_in_the_same_places() {
    for run in all_runs() {
        for width in [40, 80, 100, 160, 240] {
            let coloured = table(&run, width, true);
            assert_eq!(plain(&coloured), table(&run, width, false));
        }
    }
}

#[test]
fn a_colour_ends_where_its_column_ends() {
    let coloured = table(&long_command(), 60, true);
    let parts = || coloured.lines().flat_map(|line| line.split(" | "));
    let styles = |part: &str| part.matches('\u{1b}').count() - part.matches("\u{1b}[0m").count();
    assert!(parts().filter(|part| styles(part) > 0).count() > 3, "{coloured:?}");
    for part in parts().filter(|part| styles(part) > 0) {
        assert!(part.trim_end().ends_with("\u{1b}[0m") || part.contains("\u{1b}[0m]"), "{part:?}");
    }
}

#[test]
fn a_picture_does_not_repeat_a_long_log_at_each_step() {
    let commands: Vec<String> = (0..100).map(|number| format!("c{number}")).collect();
    let picture = Picture::of(&alone(&commands), "");
    assert!((100..1000).contains(&picture.boxes.len()), "{} boxes", picture.boxes.len());
    for command in commands {
        assert!(picture.texts.iter().any(|text| text.content == command), "{command} is missing");
    }
}

#[test]
fn only_committed_entries_have_a_line_below_them() {
    let run = long_command();
    let (before, after) = (&run.start.servers[0], &run.steps[0].after.servers[0]);
    let underlined = |text: &str| text.contains("\u{1b}[4m");
    assert!(!underlined(&describe_server_in_colour(before)));
    assert!(underlined(&describe_server_in_colour(after)), "{}", describe_server_in_colour(after));
}

/// Takes the colours out of a text.
fn plain(text: &str) -> String {
    let mut parts = text.split('\u{1b}');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |all, part| all + part.split_once('m').map_or("", |(_, rest)| rest))
}
