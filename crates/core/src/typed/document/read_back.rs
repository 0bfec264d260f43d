//! The read after a write whose contents a validator has changed.
//!
//! A typed write returns the caller's contents under the new revision. If those are not the stored ones, the caller sees
//! wrong values, and its next update overwrites the right ones without a conflict.

use bonsaidb_collections::LiteMap;
use bonsaidb_macros::twin;

use crate::catalog::other_types::typed_name;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;
use crate::typed::document::{CollectionDocument, DocumentId, Revision};
use crate::typed::schema::SerializedCollection;

const IDS_PER_READ: usize = 256;

/// Replaces the just written documents whose contents are not those of their revision.
///
/// The write has succeeded, so this cannot fail. A document that cannot be read keeps its contents, and gets a revision
/// with their hash, which conflicts with the stored one.
#[twin(optional)]
pub(crate) async fn documents_async<C: SerializedCollection>(
    documents: &mut [CollectionDocument<C>],
    connection: &impl AsyncConnection,
) {
    let collection = typed_name::<C>();
    for documents in documents.chunks_mut(IDS_PER_READ) {
        let mut changed = invalidate_changed(documents);
        if changed.is_empty() {
            continue;
        }
        let ids: Vec<_> = changed.keys().cloned().collect();
        let stored = connection
            .get_multiple_from_collection(&ids, &collection)
            .await;
        for stored in stored.unwrap_or_default() {
            // A later revision is as good as a refresh. An earlier one comes from a replica that lags.
            if let Some(document) = changed.remove(&stored.header.id)
                && stored.header.revision.id >= document.header.revision.id
                && let Ok(stored) = CollectionDocument::try_from(&stored)
            {
                *document = stored;
            }
        }
    }
}

/// Does the same with one document.
#[twin(optional)]
pub(crate) async fn one_async<C: SerializedCollection>(
    mut document: CollectionDocument<C>,
    connection: &impl AsyncConnection,
) -> CollectionDocument<C> {
    documents_async(std::slice::from_mut(&mut document), connection).await;
    document
}

/// Gives each revision the hash of the caller's contents, and returns the documents where it had another.
fn invalidate_changed<C: SerializedCollection>(
    documents: &mut [CollectionDocument<C>],
) -> LiteMap<DocumentId, &mut CollectionDocument<C>> {
    let changed = documents.iter_mut().filter_map(|document| {
        let hash = Revision::new(&C::serialize(&document.contents).ok()?).sha256;
        let stored = std::mem::replace(&mut document.header.revision.sha256, hash);
        let id = DocumentId::try_from(&*document).ok()?;
        (stored != hash).then_some((id, document))
    });
    let mut by_id = LiteMap::new();
    for (id, document) in changed {
        by_id.insert(id, document);
    }
    by_id
}
