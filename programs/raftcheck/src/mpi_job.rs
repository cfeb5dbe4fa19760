//! The processes that `mpirun` or `srun` has started. They share one search, or say why each runs alone.

use raft_cli::output::complain;

pub(crate) use job::Job;

/// How this process was started beside others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Launcher {
    /// By Open MPI or MPICH, or by Slurm with a process manager interface such as `PMIx`.
    Mpi,
    /// As one of several tasks of Slurm, which MPI cannot connect.
    SlurmWithoutMpi,
}

impl Launcher {
    pub(crate) fn of_process() -> Option<Launcher> {
        Launcher::of(&|name| std::env::var(name).ok())
    }

    fn of(variable: &dyn Fn(&str) -> Option<String>) -> Option<Launcher> {
        let of_mpi = variable("OMPI_COMM_WORLD_SIZE").or_else(|| variable("PMI_SIZE"));
        // PMIx exports a rank, but no size.
        let has_mpi = of_mpi.is_some() || variable("PMIX_RANK").is_some();
        match of_mpi.or_else(|| variable("SLURM_STEP_NUM_TASKS")).as_deref() {
            Some("1") => None,
            _ if has_mpi => Some(Launcher::Mpi),
            size => size.map(|_| Launcher::SlurmWithoutMpi),
        }
    }
}

/// Joins the MPI job that has started this process. If there are other processes that it cannot join, it says so.
pub(crate) fn join() -> Result<Option<Job>, crate::failure::Failure> {
    let reason = match Launcher::of_process() {
        None => return Ok(None),
        Some(_) if cfg!(not(feature = "mpi")) => {
            "This raftcheck was built without `--features mpi`"
        }
        Some(Launcher::SlurmWithoutMpi) => "srun was started without `--mpi=pmix`",
        Some(Launcher::Mpi) => match Job::join()? {
            None => "The MPI library does not see the other processes of this job",
            job => return Ok(job),
        },
    };
    complain(format!("{reason}, so each process does the whole search."));
    Ok(None)
}

#[cfg(feature = "mpi")]
mod job {
    use std::io;
    use std::mem::ManuallyDrop;
    use std::sync::Arc;

    use mpi::datatype::{Partition, PartitionMut};
    use mpi::environment::Universe;
    use mpi::topology::SimpleCommunicator;
    use mpi::traits::{Communicator as _, CommunicatorCollectives as _};
    use mpi::{Count, Threading};
    use raft_checker::any_network::AllToAll;

    use crate::failure::Failure;

    /// The part of this process in a job. A process that fails must not [leave](Job::leave): it would wait for the
    /// others, and they for its next block. When it ends without, `mpirun` ends them all.
    pub(crate) struct Job {
        pub(crate) processes: Arc<dyn AllToAll>,
        universe: ManuallyDrop<Universe>,
    }

    impl Job {
        /// Starts MPI. Returns `None` if this process is alone in it.
        pub(super) fn join() -> Result<Option<Job>, Failure> {
            // The rounds of a search run on any thread of its pool.
            let Some((universe, threading)) = mpi::initialize_with_threading(Threading::Serialized)
                .filter(|_| World.place().1 > 1)
            else {
                return Ok(None);
            };
            let universe = ManuallyDrop::new(universe);
            if threading < Threading::Serialized {
                return Err(Failure::unusable(
                    "MPI",
                    &"the MPI library does not support MPI_THREAD_SERIALIZED",
                ));
            }
            Ok(Some(Job { processes: Arc::new(World), universe }))
        }

        /// Waits for the other processes, and ends MPI.
        pub(crate) fn leave(self) {
            SimpleCommunicator::world().barrier();
            drop(ManuallyDrop::into_inner(self.universe));
        }
    }

    #[derive(Debug)]
    struct World;

    impl AllToAll for World {
        fn place(&self) -> (usize, usize) {
            let world = SimpleCommunicator::world();
            (size(world.rank()), size(world.size()))
        }

        fn exchange(&self, blocks: Vec<Vec<u8>>) -> io::Result<Vec<Vec<u8>>> {
            let world = SimpleCommunicator::world();
            let lengths = blocks.iter().map(|block| Count::try_from(block.len()).ok());
            let sent: Vec<Count> = lengths.collect::<Option<_>>().ok_or_else(too_large)?;
            let mut got = vec![0; sent.len()];
            world.all_to_all_into(&sent[..], &mut got[..]);
            let (from, to) = (starts(&sent)?, starts(&got)?);
            let mut bytes = vec![0_u8; got.iter().copied().map(size).sum()];
            world.all_to_all_varcount_into(
                &Partition::new(&blocks.concat()[..], &sent[..], &from[..]),
                &mut PartitionMut::new(&mut bytes[..], &got[..], &to[..]),
            );
            let block = |(start, length)| bytes[size(start)..][..size(length)].to_vec();
            Ok(to.into_iter().zip(got).map(block).collect())
        }
    }

    /// Returns where blocks of these lengths start, one after the other.
    fn starts(lengths: &[Count]) -> io::Result<Vec<Count>> {
        let mut end: Count = 0;
        let start = |length: &Count| {
            let start = end;
            end = start.checked_add(*length).ok_or_else(too_large)?;
            Ok(start)
        };
        lengths.iter().map(start).collect()
    }

    fn size(count: Count) -> usize {
        count.unsigned_abs() as usize
    }

    fn too_large() -> io::Error {
        io::Error::other(
            "the data exchanged in one search round exceeds MPI's limit of 2 GiB; start more \
             processes, or only one",
        )
    }
}

#[cfg(not(feature = "mpi"))]
mod job {
    use std::sync::Arc;

    use raft_checker::any_network::AllToAll;

    use crate::failure::Failure;

    pub(crate) struct Job {
        pub(crate) processes: Arc<dyn AllToAll>,
    }

    impl Job {
        #[expect(clippy::unnecessary_wraps, reason = "with the feature it can fail")]
        pub(super) fn join() -> Result<Option<Job>, Failure> {
            Ok(None)
        }

        pub(crate) fn leave(self) {
            drop(self.processes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_launcher_of_several_processes_is_recognised() {
        for (variables, launcher) in [
            ("", None),
            ("OMPI_COMM_WORLD_SIZE=2 PMIX_RANK=0", Some(Launcher::Mpi)),
            ("OMPI_COMM_WORLD_SIZE=1 PMIX_RANK=0 SLURM_STEP_NUM_TASKS=4", None),
            ("PMI_SIZE=2", Some(Launcher::Mpi)),
            ("PMIX_RANK=0", Some(Launcher::Mpi)),
            ("PMIX_RANK=1 SLURM_STEP_NUM_TASKS=2", Some(Launcher::Mpi)),
            ("PMIX_RANK=0 SLURM_STEP_NUM_TASKS=1", None),
            ("SLURM_STEP_NUM_TASKS=2", Some(Launcher::SlurmWithoutMpi)),
        ] {
            let value = |name: &str| {
                let mut all = variables.split(' ').filter_map(|it| it.split_once('='));
                all.find(|it| it.0 == name).map(|it| it.1.to_owned())
            };
            assert_eq!(Launcher::of(&value), launcher, "{variables}");
        }
    }
}
