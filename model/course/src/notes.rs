//! Lets a solution say which of its lines change a field or send on a channel; see `locks/notes.go`.

use itertools::Itertools as _;

/// Returns a file of Go in which each such statement is preceded by a note, on the same line.
pub(crate) fn with_notes(text: &str) -> String {
    let (mut is_imported, mut may_begin) = (false, false);
    let noted = |line: &str| {
        let code = line.split("//").next().unwrap_or_default().trim();
        let statement = code
            .trim_start_matches("case ")
            .trim_start_matches("go func() { ")
            .trim_end_matches(" }()");
        let note =
            format!("raftcheck.Note({:?})", statement.replace(|it| !matches!(it, ' '..='~'), " "));
        let is_noted = may_begin && !code.starts_with("case ") && is_change(statement);
        if !code.is_empty() {
            may_begin = code.ends_with("++") || !code.ends_with([',', '(', '&', '|', '+', '.']);
        }
        if !is_imported && code.starts_with("package ") && code.split(' ').count() == 2 {
            is_imported = true;
            format!("{code}; import raftcheck \"harness/locks\"")
        } else if is_imported
            && code.starts_with("case ")
            && code.contains(" <- ")
            && code.ends_with(':')
        {
            format!("{code} {note}")
        } else if is_noted && is_imported {
            format!("{note}; {line}")
        } else {
            line.to_owned()
        }
    };
    let noted = text.lines().map(noted).join("\n");
    if is_imported { noted + "\nvar _ = raftcheck.Note\n" } else { text.to_owned() }
}

fn is_change(code: &str) -> bool {
    let signs = ["=", "<-", "++", "--", ".Store(", ".Add(", "(&"];
    let Some(end) = signs.iter().filter_map(|sign| code.find(sign)).min() else { return false };
    let (target, rest) = (code[..end].trim_end_matches([' ', '+', '-']), &code[end..]);
    let is_path = |it: &str| {
        let name = it.trim().split('[').next().unwrap_or_default();
        !name.is_empty() && name.chars().all(|it| it.is_alphanumeric() || "._".contains(it))
    };
    // A call may be an element of a list.
    let is_statement =
        !rest.starts_with("==") && (rest.starts_with(['=', '<']) || !code.ends_with(','));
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
        assert!(!is_noted("f(1,", "rf.time.Add(1))"));
    }
}
