//! The stored form of versioned documents: a marker and the version, before the contents.

mod conversion;

use std::cmp::Ordering;
use std::fmt::Display;
use std::io::{self, Read, Write};

use transmog::{Format, OwnedDeserializer};

pub use self::conversion::{Conversion, IntoNext, Previous, Stored, check_expiry, convert};
use crate::catalog::Collection;

/// The prefix of versioned contents. Neither UTF-8 nor Pot can start with it.
const MARKER: [u8; 4] = *b"\xffver";

/// Returns the version of serialized contents, and the bytes after the version marker.
#[must_use]
#[inline]
pub fn split(contents: &[u8]) -> (u16, &[u8]) {
    let marked = || {
        let (version, rest) = contents.strip_prefix(&MARKER)?.split_first_chunk()?;
        Some((u16::from_le_bytes(*version), rest))
    };
    marked().unwrap_or((1, contents))
}

/// Returns the contents that [`split`] divides into `version` and `data`.
#[cfg(feature = "json")]
#[must_use]
pub fn join(version: u16, data: Vec<u8>) -> Vec<u8> {
    match version {
        1 => data,
        _ => [&MARKER[..], &version.to_le_bytes(), &data].concat(),
    }
}

/// The format `F`, prefixed by the version of the contents.
#[derive(Clone, Debug)]
pub struct Versioned<F>(F);

impl<F> Versioned<F> {
    /// Returns the format.
    pub const fn new(format: F) -> Self {
        Self(format)
    }
}

impl<'a, C: Collection, F: Format<'a, C>> Format<'a, C> for Versioned<F> {
    type Error = VersionError;

    fn serialized_size(&self, contents: &C) -> Result<Option<usize>, VersionError> {
        let size = self.0.serialized_size(contents);
        let size = size.map_err(VersionError::new)?;
        Ok(size.map(|size| MARKER.len() + size_of::<u16>() + size))
    }

    fn serialize_into<W: Write>(&self, contents: &C, mut writer: W) -> Result<(), VersionError> {
        writer.write_all(&MARKER)?;
        writer.write_all(&C::version().to_le_bytes())?;
        let written = self.0.serialize_into(contents, writer);
        written.map_err(VersionError::new)
    }
}

impl<C: Collection + Previous<F>, F: OwnedDeserializer<C>> OwnedDeserializer<C> for Versioned<F> {
    fn deserialize_owned(&self, contents: &[u8]) -> Result<C, VersionError> {
        let (version, data) = split(contents);
        match version.cmp(&C::version()) {
            Ordering::Less => C::convert(Stored {
                format: &self.0,
                version,
                data,
            }),
            Ordering::Equal => self.0.deserialize_owned(data).map_err(VersionError::new),
            Ordering::Greater => Err(VersionError::newer(version, C::version())),
        }
    }

    fn deserialize_from<R: Read>(&self, mut reader: R) -> Result<C, VersionError> {
        let mut contents = Vec::new();
        reader.read_to_end(&mut contents)?;
        self.deserialize_owned(&contents)
    }
}

/// An error of reading or writing versioned contents.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct VersionError(String);

impl VersionError {
    fn new(error: impl Display) -> Self {
        Self(error.to_string())
    }

    /// Contents of a version after `known`, the latest one of this program.
    #[cold]
    pub(crate) fn newer(version: u16, known: u16) -> Self {
        Self(format!(
            "a newer program wrote it, as version {version}; this program reads versions up to \
             {known} and leaves it as it is"
        ))
    }
}

impl From<io::Error> for VersionError {
    fn from(error: io::Error) -> Self {
        Self::new(error)
    }
}
