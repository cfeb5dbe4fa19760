//! Reads and writes files, with errors that name them.

use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;

use crate::failure::Failure;

/// A mistake in a file of settings: its place in the text, in bytes, and what is wrong.
pub(crate) type Mistake = (Range<usize>, String);

pub(crate) fn read(path: &Path) -> Result<String, Failure> {
    raft_cli::text::read(path).map_err(|source| Failure::Read { path: path.to_owned(), source })
}

pub(crate) fn read_settings<T>(
    path: PathBuf,
    parse: impl FnOnce(&str) -> Result<T, Mistake>,
) -> Result<T, Failure> {
    let text = raft_cli::text::read_settings(&path)
        .map_err(|source| Failure::Read { path: path.clone(), source })?;
    parse(&text).map_err(|(span, message)| Failure::Mistake { path, text, span, message })
}

pub(crate) fn parse_toml<T: DeserializeOwned>(text: &str) -> Result<T, Mistake> {
    toml::from_str(text).map_err(|error| (error.span().unwrap_or(0..0), error.message().to_owned()))
}

pub(crate) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    std::fs::write(path, text).map_err(|source| Failure::Write { path: path.to_owned(), source })
}

pub(crate) fn create_folder(path: &Path) -> Result<(), Failure> {
    std::fs::create_dir_all(path).map_err(|source| Failure::Write { path: path.to_owned(), source })
}
