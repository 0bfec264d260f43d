//! Write-time validation of documents: that the bytes deserialize as the collection's type, and that a primary key
//! field in them (the *natural id*) matches the document's id.

pub use crate::catalog::Decode;
use crate::typed::document::DocumentId;
use crate::typed::schema::json::Probe;
use crate::typed::schema::{CollectionName, SerializedCollection};
use crate::value::record::natural_id_cache as checked;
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

/// The method of a `&Probe<C>` where `C` is a [`SerializedCollection`].
pub trait Typed {
    fn decoder(&self) -> Option<Decode>;
}

impl<C: SerializedCollection> Typed for Probe<C> {
    fn decoder(&self) -> Option<Decode> {
        Some(|bytes| natural_id::<C>(&C::deserialize(bytes)?))
    }
}

/// The method of a `&Probe<C>` where documents are bytes.
pub trait Untyped {
    fn decoder(&self) -> Option<Decode> {
        None
    }
}

impl<C> Untyped for &Probe<C> {}
