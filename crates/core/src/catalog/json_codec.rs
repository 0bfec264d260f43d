//! The type-erased interface through which tools read, write and patch a collection's documents as JSON.

#[cfg(feature = "json")]
use crate::Result;
#[cfg(feature = "json")]
use crate::value::document::DocumentId;
#[cfg(feature = "json")]
use crate::value::json;
#[cfg(feature = "json")]
use crate::value::json::{Slot, Writable};

/// The functions that convert a collection's documents to and from JSON.
#[derive(Clone, Copy, Debug)]
pub struct JsonDocuments {
    #[cfg(feature = "json")]
    pub(crate) with_slot: fn(SlotUser<'_>) -> Result<()>,
}

/// A callback that gets an empty slot. A slot cannot be returned in a box, since a collection need not be `'static`.
#[cfg(feature = "json")]
type SlotUser<'a> = &'a mut dyn FnMut(&mut dyn ContentsSlot) -> Result<()>;

/// A [`Slot`] for the contents of a document, with the collection's format.
#[cfg(feature = "json")]
pub(crate) trait ContentsSlot {
    fn slot(&mut self) -> &mut dyn Slot;
    /// Fills the slot from stored contents.
    fn deserialize(&mut self, contents: &[u8]) -> Result<&dyn Writable>;
    /// Returns the stored form of the value. The slot must be filled.
    fn serialize(&self) -> Result<Vec<u8>>;
    /// Returns the natural id of the value. The slot must be filled.
    fn natural_id(&self) -> Result<Option<DocumentId>>;
}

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
    /// Appends the JSON of stored contents to `json`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `serialization` if the contents are not of the collection's type.
    pub fn write(self, contents: &[u8], json: &mut Vec<u8>) -> Result<()> {
        self.lend(|stored| {
            let value = stored.deserialize(contents)?;
            self.lend(|scratch| json::write_erased(value, scratch.slot(), json))
        })
    }

    /// Returns the paths of the stored fields that the type ignores. The contents must have its version and the default format.
    #[doc(hidden)]
    pub fn unknown_fields(self, contents: &[u8]) -> Result<Vec<String>> {
        super::unknown_fields::find(contents, &|contents| self.reencode(contents))
    }

    /// Returns contents as the type writes them.
    pub(super) fn reencode(self, contents: &[u8]) -> Result<Vec<u8>> {
        self.lend(|stored| {
            stored.deserialize(contents)?;
            stored.serialize()
        })
    }

    /// Converts `json` to a document.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidJson`](crate::Error::InvalidJson) if it is no value of the collection's type. It names the field at fault.
    pub fn read(self, json: &[u8]) -> Result<FromJson> {
        self.read_parsed(json::Json::parse(json)?)
    }

    /// Like [`read`](Self::read), without checking the syntax again.
    #[doc(hidden)]
    pub fn read_parsed(self, json: json::Json<'_>) -> Result<FromJson> {
        self.lend(|new| {
            Ok(FromJson {
                ignored: json::read_erased(json, new.slot())?,
                contents: new.serialize()?,
                id: new.natural_id()?,
            })
        })
    }

    /// Asks the type what it expects in the place of each [probe](json::Probe) in `json`.
    #[doc(hidden)]
    pub fn ask(self, json: json::Json<'_>) -> Result<Vec<json::Answer>> {
        self.lend(|new| Ok(json::ask(json, new.slot())))
    }

    /// Returns the details of the type's refusal of `json`.
    #[doc(hidden)]
    pub fn failure(self, json: json::Json<'_>) -> Option<json::Failure> {
        self.lend(|new| Ok(json::failure(json, new.slot()))).ok()?
    }

    /// Returns stored contents after a [merge patch](crate::value::json::patch).
    ///
    /// # Errors
    ///
    /// The errors of [`write`](Self::write) and [`read`](Self::read).
    pub fn patch(self, contents: &[u8], patch: &[u8]) -> Result<Vec<u8>> {
        self.lend(|stored| {
            self.lend(|new| {
                json::patch_erased(stored.deserialize(contents)?, patch, new.slot())?;
                new.serialize()
            })
        })
    }

    /// Calls `user` with an empty slot.
    fn lend<T>(self, user: impl FnOnce(&mut dyn ContentsSlot) -> Result<T>) -> Result<T> {
        let (mut user, mut output) = (Some(user), None);
        (self.with_slot)(&mut |slot| {
            output = user.take().map(|user| user(slot)).transpose()?;
            Ok(())
        })?;
        Ok(output.expect("`with_slot` calls its argument"))
    }
}
