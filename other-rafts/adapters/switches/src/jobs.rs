//! Work in the background. A job ends at once, unless its kind is held.

use crate::job::{Job, Jobs};
use crate::node::Node;

impl Node {
    pub(crate) fn begin(&mut self, job: Job) {
        let Jobs { held, open } = &mut self.jobs;
        // During a release, a new job must not overtake those of its kind.
        if held.contains(&job.kind()) || open.iter().any(|it| it.kind() == job.kind()) {
            open.push(job);
        } else {
            self.end(job);
        }
    }

    pub(crate) fn finish(&mut self, name: &str) {
        let named = self.jobs.next().find(|(_, job)| job.to_string() == name);
        if let Some((place, _)) = named {
            self.end_late(place);
        }
    }

    pub(crate) fn release(&mut self) {
        self.jobs.held.clear();
        while !self.jobs.open.is_empty() {
            self.end_late(0);
        }
    }

    fn end_late(&mut self, place: usize) {
        let job = self.jobs.open.remove(place);
        self.end(job);
        self.use_what_is_stored();
    }

    fn end(&mut self, job: Job) {
        match job {
            Job::Write(part) => self.end_write(part),
            Job::Report(report) => self.end_report(report),
            Job::ReadReports => self.read_reports(),
            Job::Evict(index) => self.evict(index),
            Job::Apply(index) => self.end_apply(index),
            Job::Save(snapshot) => self.end_save(snapshot),
            Job::Load { leader, term, snapshot } => self.end_load(leader, term, snapshot),
            Job::Send(sending) => self.end_sending(sending),
        }
    }
}
