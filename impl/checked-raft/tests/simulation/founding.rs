//! Initial members that look for each other on simulated disks, while answers are late and disks are lost.

use std::collections::BTreeSet;

use checked_raft::node::discovery::seat_file::{self, Stored};
use checked_raft::node::discovery::{Answers, Newcomer};
use checked_raft::node::protocol::inquiry::{Addresses, Standing};
use raft_testbed::disk::Disk;
use raft_testing::{seeds, size};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

struct Server {
    disk: Disk,
    stored: Stored,
    /// The answers of its last round, and of its present one.
    earlier: Answers,
    answers: Answers,
    /// Whether it was part of a majority of founders, which may have committed commands.
    has_commands: bool,
}

impl Server {
    fn start(disk: Disk, has_commands: bool, random: &mut SmallRng) -> Server {
        let stored = seat_file::open(&disk.root(), "test", random.random()).unwrap();
        Server { disk, stored, earlier: Answers::new(), answers: Answers::new(), has_commands }
    }

    fn founders(&self) -> Option<&Addresses> {
        if let Stored::Seat(seat) = &self.stored { Some(&seat.founders) } else { None }
    }
}

struct Founding {
    servers: Vec<Server>,
    random: SmallRng,
}

impl Founding {
    fn new(seed: u64) -> Founding {
        let mut random = SmallRng::seed_from_u64(seed);
        let servers = (0..3).map(|_| Server::start(Disk::default(), false, &mut random)).collect();
        Founding { servers, random }
    }

    fn newcomer(&self, own: usize) -> Option<Newcomer> {
        let Stored::Id(id) = self.servers[own].stored else { return None };
        let seeds = (0..self.servers.len()).map(|it| it.to_string()).collect();
        Some(Newcomer { id, address: own.to_string(), seeds })
    }

    /// Lets a server get one more answer, or decide if it has all. It may lose its power while it stores the result.
    fn step(&mut self, own: usize) {
        let Some(newcomer) = self.newcomer(own) else { return };
        let is_due =
            |it: &usize| *it != own && !self.servers[own].answers.contains_key(&it.to_string());
        let due: Vec<_> = (0..self.servers.len()).filter(is_due).collect();
        if let Some(&asked) = due.choose(&mut self.random) {
            let answer = match self.servers[asked].founders().cloned() {
                _ if self.random.random_ratio(1, 8) => Err("lost".to_owned()),
                Some(founders) => Ok(Standing::InCluster { founders, members: [].into() }),
                None => Ok(self.newcomer(asked).unwrap().standing()),
            };
            self.servers[own].answers.insert(asked.to_string(), answer);
            return;
        }
        let Server { earlier, answers, .. } = &mut self.servers[own];
        let decision = newcomer.decide(earlier, answers);
        *earlier = std::mem::take(answers);
        if let Ok(seat) = decision {
            let (disk, random) = (&self.servers[own].disk, &mut self.random);
            disk.record();
            seat_file::take(&disk.root(), "test", seat, random.random()).unwrap();
            let left = disk.recorded().choose(random).unwrap().after_power_loss(|| random.random());
            self.servers[own] = Server::start(left, false, random);
            self.note_majority(own);
        }
    }

    fn note_majority(&mut self, own: usize) {
        let Some(founders) = self.servers[own].founders().cloned() else { return };
        let with_it: Vec<_> =
            self.servers.iter_mut().filter(|it| it.founders() == Some(&founders)).collect();
        let is_majority = 2 * with_it.len() > founders.len();
        for server in with_it {
            server.has_commands |= is_majority;
        }
    }
}

#[test]
fn no_second_cluster_gets_a_majority_while_a_disk_has_commands_of_the_first() {
    let mut founded = 0;
    for seed in seeds(size(1000, 5000)) {
        let mut it = Founding::new(seed);
        for _ in 0..60 {
            let own = it.random.random_range(0..3);
            if it.servers[own].founders().is_some() && it.random.random_ratio(1, 3) {
                it.servers[own] = Server::start(Disk::default(), false, &mut it.random);
            }
            // In bursts, so that the answers of the others grow old.
            (0..it.random.random_range(1..4)).for_each(|_| it.step(own));
            let clusters: BTreeSet<_> =
                it.servers.iter().filter(|it| it.has_commands).map(Server::founders).collect();
            assert!(clusters.len() <= 1, "seed {seed}: {clusters:?}");
            founded += clusters.len();
        }
    }
    assert!(founded > 100);
}

#[test]
fn initial_members_that_keep_their_disks_found_one_cluster_through_any_power_loss() {
    for seed in seeds(size(20, 200)) {
        let mut it = Founding::new(seed);
        for _ in 0..1000 {
            let own = it.random.random_range(0..3);
            it.step(own);
            if it.random.random_ratio(1, 10) {
                let Server { disk, has_commands, .. } = &it.servers[own];
                it.servers[own] = Server::start(
                    disk.moment().after_power_loss(|| false),
                    *has_commands,
                    &mut it.random,
                );
            }
        }
        assert!(
            it.servers.iter().all(|it| it.has_commands && it.founders().unwrap().len() == 3),
            "seed {seed}"
        );
    }
}
