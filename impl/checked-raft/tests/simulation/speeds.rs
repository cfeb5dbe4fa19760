//! Disks, links and state machines of any speed, under any number of clients.
//!
//! A quorum is always fast enough to commit within the request timeout. The other servers can be far slower.

use std::time::Duration;

use checked_raft::node::Bounds;
use checked_raft::{Alarm, CallError, NodeId};
use raft_node_core::storage::log_store::Sizes;
use raft_testbed::application::ExchangeId;
use raft_testbed::cluster::host::{Speeds, Survives};
use raft_testbed::cluster::{Options, Span};
use raft_testing::by_tier;
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;

use super::{MS, Run, SECOND, command};

/// The default memory budget, divided by 512.
const BUDGET: u64 = 4 << 20;

/// Idle clients submit at this interval, up to this many at a time.
const TICK: Duration = Duration::from_millis(100);
const BURST: u32 = 20;

/// The time over which results are counted.
const PERIOD: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
struct Tally {
    succeeded: u32,
    overloaded: u32,
    failed: u32,
}

/// Clients with one command each in flight.
struct Load {
    run: Run,
    /// The servers that the clients use.
    servers: Vec<NodeId>,
    clients: u32,
    bytes: u32,
    calls: Vec<ExchangeId>,
}

impl Load {
    fn new(servers: u64, seed: u64, clients: u32, bytes: u32) -> Load {
        let usual = Options::new(servers, seed);
        let bounds = Bounds {
            log_bytes: BUDGET / 2,
            snapshot_log_bytes: usual.bounds.snapshot_log_bytes / 512,
            compaction_patience: usual.bounds.compaction_patience / 512,
            ..usual.bounds
        };
        let mut run = Run::new(Options { bounds, log_sizes: Sizes::default(), ..usual });
        run.cluster.network.bandwidth = 1_000_000_000.try_into().ok();
        Load { servers: run.cluster.leaders(), run, clients, bytes, calls: Vec::new() }
    }

    fn slow_down_all(&mut self, speeds: Speeds) {
        self.run.cluster.ids().for_each(|id| self.run.cluster.set_speeds(id, speeds));
    }

    /// Runs for a [`PERIOD`]. No server may exceed its memory budget.
    fn period(&mut self) -> Tally {
        let Load { run, servers, clients, bytes, calls } = self;
        let (end, mut tally, command) =
            (run.cluster.now() + PERIOD, Tally::default(), command(0, *bytes as usize, 0));
        while run.cluster.now() < end {
            for _ in (calls.len()..*clients as usize).take(BURST as usize) {
                let server = servers[run.random.random_range(0..servers.len())];
                calls.push(run.begin(server, &command));
            }
            run.pass(TICK);
            calls.retain(|call| !run.results.contains_key(call));
            for result in std::mem::take(&mut run.results).into_values() {
                match result {
                    Ok(_) => tally.succeeded += 1,
                    Err(CallError::Overloaded) => tally.overloaded += 1,
                    Err(_) => tally.failed += 1,
                }
            }
            for id in run.cluster.ids() {
                let queued = run.cluster.queued_bytes(id) as u64;
                assert!(queued <= BUDGET, "over budget: {id} holds {queued} bytes");
            }
        }
        println!("{tally:?}, term {}, led by {:?}", self.term(), self.run.cluster.leaders());
        tally
    }

    fn worst_of(&mut self, periods: u32) -> u32 {
        (0..periods).map(|_| self.period().succeeded).min().unwrap()
    }

    fn term(&self) -> u64 {
        let running = self.run.cluster.ids().filter(|id| self.run.cluster.is_up(*id));
        running.map(|id| self.run.node(id).current_term.0).max().unwrap()
    }

    /// Estimates how many commands servers of these speeds can complete in a period.
    fn capacity(&self, speeds: Speeds) -> f64 {
        let (fsync, apply, tick) =
            (speeds.fsync.as_secs_f64(), speeds.apply.as_secs_f64(), TICK.as_secs_f64());
        // A snapshot takes five fsyncs, and has to keep up with the log.
        let half_a_log = f64::from(u32::try_from(BUDGET / 4).unwrap() / (self.bytes + 100));
        let limits = [
            f64::from(self.clients) / (tick + 2.0 * fsync + apply),
            1.0 / apply,
            half_a_log / (10.0 * fsync),
        ];
        limits.into_iter().fold(f64::from(BURST) / tick, f64::min) * PERIOD.as_secs_f64()
    }
}

/// Draws a number of which every order of magnitude is equally likely.
fn magnitude(random: &mut SmallRng, min: u32, max: u32) -> u32 {
    let upper = max >> random.random_range(0..(max / min).ilog2());
    random.random_range(upper / 2..=upper)
}

fn random_speeds(random: &mut SmallRng, is_in_quorum: bool) -> Speeds {
    let (fsync, apply, link) =
        if is_in_quorum { (2_000_000, 100_000, 2_500_000) } else { (30_000_000, 10_000_000, 2000) };
    Speeds {
        fsync: Duration::from_micros(magnitude(random, 200, fsync).into()),
        apply: Duration::from_micros(magnitude(random, 50, apply).into()),
        link: u64::from(magnitude(random, link, 100_000_000)).try_into().ok(),
    }
}

/// Runs a cluster at random speeds. Once it has had time to replace its leader, its term and throughput have to be steady.
fn assert_steady(seed: u64) {
    let mut load = Load::new(if seed % 4 == 3 { 5 } else { 3 }, seed, 0, 0);
    let Run { cluster, random, .. } = &mut load.run;
    (load.clients, load.bytes) = (magnitude(random, 1, 2000), magnitude(random, 100, 2000));
    let mut ids: Vec<NodeId> = cluster.ids().collect();
    ids.shuffle(random);
    load.servers = ids[..=ids.len() / 2].to_vec();
    let common = random.random_ratio(1, 4).then(|| random_speeds(random, true));
    let mut slowest = Speeds::default();
    for id in ids {
        let is_in_quorum = load.servers.contains(&id);
        let speeds = common.unwrap_or_else(|| random_speeds(random, is_in_quorum));
        println!("{id}: {speeds:?}");
        cluster.set_speeds(id, speeds);
        if is_in_quorum {
            (slowest.fsync, slowest.apply) =
                (slowest.fsync.max(speeds.fsync), slowest.apply.max(speeds.apply));
        }
    }
    let capacity = load.capacity(slowest);
    println!("{} clients of {} bytes, capacity {capacity:.0}", load.clients, load.bytes);
    // Replacing a leader takes several of its fsyncs, which can be five times as slow as those of the quorum.
    load.worst_of(if slowest.fsync > 400 * MS { 7 } else { 3 });
    let (term, counts) = (load.term(), [(); 4].map(|()| load.period().succeeded));
    // One stall of a slow quorum can fill a period, so the rate is taken over two.
    let worst = counts.windows(2).map(|pair| pair[0] + pair[1]).min().unwrap();
    // A leader stays unless it is several times slower than the others.
    assert!(load.term() <= term + 1, "seed {seed}: terms keep growing");
    assert!(f64::from(worst) / 2.0 >= capacity / 8.0, "seed {seed}: too few commands succeed");
}

#[test]
fn at_random_speeds_commands_succeed_terms_stop_growing_and_queues_stay_within_the_budget() {
    raft_testing::seeds(by_tier([1, 2, 100])).for_each(assert_steady);
}

#[test]
fn commits_do_not_wait_for_the_apply_backlog_of_a_follower_that_is_suddenly_needed() {
    // It refuses entries when it is needed; its log fills while a restore waits; many commands are in flight.
    for (apply, clients, bytes) in
        [(20, 20, 1000), (200, 20, 200), (100, 200, 400)].into_iter().take(by_tier([1, 3]))
    {
        let mut load = Load::new(3, 1, clients, bytes);
        let [_, slow, fast] = load.run.servers();
        load.run.cluster.set_speeds(slow, Speeds { apply: apply * MS, ..Speeds::default() });
        load.period();
        load.run.cluster.crash(fast, Survives::All).unwrap();
        for tally in [(); 4].map(|()| load.period()) {
            assert!(tally.succeeded >= 20 && tally.failed == 0, "{apply} ms for a command");
        }
    }
}

/// Overloads a cluster with a slow follower, and stops the other follower twice. In each period, commands
/// must succeed at a quarter of the slow follower's speed or more.
fn assert_no_stall(seed: u64) {
    let mut load = Load::new(3, seed, 0, 0);
    let ([_, slow, fast], random) = (load.run.servers(), &mut load.run.random);
    (load.clients, load.bytes) = (magnitude(random, 200, 1000), magnitude(random, 250, 1000));
    let (usual, slowest) = (random.random_range(4..9) * MS, magnitude(random, 25, 200) * MS);
    let periods_between_outages = [random.random_range(2..5), random.random_range(1..3)];
    load.slow_down_all(Speeds { apply: usual, ..Speeds::default() });
    load.run.cluster.set_speeds(slow, Speeds { apply: slowest, ..Speeds::default() });
    for periods in periods_between_outages {
        load.worst_of(periods);
        load.run.cluster.crash(fast, Survives::All).unwrap();
        assert!(slowest * load.worst_of(3) >= PERIOD / 4, "seed {seed}: the service stalls");
        load.run.cluster.start(fast).unwrap();
    }
}

#[test]
fn overload_a_slow_follower_and_outages_of_the_other_cause_no_stall() {
    raft_testing::seeds(by_tier([1, 4, 40])).for_each(assert_no_stall);
}

#[test]
fn a_slow_follower_does_not_use_up_its_log_while_the_leader_keeps_to_the_pace_of_another() {
    assert_no_stall(542_449_105);
}

#[test]
fn commits_are_not_all_late_while_a_needed_follower_is_just_above_the_limit_of_its_log() {
    assert_no_stall(2_669_394_989);
}

#[test]
fn difficult_combinations_of_speeds_settle_without_delay() {
    // These have a quorum that lags, a slow voter that is needed, a follower out of reach, a leader with a long backlog,
    // and a slower successor.
    [4, 13, 20, 23, 26, 77, 1087].into_iter().take(by_tier([1, 7])).for_each(assert_steady);
}

#[test]
fn a_leader_whose_link_is_now_and_then_too_slow_for_its_heartbeats_does_not_return() {
    [542_449_189, 542_449_412].into_iter().for_each(assert_steady);
}

#[test]
fn leadership_does_not_keep_returning_to_a_server_that_loses_it_each_time() {
    let (mut load, unsteady, mut losses) = (Load::new(3, 1, 1, 100), NodeId(1), 0);
    load.servers = vec![NodeId(2)];
    for _ in 0..12 {
        load.slow_down_all(Speeds::default());
        let leader = load.run.cluster.leaders()[0];
        if leader == unsteady {
            load.run.cluster.crash(leader, Survives::All).unwrap();
            load.run.pass(SECOND);
            load.run.cluster.start(leader).unwrap();
            losses += 1;
        } else {
            load.run.cluster.set_speeds(leader, Speeds { apply: 50 * MS, ..Speeds::default() });
        }
        load.period();
    }
    assert!(losses <= 1, "{losses} losses");
}

#[test]
fn a_follower_with_a_slow_disk_keeps_the_leader_in_office_if_the_other_has_a_slow_link() {
    let mut load = Load::new(3, 1, 30, 1000);
    let [_, slow_disk, slow_link] = load.run.servers();
    let usual = Speeds::default();
    load.run.cluster.set_speeds(slow_disk, Speeds { fsync: 1600 * MS, ..usual });
    load.run.cluster.set_speeds(slow_link, Speeds { link: 5000.try_into().ok(), ..usual });
    load.worst_of(2);
    let term = load.term();
    assert!(load.worst_of(3) >= 30);
    assert_eq!(load.term(), term);
}

#[test]
fn with_fsyncs_of_two_seconds_everywhere_all_commands_succeed_under_one_leader() {
    let mut load = Load::new(3, 1, 30, 100);
    let term = load.term();
    load.slow_down_all(Speeds { fsync: 2 * SECOND, ..Speeds::default() });
    for tally in [(); 3].map(|()| load.period()) {
        assert!(tally.succeeded >= 50 && tally.overloaded + tally.failed == 0);
    }
    assert_eq!(load.term(), term);
}

#[test]
fn a_state_machine_that_becomes_slow_per_call_keeps_large_batches() {
    let mut load = Load::new(3, 1, 100, 10);
    load.period();
    load.run.cluster.options.apply = Span(150 * MS, 150 * MS);
    load.period();
    assert!(load.worst_of(1) > 1000);
}

#[test]
fn a_leader_is_elected_and_stays_however_slow_the_disks_are() {
    for (seed, seconds) in (0..).zip([1, 2, 2, 3, 8]) {
        let mut load = Load::new(5, seed, 0, 0);
        let term = load.term();
        load.slow_down_all(Speeds { fsync: seconds * SECOND, ..Speeds::default() });
        load.run.cluster.crash(load.servers[0], Survives::All).unwrap();
        load.worst_of(2 * seconds);
        assert!(load.run.cluster.leaders().len() == 1 && load.term() <= term + 3);
    }
}

#[test]
fn a_leader_with_a_slow_disk_or_state_machine_transfers_leadership_once() {
    for (fsync, apply) in [(700, 0), (0, 300), (40, 0), (0, 20)].into_iter().take(by_tier([2, 4])) {
        let mut load = Load::new(3, 1, 8, 100);
        let (term, healthy) = (load.term(), load.worst_of(1));
        load.run.cluster.set_speeds(
            load.servers[0],
            Speeds { fsync: fsync * MS, apply: apply * MS, link: None },
        );
        load.period();
        assert!(load.worst_of(2) >= healthy * 9 / 10);
        assert_eq!(load.term(), term + 1);
    }
}

#[test]
fn a_leader_whose_fsyncs_cause_timeouts_transfers_to_a_slightly_faster_follower() {
    for (leader, followers) in [(3300, 1200), (2800, 1900), (5000, 1900)] {
        let mut load = Load::new(3, 1, 30, 100);
        let (term, [old, others @ ..]) = (load.term(), load.run.servers::<3>());
        load.servers = others.to_vec();
        load.slow_down_all(Speeds { fsync: followers * MS, ..Speeds::default() });
        load.run.cluster.set_speeds(old, Speeds { fsync: leader * MS, ..Speeds::default() });
        load.worst_of(6);
        assert!(load.worst_of(2) >= 30);
        assert_eq!(load.term(), term + 1);
    }
}

#[test]
#[ignore = "merge: 70 periods under load"]
fn slowness_that_follows_the_leadership_causes_ever_fewer_transfers() {
    let mut load = Load::new(3, 1, 1, 100);
    let mut transfers_in = |periods| {
        let term = load.term();
        for _ in 0..periods {
            load.slow_down_all(Speeds::default());
            let leader = load.run.cluster.leaders()[0];
            load.run.cluster.set_speeds(leader, Speeds { apply: 50 * MS, ..Speeds::default() });
            load.period();
        }
        load.term() - term
    };
    assert!(transfers_in(50) > 3);
    assert!(transfers_in(20) <= 3);
}

#[test]
fn a_slow_follower_costs_no_throughput_and_catches_up_when_it_can() {
    for (fsync, apply, link) in
        [(0, 0, 5000), (5000, 0, 0), (0, 100, 0)].into_iter().take(by_tier([1, 3]))
    {
        let mut load = Load::new(3, 1, 8, 2000);
        let ([leader, follower, _], healthy) = (load.run.servers(), load.worst_of(1));
        let speeds = Speeds { fsync: fsync * MS, apply: apply * MS, link: link.try_into().ok() };
        load.run.cluster.set_speeds(follower, speeds);
        assert!(load.worst_of(6) >= healthy * 9 / 10);
        load.slow_down_all(Speeds::default());
        load.worst_of(2);
        assert!(
            load.run.node(leader).commit_index.since(load.run.node(follower).last_applied) <= 16
        );
    }
}

#[test]
fn under_ten_times_its_capacity_a_service_stays_busy_and_rejects_the_rest_at_any_server() {
    for places in [0..1, 1..2, 0..3] {
        let mut load = Load::new(3, 1, 1000, 10);
        load.servers = load.run.servers::<3>()[places].to_vec();
        load.slow_down_all(Speeds { apply: 50 * MS, ..Speeds::default() });
        load.period();
        for tally in [(); 2].map(|()| load.period()) {
            assert!(tally.succeeded >= 180 && tally.overloaded > 1000 && tally.failed == 0);
        }
    }
}

#[test]
fn between_distant_servers_a_burst_takes_no_more_round_trips_than_a_single_command() {
    for (place, round_trips) in [(0, 1), (1, 2)] {
        let mut run = Load::new(3, 1, 0, 0).run;
        let server = run.servers::<3>()[place];
        run.cluster.network.delay = Span(20 * MS, 20 * MS);
        for _ in 0..30 {
            run.call(server, &command(0, 10, 0)).unwrap();
        }
        let burst: Vec<_> = (0..200).map(|_| run.begin(server, &command(0, 10, 0))).collect();
        run.pass(40 * MS * round_trips + 35 * MS);
        let answered = burst.iter().filter(|it| run.results.contains_key(it)).count();
        assert_eq!(answered, burst.len(), "at {server}");
    }
}

#[test]
fn a_hung_disk_or_state_machine_is_named_by_an_alarm_until_it_recovers() {
    let mut load = Load::new(3, 1, 1, 10);
    let [leader, first, second] = load.run.servers();
    let mut alarms_if = |hangs| {
        load.run.cluster.set_disk_hangs(first, hangs);
        load.run.cluster.set_machine_stalls(second, hangs);
        load.period();
        load.run.cluster.alarms(leader)
    };
    let alarms = alarms_if(true);
    let is_right = |(id, alarm): &(NodeId, Alarm)| match alarm {
        Alarm::SlowDisk(_) => *id == first,
        Alarm::SlowStateMachine(_) => *id == second,
        _ => false,
    };
    assert!(alarms.len() == 2 && alarms.iter().all(is_right), "{alarms:?}");
    assert_eq!(alarms_if(false), []);
}
