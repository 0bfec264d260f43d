//! The type-erased interface through which tools read, write and patch a collection's documents as JSON, and validate
//! filters.

#[cfg(feature = "json")]
use crate::Error;
#[cfg(feature = "json")]
use crate::filter::Filter;
#[cfg(feature = "json")]
use crate::json::Segment;
#[cfg(feature = "json")]
use crate::record::DocumentId;

/// The functions that convert a collection's documents to and from JSON.
#[derive(Clone, Copy, Debug)]
pub struct JsonDocuments {
    #[cfg(feature = "json")]
    pub(crate) write: fn(&[u8], &mut Vec<u8>) -> Result<(), Error>,
    #[cfg(feature = "json")]
    pub(crate) read: fn(&[u8]) -> Result<FromJson, Error>,
    #[cfg(feature = "json")]
    pub(crate) patch: Patch,
    #[cfg(feature = "json")]
    pub(crate) check_path: fn(&[Segment]) -> Result<(), Error>,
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

    /// Returns stored contents after a [merge patch](crate::json::patch).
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
    /// The errors of [`json::check_path`](crate::json::check_path).
    pub fn check_filter(self, filter: &Filter) -> Result<(), Error> {
        filter
            .paths()
            .iter()
            .try_for_each(|path| (self.check_path)(path))
    }
}
