//! A verdict claims only what was judged, and an answer against the protocol gets none.

use raft_driver::{
    Bounds, HostInput, HostOutput, Input, Offers, Output, Property, Raft, Recovery, Server, Style,
    View, check,
};
use raft_hunt::{Error, Replay, Script, replay};

use crate::embedding::{Embedding, Flaw};
use crate::subjects::{Host, Hosted, hunt, steps};

const TIMED: &str = "n1 waits 200 ms; n2 waits 200 ms; n3 waits 200 ms";
const ELECTION: &str = "n2 <- n1 pre-vote?; n1 <- n2 pre-vote to; n2 <- n1 vote?; n1 <- n2 vote; n2 <- n1 append; n1 <- n2 ack";

fn script(text: &str) -> Script {
    Script::parse(&text.replace("; ", "\n")).unwrap()
}

fn with_lease() -> Embedding {
    Embedding::new(Some(Flaw::EndlessLease))
}

fn read_after(timeout: &str) -> Replay {
    replay(&with_lease(), &script(&format!("{timeout}; {ELECTION}; n1 <- client: read 1"))).unwrap()
}

fn shown(replay: &Replay) -> String {
    replay.show(Style { width: 300, colours: false })
}

#[test]
fn a_read_in_a_timed_script_is_counted_and_shown() {
    let text = shown(&read_after(TIMED));
    assert!(
        text.contains("-> client: read 1 at index 1") && text.contains("Checked: 1 read"),
        "{text}"
    );
    assert!(text.ends_with("10 steps, and nothing is violated.\n"), "{text}");
}

#[test]
fn a_read_that_is_not_judged_is_named_with_the_step_that_voids_the_lease() {
    for (timeout, reason) in [
        ("n1 election timeout", "step 1 fires a timer without waiting"),
        ("n1 waits 200 ms", "the waits before step 2 differ"),
    ] {
        let text = shown(&read_after(timeout));
        assert!(text.contains("Not checked: 1 read") && text.contains(reason), "{text}");
        assert!(!text.contains("nothing is violated"), "{text}");
    }
}

#[test]
fn a_table_with_replies_and_notes_is_still_a_script() {
    let first = read_after("n1 election timeout");
    for width in [40, 70, 100] {
        let pasted = Script::parse(&first.show(Style { width, colours: false })).unwrap();
        assert_eq!(shown(&replay(&with_lease(), &pasted).unwrap()), shown(&first));
    }
}

#[test]
fn a_hunt_from_a_script_that_voids_the_lease_says_so_in_its_result() {
    let mut options = steps(3_000);
    options.from = Some(script(&format!("n1 election timeout; {ELECTION}")));
    let text = hunt(&with_lease(), &options).to_string();
    assert!(
        text.contains("step 1 fires a timer") && text.ends_with("no read was checked."),
        "{text}"
    );
}

/// A driver whose handshake and answers are changed.
#[derive(Clone)]
struct Changed<T> {
    inner: T,
    offers: fn(&mut Offers),
    host: fn(&mut HostOutput),
}

impl<R: Raft> Raft for Changed<R> {
    type Server = Changed<R::Server>;

    fn start(&self, id: u64, servers: &[u64]) -> Self::Server {
        Changed { inner: self.inner.start(id, servers), offers: self.offers, host: self.host }
    }

    fn offers(&self) -> Offers {
        let mut offers = self.inner.offers();
        (self.offers)(&mut offers);
        offers
    }
}

impl<S: Server> Server for Changed<S> {
    fn input(&mut self, input: &Input, out: &mut Output) {
        self.inner.input(input, out);
    }

    fn host_input(&mut self, input: &HostInput, out: &mut Output) {
        self.inner.host_input(input, out);
    }

    fn host_output(&mut self) -> HostOutput {
        let mut host = self.inner.host_output();
        (self.host)(&mut host);
        host
    }

    fn view(&self) -> View {
        self.inner.view()
    }
}

fn answering(host: fn(&mut HostOutput)) -> Changed<Embedding> {
    Changed { inner: Embedding::new(None), offers: |_| {}, host }
}

#[track_caller]
fn assert_refused(raft: &dyn raft_driver::Driver, cause: &str) {
    let result = replay(raft, &script("servers 3"));
    assert!(matches!(&result, Err(Error::Driver(it)) if it.problem.contains(cause)), "{result:?}");
}

#[test]
fn an_outcome_or_a_job_that_nobody_has_asked_for_is_an_error_of_the_driver() {
    assert_refused(&answering(|it| it.done.fill("put z".to_owned())), "was never proposed");
    assert_refused(
        &answering(|it| it.unknown.clone_from(&it.done)),
        "more outcomes than proposals",
    );
    assert_refused(&answering(|it| it.jobs.push("write".to_owned())), "not told to hold jobs");
    assert_refused(
        &Changed { offers: |it| it.outcomes = false, ..answering(|_| {}) },
        "does not offer",
    );
}

#[test]
fn a_read_that_nobody_has_asked_for_is_an_error_of_the_driver() {
    assert_refused(&Host { input: |_, _, out| out.answer_read(9, 0), ..Host::plain() }, "read 9");
}

#[test]
fn a_message_after_more_writes_than_there_are_is_an_error_of_the_driver() {
    let input = |it: &mut Hosted, input: &Input, out: &mut Output| {
        it.server.input(input, out);
        out.writes += 1;
        out.sent.iter_mut().for_each(|sent| sent.after_writes = 7);
    };
    assert_refused(&Host { input, ..Host::plain() }, "`after_writes`");
}

#[test]
fn a_clock_without_timers_gets_a_note_and_no_blame() {
    let raft = Changed {
        inner: Embedding::new(Some(Flaw::EqualTimeouts)),
        ..answering(|it| it.timer = None)
    };
    let replay = replay(&raft, &script("servers 3")).unwrap();
    assert!(
        replay.findings.is_empty() && replay.notes[0].ends_with("`timer`."),
        "{}",
        shown(&replay)
    );
}

#[test]
fn an_unknown_kind_of_jobs_gets_the_list_of_kinds() {
    let error = replay(&Embedding::new(None), &script("n1 holds: wirte")).unwrap_err();
    assert!(error.to_string().ends_with("only `write`"), "{error}");
}

#[test]
fn a_check_judges_reads_only_without_a_lease() {
    let input = |it: &mut Hosted, input: &Input, out: &mut Output| match input {
        Input::Read { id } => out.answer_read(*id, 0),
        _ => it.server.input(input, out),
    };
    let (inner, recovery) = (Host { input, ..Host::plain() }, Recovery::None);
    let bounds =
        Bounds { servers: 2, terms: 1, commands: 0, reads: 1, recovery, ..Bounds::default() };
    assert_eq!(check(&inner, &bounds).summary.property, Some(Property::Reads));
    let report =
        check(&Changed { inner, offers: |it| *it = with_lease().offers(), host: |_| {} }, &bounds);
    assert!(report.holds() && report.claim().contains("reads are not checked"), "{report}");
}

/// A Raft whose driver answers against the protocol after some inputs, or in clusters of some size.
struct Failing<T> {
    inner: T,
    fails: fn(&Input, usize) -> bool,
    size: usize,
    has_failed: bool,
}

impl<R: Raft> Raft for Failing<R> {
    type Server = Failing<R::Server>;

    fn start(&self, id: u64, servers: &[u64]) -> Self::Server {
        let (inner, fails) = (self.inner.start(id, servers), self.fails);
        Failing { inner, fails, size: servers.len(), has_failed: false }
    }
}

impl<S: Server> Server for Failing<S> {
    fn input(&mut self, input: &Input, out: &mut Output) {
        self.has_failed = (self.fails)(input, self.size);
        self.inner.input(input, out);
    }

    fn host_output(&mut self) -> HostOutput {
        let mut host = HostOutput::default();
        host.jobs.extend(self.has_failed.then(|| "nobody has asked for this job".to_owned()));
        host
    }

    fn view(&self) -> View {
        self.inner.view()
    }
}

/// Returns the exit code of a hunt, and what it has skipped.
fn hunt_failing(fails: fn(&Input, usize) -> bool) -> (u8, Vec<String>) {
    let raft = Failing { inner: Host::plain(), fails, size: 0, has_failed: false };
    let report = hunt(&raft, &steps(2_000));
    (report.exit().code(), report.skipped.into_iter().map(|it| it.name).collect())
}

#[test]
fn a_hunt_that_goes_on_without_an_input_that_fails_does_not_pass() {
    assert_eq!(hunt_failing(|_, _| false), (0, Vec::new()));
    let (code, skipped) = hunt_failing(|input, _| *input == Input::Snapshot);
    assert_eq!((code, skipped), (6, vec!["`snapshot` inputs".to_owned()]));
}

#[test]
fn a_hunt_that_goes_on_without_a_cluster_size_that_fails_does_not_pass() {
    assert_eq!(hunt_failing(|_, size| size == 5), (6, vec!["clusters of 5".to_owned()]));
}
