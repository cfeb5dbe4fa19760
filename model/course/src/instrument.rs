//! The changes to the copy of a solution that is explored. Every line keeps its number.

use crate::go_imports::GoHeader;
use crate::notes::with_notes;
use crate::sources::Files;

/// Returns the files with a short way through labrpc, and if wanted with the harness's locks and sleeps.
pub(crate) fn instrumented(files: &Files, with_locks: bool) -> Files {
    const END: &str = "type ClientEnd struct {";
    const CALL: &str = "func (e *ClientEnd) Call(";
    let instrument = |(path, text): (&String, &String)| {
        let text = if text.contains(END) && text.contains(CALL) {
            let signature = "method string, args, reply interface{}) bool";
            let call = format!("{CALL}{signature} {{ return e.Shortcut(method, args, reply) }}");
            text.replace(END, &format!("{END} Shortcut func({signature};"))
                .replace(CALL, &format!("{call}; func (e *ClientEnd) _("))
        } else if !with_locks || path.starts_with("labgob/") {
            text.clone()
        } else {
            GoHeader::of(&without_ties(&with_notes(text)))
                .with_imports(|path| (path == "sync").then(|| "harness/locks".to_owned()))
        };
        (path.clone(), text)
    };
    files.iter().map(instrument).collect()
}

/// Makes each sleep longer by the number of its line, in nanoseconds. Timers that run out together do so in a random
/// order, and a search needs the same one every time.
fn without_ties(text: &str) -> String {
    let lines = text.split_inclusive('\n').enumerate();
    lines
        .map(|(number, line)| line.replace("time.Sleep(", &format!("time.Sleep({number} + ")))
        .collect()
}
