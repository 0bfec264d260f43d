//! [`Cell`]: one value of a table row, before it has the type of a field.

use std::fmt::{self, Display};

/// A value in a row of a table.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Cell<'a> {
    /// No value: the document lacks the field.
    Missing,
    /// SQL's `NULL`.
    Null,
    /// An integer.
    Integer(i64),
    /// A floating-point number.
    Real(f64),
    /// Text.
    Text(&'a str),
    /// Bytes.
    Blob(&'a [u8]),
    /// A value in JSON.
    Json(&'a str),
    /// A value in MongoDB's Extended JSON.
    ExtendedJson(&'a str),
    /// A cell of a format without types, such as CSV. An empty one is null or empty text.
    Untyped(&'a str),
}

impl Cell<'_> {
    /// Returns the size of the value.
    pub(crate) const fn bytes(self) -> usize {
        match self {
            Self::Missing | Self::Null => 0,
            Self::Integer(_) | Self::Real(_) => 8,
            Self::Blob(bytes) => bytes.len(),
            Self::Text(text)
            | Self::Json(text)
            | Self::ExtendedJson(text)
            | Self::Untyped(text) => text.len(),
        }
    }

    /// Returns whether the cell holds no information.
    pub(crate) fn is_null(self) -> bool {
        matches!(self, Self::Missing | Self::Null | Self::Untyped(""))
    }
}

/// Formats the start of the value, for error messages.
impl Display for Cell<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const CHARACTERS_MAX: usize = 60;
        match self {
            Self::Missing | Self::Untyped("") => f.write_str("an empty cell"),
            Self::Null => f.write_str("NULL"),
            Self::Integer(number) => write!(f, "{number}"),
            Self::Real(number) => write!(f, "{number:?}"),
            Self::Blob(bytes) => write!(f, "a blob of {} bytes", bytes.len()),
            Self::Text(text)
            | Self::Json(text)
            | Self::ExtendedJson(text)
            | Self::Untyped(text) => match text.char_indices().nth(CHARACTERS_MAX) {
                Some((end, _)) => write!(f, "{:?}…", &text[..end]),
                None => write!(f, "{text:?}"),
            },
        }
    }
}
