//! The time of a hunt: when it begins, and that it is kept.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use raft_driver::{About, Answer, Connection, Control, Driver, DriverError, Request, StopReason};
use raft_hunt::{Method, Options, Report, hunt_with};
use raft_view::exit_code::Exit;

use crate::subjects::{hunt, raft_core, steps};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Call {
    Connect,
    Ask,
}

/// Raft-core, behind a driver that notes each call.
struct Watched {
    raft: raft_driver::RaftCore,
    calls: Mutex<Vec<Call>>,
    /// The time for which its first start waits.
    start: Duration,
    /// The number of calls at which the hunt is stopped.
    stops_at: usize,
    control: Control,
}

struct Line<'w>(&'w Watched, Box<dyn Connection + 'w>);

impl Watched {
    fn new() -> Watched {
        let (calls, start, control) = Default::default();
        Watched { raft: raft_core("replication-3"), calls, start, stops_at: usize::MAX, control }
    }

    fn note(&self, call: Call) {
        let mut calls = self.calls.lock().unwrap();
        calls.push(call);
        if calls.len() == 1 {
            std::thread::sleep(self.start);
        }
        if calls.len() == self.stops_at {
            self.control.stop(StopReason::Interrupted);
        }
    }

    fn hunt(self, options: &Options) -> (Report, Vec<Call>) {
        let report = hunt_with(&self, options, &self.control, &|_| {}).unwrap();
        (report, self.calls.into_inner().unwrap())
    }
}

impl Driver for Watched {
    fn connect(&self) -> Result<Box<dyn Connection + '_>, DriverError> {
        self.note(Call::Connect);
        Ok(Box::new(Line(self, self.raft.connect()?)))
    }
}

impl Connection for Line<'_> {
    fn about(&self) -> About {
        self.1.about()
    }

    fn ask(&mut self, request: &Request) -> Result<Answer, DriverError> {
        self.0.note(Call::Ask);
        self.1.ask(request)
    }
}

/// Returns the options of a short hunt that ends with the smallest search.
fn with_a_search() -> Options {
    let mut options = steps(2_000);
    (options.method, options.servers, options.shard) =
        (Method::Whole, vec![2], "1/5".parse().unwrap());
    options
}

#[test]
fn all_drivers_have_started_before_the_first_request_and_searches_start_none() {
    let mut options = with_a_search();
    options.threads = 2;
    let (report, calls) = Watched::new().hunt(&options);
    assert_eq!(report.searches.len(), 1, "{report}");
    assert_eq!(calls.iter().rposition(|call| *call == Call::Connect), Some(3));
}

#[test]
fn a_start_that_takes_longer_than_the_hunt_takes_none_of_its_time() {
    let mut options = steps(1);
    options.time = Duration::from_secs(1);
    let began = Instant::now();
    let (report, _) = Watched { start: options.time, ..Watched::new() }.hunt(&options);
    // The start and the time on the hunt's clock do not overlap, however slow the machine is.
    assert!(began.elapsed() >= options.time + report.time, "{report}");
}

#[test]
fn no_request_follows_the_end_of_a_hunt_in_its_survey_its_long_runs_or_its_search() {
    // The calls of a whole hunt are no measure: a search ends with as many tests as its time allows.
    let mut without_search = with_a_search();
    without_search.method = Method::LongRuns;
    let runs = Watched::new().hunt(&without_search).1.len();
    for stops_at in [10, runs / 2, runs - 10, runs + 10, runs + 500, runs + 2_000] {
        let (report, calls) = Watched { stops_at, ..Watched::new() }.hunt(&with_a_search());
        assert_eq!((calls.len(), report.exit()), (stops_at, Exit::Incomplete), "{report}");
    }
}

#[test]
fn a_hunt_that_has_tried_next_to_nothing_is_no_pass() {
    let mut options = Options::default();
    options.time = Duration::from_nanos(1);
    let report = hunt(&raft_core("replication-3"), &options);
    assert_eq!(report.exit(), Exit::Incomplete);
    assert!(report.to_string().contains("too little was tested"), "{report}");
}
