//! Shortens the table of a long run, so that the wrong step and its harm stay on one screen. The saved trace has every step.

use raft_view::run::{Fate, Run};
use raft_view::table::{Row, rows, table_of_rows};

/// Returns the table of a run. If it has more than `max_lines` lines, lost messages are left out, and then the first steps
/// are folded into one row with the state after them.
pub(super) fn short_table(run: &Run, max_lines: usize, width: usize, colours: bool) -> String {
    let names: Vec<String> = run.start.iter().map(|server| server.id.to_string()).collect();
    let mut rows = rows(run, colours);
    let table = |rows: &[Row]| table_of_rows(&names, rows, width);
    let fits = |rows: &[Row]| table(rows).lines().count() <= max_lines;
    if !fits(&rows) {
        let is_lost = |row: &Row| {
            run.steps[row.number - 1].message.as_ref().is_some_and(|it| it.fate == Fate::Lost)
        };
        rows.retain(|row| row.mark.is_some() || !is_lost(row));
    }
    while !fits(&rows) && rows.len() > 2 {
        let first = rows.remove(0);
        let folded = &mut rows[0];
        for (state, earlier) in
            folded.servers.iter_mut().zip(first.servers).filter(|it| it.0.is_empty())
        {
            *state = earlier;
        }
        (folded.mark, folded.action) =
            (None, format!("(the state after steps 1 to {})", folded.number));
    }
    table(&rows)
}

#[cfg(test)]
mod tests {
    use raft_checker::runs::replay::Replay;
    use raft_checker::runs::trace_file;

    use super::*;

    fn run() -> Run {
        let text =
            include_str!("../../../../../specs/corpus/figure-8-older-entry-overwritten.jsonl");
        let trace = trace_file::parse(text).unwrap();
        Run::from(&Replay::run(&trace.settings, &trace.actions).unwrap())
    }

    #[test]
    fn a_table_that_fits_is_whole() {
        assert_eq!(
            short_table(&run(), 1000, 200, false),
            raft_view::table::table(run(), 200, false)
        );
    }

    #[test]
    fn a_long_table_begins_with_the_state_of_every_server_and_ends_as_the_run_does() {
        let (short, whole) =
            (short_table(&run(), 6, 200, false), raft_view::table::table(run(), 200, false));
        let number = |table: &str| {
            table.lines().next_back().unwrap().split_whitespace().next().unwrap().to_owned()
        };
        assert_eq!((short.lines().count(), number(&short)), (6, number(&whole)));
        let folded = short.lines().nth(1).unwrap();
        assert!(folded.contains("(the state after steps 1 to "), "{short}");
        assert!(folded.split('|').all(|cell| !cell.trim().is_empty()), "{short}");
    }
}
