//! The scope of a document that may be unreadable.

use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator, Predicate};
use bonsaidb_core::schema::CollectionName;

use crate::{Error, user_code};

/// Tests the scope of a document, also of one that does not decode. Returns `None` if that field cannot be read either.
pub fn is_in_scope(
    evaluator: &mut Evaluator,
    scope: &Predicate,
    id: &[u8],
    contents: &[u8],
) -> Option<bool> {
    const WHAT: &str = "the scope of a document";
    let decoded = user_code::call(WHAT, || {
        evaluator.row(id, Contents::Plain(contents)).matches(scope)
    });
    decoded.ok().or_else(|| {
        user_code::call(WHAT, || {
            Ok::<_, bonsaidb_core::Error>(evaluator.salvage_match(scope, contents))
        })
        .ok()?
    })
}

/// Returns the error for a document that may belong to any scope, and so cannot be named.
pub fn unknown_scope(collection: &CollectionName) -> Error {
    bonsaidb_core::Error::serialization(format_args!(
        "the scope of a document of `{collection}` cannot be read: an operator can find it with \
         `verify`"
    ))
    .into()
}
