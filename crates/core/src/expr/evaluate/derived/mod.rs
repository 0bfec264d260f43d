//! Derived columns: values that are computed, or that belong to related documents or to a group.
//!
//! Such a column has the type of its value like any other, and can always be `None`. So comparisons, orders, groups and aggregates
//! need not tell it from a field.

mod bind;
mod evaluate;
mod groups;
mod links;
mod memo;
mod numeric;
#[cfg(feature = "json")]
mod resolve;
mod time;

use std::sync::Arc;

pub use self::evaluate::element_keys;
pub use self::groups::GroupBinder;
pub(crate) use self::links::Links;
pub(super) use self::memo::Memo;
pub use self::memo::bytes_of;
pub(super) use self::numeric::Class;
pub use self::numeric::Numeric;
use self::time::{Period, Time};
use super::location::Location;
use super::{Column, Contents, Predicate, Source};
use crate::Result;
use crate::expr::reflect::Levels;
use crate::expr::syntax::{Aggregate, Function, Referrers};
use crate::value::names::CollectionName;
use crate::value::serialization::Value;

/// The documents that joins read: those that the caller may see, in the snapshot of the query.
#[allow(clippy::missing_errors_doc)] // They are those of a query.
pub trait Related {
    /// Calls `visit` with a document, unless it is missing, expired or hidden.
    fn read(
        &self,
        collection: &CollectionName,
        id: &[u8],
        visit: &mut dyn FnMut(Contents<'_>) -> Result<()>,
    ) -> Result<()>;

    /// Returns an aggregate of the documents that refer to `id`.
    fn aggregate(&self, referrers: &Referrers, aggregate: &Aggregate, id: &[u8]) -> Result<Value>;
}

/// The way to the value of a derived column.
#[derive(Debug)]
pub(super) enum Derived {
    Constant(Datum),
    Arithmetic(Function, Class, [Column; 2]),
    /// A number, in a class that is at least as wide.
    Convert(Class, Column),
    /// A serde value, as another type that reads it.
    Cast(Column),
    Choice(Predicate, [Column; 2]),
    Left(Column, usize),
    Period(Time, Period),
    AddSeconds(Time, Column),
    SecondsSince(Time, Time),
    /// A derived value, and a path that begins at it.
    Part(Column, Column),
    /// A list, and a path that begins at each of its elements.
    Each(Column, Column),
    Target(Target),
    Subquery(Referrers, Aggregate),
    /// A key or an aggregate of a group, by its position among both. A key that is derived has its definition.
    Input(usize, Option<Arc<Self>>),
}

/// A value of the document that a reference names.
#[derive(Debug)]
pub(super) struct Target {
    reference: Column,
    collection: Arc<CollectionName>,
    source: Arc<Source>,
    value: Column,
}

/// An evaluated value, in the form that was cheapest to get.
#[derive(Clone, Debug)]
pub(super) enum Datum {
    Null,
    Number(Numeric),
    /// Its key, with the tags of at least one option.
    Key(Vec<u8>),
    Value(Value),
}

/// The form in which a caller needs a value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Number,
    Key,
    Value,
}

impl Derived {
    /// Returns its column, without a path. The type may be unknown.
    fn of_type(self, ty: Levels) -> Column {
        self.like(Column::at(Location::new(ty.codec().map(|_| ty), true), 0))
    }

    /// Returns its column, with the type of another.
    fn like(self, other: Column) -> Column {
        Column {
            options: other.options.max(1),
            id: None,
            stored: None,
            derived: Some(Arc::new(self)),
            ..other
        }
    }
}

impl Column {
    /// Returns whether the value is no field of the document.
    #[inline]
    pub const fn is_derived(&self) -> bool {
        self.derived.is_some()
    }

    /// Returns whether it stands for each element of a list. Its value is then a list, and its key has [all of theirs](element_keys).
    #[inline]
    pub fn is_each(&self) -> bool {
        matches!(self.derived.as_deref(), Some(Derived::Each(..)))
    }

    /// Returns the reference on whose target alone the value depends.
    pub fn reference(&self) -> Option<&Self> {
        match self.derived.as_deref()? {
            Derived::Target(target) => Some(&target.reference),
            _ => None,
        }
    }

    /// Returns whether it is a period or a prefix of another column, and so follows its order.
    pub fn is_rounded(&self, other: &Self) -> bool {
        match self.derived.as_deref() {
            Some(Derived::Left(column, _) | Derived::Period(Time { column, .. }, _)) => {
                column.path() == other.path()
            }
            _ => false,
        }
    }

    /// Returns a key without the tags of its options, unless it is that of `None`.
    #[inline]
    pub fn bare_key<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        let (tags, bare) = key.split_at_checked(self.options)?;
        tags.last().is_none_or(|tag| *tag != 0).then_some(bare)
    }

    /// Returns the way in which a document yields the value.
    fn definition(&self) -> Option<&Derived> {
        match self.derived.as_deref()? {
            Derived::Input(_, key) => key.as_deref(),
            derived => Some(derived),
        }
    }

    /// Whether it chooses among constants that are neither numbers nor text, such as variants.
    pub(super) fn is_choice_of_unknown_type(&self) -> bool {
        match self.definition() {
            Some(Derived::Constant(_)) => !self.is_key() && !self.slots().is_known(),
            Some(Derived::Choice(_, both)) => both.iter().all(Self::is_choice_of_unknown_type),
            _ => false,
        }
    }

    /// Makes a derived column yield serde values.
    pub(super) fn forget_type(&mut self) {
        let mut location = Location::new(None, true);
        (location.slots, location.path) = (self.slots().into_owned(), self.path().to_vec());
        *self = Self {
            derived: self.derived.take(),
            ..Self::at(location, 0)
        };
    }
}
