//! `NamedReference`: an argument type that identifies a document, such as a user or a role, by either its unique name
//! or its id.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::Result;
use crate::value::document::{BorrowedDocument, DocumentId};
use crate::value::key::Key;

/// A document named by its name, its encoded id or its primary key.
#[derive(Clone, Eq, PartialEq, Debug, Serialize, Deserialize)]
#[must_use]
pub enum NamedReference<'a, Id> {
    /// By name.
    Name(Cow<'a, str>),
    /// By encoded primary key.
    Id(DocumentId),
    /// By primary key.
    Key(Id),
}

/// A value that converts to a [`NamedReference`].
pub trait Nameable<'a, Id> {
    /// Returns the reference.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization` if a primary key cannot be encoded.
    fn name(self) -> Result<NamedReference<'a, Id>>;
}

impl<Id: for<'k> Key<'k>> NamedReference<'_, Id> {
    /// Returns a reference that borrows nothing.
    pub fn into_owned(self) -> NamedReference<'static, Id> {
        match self {
            Self::Name(name) => NamedReference::Name(Cow::Owned(name.into_owned())),
            Self::Id(id) => NamedReference::Id(id),
            Self::Key(key) => NamedReference::Key(key),
        }
    }
}

impl<'a, Id> Nameable<'a, Id> for NamedReference<'a, Id> {
    fn name(self) -> Result<Self> {
        Ok(self)
    }
}

impl<'a, Id: Clone> Nameable<'a, Id> for &'a NamedReference<'a, Id> {
    fn name(self) -> Result<NamedReference<'a, Id>> {
        Ok(self.clone())
    }
}

/// Implements `From` and `Nameable` for an infallible conversion.
macro_rules! reference_from {
    ($([$($generics:tt)*] $type:ty, |$this:ident| $reference:expr;)*) => { $(
        impl<'a, $($generics)* Id> From<$type> for NamedReference<'a, Id> {
            fn from($this: $type) -> Self {
                $reference
            }
        }

        impl<'a, $($generics)* Id> Nameable<'a, Id> for $type {
            fn name(self) -> Result<NamedReference<'a, Id>> {
                Ok(NamedReference::from(self))
            }
        }
    )* };
}
reference_from! {
    [] &'a str, |name| Self::Name(Cow::Borrowed(name));
    [] &'a String, |name| Self::Name(Cow::Borrowed(name));
    [] String, |name| Self::Name(Cow::Owned(name));
    [] DocumentId, |id| Self::Id(id);
    ['b,] &'a BorrowedDocument<'b>, |document| Self::Id(document.header.id.clone());
}

impl<'a> Nameable<'a, Self> for u64 {
    fn name(self) -> Result<NamedReference<'a, Self>> {
        Ok(NamedReference::Key(self))
    }
}
