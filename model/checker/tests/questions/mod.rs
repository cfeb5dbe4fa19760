//! Tests of scenarios: the pinned answers, the language, and the errors in a file.

mod answers;
mod golden;
mod mistakes;
mod older_copy;

use std::path::Path;

use raft_checker::scenario::file::{Scenario, ScenarioError};

/// Returns the file of an election among three servers, with these lines before its servers.
fn election(lines: &str, questions: &[(&str, &str)]) -> String {
    with_servers(lines, ["T0 []"; 3], questions)
}

/// Returns a file with three servers.
fn with_servers(lines: &str, servers: [&str; 3], questions: &[(&str, &str)]) -> String {
    let [n1, n2, n3] = servers;
    let head = format!(
        "about = \"A test.\"\nsource = \"A test.\"\nleaves-out = \"Much.\"\n{lines}\n[servers]\n\
         n1 = \"{n1}\"\nn2 = \"{n2}\"\nn3 = \"{n3}\"\n[bounds]\nmax_term = 1\n\
         election_timeouts = 1\n"
    );
    let asked = questions
        .iter()
        .map(|(ask, answer)| format!("[[question]]\nask = \"{ask}\"\nanswer = \"{answer}\"\n"));
    [head].into_iter().chain(asked).collect()
}

fn parse(text: &str) -> Result<Scenario, ScenarioError> {
    Scenario::parse(Path::new("test.toml"), text)
}
