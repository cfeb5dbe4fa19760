//! The logs of servers on a page, drawn like Figures 6 to 8 of the paper.
//!
//! A page includes [`SCRIPT`] before its own script and [`style`] after its own style, and calls
//! `drawLogs(element, servers, before)` with an element of the class `logs` and lists of
//! [`ServerState`](crate::server_state::ServerState). A fourth argument lists places that violate an invariant, each as
//! the number of a server and an index. The style uses the colours `--paper`, `--ink`, `--quiet`,
//! `--panel` and `--bad` of the page. The script also has `make(name, attributes, ...children)`, which makes an
//! element.

use crate::term_colours;

/// The script that draws the logs.
pub const SCRIPT: &str = include_str!("log_figure/figure.js");

/// Returns the style of the drawing, with the colours of the terms.
pub fn style() -> String {
    let colours = term_colours::rules(".logs", "background-color");
    format!("{}{colours}", include_str!("log_figure/figure.css"))
}
