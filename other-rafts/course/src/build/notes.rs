//! Instruments a solution to report which statements change a field or send on a channel; see `locks/notes.go`.

use itertools::Itertools as _;

pub(crate) const IMPORT: &str = "import raftcheck \"harness/locks\"";

/// Returns a Go file in which each assignment to a field and each channel send is preceded, on the same line, by a
/// *note*: a call that reports the statement's text.
pub(crate) fn with_notes(text: &str) -> String {
    let (mut is_imported, mut may_begin, mut open) = (false, false, None);
    let noted = |line: &str| {
        let (was_open, end) = (open.is_some(), end_of_code(line, &mut open));
        let code = line[..end].trim();
        let is_plain = !was_open && open.is_none() && !code.contains("*/");
        let statement = code
            .trim_start_matches("case ")
            .trim_start_matches("go func() { ")
            .trim_end_matches(" }()");
        let note =
            format!("raftcheck.Note({:?})", statement.replace(|it| !matches!(it, ' '..='~'), " "));
        let is_noted = is_plain && is_imported && may_begin && is_change(statement);
        let before_comment =
            code.strip_suffix("*/").map_or(Some(code), |it| Some(it.rsplit_once("/*")?.0));
        if let Some(code) = before_comment.map(str::trim_end).filter(|it| !it.is_empty())
            && !was_open
            && open.is_none()
        {
            may_begin = code.ends_with("++")
                || code.ends_with("--")
                || !code.ends_with(|it| ",(&|+-*/.=<>".contains(it));
        }
        match code.split_once(' ') {
            Some(("package", _)) if is_plain && !std::mem::replace(&mut is_imported, true) => {
                format!("{code}; {IMPORT}")
            }
            Some(("case", _)) if is_noted && code.ends_with(':') && !code.contains('=') => {
                format!("{code} {note}")
            }
            Some(("case", _)) => line.to_owned(),
            _ if is_noted => format!("{note}; {line}"),
            _ => line.to_owned(),
        }
    };
    let noted = text.lines().map(noted).join("\n");
    if is_imported { noted + "\nvar _ = raftcheck.Note\n" } else { text.to_owned() }
}

/// Returns the offset of a line's `//` comment, or the line's length. `open` carries state between lines: it is the
/// closing delimiter of an unfinished string or block comment.
fn end_of_code(line: &str, open: &mut Option<&str>) -> usize {
    let mut rest = line;
    while let Some(first) = rest.chars().next() {
        let mut taken = first.len_utf8();
        match *open {
            Some(end) if rest.starts_with(end) => (*open, taken) = (None, end.len()),
            Some("\"" | "'") if first == '\\' => {
                taken += rest[1..].chars().next().map_or(0, char::len_utf8);
            }
            Some(_) => {}
            None if rest.starts_with("//") => break,
            None if rest.starts_with("/*") => (*open, taken) = (Some("*/"), 2),
            None => *open = ["\"", "'", "`"].into_iter().find(|it| rest.starts_with(it)),
        }
        rest = &rest[taken..];
    }
    line.len() - rest.len()
}

fn is_change(code: &str) -> bool {
    if code.starts_with("atomic.Store") && code.ends_with(')') {
        return true;
    }
    let signs = ["=", "<-", "++", "--", ".Store(", ".Add(", "(&"];
    let Some(end) = signs.iter().filter_map(|sign| code.find(sign)).min() else { return false };
    let (target, rest) = (code[..end].trim_end_matches([' ', '+', '-']), &code[end..]);
    let is_path = |it: &str| {
        let name = it.trim().split('[').next().unwrap_or_default();
        !name.is_empty() && name.chars().all(|it| it.is_alphanumeric() || "._".contains(it))
    };
    // A call that is followed by a comma is a list element, not a statement.
    let is_statement = !rest.starts_with("==")
        && !rest.starts_with("<-chan")
        && (rest.starts_with(['=', '<']) || !code.ends_with(','));
    is_statement
        && (target.contains('.') || rest.starts_with('<'))
        && target.split(',').all(is_path)
        && !["return", "defer", "go"].contains(&target)
}

#[cfg(test)]
mod tests {
    use super::with_notes;

    fn is_noted(before: &str, line: &str) -> bool {
        with_notes(&format!("package raft\n{before}\n\t{line}\n")).contains("Note(")
    }

    #[test]
    fn changes_of_fields_and_sends_are_noted() {
        let changes =
            ["rf.a,b=1,2", "rf.next[i + 1]--", "ch <- Msg{A: 1,", "atomic.StoreInt32(&rf.a, 1)"];
        assert_eq!(changes.map(|it| is_noted("{", it)), [true; 4]);
    }

    #[test]
    fn what_begins_no_statement_is_left_alone() {
        let others =
            ["case rf.a = <-ch:", "if rf.a = 1; b {", "A = iota", "A: rf.b.Add(1),", "// rf.a = 1"];
        assert_eq!(others.map(|it| is_noted("{", it)), [false; 5]);
        assert!(!is_noted("f(1,", "rf.time.Add(1))") && !is_noted("ok :=", "rf.send(&args)"));
        assert!(!is_noted("{\nif a || /* b */", "d.Decode(&log) != nil {"));
        assert!(!is_noted("type T struct {", "done <-chan bool"));
        assert!(!is_noted("{\nif /* a || */ b ||", "d.Decode(&log) != nil {"));
    }

    #[test]
    fn comments_and_raw_strings_are_left_alone() {
        assert!(!is_noted("/* {\n", "rf.a = 1") && !is_noted("f(`{\n", "rf.a = 1"));
        assert!(is_noted("f(\"`/*\", '\"') // `", "rf.a = 1"));
    }
}
