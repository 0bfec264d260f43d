//! The construction of a collection's lossless JSON codec from the serde implementations of its document type.
//!
//! Tools without the Rust type read and write documents through it. The `Collection` derive supplies it if the contents
//! implement serde's traits, and the `Schematic` holds it. It requires the
//! feature `json`.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Probe;
#[cfg(feature = "json")]
use crate::Error;
#[cfg(feature = "json")]
use crate::catalog::ContentsSlot;
use crate::catalog::JsonDocuments;
#[cfg(feature = "json")]
use crate::typed::document::DocumentId;
use crate::typed::schema::SerializedCollection;
#[cfg(feature = "json")]
use crate::typed::schema::natural_id::natural_id;
#[cfg(feature = "json")]
use crate::value::json;

/// The method of a `&Probe<C>` where the contents implement serde's traits.
pub trait ByType {
    fn json_documents(&self) -> Option<JsonDocuments>;
}

impl<C: SerializedCollection<Contents: Serialize + DeserializeOwned>> ByType for Probe<C> {
    fn json_documents(&self) -> Option<JsonDocuments> {
        #[cfg(feature = "json")]
        return Some(JsonDocuments {
            with_slot: |user| user(&mut TypedSlot::<C>(None)),
        });
        #[cfg(not(feature = "json"))]
        None
    }
}

/// The method of any other `&Probe`.
pub trait Unknown {
    fn json_documents(&self) -> Option<JsonDocuments> {
        None
    }
}

impl<C> Unknown for &Probe<C> {}

#[cfg(feature = "json")]
struct TypedSlot<C: SerializedCollection>(Option<C::Contents>);

#[cfg(feature = "json")]
impl<C: SerializedCollection<Contents: Serialize + DeserializeOwned>> ContentsSlot
    for TypedSlot<C>
{
    fn slot(&mut self) -> &mut dyn json::Slot {
        &mut self.0
    }

    fn deserialize(&mut self, contents: &[u8]) -> Result<&dyn json::Writable, Error> {
        Ok(self.0.insert(C::deserialize(contents)?))
    }

    fn serialize(&self) -> Result<Vec<u8>, Error> {
        C::serialize(self.0.as_ref().expect("the slot is filled"))
    }

    fn natural_id(&self) -> Result<Option<DocumentId>, Error> {
        natural_id::<C>(self.0.as_ref().expect("the slot is filled"))
    }
}
