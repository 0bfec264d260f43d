//! The wrapper around all calls of user code: `map`, `reduce`, deserializers and `next_value`. It runs without
//! [latches](crate::sync), and a panic fails only the call.
//!
//! User code may read the database. It must not wait for a view, which could deadlock.

use std::any::Any;
use std::cell::Cell;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_core as core;
use bonsaidb_core::schema::ViewName;

use crate::sync::assert_unlatched;
use crate::{Error, Result};

thread_local! {
    /// Whether this thread is running user code.
    static IS_INSIDE: Cell<bool> = const { Cell::new(false) };
}

/// Resets [`IS_INSIDE`] when dropped. A statement after the call would copy its result, for each row of a scan.
struct Restore(bool);

impl Drop for Restore {
    #[inline]
    fn drop(&mut self) {
        IS_INSIDE.set(self.0);
    }
}

/// Calls `function`, and turns a panic into an error. `label` names the function in error messages.
pub fn call<T, E: Into<core::Error>>(
    label: impl Display,
    function: impl FnOnce() -> Result<T, E>,
) -> Result<T> {
    let _restore = Restore(IS_INSIDE.replace(true));
    call_waiting(label, function)
}

/// Like [`call`], for code that may wait for a view, because no build waits for it.
pub fn call_waiting<T, E: Into<core::Error>>(
    label: impl Display,
    function: impl FnOnce() -> Result<T, E>,
) -> Result<T> {
    assert_unlatched();
    match catch_unwind(AssertUnwindSafe(function)) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(failed(&label, error.into())),
        Err(panic) => Err(panicked(&label, &*panic)),
    }
}

fn failed(label: &dyn Display, error: core::Error) -> Error {
    Error::Core(error.context(|| label.to_string()))
}

fn panicked(label: &dyn Display, panic: &(dyn Any + Send)) -> Error {
    Error::Core(core::Error::Panicked {
        function: label.to_string(),
        message: message(panic).to_owned(),
    })
}

/// Whether this thread is running user code.
#[must_use]
pub fn is_inside() -> bool {
    IS_INSIDE.get()
}

/// Fails within user code, which must not wait for `view`.
pub fn may_wait_for(view: &ViewName) -> Result<()> {
    if !is_inside() {
        return Ok(());
    }
    Err(Error::Core(core::Error::user_code(format!(
        "a map or reduce function cannot wait for view `{view}` to be brought up to date; query \
         it with `AccessPolicy::NoUpdate`"
    ))))
}

fn message(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no message")
}
