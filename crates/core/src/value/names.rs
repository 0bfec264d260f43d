//! The identifier types for schemas, collections, views and custom APIs: names qualified by a namespace (*authority*),
//! and their escaped text form.
//!
//! A [`Name`] may be any text. Where names are joined with `.`, or become file names, the
//! *encoded* form is used: ASCII letters, digits and `-` stand for themselves, every other byte is
//! `_` and two lower-case hexadecimal digits.

use std::any::{Any, TypeId};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt::{self, Debug, Display, Write};
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::value::duplicate::Duplicate;

/// The usual authority. As a static it has one address, so that comparing it reads no bytes.
static PRIVATE: &str = "private";

/// A text that is not an encoded name.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
#[error(
    "`{0}` is not an encoded name: letters, digits and `-` stand for themselves, other bytes are \
     `_` and two hexadecimal digits"
)]
pub struct InvalidNameError(pub String);

/// A name: any text. Cloning is cheap, and a name made from a `&'static str` never allocates.
#[derive(Clone)]
pub struct Name(Text);

/// Two words: the thin pointer fits beside the niche of the other variant. Names are part of many
/// errors, which should stay small.
#[derive(Clone)]
enum Text {
    Static(&'static str),
    Shared(Arc<SharedText>),
}

struct SharedText {
    text: Box<str>,
    /// Set in the name of the view in a unique key violation. Comparisons, formatting and serialization of the name ignore it.
    duplicate: Option<Box<Duplicate>>,
}

impl Name {
    /// Returns a name for `contents`.
    pub fn new<T: Into<Self>>(contents: T) -> Self {
        contents.into()
    }

    /// Parses an encoded name.
    ///
    /// # Errors
    ///
    /// [`InvalidNameError`] if `encoded` holds a broken escape or does not decode to UTF-8.
    pub fn parse_encoded(encoded: &str) -> Result<Self, InvalidNameError> {
        let invalid = || InvalidNameError(encoded.to_owned());
        let mut decoded = Vec::with_capacity(encoded.len());
        let lower_hex =
            |byte: u8| crate::support::hex::digit(byte).filter(|_| !byte.is_ascii_uppercase());
        let mut bytes = encoded.bytes();
        while let Some(byte) = bytes.next() {
            if byte == b'_' {
                let high = bytes.next().and_then(lower_hex).ok_or_else(invalid)?;
                let low = bytes.next().and_then(lower_hex).ok_or_else(invalid)?;
                decoded.push(high << 4 | low);
            } else if is_plain(byte) {
                decoded.push(byte);
            } else {
                return Err(invalid());
            }
        }
        String::from_utf8(decoded)
            .map(Self::from)
            .map_err(|_| invalid())
    }

    /// Returns the encoded form.
    pub fn encoded(&self) -> String {
        let mut encoded = String::new();
        let _ = self.write_encoded(&mut encoded); // Writing to a string cannot fail.
        encoded
    }

    fn write_encoded(&self, to: &mut impl Write) -> fmt::Result {
        let text = self.as_ref();
        if text.bytes().all(is_plain) {
            return to.write_str(text);
        }
        for byte in text.bytes() {
            if is_plain(byte) {
                to.write_char(char::from(byte))?;
            } else {
                write!(to, "_{byte:02x}")?;
            }
        }
        Ok(())
    }
}

const fn is_plain(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'-'
}

impl AsRef<str> for Name {
    #[inline]
    fn as_ref(&self) -> &str {
        match &self.0 {
            Text::Static(text) => text,
            Text::Shared(shared) => &shared.text,
        }
    }
}

impl Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if f.alternate() {
            self.write_encoded(f)
        } else {
            Display::fmt(self.as_ref(), f)
        }
    }
}

impl Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Debug::fmt(self.as_ref(), f)
    }
}

// Each request looks up several names. Those of a program mostly have one address, or differ in their first bytes.
impl Ord for Name {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let (one, other) = (self.as_ref().as_bytes(), other.as_ref().as_bytes());
        if std::ptr::eq(one, other) {
            return Ordering::Equal;
        }
        (one.first().cmp(&other.first())).then_with(|| one.cmp(other))
    }
}

impl PartialOrd for Name {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Name {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        let (one, other) = (self.as_ref(), other.as_ref());
        std::ptr::eq(one, other) || one == other
    }
}

impl Eq for Name {}

impl Hash for Name {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_ref().hash(state);
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_ref())
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_string(NameVisitor)
    }
}

struct NameVisitor;

impl de::Visitor<'_> for NameVisitor {
    type Value = Name;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name of at most 1024 bytes")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Name, E> {
        match name {
            "private" => Ok(PRIVATE.into()), // The usual authority needs no allocation.
            _ if name.len() <= 1_024 => Ok(name.to_owned().into()),
            // Names are repeated in errors, logs and metrics.
            _ => Err(E::invalid_length(name.len(), &self)),
        }
    }

    fn visit_bytes<E: de::Error>(self, name: &[u8]) -> Result<Name, E> {
        self.visit_str(str::from_utf8(name).map_err(E::custom)?)
    }
}

impl From<&'static str> for Name {
    fn from(text: &'static str) -> Self {
        Self(Text::Static(text))
    }
}

impl From<String> for Name {
    fn from(text: String) -> Self {
        Self(Text::Shared(Arc::new(SharedText {
            text: text.into_boxed_str(),
            duplicate: None,
        })))
    }
}

impl From<Cow<'static, str>> for Name {
    fn from(text: Cow<'static, str>) -> Self {
        match text {
            Cow::Borrowed(text) => text.into(),
            Cow::Owned(text) => text.into(),
        }
    }
}

impl From<Name> for String {
    fn from(name: Name) -> Self {
        name.as_ref().to_owned()
    }
}

/// The owner of a name: an organization, a crate, or `private`.
#[derive(Hash, PartialEq, Eq, PartialOrd, Ord, Debug, Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Authority(Name);

impl Display for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.0, f)
    }
}

impl AsRef<str> for Authority {
    fn as_ref(&self) -> &str {
        self.0.as_ref()
    }
}

crate::support::impl_from! { for Authority:
    |name: Name| Self(name);
    |text: &'static str| Self(text.into());
    |text: String| Self(text.into());
    |text: Cow<'static, str>| Self(text.into());
}

/// A name with its authority.
pub trait Qualified: Display + Sized {
    /// Returns a name of the authority `private`.
    fn private<N: Into<Name>>(name: N) -> Self {
        Self::new(PRIVATE, name)
    }

    /// Returns `name` of `authority`.
    fn new<A: Into<Authority>, N: Into<Name>>(authority: A, name: N) -> Self;

    /// Parses `authority.name`, both encoded.
    ///
    /// # Errors
    ///
    /// [`InvalidNameError`] with the whole of `encoded` unless it has exactly two valid parts.
    fn parse_encoded(encoded: &str) -> Result<Self, InvalidNameError> {
        let invalid = |_| InvalidNameError(encoded.to_owned());
        match encoded.split_once('.') {
            Some((authority, name)) if !name.contains('.') => Ok(Self::new(
                Name::parse_encoded(authority).map_err(invalid)?,
                Name::parse_encoded(name).map_err(invalid)?,
            )),
            _ => Err(InvalidNameError(encoded.to_owned())),
        }
    }

    /// Returns the encoded form.
    fn encoded(&self) -> String {
        format!("{self:#}")
    }
}

/// A name with its authority, of anything.
#[derive(Hash, PartialEq, Eq, PartialOrd, Ord, Debug, Clone, Serialize, Deserialize)]
pub struct QualifiedName {
    /// The owner of the name.
    pub authority: Authority,
    /// The name, unique within the authority.
    pub name: Name,
}

impl Qualified for QualifiedName {
    fn new<A: Into<Authority>, N: Into<Name>>(authority: A, name: N) -> Self {
        Self {
            authority: authority.into(),
            name: name.into(),
        }
    }

    // An opening builds the names of all tables from it.
    fn encoded(&self) -> String {
        let mut encoded = String::with_capacity(48);
        let _ = self.authority.0.write_encoded(&mut encoded); // Writing to a string cannot fail.
        encoded.push('.');
        let _ = self.name.write_encoded(&mut encoded);
        encoded
    }
}

impl Display for QualifiedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.authority, f)?;
        f.write_char('.')?;
        Display::fmt(&self.name, f)
    }
}

impl FromStr for QualifiedName {
    type Err = InvalidNameError;

    fn from_str(encoded: &str) -> Result<Self, Self::Err> {
        Self::parse_encoded(encoded)
    }
}

macro_rules! qualified {
    ($(#[$doc:meta])* $name:ident $(, $extra:ident)?) => {
        $(#[$doc])*
        #[derive(Hash, PartialEq, Eq, PartialOrd, Ord, Clone, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(QualifiedName $(, #[serde(skip)] $extra)?);

        impl Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_tuple(stringify!($name)).field(&self.0).finish()
            }
        }

        impl Qualified for $name {
            fn new<A: Into<Authority>, N: Into<Name>>(authority: A, name: N) -> Self {
                Self(QualifiedName::new(authority, name) $(, $extra::default())?)
            }

            fn encoded(&self) -> String {
                self.0.encoded()
            }
        }

        impl Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                Display::fmt(&self.0, f)
            }
        }

        impl FromStr for $name {
            type Err = InvalidNameError;

            fn from_str(encoded: &str) -> Result<Self, Self::Err> {
                Self::parse_encoded(encoded)
            }
        }

        impl Deref for $name {
            type Target = QualifiedName;

            fn deref(&self) -> &Self::Target {
                &self.0
            }
        }
    };
}

qualified! {
    /// The name of a [`Schema`](crate::schema::Schema).
    SchemaName
}
qualified! {
    /// The name of a [`Collection`](crate::schema::Collection).
    CollectionName, Origin
}
qualified! {
    /// The name of a server API.
    ApiName
}

/// The Rust type of a typed call. Only `catalog` knows what its definition is.
pub(crate) struct RustType {
    pub id: fn() -> TypeId,
    pub definition: fn() -> &'static dyn Any,
}

/// The type through which a request names a collection. It is not serialized, and two names are equal without it.
#[derive(Clone, Copy, Default)]
struct Origin(Option<&'static RustType>);

#[derive(PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Equal;

crate::support::by_key::ord_by!([] Origin, |_this| Equal);

impl CollectionName {
    pub(crate) const fn with_type(mut self, ty: Option<&'static RustType>) -> Self {
        self.1 = Origin(ty);
        self
    }

    pub(crate) const fn rust_type(&self) -> Option<&'static RustType> {
        self.1.0
    }
}

impl From<CollectionName> for SchemaName {
    fn from(name: CollectionName) -> Self {
        Self(name.0)
    }
}

/// The name of a [`View`](crate::schema::View).
#[derive(Hash, PartialEq, Eq, PartialOrd, Ord, Debug, Clone, Serialize, Deserialize)]
pub struct ViewName {
    /// The collection whose documents the view maps.
    pub collection: CollectionName,
    /// The name, unique within the collection.
    pub name: Name,
}

impl ViewName {
    /// Returns the name of the view `name` of `collection`.
    ///
    /// # Errors
    ///
    /// [`InvalidNameError`] if a conversion fails.
    pub fn new<
        C: TryInto<CollectionName, Error = InvalidNameError>,
        N: TryInto<Name, Error = InvalidNameError>,
    >(
        collection: C,
        name: N,
    ) -> Result<Self, InvalidNameError> {
        Ok(Self {
            collection: collection.try_into()?,
            name: name.try_into()?,
        })
    }

    /// Returns the key at fault, if this is the view of a unique key violation.
    #[doc(hidden)]
    pub fn duplicate(&self) -> Option<&Duplicate> {
        match &self.name.0 {
            Text::Static(_) => None,
            Text::Shared(shared) => shared.duplicate.as_deref(),
        }
    }

    /// Sets the key at fault, for a unique key violation.
    #[doc(hidden)]
    pub fn set_duplicate(&mut self, duplicate: Duplicate) {
        let text: &str = self.name.as_ref();
        self.name = Name(Text::Shared(Arc::new(SharedText {
            text: text.into(),
            duplicate: Some(Box::new(duplicate)),
        })));
    }
}

impl Display for ViewName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.collection, f)?;
        f.write_char('.')?;
        Display::fmt(&self.name, f)
    }
}

impl FromStr for ViewName {
    type Err = InvalidNameError;

    fn from_str(encoded: &str) -> Result<Self, Self::Err> {
        let (collection, name) = encoded
            .rsplit_once('.')
            .ok_or_else(|| InvalidNameError(encoded.to_owned()))?;
        Ok(Self {
            collection: collection.parse()?,
            name: Name::parse_encoded(name)?,
        })
    }
}

/// The name of the administration database.
pub const ADMIN_DATABASE_NAME: &str = "_admin";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoding_escapes_all_but_letters_digits_and_hyphens() {
        let name = CollectionName::new("a.b", "c_d");
        assert_eq!(name.to_string(), "a.b.c_d");
        assert_eq!(name.encoded(), "a_2eb.c_5fd");
        assert_eq!(CollectionName::parse_encoded("a_2eb.c_5fd").unwrap(), name);
        assert_eq!(Name::new("hé-1").encoded(), "h_c3_a9-1");
    }

    #[test]
    fn broken_escapes_are_errors_that_name_the_text() {
        for text in ["_", "_2", "_2E", "_zz", "_ff", "a b"] {
            assert_eq!(Name::parse_encoded(text).unwrap_err().0, text);
        }
        for text in ["a", "a.b.c", "a._", ""] {
            assert_eq!(SchemaName::parse_encoded(text).unwrap_err().0, text);
        }
    }

    #[test]
    fn view_names_split_at_the_last_dot() {
        let name: ViewName = "a.b.c_2e".parse().unwrap();
        assert_eq!(name.collection, CollectionName::new("a", "b"));
        assert_eq!(name.name.as_ref(), "c.");
        assert_eq!(format!("{name:#}").parse::<ViewName>().unwrap(), name);
        assert!("a.b".parse::<ViewName>().is_err());
    }

    #[test]
    fn names_and_the_errors_that_hold_them_are_small() {
        assert_eq!(size_of::<Name>(), 2 * size_of::<usize>());
        assert!(size_of::<crate::Error>() <= 96);
    }

    #[test]
    fn static_and_owned_names_compare_by_text() {
        assert_eq!(Name::from("x"), Name::from(String::from("x")));
        assert!(Name::from("a") < Name::from(String::from("b")));
    }
}
