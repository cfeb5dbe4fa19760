//! The changes to the copy of a solution that is explored. Every line keeps its number.

use itertools::Itertools as _;

use crate::exit_cause::EXIT;
use crate::go_imports::GoHeader;
use crate::sources::{DEADLOCK, Files};

/// Libraries that do not work in virtual time: a part of their path, and the package that takes their place.
const STAND_INS: [(&str, &str); 2] = [
    (DEADLOCK, include_str!("../go/deadlock.go.txt")),
    ("natefinch/lumberjack", include_str!("../go/lumberjack.go.txt")),
];

/// The calls whose first argument is the duration of a timer.
const TIMERS: [&str; 5] =
    ["time.Sleep(", "time.After(", "time.AfterFunc(", "time.NewTimer(", "time.NewTicker("];
const RESET: &str = ".Reset(";

const END: &str = "type ClientEnd struct {";
const CALL: &str = "func (e *ClientEnd) Call(";

/// Returns the files with a short way through labrpc, and if wanted with the harness's locks and timers.
pub(crate) fn instrumented(files: &Files, with_locks: bool) -> Files {
    // A panic that is recovered would hide an exit.
    let recovers = files.values().any(|text| text.contains("recover()"));
    let has_own_reset = files.values().any(|text| text.contains(") Reset("));
    let instrument = |(path, text): (&String, &String)| {
        let text = if has_plain_call(text) {
            let signature = "method string, args, reply interface{}) bool";
            let call = format!("{CALL}{signature} {{ return e.Shortcut(method, args, reply) }}");
            text.replace(END, &format!("{END} Shortcut func({signature};"))
                .replace(CALL, &format!("{call}; func (e *ClientEnd) _("))
        } else if !with_locks || path.starts_with("labgob/") || text.contains(END) {
            text.clone()
        } else {
            let text = if recovers { text.clone() } else { without_exits(text) };
            GoHeader::of(&with_late_timers(&text, has_own_reset)).with_imports(|path| {
                let stand_in = STAND_INS.iter().find(|it| path.contains(it.0));
                let stand_in = stand_in.map(|it| format!("course/{}", it.0));
                stand_in.or_else(|| (path == "sync").then(|| "harness/locks".to_owned()))
            })
        };
        (path.clone(), text)
    };
    let stand_ins = STAND_INS.map(|(path, text)| (format!("{path}/stand_in.go"), text.to_owned()));
    files.iter().map(instrument).chain(stand_ins).collect()
}

/// Returns whether a file is a labrpc with the course's `Call`, and no other. Any other is used as it is.
fn has_plain_call(text: &str) -> bool {
    let calls = text.lines().filter(|it| it.starts_with(CALL.trim_end_matches('(')));
    text.contains(END)
        && calls.exactly_one().is_ok_and(|it| it.starts_with(CALL) && it.matches(',').count() == 2)
}

/// Turns exits, also the standard logger's, into panics, which show their stacks.
fn without_exits(text: &str) -> String {
    let is_standard = text.lines().any(|it| ["\"log\"", "import \"log\""].contains(&it.trim()));
    let text = text.replace("\tos.Exit(", &format!("\tpanic({EXIT:?}); os.Exit("));
    if is_standard { text.replace("\tlog.Fatal", "\tlog.Panic") } else { text }
}

/// Makes each timer late by the number of its line, in nanoseconds. A real one is always late, and some solutions test
/// for that. And timers that run out together do so in a random order, where a search needs the same one every time.
fn with_late_timers(text: &str, has_own_reset: bool) -> String {
    let late = |(number, line): (usize, &str)| {
        let is_of_a_timer = line.split_once(RESET).is_some_and(|(receiver, rest)| {
            let receiver = receiver.to_lowercase();
            !rest.starts_with(')') && ["time", "tick"].iter().any(|it| receiver.contains(it))
        });
        let calls = TIMERS.into_iter().chain((is_of_a_timer && !has_own_reset).then_some(RESET));
        calls.fold(line.to_owned(), |line, call| {
            // In `rf.last_time.After(now)`, `time` is not the package.
            let is_method = |it: &str| {
                call != RESET && it.ends_with(|it: char| it.is_alphanumeric() || "._".contains(it))
            };
            match line.split_once(call).filter(|it| !is_method(it.0)) {
                Some((before, rest)) => format!("{before}{call}{number} + {rest}"),
                None => line,
            }
        })
    };
    text.split_inclusive('\n').enumerate().map(late).collect()
}
