//! Natural ids: the check that a primary key in the contents of a document matches the id under which it is written.

use crate::typed::document::DocumentId;
use crate::typed::schema::{CollectionName, SerializedCollection};
use crate::value::document::natural_id_cache as checked;
use crate::{Error, Result};

/// Returns the encoded natural id of `contents`.
pub(crate) fn natural_id<C: SerializedCollection>(
    contents: &C::Contents,
) -> Result<Option<DocumentId>> {
    match C::natural_id(contents) {
        Some(id) => DocumentId::new::<C::PrimaryKey, C::PrimaryKey>(&id).map(Some),
        None => Ok(None),
    }
}

/// Serializes contents that are to be stored under `id`, unless their natural id is another one.
///
/// The planner checks the same, but only knows the natural ids that a derive declares.
pub(crate) fn serialize_for<C: SerializedCollection>(
    id: &DocumentId,
    contents: &C::Contents,
) -> Result<Vec<u8>> {
    check_natural_id(
        C::collection_name,
        id,
        natural_id::<C>(contents),
        C::serialize(contents),
    )
}

#[inline]
fn check_natural_id(
    collection: fn() -> CollectionName,
    id: &DocumentId,
    natural_id: Result<Option<DocumentId>>,
    bytes: Result<Vec<u8>>,
) -> Result<Vec<u8>> {
    match natural_id? {
        Some(natural_id) if natural_id != *id => Err(Error::NaturalIdMismatch {
            collection: collection(),
            id: Box::new(id.clone()),
            natural_id: Box::new(natural_id),
        }),
        Some(_) => bytes.inspect(|bytes| checked::insert(&collection(), id, bytes)),
        None => bytes,
    }
}
