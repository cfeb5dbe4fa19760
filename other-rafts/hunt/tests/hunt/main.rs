//! Hunts in raft-core, in its mutants, and in hosts around it. `other-rafts/adapters/switches` has more kinds of bugs.

mod absences;
mod embedding;
mod findings;
mod hosts;
mod late_jobs;
mod obligations;
mod offers;
mod reads;
mod scripts;
mod subjects;
mod time;
mod verdicts;
