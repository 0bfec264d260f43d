//! The encoded primary key of a document.

use std::borrow::Cow;
use std::fmt::{self, Debug, Display, Write};
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::str::FromStr;
use std::sync::Arc;

use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::auth::statements::Identifier;
use crate::support::hex;
use crate::support::platform::SYSTEM_TIME_NANOS;
use crate::value::key::{ByteSource, Key, KeyEncoding};
use crate::{Error, Result};

/// A primary key as bytes, at most [`MAX_LENGTH`](Self::MAX_LENGTH) of them.
///
/// Ids compare bytewise, which matches the order of their keys. Ids of up to 30 bytes never allocate; clones of longer
/// ones share their bytes.
#[derive(Clone)]
pub struct DocumentId(Bytes);

const INLINE: usize = 30;
/// The bits of an inline id's length that are its [mark](DocumentId::set_origin).
const ORIGIN: u8 = Origin::Typed as u8 | Origin::Relayed as u8;

/// The source of the contents in an `Update` or `Overwrite`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    Raw = 0,
    /// A type of this program has serialized them.
    Typed = 1 << 6,
    /// A type has serialized them, and the operation was deserialized. So that type may be another program's.
    Relayed = 1 << 7,
}

#[derive(Clone)]
enum Bytes {
    Inline { length: u8, bytes: [u8; INLINE] },
    Shared { origin: Origin, bytes: Arc<[u8]> },
}

/// A text that is not hexadecimal.
#[derive(Debug, thiserror::Error)]
#[error("invalid hexadecimal")]
pub struct InvalidHexadecimal;

impl DocumentId {
    /// The greatest number of bytes in an id.
    pub const MAX_LENGTH: usize = 65_535;

    /// Encodes `value` as the id of a document whose primary key is `PrimaryKey`.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization` if the key cannot be encoded,
    /// [`Error::DocumentIdTooLong`].
    pub fn new<PrimaryKey: for<'k> Key<'k>, PrimaryKeyRef: KeyEncoding<PrimaryKey> + ?Sized>(
        value: &PrimaryKeyRef,
    ) -> Result<Self> {
        let bytes = value.as_ord_bytes().map_err(Error::key_serialization)?;
        Self::try_from(&bytes[..])
    }

    /// Returns the id of the `u64` key `id`.
    pub fn from_u64(id: u64) -> Self {
        Self::inline(&id.to_be_bytes())
    }

    /// Returns the id of the `u32` key `id`.
    pub fn from_u32(id: u32) -> Self {
        Self::inline(&id.to_be_bytes())
    }

    #[inline]
    fn inline(source: &[u8]) -> Self {
        let mut bytes = [0; INLINE];
        bytes[..source.len()].copy_from_slice(source);
        #[allow(clippy::cast_possible_truncation)] // at most INLINE
        let length = source.len() as u8;
        Self(Bytes::Inline { length, bytes })
    }

    /// Decodes the primary key.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] of origin `key serialization` if the bytes are not such a key.
    pub fn deserialize<'k, PrimaryKey: Key<'k>>(&'k self) -> Result<PrimaryKey> {
        let key = PrimaryKey::from_ord_bytes(ByteSource::Borrowed(self))
            .map_err(Error::key_serialization)?;
        // A rounded id would name another document.
        if const { SYSTEM_TIME_NANOS > 1 && PrimaryKey::LENGTH.is_none() }
            && key.as_ord_bytes().is_ok_and(|bytes| *bytes != **self)
            && PrimaryKey::layout().has_system_time()
        {
            return Err(Error::key_serialization(format_args!(
                "the id {self} has a time that is finer than this system's `SystemTime` \
                 ({SYSTEM_TIME_NANOS} ns): use `TimestampAsNanoseconds` in ids"
            )));
        }
        Ok(key)
    }

    /// Marks the id in an `Update` or `Overwrite` with the source of its contents.
    ///
    /// Typed writes keep unknown fields and raw ones do not, but BonsaiDb 0.5 gives both the same public commands, which have no
    /// room for the difference. Comparisons, hashes and serialization of the id ignore the mark, and it ends when the operation joins a `Write`.
    #[inline]
    pub(crate) const fn set_origin(&mut self, new: Origin) {
        match &mut self.0 {
            Bytes::Inline { length, .. } => *length = (*length & !ORIGIN) | new as u8,
            Bytes::Shared { origin, .. } => *origin = new,
        }
    }

    #[inline]
    pub(crate) const fn origin(&self) -> Origin {
        match &self.0 {
            Bytes::Inline { length, .. } if *length & ORIGIN == 0 => Origin::Raw,
            Bytes::Inline { length, .. } if *length & Origin::Typed as u8 != 0 => Origin::Typed,
            Bytes::Inline { .. } => Origin::Relayed,
            Bytes::Shared { origin, .. } => *origin,
        }
    }

    /// The bytes as text, if they are printable ASCII.
    fn printable(&self) -> Option<&str> {
        self.iter()
            .all(|byte| (32..=127).contains(byte))
            .then(|| std::str::from_utf8(self).ok())
            .flatten()
    }
}

impl Deref for DocumentId {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Bytes::Inline { length, bytes } => &bytes[..usize::from(*length & !ORIGIN)],
            Bytes::Shared { bytes, .. } => bytes,
        }
    }
}

impl Default for DocumentId {
    fn default() -> Self {
        Self::inline(&[])
    }
}

impl PartialEq for DocumentId {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for DocumentId {}

impl PartialOrd for DocumentId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for DocumentId {
    #[inline]
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        // Most ids differ in their first 16 bytes, which compare without a call to `memcmp`. Zeros follow a shorter id.
        if let (Bytes::Inline { bytes: one, .. }, Bytes::Inline { bytes: other, .. }) =
            (&self.0, &other.0)
            && let (Some(one), Some(other)) = (one.first_chunk(), other.first_chunk())
            && one != other
        {
            return u128::from_be_bytes(*one).cmp(&u128::from_be_bytes(*other));
        }
        (**self).cmp(&**other)
    }
}

impl Hash for DocumentId {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

impl TryFrom<&[u8]> for DocumentId {
    type Error = Error;

    #[inline]
    fn try_from(bytes: &[u8]) -> Result<Self> {
        if bytes.len() <= INLINE {
            Ok(Self::inline(bytes))
        } else if bytes.len() <= Self::MAX_LENGTH {
            Ok(Self(Bytes::Shared {
                origin: Origin::Raw,
                bytes: bytes.into(),
            }))
        } else {
            Err(Error::DocumentIdTooLong)
        }
    }
}

impl TryFrom<Cow<'_, [u8]>> for DocumentId {
    type Error = Error;

    fn try_from(bytes: Cow<'_, [u8]>) -> Result<Self> {
        Self::try_from(&*bytes)
    }
}

impl<const N: usize> TryFrom<[u8; N]> for DocumentId {
    type Error = Error;

    fn try_from(bytes: [u8; N]) -> Result<Self> {
        Self::try_from(&bytes[..])
    }
}

crate::support::impl_from! { for Identifier<'a>:
    ['a] |id: DocumentId| Identifier::from(id.to_vec());
    ['a] |id: &'a DocumentId| Identifier::from(&**id);
}

impl<'k> Key<'k> for DocumentId {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        Self::try_from(bytes.as_ref())
    }
}

crate::value::key::basic::basic_encoding!(
    [K: for<'k> Key<'k>] DocumentId => K,
    Bytes,
    None,
    Error,
    |this| Ok(Cow::Borrowed(this))
);

impl Serialize for DocumentId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self)
    }
}

impl<'de> Deserialize<'de> for DocumentId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(IdVisitor)
    }
}

struct IdVisitor;

impl<'de> Visitor<'de> for IdVisitor {
    type Value = DocumentId;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bytes of a document id")
    }

    fn visit_bytes<E: serde::de::Error>(self, bytes: &[u8]) -> Result<Self::Value, E> {
        DocumentId::try_from(bytes).map_err(E::custom)
    }

    fn visit_seq<A: serde::de::SeqAccess<'de>>(self, mut seq: A) -> Result<Self::Value, A::Error> {
        let mut bytes = Vec::new();
        while let Some(byte) = seq.next_element()? {
            bytes.push(byte);
        }
        DocumentId::try_from(&bytes[..]).map_err(serde::de::Error::custom)
    }
}

/// Printable bytes without `$` as text; otherwise the number of leading zeros in hexadecimal
/// (nothing for none), `$`, and the other bytes in hexadecimal without a leading zero digit.
impl Display for DocumentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(text) = self.printable().filter(|text| !text.contains('$')) {
            return f.pad(text);
        }
        let zeros = self.iter().take_while(|byte| **byte == 0).count();
        if zeros > 0 {
            write!(f, "{zeros:x}")?;
        }
        f.write_char('$')?;
        let mut rest = self[zeros..].iter();
        if let Some(first) = rest.next() {
            write!(f, "{first:x}")?;
        }
        hex::write(f, rest.as_slice())
    }
}

impl Debug for DocumentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(text) = self.printable() {
            return write!(f, "DocumentId({})", text.escape_debug());
        }
        f.write_str("DocumentId(")?;
        hex::write(f, self)?;
        f.write_char(')')
    }
}

impl FromStr for DocumentId {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let Some((zeros, digits)) = text.split_once('$') else {
            return Self::try_from(text.as_bytes());
        };
        if zeros.len() > 5 {
            return Err(Error::DocumentIdTooLong);
        }
        let zeros = zeros.bytes().try_fold(0_usize, |count, digit| {
            Ok::<_, Error>(count << 4 | usize::from(hex::digit(digit).ok_or(InvalidHexadecimal)?))
        })?;
        let length = zeros + digits.len().div_ceil(2);
        if length > Self::MAX_LENGTH {
            return Err(Error::DocumentIdTooLong);
        }
        let mut bytes = vec![0; length];
        for (index, digit) in digits.bytes().rev().enumerate() {
            bytes[length - 1 - index / 2] |=
                hex::digit(digit).ok_or(InvalidHexadecimal)? << (index % 2 * 4);
        }
        Self::try_from(&bytes[..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(bytes: &[u8]) -> DocumentId {
        DocumentId::try_from(bytes).unwrap()
    }

    #[test]
    fn text_form_is_printable_text_or_zeros_and_hexadecimal() {
        for (bytes, text) in [
            (&b"hello"[..], "hello"),
            (b"", ""),
            (&[0, 0x0a, 0xaf, 0xfa], "1$aaffa"),
            (&[0x11], "$11"),
            (&[0; 63], "3f$"),
            (&42_u64.to_be_bytes(), "7$2a"),
            (&1_u128.to_be_bytes(), "f$1"),
            (b"a$b", "$612462"),
        ] {
            assert_eq!(id(bytes).to_string(), text);
            assert_eq!(text.parse::<DocumentId>().unwrap(), id(bytes), "{text}");
        }
    }

    #[test]
    fn impossible_texts_are_errors() {
        assert!(matches!(
            "123456$".parse::<DocumentId>(),
            Err(Error::DocumentIdTooLong)
        ));
        assert!(matches!(
            "ffff$1".parse::<DocumentId>(),
            Err(Error::DocumentIdTooLong)
        ));
        let Err(Error::Other { origin, .. }) = "1$xy".parse::<DocumentId>() else {
            panic!("hexadecimal expected");
        };
        assert_eq!(origin, "invalid hexadecimal");
    }

    #[test]
    fn ids_of_any_allowed_length_keep_their_bytes() {
        for length in [0, 1, 29, 30, 31, 100, DocumentId::MAX_LENGTH] {
            let bytes = vec![7; length];
            assert_eq!(&*id(&bytes), &bytes[..]);
            assert_eq!(
                id(&bytes).to_string().parse::<DocumentId>().unwrap(),
                id(&bytes)
            );
        }
        assert!(DocumentId::try_from(&vec![0; DocumentId::MAX_LENGTH + 1][..]).is_err());
        assert_eq!(size_of::<DocumentId>(), 32);
    }

    #[test]
    fn debug_shows_text_or_hexadecimal() {
        assert_eq!(format!("{:?}", id(b"a\"b")), "DocumentId(a\\\"b)");
        assert_eq!(format!("{:?}", id(&[0, 255])), "DocumentId(00ff)");
    }

    #[test]
    fn serde_round_trips_through_bytes_and_sequences() {
        let long = id(&[9; 40]);
        let bytes = crate::value::serialization::to_vec(&long).unwrap();
        assert_eq!(
            crate::value::serialization::from_slice::<DocumentId>(&bytes).unwrap(),
            long
        );
        assert_eq!(
            serde_json::from_str::<DocumentId>("[1,2]").unwrap(),
            id(&[1, 2])
        );
    }
}
