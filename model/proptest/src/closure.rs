//! A user's closure, and the servers on which it is checked.

use std::any::Any;
use std::rc::Rc;
use std::sync::Arc;

use proptest::test_runner::TestCaseResult;
use raft_checker::cluster::Cluster;
use raft_checker::evidence::mutants::Mutant;
use raft_checker::runs::lenient::{Condition, Marks, Objection, Test, Variable};
use raft_core::Paper;
use raft_trace::{Action, Settings};
use raft_view::protocol::{Protocol, SharedProtocol};

use crate::coverage::Demand;
use crate::history::Value;
use crate::tally::{Tally, mark};

type OfStates = dyn Fn(&Cluster) -> TestCaseResult + Send + Sync;
type OfSteps = dyn Fn(&mut dyn Any, Step<'_>) -> TestCaseResult + Send + Sync;

/// A step of a run, with all that is needed to take it again.
#[derive(Clone, Copy)]
pub(crate) struct Step<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) protocol: &'a dyn Protocol,
    pub(crate) before: &'a Cluster,
    pub(crate) action: &'a Action,
    pub(crate) after: &'a Cluster,
}

#[derive(Clone)]
pub(crate) enum Closure {
    OfStates(Arc<OfStates>),
    /// The first argument of `holds` is a history variable of the type of `initial`.
    OfSteps {
        initial: Arc<dyn Value>,
        holds: Arc<OfSteps>,
    },
}

/// What a check tests.
#[derive(Clone)]
pub(crate) struct Claim {
    pub(crate) closure: Closure,
    pub(crate) demands: Vec<Demand>,
    pub(crate) mutant: Option<Mutant>,
}

impl Claim {
    pub(crate) fn protocol(&self) -> &dyn Protocol {
        self.mutant.as_ref().map_or(&Paper, |mutant| mutant)
    }

    pub(crate) fn shared_protocol(&self) -> SharedProtocol {
        self.mutant.clone().map_or_else(|| Arc::new(Paper) as _, |it| Arc::new(it) as _)
    }

    /// Lends it as a test of single runs, which counts in `tally`.
    pub(crate) fn with_test<T>(&self, tally: &Tally, work: impl FnOnce(Test<'_>) -> T) -> T {
        // The built-in properties catch every mutant, which would hide whether the closure does.
        let checks_built_in = self.mutant.is_none();
        let work = |condition: Condition<'_>| {
            work(Test { condition, checks_built_in, ..Test::of(self.protocol()) })
        };
        match &self.closure {
            Closure::OfStates(holds) => {
                work(Condition::OfStates(&|it| tally.judge((None, it), || holds(it))))
            }
            Closure::OfSteps { initial, holds } => {
                work(Condition::OfSteps(&|variable: &mut Variable,
                                          settings,
                                          before,
                                          action,
                                          after| {
                    let now =
                        variable.as_deref().and_then(<dyn Any>::downcast_ref::<Box<dyn Value>>);
                    let mut history = now.map_or(&**initial, |it| &**it).copy();
                    let step = Step { settings, protocol: self.protocol(), before, action, after };
                    let judged = tally.judge((Some(action), after), || holds(&mut *history, step));
                    let marks = judged.map(|it| Marks { history: mark(&*history), ..it });
                    if !matches!(marks, Err(Objection::Forbids)) {
                        *variable = Some(Rc::new(history));
                    }
                    marks
                }))
            }
        }
    }
}
