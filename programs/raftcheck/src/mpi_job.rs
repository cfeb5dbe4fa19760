//! The processes that `mpirun` has started. They share one search; without the feature `mpi`, each runs alone.

pub(crate) use job::Job;

/// Returns whether a launcher of MPI has started this process beside others. Open MPI and MPICH say so.
pub(crate) fn is_launched() -> bool {
    let has_others = |name| std::env::var(name).is_ok_and(|size| size != "1");
    ["OMPI_COMM_WORLD_SIZE", "PMI_SIZE"].into_iter().any(has_others)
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
    use raft_checker::any_network::{AllToAll, Hosts};

    use crate::failure::Failure;

    /// The part of this process in a job. A process that fails must not [leave](Job::leave): it would wait for the
    /// others, and they for its next block. When it ends without, `mpirun` ends them all.
    pub(crate) struct Job {
        pub(crate) hosts: Hosts,
        universe: ManuallyDrop<Universe>,
    }

    impl Job {
        /// Joins the job that has started this process, if one has.
        pub(crate) fn join() -> Result<Option<Job>, Failure> {
            // The rounds of a search run on any thread of its pool.
            let join = || mpi::initialize_with_threading(Threading::Serialized);
            let Some((universe, threading)) = super::is_launched().then(join).flatten() else {
                return Ok(None);
            };
            let universe = ManuallyDrop::new(universe);
            if threading < Threading::Serialized {
                return Err(Failure::unusable(
                    "MPI",
                    &"the MPI library does not support MPI_THREAD_SERIALIZED",
                ));
            }
            let hosts = Hosts::connected(Arc::new(World));
            Ok(Some(Job { hosts: hosts.map_err(|it| Failure::unusable("MPI", &it))?, universe }))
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
            "the data exchanged in one search round exceeds MPI's limit of 2 GiB; if this happens again, \
             connect the processes over TCP with --hosts",
        )
    }
}

#[cfg(not(feature = "mpi"))]
mod job {
    use raft_checker::any_network::Hosts;

    use crate::failure::Failure;

    pub(crate) struct Job {
        pub(crate) hosts: Hosts,
    }

    impl Job {
        #[expect(clippy::unnecessary_wraps, reason = "with the feature it can fail")]
        pub(crate) fn join() -> Result<Option<Job>, Failure> {
            if super::is_launched() {
                raft_cli::output::complain(
                    "This raftcheck was built without `--features mpi`, so each process does the whole search.",
                );
            }
            Ok(None)
        }

        pub(crate) fn leave(self) {
            drop(self.hosts);
        }
    }
}
