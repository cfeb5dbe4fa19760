//! The options of `init`.

use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub(crate) struct InitArgs {
    /// The language of your Raft
    pub(crate) language: Language,

    /// The folder for the driver; no file in it is replaced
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
