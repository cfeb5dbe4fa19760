//! Liveness in all fair runs: the search behind `can-recover`, `eventually` and `leads to`.
//!
//! The faults may end in any reachable state. The [fair](FAIRNESS) continuations of all those states form one graph,
//! which ends wherever the goal of the property is reached. The strongly connected components of that graph give the
//! [`Answer`]:
//!
//! | what can be reached without the goal | answer |
//! | --- | --- |
//! | a component with no way out | violated: the goal is unreachable from there |
//! | otherwise, a component with a fair cycle | probability 1: random timers take a way out sooner or later |
//! | neither | every fair run |
//!
//! The graph is built on demand, and remembers the result for each of its states. So an exhaustive search can ask about
//! every state that it visits, and pays for each continuation once.
//!
//! | file | content |
//! | --- | --- |
//! | `fairness` | the assumption, its settings, and the majorities that may be live |
//! | `goal` | what a property tells the search |
//! | `scheduler` | **the fair runs, as code**: the successors of a state |
//! | `normal_form` | how the graph becomes finite, and why that is sound |
//! | `tables`, `interner` | the numbering of servers and messages, and the cache of steps |
//! | `components` | Tarjan's algorithm |
//! | `search` | the entry point, and its limits |
//! | `continuation` | turns a component into a run |
//! | `validation` | tests that a run is a fair lasso, without the graph |
//! | `cancellation` | aborts this search, and the evaluation of queries, when a check is stopped |

pub(crate) mod cancellation;
mod components;
mod continuation;
mod fairness;
mod goal;
mod interner;
mod normal_form;
mod scheduler;
mod search;
mod tables;
mod validation;

pub(crate) use components::Outcome;
pub use fairness::{Answer, Deliveries, FAIRNESS, Fairness};
pub(crate) use fairness::{Servers, may_be_in_force};
pub(crate) use goal::{Case, Goal, Precision, Question, Seen, Start, Turn};
pub(crate) use search::FairRuns;
pub use validation::LassoError;
pub(crate) use validation::{Validated, validate};
