//! Explores other people's Rafts, and writes or checks `specs/other-rafts.md`.

mod cases;
mod page;

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use itertools::Itertools;

use cases::{Case, Cases, Library, Outcome, adapters};
use page::Section;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Explores other people's Rafts, and writes the page of results.
#[derive(Parser)]
struct Arguments {
    /// Run only these cases of cases.toml, and print their reports instead of writing the page.
    names: Vec<String>,
    /// Run only the cases that find something.
    #[arg(long, conflicts_with = "names")]
    findings: bool,
    /// Write nothing, and fail if the page says something else about the cases.
    #[arg(long)]
    check: bool,
    /// Compare all servers that have equal views, and not only a sample.
    #[arg(long)]
    compare_all: bool,
    /// The folder that adapters/go/build has filled.
    #[arg(long, value_name = "DIR", default_value_os_t = adapters().join("target/go"))]
    go: PathBuf,
    /// The page.
    #[arg(long, value_name = "FILE", default_value_os_t = adapters().with_file_name("specs/other-rafts.md"))]
    page: PathBuf,
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let cases: Cases = toml::from_str(include_str!("../cases.toml"))?;
    let known = cases.library.iter().flat_map(|it| &it.case).map(|case| &case.name).collect_vec();
    if let Some(name) = arguments.names.iter().find(|name| !known.contains(name)) {
        bail!("there is no case {name}; these are the cases:\n  {}", known.iter().join("\n  "));
    }
    // Every driver starts once before the first search, so that a missing one is noticed at once.
    let libraries = cases.library.iter().filter(|it| it.case.iter().any(|it| arguments.wants(it)));
    let mut sections: Vec<_> = libraries.map(|library| arguments.section(library)).try_collect()?;
    for Section { library, cases, .. } in &mut sections {
        for case in library.case.iter().filter(|case| arguments.wants(case)) {
            cases
                .push((case, arguments.run(library, case).context(format!("case {}", case.name))?));
        }
    }
    let (new, file) = (page::page(&cases.introduction, &sections), arguments.page.display());
    if arguments.check {
        let old =
            std::fs::read_to_string(&arguments.page).context(format!("cannot read {file}"))?;
        let stale =
            format!("{file} is out of date\n  help: run other-rafts without --check and cases");
        for (case, text) in sections.iter().flat_map(|section| &section.cases) {
            ensure!(old.contains(text), "{stale}\n{} now gives:\n{text}", case.name);
        }
        ensure!(!arguments.wants_all() || old == new, stale);
    } else if arguments.wants_all() {
        std::fs::write(&arguments.page, new).context(format!("cannot write {file}"))?;
    }
    Ok(())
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

    fn section<'c>(&self, library: &'c Library) -> Result<Section<'c>> {
        let name = library.driver("", &self.go)?.connect()?.about().name;
        Ok(Section { name, library, cases: Vec::new() })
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
