//! The service for which a thread works. Its name is on the thread's metrics and log lines, so that several services can
//! share a process.

use std::cell::RefCell;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

use tracing::Span;

thread_local! {
    static CURRENT: RefCell<ServiceScope> = const { RefCell::new(ServiceScope(None)) };
}

/// A service, or none. The threads that a node starts inherit the scope in which it was started.
#[derive(Clone, Debug, Default)]
pub struct ServiceScope(Option<(Arc<str>, Span)>);

// A scope never changes. Its span would keep a service out of `catch_unwind`.
impl UnwindSafe for ServiceScope {}
impl RefUnwindSafe for ServiceScope {}

impl ServiceScope {
    /// Returns the scope of the service with this name.
    pub fn new(name: &str) -> ServiceScope {
        // No level filter hides a span of this level.
        let span = tracing::error_span!(parent: None, "raft", service = name);
        ServiceScope(Some((name.into(), span)))
    }

    /// Returns the scope of this thread.
    pub fn current() -> ServiceScope {
        CURRENT.try_with(|it| it.borrow().clone()).unwrap_or_default()
    }

    /// Does the work in this scope.
    pub fn run<T>(self, work: impl FnOnce() -> T) -> T {
        struct Restore(ServiceScope);
        impl Drop for Restore {
            fn drop(&mut self) {
                CURRENT.set(std::mem::take(&mut self.0));
            }
        }
        let _span = self.0.as_ref().map(|(_, span)| span.clone().entered());
        let _former = Restore(CURRENT.replace(self));
        work()
    }

    #[cfg(feature = "metrics")]
    pub(super) fn name(self) -> Option<Arc<str>> {
        self.0.map(|(name, _)| name)
    }
}
