//! Instruments the copy of a solution that the searches run. Line numbers are preserved.

use itertools::Itertools as _;

use crate::build::go_imports::GoHeader;
use crate::build::notes::IMPORT;
use crate::build::sources::{DEADLOCK, Files};
use crate::shared::exit_cause::EXIT;

/// Libraries that do not work in virtual time: a fragment of the import path, and the source of a replacement.
const STAND_INS: [(&str, &str); 2] = [
    (DEADLOCK, include_str!("../../go/deadlock.go.txt")),
    ("natefinch/lumberjack", include_str!("../../go/lumberjack.go.txt")),
];

/// The calls whose first argument is the duration of a timer.
const TIMERS: [&str; 4] = ["time.After(", "time.AfterFunc(", "time.NewTimer(", "time.NewTicker("];
const RESET: &str = ".Reset(";

const END: &str = "type ClientEnd struct {";
const CALL: &str = "func (e *ClientEnd) Call(";

/// Returns the files with a hook in labrpc's `Call` through which the harness intercepts RPCs. If `with_locks` is set,
/// they also use the harness's locks and timers.
pub(crate) fn instrumented(files: &Files, with_locks: bool) -> Files {
    // Exits are turned into panics only if no file calls `recover`, which could swallow such a panic.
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

/// Returns whether a file is labrpc with exactly one `Call` method, which has the course's signature. A modified labrpc
/// is used as it is.
fn has_plain_call(text: &str) -> bool {
    let calls = text.lines().filter(|it| it.starts_with(CALL.trim_end_matches('(')));
    text.contains(END)
        && calls.exactly_one().is_ok_and(|it| it.starts_with(CALL) && it.matches(',').count() == 2)
}

/// Turns calls of `os.Exit` and of the standard `log.Fatal` into panics, because a panic prints a stack trace.
fn without_exits(text: &str) -> String {
    let is_standard = text.lines().any(|it| ["\"log\"", "import \"log\""].contains(&it.trim()));
    let text = text.replace("\tos.Exit(", &format!("\tpanic({EXIT:?}); os.Exit("));
    if is_standard { text.replace("\tlog.Fatal", "\tlog.Panic") } else { text }
}

/// Delays each timer by its line number, in nanoseconds. A real timer always fires slightly late, and some solutions
/// depend on that. Also, timers with the same deadline fire in random order, whereas a search must be deterministic.
fn with_late_timers(text: &str, has_own_reset: bool) -> String {
    // Only a file with notes imports the package of `Late`. So the fallback build without notes also omits `Late`, in
    // case it is `Late` that breaks the build.
    let has_import = text.contains(IMPORT);
    let calls = TIMERS.into_iter().chain((!has_own_reset).then_some(RESET)).filter(|_| has_import);
    let late = |(number, line): (usize, &str)| {
        let line = line.replace("time.Sleep(", &format!("time.Sleep({number} + "));
        calls.clone().fold(line, |line, call| with_late_call(&line, call, number).unwrap_or(line))
    };
    text.split_inclusive('\n').enumerate().map(late).collect()
}

/// Wraps the duration argument of `call` in `Late`. Returns `None` if the line starts no timer. It uses the last
/// occurrence of `call`, because a note earlier on the line quotes the statement.
fn with_late_call(line: &str, call: &str, nanoseconds: usize) -> Option<String> {
    let (before, rest) = line.rsplit_once(call)?;
    let is_of_a_path = |it: char| it.is_alphanumeric() || "._[]".contains(it);
    let receiver = before[before.trim_end_matches(is_of_a_path).len()..].to_lowercase();
    // In `rf.last_time.After(now)`, `time` is not the package.
    let is_timer = match call {
        RESET => receiver.contains("time") || receiver.contains("tick"),
        _ => receiver.is_empty(),
    };
    let mut depth = 0;
    let (duration, after) = rest.split_at(rest.find(|it| {
        depth += i32::from(it == '(') - i32::from(it == ')');
        depth < 0 || (depth == 0 && it == ',')
    })?);
    (is_timer && !duration.is_empty())
        .then(|| format!("{before}{call}raftcheck.Late({duration}, {nanoseconds}){after}"))
}
