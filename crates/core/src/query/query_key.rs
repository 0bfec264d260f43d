//! The key filter of a view query, typed ([`QueryKey`]) and encoded ([`SerializedQueryKey`]).

use std::borrow::Borrow;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::key::range::{Bound, MaybeOwned, Range, RangeRef};
use crate::key::{ByteSource, Key, KeyEncoding, prefix_end};
use crate::{Error, Result};

/// A filter of the entries of a view by their keys.
#[derive(Debug)]
pub enum QueryKey<'k, KOwned, KBorrowed: ?Sized = KOwned> {
    /// Entries with this key.
    Matches(MaybeOwned<'k, KOwned, KBorrowed>),
    /// Entries with a key in this range.
    Range(RangeRef<'k, KOwned, KBorrowed>),
    /// Entries with one of these keys.
    Multiple(Vec<MaybeOwned<'k, KOwned, KBorrowed>>),
    /// Entries whose encoded key starts with these bytes. An encoding error is deferred until the query runs.
    Start(Result<Bytes>),
}

/// A [`QueryKey`] with its keys encoded.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SerializedQueryKey {
    /// Entries with this key.
    Matches(Bytes),
    /// Entries with a key in this range.
    Range(Range<Bytes>),
    /// Entries with one of these keys.
    Multiple(Vec<Bytes>),
}

impl<KOwned: Clone, KBorrowed: ?Sized> Clone for QueryKey<'_, KOwned, KBorrowed> {
    fn clone(&self) -> Self {
        match self {
            Self::Matches(key) => Self::Matches(key.clone()),
            Self::Range(range) => Self::Range(range.clone()),
            Self::Multiple(keys) => Self::Multiple(keys.clone()),
            Self::Start(start) => Self::Start(start.clone()),
        }
    }
}

impl<KOwned, KBorrowed> QueryKey<'_, KOwned, KBorrowed>
where
    KBorrowed: KeyEncoding<KOwned> + PartialEq + ?Sized,
    KOwned: for<'k> Key<'k> + Borrow<KBorrowed> + PartialEq<KBorrowed>,
{
    /// Encodes the keys.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Other`] with the origin `key serialization` if a key cannot be encoded.
    pub fn serialized(&self) -> Result<SerializedQueryKey> {
        match self {
            Self::Matches(key) => encode(&**key).map(SerializedQueryKey::Matches),
            Self::Range(range) => range
                .as_ord_bytes()
                .map(SerializedQueryKey::Range)
                .map_err(Error::key_serialization),
            Self::Multiple(keys) => keys
                .iter()
                .map(|key| encode(&**key))
                .collect::<Result<_, _>>()
                .map(SerializedQueryKey::Multiple),
            Self::Start(start) => {
                let start = start.clone()?;
                Ok(SerializedQueryKey::Range(Range {
                    end: prefix_end(&start)
                        .map_or(Bound::Unbounded, |end| Bound::Excluded(Bytes(end))),
                    start: Bound::Included(start),
                }))
            }
        }
    }
}

impl SerializedQueryKey {
    /// Decodes the keys.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Other`] with the origin `key serialization` if a key is not a `K`.
    pub fn deserialized<K: for<'k> Key<'k> + PartialEq>(&self) -> Result<QueryKey<'static, K>> {
        match self {
            Self::Matches(key) => decode(key).map(QueryKey::Matches),
            Self::Range(range) => range
                .deserialize()
                .map(|range| QueryKey::Range(RangeRef::owned(range)))
                .map_err(Error::key_serialization),
            Self::Multiple(keys) => keys
                .iter()
                .map(decode)
                .collect::<Result<_, _>>()
                .map(QueryKey::Multiple),
        }
    }
}

fn encode<KOwned, KBorrowed: KeyEncoding<KOwned> + ?Sized>(key: &KBorrowed) -> Result<Bytes> {
    let bytes = key.as_ord_bytes().map_err(Error::key_serialization)?;
    Ok(Bytes(bytes.into_owned()))
}

fn decode<K: for<'k> Key<'k>>(bytes: &Bytes) -> Result<MaybeOwned<'static, K>> {
    K::from_ord_bytes(ByteSource::Ephemeral(bytes))
        .map(MaybeOwned::Owned)
        .map_err(Error::key_serialization)
}
