//! `raftcheck columns`: shows what a lab solution prints, with a column for each server.

use raft_cli::output::Output;
use raft_course::columns::{Columns, Filter, Lines};
use raft_view::exit_code::Exit;

use crate::args::ColumnsArgs;
use crate::failure::Failure;

pub(crate) fn run(args: &ColumnsArgs) -> Result<Exit, Failure> {
    let failed = |source| Failure::Read { path: args.file.clone(), source };
    let mut lines = Lines::new(raft_cli::text::open(&args.file).map_err(failed)?);
    let filter = Filter { topics: &args.topic, not_topics: &args.not_topic, servers: &args.only };
    let mut out = Output::stdout();
    let mut columns = Columns::new(filter, args.table.width(), out.has_colours())
        .server_after(args.server_after.as_deref());
    while !out.is_closed()
        && let Some(line) = lines.read().map_err(failed)?
    {
        out.print(&columns.show(&line));
    }
    out.print(&(columns.summary() + &lines.summary()));
    out.finish()?;
    Ok(Exit::Fine)
}
