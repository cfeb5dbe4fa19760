//! The executable behind `cargo verify`, which is an alias defined in `.cargo/config.toml`.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    raft_verify::command::main()
}
