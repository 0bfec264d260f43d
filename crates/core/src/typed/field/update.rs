//! `FieldUpdate`: a typed update, and the methods of paths that make one.

use std::marker::PhantomData;
use std::ops::{BitAnd, BitAndAssign};

use super::{Constant, Field, List, Map, Numeric, Operand};
use crate::expr::syntax::{Edit, Segment, Update};

/// Changes to the fields of a document `C`. `&` joins them, and they are applied in order. The default changes nothing.
#[must_use]
pub struct FieldUpdate<C>(Update, PhantomData<fn(C)>);

crate::support::debug_fields!([C] self => FieldUpdate<C> { changes: self.0.changes });

impl<C> FieldUpdate<C> {
    /// Returns the untyped update.
    #[doc(hidden)]
    pub fn into_update(self) -> Update {
        self.0
    }
}

/// The update is checked when it runs.
impl<C> From<Update> for FieldUpdate<C> {
    fn from(update: Update) -> Self {
        Self(update, PhantomData)
    }
}

impl<C> Default for FieldUpdate<C> {
    fn default() -> Self {
        Update::default().into()
    }
}

impl<C> Clone for FieldUpdate<C> {
    fn clone(&self) -> Self {
        self.0.clone().into()
    }
}

impl<C> BitAnd for FieldUpdate<C> {
    type Output = Self;

    fn bitand(self, next: Self) -> Self {
        (self.0 & next.0).into()
    }
}

impl<C> BitAndAssign for FieldUpdate<C> {
    fn bitand_assign(&mut self, mut next: Self) {
        self.0.changes.append(&mut next.0.changes);
    }
}

#[allow(clippy::needless_pass_by_value)] // References are constants too.
impl<C, T, P: AsRef<[Segment]>> Field<C, T, P> {
    fn edit(&self, edit: Edit) -> FieldUpdate<C> {
        Update::field(self.path(), edit).into()
    }

    /// Replaces the value, or inserts the entry of a map. The new one may be computed: `b.price.set(b.slots * b.court.price)`.
    /// As in SQL, that reads the documents as they were before the whole update.
    pub fn set(&self, value: impl Operand<C, T>) -> FieldUpdate<C> {
        self.edit(value.to_untyped().map_or_else(Edit::Assign, Edit::Set))
    }

    /// Adds to a number. `None` and a missing entry of a map count as 0. The update fails if the result does not fit the type.
    pub fn increment(&self, amount: impl Constant<T>) -> FieldUpdate<C>
    where
        T: Numeric,
    {
        self.edit(Edit::Increment(amount.to_literal()))
    }

    /// Subtracts from a number, like [`increment`](Self::increment).
    pub fn decrement(&self, amount: impl Constant<T>) -> FieldUpdate<C>
    where
        T: Numeric,
    {
        self.edit(Edit::Decrement(amount.to_literal()))
    }

    /// Appends an element to a list, or inserts it into a set.
    pub fn push(&self, element: impl Constant<T::Part>) -> FieldUpdate<C>
    where
        T: List,
    {
        self.edit(Edit::Push(element.to_literal()))
    }

    /// Removes all equal elements from a list or set.
    pub fn remove(&self, element: impl Constant<T::Part>) -> FieldUpdate<C>
    where
        T: List,
    {
        self.edit(Edit::Remove(element.to_literal()))
    }

    /// Removes an entry from a map, if it is there.
    pub fn remove_key(&self, key: impl Constant<T::Key>) -> FieldUpdate<C>
    where
        T: Map,
    {
        self.get(key).edit(Edit::Unset)
    }
}
