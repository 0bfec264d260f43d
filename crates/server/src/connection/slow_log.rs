//! The details of a request for the slow-request log.

use bonsaidb_core::connection::Selection;
use bonsaidb_wire::handles::ReadInPages;
use bonsaidb_wire::tables::low_level;
use bonsaidb_wire::{Operation, Request, decode};

/// Returns the collection of a request, or its view.
pub(super) fn collection(request: &Request<'_>) -> Option<String> {
    macro_rules! field {
        ($($operation:ident $($field:ident).+;)*) => {
            match request.tag {
                $(low_level::$operation::TAG => {
                    let decoded = decode::<low_level::$operation>(request.arguments).ok()?;
                    Some(decoded$(.$field)+.to_string())
                })*
                ReadInPages::TAG => {
                    let decoded = decode::<ReadInPages>(request.arguments).ok()?;
                    Some(match decoded.selection {
                        Selection::Documents { collection, .. } => collection.to_string(),
                        Selection::Mappings { query, .. } => query.view.to_string(),
                    })
                }
                _ => None,
            }
        };
    }
    field! {
        GetFromCollection collection;
        GetMultipleFromCollection collection;
        ListFromCollection collection;
        ListHeadersFromCollection collection;
        CountFromCollection collection;
        QueryByName view;
        QueryByNameWithDocs view;
        ReduceByName view;
        ReduceGroupedByName view;
        DeleteDocsByName view;
        ReduceSelected query.view;
        ReduceSelectedGrouped query.view;
        DeleteSelected query.view;
    }
}

/// Returns whether a request may be a long poll, whose duration is no sign of slowness.
pub(super) const fn may_wait(tag: u32) -> bool {
    use bonsaidb_wire::handles::{CallApi, ReadGateway};
    use bonsaidb_wire::tables::database::FollowTransactions;

    matches!(
        tag,
        FollowTransactions::TAG | ReadGateway::TAG | CallApi::TAG
    )
}
