//! Ends the use of a state at its first failure.
//!
//! A call that has failed or panicked may have done half of its work. A later sync or snapshot would make that half
//! durable, and the server would differ from the others for ever. So every call passes a [`Fuse`], which the state
//! machine shares with its views.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_core::Index;

use crate::types::{Order, Reopen, SnapshotView, StateMachineError};

/// The number of bytes that a view writes between two looks at the fuse.
const PART: usize = 256 << 10;

/// The error in the place of a call that was not made, or whose result does not count.
#[derive(Debug, thiserror::Error)]
#[error("the state machine is no longer in use: it has failed, or the node is stopping")]
pub struct Blown;

/// Lets calls pass until one has failed. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Fuse(Arc<AtomicBool>);

/// Blows the fuse if a panic drops it.
struct InProgress<'f>(Option<&'f Fuse>);

impl Drop for InProgress<'_> {
    fn drop(&mut self) {
        if let Some(fuse) = self.0 {
            fuse.blow();
        }
    }
}

impl Fuse {
    /// Refuses all further calls.
    pub fn blow(&self) {
        self.0.store(true, Ordering::SeqCst);
    }

    fn check(&self) -> Result<(), Blown> {
        if self.0.load(Ordering::SeqCst) { Err(Blown) } else { Ok(()) }
    }

    /// Makes a call, unless the fuse has blown. A panic of the call blows it.
    pub(crate) fn pass<T>(&self, call: impl FnOnce() -> T) -> Result<T, Blown> {
        self.check()?;
        let mut in_progress = InProgress(Some(self));
        let result = call();
        in_progress.0 = None;
        Ok(result)
    }

    /// Returns the view behind this fuse. An error of a view blows nothing: it has only read, and is dropped.
    pub fn guard(&self, view: Box<dyn SnapshotView>) -> Box<dyn SnapshotView> {
        Box::new(GuardedView { index: view.index(), view, fuse: self.clone() })
    }
}

struct GuardedView {
    index: Index,
    view: Box<dyn SnapshotView>,
    fuse: Fuse,
}

impl GuardedView {
    fn write(
        &self,
        out: &mut dyn Write,
        write: impl FnOnce(&mut dyn Write) -> Result<(), StateMachineError>,
    ) -> Result<(), StateMachineError> {
        let mut out = GuardedOutput { out, fuse: &self.fuse, failure: None };
        self.fuse.pass(|| write(&mut out))??;
        self.fuse.check()?;
        // A `BufWriter` that is dropped hides its error, and the snapshot would lack its end.
        out.failure.map_or(Ok(()), |kind| Err(io::Error::from(kind).into()))
    }
}

impl SnapshotView for GuardedView {
    fn index(&self) -> Index {
        self.index
    }

    fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write(out, |out| self.view.write_to(out))
    }

    fn write_canonical(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write(out, |out| self.view.write_canonical(out))
    }

    fn order(&self) -> Order {
        self.fuse.pass(|| self.view.order()).unwrap_or(Order::Unknown)
    }

    fn write_unverified(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
        self.write(out, |out| self.view.write_unverified(out))
    }

    fn verify_stored(&self, open: Reopen<'_>) -> Result<(), StateMachineError> {
        let open: Reopen<'_> = &|| Ok(Box::new(GuardedInput(open()?, self.fuse.clone())));
        let verified = self.fuse.pass(|| self.view.verify_stored(open))?;
        self.fuse.check()?;
        verified
    }
}

/// The counterpart of a [`GuardedOutput`].
struct GuardedInput(Box<dyn Read>, Fuse);

impl Read for GuardedInput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.1.check().map_err(io::Error::other)?;
        self.0.read(buffer)
    }
}

/// An output that fails as soon as the fuse has blown, so that a long snapshot does not delay the end of its node.
struct GuardedOutput<'o> {
    out: &'o mut dyn Write,
    fuse: &'o Fuse,
    failure: Option<io::ErrorKind>,
}

impl Write for GuardedOutput<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        for part in data.chunks(PART) {
            self.fuse.check().map_err(io::Error::other)?;
            self.out.write_all(part).inspect_err(|error| self.failure = Some(error.kind()))?;
        }
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush().inspect_err(|error| self.failure = Some(error.kind()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A view that writes through a buffer which it never flushes, and then does something else.
    struct Careless<Then>(Then);

    impl<Then: Fn() + Send> SnapshotView for Careless<Then> {
        fn index(&self) -> Index {
            Index(1)
        }

        fn write_to(&self, out: &mut dyn Write) -> Result<(), StateMachineError> {
            io::BufWriter::new(out).write_all(b"state")?;
            self.0();
            Ok(())
        }
    }

    #[test]
    fn a_view_cannot_hide_that_its_output_has_failed() {
        let view = Fuse::default().guard(Box::new(Careless(|| ())));
        assert!(view.write_to(&mut [0; 5].as_mut_slice()).is_ok());
        assert!(view.write_to(&mut [0; 4].as_mut_slice()).is_err());
    }

    #[test]
    fn a_view_does_not_count_if_its_state_has_failed_while_it_was_written() {
        let fuse = Fuse::default();
        let of_machine = fuse.clone();
        let view = fuse.guard(Box::new(Careless(move || of_machine.blow())));
        assert!(view.write_to(&mut io::sink()).unwrap_err().is::<Blown>());
    }
}
