//! The file of `hunt --known`: a name in each line, and sections for some flags of the driver.

use std::path::Path;

use crate::failure::{Failure, read};

/// Returns the lines that count for a driver's command.
pub(crate) fn read_for(path: &Path, command: &str) -> Result<Vec<String>, Failure> {
    read(path).map(|text| lines_for(&text, command))
}

/// The lines after `[FLAGS]` count only if the command has all these flags, each followed by its values.
fn lines_for(text: &str, command: &str) -> Vec<String> {
    let command = words(command);
    let has = |flag: &[&str]| command.windows(flag.len()).any(|part| part == flag);
    let (mut lines, mut counts) = (Vec::new(), true);
    for line in text.lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('#')) {
        let section = line.strip_prefix('[').and_then(|rest| rest.split_once(']'));
        match section.filter(|(_, rest)| rest.is_empty() || rest.trim_start().starts_with('#')) {
            Some((flags, _)) => {
                counts = words(flags).chunk_by(|_, next| !next.starts_with('-')).all(has);
            }
            None => lines.extend(counts.then(|| line.to_owned())),
        }
    }
    lines
}

fn words(text: &str) -> Vec<&str> {
    let separates = |it: char| it.is_whitespace() || matches!(it, '=' | '"' | '\'');
    text.split(separates).filter(|word| !word.is_empty()).collect()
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

    #[test]
    fn a_value_counts_only_after_its_own_flag() {
        let text = "[-trailing 1]\nshort\n";
        assert!(lines_for(text, "./driver -trailing 2 -workers 1").is_empty());
        assert_eq!(lines_for(text, "./driver -workers 2 -trailing 1"), ["short"]);
    }
}
