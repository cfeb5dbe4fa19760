//! The program `raftgate`.

fn main() -> std::process::ExitCode {
    raft_gate::main()
}
