//! The first table, and the floors that it is held to.

use std::time::Duration;

use itertools::Itertools as _;

use crate::subjects::{Bug, Harm};
use crate::trials::{LIMIT, Outcome};

/// A bug with what the methods have made of it.
pub(crate) struct Row<'b>(pub(crate) &'b Bug, pub(crate) Outcome);

/// The sums over all rows.
pub(crate) struct Summary {
    bugs: usize,
    /// The bugs that the hunt has missed in at most one seed of ten.
    found: usize,
    about_safety: usize,
    with_damage: usize,
    found_by_plain: usize,
    found_by_searches: usize,
    /// The mean times in seconds, of the hunt and of plain steps.
    means: [f64; 2],
}

fn mean(numbers: impl Iterator<Item = f64>) -> f64 {
    let (sum, count) = numbers.fold((0.0, 0.0), |(sum, count), it| (sum + it, count + 1.0));
    sum / f64::max(count, 1.0)
}

impl Summary {
    pub(crate) fn of(rows: &[Row<'_>]) -> Summary {
        let count = |is_it: fn(&Bug, &Outcome) -> bool| {
            rows.iter().filter(|row| is_it(row.0, &row.1)).count()
        };
        let seconds = |times: &[Option<Duration>]| {
            mean(times.iter().map(|it| it.unwrap_or(LIMIT).as_secs_f64()))
        };
        Summary {
            bugs: rows.len(),
            found: count(|_, it| 10 * it.misses() <= it.hunts.len()),
            about_safety: count(|bug, _| bug.harm == Harm::Safety),
            with_damage: count(|bug, it| bug.harm == Harm::Safety && it.shows_damage),
            found_by_plain: count(|_, it| it.plain.iter().any(Option::is_some)),
            found_by_searches: count(|_, it| it.searches.is_some()),
            means: [
                mean(rows.iter().map(|row| seconds(&row.1.hunts))),
                mean(rows.iter().map(|row| seconds(&row.1.plain))),
            ],
        }
    }

    /// Returns the floors that are not met.
    pub(crate) fn unmet(&self) -> Vec<&'static str> {
        let goals = [
            (100 * self.found >= 95 * self.bugs, "95 % are found in nine seeds of ten"),
            (4 * self.with_damage >= 3 * self.about_safety, "three quarters show their damage"),
            (
                5.0 * self.means[0] <= self.means[1],
                "the hunt takes at most a fifth of the time of plain steps",
            ),
        ];
        goals.into_iter().filter(|(is_met, _)| !is_met).map(|(_, goal)| goal).collect()
    }
}

pub(crate) fn seconds(time: Option<Duration>) -> String {
    time.map_or("miss".to_owned(), |time| format!("{:.1}", time.as_secs_f64()))
}

/// Returns the median of some times. A miss is longer than all.
pub(crate) fn median(times: &[Option<Duration>]) -> Option<Duration> {
    *times.iter().sorted_by_key(|time| time.unwrap_or(Duration::MAX)).nth(times.len() / 2)?
}

impl Row<'_> {
    /// Takes the times of plain steps and searches from the [line](Row::line) that a page has for this bug.
    pub(crate) fn keep_other_methods(&mut self, page: &str) -> Option<()> {
        let beginning = format!("| {} |", self.0.name);
        let line = page.lines().find(|line| line.starts_with(&beginning))?;
        let time = |cell: &str| cell.trim().parse().ok().map(Duration::from_secs_f64);
        let (searches, plain) = line.rsplit('|').skip(2).map(time).next_tuple()?;
        (self.1.plain, self.1.searches) = (vec![plain], searches);
        Some(())
    }

    pub(crate) fn line(&self) -> String {
        let Row(Bug { name, mistake, harm, source, link, published, .. }, outcome) = self;
        let Outcome { hunts, shows_damage, plain, searches } = outcome;
        let damage = match harm {
            Harm::Safety if *shows_damage => "yes",
            Harm::Safety => "**no**",
            Harm::Stall => "(stall)",
            Harm::Panic => "(panic)",
            Harm::Monotonic => "(number)",
        };
        let longest =
            hunts.iter().copied().max_by_key(|time| time.unwrap_or(Duration::MAX)).flatten();
        let cells = [
            name.clone(),
            format!("{mistake} [{source}]({link})"),
            format!("{} of {}", hunts.len() - outcome.misses(), hunts.len()),
            seconds(median(hunts)),
            seconds(longest),
            damage.to_owned(),
            seconds(median(plain)),
            seconds(*searches),
            published.clone().unwrap_or_default(),
        ];
        format!("| {} |", cells.join(" | "))
    }
}

/// Returns the first part of the page. `method` has the numbers of seeds and the machine, in a sentence.
pub(crate) fn part(rows: &[Row<'_>], method: &str) -> String {
    let Summary {
        bugs,
        found,
        about_safety,
        with_damage,
        found_by_plain,
        found_by_searches,
        means,
    } = Summary::of(rows);
    let ([hunt, plain], ratio) = (means, means[0] / means[1]);
    let table = |of_switches: bool| {
        let lines = rows
            .iter()
            .filter(|row| row.0.finds.is_empty() == of_switches)
            .map(Row::line)
            .join("\n");
        format!(
            "| bug | description and source | found | median | longest | damage | plain steps | searches | published |\n\
             | --- | --- | ---: | ---: | ---: | --- | ---: | ---: | --- |\n{lines}"
        )
    };
    let (versions, switches) = (table(false), table(true));
    format!(
        "\
# A benchmark of Raft bugs

Each row is a bug that a real system had. [`other-rafts/adapters/benchmark/run`](../adapters/benchmark/run) writes this page.
Its second table has [48 recent fixes](#recent-fixes), most of them in the host around the protocol.

| method | finds, of {bugs} | mean time, a miss as 60 s |
| --- | ---: | ---: |
| [`raftcheck hunt`](../../docs/hunt.md), with at least 90% of the seeds | {found} | {hunt:.1} s |
| plain random steps that look for damage | {found_by_plain} | {plain:.1} s |
| the five searches of [the guide](../../docs/driver-check.md#bounds) | {found_by_searches} | |

The hunt takes {ratio:.2} of the time of plain steps. It shows the damage of {with_damage} of the {about_safety} bugs about safety.

{method}

{}
## Real versions

{versions}

## Switches

{switches}
",
        include_str!("method.txt")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_times_of_plain_steps_and_searches_are_read_back_from_a_page() {
        let bug = &crate::subjects::all().unwrap()[0].bugs[0];
        let plain = vec![Some(Duration::from_millis(1500))];
        let before = Row(bug, Outcome { plain: plain.clone(), ..Outcome::default() });
        let mut after = Row(bug, Outcome { searches: Some(LIMIT), ..Outcome::default() });
        assert_eq!(after.keep_other_methods("| another bug | 1.0 | 1.0 | |"), None);
        after.keep_other_methods(&part(&[before], "")).unwrap();
        assert_eq!((after.1.plain, after.1.searches), (plain, None));
    }
}
