//! The construction of a collection's lossless JSON codec from the serde implementations of its document type.
//!
//! Tools without the Rust type read and write documents through it. The `Collection` derive supplies it if the contents
//! implement serde's traits, and the [`Schematic`](crate::schema::Schematic::json_documents) holds it. It requires the
//! feature `json`.

#[cfg(feature = "json")]
use std::fmt::Debug;
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

#[cfg(feature = "json")]
pub use crate::catalog::FromJson;
pub use crate::catalog::JsonDocuments;
#[cfg(feature = "json")]
use crate::json;
use crate::schema::SerializedCollection;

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
        return Some(codec::<C>());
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

#[cfg(feature = "json")]
fn codec<C: SerializedCollection<Contents: Serialize + DeserializeOwned>>() -> JsonDocuments {
    JsonDocuments {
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
