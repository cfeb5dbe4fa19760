//! The key/value lab: `kvraft` of 2020 to 2024, and `kvraft1` with `rsm` of 2025 and later.
//!
//! The harness in `go/kv` runs the solution's servers, its Raft and its clerks (clients) on one virtual clock. A run is
//! a script of calls and faults. The calls must be linearizable, and must complete once the network heals.
//!
//! | job | files |
//! | --- | --- |
//! | find and copy the service | `service` |
//! | describe and generate runs | `script`, `plans`, `search` |
//! | execute a run and check it | `runner`, `history` |
//! | explain a violation | `finding`, `diagnosis`, `time_line` |

mod diagnosis;
mod finding;
mod history;
mod plans;
mod runner;
mod script;
mod search;
mod service;
mod time_line;

use std::path::PathBuf;
use std::time::Duration;

use self::finding::Examiner;
use self::search::{Outcome, search};
use self::service::{IN_TESTS, REST_OF_HARNESS};
use crate::build::build_folder::{BuildFolder, Built, LONGEST_BUILD};
use crate::build::go::Go;
use crate::build::solution::{Lab, Solution};
use crate::build::sources::Sources;
use crate::shared::deadline::Deadline;
use crate::shared::error::Error;
use crate::shared::options::Options;
use crate::shared::part::Part;
use crate::shared::verdict::Verdict;

const NAME: &str = "key/value";

/// Checks the key/value service next to a Raft package, for at most `time`. Returns `None` if there is no service and
/// none was asked for.
pub(crate) fn check(
    go: &Go,
    solution: &Solution,
    options: &Options<'_>,
    time: Duration,
) -> Result<Option<Part>, Error> {
    let is_asked_for = solution.lab == Lab::KeyValue;
    let outcome = match service::beside(solution).map(|it| check_service(go, &it, options, time)) {
        Some(Ok(outcome)) => outcome,
        Some(Err(error)) if is_asked_for => return Err(error),
        // A service that cannot be built or run must not prevent the report on the Raft lab.
        Some(Err(error)) => Outcome::cannot_check(&error.to_string()),
        None if is_asked_for => Outcome::cannot_check(
            "The service's package must be kvraft or kvraft1, next to labrpc.",
        ),
        None => return Ok(None),
    };
    let Outcome { verdict, lines, violation } = outcome;
    Ok(Some(Part { name: NAME.to_owned(), verdict, lines, violation }))
}

/// Returns the folder of the service next to a Raft package.
pub(crate) fn package(solution: &Solution) -> Option<PathBuf> {
    service::beside(solution).map(|it| it.package)
}

/// Returns the report entry for a service that was not checked because its Raft failed.
pub(crate) fn stopped(solution: &Solution) -> Option<Part> {
    let name = service::beside(solution)?.name();
    let lines =
        vec![format!("To check the service on this Raft anyway, pass its directory: {name}")];
    Some(Part { name: NAME.to_owned(), verdict: Verdict::Stopped, lines, violation: None })
}

fn check_service(
    go: &Go,
    service: &Solution,
    options: &Options<'_>,
    time: Duration,
) -> Result<Outcome, Error> {
    (options.progress)("key/value: building");
    let (deadline, name) = (Deadline::new(LONGEST_BUILD, options.interrupt), service.name());
    let mut sources = Sources::read(service, go, deadline)?;
    service::without_tester(&mut sources.files, &name);
    if service::is_skeleton(&sources.files, &name) {
        return Ok(Outcome::of(
            Verdict::NotYet,
            "The clerk sends no RPC, and the server never calls Start.",
        ));
    }
    let main = format!(
        "import \"harness/kv\"\nimport service \"course/{name}\"\n\
         func main() {{ harness.Main(service.StartKVServer, service.MakeClerk) }}\n"
    );
    let folder = BuildFolder::of(service, sources, main, options.memory_limit)?;
    for (file, text) in IN_TESTS.into_iter().chain(REST_OF_HARNESS).flatten() {
        folder.write(&format!("harness/kv/{file}"), text)?;
    }
    let files = &folder.sources.files;
    match folder.explorer_of(&service::with_turns(&service::tapped(files)), deadline)? {
        Built::Program(command, _) => search(
            &Examiner { folder: &folder, command: &command, deadline, time_limit: time },
            options,
        ),
        Built::Nothing(cause) => Ok(Outcome::cannot_check(&cause)),
    }
}
