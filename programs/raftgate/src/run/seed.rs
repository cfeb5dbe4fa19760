//! The seed of a run in the command of a check: `{seed}`, and `{seed+N}` for the end of a range.

const OPENING: &str = "{seed";

/// Returns whether a command takes the seed.
pub(crate) fn is_in(command: &[String]) -> bool {
    command.iter().any(|word| word.contains(OPENING))
}

/// Returns a word with numbers for its placeholders. A malformed one stays, for the command to refuse.
pub(crate) fn put_into(word: &str, seed: u32) -> String {
    let replaced = || {
        let (before, rest) = word.split_once(OPENING)?;
        let (added, after) = rest.split_once('}')?;
        let added: u32 =
            if added.is_empty() { 0 } else { added.strip_prefix('+')?.parse().ok()? };
        Some(format!("{before}{}{}", u64::from(seed) + u64::from(added), put_into(after, seed)))
    };
    replaced().unwrap_or_else(|| word.to_owned())
}
