//! The executable for the second stage of `cargo verify`. The first stage builds and starts it with `cargo run`.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    raft_verify_clusters::command::main()
}
