//! Splits a script into statements. The input may mix typed lines, comments, and pasted tables whose rows may be wrapped.
//!
//! This file does not parse actions. Each line is part of a statement, or is blank, a comment or a table header.

use itertools::Itertools as _;

/// A line, or the action column of a table row, with normalized spaces.
pub(crate) struct Statement {
    /// The number of the statement's first line, counted from 1.
    pub(crate) line: usize,
    pub(crate) text: String,
}

/// The statements between two blank lines.
#[derive(Default)]
pub(crate) struct Paragraph {
    pub(crate) statements: Vec<Statement>,
    pub(crate) has_table: bool,
}

pub(crate) fn paragraphs(text: &str) -> Vec<Paragraph> {
    let (mut all, mut open) = (Vec::new(), Paragraph::default());
    // The number of `|` in the latest table header, and whether the previous line belongs to a row.
    let (mut bars, mut is_in_row) = (None, false);
    for (line, whole) in (1..).zip(text.lines()) {
        let follows_row = std::mem::take(&mut is_in_row);
        let mut add = |text| open.statements.push(Statement { line, text });
        if whole.trim().is_empty() {
            all.push(std::mem::take(&mut open));
        } else if whole.split_whitespace().take(2).eq(["step", "action"]) {
            (bars, open.has_table) = (Some(whole.matches('|').count()), true);
        } else if let Some(row) = row(whole) {
            add(action(row, bars));
            (is_in_row, open.has_table) = (true, true);
        } else if follows_row && whole.starts_with(char::is_whitespace) && whole.contains(" |") {
            if let Some(row) = open.statements.last_mut() {
                row.text = single_blanks(&format!("{} {}", row.text, action(whole, bars)));
            }
            is_in_row = true;
        } else if !whole.trim_start().starts_with('#') {
            add(single_blanks(whole));
        }
    }
    all.push(open);
    without_recovery_attempts(all)
}

/// Drops the part of a pasted report that shows a failed liveness check: a title, a table and the servers' final states.
/// That table may be abridged, and a replay runs its own liveness check anyway.
fn without_recovery_attempts(mut all: Vec<Paragraph>) -> Vec<Paragraph> {
    let text = |it: &Paragraph| it.statements.iter().map(|it| &it.text).join(" ");
    let is_attempt = |(title, table, end): (&Paragraph, &Paragraph, &Paragraph)| {
        text(title).starts_with("From there on, ")
            && table.has_table
            && text(end).starts_with("At its end: ")
    };
    let places = all.iter().tuple_windows().positions(is_attempt).collect_vec();
    for place in places {
        all[place..place + 2].fill_with(Paragraph::default);
        // More steps may follow without a blank line, so drop only the lines that list the servers' final states.
        let (mut list, lines) = (String::new(), &mut all[place + 2].statements);
        let continues = |it: &&Statement| {
            let server = list.rsplit(", n").next().unwrap_or_default();
            let is_open = !server.contains(']') || server.ends_with(',');
            list.extend([" ", &it.text]);
            is_open || begins_with_index(&it.text)
        };
        let length = lines.iter().take_while(continues).count();
        lines.drain(..length);
    }
    all
}

/// Returns whether a line begins like `c2`, `a2` or `w2`: a server's commit index, applied index or pending writes.
fn begins_with_index(line: &str) -> bool {
    matches!(line.as_bytes(), [b'c' | b'a' | b'w', b'0'..=b'9', ..])
}

/// Strips the marker (`X` or `>`) and the step number from a table row, or returns `None` if the line does not start a row.
/// The continuation of a wrapped row may also begin with a number, but no action follows that number.
fn row(line: &str) -> Option<&str> {
    let numbered = line.trim_start_matches(['X', '>', ' ', '\t']);
    let rest = numbered.trim_start_matches(|it: char| it.is_ascii_digit());
    let first = rest.split_whitespace().next()?;
    let is_server = first.strip_prefix('n').is_some_and(|id| id.parse::<u64>().is_ok());
    let is_action = is_server || first == "lost" || first == "repeated";
    (rest.len() < numbered.len() && rest.starts_with(char::is_whitespace) && is_action)
        .then_some(rest)
}

/// Returns the first column of a row. A message may contain `|`, so columns are counted from the right.
fn action(row: &str, bars: Option<usize>) -> String {
    let from_right = bars.and_then(|bars| row.rmatch_indices(" |").nth(bars.checked_sub(1)?));
    let end = from_right.map(|(place, _)| place).or_else(|| row.find(" |"));
    single_blanks(&row[..end.unwrap_or(row.len())])
}

fn single_blanks(text: &str) -> String {
    text.split_whitespace().join(" ")
}

/// Strips a trailing comment. A message may contain words like `#3`, so if `has_message`, a comment must begin with `# `.
pub(crate) fn without_comment(text: &str, has_message: bool) -> &str {
    let is_comment = |place: &usize| {
        !has_message || matches!(text[place + 2..].chars().next(), None | Some(' '))
    };
    &text[..text.match_indices(" #").map(|(place, _)| place).find(is_comment).unwrap_or(text.len())]
}
