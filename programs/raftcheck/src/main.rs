//! The program `raftcheck`.

fn main() -> std::process::ExitCode {
    raftcheck::main()
}
