//! The file of `hunt --known`: a name in each line, and sections for some flags of the driver.

use std::path::Path;

use crate::failure::{Failure, read};

/// Returns the lines that count for a driver's command.
pub(crate) fn read_for(path: &Path, command: &str) -> Result<Vec<String>, Failure> {
    read(path).map(|text| lines_for(&text, command))
}

/// The lines after `[WORDS]` count only if the command has all these words.
fn lines_for(text: &str, command: &str) -> Vec<String> {
    let words = || command.split(|it: char| it.is_whitespace() || matches!(it, '=' | '"' | '\''));
    let (mut lines, mut counts) = (Vec::new(), true);
    for line in text.lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('#')) {
        let section = line.strip_prefix('[').and_then(|rest| rest.split_once(']'));
        match section.filter(|(_, rest)| rest.is_empty() || rest.trim_start().starts_with('#')) {
            Some((flags, _)) => {
                counts = flags
                    .split([' ', '\t', '='])
                    .all(|it| it.is_empty() || words().any(|word| word == it));
            }
            None => lines.extend(counts.then(|| line.to_owned())),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_section_counts_only_for_a_command_with_all_its_words() {
        let text = "always\n# a comment\n[-fast]  # why\nfast\n[-fast -order a,b]\nboth\n";
        assert_eq!(lines_for(text, "./driver -faster -order a,b"), ["always"]);
        assert_eq!(lines_for(text, "./driver -fast -order b,a"), ["always", "fast"]);
        assert_eq!(lines_for(text, "./driver -order=a,b -fast"), ["always", "fast", "both"]);
    }
}
