//! `check` when it is called from async code.

use checked_raft::proptest::strategy::Just;
use checked_raft::{Check, InMemory, Index, StateWithContext};
use tokio::runtime::Handle;
use tokio::task::{LocalSet, spawn_blocking};

/// Counts its commands, in a task if it has a runtime.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
struct Count(u64);

impl StateWithContext for Count {
    type Context = Option<Handle>;
    type Command = ();
    type Answer = ();
    type Query = ();
    type Reply = u64;

    fn new(_: &Option<Handle>) -> Count {
        Count(0)
    }

    fn apply(&mut self, runtime: &Option<Handle>, _: Index, (): ()) {
        self.0 += runtime.as_ref().map_or(1, |it| it.block_on(it.spawn(async { 1 })).unwrap());
    }

    fn query(&self, _: &Option<Handle>, (): ()) -> u64 {
        self.0
    }
}

fn check(runtime: Option<Handle>) {
    let check =
        Check::<InMemory<Count>>::with_context(move |_, _| runtime.clone(), Just(()), Just(()));
    check.runs_alone(0).cluster_runs(1).seed(1).regressions(None).run().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_state_may_wait_for_a_task_even_if_the_check_runs_on_the_only_worker() {
    check(Some(Handle::current()));
    tokio::spawn(async { check(Some(Handle::current())) }).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_check_runs_in_a_local_set() {
    LocalSet::new().run_until(async { check(None) }).await;
}

#[tokio::test]
async fn the_check_runs_in_a_current_thread_runtime() {
    check(None);
    spawn_blocking(|| check(Some(Handle::current()))).await.unwrap();
}

#[tokio::test]
#[should_panic(expected = "spawn_blocking")]
async fn a_state_that_needs_the_occupied_thread_gets_advice_and_no_blame() {
    check(Some(Handle::current()));
}
