//! The typed entries of a view (a map/reduce index): a key and a value, with or without the header of the document that
//! emitted them.

use crate::value::document::{CollectionHeader, Header};

/// A key and a value that a document emitted.
#[derive(Eq, PartialEq, Debug)]
pub struct Map<K = (), V = ()> {
    /// The header of the document.
    pub source: Header,
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
}

impl<K, V> Map<K, V> {
    /// Returns the mapping.
    pub const fn new(source: Header, key: K, value: V) -> Self {
        Self { source, key, value }
    }
}

/// A key and a value that a document of a known collection emitted.
#[derive(Eq, PartialEq, Debug)]
pub struct CollectionMap<PrimaryKey, K = (), V = ()> {
    /// The header of the document.
    pub source: CollectionHeader<PrimaryKey>,
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
}

/// A key and a value.
#[derive(Clone, Eq, PartialEq, Debug)]
pub struct MappedValue<K, V> {
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
}

impl<K, V> MappedValue<K, V> {
    /// Returns the pair.
    pub const fn new(key: K, value: V) -> Self {
        Self { key, value }
    }
}
