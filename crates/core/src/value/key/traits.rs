//! The two key traits. [`KeyEncoding`] turns a value into bytes that sort as the value does;
//! [`Key`] is the owned type those bytes decode to. A borrowed form such as `str` encodes *for*
//! its key type and cannot be decoded.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::{ByteSource, KeyLayout, KeyVisitor};
use crate::AnyError;

/// Encodes a value as the bytes of a key of type `K`.
///
/// Ordering the bytes must give the same order as ordering the values. Types other than `K` may
/// encode for `K` as long as they produce the bytes which the equal `K` would: this is how
/// `&str` is accepted where the key is a `String`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not encoded as a key of type `{K}` is",
    label = "no encoding for `{K}`",
    note = "pass a value of the type of the key, or one that it can be borrowed as, such as `str` \
            for `String`",
    note = "a key of several fields is a tuple of all of them; `with_first_field` and \
            `with_first_fields` take the first ones",
    note = "an index takes `Lowercase::new(text)` for `lower(..)`, and `Reverse(value)` for \
            `desc(..)`",
    note = "a type of your own derives `Key`",
    note = "wrap a type of another crate, as in `bonsaidb::core::key::TextKey<Url>`"
)]
pub trait KeyEncoding<K = Self>: Send + Sync {
    /// The error of encoding or decoding.
    type Error: AnyError;

    /// The number of bytes that every value encodes to, or `None` if values differ in length.
    ///
    /// Composite keys store fields of a fixed length without a terminator, so a wrong `Some`
    /// makes encoding them fail.
    const LENGTH: Option<usize>;

    /// Reports the parts this key is made of to `visitor`.
    fn describe<Visitor>(visitor: &mut Visitor)
    where
        Visitor: KeyVisitor;

    /// Returns the byte layout, for tools that do not know the type.
    ///
    /// The derive implements this. For a hand-written key, the default is correct if [`describe`](Self::describe)
    /// reports a built-in kind with that kind's encoding; otherwise tools show keys as bytes.
    fn layout() -> KeyLayout {
        KeyLayout::described::<Self, K>()
    }

    /// Encodes this value into bytes whose order is the order of the values.
    ///
    /// # Errors
    ///
    /// Returns an error if this value has no encoding. Each key type documents which do not.
    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error>;
}

/// A type which can be the key of a document or of a view entry.
///
/// `'k` is the lifetime of the bytes that a decoded key may borrow. Owned types implement `Key<'k>` for every `'k`.
///
/// Most keys are derived. This one is written by hand: a version number, kept in three bytes.
///
/// ```
/// use std::borrow::Cow;
///
/// use bonsaidb_core::key::{ByteSource, IncorrectByteLength, Key, KeyEncoding, KeyKind, KeyVisitor};
///
/// #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
/// struct Version([u8; 3]);
///
/// impl KeyEncoding for Version {
///     type Error = IncorrectByteLength;
///
///     const LENGTH: Option<usize> = Some(3);
///
///     fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
///         visitor.visit_type(KeyKind::Bytes);
///     }
///
///     fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
///         Ok(Cow::Borrowed(&self.0))
///     }
/// }
///
/// impl<'k> Key<'k> for Version {
///     const CAN_OWN_BYTES: bool = false;
///
///     fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
///         let bytes = <[u8; 3]>::try_from(bytes.as_ref()).map_err(|_| IncorrectByteLength)?;
///         Ok(Self(bytes))
///     }
/// }
///
/// let versions = [Version([1, 2, 0]), Version([1, 10, 0])];
/// assert!(versions[0].as_ord_bytes()? < versions[1].as_ord_bytes()?);
/// # Ok::<(), IncorrectByteLength>(())
/// ```
///
/// # Assigned ids
///
/// The first id is `first_value().next_value()`. Each later one follows the greatest id that the collection ever had, even if
/// that document was deleted. Within a closure, the ids that it has inserted itself are skipped, and count from its commit.
///
/// `next_value` must return a greater key. It may be called several times for one document, so ids can have gaps. Without the
/// two functions, `push_into` fails with `Error::DocumentPush`, unless the collection has natural or generated ids.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a key",
    label = "not a key",
    note = "a type of your own derives it: `#[derive(Key, Clone, Debug)]`",
    note = "wrap a type of another crate, as in `bonsaidb::core::key::TextKey<Url>`",
    note = "numbers, text, bytes, times and tuples of keys are keys",
    note = "the types of `uuid`, `jiff`, `time`, `chrono` and `rust_decimal` are keys with the \
            feature of that name, if their major version matches BonsaiDb's"
)]
pub trait Key<'k>: KeyEncoding<Self> + Clone + Send + Sync {
    /// True if decoding from an owned `Vec<u8>` keeps it rather than copying from it.
    const CAN_OWN_BYTES: bool;

    /// Decodes a key from bytes that [`KeyEncoding::as_ord_bytes`] returned.
    ///
    /// # Errors
    ///
    /// Returns an error if no value of this type encodes to `bytes`. Implementations must not
    /// panic, whatever the bytes, and must accept all three kinds of [`ByteSource`].
    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error>;

    /// Returns the first value of a sequence of automatically assigned keys.
    ///
    /// # Errors
    ///
    /// Returns [`NextValueError::Unsupported`] if keys of this type cannot be assigned
    /// automatically, which is the default.
    fn first_value() -> Result<Self, NextValueError> {
        Err(NextValueError::Unsupported)
    }

    /// Returns the value that follows this one in a sequence of automatically assigned keys.
    ///
    /// # Errors
    ///
    /// - [`NextValueError::Unsupported`]: keys of this type cannot be assigned automatically,
    ///   which is the default.
    /// - [`NextValueError::WouldWrap`]: this is the last value.
    fn next_value(&self) -> Result<Self, NextValueError> {
        Err(NextValueError::Unsupported)
    }
}

/// An error of assigning a key automatically.
#[derive(Clone, Debug, thiserror::Error, Serialize, Deserialize)]
pub enum NextValueError {
    /// Keys of this type cannot be assigned automatically.
    #[error("keys of this type cannot be generated")]
    Unsupported,
    /// The key is the last one of its type.
    #[error("the last key of this type is taken")]
    WouldWrap,
}

impl<KE, K> KeyEncoding<K> for &KE
where
    KE: KeyEncoding<K> + PartialEq + ?Sized,
    K: KeyEncoding<K> + PartialEq<KE>,
{
    type Error = KE::Error;

    const LENGTH: Option<usize> = <K as KeyEncoding<K>>::LENGTH;

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        KE::describe(visitor);
    }

    fn layout() -> KeyLayout {
        KE::layout()
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        KE::as_ord_bytes(self)
    }
}

/// The number in the key of an enum does not belong to any variant.
#[derive(Debug, thiserror::Error)]
#[error("the number of an enum key does not belong to any variant")]
pub struct UnknownEnumVariant;
