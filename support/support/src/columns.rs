//! Text in columns: the tables of reports, and the runs and logs that have a column for each server.

use std::ops::{Bound, RangeBounds};

use textwrap::core::display_width;

use crate::text_width::wrapped;

/// The widths of some columns, and the text between two of them.
#[derive(Clone, Debug)]
pub struct Columns {
    widths: Vec<usize>,
    bar: &'static str,
    right_aligned: (Bound<usize>, Bound<usize>),
}

impl Columns {
    /// Returns columns of these widths. Their texts are aligned to the left.
    pub fn new(widths: impl IntoIterator<Item = usize>, bar: &'static str) -> Columns {
        let none = (Bound::Unbounded, Bound::Excluded(0));
        Columns { widths: widths.into_iter().collect(), bar, right_aligned: none }
    }

    /// Returns columns that are as wide as the longest lines of their cells.
    pub fn of_rows(rows: &[Vec<String>], bar: &'static str) -> Columns {
        let longest_line = |cell: &str| cell.lines().map(display_width).max().unwrap_or(0);
        Columns::new(widest(rows, longest_line), bar)
    }

    /// Returns columns that are as wide as their cells, and together at most `room` wide. The widest ones give way
    /// first. Returns `None` if one would have to become narrower than `narrowest`.
    pub fn within(
        rows: &[Vec<String>],
        bar: &'static str,
        room: usize,
        narrowest: usize,
    ) -> Option<Columns> {
        let mut widths = widest(rows, display_width);
        let room = room.saturating_sub(bar.len() * widths.len().saturating_sub(1));
        for _ in room..widths.iter().sum() {
            *widths.iter_mut().max().filter(|widest| **widest > narrowest)? -= 1;
        }
        Some(Columns::new(widths, bar))
    }

    /// Aligns the texts of some columns to the right. Columns count from 0.
    pub fn right_aligned(self, columns: impl RangeBounds<usize>) -> Columns {
        let right_aligned = (columns.start_bound().cloned(), columns.end_bound().cloned());
        Columns { right_aligned, ..self }
    }

    /// Returns a row in as many lines as its highest cell has. The first line begins with `margin`, the others
    /// with as many blanks. No line ends with a blank.
    pub fn row(&self, margin: &str, cells: &[impl AsRef<str>]) -> String {
        let height = cells.iter().map(|cell| cell.as_ref().lines().count()).fold(1, usize::max);
        let mut out = String::new();
        for line in 0..height {
            let start = out.len();
            out += &if line == 0 { margin.to_owned() } else { " ".repeat(display_width(margin)) };
            for (column, width) in self.widths.iter().enumerate() {
                let text = cells.get(column).and_then(|cell| cell.as_ref().lines().nth(line));
                let text = text.unwrap_or_default();
                let blanks = " ".repeat(width.saturating_sub(display_width(text)));
                let is_right = self.right_aligned.contains(&column);
                out += if column == 0 { "" } else { self.bar };
                out.extend(if is_right { [&blanks, text] } else { [text, &blanks] });
            }
            out.truncate(start + out[start..].trim_end().len());
            out.push('\n');
        }
        out
    }

    /// Does what [`row`](Columns::row) does, but a text that is wider than its column goes on in the next line.
    pub fn wrapped_row(&self, margin: &str, cells: &[impl AsRef<str>]) -> String {
        let cells = cells.iter().zip(&self.widths);
        let cells = cells.map(|(cell, width)| with_closed_styles(&wrapped(cell.as_ref(), *width)));
        self.row(margin, &cells.collect::<Vec<_>>())
    }
}

/// Returns the width of each of `count` equal columns that share `room`. Each has a bar before it.
pub fn equal_width(room: usize, count: usize, bar: &str) -> usize {
    (room / count.max(1)).saturating_sub(bar.len())
}

/// Returns a table without borders. The columns in `numbers` are aligned to the right.
pub fn table<R: IntoIterator<Item = String>>(
    header: &[impl ToString],
    rows: impl IntoIterator<Item = R>,
    numbers: impl RangeBounds<usize>,
) -> String {
    let mut all = vec![header.iter().map(ToString::to_string).collect()];
    all.extend(rows.into_iter().map(Vec::from_iter));
    let columns = Columns::of_rows(&all, "  ").right_aligned(numbers);
    all.iter().map(|row| columns.row(" ", row)).collect()
}

/// Returns the width of the widest cell of each column that the first row has.
fn widest(rows: &[Vec<String>], width: impl Fn(&str) -> usize) -> Vec<usize> {
    let of = |column: usize| rows.iter().filter_map(|row| Some(width(row.get(column)?))).max();
    (0..rows.first().map_or(0, Vec::len)).filter_map(of).collect()
}

/// Joins the lines of a cell. A colour that goes on in the next line ends with its line and begins again there,
/// so that it does not colour the next column.
fn with_closed_styles(lines: &[String]) -> String {
    const RESET: &str = "\u{1b}[0m";
    let mut open = String::new();
    let close = |line: &String| {
        let text = line.trim_start();
        let line = format!("{}{open}{text}", &line[..line.len() - text.len()]);
        let after_reset = line.rsplit(RESET).next().unwrap_or_default();
        let styles = after_reset.split('\u{1b}').skip(1).filter_map(|part| part.split_once('m'));
        open = styles.flat_map(|(style, _)| ["\u{1b}", style, "m"]).collect();
        format!("{line}{}\n", if open.is_empty() { "" } else { RESET })
    };
    lines.iter().map(close).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_has_its_numbers_on_the_right_and_its_texts_on_the_left() {
        let rows = [["ab\ncd", "1,000", "x"], ["e", "2", ""]].map(|row| row.map(str::to_owned));
        let expected = " name      n  note\n ab    1,000  x\n cd\n e         2\n";
        assert_eq!(table(&["name", "n", "note"], rows, 1..2), expected);
    }

    #[test]
    fn a_long_text_goes_on_below_itself() {
        let row = Columns::new([5, 1], " | ").wrapped_row("1 ", &["one two", "x"]);
        assert_eq!(row, "1 one   | x\n    two |\n");
    }

    #[test]
    fn the_widest_columns_give_way_down_to_the_narrowest_width() {
        let rows = [[9, 2, 6].map(|width| "x".repeat(width)).to_vec()];
        let widths = |room| Columns::within(&rows, "|", room, 4).map(|columns| columns.widths);
        assert_eq!(widths(100), Some(vec![9, 2, 6]));
        assert_eq!(widths(14), Some(vec![5, 2, 5]));
        assert_eq!(widths(11), None);
    }

    #[test]
    fn a_colour_takes_no_room_and_stays_in_its_column() {
        let row = Columns::new([5, 1], "|").wrapped_row("", &["\u{1b}[31mone two\u{1b}[0m", "x"]);
        assert_eq!(row, "\u{1b}[31mone\u{1b}[0m  |x\n  \u{1b}[31mtwo\u{1b}[0m|\n");
    }
}
