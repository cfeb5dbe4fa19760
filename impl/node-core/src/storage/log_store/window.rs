//! Reading a file from its beginning to its end, without having all of it in memory. For a long log, getting that
//! memory from the system takes longer than the reading.

use std::io;
use std::ops::Range;

use super::record::{self, Record, SECTOR};
use crate::storage::directory::RandomAccessFile;

/// The number of bytes that are read ahead.
const AHEAD: usize = 1 << 20;

/// The part of a file that is in memory. No byte is read twice.
pub(super) struct Window<'f> {
    file: &'f dyn RandomAccessFile,
    length: usize,
    bytes: Vec<u8>,
    /// The offset of `bytes` in the file.
    offset: usize,
    needed_from: usize,
}

impl<'f> Window<'f> {
    pub(super) fn new(file: &'f dyn RandomAccessFile) -> io::Result<Window<'f>> {
        let length = usize::try_from(file.len()?).map_err(io::Error::other)?;
        Ok(Window { file, length, bytes: Vec::new(), offset: 0, needed_from: 0 })
    }

    pub(super) fn length(&self) -> usize {
        self.length
    }

    /// Says that nothing before this offset, which has been read, is asked for any more.
    pub(super) fn forget_before(&mut self, offset: usize) {
        self.needed_from = offset;
    }

    /// Returns as much of a range as the file has.
    pub(super) fn bytes(&mut self, range: Range<usize>) -> io::Result<&[u8]> {
        let (from, to) = (range.start.min(self.length), range.end.min(self.length));
        let reached = self.offset + self.bytes.len();
        if to > reached {
            self.bytes.drain(..self.needed_from - self.offset);
            self.offset = self.needed_from;
            self.bytes.resize((to + AHEAD).min(self.length) - self.offset, 0);
            self.file.read(reached as u64, &mut self.bytes[reached - self.offset..])?;
        }
        Ok(&self.bytes[from - self.offset..to - self.offset])
    }

    /// Returns the record at an offset, if there is a complete one.
    pub(super) fn record(&mut self, at: usize) -> io::Result<Option<Record<'_>>> {
        let length = record::announced_length(self.bytes(at..at + SECTOR)?).unwrap_or(0);
        Ok(record::read(self.bytes(at..at.saturating_add(length))?))
    }
}
