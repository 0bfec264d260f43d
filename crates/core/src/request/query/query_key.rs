//! The key filter of a view query, typed ([`QueryKey`]) and encoded ([`SerializedQueryKey`]).

use std::borrow::Borrow;
use std::ops::Deref;

use arc_bytes::serde::Bytes;
use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

use crate::value::key::range::{Bound, MaybeOwned, Range, RangeRef};
use crate::value::key::{ByteRange, ByteSource, CompositeKeyError, Key, KeyEncoding, KeyLayout};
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
    /// Entries whose encoded key lies in this range. An encoding error is deferred until the query runs.
    Encoded(Result<Range<Bytes>>),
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
            Self::Encoded(range) => Self::Encoded(range.clone()),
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
            Self::Range(range) => {
                let range = range.as_ord_bytes().map_err(Error::key_serialization)?;
                range.check_direction(&<KOwned as KeyEncoding>::layout)?;
                Ok(SerializedQueryKey::Range(range))
            }
            Self::Multiple(keys) => keys
                .iter()
                .map(|key| encode(&**key))
                .try_collect_vec()
                .map(SerializedQueryKey::Multiple),
            Self::Encoded(range) => range.clone().map(SerializedQueryKey::Range),
        }
    }
}

impl<KOwned> QueryKey<'_, KOwned> {
    /// Matches the composite keys that begin with the encoded fields `prefix`, and whose next field lies in `next`.
    pub(crate) fn after_prefix<Next: KeyEncoding, Given: KeyEncoding<Next>>(
        prefix: &Result<Vec<u8>, CompositeKeyError>,
        next: &Range<Given>,
    ) -> Self {
        let prefix = prefix.as_ref().map_err(Error::key_serialization);
        Self::Encoded(prefix.and_then(|prefix| {
            let next = next
                .map_ref(|field| field)
                .map_result(encode::<Next, Given>)?;
            next.check_direction(&Next::layout)?;
            Ok(composite_range(prefix, &next, Next::LENGTH))
        }))
    }
}

fn composite_range(prefix: &[u8], next: &Range<Bytes>, length: Option<usize>) -> Range<Bytes> {
    let Range { start, end } = next.map_ref(|bytes| &bytes[..]);
    let range = ByteRange::new((start.into(), end.into())).after_prefix(prefix, length);
    range
        .finish()
        .unwrap_or_else(|| Range::from(..Vec::new()))
        .map(Bytes)
}

impl<T: Deref<Target: AsRef<[u8]>>> Range<T> {
    /// Refuses a range of encoded keys that is empty because it ascends in a descending field.
    #[doc(hidden)]
    pub fn check_direction(&self, layout: &dyn Fn() -> KeyLayout) -> Result<()> {
        if let Bound::Included(start) | Bound::Excluded(start) = &self.start
            && let Bound::Included(end) | Bound::Excluded(end) = &self.end
            && start.as_ref() > end.as_ref()
            && has_descending_field(&layout())
        {
            return Err(Error::invalid_request(
                "the range ends before it starts: a descending field runs from its greatest value \
                 to its least",
            ));
        }
        Ok(())
    }
}

fn has_descending_field(layout: &KeyLayout) -> bool {
    match layout {
        KeyLayout::Composite(fields) => fields
            .iter()
            .any(|field| has_descending_field(&field.layout)),
        layout => matches!(layout, KeyLayout::Descending(_)),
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
                .try_collect_vec()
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
