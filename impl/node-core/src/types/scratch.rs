//! Buffers that a thread uses again. A fresh one of a megabyte costs more in page faults than the copy into it.

use std::cell::RefCell;
use std::ops::{Deref, DerefMut};

/// The number of buffers that a thread keeps, and the capacity of each.
const KEPT: (usize, usize) = (3, 4 << 20);

thread_local! {
    static SPARE: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// A buffer that begins empty, and goes back to the thread that drops it.
#[derive(Debug)]
pub struct Scratch(Vec<u8>);

impl Scratch {
    pub(crate) fn into_vec(mut self) -> Vec<u8> {
        std::mem::take(&mut self.0)
    }
}

impl Default for Scratch {
    fn default() -> Scratch {
        Scratch(SPARE.try_with(|spare| spare.borrow_mut().pop()).ok().flatten().unwrap_or_default())
    }
}

impl From<Vec<u8>> for Scratch {
    fn from(bytes: Vec<u8>) -> Scratch {
        Scratch(bytes)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        self.0.clear();
        // A thread that is ending keeps none.
        let _ = SPARE.try_with(|spare| {
            let mut spare = spare.borrow_mut();
            if spare.len() < KEPT.0 && (1..=KEPT.1).contains(&self.0.capacity()) {
                spare.push(std::mem::take(&mut self.0));
            }
        });
    }
}

impl Deref for Scratch {
    type Target = Vec<u8>;

    #[inline]
    fn deref(&self) -> &Vec<u8> {
        &self.0
    }
}

impl DerefMut for Scratch {
    #[inline]
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.0
    }
}
