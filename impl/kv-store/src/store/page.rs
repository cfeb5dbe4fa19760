//! The checksums in a file of the storage engine, in its file format 3 (`docs/design.md` of redb).
//!
//! The file is a tree of pages. Whatever points to a page has its checksum too: the header for the two lists of
//! tables, a list for the roots of its tables, a branch for its children. The engine compares them only for a whole
//! file at once, and offers no way to do it for one page.

use xxhash_rust::xxh3::xxh3_128;

/// The unit in which the storage engine reads and writes.
pub(super) const PAGE: usize = 4096;

/// The length of the file's header. It has the first page for itself.
pub(super) const HEADER: usize = 320;

const LEAF: u8 = 1;
const BRANCH: u8 = 2;

/// What points to a page.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub(super) offset: u64,
    pub(super) length: usize,
    checksum: u128,
    tree: Tree,
}

/// What it takes to read the pages of a tree.
#[derive(Clone, Copy, Debug)]
struct Tree {
    /// The file consists of regions. These are their numbers of pages before the data, and of data.
    region: (u32, u32),
    /// The lengths of all keys and of all values, if they are fixed.
    widths: (Option<usize>, Option<usize>),
    /// Whether its values describe tables.
    lists_tables: bool,
}

/// Returns the links in a header. There are none if the last commit may be torn: then the engine verifies the whole
/// file when it opens it, and may go back to the commit before.
pub(super) fn roots(header: &[u8; HEADER]) -> Option<Vec<Link>> {
    const SECOND_SLOT: u8 = 1;
    const TWO_PHASES: u8 = 4;
    let flags = header[9];
    if flags & TWO_PHASES == 0 {
        return Some(Vec::new());
    }
    let region = (u32::from_le_bytes(array(header, 16)?), u32::from_le_bytes(array(header, 20)?));
    let tree = Tree { region, widths: (None, None), lists_tables: true };
    // The engine verifies the slot itself.
    let slot = &header[if flags & SECOND_SLOT == 0 { 64 } else { 192 }..];
    let present = [(slot[1], 8), (slot[2], 40)].into_iter().filter(|(flag, _)| *flag != 0);
    present.map(|(_, at)| tree.link(slot, at, at + 8)).collect()
}

impl Link {
    /// Returns the links in the page, or none if these are not its bytes.
    pub(super) fn verify(&self, page: &[u8]) -> Option<Vec<Link>> {
        let count = usize::from(u16::from_le_bytes(array(page, 2)?));
        let (last, tree) = (count.checked_sub(1)?, self.tree);
        let is_intact = |end| page.get(..end).is_some_and(|used| xxh3_128(used) == self.checksum);
        match page[0] {
            BRANCH => {
                let (numbers, ends) = (8 + 16 * (count + 1), 8 + 24 * (count + 1));
                is_intact(end_of(page, last, tree.widths.0, ends, ends)?).then_some(())?;
                (0..=count).map(|n| tree.link(page, numbers + 8 * n, 8 + 16 * n)).collect()
            }
            LEAF => {
                let room_for_ends = |width: Option<usize>| width.map_or(4 * count, |_| 0);
                let value_ends = 4 + room_for_ends(tree.widths.0);
                let keys = value_ends + room_for_ends(tree.widths.1);
                let mut start = end_of(page, last, tree.widths.0, 4, keys)?;
                is_intact(end_of(page, last, tree.widths.1, value_ends, start)?).then_some(())?;
                let mut links = Vec::new();
                for n in (0..count).take_while(|_| tree.lists_tables) {
                    let end = number(page, value_ends + 4 * n)?;
                    links.extend(tree.table(page.get(start..end)?)?);
                    start = end;
                }
                Some(links)
            }
            _ => None,
        }
    }
}

impl Tree {
    /// Reads a link whose page number and checksum are at these places.
    fn link(self, bytes: &[u8], number_at: usize, checksum_at: usize) -> Option<Link> {
        const TWENTY_BITS: u64 = (1 << 20) - 1;
        let number = u64::from_le_bytes(array(bytes, number_at)?);
        let (order, region) = (number >> 59, (number >> 20) & TWENTY_BITS);
        let (before, data) = (u64::from(self.region.0), u64::from(self.region.1));
        let first = 1 + region * (before + data) + before + ((number << order) & TWENTY_BITS);
        Some(Link {
            offset: first.checked_mul(PAGE as u64)?,
            length: PAGE.checked_mul(1 << order)?,
            checksum: u128::from_le_bytes(array(bytes, checksum_at)?),
            tree: self,
        })
    }

    /// Returns the link to the root of the table that a value describes. An empty table has none.
    fn table(self, value: &[u8]) -> Option<Vec<Link>> {
        let has = |flag_at: usize| value.get(flag_at).is_some_and(|flag| *flag != 0);
        let width = |flag_at| number(value, flag_at + 1).filter(|_| has(flag_at));
        let table = Tree { widths: (width(42), width(47)), lists_tables: false, ..self };
        has(9).then(|| table.link(value, 10, 18)).into_iter().collect()
    }
}

/// Returns the end of key or value `n`. With a fixed width they begin at `start`; other ones have their ends at `ends`.
fn end_of(page: &[u8], n: usize, width: Option<usize>, ends: usize, start: usize) -> Option<usize> {
    match width {
        Some(width) => start.checked_add(width.checked_mul(n + 1)?),
        None => number(page, ends + 4 * n),
    }
}

fn number(bytes: &[u8], at: usize) -> Option<usize> {
    usize::try_from(u32::from_le_bytes(array(bytes, at)?)).ok()
}

fn array<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}
