//! The plan of the gate: `specs/gate.toml`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ValueEnum;
use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use toml::Spanned;

use super::crates::Crates;
use super::seed;
use crate::failure::Failure;
use crate::files::{Mistake, parse_toml, read_settings};
use crate::repository::PLAN;

/// How much time a run of the gate is worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Tier {
    /// Two minutes after an edit of raft-core: before a push
    Quick,
    /// Minutes: the model and the server; needs only Rust
    Smoke,
    /// Before a merge, by `.ci/run`; with all tests and linters
    Merge,
    /// Hours: every night
    Nightly,
    /// The nightly tier, TLA+ and injected bugs: weekly, and before a release
    Deep,
    /// The nightly checks that are random, with a new seed; each finding becomes a nightly check
    Explore,
}

impl Tier {
    /// Returns its name on the command line.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Tier::Quick => "quick",
            Tier::Smoke => "smoke",
            Tier::Merge => "merge",
            Tier::Nightly => "nightly",
            Tier::Deep => "deep",
            Tier::Explore => "explore",
        }
    }
}

/// The checks, and how much time they may take.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    budgets: BTreeMap<Tier, Duration>,
    /// The checks of all tiers.
    pub(crate) checks: Vec<Check>,
}

/// A command that succeeds or fails.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Check {
    /// Its name, which is unique.
    pub(crate) name: String,
    /// What it says if it succeeds.
    pub(crate) about: String,
    /// The tiers to which it belongs.
    pub(crate) tiers: Vec<Tier>,
    /// The files and folders whose change adds it to the merge tier.
    pub(crate) merge_if_changed: Vec<PathBuf>,
    /// Whether it leaves cores idle, so that it runs beside another check.
    pub(crate) waits: bool,
    /// Whether it would starve another check, so that none runs beside it.
    pub(crate) alone: bool,
    /// The time after which it is ended.
    pub(crate) budget: Duration,
    /// A program and its arguments.
    pub(crate) command: Vec<String>,
    /// Whether the program takes `--json FILE`.
    pub(crate) reports: bool,
    pub(crate) exit_codes: ExitCodes,
    /// The files and directories that can change its result, besides those of `tests`.
    pub(crate) reads: BTreeSet<PathBuf>,
    /// The crates whose tests it runs, each with the files that those tests depend on.
    pub(crate) tests: BTreeMap<String, BTreeSet<PathBuf>>,
}

/// What the exit codes of a program other than `raftcheck` and `raftgate` mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ExitCodes {
    /// All but 0 are a failure.
    #[default]
    Plain,
    /// They are the verdicts of `raftcheck`, such as 4 for CHANGED.
    Raftcheck,
}

impl Check {
    /// Returns everything that can change its result. A check without inputs is never skipped.
    pub(crate) fn inputs(&self) -> impl Iterator<Item = &PathBuf> {
        self.reads.iter().chain(self.tests.values().flatten())
    }

    /// Replaces `{tests}` and `{seed}` in the command.
    pub(crate) fn expanded(mut self, seed: u32) -> Check {
        let tests = self.tests.keys().join(" ");
        let command = self.command.join(" ").replace("{tests}", &tests);
        self.command = command.split_whitespace().map(|word| seed::put_into(word, seed)).collect();
        self
    }
}

/// The file, word for word.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    budgets: BTreeMap<Tier, Spanned<String>>,
    sources: BTreeMap<String, BTreeSet<PathBuf>>,
    #[serde(default)]
    crates: BTreeMap<String, CratesInFile>,
    check: Vec<CheckInFile>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CratesInFile {
    of: Spanned<Vec<String>>,
    without: Option<Spanned<Vec<String>>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CheckInFile {
    name: Spanned<String>,
    about: String,
    tiers: Vec<Tier>,
    #[serde(default, rename = "merge-if-changed")]
    merge_if_changed: Vec<PathBuf>,
    #[serde(default)]
    waits: bool,
    #[serde(default)]
    alone: bool,
    budget: Spanned<String>,
    command: Spanned<String>,
    #[serde(default)]
    reports: bool,
    #[serde(default, rename = "exit-codes")]
    exit_codes: ExitCodes,
    #[serde(default)]
    reads: Vec<Spanned<String>>,
    tests: Option<Spanned<Vec<String>>>,
}

impl Plan {
    /// Reads the plan of a repository.
    ///
    /// # Errors
    ///
    /// If it cannot be read or has a mistake.
    pub(crate) fn read(root: &Path) -> Result<Plan, Failure> {
        read_settings(root.join(PLAN), |text| {
            Plan::parse(text, Crates::of_workspace(root).as_ref())
        })
    }

    fn parse(text: &str, crates: Option<&Crates>) -> Result<Plan, Mistake> {
        let file: File = parse_toml(text)?;
        let mut budgets = BTreeMap::new();
        for (tier, budget) in file.budgets {
            budgets.insert(tier, duration(&budget)?);
        }
        let mut sources = file.sources;
        for (name, CratesInFile { of, without }) in file.crates {
            let without = without.as_ref().map_or(Ok(Vec::new()), |it| known(it, crates))?;
            let files = files_of(&of, crates, |crates, of| crates.files(of, &without))?;
            sources.entry(name).or_default().extend(files);
        }
        let mut checks: Vec<Check> = Vec::new();
        for check in file.check {
            if checks.iter().any(|other| other.name == *check.name.get_ref()) {
                return Err((check.name.span(), "another check has this name".to_owned()));
            }
            checks.push(check.resolve(&sources, crates)?);
        }
        Ok(Plan { budgets, checks })
    }

    /// Returns the checks of a tier.
    pub(crate) fn of_tier(&self, tier: Tier) -> Vec<&Check> {
        let belongs = |check: &&Check| match tier {
            Tier::Explore => check.tiers.contains(&Tier::Nightly) && seed::is_in(&check.command),
            _ => check.tiers.contains(&tier),
        };
        self.checks.iter().filter(belongs).collect()
    }

    /// Returns the checks of other tiers that a merge needs if these files have changed.
    pub(crate) fn added_to_merge(&self, changed: &[String]) -> Vec<&Check> {
        let has_changed =
            |path: &PathBuf| changed.iter().any(|file| Path::new(file).starts_with(path));
        let others = self.checks.iter().filter(|check| !check.tiers.contains(&Tier::Merge));
        others.filter(|check| check.merge_if_changed.iter().any(has_changed)).collect()
    }

    /// Returns the time that all checks of a tier may take together; none if it has no limit.
    pub(crate) fn budget(&self, tier: Tier) -> Option<Duration> {
        self.budgets.get(&tier).copied()
    }
}

impl CheckInFile {
    fn resolve(
        self,
        sources: &BTreeMap<String, BTreeSet<PathBuf>>,
        crates: Option<&Crates>,
    ) -> Result<Check, Mistake> {
        let mut reads = BTreeSet::new();
        for name in &self.reads {
            let unknown =
                || format!("unknown sources; expected one of: {}", sources.keys().join(", "));
            let files = sources.get(name.get_ref()).ok_or_else(|| (name.span(), unknown()))?;
            reads.extend(files.iter().cloned());
        }
        let mut tests = BTreeMap::new();
        if let Some(names) = &self.tests {
            for name in names.get_ref() {
                let files = files_of(names, crates, |crates, _| crates.files_of_tests(&[name]))?;
                tests.insert(name.clone(), files);
            }
        }
        let command = self.command.get_ref().split_whitespace().map(str::to_owned).collect_vec();
        if command.is_empty() {
            return Err((self.command.span(), "the command is empty".to_owned()));
        }
        let CheckInFile {
            name,
            about,
            tiers,
            merge_if_changed,
            waits,
            alone,
            budget,
            reports,
            exit_codes,
            ..
        } = self;
        let (name, budget) = (name.into_inner(), duration(&budget)?);
        Ok(Check {
            name,
            about,
            tiers,
            merge_if_changed,
            waits,
            alone,
            budget,
            command,
            reports,
            exit_codes,
            reads,
            tests,
        })
    }
}

/// Returns the files that `find` gives for some crates. Without Cargo's graph, any file may be one of them.
fn files_of(
    names: &Spanned<Vec<String>>,
    crates: Option<&Crates>,
    find: impl FnOnce(&Crates, &[&str]) -> io::Result<BTreeSet<PathBuf>>,
) -> Result<BTreeSet<PathBuf>, Mistake> {
    let Some(graph) = crates else { return Ok([PathBuf::from(".")].into()) };
    find(graph, &known(names, crates)?).map_err(|error| (names.span(), error.to_string()))
}

/// Returns the names of crates, if the workspace has them.
fn known<'n>(
    names: &'n Spanned<Vec<String>>,
    crates: Option<&Crates>,
) -> Result<Vec<&'n str>, Mistake> {
    let known = |name: &'n String| match crates {
        Some(crates) if !crates.names().contains(name.as_str()) => Err((
            names.span(),
            format!("unknown crate {name}; expected one of: {}", crates.names().join(", ")),
        )),
        _ => Ok(name.as_str()),
    };
    names.get_ref().iter().map(known).collect()
}

fn duration(text: &Spanned<String>) -> Result<Duration, Mistake> {
    raft_cli::options::positive_duration(text.get_ref()).map_err(|error| (text.span(), error))
}

/// Returns the plan of this repository. It is read once, because that reads the sources of all crates.
#[cfg(test)]
pub(super) fn ours() -> &'static Plan {
    static OURS: std::sync::LazyLock<Plan> = std::sync::LazyLock::new(|| {
        Plan::read(&raft_testing::repository("")).unwrap_or_else(|failure| panic!("{failure}"))
    });
    &OURS
}

#[cfg(test)]
mod tests {
    use raft_testing::repository;

    use super::*;

    const GOOD: &str = r#"
[budgets]
quick = "10s"

[sources]
core = ["model/core/src"]

[[check]]
name = "small"
about = "Small."
tiers = ["quick"]
budget = "5s"
command = "raftcheck check election-2"
reads = ["core"]
"#;

    fn mistake(text: &str) -> (String, String) {
        let (span, message) = Plan::parse(text, None).expect_err("a mistake");
        (text[span].to_owned(), message)
    }

    #[test]
    fn a_plan_is_read() {
        let plan = Plan::parse(GOOD, None).expect("it is correct");
        assert_eq!(plan.budget(Tier::Quick), Some(Duration::from_secs(10)));
        assert_eq!(plan.budget(Tier::Deep), None);
        assert_eq!(plan.of_tier(Tier::Quick)[0].command, ["raftcheck", "check", "election-2"]);
        assert!(plan.of_tier(Tier::Smoke).is_empty());
    }

    #[test]
    fn a_crate_that_the_workspace_lacks_is_a_mistake() {
        let text = format!("{GOOD}tests = [\"raft-nod\"]");
        let crates = Crates::of_workspace(&repository(""));
        let (span, message) = Plan::parse(&text, crates.as_ref()).expect_err("a mistake");
        assert_eq!(&text[span], "[\"raft-nod\"]");
        assert!(message.contains("raft-node"), "{message}");
    }

    #[test]
    fn the_tests_of_every_crate_run_once_before_a_merge() {
        let tested = ours().of_tier(Tier::Merge).into_iter().flat_map(|it| it.tests.keys());
        let crates = Crates::of_workspace(&repository("")).unwrap();
        assert_eq!(tested.sorted().collect_vec(), crates.names().collect_vec());
    }

    #[test]
    fn the_check_of_the_suite_has_the_crates_of_its_alias() {
        let merge = ours().of_tier(Tier::Merge);
        let [suite, tests] =
            ["suite", "tests"].map(|name| merge.iter().find(|it| it.name == name).unwrap());
        let config = std::fs::read_to_string(repository(".cargo/config.toml")).unwrap();
        let config: toml::Table = config.parse().unwrap();
        let words = config["alias"]["suite"].as_str().unwrap().split_whitespace();
        let packages = words.tuple_windows().filter(|(option, _)| *option == "-p").map(|it| it.1);
        let with_tests = packages.filter(|it| *it != "workspace-hack").sorted().collect_vec();
        assert_eq!(suite.tests.keys().collect_vec(), with_tests);
        assert_eq!(suite.reads, tests.reads);
    }

    #[test]
    fn the_sweeps_of_every_crate_run_before_a_merge_or_at_night() {
        let all = "NIGHTLY=1 SEED={seed} .ci/check tests";
        assert!(ours().of_tier(Tier::Nightly).iter().any(|it| it.command.join(" ").ends_with(all)));
    }

    #[test]
    fn each_group_of_configurations_runs_in_the_tier_of_its_name() {
        for (tier, name) in [(Tier::Nightly, "nightly"), (Tier::Deep, "deep")] {
            let runs = |it: &&Check| {
                it.command.starts_with(&["raftcheck", "check", "--tier", name].map(String::from))
            };
            assert!(ours().of_tier(tier).iter().any(runs), "{name}");
        }
    }

    #[test]
    fn the_deep_tier_includes_the_nightly_one_which_it_replaces_once_a_week() {
        let plan = ours();
        let deep = plan.of_tier(Tier::Deep).into_iter().map(|it| &it.name).collect_vec();
        for check in plan.of_tier(Tier::Nightly) {
            assert!(deep.contains(&&check.name), "{}", check.name);
        }
    }

    #[test]
    fn every_path_that_adds_a_check_to_a_merge_exists() {
        for path in ours().checks.iter().flat_map(|check| &check.merge_if_changed) {
            assert!(repository(path).exists(), "{}", path.display());
        }
    }

    #[test]
    fn a_new_mutant_adds_the_sweeps_over_all_mutants_to_a_merge() {
        let is_added = |file: &str| {
            let added = ours().added_to_merge(&[file.to_owned()]);
            added.iter().any(|it| it.name == "sweeps over all mutants")
        };
        assert!(is_added("model/checker/src/evidence/mutants/bugs.rs"));
        assert!(!is_added("model/checker/src/lib.rs"));
    }

    #[test]
    fn a_change_of_the_lab_or_the_server_does_not_repeat_the_model_check() {
        let plan = ours();
        let check = plan.checks.iter().find(|it| it.name == "smoke configurations").unwrap();
        let reads = |folder: &str| check.reads.iter().any(|file| file.starts_with(folder));
        assert!(reads("model/core/src/commit.rs") && reads("model/explore/src"));
        assert!(!reads("other-rafts/course") && !reads("impl") && !reads("docs"));
    }

    #[test]
    fn a_mistake_has_a_place() {
        let wrong = |from: &str, to: &str| mistake(&GOOD.replace(from, to));
        assert_eq!(wrong("reads = [\"core\"]", "reads = [\"cor\"]").0, "\"cor\"");
        assert_eq!(wrong("\"5s\"", "\"0s\"").0, "\"0s\"");
        assert_eq!(wrong("\"raftcheck check election-2\"", "\" \"").0, "\" \"");
        assert_eq!(wrong("\"quick\"", "\"quik\"").0, "\"quik\"");
        let check = &GOOD[GOOD.find("[[check]]").expect("it is there")..];
        assert_eq!(mistake(&format!("{GOOD}{check}")).1, "another check has this name");
    }
}
