//! The drivers of the benchmark, and the published bugs that each has.

use anyhow::Result;
use raft_hunt::Finding;
use serde::Deserialize;

/// A driver with the bugs that one hunt has to find in it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Subject {
    /// A command of the shell.
    pub(crate) driver: String,
    #[serde(rename = "bug")]
    pub(crate) bugs: Vec<Bug>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Bug {
    pub(crate) name: String,
    pub(crate) mistake: String,
    pub(crate) harm: Harm,
    pub(crate) source: String,
    pub(crate) link: String,
    /// The time that another tool has needed, by its authors.
    pub(crate) published: Option<String>,
    /// The options that a switch needs beside `--bug`.
    #[serde(default)]
    flags: String,
    /// The beginnings of the names of the findings that count. A switch is the only bug of its driver, so all do.
    #[serde(default)]
    pub(crate) finds: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Harm {
    Safety,
    Stall,
    Panic,
    Monotonic,
}

impl Bug {
    pub(crate) fn is_shown_by(&self, finding: &Finding) -> bool {
        let name = finding.cause.name();
        self.finds.is_empty() || self.finds.iter().any(|beginning| name.starts_with(beginning))
    }
}

/// Returns the real versions, and then a subject for each switch.
pub(crate) fn all() -> Result<Vec<Subject>> {
    #[derive(Deserialize)]
    struct Versions {
        subject: Vec<Subject>,
    }
    #[derive(Deserialize)]
    struct Switches {
        bug: Vec<Bug>,
    }
    let versions: Versions = toml::from_str(include_str!("../versions.toml"))?;
    let switches: Switches = toml::from_str(include_str!("../../switches/bugs.toml"))?;
    let each = switches.bug.into_iter().map(|bug| Subject {
        driver: format!("switches-driver --bug {} {}", bug.name, bug.flags),
        bugs: vec![bug],
    });
    Ok(versions.subject.into_iter().chain(each).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_are_fifty_bugs_and_each_has_a_link() {
        let bugs: Vec<Bug> = all().unwrap().into_iter().flat_map(|subject| subject.bugs).collect();
        assert!(bugs.len() >= 50);
        assert!(bugs.iter().all(|bug| bug.link.starts_with("https://")));
    }
}
