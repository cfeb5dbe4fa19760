//! Options that several commands have.

use std::path::PathBuf;

use clap::ValueEnum;
use raft_checker::config::Tier;
use raft_support::text_width::terminal_width;
pub(crate) use raft_verify_clusters::watch::SearchArgs;
use raft_view::diagram::Theme;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum TierArg {
    Smoke,
    Nightly,
    Deep,
}

impl From<TierArg> for Tier {
    fn from(tier: TierArg) -> Tier {
        match tier {
            TierArg::Smoke => Tier::Smoke,
            TierArg::Nightly => Tier::Nightly,
            TierArg::Deep => Tier::Deep,
        }
    }
}

/// Pictures of a run.
#[derive(Debug, clap::Args)]
pub(crate) struct DiagramArgs {
    /// Write a sequence diagram as SVG
    #[arg(long, value_name = "FILE")]
    pub(crate) svg: Option<PathBuf>,

    /// Write a sequence diagram in Mermaid syntax
    #[arg(long, value_name = "FILE")]
    pub(crate) mermaid: Option<PathBuf>,

    /// Write an interactive HTML page for stepping through the run
    #[arg(long, value_name = "FILE")]
    pub(crate) html: Option<PathBuf>,

    /// Write the run in the Informal Trace Format of Apalache and Quint
    #[arg(long, value_name = "FILE")]
    pub(crate) itf: Option<PathBuf>,

    /// Colour theme of the SVG diagram
    #[arg(long, value_enum, value_name = "THEME", default_value_t, requires = "svg")]
    pub(crate) theme: ThemeArg,

    /// Overwrite existing files
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum ThemeArg {
    /// Follow the viewer's system preference
    #[default]
    Auto,
    Light,
    Dark,
}

impl From<ThemeArg> for Theme {
    fn from(theme: ThemeArg) -> Theme {
        match theme {
            ThemeArg::Auto => Theme::Auto,
            ThemeArg::Light => Theme::Light,
            ThemeArg::Dark => Theme::Dark,
        }
    }
}

/// The table of a run.
#[derive(Debug, clap::Args)]
pub(crate) struct TableArgs {
    /// Table width; long cells wrap [default: the terminal width, or 100]
    #[arg(long, value_name = "COLUMNS", value_parser = clap::value_parser!(u16).range(40..))]
    width: Option<u16>,
}

impl TableArgs {
    pub(crate) fn width(&self) -> usize {
        self.width.map_or_else(terminal_width, usize::from)
    }
}
