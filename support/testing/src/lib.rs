//! What the tests of several crates need: the size of a sweep, files of the repository, ports, and the output of programs.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a test fails")]

mod files;
mod ports;
mod process;

pub use files::{assert_golden, copy_directory, corpus, json, parse_json, repository};
pub use ports::{Ports, is_port_free};
pub use process::{
    WAIT_TIMEOUT, assert_exit, end_with, has_ended, program, ps, raise_open_file_limit,
    send_signal, stderr, stdout, wait_for,
};

/// Chooses the size of a test. The sizes are for plain `cargo test`, before a merge, and at night; without a third, the
/// night has the second. A run with the ignored tests has the size of a merge, and one with `NIGHTLY=1` that of the night.
pub fn by_tier<T, const N: usize>(sizes: [T; N]) -> T {
    const { assert!(N == 2 || N == 3) };
    let has_ignored = std::env::args().any(|it| it == "--include-ignored" || it == "--ignored");
    let tier = if std::env::var_os("NIGHTLY").is_some() { N - 1 } else { usize::from(has_ignored) };
    sizes.into_iter().nth(tier).expect("every tier has a size")
}

/// Returns the first seed of a sweep: the number in `SEED`, which the exploration sets, and else 0.
pub fn seed() -> u64 {
    let Ok(text) = std::env::var("SEED") else { return 0 };
    // The harness shows this line if the test fails.
    println!("SEED={text} repeats this test.");
    text.parse::<u32>().expect("SEED is a number below 2^32").into()
}

/// Returns this many seeds, from [`seed`] on.
pub fn seeds(count: u64) -> std::ops::Range<u64> {
    let first = seed();
    first..first + count
}
