//! The production server contains nothing of the checker: neither mutants nor coverage, and not even the names of the rules.

#[test]
fn raftd_has_no_trace_of_mutants_or_coverage() {
    let contains = |text: &str| {
        let arguments = ["-qaF", text, env!("CARGO_BIN_EXE_raftd")];
        std::process::Command::new("grep").args(arguments).status().expect("grep").success()
    };
    assert!(contains("raft_core"), "the binary has its symbols, so looking for others is worth it");
    for trace in ["raft_checker", "stateright", "mutant", "overage", "own-term-only", "OwnTermOnly"]
    {
        assert!(!contains(trace), "{trace:?} is in the production binary");
    }
}
