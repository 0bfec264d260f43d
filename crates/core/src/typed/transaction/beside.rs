//! The refusal of a write *beside* a closure: to its database, from within its own call or poll, but not through its transaction.
//!
//! Such a write would commit at once, and again in each attempt.

use std::cell::RefCell;

use crate::{Error, Result};

thread_local! {
    /// The [identities](crate::request::Service::identity) of the databases whose closures this thread is in.
    static DATABASES: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

/// A guard that marks this thread as being in a closure.
pub(super) struct InClosure(bool);

impl InClosure {
    pub fn enter(database: Option<u64>) -> Self {
        let push = |database| DATABASES.try_with(|all| all.borrow_mut().push(database));
        Self(database.is_some_and(|database| push(database).is_ok()))
    }
}

impl Drop for InClosure {
    fn drop(&mut self) {
        if self.0 {
            let _ = DATABASES.try_with(|all| all.borrow_mut().pop());
        }
    }
}

/// Fails if this thread is in a closure on the database with that identity.
#[inline]
pub(crate) fn check_write(identity: impl Fn() -> Option<u64>) -> Result<()> {
    let is_beside = |all: &RefCell<Vec<u64>>| {
        let all = all.borrow();
        !all.is_empty() && identity().is_some_and(|own| all.contains(&own))
    };
    match DATABASES.try_with(is_beside) {
        Ok(true) => Err(refusal()),
        _ => Ok(()),
    }
}

#[cold]
fn refusal() -> Error {
    Error::invalid_request(
        "a closure of `transact` has written through the handle of its database, which would \
         commit at once and in each attempt: pass `tx` instead of `db`, or write after `transact`",
    )
}
