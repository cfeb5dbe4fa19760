//! The files that show a run: a picture, a Mermaid diagram, a page, and ITF.

pub(crate) mod page;
pub(crate) mod words;

use std::path::PathBuf;

use raft_cli::file::Destination;
use raft_cli::output::Output;
use raft_cli::text::printable;
use raft_driver::{Run, Style};
use raft_hunt::Finding;
use raft_support::text_width::{WIDTH, wrap_to};
use raft_view::diagram::{self, Theme};
use raft_view::server_state::ServerState;
use raft_view::{run, table};
use serde_json::{Value, json};

use crate::args::DiagramArgs;
use crate::failure::{Failure, refuse_without_effect};
use crate::judged_run::JudgedRun;

/// The most steps that are drawn of an attempt to recover. A long one repeats itself.
const STEPS_OF_ATTEMPT: usize = 60;

/// The files that were asked for. They can be written.
pub(crate) struct Files {
    svg: Option<Destination>,
    theme: Theme,
    mermaid: Option<Destination>,
    html: Option<Destination>,
    itf: Option<Destination>,
    /// The file for the run as a trace.
    pub(crate) trace: Option<Destination>,
}

impl Files {
    /// Checks the files before the work begins. Also returns the output for people.
    pub(crate) fn open(
        args: &DiagramArgs,
        trace: Option<&PathBuf>,
    ) -> Result<(Output, Files), Failure> {
        let DiagramArgs { svg, mermaid, html, itf, .. } = args;
        let paths = [svg.as_ref(), mermaid.as_ref(), html.as_ref(), itf.as_ref(), trace];
        let has_none = paths.iter().all(Option::is_none);
        refuse_without_effect(args.force && has_none, "--force", "without a file to write")?;
        let to_stdout = paths.iter().flatten().any(|path| path.as_os_str() == "-");
        let out = if to_stdout { Output::stderr() } else { Output::stdout() };
        let [svg, mermaid, html, itf, trace] =
            paths.map(|path| path.map(|path| Destination::forceable(path, args.force)).transpose());
        let theme = args.theme.into();
        let files =
            Files { svg: svg?, theme, mermaid: mermaid?, html: html?, itf: itf?, trace: trace? };
        Ok((out, files))
    }
}

/// A run of any Raft, ready to be drawn.
pub(crate) struct Drawing<'t> {
    title: &'t str,
    run: run::Run,
    /// The servers before the first step, and after each.
    states: Vec<Vec<ServerState>>,
    explanation: String,
    /// The run, if it is one of raft-core.
    judged: Option<&'t JudgedRun>,
}

impl<'t> Drawing<'t> {
    pub(crate) fn of_judged(judged: &'t JudgedRun) -> Drawing<'t> {
        let states = page::clusters(&judged.replay)
            .map(|it| it.servers.iter().map(ServerState::of).collect());
        Drawing {
            title: &judged.trace.about,
            run: judged.run.clone(),
            states: states.collect(),
            explanation: format!("{}{}", judged.notes, judged.explanation),
            judged: Some(judged),
        }
    }

    pub(crate) fn of_run(run: &Run, title: &'t str) -> Drawing<'t> {
        let explanation = run.explanation(Style::default());
        let run = &run.with_attempt(STEPS_OF_ATTEMPT);
        Drawing { title, run: run.into(), states: run.states(), explanation, judged: None }
    }

    pub(crate) fn of_finding(finding: &Finding, title: &'t str) -> Drawing<'t> {
        let mut drawing = Drawing::of_run(&finding.run, title);
        drawing.run.also_wrong = finding.steps_between();
        Drawing { explanation: finding.explanation(Style::default()), ..drawing }
    }

    pub(crate) fn of_script(replay: &raft_hunt::Replay) -> Drawing<'t> {
        let explanation = replay.verdict(Style::default());
        Drawing { explanation, ..Drawing::of_run(&replay.run, "A script") }
    }

    /// Adds to the explanation what was not judged, if anything.
    pub(crate) fn with_caveat(mut self, caveat: Option<&str>) -> Drawing<'t> {
        self.explanation.extend(caveat.map(|text| wrap_to(text, "", WIDTH)));
        self
    }

    /// Writes the files that were asked for.
    pub(crate) fn write(&self, files: &Files) -> Result<(), Failure> {
        if let Some(file) = &files.svg {
            file.write(diagram::svg(self.run.clone(), self.title, files.theme).as_bytes())?;
        }
        if let Some(file) = &files.mermaid {
            file.write(diagram::mermaid(self.run.clone()).as_bytes())?;
        }
        if let Some(file) = &files.html {
            file.write(page::with_run(&self.data()).as_bytes())?;
        }
        if let Some((file, judged)) = files.itf.as_ref().zip(self.judged) {
            file.write(self.itf(judged).as_bytes())?;
        }
        Ok(())
    }

    /// Returns the run in ITF. For a lasso, `loop` is the index of the state in which the loop begins.
    fn itf(&self, judged: &JudgedRun) -> String {
        let text = raft_tla::itf::write(&judged.replay, self.title);
        let Some(start) = self.run.loop_start else { return text };
        let mut trace: Value = serde_json::from_str(&text).expect("ITF is JSON");
        trace["loop"] = start.into();
        format!("{trace}\n")
    }

    /// Returns all that the page shows.
    pub(crate) fn data(&self) -> Value {
        let has_marks = self.run.violation.is_some() || self.run.loop_start.is_some();
        json!({
            "title": printable(&self.title.replace('\n', " ")),
            "is_violated": self.judged.map_or(has_marks, |it| it.violated.is_some()),
            "verdict": self.judged.map_or_default(JudgedRun::verdict),
            "explanation": self.explanation,
            "states": self.states,
            "violating": self.judged.map_or_default(|it| &it.violating[..]),
            "rows": table::rows(&self.run, false),
            "picture": diagram::svg(self.run.clone(), "", Theme::Auto),
            "details": self.judged.map(|it| page::details(&it.replay, &self.run, it.trace.settings.except)),
        })
    }
}
