//! The exhaustive searches. Several small searches with different bounds find more bugs in a minute than one large
//! search.

use std::fmt;
use std::time::Duration;

use itertools::Itertools as _;
use raft_cli::options::shell_word;
use raft_driver::{
    ANY, About, Answer, Bounds, Connection, Driver, DriverError, Obstacle, Pipe, Property,
    PropertySet, Recovery, Report, Request, Run,
};
use raft_support::quantity::counted;
use serde::Serialize;
use serde_json::json;

use crate::run::harness::Harness;
use crate::search::engines;
use crate::shared::deadline::Deadline;
use crate::shared::stage::{Profile, Stage};

/// The extra time after the deadline in which a search may replay its counterexample.
const GRACE: Duration = Duration::from_secs(1);

/// The name of the view's field that holds the persisted bytes. They may contain a counter, or a map that is encoded in
/// random order.
const DISK: &str = "disk";

/// The bounds of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Plan {
    pub(crate) servers: u64,
    pub(crate) terms: u64,
    pub(crate) commands: u8,
    pub(crate) crashes: bool,
    pub(crate) snapshots: bool,
    /// Whether every RPC can still get a reply, and not only the latest of its kind to each peer; see `search.go`.
    pub(crate) late_replies: bool,
    /// Always false: only random runs and the fuzzer make RPCs fail deliberately.
    failing_calls: bool,
    /// The maximum number of heartbeats between a server's start and its next crash; see `search.go`.
    pub(crate) heartbeats: Option<u64>,
}

impl Plan {
    /// Returns a stage's search with three servers and without late replies.
    pub(crate) const fn of(stage: Stage, terms: u64, commands: u8) -> Plan {
        let (crashes, snapshots) =
            (matches!(stage, Stage::Crashes), matches!(stage, Stage::Snapshots));
        Plan {
            servers: 3,
            terms,
            commands,
            crashes,
            snapshots,
            late_replies: false,
            failing_calls: false,
            heartbeats: None,
        }
    }

    pub(crate) const fn late(self) -> Plan {
        Plan { late_replies: true, ..self }
    }

    /// Returns whether this search allows at least the terms, commands and late replies of `other`.
    pub(crate) fn covers(self, other: Plan) -> bool {
        self.terms >= other.terms
            && self.commands >= other.commands
            && self.late_replies >= other.late_replies
    }

    pub(crate) fn stage(self) -> Stage {
        match self {
            Plan { snapshots: true, .. } => Stage::Snapshots,
            Plan { crashes: true, .. } => Stage::Crashes,
            Plan { commands: 1.., .. } => Stage::Replication,
            _ => Stage::Elections,
        }
    }

    /// Adapts a search with crashes to a solution that does not accept commands yet, by searching elections only.
    pub(crate) fn fitted(self, profile: &Profile) -> Plan {
        if self.crashes && !profile.features.commands {
            Plan::of(Stage::Crashes, 2, 0)
        } else {
            self
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            (true, &*counted(self.servers, "server")),
            (true, &counted(self.terms, "term")),
            (self.commands > 0, &counted(self.commands.into(), "command")),
            (self.crashes, "crashes"),
            (self.snapshots, "snapshots"),
            (self.heartbeats.is_some(), &counted(self.heartbeats.unwrap_or(0), "heartbeat")),
            (true, if self.late_replies { "late replies" } else { "no late replies" }),
        ];
        out.pad(&itertools::join(parts.iter().filter(|it| it.0).map(|it| it.1), ", "))
    }
}

/// The fields and properties that earlier searches have shown must be ignored.
#[derive(Default)]
pub(crate) struct LeftOut {
    /// Fields that grow without bound, or are random.
    pub(crate) fields: Vec<String>,
    /// Properties that were violated without an observable failure.
    pub(crate) properties: PropertySet,
}

/// Searches exhaustively until the state space is covered, a violation is found, or the deadline passes.
pub(crate) fn explore(
    harness: &Harness,
    plan: Plan,
    left_out: &LeftOut,
    threads: usize,
    deadline: Deadline<'_>,
) -> Report {
    let mut profile = harness.profile.clone();
    profile.shows_log &= !plan.snapshots;
    // The persisted state matters only after a crash, so a search without crashes ignores it.
    let ignored = left_out.fields.iter().map(String::as_str).chain((!plan.crashes).then_some(DISK));
    let ignored: Vec<_> = ignored.collect();
    let config = json!({"profile": profile, "late_replies": plan.late_replies, "ignored": ignored,
        "most_heartbeats": plan.heartbeats});
    let any = |wanted| if wanted { ANY } else { 0 };
    let bounds = Bounds {
        servers: plan.servers,
        terms: plan.terms,
        commands: plan.commands,
        crashes: any(plan.crashes),
        snapshots: any(plan.snapshots),
        failing_calls: false,
        recovery: Recovery::None,
        ..Bounds::default()
    };
    // Many correct solutions let `commitIndex` decrease, or store their leader in `votedFor`.
    let mut except: PropertySet = [Property::Monotonic, Property::VoteOnce].into_iter().collect();
    except.extend(left_out.properties);
    if !plan.crashes {
        except.insert(Property::CommittedOnMajority); // it reads the persisted state
    }
    let driver = driver(harness, &config, deadline);
    let report = engines::search(&driver, &bounds, except, threads, deadline);
    Report { obstacle: report.obstacle.filter(|_| !deadline.is_over()), ..report }
}

/// Returns the field of the `Raft` struct that blocks a search because it grows without bound or is nondeterministic.
pub(crate) fn restless_field(obstacle: &Obstacle) -> Option<&str> {
    match obstacle {
        Obstacle::Grows(growth) if growth.field == DISK => Some(DISK),
        Obstacle::Grows(growth) => growth.field.strip_prefix("rf."),
        Obstacle::Driver(error) if error.differing_fields == [DISK] => Some(DISK),
        // A field that is already random when the server first starts, such as the name of a debug log.
        Obstacle::Driver(error) if error.request.as_ref()?.ends_with("[]}") => {
            error.differing_fields.iter().find_map(|it| it.strip_prefix("rf."))
        }
        // A timer field whose name `inspect.go` does not recognize.
        Obstacle::Forgotten(it) => {
            let [only] = &it.differences[..] else { return None };
            let is_timer = |field: &&str| {
                ["elect", "beat", "tick"].iter().any(|it| field.to_lowercase().contains(it))
            };
            only.field.strip_prefix("rf.").filter(is_timer)
        }
        Obstacle::Driver(_) => None,
    }
}

/// Returns whether every server has the entry that the last step of a run commits.
pub(crate) fn all_have_the_commit(run: &Run) -> bool {
    let Some(leader) = run.steps.last().map(|it| &it.after) else { return false };
    let committed = leader.log.iter().zip(0..leader.commit).map(|it| it.0.clone()).collect_vec();
    let servers = run.steps.iter().rev().unique_by(|it| it.action.server);
    let have = servers.filter(|it| it.after.log.starts_with(&committed));
    have.count() == run.start.len()
}

/// Returns the solution as a driver; see `search.go`.
pub(crate) fn driver<'i>(
    harness: &Harness,
    config: &serde_json::Value,
    deadline: Deadline<'i>,
) -> impl Driver + use<'i> {
    let line =
        format!("export RAFTCHECK_SEARCH={}; {}", shell_word(&config.to_string()), harness.command);
    Until(Pipe::new(&line), deadline.renewed(deadline.left().saturating_add(GRACE)))
}

/// Wraps a driver or a connection so that it fails after a deadline. Otherwise a stopped search would finish expanding
/// its current state, which takes long if the solution wakes up every microsecond.
struct Until<'i, T>(T, Deadline<'i>);

impl Driver for Until<'_, Pipe> {
    fn connect(&self) -> Result<Box<dyn Connection + '_>, DriverError> {
        Ok(Box::new(Until(self.0.connect()?, self.1)))
    }
}

impl Connection for Until<'_, Box<dyn Connection + '_>> {
    fn about(&self) -> About {
        self.0.about()
    }

    fn ask(&mut self, request: &Request) -> Result<Answer, DriverError> {
        if self.1.is_over() {
            return Err(DriverError {
                problem: "time limit reached".to_owned(),
                request: None,
                advice: String::new(),
                ..DriverError::default()
            });
        }
        self.0.ask(request)
    }
}
