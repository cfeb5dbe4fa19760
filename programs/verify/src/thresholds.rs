//! Scans raft-core's source for possible numeric thresholds (values at which its behaviour may change): number
//! literals, narrow integer types and multiplications.
//!
//! If no generated test input crosses a threshold, the code behind it never runs, and differential testing wrongly
//! reports that raft-core matches its Lean model. Every threshold must therefore be declared, with a value that the
//! input generators are known to exceed.

use std::io;
use std::path::Path;

use raft_support::printable::printable;
use raft_support::text;
use raft_support::text_width::{WIDTH, cut};

use crate::proof_record::Sources;
use crate::tokens::{Token, tokens};

/// The file that declares the numeric thresholds in raft-core's source (values at which its behaviour may change). The
/// path is relative to the repository root.
pub const DECLARATIONS: &str = "specs/thresholds.txt";

/// A quantity that a numeric limit in raft-core can apply to, such as entries or bytes, with the largest limits that
/// the inputs of differential testing reliably exceed.
#[derive(Clone, Copy, Debug)]
pub struct Unit {
    pub name: &'static str,
    /// The largest limit exceeded by the inputs of the sampled differential tests that run before a merge.
    pub in_sample: u64,
    /// The largest limit exceeded when the differential tests also generate production-sized states.
    pub in_production: u64,
}

pub const UNITS: [Unit; 6] = [
    Unit { name: "number", in_sample: 1 << 63, in_production: 1 << 63 },
    Unit { name: "entries", in_sample: 35_000, in_production: 250_000 },
    Unit { name: "bytes", in_sample: 1 << 20, in_production: 32 << 20 },
    Unit { name: "reads", in_sample: 1024, in_production: 1024 },
    Unit { name: "writes", in_sample: 2500, in_production: 2500 },
    Unit { name: "servers", in_sample: 128, in_production: 128 },
];

/// The result of scanning raft-core's source for numeric thresholds (values at which its behaviour may change).
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Thresholds {
    /// One message for each numeric threshold that `specs/thresholds.txt` does not declare, and for each declaration
    /// that is wrong.
    pub problems: Vec<String>,
    /// Whether some declared threshold is so large that differential testing exceeds it only with production-sized
    /// states.
    pub needs_production_size: bool,
}

impl Thresholds {
    /// Scans the raft-core files in `sources` for numeric thresholds, and compares them with those declared in the
    /// repository at `root`.
    pub fn read(root: &Path, sources: &Sources) -> io::Result<Thresholds> {
        let declarations = match text::read_settings(&root.join(DECLARATIONS)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            read => read?,
        };
        Ok(Thresholds::scan(sources.of_core(), &declarations))
    }

    fn scan<'s>(files: impl Iterator<Item = (&'s str, &'s str)>, declarations: &str) -> Thresholds {
        let mut found = Thresholds::default();
        let mut declared = Vec::new();
        for (number, line) in (1..).zip(declarations.lines().map(str::trim)) {
            if !line.is_empty() && !line.starts_with('#') {
                match found.declare(line) {
                    Ok(code) => declared.push(tokens(code)),
                    Err(problem) => {
                        found.problems.push(format!("{DECLARATIONS}:{number}: {problem}"));
                    }
                }
            }
        }
        for (path, source) in files {
            for (number, line) in undeclared(source, &mut declared) {
                found.problems.push(format!("{path}:{number}: {}", line.trim()));
            }
        }
        found
    }

    /// Validates a line of the threshold declarations, which has the form `UNIT VALUE CODE`, and returns its `CODE`
    /// part.
    fn declare<'l>(&mut self, line: &'l str) -> Result<&'l str, String> {
        let column = |text: &'l str| {
            text.trim_start().split_once(char::is_whitespace).ok_or("expected UNIT VALUE CODE")
        };
        let (name, rest) = column(line)?;
        let (value, code) = column(rest)?;
        if name == "none" {
            return Ok(code);
        }
        let names = UNITS.map(|it| it.name).join(", ");
        let unit = UNITS
            .iter()
            .find(|it| it.name == name)
            .ok_or(format!("the unit is none or one of {names}"))?;
        let value: u64 =
            value.replace('_', "").parse().map_err(|_| format!("{value} is not a whole number"))?;
        let literals =
            tokens(code).into_iter().filter_map(|it| it.text.replace('_', "").parse::<u64>().ok());
        if let Some(larger) = literals.max().filter(|it| *it > value) {
            return Err(format!("the value is {value}, but the code has {larger}"));
        }
        if value > unit.in_production {
            return Err(format!(
                "differential testing crosses at most {} {name}",
                unit.in_production
            ));
        }
        self.needs_production_size |= value > unit.in_sample;
        Ok(code)
    }

    /// Formats the undeclared thresholds and the invalid declarations, one per line.
    pub fn list(&self) -> String {
        self.problems
            .iter()
            .map(|it| cut(&format!("    {}", printable(it)), WIDTH) + "\n")
            .collect()
    }
}

/// Returns the line number and text of each source line with an undeclared numeric threshold. A declaration covers a
/// single occurrence in the code, so it is removed from `declared` once it has matched.
fn undeclared<'s>(source: &'s str, declared: &mut Vec<Vec<Token<'_>>>) -> Vec<(usize, &'s str)> {
    let (all, mut place, mut lines) = (tokens(source), 0, Vec::new());
    while let Some(token) = all.get(place) {
        let is_here = |code: &Vec<Token<'_>>| {
            !code.is_empty()
                && code
                    .iter()
                    .map(|it| it.text)
                    .eq(all[place..].iter().take(code.len()).map(|it| it.text))
        };
        if let Some(used) = declared.iter().position(is_here) {
            place += declared.remove(used).len();
            continue;
        }
        if may_be_threshold(
            &source[..token.place],
            token.text,
            &source[token.place + token.text.len()..],
        ) {
            let number = source[..token.place].matches('\n').count();
            lines.extend(source.lines().nth(number).map(|line| (number + 1, line)));
        }
        place += 1;
    }
    lines.dedup();
    lines
}

/// Returns whether `token` may be part of a numeric threshold (a number literal, a narrow integer type or a
/// multiplication), given the source text before and after it. Relies on rustfmt's layout, in which a binary operator
/// is followed by a space.
fn may_be_threshold(before: &str, token: &str, after: &str) -> bool {
    const NARROW: [&str; 10] =
        ["u8", "u16", "u32", "i8", "i16", "i32", "i64", "isize", "f32", "f64"];
    const GROWS: [&str; 7] = ["mul", "pow", "shl", "shr", "product", "BITS", "size_of"];
    match token {
        // In `[u8]` or `Vec<u8>`, `u8` is raw data and not a counter that could overflow.
        "u8" if before.ends_with(['[', '<']) && after.starts_with([']', '>']) => false,
        "*" => {
            let doubles =
                before.ends_with(" 2 ") || before.ends_with("(2 ") || after.starts_with(" 2");
            after.starts_with([' ', '=']) && !doubles
        }
        "<" => after.starts_with("< ") || after.starts_with("<="),
        ">" => before.ends_with(' ') && (after.starts_with("> ") || after.starts_with(">=")),
        _ if token.starts_with(|it: char| it.is_ascii_digit()) => {
            let digits =
                token.trim_end_matches("u64").trim_end_matches("usize").trim_end_matches('_');
            !matches!(digits, "0" | "1" | "2")
        }
        _ => {
            let grows = |name: &&str| {
                token == *name || token.strip_suffix(name).is_some_and(|it| it.ends_with('_'))
            };
            NARROW.contains(&token.trim_start_matches("NonZero").to_lowercase().as_str())
                || GROWS.iter().any(grows)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scan(code: &str, declarations: &str) -> Thresholds {
        Thresholds::scan([("log.rs", code)].into_iter(), declarations)
    }

    #[test]
    fn every_threshold_of_raft_core_is_declared() {
        let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        let found = Thresholds::read(root, &Sources::read(root).unwrap()).unwrap();
        assert!(found.problems.is_empty(), "declare these in {DECLARATIONS}:\n{}", found.list());
    }

    #[test]
    fn numbers_narrow_types_and_products_are_reported() {
        for code in [
            "up_to.iter().rev().take(100_000)",
            "if bytes > 0x400_0000 {",
            "let count = entries.len() as u16;",
            "NonZeroU32::new(count)",
            "take(limits.window * limits.reads)",
            "take(limits.window.saturating_mul(limits.batch))",
            "take(1 << limits.batch)",
            "let most = usize::MAX >> limits.batch;",
            "(\"//\", '\"', '\\'', r#\"\"\"#, \"\\\\\", 7)",
            "fn of<'a>(it: &'a Log) -> &'a str { 7 }",
        ] {
            assert_eq!(scan(&format!("\n{code}"), "").problems, [format!("log.rs:2: {code}")]);
        }
    }

    #[test]
    fn comments_strings_bytes_and_majorities_are_not_reported() {
        let code = "// Figure 13\n/* 5.4 */ \"section 7\" *it = 2 * votes / 2 + 1_u64; Vec<u8> Option<Arc<[u8]>> it.0";
        assert_eq!(scan(code, ""), Thresholds::default());
    }

    #[test]
    fn a_declaration_covers_exactly_its_code_once() {
        let declared = "entries 100 take(100)";
        assert_eq!(scan("it.take(\n100\n)", declared), Thresholds::default());
        assert_eq!(scan("it.take(1000)", declared).problems.len(), 1);
        assert_eq!(scan("it.take(100);\nit.take(100)", declared).problems.len(), 1);
    }

    #[test]
    fn a_declared_threshold_beyond_the_sample_needs_states_of_production_size() {
        let found = scan("take(100_000)", "entries 100_000 take(100_000)");
        assert_eq!(found, Thresholds { problems: Vec::new(), needs_production_size: true });
    }

    #[test]
    fn a_declaration_that_is_false_or_beyond_every_generator_is_refused() {
        for (declared, problem) in [
            ("entries 1000000 take(1_000_000)", "crosses at most 250000 entries"),
            ("entries 10 take(1_000_000)", "but the code has 1000000"),
            ("items 1000000 take(1_000_000)", "the unit is none or one of"),
            ("entries many take(1_000_000)", "is not a whole number"),
            ("take(1_000_000)", "expected UNIT VALUE CODE"),
        ] {
            let problems = scan("take(1_000_000)", declared).problems;
            assert!(
                problems[0].starts_with("specs/thresholds.txt:1: ")
                    && problems[0].contains(problem),
                "{problems:?}"
            );
        }
    }
}
