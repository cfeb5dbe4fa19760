//! The results of many solutions, and the page that shows them.

use maud::{DOCTYPE, PreEscaped, html};
use raft_checker::exit_code::Exit;
use raft_cli::text::printable_line;
use serde::Serialize;

use crate::error::Error;
use crate::report::Report;
use crate::stage::Stage;

/// The width of a report on the page, in letters.
const WIDTH: usize = 130;

const STYLE: &str = ":root { color-scheme: light dark; font-family: system-ui, sans-serif }
body { max-width: 75rem; margin: 2rem auto; padding: 0 1rem }
table { border-collapse: collapse }
th, td { padding: .3rem .8rem; text-align: left; border-bottom: 1px solid #8884 }
div, pre { overflow-x: auto }
.HOLDS { color: light-dark(#116329, #56d364) }
.VIOLATED { color: light-dark(#a40e26, #ff7b72); font-weight: bold }";

/// The result of one solution among many.
#[derive(Debug, Serialize)]
pub struct Outcome {
    /// The name of its folder.
    pub name: String,
    /// Its report, if it could be checked.
    #[serde(flatten)]
    pub report: Option<Report>,
    /// The reason why it could not.
    error: Option<String>,
}

impl Outcome {
    /// Returns the outcome of a check.
    pub fn new(name: String, result: Result<Report, Error>) -> Outcome {
        Outcome { name, error: result.as_ref().err().map(Error::to_string), report: result.ok() }
    }

    /// Returns the verdict of each stage.
    pub fn verdicts(&self) -> [&'static str; 4] {
        self.report
            .as_ref()
            .map_or(["-"; 4], |report| report.stages.each_ref().map(|it| it.verdict.word()))
    }

    /// Returns the property that is broken, or in a few words why there is no report.
    pub fn remark(&self) -> String {
        match (&self.report, self.error.as_deref().unwrap_or_default()) {
            (Some(report), _) => {
                let given_up = report.is_given_up().then(|| "raftcheck cannot check it".to_owned());
                report.broken().or(given_up).unwrap_or_default()
            }
            (_, error) if error.starts_with("there is no solution") => {
                "has no Raft with labrpc beside it".to_owned()
            }
            (_, error) => error
                .trim_start_matches("the solution ")
                .split(':')
                .next()
                .unwrap_or_default()
                .to_owned(),
        }
    }

    /// Returns its part in the exit code. A solution that cannot be checked leaves the whole incomplete.
    pub fn exit(&self) -> Exit {
        self.report.as_ref().map_or(Exit::Incomplete, Report::exit)
    }
}

/// Returns a page with a table of all solutions, and the report of each. It needs no other file.
pub fn page(outcomes: &[Outcome]) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "Lab solutions" }
                style { (PreEscaped(STYLE)) }
            }
            body {
                h1 { "Lab solutions" }
                div { table {
                    tr { th { "solution" } @for stage in Stage::ALL { th { (stage) } } th { "what is wrong" } }
                    @for (number, outcome) in outcomes.iter().enumerate() {
                        tr {
                            td { a href={ "#solution-" (number) } { (printable_line(&outcome.name)) } }
                            @for verdict in outcome.verdicts() { td class=(verdict) { (verdict) } }
                            td { (outcome.remark()) }
                        }
                    }
                } }
                @for (number, outcome) in outcomes.iter().enumerate() {
                    h2 id={ "solution-" (number) } { (printable_line(&outcome.name)) }
                    @if let Some(report) = &outcome.report { pre { (report.show(WIDTH)) } }
                    @if let Some(error) = &outcome.error { pre { (error) } }
                }
            }
        }
    };
    page.into_string()
}
