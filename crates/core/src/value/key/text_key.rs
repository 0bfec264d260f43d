//! `TextKey`: the wrapper that makes a key of another crate's type.

use std::any::type_name;
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt::{self, Display};
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::basic::basic_encoding;
use super::{ByteSource, InvalidKey, Key};

/// A value that is stored, compared and sorted as its text. It makes a key of any type with `Display` and `FromStr`, such as
/// `Url`, `Ulid` or `SmolStr`.
///
/// The text of a value must parse to a value with the same text. The `Ord` and serde's traits of `T` are not used.
///
/// ```
/// use std::net::SocketAddr;
///
/// use bonsaidb_core::key::{KeyEncoding, TextKey};
///
/// let address: TextKey<SocketAddr> = "10.0.0.1:80".parse()?;
/// assert_eq!(address.port(), 80);
/// assert_eq!(*address.as_ord_bytes()?, *b"10.0.0.1:80");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, Default)]
pub struct TextKey<T>(pub T);

basic_encoding!(
    [T: Display + Send + Sync] TextKey<T> => Self,
    String,
    None,
    InvalidKey,
    |this| Ok(Cow::Owned(this.to_string().into_bytes()))
);

impl<'k, T: Display + FromStr + Clone + Send + Sync> Key<'k> for TextKey<T> {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        // Another spelling would be a second key of the value.
        let parse = |text: &str| Self::from_str(text).ok().filter(|key| key.text() == text);
        let text = str::from_utf8(&bytes).ok();
        text.and_then(parse).ok_or(InvalidKey(type_name::<T>()))
    }
}

impl<T: Display> TextKey<T> {
    fn text(&self) -> String {
        self.0.to_string()
    }
}

impl<T> From<T> for TextKey<T> {
    fn from(value: T) -> Self {
        Self(value)
    }
}

impl<T> Deref for TextKey<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for TextKey<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<T: Display> Display for TextKey<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<T: FromStr> FromStr for TextKey<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, T::Err> {
        text.parse().map(Self)
    }
}

impl<T: Display> PartialEq for TextKey<T> {
    fn eq(&self, other: &Self) -> bool {
        self.text() == other.text()
    }
}

impl<T: Display> Eq for TextKey<T> {}

impl<T: Display> PartialOrd for TextKey<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T: Display> Ord for TextKey<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text().cmp(&other.text())
    }
}

impl<T: Display> Hash for TextKey<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text().hash(state);
    }
}

impl<T: Display> Serialize for TextKey<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de, T: FromStr<Err: Display>> Deserialize<'de> for TextKey<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

#[cfg(feature = "schemars")]
impl<T> schemars::JsonSchema for TextKey<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        String::schema_name()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        String::json_schema(generator)
    }
}
