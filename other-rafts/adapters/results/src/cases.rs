//! The cases of the folder `cases`, and how each is run.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use itertools::Itertools;
use raft_driver::{Bounds, Control, Driver, Options, Pipe, Property, Report, Run, Trace};
use serde::Deserialize;

/// A file of cases. Their bounds are 3 servers, 2 terms, 1 command and any number of crashes, unless they give others.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Library {
    /// The name of the file without its ending, which is also that of the library's page.
    #[serde(skip)]
    pub(crate) name: String,
    /// The name of the driver's program.
    pub(crate) driver: String,
    pub(crate) case: Vec<Case>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Case {
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) flags: String,
    #[serde(default)]
    bounds: Bounds,
    /// The properties that a search leaves out.
    #[serde(default)]
    except: Vec<Property>,
    /// A trace below `other-rafts/adapters/` that is replayed instead of a search.
    pub(crate) trace: Option<String>,
    /// Without a finding, the case has to hold.
    pub(crate) finding: Option<Finding>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Finding {
    pub(crate) breaks: Property,
    pub(crate) title: String,
    pub(crate) text: String,
    /// A link to a known report.
    pub(crate) report: Option<String>,
}

pub(crate) enum Outcome {
    Searched(Box<Report>),
    Replayed(Run),
}

/// Returns the folder `other-rafts/adapters/`.
pub(crate) fn adapters() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is in a workspace")
}

impl Library {
    /// Reads all files of cases, in the order of their names.
    pub(crate) fn all() -> Result<Vec<Library>> {
        let read = |file: PathBuf| {
            let library = toml::from_str(&std::fs::read_to_string(&file)?);
            let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            Ok(Library { name, ..library.context(file.display().to_string())? })
        };
        let files = std::fs::read_dir(adapters().join("results/cases"))?;
        let files: Vec<PathBuf> = files.map_ok(|file| file.path()).try_collect()?;
        files.into_iter().sorted().map(read).collect()
    }

    /// Returns the driver: in this process if it is in Rust, and otherwise a program in the folder `go`.
    pub(crate) fn driver(&self, flags: &str, go: &Path) -> Result<Box<dyn Driver>> {
        let words = std::iter::once(self.driver.as_str()).chain(flags.split_whitespace());
        Ok(match self.driver.as_str() {
            "raft-rs-driver" => Box::new(raft_rs_driver::RaftRs::try_parse_from(words)?),
            "openraft-driver" => Box::new(openraft_driver::Openraft::try_parse_from(words)?),
            "raft-core-driver" => Box::new(raft_core_driver::RaftCore::try_parse_from(words)?),
            name => {
                let (program, go) = (go.join(name), go.display());
                ensure!(
                    program.is_file(),
                    "not installed: {name}\n  help: run other-rafts/adapters/go/build {go}"
                );
                let program = program.to_string_lossy().replace('\'', r"'\''");
                Box::new(Pipe::new(&format!("'{program}' {flags}")))
            }
        })
    }
}

impl Case {
    /// Runs the case. It is an error if the outcome is not the one that the case describes.
    pub(crate) fn run(&self, driver: &dyn Driver, compare_all: bool) -> Result<Outcome> {
        let expected = self.finding.as_ref().map(|finding| finding.breaks);
        let surprise = format!("it should break {}", expected.map_or("nothing", Property::name));
        if let Some(file) = &self.trace {
            let text = std::fs::read_to_string(adapters().join(file)).context(file.clone())?;
            let Trace { bounds, except, actions, .. } = Trace::parse(&text)?;
            let run = raft_driver::replay(driver, &bounds, except, &actions)?;
            let both = run.violation.zip(expected);
            ensure!(both.is_some_and(|((_, all), one)| all.contains(one)), "{surprise}\n{run}");
            return Ok(Outcome::Replayed(run));
        }
        let except = self.except.iter().copied().collect();
        let mut options = Options { except, compare_all, ..Options::default() };
        if expected.is_some() {
            options.threads = 1; // With more, the run that is found first depends on their order.
        }
        let report = raft_driver::check_with(driver, &self.bounds, &options, &Control::default())?;
        let as_expected = expected.map_or(report.holds(), |_| report.summary.property == expected);
        ensure!(as_expected, "{surprise}\n{report}");
        Ok(Outcome::Searched(Box::new(report)))
    }
}
