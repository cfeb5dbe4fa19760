//! Evidence that the checks find bugs.

pub mod baseline;
pub mod coverage;
pub mod damage;
pub mod decisive_answers;
pub mod mutants;
pub mod rule_map;
