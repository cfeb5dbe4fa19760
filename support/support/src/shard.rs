//! A part of some work that several machines share without talking to each other.

use std::fmt;
use std::str::FromStr;

/// One of several parts, written `1/4` to `4/4`. The default is the whole work, `1/1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    place: usize,
    count: usize,
}

impl Shard {
    /// The most shards.
    pub const MAX_COUNT: usize = 10_000;

    /// Returns its place, from 0 on.
    pub fn place(self) -> usize {
        self.place
    }

    /// Returns the number of all shards.
    pub fn count(self) -> usize {
        self.count
    }

    /// Returns whether the task with this number is its own. Tasks go to the shards in turn.
    pub fn has(self, task: u64) -> bool {
        task % self.count as u64 == self.place as u64
    }

    /// Returns its own of some tasks.
    pub fn take<T>(self, tasks: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
        tasks.into_iter().skip(self.place).step_by(self.count)
    }
}

impl Default for Shard {
    fn default() -> Shard {
        Shard { place: 0, count: 1 }
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let parse = |(part, count): (&str, &str)| {
            let (part, count): (usize, usize) = (part.parse().ok()?, count.parse().ok()?);
            Some(Shard { place: part.checked_sub(1)?, count })
        };
        let is_possible = |it: &Shard| it.place < it.count && it.count <= Shard::MAX_COUNT;
        text.split_once('/').and_then(parse).filter(is_possible).ok_or_else(|| {
            format!("expected K/N such as 1/4, with 1 <= K <= N <= {}", Shard::MAX_COUNT)
        })
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}", self.place + 1, self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_task_belongs_to_one_shard() {
        let shards = ["1/3", "2/3", "3/3"].map(|text| text.parse::<Shard>().unwrap());
        for task in 0..7 {
            let owners = shards.iter().filter(|shard| shard.has(task));
            let takers = shards.iter().filter(|shard| shard.take(0..7).any(|it| it == task));
            assert!(owners.clone().count() == 1 && owners.eq(takers), "{task}");
        }
    }

    #[test]
    fn parts_count_from_1_to_their_number() {
        assert_eq!("2/2".parse::<Shard>().unwrap().to_string(), "2/2");
        for text in ["0/2", "3/2", "1/0", "1", "a/b", "1/10001"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
    }
}
