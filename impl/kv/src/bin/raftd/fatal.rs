//! The message with the reason why a server ends.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::Write as _;
use std::time::SystemTime;

use crate::LogFormat;
use crate::stderr::{self, Stderr};

/// Prints one line on standard error, independent of the log's filter: as text, or as JSON in the
/// form of the log.
pub(crate) fn print(message: &str, format: LogFormat) {
    let line = match format {
        LogFormat::Text => format!("raftd: {message}"),
        LogFormat::Json => {
            let timestamp = humantime::format_rfc3339_micros(SystemTime::now()).to_string();
            let fields = serde_json::json!({ "message": message });
            serde_json::json!({
                "timestamp": timestamp, "level": "ERROR", "fields": fields, "target": "raftd",
            })
            .to_string()
        }
    };
    // If the line cannot be written, there is no other place to report the reason.
    let _ = Stderr.write_all((line + "\n").as_bytes());
}

/// Has panics printed in the same way. Otherwise a thread would wait for the reader of standard error, and the server
/// would not learn that it has to stop.
pub(crate) fn print_panics(format: LogFormat) {
    std::panic::set_hook(Box::new(move |panic| {
        let trace = Backtrace::capture();
        match trace.status() {
            BacktraceStatus::Captured => print(&format!("{panic}\n{trace}"), format),
            _ => print(&panic.to_string(), format),
        }
        stderr::finish();
    }));
}
