//! Evidence that the checks would find a bug, and that they exercise every rule of the protocol.
//!
//! A passing check means little if the model never reaches the interesting code. These modules test the checks
//! themselves, and no verdict about a property depends on them.
//!
//! | module | purpose |
//! | --- | --- |
//! | [`mutants`] | mutation testing: injects known bugs, which the checks must detect |
//! | [`damage`] | extends an incorrect step of one server to a cluster run with a user-visible failure |
//! | `likeness` | measures how close a run has come to such a step |
//! | `symptoms` | finds failures that no property describes, such as a request without a reply |
//! | [`baseline`] | records the accepted results of explorations, to detect any change of behaviour |
//! | [`decisive_answers`] | determines which rule evaluations affect the outcome of a step |
//! | [`coverage`] | lists the rules and actions that no configuration exercises |
//! | [`rule_map`] | generates `specs/rules.md`, which links each rule to its code and its evidence |
//!
//! # Rule coverage
//!
//! raft-core passes each protocol decision, such as "is the candidate's log up to date?", through a named
//! [`Rule`](raft_core::Rule). The code calls this *asking* the rule, and calls the result its *answer*. Four modules
//! build on that hook:
//!
//! - `cluster::asked_rules` only observes. It records which rules were evaluated in a step or a search.
//! - [`decisive_answers`] repeats a step with one answer changed. The answer is *decisive* if the step's outcome
//!   changes. The [`baseline`] stores these counts for each rule and configuration.
//! - [`coverage`] sums the baseline's counts, and reports rules that were never evaluated or never decisive.
//! - [`rule_map`] prints, for each rule, the configurations in which it was decisive and the mutant that removes it.

pub mod baseline;
pub mod coverage;
pub mod damage;
pub mod decisive_answers;
mod likeness;
pub mod mutants;
pub mod rule_map;
#[doc(hidden)]
pub mod symptoms;
