//! Liveness in all fair runs: the search behind `can-recover`, `eventually` and `leads to`.
//!
//! The faults may end in any reachable state. The [fair](FAIRNESS) continuations of all those states form one graph,
//! which ends wherever the goal of the property is reached. The strongly connected components of that graph give the
//! [`Answer`]:
//!
//! | reachable without passing through the goal | answer |
//! | --- | --- |
//! | a component with no outgoing edge | violated: the goal is unreachable from there |
//! | otherwise, a component with a fair cycle | probability 1: random timers eventually leave the cycle |
//! | neither | the goal is reached in every fair run |
//!
//! The graph is built on demand, and the result for each of its states is memoized. So an exhaustive search can query
//! every state that it visits, and each continuation is still explored only once.
//!
//! A server is *live* if it stays up after the faults end. A server's *place* is its index in the cluster.
//!
//! | file | content |
//! | --- | --- |
//! | `fairness` | the fairness assumption, its settings, and the sets of servers that may be live |
//! | `goal` | the interface that a liveness property implements |
//! | `scheduler` | **the fair runs, as code**: the successors of a state |
//! | `normal_form` | how the graph becomes finite, and why that is sound |
//! | `tables` | interned servers and messages, and the cache of steps |
//! | `components` | Tarjan's algorithm |
//! | `search` | the entry point, and its limits |
//! | `multiplication` | explains a graph that is infinite because a step multiplies messages |
//! | `continuation` | builds a counterexample from a component |
//! | `validation` | checks that a run is a fair lasso, independently of the graph |
//! | `cancellation` | aborts this search, and the evaluation of queries, when a check is stopped |

pub(crate) mod cancellation;
mod components;
mod continuation;
mod fairness;
mod goal;
mod multiplication;
mod normal_form;
mod scheduler;
mod search;
mod tables;
mod validation;

pub(crate) use components::Outcome;
pub use fairness::{Answer, Deliveries, FAIRNESS, Fairness};
pub(crate) use fairness::{Servers, may_be_in_force};
pub(crate) use goal::{Case, Goal, Precision, Question, Seen, Start, Turn};
pub use multiplication::Multiplication;
pub(crate) use search::{FairRuns, MAX_STATES};
pub use validation::LassoError;
pub(crate) use validation::{Validated, validate};
