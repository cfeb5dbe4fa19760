//! Flow control as in etcd. A leader probes a follower until an append matches. It then pipelines, up to a limit on the
//! bytes under way, until an append is refused. Each entry counts as one byte.

use std::ops::Range;

use crate::bug::Bug;
use crate::node::Node;
use crate::parts::Window;

impl Node {
    /// Without a window, the leader pipelines from the first match on.
    pub(crate) fn pipelines(&self, peer: u64) -> bool {
        match self.switches.window {
            Some(_) => self.windows.get(&peer).is_some_and(|window| window.is_open),
            None => self.switches.pipeline && self.followers[&peer].match_index > 0,
        }
    }

    /// Returns how many entries the next append may have. A full window still lets a heartbeat through.
    pub(crate) fn room_for(&self, peer: u64) -> usize {
        match (self.switches.window, self.windows.get(&peer)) {
            (Some(limit), Some(window)) if window.is_open => {
                limit.get().saturating_sub(window.bytes)
            }
            _ => usize::MAX,
        }
    }

    pub(crate) fn fill_window(&mut self, peer: u64, sent: Range<u64>) {
        if let Some(window) = self.windows.get_mut(&peer) {
            window.bytes += sent.clone().count();
            window.entries.extend(sent);
        }
    }

    pub(crate) fn open_window(&mut self, peer: u64, match_index: u64) {
        if self.switches.window.is_some() {
            let window = self.windows.entry(peer).or_default();
            window.is_open = true;
            window.bytes -= window.entries.extract_if(.., |index| *index <= match_index).count();
        }
    }

    pub(crate) fn close_window(&mut self, peer: u64) {
        let leaks = self.has(Bug::WindowLeaks);
        if let Some(window) = self.windows.get_mut(&peer) {
            *window = Window { bytes: if leaks { window.bytes } else { 0 }, ..Window::default() };
        }
    }
}
