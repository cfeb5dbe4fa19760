//! The files that show a run: a picture, a Mermaid diagram, a page, and ITF.

use std::path::PathBuf;

use raft_checker::diagram::{self, Theme};
use raft_checker::notation::describe_server;
use raft_checker::replay::Replay;
use raft_checker::server_state::ServerState;
use raft_checker::story::Story;
use raft_checker::text_width::WIDTH;
use raft_checker::{explanation, log_figure, run_table};
use raft_cli::file::Destination;
use raft_cli::output::Output;
use raft_cli::text::printable;
use raft_driver::{Run, Style};
use raft_support::html;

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
        let paths = [
            args.svg.as_ref(),
            args.mermaid.as_ref(),
            args.html.as_ref(),
            args.itf.as_ref(),
            trace,
        ];
        let has_none = paths.iter().all(Option::is_none);
        refuse_without_effect(args.force && has_none, "--force", "without a file to write")?;
        let to_stdout = paths.iter().flatten().any(|path| path.as_os_str() == "-");
        let out = if to_stdout { Output::stderr() } else { Output::stdout() };
        let [svg, mermaid, html, itf, trace] =
            paths.map(|path| path.map(|path| Destination::forceable(path, args.force)).transpose());
        let theme = args.theme.into();
        Ok((
            out,
            Files { svg: svg?, theme, mermaid: mermaid?, html: html?, itf: itf?, trace: trace? },
        ))
    }
}

/// A run of any Raft, ready to be drawn.
pub(crate) struct Drawing<'t> {
    title: &'t str,
    story: Story,
    /// The servers before the first step, and after each.
    states: Vec<Vec<ServerState>>,
    explanation: String,
    /// The run, if it is one of raft-core.
    replay: Option<&'t Replay>,
}

impl<'t> Drawing<'t> {
    pub(crate) fn of_replay(replay: &'t Replay, title: &'t str) -> Drawing<'t> {
        let story = Story::from(replay);
        let clusters =
            std::iter::once(&story.start).chain(story.steps.iter().map(|step| &step.after));
        let states =
            clusters.map(|servers| servers.iter().map(ServerState::of).collect()).collect();
        let explanation = explanation::explain(replay, WIDTH);
        Drawing { title, story, states, explanation, replay: Some(replay) }
    }

    pub(crate) fn of_run(run: &Run, title: &'t str) -> Drawing<'t> {
        let explanation = run.explanation(Style::default());
        let run = &run.with_attempt(STEPS_OF_ATTEMPT);
        Drawing { title, story: run.into(), states: run.states(), explanation, replay: None }
    }

    /// Writes the files that were asked for.
    pub(crate) fn write(&self, files: &Files) -> Result<(), Failure> {
        if let Some(file) = &files.svg {
            file.write(diagram::svg(self.story.clone(), self.title, files.theme).as_bytes())?;
        }
        if let Some(file) = &files.mermaid {
            file.write(diagram::mermaid(self.story.clone()).as_bytes())?;
        }
        if let Some(file) = &files.html {
            file.write(self.page().as_bytes())?;
        }
        if let Some((file, replay)) = files.itf.as_ref().zip(self.replay) {
            file.write(raft_tla::itf::write(replay, self.title).as_bytes())?;
        }
        Ok(())
    }

    /// Returns a page that needs no other file and no server.
    fn page(&self) -> String {
        let run = serde_json::json!({
            "title": printable(self.title),
            "explanation": self.explanation,
            "states": self.states,
            "rows": run_table::rows(&self.story, describe_server),
        });
        let body = format!(
            include_str!("drawing/page.html"),
            picture = diagram::svg(self.story.clone(), "", Theme::Auto),
            run = html::script_data(&run),
        );
        let style = [include_str!("stepper/page.css"), &log_figure::style()].concat();
        let script = [log_figure::SCRIPT, include_str!("drawing/page.js")].concat();
        html::page("raftcheck replay", &style, &body, &script)
    }
}
