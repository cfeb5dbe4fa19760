//! The driver's end of a pipe, for a Raft in Rust.

use std::io::{self, Write as _};

use serde::Serialize;

use crate::interface::driver::About;
use crate::interface::in_process::{InProcess, Raft};
use crate::interface::wire::{AnswerLine, Handshake, VERSION};

/// Answers requests on standard input until it ends. A `main` that calls this is a driver for
/// `raftcheck check --driver`. Nothing else may write to standard output.
///
/// # Errors
///
/// If a line is not a request, or an answer cannot be written.
pub fn serve(raft: &impl Raft) -> io::Result<()> {
    let About { name, limits } = raft.about();
    let (ordered, host) = (raft.needs_order(), raft.offers());
    say(&Handshake { protocol: VERSION, name, limits, ordered, host, ..Handshake::default() })?;
    let mut servers = InProcess::new(raft);
    for line in io::stdin().lines() {
        let answer = servers.answer(&serde_json::from_str(&line?)?).map_err(io::Error::other)?;
        say(&AnswerLine::new(answer, std::mem::take(&mut servers.host)))?;
    }
    Ok(())
}

fn say(content: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(content)?;
    line.push(b'\n');
    let mut out = io::stdout().lock();
    out.write_all(&line)?;
    out.flush()
}
