//! The files that show a run: a picture, a Mermaid diagram, a page, and ITF.

use std::path::PathBuf;

use raft_checker::cluster::Cluster;
use raft_checker::runs::explanation;
use raft_checker::runs::replay::Replay;
use raft_cli::file::Destination;
use raft_cli::output::Output;
use raft_cli::text::printable;
use raft_core::{Index, NodeId};
use raft_driver::{Run, Style};
use raft_hunt::Finding;
use raft_support::html;
use raft_support::text_width::{WIDTH, wrap_to};
use raft_view::diagram::{self, Theme};
use raft_view::notation::describe_envelope;
use raft_view::run;
use raft_view::server_state::ServerState;
use raft_view::{log_figure, table};

use crate::args::DiagramArgs;
use crate::failure::{Failure, refuse_without_effect};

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
    /// The places in the logs that violate the user's invariant after the last step.
    violating: Vec<(NodeId, Index)>,
    /// The run, if it is one of raft-core.
    replay: Option<&'t Replay>,
}

impl<'t> Drawing<'t> {
    pub(crate) fn of_replay(replay: &'t Replay, title: &'t str) -> Drawing<'t> {
        let states =
            clusters(replay).map(|it| it.servers.iter().map(ServerState::of).collect()).collect();
        let explanation = explanation::explain(replay, WIDTH);
        Drawing {
            title,
            run: replay.into(),
            states,
            explanation,
            violating: Vec::new(),
            replay: Some(replay),
        }
    }

    pub(crate) fn of_run(run: &Run, title: &'t str) -> Drawing<'t> {
        let explanation = run.explanation(Style::default());
        let run = &run.with_attempt(STEPS_OF_ATTEMPT);
        Drawing {
            title,
            run: run.into(),
            states: run.states(),
            explanation,
            violating: Vec::new(),
            replay: None,
        }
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

    /// Shows the violation of a user's invariant, or a lasso, instead of the built-in properties.
    pub(crate) fn with_violation(
        self,
        run: run::Run,
        explanation: String,
        violating: Vec<(NodeId, Index)>,
    ) -> Drawing<'t> {
        Drawing { run, explanation, violating, ..self }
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
            file.write(self.page().as_bytes())?;
        }
        if let Some((file, replay)) = files.itf.as_ref().zip(self.replay) {
            file.write(self.itf(replay).as_bytes())?;
        }
        Ok(())
    }

    /// Returns the run in ITF. For a lasso, `loop` is the index of the state in which the loop begins.
    fn itf(&self, replay: &Replay) -> String {
        let text = raft_tla::itf::write(replay, self.title);
        let Some(start) = self.run.loop_start else { return text };
        let mut trace: serde_json::Value = serde_json::from_str(&text).expect("ITF is JSON");
        trace["loop"] = start.into();
        format!("{trace}\n")
    }

    /// Returns a page that needs no other file and no server.
    fn page(&self) -> String {
        let run = serde_json::json!({
            "title": printable(self.title),
            "explanation": self.explanation,
            "states": self.states,
            "violating": self.violating,
            "messages": self.replay.map(|it| clusters(it).map(in_flight).collect::<Vec<_>>()),
            "rows": table::rows(&self.run, false),
        });
        let body = format!(
            include_str!("drawing/page.html"),
            picture = diagram::svg(self.run.clone(), "", Theme::Auto),
            legend = include_str!("drawing/legend.html"),
            run = html::script_data(&run),
        );
        let style = [include_str!("stepper/page.css"), &log_figure::style()].concat();
        let script = [log_figure::SCRIPT, include_str!("drawing/page.js")].concat();
        html::page("raftcheck replay", &style, &body, &script)
    }
}

/// Returns the cluster before the first step, and after each.
fn clusters(replay: &Replay) -> impl Iterator<Item = &Cluster> {
    std::iter::once(&replay.start).chain(replay.steps.iter().map(|step| &step.after))
}

fn in_flight(cluster: &Cluster) -> Vec<(String, usize)> {
    cluster
        .network
        .iter()
        .map(|(envelope, copies)| (describe_envelope(envelope), *copies))
        .collect()
}
