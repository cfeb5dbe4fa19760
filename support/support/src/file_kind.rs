//! The kinds of files that the programs read. A program that cannot read a file says which command
//! can.

/// A kind of file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A run of a cluster, in lines of JSON.
    Trace,
    /// The log of one server, in lines of JSON.
    NodeLog,
    /// A bounded configuration of the checker.
    Configuration,
    /// A cluster with questions.
    Scenario,
    /// What explorations have found before.
    Baseline,
    /// The configuration of a server.
    Server,
    /// The checks of the gate.
    Plan,
    /// The results of the gate.
    Results,
    /// A certificate or a key.
    Pem,
    /// A run of a driver's Raft, in lines of JSON.
    DriverTrace,
    /// The bounds for a driver.
    Bounds,
}

/// Each kind, with its signature, its name, and what reads it. A signature is a text without blanks that no
/// file of a later kind contains.
const KINDS: [(Kind, &str, &str, &str); 13] = [
    (
        Kind::Trace,
        r#""schema":"raft-cluster-trace""#,
        "a cluster trace",
        "`raftcheck replay` and `raftgate conform --trace`",
    ),
    (
        Kind::DriverTrace,
        r#""schema":"raft-driver-trace""#,
        "the trace of a driver",
        "`raftcheck replay --driver`",
    ),
    (Kind::NodeLog, r#""schema":"raft-node-log""#, "the log of a server", "`raftgate validate`"),
    (Kind::Results, r#""budget_seconds":"#, "a results file", "`raftgate merge`"),
    (Kind::Scenario, "\n[[question]]", "a scenario", "`raftcheck ask`"),
    (Kind::Baseline, "\n[[configuration]]", "a baseline", "`raftcheck check --baseline`"),
    (Kind::Plan, "\n[[check]]", "a raftgate check plan", "`raftgate run`"),
    (Kind::Configuration, "\ntier=", "a bounded configuration", "`raftcheck check`"),
    (Kind::Configuration, "\n[bounds", "a bounded configuration", "`raftcheck check`"),
    (Kind::Bounds, "\nterms=", "a bounds file", "`raftcheck check --driver COMMAND --bounds`"),
    (Kind::Bounds, "\nvoters=", "a bounds file", "`raftcheck check --driver COMMAND --bounds`"),
    (Kind::Server, "\n[[members]]", "the configuration of a server", "`raftd run`"),
    (
        Kind::Pem,
        "\n-----BEGIN",
        "a certificate or a key",
        "the table [tls] of a server's configuration",
    ),
];

/// The number of characters at the start of a text in which its kind is looked for.
const HEAD: usize = 1 << 16;

/// Explains why a text could not be read as the wanted kind: it is empty, or of another kind. Returns
/// nothing if the reason is another one.
pub fn mistaken(text: &str, wanted: Kind) -> Option<String> {
    if text.trim().is_empty() {
        return Some("this file is empty".to_owned());
    }
    let letters = text.chars().take(HEAD).filter(|letter| !matches!(letter, ' ' | '\t' | '\r'));
    let head: String = std::iter::once('\n').chain(letters).collect();
    let (found, _, name, reader) = KINDS.iter().find(|(_, sign, ..)| head.contains(sign))?;
    (*found != wanted).then(|| format!("this is {name}, for {reader}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The project's own files, by their kind.
    const SAMPLES: [(Kind, &str); 5] = [
        (Kind::Trace, include_str!("../../../specs/corpus/vote-survives-a-crash.jsonl")),
        (Kind::Configuration, include_str!("../../../specs/configs/election-2.toml")),
        (Kind::Scenario, include_str!("../../../specs/scenarios/split-vote.toml")),
        (Kind::Baseline, include_str!("../../../specs/baseline.toml")),
        (Kind::Plan, include_str!("../../../specs/gate.toml")),
    ];

    #[test]
    fn a_file_of_another_kind_is_named_with_what_reads_it() {
        for (kind, text) in SAMPLES {
            let (.., name, reader) =
                KINDS.iter().find(|(known, ..)| *known == kind).expect("it is known");
            assert_eq!(mistaken(text, Kind::Server), Some(format!("this is {name}, for {reader}")));
            assert_eq!(mistaken(text, kind), None, "{kind:?}");
        }
    }

    #[test]
    fn members_of_bounds_and_of_a_server_are_told_apart() {
        let (bounds, server) = ("[[members]]\nvoters = [1]\n", "[[members]]\nid = 1\n");
        assert_eq!(mistaken(bounds, Kind::Bounds), None);
        assert!(mistaken(server, Kind::Bounds).is_some_and(|text| text.contains("`raftd run`")));
    }

    #[test]
    fn a_text_of_no_kind_is_not_mistaken() {
        assert_eq!(mistaken("127.0.0.1:7000\n", Kind::Trace), None);
        assert_eq!(mistaken(" \n", Kind::Trace).as_deref(), Some("this file is empty"));
    }
}
