//! [`OneOrMany`]: a list that needs no allocation for a single item.

use std::ops::{Deref, DerefMut};
use std::slice;

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A list that may hold one item inline. Both forms are serialized as a sequence.
#[derive(Clone, Debug)]
pub enum OneOrMany<T> {
    /// One item.
    One(T),
    /// Any number of items, including one.
    Many(Vec<T>),
}

impl<T> OneOrMany<T> {
    /// Returns the items.
    pub fn into_vec(self) -> Vec<T> {
        match self {
            Self::One(item) => vec![item],
            Self::Many(items) => items,
        }
    }

    /// Returns the last item.
    #[inline]
    pub fn into_last(self) -> Option<T> {
        match self {
            Self::One(item) => Some(item),
            Self::Many(mut items) => items.pop(),
        }
    }
}

impl<T> Default for OneOrMany<T> {
    fn default() -> Self {
        Self::Many(Vec::new())
    }
}

impl<T> FromIterator<T> for OneOrMany<T> {
    #[inline]
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut items = items.into_iter().fuse();
        match [items.next(), items.next()] {
            [Some(only), None] => Self::One(only),
            first => Self::Many(first.into_iter().flatten().chain(items).collect_vec()),
        }
    }
}

impl<T> Deref for OneOrMany<T> {
    type Target = [T];

    #[inline]
    fn deref(&self) -> &[T] {
        match self {
            Self::One(item) => slice::from_ref(item),
            Self::Many(items) => items,
        }
    }
}

impl<T> DerefMut for OneOrMany<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut [T] {
        match self {
            Self::One(item) => slice::from_mut(item),
            Self::Many(items) => items,
        }
    }
}

impl<'a, T> IntoIterator for &'a OneOrMany<T> {
    type Item = &'a T;
    type IntoIter = slice::Iter<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<T: Serialize> Serialize for OneOrMany<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for OneOrMany<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Vec::deserialize(from).map(Self::Many)
    }
}
