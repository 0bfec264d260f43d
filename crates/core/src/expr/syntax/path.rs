//! Paths to the fields of a document, and their text form.

use std::fmt::{self, Display};
use std::sync::Arc;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use super::Expression;
use crate::value::names::CollectionName;

/// The steps from a document to a value: one of its own, one of a related document, or a computed one. The empty path is the
/// document itself.
pub type Path = Vec<Segment>;

/// A step of a [`Path`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Segment {
    /// A field of a struct, a key of a map, or a variant of an enum, under the name that serde gives it.
    Name(String),
    /// An element of a list or tuple, or an integer key of a map. In a list, -1 is the last element.
    Index(i64),
    /// Any other key of a map, in the [default format](crate::serialization).
    Key(Bytes),
    /// A part of a Rust type that is not serialized under its name: a flattened field, the content of a newtype, or a variant of
    /// an enum with `tag` or `untagged`. As text, `::name`.
    Member(String),
    /// The document's id. It can only be the first step. As text, `$id`.
    Id,
    /// The text in lower case, by [`lowercase`](crate::key::lowercase). It can only be the last step. As text, `lower(path)`.
    Lower,
    /// The number of elements of a list or map, or of bytes of a text. It can only be the last step. As text, `len(path)`.
    Length,
    /// The document of this collection that a reference names. The next step is again a first one. Text does not spell it.
    Target(Arc<CollectionName>),
    /// Each element of a list, as a key of groups. As text, `each(path)`.
    Each,
    /// A computed value. It can only be the first step.
    #[doc(hidden)]
    Compute(Arc<Expression>),
}

impl Segment {
    /// Whether it leads beyond the fields of the document.
    #[doc(hidden)]
    #[inline]
    pub const fn is_derived(&self) -> bool {
        matches!(self, Self::Target(_) | Self::Each | Self::Compute(_))
    }

    /// Returns about the number of bytes that looking it up examines.
    pub(crate) fn size(&self) -> usize {
        match self {
            Self::Name(name) | Self::Member(name) => name.len().max(4),
            Self::Key(key) => key.len(),
            _ => 4,
        }
    }
}

impl From<&str> for Segment {
    fn from(name: &str) -> Self {
        Self::Name(name.to_owned())
    }
}

/// Displays a path as filters spell it. The alternate form, `{:#}`, always begins with `@` or `$id`.
#[derive(Clone, Copy, Debug)]
pub struct DisplayPath<'a>(pub &'a [Segment]);

impl Display for DisplayPath<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for segment in self.0.iter().rev() {
            match segment {
                Segment::Lower => f.write_str("lower(")?,
                Segment::Length => f.write_str("len(")?,
                Segment::Each => f.write_str("each(")?,
                _ => {}
            }
        }
        let is_bare = |name| is_identifier(name) && !matches!(name, "true" | "false" | "null");
        let (first, rest) = match self.0 {
            [Segment::Id, rest @ ..] => ("$id", rest),
            [Segment::Compute(expression), rest @ ..] => {
                write!(f, "{expression}")?;
                ("", rest)
            }
            [Segment::Name(name), rest @ ..] if is_bare(name) && !f.alternate() => (&**name, rest),
            all => ("@", all),
        };
        f.write_str(first)?;
        rest.iter().try_for_each(|segment| match segment {
            Segment::Name(name) if is_identifier(name) => write!(f, ".{name}"),
            Segment::Name(name) => write!(f, "[{}]", Quoted(name)),
            Segment::Index(index) => write!(f, "[{index}]"),
            Segment::Key(key) => match crate::value::serialization::Value::from_slice(key) {
                Ok(key) => write!(f, "[{key}]"),
                Err(_) => f.write_str("[?]"),
            },
            Segment::Member(name) if is_identifier(name) => write!(f, "::{name}"),
            Segment::Member(name) => write!(f, "::{}", Quoted(name)),
            Segment::Id => f.write_str(".$id"),
            Segment::Lower | Segment::Length | Segment::Each => f.write_str(")"),
            Segment::Target(_) => Ok(()),
            Segment::Compute(expression) => write!(f, ".{expression}"),
        })
    }
}

pub(super) fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && name
            .chars()
            .all(|letter| letter.is_alphanumeric() || letter == '_')
}

/// Displays text as a JSON string.
pub(crate) struct Quoted<'a>(pub &'a str);

impl Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("\"")?;
        for letter in self.0.chars() {
            match letter {
                '"' | '\\' => write!(f, "\\{letter}")?,
                _ if letter.is_control() => write!(f, "\\u{:04x}", u32::from(letter))?,
                _ => write!(f, "{letter}")?,
            }
        }
        f.write_str("\"")
    }
}
