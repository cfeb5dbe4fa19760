//! Reading past the page cache, which would hide damage on the disk for as long as a server runs.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use rustix::fs::{Mode, OFlags};

use super::file::RandomAccessFile;

/// The alignment of offsets, lengths and memory for direct I/O.
const BLOCK: usize = 4096;

/// A file that is open for reading with `O_DIRECT`.
#[derive(Debug)]
pub(super) struct UncachedFile(fs::File);

impl UncachedFile {
    /// Fails if the file system has no direct I/O.
    pub(super) fn open(path: &Path) -> io::Result<UncachedFile> {
        let flags = OFlags::RDONLY | OFlags::DIRECT | OFlags::CLOEXEC;
        let file = UncachedFile(rustix::fs::open(path, flags, Mode::empty())?.into());
        match file.read(0, &mut [0]) {
            Err(error) if error.kind() == ErrorKind::InvalidInput => Err(error),
            _ => Ok(file),
        }
    }
}

impl RandomAccessFile for UncachedFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let skipped = usize::try_from(offset % BLOCK as u64).map_err(io::Error::other)?;
        let (needed, mut done) = (skipped + out.len(), 0);
        let mut memory = vec![0_u8; needed.next_multiple_of(BLOCK) + BLOCK];
        let aligned = memory.as_ptr().addr().wrapping_neg() % BLOCK;
        let blocks = &mut memory[aligned..][..needed.next_multiple_of(BLOCK)];
        while done < needed {
            let read =
                self.0.read_at(&mut blocks[done..], offset - skipped as u64 + done as u64)?;
            done += read;
            if done < needed && (read == 0 || read % BLOCK != 0) {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        out.copy_from_slice(&blocks[skipped..needed]);
        Ok(())
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn write(&self, _: u64, _: &[u8]) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }
}
