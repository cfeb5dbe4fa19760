//! Caches responses by the server's input history (`Path`), and detects a nondeterministic driver.

use std::sync::Arc;

use raft_driver::DriverError;
use rustc_hash::FxHashMap;

use crate::fuzz_target::path::Path;
use crate::fuzz_target::response::Response;

/// The cache is cleared when it holds this many responses.
const CAPACITY: usize = 2_000;

#[derive(Default)]
pub(crate) struct Cache {
    pub(super) current: FxHashMap<u64, Arc<Response>>,
    /// The responses cached before the last [`Cache::invalidate`], kept only to compare new responses with them.
    previous: FxHashMap<u64, Arc<Response>>,
    /// The error for the first request whose new response differs from its response in `previous`.
    pub(crate) difference: Option<DriverError>,
}

impl Cache {
    pub(super) fn invalidate(&mut self) {
        (self.previous, self.difference) = (std::mem::take(&mut self.current), None);
    }

    pub(super) fn insert(&mut self, path: &Path, response: &Arc<Response>) {
        if let (Some(previous), None) = (self.previous.remove(&path.key), &self.difference) {
            let fields = previous.differences(response);
            let error = || {
                let mut error = DriverError::not_deterministic(&path.request(None), &fields);
                error.advice += ". A Raft with its own threads needs `threads` in the handshake (docs/driver-host.md)";
                error
            };
            self.difference = (!fields.is_empty()).then(error);
        }
        if self.current.len() == CAPACITY {
            self.current.clear();
            self.previous.clear();
        }
        self.current.insert(path.key, Arc::clone(response));
    }
}
