//! A thread-local note of the last document that failed to deserialize. The indexer uses it to distinguish an
//! unreadable document, which it skips, from an error in the application's map function.
//!
//! A `map` over bytes decodes documents itself, and 0.5's API reports a failure as [`Error::Other`], like the function's own errors. The indexer
//! distinguishes the two by this record: an undecodable document is left out of the view, while any other error fails the update.

use std::cell::Cell;

use super::Header;
use crate::Error;
use crate::error::display;
use crate::value::names::CollectionName;

thread_local! {
    static LAST: Cell<Option<Box<(CollectionName, Header, Error)>>> = const { Cell::new(None) };
}

/// Records the failure, and returns the error with the document named in it.
#[cold]
pub(crate) fn record(collection: fn() -> CollectionName, header: &Header, error: Error) -> Error {
    let collection = collection();
    let error = error.context(|| display::unreadable(&collection, &header.id));
    let failure = Box::new((collection, header.clone(), error.clone()));
    // Fails only while the thread exits.
    let _ = LAST.try_with(|last| last.set(Some(failure)));
    error
}

/// Clears the record, and returns its error if it belongs to this revision of this document.
#[must_use]
pub fn take(collection: &CollectionName, header: &Header) -> Option<Error> {
    let (failed_collection, failed_header, error) = *LAST.try_with(Cell::take).ok()??;
    (failed_collection == *collection && failed_header == *header).then_some(error)
}
