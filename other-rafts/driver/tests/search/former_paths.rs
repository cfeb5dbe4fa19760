//! A program of release 0695191 shows a driver's run with the tables and pictures of raft-checker.

use raft_checker::notation::describe_server;
use raft_checker::story::Story;
use raft_checker::{diagram, run_table};
use raft_driver::{Bounds, Control, Options, RaftCore, Run, check_with};
use raft_view::table::table;

/// Returns a run in which a leader lacks a committed entry.
fn run() -> Run {
    let catalog = raft_checker::config::Catalog::embedded().unwrap();
    let mutant = raft_checker::mutants::all().into_iter().find(|it| it.id == "EL-04").unwrap();
    let raft = RaftCore::new(&catalog.find("replication-3").unwrap().settings, mutant);
    let bounds = Bounds { commands: 0, crashes: 0, ..Bounds::default() };
    check_with(&raft, &bounds, &Options::default(), &Control::default()).unwrap().run.unwrap()
}

#[test]
fn a_story_shows_what_the_run_shows() {
    let run = run();
    assert!(
        Story::from(&run)
            .steps
            .last()
            .unwrap()
            .after
            .iter()
            .any(raft_checker::cluster::server::Server::is_leader)
    );
    assert_eq!(run_table::table_with(&run, 100, describe_server), table(&run, 100, false));
    assert_eq!(diagram::mermaid(&run), raft_view::diagram::mermaid(&run));
}
