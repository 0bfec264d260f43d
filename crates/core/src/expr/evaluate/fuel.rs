//! `Fuel`: the remaining work of one binding, which bounds its searches and its calls of the program's `Deserialize`.

use std::cell::Cell;

use crate::{Error, Result};

#[derive(Clone)]
pub(super) struct Fuel(Cell<usize>);

impl Fuel {
    pub const fn new() -> Self {
        Self(Cell::new(50_000))
    }

    /// Continues from a clone.
    pub fn take_over(&self, clone: &Self) {
        self.0.set(clone.0.get());
    }

    pub fn spend(&self, amount: usize) -> Result<()> {
        self.0.set(self.0.get().saturating_sub(amount));
        if self.0.get() == 0 {
            return Err(Error::limit_exceeded(
                "the query has too many conditions and constants for nested fields, or too many \
                 computed values",
            ));
        }
        Ok(())
    }
}
