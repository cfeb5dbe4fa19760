//! Computes the digest of a state, for a consistency check.

use std::io::{self, Write};

use super::rate_limit::RateLimit;
use crate::messages::digest::Digest;
use crate::types::SnapshotView;

/// Reads a view at full speed.
pub fn digest(view: &dyn SnapshotView) -> Digest {
    paced_digest(view, RateLimit::new(u64::MAX), &|| true)
}

/// Reads a view within a rate limit, as long as its digest is `wanted`.
pub fn paced_digest(
    view: &dyn SnapshotView,
    limit: RateLimit,
    wanted: &dyn Fn() -> bool,
) -> Digest {
    let mut out = Hashed { checksum: crc32fast::Hasher::new(), limit, wanted };
    match view.write_canonical(&mut out) {
        Ok(()) => Digest::Known { length: out.limit.passed, checksum: out.checksum.finalize() },
        // A later consistency check has begun, or the server stops. Nothing has failed.
        Err(_) if !wanted() => Digest::Missing,
        Err(error) => {
            tracing::warn!(
                %error,
                "skipping this consistency check: cannot compute the state's checksum. The server \
                 continues; if this repeats, check its disk and the state's serialization"
            );
            Digest::Missing
        }
    }
}

struct Hashed<'w> {
    checksum: crc32fast::Hasher,
    limit: RateLimit,
    wanted: &'w dyn Fn() -> bool,
}

impl Write for Hashed<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        if !(self.wanted)() {
            return Err(io::Error::other("the consistency check was cancelled"));
        }
        self.checksum.update(data);
        self.limit.passed += data.len() as u64;
        self.limit.wait();
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
