//! The options of `init`.

use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub(crate) struct InitArgs {
    /// Language of your Raft implementation
    pub(crate) language: Language,

    /// Output directory; existing files are never overwritten
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Language {
    Rust,
    Go,
    Python,
    Java,
    #[value(aliases = ["c++", "cpp"])]
    C,
}
