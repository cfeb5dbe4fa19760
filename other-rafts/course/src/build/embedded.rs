//! The Go source files that are embedded in the program.

macro_rules! embedded {
    ($folder:expr; $($name:literal)*) => { &[$(($name, include_str!(concat!($folder, $name)))),*] };
}
pub(crate) use embedded;

/// The harness files that are copied into every generated test.
pub(crate) const IN_TESTS: &[(&str, &str)] = embedded!("../../go/";
    "replay.go" "arguments.go" "cluster.go" "heal.go" "server.go" "service.go" "message.go" "clock.go" "labrpc.go" "fields.go");

pub(crate) const REST_OF_HARNESS: &[(&str, &str)] = embedded!("../../go/";
    "go.mod" "changes.go" "conventions.go" "inspect.go" "jobs.go" "locks/locks.go" "locks/notes.go" "locks/once.go"
    "locks/late.go" "main.go" "recorder.go" "plots.go" "probe.go" "race.go" "search.go" "stacks.go" "walk.go" "wire.go");

pub(crate) const RAFTDRIVER: &[(&str, &str)] = embedded!(
    concat!("../../", env!("REPOSITORY"), "/other-rafts/languages/go/raftdriver/");
    "go.mod" "bubble.go" "calls.go" "disk.go" "driver.go" "host.go" "jobs.go" "notation.go"
    "offers.go" "protocol.go" "reflect.go" "requests.go" "serve.go" "session.go" "stacks.go");
