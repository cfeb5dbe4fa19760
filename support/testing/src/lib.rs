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

/// Chooses the size of a sweep: `small` for plain `cargo test`, and `full` for a run that includes the ignored
/// tests, as that of `.ci/run` does.
pub fn size<T>(small: T, full: T) -> T {
    let is_full = std::env::args().any(|word| word == "--include-ignored" || word == "--ignored");
    if is_full { full } else { small }
}

/// Chooses the part of a sweep that is too long for every merge: `night` with `NIGHTLY=1`, and else `merge`.
pub fn at_night<T>(merge: T, night: T) -> T {
    if std::env::var_os("NIGHTLY").is_some() { night } else { merge }
}

/// Returns the first seed of a sweep: the number in `SEED`, which is new every night, and else 0.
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
