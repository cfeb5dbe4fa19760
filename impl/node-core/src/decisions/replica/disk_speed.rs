//! Whether this server's disk hangs. Slow is not dead.
//!
//! No absolute time tells a hung disk from a slow one. So a disk is only worked around if a quorum of the *others* is
//! several times faster. When all are equally slow, the leader stays.

use std::time::Duration;

use super::context::Context;
use super::job_times::JobTimes;

/// The factor by which others have to be faster than a single write, which takes four fsyncs when the log changes files.
pub(super) const HANG_FACTOR: u32 = 5;

/// After a write has taken this many disk timeouts, servers that are not heard count as fast.
const OVERDUE: u32 = 3;

/// Returns whether a write has taken longer than [`Bounds::disk_timeout`](crate::Bounds::disk_timeout), and the cluster
/// does better without this disk. A server that has never had a report judges by the timeout alone.
pub(super) fn hangs(now: Duration, cx: &Context, disk: &JobTimes) -> bool {
    let (node, time, timeout) = (cx.node(), disk.elapsed(now), cx.bounds.disk_timeout);
    // Behind a partition there may be a fast quorum, which this disk must not block for ever.
    let is_fast = |id| match cx.peers.speed_of(now, id) {
        Some(speed) => speed.disk.latest <= time / HANG_FACTOR,
        None => id != node.id() && time / OVERDUE >= timeout,
    };
    time >= timeout && (cx.peers.is_empty() || node.membership.has_majority(is_fast))
}

/// Returns whether a follower stops answering. With a hung disk, it could keep a leader in office that reaches no quorum
/// of working disks, although there is one.
pub(super) fn is_silent(now: Duration, cx: &Context, disk: &JobTimes) -> bool {
    let usual = disk.shortest_recent();
    // The leader may need a disk at whose usual speed commands succeed: the servers with faster disks can have slow links.
    let is_merely_slow =
        usual < cx.bounds.request_timeout / 2 && disk.elapsed(now) / HANG_FACTOR < usual;
    !cx.leads() && !is_merely_slow && hangs(now, cx, disk)
}

#[cfg(test)]
mod tests {
    use super::super::job_times::write_job;
    use super::*;
    use crate::messages::server_health::SpeedHealth;

    #[test]
    fn a_server_that_hears_nobody_gives_up_on_its_disk_only_once_the_write_is_overdue() {
        let cx = Context::of_follower().with_peers(Duration::ZERO, &[SpeedHealth::default(); 2]);
        let (began, timeout) = (Duration::from_mins(1), cx.bounds.disk_timeout);
        let mut disk = JobTimes::default();
        disk.begin(write_job(began, &[]));
        assert!(!hangs(began + timeout * 2, &cx, &disk));
        assert!(hangs(began + timeout * 3, &cx, &disk));
    }
}
