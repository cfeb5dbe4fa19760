//! The check of a Raft, from its driver to the verdict.

use std::hash::BuildHasher as _;
use std::time::Instant;

use raft_explore::any_network::{CheckpointError, SearchError};
use raft_explore::control::Control;
use raft_view::properties::{Property, PropertySet};
use rustc_hash::FxBuildHasher;

use crate::bounds::Bounds;
use crate::interface::driver::{About, Driver};
use crate::learning::automaton::{Automaton, Problem};
use crate::learning::connection_pool::Pool;
use crate::learning::equivalence_test::test_pairs;
use crate::learning::finiteness;
use crate::learning::symmetry::Renamings;
use crate::learning::transitions::{Identity, Table};
use crate::report::{Obstacle, Report};
use crate::run::Action;
use crate::search::checkpoint::Folder;
use crate::search::cluster::Suspicion;
use crate::search::message_relevance::Guesses;
use crate::search::recovery_checks::RecoveryChecks;
use crate::search::{Failure, LEAST_PAIRS, Options, Reached, Search};
use crate::verdict::Evidence;

/// What the result of a check, or of the replay of its trace, says of a Raft with a lease.
pub const LEASE_IS_NOT_JUDGED: &str = "Reads are not checked: the driver declares a `drift`, and \
    this search fires timers at arbitrary times, which invalidates leases. `raftcheck hunt` checks \
    them in timed runs.";

/// The reason why a check has no report.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CheckError {
    /// The bounds make no sense.
    #[error("{0}")]
    Bounds(String),
    /// A checkpoint cannot be read or written.
    #[error(transparent)]
    Search(#[from] SearchError),
}

/// Explores every run of a Raft within the bounds, over any network, and checks the properties of the paper.
///
/// ```
/// # fn holds(my_raft: impl raft_driver::Driver) {
/// use raft_driver::{Bounds, check};
///
/// let report = check(&my_raft, &Bounds { terms: 2, commands: 1, ..Bounds::default() });
/// assert!(report.holds(), "{report}");
/// # }
/// ```
///
/// # Panics
///
/// If the bounds make no sense ([`Bounds::validate`]), or if no threads can be started.
#[must_use = "nothing fails unless the report is looked at"]
pub fn check(driver: &dyn Driver, bounds: &Bounds) -> Report {
    check_with(driver, bounds, &Options::default(), &Control::default())
        .unwrap_or_else(|error| panic!("{error}"))
}

/// Explores like [`check`], with options, and with a control that can watch and stop the search.
///
/// # Errors
///
/// If the bounds make no sense, or if a checkpoint cannot be read or written.
///
/// # Panics
///
/// If no threads can be started.
pub fn check_with(
    driver: &dyn Driver,
    bounds: &Bounds,
    options: &Options,
    control: &Control,
) -> Result<Report, CheckError> {
    check_suspecting(driver, bounds, options, control, None).map(|(report, _)| report)
}

/// Explores like [`check_with`], and also ends at a cluster that meets a suspicion. The report is INCOMPLETE then, and
/// comes with the actions that lead there. No real server has taken them yet. The reductions of the search know
/// nothing of the suspicion, so they may leave out a state that meets it.
///
/// # Errors
///
/// As for [`check_with`].
///
/// # Panics
///
/// If no threads can be started.
pub fn check_suspecting(
    driver: &dyn Driver,
    bounds: &Bounds,
    options: &Options,
    control: &Control,
    suspicion: Option<Suspicion>,
) -> Result<(Report, Option<Vec<Action>>), CheckError> {
    bounds.validate().map_err(CheckError::Bounds)?;
    let started = Instant::now();
    let threads = rayon::ThreadPoolBuilder::new().num_threads(options.threads).build();
    let mut options = options.clone();
    let pool = Pool::new(driver, bounds);
    let has_lease = pool.reads_by_lease();
    options
        .except
        .extend(has_lease.then_some(Property::Reads).into_iter().collect::<PropertySet>());
    let check = Check { pool, options: &options, control, suspicion };
    let (mut report, suspect) = threads.expect("threads can be started").install(|| check.run())?;
    report.notes.extend(has_lease.then(|| LEASE_IS_NOT_JUDGED.to_owned()));
    report.summary.seconds = started.elapsed().as_secs_f64();
    Ok((report, suspect))
}

struct Check<'c> {
    pool: Pool<'c>,
    options: &'c Options,
    control: &'c Control,
    suspicion: Option<Suspicion>,
}

impl<'c> Check<'c> {
    fn run(&self) -> Result<(Report, Option<Vec<Action>>), SearchError> {
        let Check { pool, options, control, .. } = self;
        let empty = |symmetry| Table::new(Renamings::new(pool.bounds, symmetry), Identity::ByView);
        let about = pool.about();
        let folder = about.as_ref().map_or(Ok(None), |about| self.open_folder(about))?;
        let saved = folder.as_ref().map(|folder| folder.load(pool.bounds)).transpose()?.flatten();
        let (table, mut guesses) = saved.unzip();
        let mut table = table.unwrap_or_else(|| empty(options.symmetry));
        loop {
            let (automaton, recoveries) = (Automaton::new(pool, table), RecoveryChecks::new(pool));
            let (mut reached, mut suspect) = (Reached::default(), None);
            let (saved, folder) = (guesses.take(), folder.as_ref());
            let result = match &about {
                Ok(_) => self.search(&automaton, &recoveries, saved, folder, &mut reached),
                Err(error) => Err(error.clone().into()),
            };
            let obstacle = match result {
                Ok(()) => None,
                Err(Failure::Suspect(actions)) => {
                    suspect = Some(actions);
                    None
                }
                Err(Failure::Search(error)) => return Err(error),
                Err(Failure::Problem(Problem::Obstacle(obstacle))) => Some(obstacle),
                Err(Failure::Problem(Problem::NotSymmetric)) => {
                    assert!(automaton.table.renamings.is_used(), "only renamings can contradict");
                    table = empty(false);
                    continue;
                }
            };
            let evidence = Evidence {
                table: &automaton.table,
                bounds: pool.bounds,
                options,
                reached,
                obstacle,
                recoveries: recoveries.tried(),
                stopped: control.stopped(),
            };
            return Ok((evidence.report(about.unwrap_or_default(), pool.requests()), suspect));
        }
    }

    fn open_folder(&self, about: &About) -> Result<Option<Folder>, CheckpointError> {
        let Options { symmetry, except, postpone, checkpoints, .. } = self.options;
        let search = (env!("CARGO_PKG_VERSION"), self.pool.bounds, symmetry, except, postpone);
        let identity = FxBuildHasher.hash_one((search, &about.name, &about.limits));
        checkpoints.as_ref().map(|checkpoints| Folder::open(checkpoints, identity)).transpose()
    }

    /// Searches on a table. `saved` are the guesses of the checkpoint that the table is from.
    fn search<'p>(
        &self,
        automaton: &Automaton<'p, 'c>,
        recoveries: &RecoveryChecks<'p, 'c>,
        saved: Option<Guesses>,
        folder: Option<&Folder>,
        reached: &mut Reached,
    ) -> Result<(), Failure> {
        let Check { pool, options, control, .. } = self;
        let resumes = saved.is_some();
        // The Raft may have been changed since.
        if let Some(folder) =
            folder.filter(|_| resumes && test_pairs(automaton, LEAST_PAIRS, control).is_err())
        {
            return Err(Failure::Search(CheckpointError::Foreign { file: folder.file() }.into()));
        }
        let start = automaton.start()?;
        let first = start[0];
        let last_term = automaton.table.state(first).view.term + pool.bounds.terms;
        let guesses = saved.unwrap_or_else(|| Guesses::new(last_term, pool.bounds.crashes > 0));
        let suspicion = self.suspicion;
        Search { automaton, recoveries, start, guesses, options, suspicion, folder, control }
            .run(resumes, reached)?;
        match finiteness::growing_index(automaton, first).filter(|_| reached.run.is_none()) {
            Some(growth) => Err(Obstacle::Grows(growth).into()),
            None => Ok(()),
        }
    }
}
