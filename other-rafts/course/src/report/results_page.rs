//! The results of many solutions, and the page that shows them.

use std::fmt::Write as _;

use raft_cli::text::printable_line;
use raft_support::html::{self, escape};
use raft_view::exit_code::Exit;
use serde::Serialize;

use crate::report::SolutionReport;
use crate::shared::error::Error;
use crate::shared::stage::Stage;
use crate::shared::verdict::Verdict;

const TITLE: &str = "Lab solutions";

/// The width of a report on the page, in characters.
const WIDTH: usize = 130;

const STYLE: &str = "pre { overflow-x: auto; }
.HOLDS { color: var(--good); }
.VIOLATED { color: var(--bad); font-weight: bold; }";

/// The result of one solution among many.
#[derive(Debug, Serialize)]
pub struct Outcome {
    /// The name of the solution's folder.
    pub name: String,
    /// The report, if the solution could be checked.
    #[serde(flatten)]
    pub report: Option<SolutionReport>,
    /// The reason why the solution could not be checked.
    error: Option<String>,
}

impl Outcome {
    /// Returns the outcome of a check.
    pub fn new(name: String, result: Result<SolutionReport, Error>) -> Outcome {
        Outcome { name, error: result.as_ref().err().map(Error::to_string), report: result.ok() }
    }

    /// Returns the verdict of each stage.
    pub fn verdicts(&self) -> [&'static str; 4] {
        self.report
            .as_ref()
            .map_or(["-"; 4], |report| report.stages.each_ref().map(|it| it.verdict.word()))
    }

    /// Returns the worst verdict of the key/value lab, or of the projects of TinyKV; `-` if there is none.
    pub fn key_value(&self) -> &'static str {
        let order = [
            Verdict::Violated,
            Verdict::Suspected,
            Verdict::Incomplete,
            Verdict::Holds,
            Verdict::NotYet,
            Verdict::Stopped,
        ];
        let has = |verdict: &Verdict| {
            self.report.iter().flat_map(|it| &it.parts).any(|it| it.verdict == *verdict)
        };
        order.into_iter().find(has).map_or("-", Verdict::word)
    }

    /// Returns the name of the violated property, or a short reason why there is no report.
    pub fn remark(&self) -> String {
        match (&self.report, self.error.as_deref().unwrap_or_default()) {
            (Some(report), _) => {
                let given_up = report.is_given_up().then(|| "raftcheck cannot check it".to_owned());
                report.broken().or(given_up).unwrap_or_default()
            }
            (_, error) if error.starts_with("there is no solution") => "has no solution".to_owned(),
            (_, error) => {
                let cause = error.trim_start_matches("the solution ").split(':').next();
                cause.unwrap_or_default().to_owned()
            }
        }
    }

    /// Returns this solution's contribution to the exit code. A solution that cannot be checked counts as incomplete.
    pub fn exit(&self) -> Exit {
        self.report.as_ref().map_or(Exit::Incomplete, SolutionReport::exit)
    }
}

/// Returns a self-contained HTML page with a table of all solutions, followed by the report of each.
pub fn page(outcomes: &[Outcome]) -> String {
    let header = Stage::ALL.map(|stage| format!("<th>{stage}</th>")).concat();
    let mut rows =
        format!("<tr><th>solution</th>{header}<th>key/value</th><th>what is wrong</th></tr>\n");
    let mut reports = String::new();
    for (number, outcome) in outcomes.iter().enumerate() {
        let (name, remark) = (escape(&printable_line(&outcome.name)), escape(&outcome.remark()));
        let link = format!(r##"<a href="#solution-{number}">{name}</a>"##);
        let verdicts = outcome.verdicts().into_iter().chain([outcome.key_value()]);
        let verdicts: Vec<_> =
            verdicts.map(|it| format!(r#"<td class="{it}">{it}</td>"#)).collect();
        let _ = writeln!(rows, "<tr><td>{link}</td>{}<td>{remark}</td></tr>", verdicts.concat());
        let text = outcome.report.as_ref().map(|report| report.show(WIDTH));
        let text = escape(&text.or_else(|| outcome.error.clone()).unwrap_or_default());
        let _ = writeln!(reports, r#"<h2 id="solution-{number}">{name}</h2><pre>{text}</pre>"#);
    }
    let body = format!(r#"<h1>{TITLE}</h1><div class="wide"><table>{rows}</table></div>{reports}"#);
    html::page(TITLE, STYLE, &body, "")
}
