//! The second half of `cargo verify`, which the first half builds and starts.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    raft_verify_clusters::command::main()
}
