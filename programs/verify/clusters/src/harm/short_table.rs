//! Shortens the table of a long run, so that the wrong step and its harm stay on one screen. The saved trace has every step.

use raft_view::run::{Fate, Run};
use raft_view::table::{Row, rows, table_of_rows};

/// Returns the table of a run. If it has more than `max_lines` lines, lost messages are left out, and then the earliest steps are
/// folded into rows with the state after them, or at last without it. A marked step is never folded, unless it is only a part of
/// the loop.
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
    let can_fold =
        |pair: &[Row]| pair[0].mark == pair[1].mark && matches!(pair[0].mark, None | Some('|'));
    while !fits(&rows)
        && let Some(at) = rows.windows(2).position(can_fold)
    {
        let first = at.checked_sub(1).map_or(1, |before| rows[before].number + 1);
        let earlier = rows.remove(at);
        let folded = &mut rows[at];
        for (state, earlier) in
            folded.servers.iter_mut().zip(earlier.servers).filter(|it| it.0.is_empty())
        {
            *state = earlier;
        }
        folded.action = format!("(after steps {first} to {})", folded.number);
    }
    for at in (0..rows.len()).rev() {
        if rows[at].action.starts_with('(') && !fits(&rows) {
            rows[at].servers.fill(String::new());
        }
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
        assert!(folded.contains("(after steps 1 to "), "{short}");
        assert!(folded.split('|').all(|cell| !cell.trim().is_empty()), "{short}");
    }

    #[test]
    fn a_wrong_step_is_never_folded() {
        let mut run = run();
        run.also_wrong = vec![2, 7];
        let short = short_table(&run, 6, 200, false);
        let marked: Vec<_> = short.lines().filter(|it| it.starts_with('>')).collect();
        assert!(marked.len() == 2 && !marked.concat().contains("(after"), "{short}");
        assert!(short.contains("(after steps 4 to "), "{short}");
    }
}
