//! The files of a report, all made from the same data.

use std::path::Path;

use super::results::Results;
use super::{junit, markdown, page};
use crate::failure::Failure;
use crate::files;

/// Writes a report into a folder. Files of an earlier one are replaced.
pub(crate) fn write(folder: &Path, results: &Results) -> Result<(), Failure> {
    let data = serde_json::to_string_pretty(results).expect("results are plain data") + "\n";
    files::create_folder(folder)?;
    let parts = [
        ("results.json", data),
        ("index.html", page::page(results)),
        ("junit.xml", junit::xml(results)),
        ("summary.md", markdown::summary(results)),
    ];
    parts.iter().try_for_each(|(name, text)| files::write(&folder.join(name), text))
}
