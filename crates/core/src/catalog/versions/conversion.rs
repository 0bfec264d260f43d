//! The chain of conversions from a previous document version to the current type. Only the derive uses it.
#![allow(clippy::missing_errors_doc)]

use transmog::OwnedDeserializer;

use super::VersionError;

/// The previous versions of a collection. The derive implements it.
pub trait Previous<F>: Sized {
    /// Reads contents of a previous version, and converts them.
    fn convert(stored: Stored<'_, F>) -> Result<Self, VersionError>;
}

/// A type that the next version of a collection can be made of.
#[diagnostic::on_unimplemented(
    message = "documents of type `{Self}` cannot be converted into the next version, `{Next}`",
    label = "no conversion into `{Next}`",
    note = "write it: `impl From<{Self}> for {Next} {{ .. }}`"
)]
pub trait IntoNext<Next> {
    /// Converts the contents.
    fn into_next(self) -> Next;
}

#[diagnostic::do_not_recommend]
impl<T: Into<Next>, Next> IntoNext<Next> for T {
    fn into_next(self) -> Next {
        self.into()
    }
}

/// The conversion of one version into the next one.
pub fn convert<T: IntoNext<Next>, Next>(previous: T) -> Next {
    previous.into_next()
}

/// Contents of a previous version.
pub struct Stored<'a, F> {
    pub(super) format: &'a F,
    pub(super) version: u16,
    pub(super) data: &'a [u8],
}

impl<'a, F> Stored<'a, F> {
    /// Begins with the oldest version that there is a type for.
    pub fn oldest<T>(self, version: u16) -> Result<Conversion<'a, F, T>, VersionError>
    where
        F: OwnedDeserializer<T>,
    {
        Ok(Conversion {
            contents: self.read(version)?,
            version,
            stored: self,
        })
    }

    /// The error for a version without a type.
    pub fn retired(&self) -> VersionError {
        let version = self.version;
        VersionError::new(format_args!(
            "it is of version {version}, whose type this program does not have any more: put it back into `previous = [..]`"
        ))
    }

    fn read<T>(&self, version: u16) -> Result<Option<T>, VersionError>
    where
        F: OwnedDeserializer<T>,
    {
        if self.version != version {
            return Ok(None);
        }
        let read = self.format.deserialize_owned(self.data);
        let read =
            read.map_err(|error| VersionError::new(format_args!("as version {version}: {error}")))?;
        Ok(Some(read))
    }
}

/// A conversion in progress. It holds a value if the stored version is `version` or older.
pub struct Conversion<'a, F, T> {
    stored: Stored<'a, F>,
    version: u16,
    contents: Option<T>,
}

impl<'a, F, T> Conversion<'a, F, T> {
    /// Converts to the next version.
    pub fn then<Next>(self, convert: fn(T) -> Next) -> Result<Conversion<'a, F, Next>, VersionError>
    where
        F: OwnedDeserializer<Next>,
    {
        let version = self.version + 1;
        let contents = match self.contents {
            Some(contents) => Some(convert(contents)),
            None => self.stored.read(version)?,
        };
        Ok(Conversion {
            stored: self.stored,
            version,
            contents,
        })
    }

    /// Converts to the current version.
    pub fn last<C>(self, convert: fn(T) -> C) -> Result<C, VersionError> {
        let contents = self.contents.map(convert);
        contents.ok_or_else(|| self.stored.retired())
    }
}
