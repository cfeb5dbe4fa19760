//! `raftcheck columns`: shows what a lab solution prints, with a column for each server.

use std::io::{BufRead as _, Read as _};

use raft_checker::exit_code::Exit;
use raft_cli::output::Output;
use raft_course::columns::{Columns, Filter};

use crate::args::ColumnsArgs;
use crate::failure::Failure;

/// A longer line is shown in parts.
const LONGEST_LINE: u64 = 1 << 16;

pub(crate) fn run(args: &ColumnsArgs) -> Result<Exit, Failure> {
    let failed = |source| Failure::Read { path: args.file.clone(), source };
    let mut text = raft_cli::text::open(&args.file).map_err(failed)?;
    let filter = Filter { topics: &args.topic, not_topics: &args.not_topic, servers: &args.only };
    let (mut out, mut line) = (Output::stdout(), Vec::new());
    let mut columns = Columns::new(filter, args.table.width(), out.has_colours())
        .server_after(args.server_after.as_deref());
    while !out.is_closed()
        && text.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut line).map_err(failed)? > 0
    {
        out.print(&columns.show(&String::from_utf8_lossy(&line)));
        line.clear();
    }
    out.print(&columns.summary());
    out.finish()?;
    Ok(Exit::Fine)
}
