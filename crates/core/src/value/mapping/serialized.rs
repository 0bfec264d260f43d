//! The results of view queries in serialized form: index entries and aggregates as bytes, before they are decoded to
//! the view's types.

use std::collections::BTreeMap;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::value::document::{DocumentId, Header, OwnedDocument};
use crate::{Error, Result};

/// A mapping with encoded key and value.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Serialized {
    /// The header of the document.
    pub source: Header,
    /// The encoded key.
    pub key: Bytes,
    /// The serialized value.
    pub value: Bytes,
}

/// Mappings with encoded keys and values, and each of their documents once.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct MappedSerializedDocuments {
    /// The mappings, in the order of the query.
    pub mappings: Vec<Serialized>,
    /// The documents that emitted them.
    pub documents: BTreeMap<DocumentId, OwnedDocument>,
}

/// An encoded key and a serialized value.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MappedSerializedValue {
    /// The encoded key.
    pub key: Bytes,
    /// The serialized value.
    pub value: Bytes,
}

impl MappedSerializedValue {
    /// Returns the one group of a reduction without grouping.
    #[doc(hidden)]
    pub fn ungrouped(value: Vec<u8>) -> Vec<Self> {
        vec![Self {
            key: Bytes::default(),
            value: value.into(),
        }]
    }

    /// The inverse of [`ungrouped`](Self::ungrouped).
    #[doc(hidden)]
    pub fn total(mut groups: Vec<Self>) -> Result<Vec<u8>> {
        let only = groups.pop().map(|group| group.value.into_vec());
        only.ok_or_else(|| Error::protocol("the reduction has no value"))
    }
}
