//! Checks crash recovery: after a crash at any point within a step, the production server must restart in a state that
//! a crash could also leave in the model.

use raft_checker::cluster::server::Server;
use raft_core::{Entry, Paper, PersistentState, Write};
use raft_trace::{Action, Settings};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::inspected_start::InspectedStart;
use crate::lockstep::{Divergence, one_by_one, takes_no_time};
use crate::refinement_mapping::Refinement;
use raft_simulated_store::disk::{DirectoryContents, Disk, Moment};
use raft_simulated_store::reference_store::Reference;
use raft_simulated_store::server::Setup;

/// All states that a crash during a step may leave, mapped to production.
pub(super) struct Allowed {
    /// The disk after each prefix of the pending writes.
    disks: Vec<PersistentState>,
    /// The entries in each disk's snapshot.
    bases: Vec<Vec<Entry>>,
    /// The longest sequence of applied entries that the state machine has before, during or after the step.
    state_machine: Vec<Entry>,
}

/// The number of random torn-write patterns to test at each crash point, in addition to keeping all unsynced data and
/// losing all of it.
const TEARS: usize = 2;

/// The directory of the state machine's files.
const STORE: &str = raft_simulated_store::lazily_opened_store::DIRECTORY;

/// The directories of a server's files.
const DIRECTORIES: [&str; 3] = ["node", "node/snapshots", STORE];

impl Allowed {
    /// Returns the states that a crash may leave during a step of a server, or during several steps
    /// that are performed as one batch. `before` is the server before these steps.
    pub(super) fn during(
        settings: &Settings,
        refinement: &Refinement,
        before: &Server,
        actions: &[&Action],
    ) -> Allowed {
        let mut disk = before.disk.clone();
        let mut disks = vec![disk.clone()];
        let (writes, state_machine) = unfolded(settings, before, actions);
        for write in &writes {
            disk.write(write);
            disks.push(disk.clone());
        }
        Allowed {
            bases: disks.iter().map(|disk| refinement.contents(disk.log.snapshot())).collect(),
            disks: disks.iter().map(|disk| refinement.state(disk)).collect(),
            state_machine: refinement.entries(&state_machine),
        }
    }

    /// Checks that a restarted server has one of these states.
    fn admits(&self, started: &InspectedStart) -> Result<(), Divergence> {
        let found = &started.state;
        let Some(place) = self.disks.iter().position(|disk| disk == found) else {
            let field = "the disk contents after a crash";
            return Err(Divergence::of_several(field, &self.disks, found));
        };
        let base = found.log.base().index;
        let applied = started.applied();
        let known = if applied == base { &self.bases[place] } else { &self.state_machine };
        let count = usize::try_from(applied.0).unwrap_or(usize::MAX);
        let differs = |what: &str, node: String| {
            let model = format!("a prefix of {what} that reaches at least index {base}");
            Divergence::from_text("the state machine after a crash", model, node)
        };
        let Some(entries) = known.get(..count).filter(|_| applied >= base) else {
            return Err(differs(&format!("{known:?}"), format!("applied up to {applied}")));
        };
        let read = started.whole();
        if read.as_ref().ok() != Some(&Reference::of(entries)) {
            let node = format!("applied up to {applied} with {read:?}");
            return Err(differs(&format!("{entries:?}"), node));
        }
        Ok(())
    }
}

/// Returns, in order, every write that is pending at some point during `actions`, and the longest sequence of applied
/// entries. Syncs and applies that these settings make instantaneous are run as separate actions, to expose the
/// intermediate states.
fn unfolded(settings: &Settings, before: &Server, actions: &[&Action]) -> (Vec<Write>, Vec<Entry>) {
    let slow = one_by_one(settings);
    let mut server = before.clone();
    let waiting = |server: &Server| -> Vec<Write> {
        let process = server.process.iter();
        process.flat_map(|process| process.writes.iter().map(|(_, write)| write.clone())).collect()
    };
    let mut writes = waiting(before);
    let mut longest = before.state_machine.clone();
    let mut planned = actions.iter().map(|action| (*action).clone());
    while let Some(action) = planned.next().or_else(|| takes_no_time(settings, &server)) {
        let synced = if let Action::Sync { writes, .. } = action { writes } else { 0 };
        let left = waiting(&server).len().saturating_sub(synced);
        if server.run(&slow, &Paper, &action).is_err() {
            break;
        }
        writes.extend(waiting(&server).into_iter().skip(left));
        if server.state_machine.len() > longest.len() {
            longest.clone_from(&server.state_machine);
        }
    }
    (writes, longest)
}

/// Simulates a power loss and a process kill at each of `moments`, and checks a restart from each resulting disk image.
/// `before` is the disk before the step. Returns the number of distinct disk images, or a divergence with the index of
/// its moment.
pub(super) fn try_all(
    allowed: &Allowed,
    setup: &Setup,
    before: &Moment,
    moments: &[Moment],
    seed: u64,
) -> Result<u64, (usize, Divergence)> {
    let mut random = SmallRng::seed_from_u64(seed);
    let store = |moment: &Moment| moment.after_kill().contents(STORE);
    let store_before = store(before);
    let still = moments.iter().all(|moment| store(moment) == store_before);
    let mut known: Vec<[DirectoryContents; 3]> = Vec::new();
    for (place, moment) in moments.iter().enumerate() {
        let mut disks = vec![moment.after_power_loss(|| false)];
        if !moment.is_settled() {
            disks.push(moment.after_kill());
            for _ in 0..TEARS {
                let torn = moment.after_power_loss(|| random.random());
                if still {
                    // The step does not change the state machine's files, so they are not torn: all
                    // of their unsynced data survives, or none of it.
                    let whole = &disks[usize::from(random.random::<bool>())];
                    torn.put_back(STORE, &whole.moment());
                }
                disks.push(torn);
            }
        }
        for disk in disks {
            // Most operations do not change the data that survives a power loss.
            let contents = DIRECTORIES.map(|directory| disk.contents(directory));
            if known.contains(&contents) {
                continue;
            }
            known.push(contents);
            try_one(allowed, setup, &disk).map_err(|divergence| (place, divergence))?;
        }
    }
    Ok(known.len() as u64)
}

fn try_one(allowed: &Allowed, setup: &Setup, disk: &Disk) -> Result<(), Divergence> {
    let fails = |failure| {
        Divergence::from_text("whether the server restarts after a crash", "starts", failure)
    };
    allowed.admits(&InspectedStart::at(setup, disk).map_err(fails)?)
}

/// Returns disks that a crash at a moment may leave: without the unsynced data, with it, and torn in four random ways.
pub(super) fn left(moment: &Moment, random: &mut SmallRng) -> Vec<Disk> {
    let mut disks = vec![moment.after_power_loss(|| false), moment.after_kill()];
    disks.extend((0..4).map(|_| moment.after_power_loss(|| random.random())));
    disks
}
