//! Recognises the raft-core that is known to treat all ids alike.
//!
//! `.ci/symmetry.py` writes the record, and a check before each merge repeats what it has shown. The hash is of the text
//! that the linked raft-core was compiled from, and not of any file. So neither an incremental build nor an installed
//! program can take another raft-core for the recorded one.

use std::sync::LazyLock;

use itertools::Itertools as _;

const RECORD: &str = include_str!("recorded_core.txt");

const FNV_OFFSET: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;

/// Returns whether this program runs the recorded raft-core.
pub(super) fn is_linked() -> bool {
    static IS_LINKED: LazyLock<bool> = LazyLock::new(|| is_recorded(raft_core::sources()));
    *IS_LINKED
}

/// Returns whether these are the names and texts of the recorded raft-core's files. Only line endings may differ.
pub fn is_recorded(sources: &[(&str, &str)]) -> bool {
    let text = sources.iter().map(|(name, text)| format!("{name}\0{text}\0")).join("");
    // FNV-1a with 128 bits. It guards against mistakes, not forgery, and spares every user of this crate eight packages.
    let add = |hash: u128, byte: u8| (hash ^ u128::from(byte)).wrapping_mul((1 << 88) + 0x13b);
    let hash = text.replace("\r\n", "\n").bytes().fold(FNV_OFFSET, add);
    RECORD.trim() == format!("{hash:032x}")
}
