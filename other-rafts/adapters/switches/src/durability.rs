//! How much of the log is stored, and what waits for that: acknowledgements, commits and the state machine.

use raft_driver::Role;

use crate::bug::Bug;
use crate::job::{Job, Kind, Report};
use crate::message::Body;
use crate::node::Node;
use crate::parts::Owed;

impl Node {
    /// Returns the index up to which the disk has the log, and will still have it after each write under way.
    pub(crate) fn stored(&self) -> u64 {
        // This mistake is about truncations by an append, not by a snapshot.
        if self.has(Bug::StoredIndexSurvivesTruncation) && self.log.base == self.disk.log.base {
            return self.disk.log.last().index;
        }
        let reported = self.switches.jobs.has(Kind::Report).then_some(&self.reports.read.log);
        let logs = self.logs_under_way().chain(reported);
        logs.map(|log| self.log.agreement(log)).fold(self.log.agreement(&self.disk.log), u64::min)
    }

    /// Tells the leader that the log matches up to an index, as soon as the disk has that much.
    pub(crate) fn acknowledge(&mut self, leader: u64, index: u64, answer: Body) {
        if index.min(self.log.last().index) <= self.stored() {
            self.send(leader, answer);
        } else {
            self.debts.insert(Owed { term: self.term, leader, index });
        }
    }

    /// Goes on after a job has ended late.
    pub(crate) fn use_what_is_stored(&mut self) {
        if self.has(Bug::CampaignsWhileWriting) && !self.debts.is_empty() {
            assert!(self.role == Role::Follower, "the write of a follower ends at a candidate");
        }
        let (term, stored) = (self.term, self.stored());
        self.debts.retain(|owed| owed.term == term);
        let due = self.debts.extract_if(.., |owed| owed.index <= stored).last();
        if let Some(Owed { leader, index, .. }) = due {
            self.send(leader, Body::Ack { index });
        }
        if self.leads() {
            self.advance_commit();
        }
        self.notify_state_machine();
    }

    pub(crate) fn report_write(&mut self) {
        if self.switches.jobs.has(Kind::Report) {
            self.reports.count += 1;
            let report = Report { number: self.reports.count, log: self.disk.log.clone() };
            self.begin(Job::Report(report));
        }
    }

    pub(crate) fn end_report(&mut self, report: Report) {
        if report.number > self.reports.latest.number || self.has(Bug::OlderReportOverwrites) {
            self.reports.latest = report;
        }
        if !self.jobs.open.contains(&Job::ReadReports) {
            self.begin(Job::ReadReports);
        }
    }

    pub(crate) fn read_reports(&mut self) {
        if self.reports.latest.number > self.reports.read.number {
            self.reports.read = self.reports.latest.clone();
        }
    }
}
