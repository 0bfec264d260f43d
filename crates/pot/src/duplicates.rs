//! The detection of a field that a type finds twice, even if serde discards that error.

use std::cell::Cell;

thread_local! {
    /// The first field that a type has found twice, since the last [`find_duplicate`] began.
    static DUPLICATE: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Calls `read`, and returns its result and the first field that a type found twice in it, perhaps under an alias.
///
/// The read may still succeed: serde turns any error into the `None` of a flattened `Option`, or tries the next `untagged` variant.
pub fn find_duplicate<T>(read: impl FnOnce() -> T) -> (T, Option<&'static str>) {
    let outer = DUPLICATE.take();
    let result = read();
    (result, DUPLICATE.replace(outer))
}

pub(crate) fn record(field: &'static str) {
    DUPLICATE.set(DUPLICATE.get().or(Some(field)));
}
