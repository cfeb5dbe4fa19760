//! The files that show a run: a picture, a Mermaid diagram, a page, and ITF.

use raft_checker::diagram::{self, Theme};
use raft_checker::notation::describe_server;
use raft_checker::replay::Replay;
use raft_checker::server_state::ServerState;
use raft_checker::story::Story;
use raft_checker::text_width::WIDTH;
use raft_checker::{explanation, log_figure, run_table};
use raft_cli::file::write_new;
use raft_driver::{Run, Style};

use crate::args::DiagramArgs;
use crate::failure::Failure;

/// The most steps that are drawn of an attempt to recover. A long one repeats itself.
const STEPS_OF_ATTEMPT: usize = 60;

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
    pub(crate) fn write(&self, args: &DiagramArgs) -> Result<(), Failure> {
        if let Some(path) = &args.svg {
            let svg = diagram::svg(self.story.clone(), self.title, args.theme.into());
            write_new(path, svg.as_bytes())?;
        }
        if let Some(path) = &args.mermaid {
            write_new(path, diagram::mermaid(self.story.clone()).as_bytes())?;
        }
        if let Some(path) = &args.html {
            write_new(path, self.page().as_bytes())?;
        }
        if let Some((path, replay)) = args.itf.as_ref().zip(self.replay) {
            write_new(path, raft_tla::itf::write(replay, self.title).as_bytes())?;
        }
        Ok(())
    }

    /// Returns a page that needs no other file and no server.
    fn page(&self) -> String {
        let run = serde_json::json!({
            "title": self.title,
            "explanation": self.explanation,
            "states": self.states,
            "rows": run_table::rows(&self.story, describe_server),
        });
        format!(
            include_str!("drawing/page.html"),
            style = [include_str!("explore/page.css"), &log_figure::style()].concat(),
            picture = diagram::svg(self.story.clone(), "", Theme::Auto),
            // No text of a driver may end the element.
            run = run.to_string().replace('<', "\\u003c"),
            script = [log_figure::SCRIPT, include_str!("drawing/page.js")].concat(),
        )
    }
}
