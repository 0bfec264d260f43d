//! The type-erased functions of a collection's primary key.

use crate::catalog::Collection;
use crate::value::document::DocumentId;
use crate::value::key::{Key, NextValueError};
use crate::value::names::CollectionName;
use crate::{Error, Result};

#[inline(never)]
pub(super) fn reencode_id<K: for<'k> Key<'k>>(id: &DocumentId) -> Result<DocumentId> {
    DocumentId::new::<K, K>(&id.deserialize::<K>()?)
}

pub(super) fn next_id_of<C: Collection>(id: Option<DocumentId>) -> Result<DocumentId> {
    next_id::<C::PrimaryKey>(id, C::id_generator(), C::collection_name)
}

/// Generic over the key alone and not inlined, so that collections share the code.
#[inline(never)]
fn next_id<K: for<'k> Key<'k>>(
    id: Option<DocumentId>,
    generator: Option<fn() -> K>,
    collection: fn() -> CollectionName,
) -> Result<DocumentId> {
    if let Some(generate) = generator {
        return DocumentId::new::<K, K>(&generate());
    }
    let failed = |error: NextValueError| Error::DocumentPush(collection(), error);
    let last = match id {
        Some(id) => id
            .deserialize::<K>()
            .map_err(|error| invalid_greatest_id(error, collection, &id))?,
        None => K::first_value().map_err(failed)?,
    };
    DocumentId::new::<K, K>(&last.next_value().map_err(failed)?)
}

#[cold]
fn invalid_greatest_id(error: Error, collection: fn() -> CollectionName, id: &DocumentId) -> Error {
    let document = crate::error::display::Document(&collection(), id);
    error.context(|| format!("the greatest id: {document}"))
}
