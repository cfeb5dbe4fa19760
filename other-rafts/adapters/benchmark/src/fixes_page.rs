//! The second table, and the floors that it is held to.

use itertools::Itertools as _;

use crate::fixes::{Fix, Hunted};
use crate::page::{median, seconds};

/// The part of the page that this module writes begins so, and lasts to the end.
pub(crate) const HEADING: &str = "## Recent fixes\n";

/// A fix with the hunts for its switch, if it has one.
pub(crate) struct Row<'f>(pub(crate) &'f Fix, pub(crate) Option<&'f Hunted>);

impl Row<'_> {
    pub(crate) fn line(&self) -> String {
        let Row(Fix { project, commit, wrong, kind, switch, flags, obstacle }, hunted) = self;
        let link = format!("[{commit}](https://github.com/{project}/commit/{commit})");
        let expressed = match switch {
            Some(switch) => format!("`{}`", format!("{switch} {flags}").trim_end()),
            None => format!("no: {}", obstacle.as_deref().unwrap_or_default()),
        };
        let [found, time, finding] = hunted.map_or_default(cells);
        format!(
            "| {project} | {link} | {wrong} | {kind} | {expressed} | {found} | {time} | {finding} |"
        )
    }
}

fn cells(hunted: &Hunted) -> [String; 3] {
    let found = format!("{} of {}", hunted.hits(), hunted.hunts.len());
    let finding = match (&hunted.false_alarm, &hunted.finding) {
        (Some(name), _) => format!("`{name}`, **also without the bug**"),
        (None, Some(name)) => format!("`{name}`"),
        (None, None) => String::new(),
    };
    let found = if hunted.is_found() { found } else { format!("**{found}**") };
    [found, seconds(median(&hunted.hunts)), finding]
}

/// Returns how many fixes are expressed, and how many are found.
fn count<'r>(rows: impl IntoIterator<Item = &'r Row<'r>>) -> (usize, usize) {
    let expressed = rows.into_iter().filter_map(|row| row.1).collect_vec();
    (expressed.len(), expressed.iter().filter(|it| it.is_found()).count())
}

/// Returns the floors that are not met.
pub(crate) fn unmet(rows: &[Row<'_>]) -> Vec<&'static str> {
    let (expressed, found) = count(rows);
    let is_calm = rows.iter().filter_map(|row| row.1).all(|it| it.false_alarm.is_none());
    let goals = [
        (expressed >= 30, "30 fixes are expressed"),
        (10 * found >= 9 * expressed, "nine in ten of the expressed fixes are found"),
        (is_calm, "nothing is found without a bug"),
    ];
    goals.into_iter().filter(|(is_met, _)| !is_met).map(|(_, goal)| goal).collect()
}

/// Returns the second part of the page. `method` has the number of seeds and the machine, in a sentence.
pub(crate) fn part(rows: &[Row<'_>], method: &str) -> String {
    let (all, (expressed, found)) = (rows.len(), count(rows));
    let of_kind = |kind: &String| {
        let rows = rows.iter().filter(|row| row.0.kind == *kind).collect_vec();
        let (all, (expressed, found)) = (rows.len(), count(rows));
        format!("| {kind} | {all} | {expressed} | {found} |")
    };
    let kinds = rows.iter().map(|row| &row.0.kind).sorted().dedup().map(of_kind).join("\n");
    format!(
        "\
{HEADING}
These are four of the newest fixes of behaviour in each of twelve libraries. Most are in [the host](../../docs/driver-host.md) around the protocol.
The driver protocol can express {expressed} of the {all}, and a hunt finds {found} of those within 60 s.

| kind | fixes | expressed | found |
| --- | ---: | ---: | ---: |
{kinds}

{method}

{}
| project | commit | what was wrong | kind | expressed, by this switch | found | median | first finding |
| --- | --- | --- | --- | --- | ---: | ---: | --- |
{}
",
        include_str!("fixes_method.txt"),
        rows.iter().map(Row::line).join("\n")
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn misses_and_false_alarms_break_the_floors() {
        let (fix, hit) = (&crate::fixes::all().unwrap()[0], Some(Duration::from_secs(1)));
        let found = Hunted { hunts: vec![hit, None, hit], ..Hunted::default() };
        let missed = Hunted { hunts: vec![hit, None, None], ..Hunted::default() };
        let alarmed = Hunted { false_alarm: Some("reads".to_owned()), ..found.clone() };
        let unmet_with = |all: usize, others: usize, other: &Hunted| {
            let row = |place| Row(fix, Some(if place < others { other } else { &found }));
            unmet(&(0..all).map(row).collect_vec())
        };
        assert_eq!(unmet_with(30, 3, &missed), [""; 0]);
        assert_eq!(unmet_with(29, 0, &missed), ["30 fixes are expressed"]);
        assert_eq!(unmet_with(30, 4, &missed), ["nine in ten of the expressed fixes are found"]);
        assert_eq!(unmet_with(30, 1, &alarmed), ["nothing is found without a bug"]);
    }
}
