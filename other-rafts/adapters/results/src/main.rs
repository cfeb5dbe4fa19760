//! Explores other people's Rafts, and writes or checks the section "Searches" of their pages in `other-rafts/results`.

mod cases;
mod page;

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use itertools::Itertools;

use cases::{Case, Library, Outcome, adapters};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Explores other people's Rafts, and writes the results on their pages.
#[derive(Parser)]
struct Arguments {
    /// Run only these cases, and print their reports instead of writing the pages.
    names: Vec<String>,
    /// Run only the cases of this file in the folder `cases`, such as raft-rs.
    #[arg(long, value_name = "NAME")]
    library: Option<String>,
    /// Run only the cases that find something.
    #[arg(long, conflicts_with = "names")]
    findings: bool,
    /// Write nothing, and fail if a page says something else about the cases.
    #[arg(long)]
    check: bool,
    /// Compare all servers that have equal views, and not only a sample.
    #[arg(long)]
    compare_all: bool,
    /// The folder that other-rafts/adapters/go/build has filled.
    #[arg(long, value_name = "DIR", default_value_os_t = adapters().join("target/go"))]
    go: PathBuf,
    /// The folder of the pages.
    #[arg(long, alias = "page", value_name = "DIR", default_value_os_t = adapters().with_file_name("results"))]
    pages: PathBuf,
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let mut libraries = Library::all()?;
    if let Some(name) = &arguments.library {
        libraries.retain(|library| library.name == *name);
        ensure!(
            !libraries.is_empty(),
            "there is no file other-rafts/adapters/results/cases/{name}.toml"
        );
    }
    let known = libraries.iter().flat_map(|it| &it.case).map(|case| &case.name).collect_vec();
    if let Some(name) = arguments.names.iter().find(|name| !known.contains(name)) {
        bail!("there is no case {name}; these are the cases:\n  {}", known.iter().join("\n  "));
    }
    libraries.retain(|library| library.case.iter().any(|case| arguments.wants(case)));
    // Every driver starts once before the first search, so that a missing one is noticed at once.
    for library in &libraries {
        library.driver("", &arguments.go)?.connect()?;
    }
    libraries.iter().try_for_each(|library| arguments.explore(library))
}

impl Arguments {
    fn wants_all(&self) -> bool {
        self.names.is_empty() && !self.findings
    }

    fn wants(&self, case: &Case) -> bool {
        self.wants_all()
            || self.names.contains(&case.name)
            || self.findings && case.finding.is_some()
    }

    /// Runs the cases of a library, and writes or checks its page.
    fn explore(&self, library: &Library) -> Result<()> {
        let path = self.pages.join(format!("{}.md", library.name));
        let file = path.display();
        let old = std::fs::read_to_string(&path).context(format!("cannot read {file}"))?;
        let mut cases = Vec::new();
        for case in library.case.iter().filter(|case| self.wants(case)) {
            cases.push((case, self.run(library, case).context(format!("case {}", case.name))?));
        }
        let new = page::with_searches(&old, &cases);
        if self.check {
            let help = format!("run other-rafts --library {}", library.name);
            let stale = format!("{file} is out of date\n  help: {help}");
            for (case, text) in &cases {
                ensure!(old.contains(text), "{stale}\n{} now gives:\n{text}", case.name);
            }
            ensure!(!self.wants_all() || old == new, stale);
        } else if self.wants_all() {
            std::fs::write(&path, new).context(format!("cannot write {file}"))?;
        }
        Ok(())
    }

    /// Runs a case, and returns its part of the page.
    fn run(&self, library: &Library, case: &Case) -> Result<String> {
        let started = Instant::now();
        let outcome = case.run(&*library.driver(&case.flags, &self.go)?, self.compare_all)?;
        eprintln!("{:<28}{:6.1} s", case.name, started.elapsed().as_secs_f64());
        match &outcome {
            _ if self.check || self.wants_all() => {}
            Outcome::Searched(report) => println!("{report}\n"),
            Outcome::Replayed(run) => println!("{run}\n"),
        }
        Ok(page::case(library, case, &outcome))
    }
}
