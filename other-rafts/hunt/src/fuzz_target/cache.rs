//! Caches responses by path, and detects a driver that is not deterministic.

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
    /// The responses before the last [`Cache::invalidate`], which are kept only for comparison.
    previous: FxHashMap<u64, Arc<Response>>,
    /// Describes the first request that got a different response since then.
    pub(crate) difference: Option<DriverError>,
}

impl Cache {
    pub(super) fn invalidate(&mut self) {
        (self.previous, self.difference) = (std::mem::take(&mut self.current), None);
    }

    pub(super) fn insert(&mut self, path: &Path, response: &Arc<Response>) {
        if let (Some(previous), None) = (self.previous.remove(&path.key), &self.difference) {
            let fields = previous.differences(response);
            let error = || DriverError::not_deterministic(&path.request(None), &fields);
            self.difference = (!fields.is_empty()).then(error);
        }
        if self.current.len() == CAPACITY {
            self.current.clear();
            self.previous.clear();
        }
        self.current.insert(path.key, Arc::clone(response));
    }
}
