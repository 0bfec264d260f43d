//! The `Emit` trait, with which a view's map function creates the index entries of a document.

use crate::Result;
use crate::value::document::{CollectionHeader, Header};
use crate::value::key::Key;
use crate::value::mapping::{Map, Mappings};

/// Makes mappings of a document.
pub trait Emit {
    /// Emits the document without key or value.
    ///
    /// # Errors
    ///
    /// As [`emit_key_and_value`](Self::emit_key_and_value).
    fn emit(&self) -> Result<Mappings<(), ()>> {
        self.emit_key_and_value((), ())
    }

    /// Emits the document if `condition` holds, without key or value.
    ///
    /// # Errors
    ///
    /// As [`emit_key_and_value`](Self::emit_key_and_value).
    fn emit_if(&self, condition: bool) -> Result<Mappings<(), ()>> {
        if condition {
            self.emit()
        } else {
            Ok(Mappings::default())
        }
    }

    /// Emits the document under `key`.
    ///
    /// # Errors
    ///
    /// As [`emit_key_and_value`](Self::emit_key_and_value).
    fn emit_key<K>(&self, key: K) -> Result<Mappings<K, ()>> {
        self.emit_key_and_value(key, ())
    }

    /// Emits `value` without key.
    ///
    /// # Errors
    ///
    /// As [`emit_key_and_value`](Self::emit_key_and_value).
    fn emit_value<Value>(&self, value: Value) -> Result<Mappings<(), Value>> {
        self.emit_key_and_value((), value)
    }

    /// Emits `value` under `key`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`](crate::Error::Other) of origin `key serialization` if the document's id cannot be encoded.
    fn emit_key_and_value<K, Value>(&self, key: K, value: Value) -> Result<Mappings<K, Value>>;
}

impl Emit for Header {
    fn emit_key_and_value<K, Value>(&self, key: K, value: Value) -> Result<Mappings<K, Value>> {
        Ok(Mappings::Simple(Some(Map::new(self.clone(), key, value))))
    }
}

impl<PrimaryKey: for<'k> Key<'k>> Emit for CollectionHeader<PrimaryKey> {
    fn emit_key_and_value<K, Value>(&self, key: K, value: Value) -> Result<Mappings<K, Value>> {
        Header::try_from(self)?.emit_key_and_value(key, value)
    }
}
