//! A Raft in Rust, and its servers in this process.

use std::any::Any;
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, Location, catch_unwind};
use std::sync::Once;

use crate::interface::driver::{About, Answer, Connection, Driver, DriverError, Request, Start};
use crate::interface::host::{HostInput, HostOutput, Offers};
use crate::interface::input::Input;
use crate::interface::output::Output;
use crate::interface::view::View;

/// A Raft that can be explored: it starts servers.
pub trait Raft {
    /// A server with its disk and its state machine. It is never cloned, compared or hashed.
    type Server: Server;

    /// Starts a server for the first time, in a cluster of these voters. Servers have numbers from 1 on.
    fn start(&self, id: u64, servers: &[u64]) -> Self::Server;

    /// Returns the name of the Raft, and what this driver leaves out.
    fn about(&self) -> About {
        About::default()
    }

    /// Returns whether the Raft needs connections like those of TCP: they keep the order of messages, repeat none, and
    /// lose some only when they [break](Input::Disconnect). A hunt keeps to that. A check does not.
    fn needs_order(&self) -> bool {
        false
    }

    /// Returns what its servers offer of their host. A hunt then uses [`Server::host_input`] and [`Server::host_output`].
    fn offers(&self) -> Offers {
        Offers::default()
    }
}

/// A server that does nothing by itself: no clock, random number or thread decides what it does.
pub trait Server {
    /// Takes an input, and does everything that follows from it, until the server is at rest.
    fn input(&mut self, input: &Input, out: &mut Output);

    /// Returns everything that decides what the server does later.
    fn view(&self) -> View;

    /// Takes an input of the host, like any [other](Server::input). It gets only those that its Raft [offers](Raft::offers).
    fn host_input(&mut self, _input: &HostInput, _out: &mut Output) {}

    /// Returns what the host shows now. It is called once after the start, and once after each input of either kind.
    fn host_output(&mut self) -> HostOutput {
        HostOutput::default()
    }
}

impl<R: Raft<Server: Send> + Sync> Driver for R {
    fn connect(&self) -> Result<Box<dyn Connection + '_>, DriverError> {
        Ok(Box::new(InProcess::new(self)))
    }
}

/// A Raft with the server that it has started last.
pub(crate) struct InProcess<'r, R: Raft> {
    raft: &'r R,
    server: Option<R::Server>,
    /// What the host of that server has shown last.
    pub(crate) host: HostOutput,
}

impl<'r, R: Raft> InProcess<'r, R> {
    pub(crate) fn new(raft: &'r R) -> InProcess<'r, R> {
        InProcess { raft, server: None, host: HostOutput::default() }
    }

    pub(crate) fn answer(&mut self, request: &Request) -> Result<Answer, DriverError> {
        let answer = caught(|| {
            if let Some(Start { id, servers }) = &request.start {
                drop(self.server.take());
                self.host = self.server.insert(self.raft.start(*id, servers)).host_output();
            }
            let server = self.server.as_mut()?;
            let mut out = Output::default();
            for input in &request.inputs {
                out = Output::default();
                match &**input {
                    Input::Host(input) => server.host_input(input, &mut out),
                    input => server.input(input, &mut out),
                }
                self.host = server.host_output();
            }
            Some(Answer::Done(out, Box::new(server.view())))
        });
        answer.unwrap_or_else(|text| Some(Answer::Panicked(text))).ok_or_else(|| DriverError {
            problem: "no server was started".to_owned(),
            request: Some(request.to_string()),
            advice: "begin with a request that has `start`".to_owned(),
            ..DriverError::default()
        })
    }
}

impl<R: Raft<Server: Send> + Sync> Connection for InProcess<'_, R> {
    fn about(&self) -> About {
        self.raft.about()
    }

    fn needs_order(&self) -> bool {
        self.raft.needs_order()
    }

    fn offers(&self) -> Offers {
        self.raft.offers()
    }

    fn host_output(&mut self) -> HostOutput {
        std::mem::take(&mut self.host)
    }

    fn ask(&mut self, request: &Request) -> Result<Answer, DriverError> {
        self.answer(request)
    }
}

thread_local! {
    /// Whether this thread runs somebody's server.
    static RUNS_SERVER: Cell<bool> = const { Cell::new(false) };
    /// The place of its last panic.
    static PLACE: Cell<String> = const { Cell::new(String::new()) };
}

/// Runs something, and returns the text of its panic if it panics. The panic is a finding, and is not printed.
fn caught<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    static QUIET: Once = Once::new();
    QUIET.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if RUNS_SERVER.get() {
                PLACE.set(panic.location().map_or_default(place));
            } else {
                before(panic);
            }
        }));
    });
    RUNS_SERVER.set(true);
    let result = catch_unwind(AssertUnwindSafe(run));
    RUNS_SERVER.set(false);
    result.map_err(|panic| text(&*panic))
}

/// Returns a place in the sources from the folder of its crate on: `raft-0.7.0/src/raft.rs:640`.
fn place(location: &Location<'_>) -> String {
    let file = location.file();
    let before_crate = file.rfind("/src/").and_then(|end| file[..end].rfind('/'));
    format!("{}:{}", &file[before_crate.map_or(0, |slash| slash + 1)..], location.line())
}

fn text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
    let text = text.unwrap_or_else(|| "a panic without a text".to_owned());
    format!("{text} ({})", PLACE.take())
}
