//! The JSON codec of a collection: lossless, type-erased conversion of its documents.
//!
//! Tools without the Rust type read and write documents through it. The `Collection` derive supplies it if the contents
//! implement serde's traits, and the [`Schematic`](crate::schema::Schematic::json_documents) holds it. It requires the
//! feature `json`.

#[cfg(feature = "json")]
use std::fmt::{self, Debug};
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

#[cfg(feature = "json")]
use crate::document::DocumentId;
#[cfg(feature = "json")]
use crate::filter::{Filter, Segment};
use crate::schema::SerializedCollection;
#[cfg(feature = "json")]
use crate::{Error, json};

/// The functions that convert a collection's documents to and from JSON.
#[derive(Clone, Copy)]
#[cfg_attr(not(feature = "json"), derive(Debug))]
pub struct JsonDocuments {
    #[cfg(feature = "json")]
    write: fn(&[u8], &mut Vec<u8>) -> Result<(), Error>,
    #[cfg(feature = "json")]
    read: fn(&[u8]) -> Result<FromJson, Error>,
    #[cfg(feature = "json")]
    patch: Patch,
    #[cfg(feature = "json")]
    check_path: fn(&[Segment]) -> Result<(), Error>,
}

#[cfg(feature = "json")]
type Patch = fn(&[u8], &[u8]) -> Result<Vec<u8>, Error>;

/// A document converted from JSON.
#[cfg(feature = "json")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FromJson {
    /// The contents as they are stored.
    pub contents: Vec<u8>,
    /// The natural id, if it has one.
    pub id: Option<DocumentId>,
    /// The paths of the fields that the type does not have.
    pub ignored: Vec<String>,
}

#[cfg(feature = "json")]
impl JsonDocuments {
    fn of<C: SerializedCollection<Contents: Serialize + DeserializeOwned>>() -> Self {
        Self {
            write: |contents, json| json::write(&C::deserialize(contents)?, json),
            read: |json| {
                let json::Read { value, ignored } = json::read::<C::Contents>(json)?;
                Ok(FromJson {
                    contents: C::serialize(&value)?,
                    id: super::contents::natural_id::<C>(&value)?,
                    ignored,
                })
            },
            check_path: json::check_path::<C::Contents>,
            patch: |contents, patch| C::serialize(&json::patch(&C::deserialize(contents)?, patch)?),
        }
    }

    /// Appends the JSON of stored contents to `json`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `serialization` if the contents are not of the collection's type.
    pub fn write(self, contents: &[u8], json: &mut Vec<u8>) -> Result<(), Error> {
        (self.write)(contents, json)
    }

    /// Converts `json` to a document.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidJson`] if it is no value of the collection's type. It names the field at fault.
    pub fn read(self, json: &[u8]) -> Result<FromJson, Error> {
        (self.read)(json)
    }

    /// Returns stored contents after a [merge patch](json::patch).
    ///
    /// # Errors
    ///
    /// The errors of [`write`](Self::write) and [`read`](Self::read).
    pub fn patch(self, contents: &[u8], patch: &[u8]) -> Result<Vec<u8>, Error> {
        (self.patch)(contents, patch)
    }

    /// Fails if the filter names a field that the type does not have.
    ///
    /// # Errors
    ///
    /// The errors of [`json::check_path`].
    pub fn check_filter(self, filter: &Filter) -> Result<(), Error> {
        filter
            .paths()
            .iter()
            .try_for_each(|path| (self.check_path)(path))
    }
}

#[cfg(feature = "json")]
impl Debug for JsonDocuments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JsonDocuments").finish_non_exhaustive()
    }
}

/// A marker for autoref specialization: a method on `&Probe<C>` resolves to [`ByType`] if the contents implement
/// serde's traits, and otherwise to [`Unknown`].
#[doc(hidden)]
#[derive(Debug)]
pub struct Probe<C>(PhantomData<fn() -> C>);

impl<C> Probe<C> {
    #[must_use]
    #[allow(clippy::new_without_default)]
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

#[doc(hidden)]
pub trait ByType {
    fn json_documents(&self) -> Option<JsonDocuments>;
}

impl<C: SerializedCollection<Contents: Serialize + DeserializeOwned>> ByType for Probe<C> {
    fn json_documents(&self) -> Option<JsonDocuments> {
        #[cfg(feature = "json")]
        return Some(JsonDocuments::of::<C>());
        #[cfg(not(feature = "json"))]
        None
    }
}

#[doc(hidden)]
pub trait Unknown {
    fn json_documents(&self) -> Option<JsonDocuments> {
        None
    }
}

impl<C> Unknown for &Probe<C> {}
