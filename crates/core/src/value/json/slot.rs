//! Type erasure for converting documents to and from JSON. Trait objects hide a document's Rust type, so that the
//! converter is compiled once, and not for each type of an application.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::node::Json;
use super::probe::Error;
use super::read::{Reader, Reading};
use super::write::Writer;
use crate::Result;

/// A value that can be written as JSON.
pub(crate) trait Writable {
    fn write(&self, writer: &mut Writer<'_>) -> serde_json::Result<()>;
}

impl<T: Serialize> Writable for T {
    fn write(&self, writer: &mut Writer<'_>) -> serde_json::Result<()> {
        self.serialize(writer)
    }
}

/// An `Option<T>` that receives a deserialized value.
pub(crate) trait Slot {
    /// Replaces the value. On an error, the previous one stays.
    fn fill(&mut self, reader: Reader<'_, '_>) -> Result<(), Error>;
    fn value(&self) -> Option<&dyn Writable>;
    /// Returns an empty slot of the same type.
    fn scratch(&self) -> Box<dyn Slot + '_>;
}

impl dyn Slot + '_ {
    pub(super) fn read<'de>(&mut self, reading: &Reading<'de>, json: Json<'de>) -> Result<()> {
        self.fill(reading.root(json))
            .map_err(|error| reading.explain(&error))
    }
}

impl<T: Serialize + DeserializeOwned> Slot for Option<T> {
    fn fill(&mut self, reader: Reader<'_, '_>) -> Result<(), Error> {
        *self = Some(T::deserialize(reader)?);
        Ok(())
    }

    fn value(&self) -> Option<&dyn Writable> {
        Some(self.as_ref()?)
    }

    fn scratch(&self) -> Box<dyn Slot + '_> {
        Box::new(None::<T>)
    }
}
