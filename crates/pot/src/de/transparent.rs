//! The reading of a wrapper that is stored as its content, and described as it.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{Deserialize, Deserializer, Error, SeqAccess, Visitor};

use crate::reader::Reader;

/// Like `T::deserialize`. Pot takes it for the content of a newtype, so that its errors name `T` as a [part](crate::Part).
#[allow(clippy::missing_errors_doc)] // those of `T`
pub fn transparent<'de, T: Deserialize<'de>, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    if typeid::of::<D>() == typeid::of::<&mut Reader<'de>>() {
        from.deserialize_newtype_struct("", Content(PhantomData))
    } else {
        T::deserialize(from)
    }
}

struct Content<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Content<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a newtype")
    }

    #[inline]
    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<T, D::Error> {
        T::deserialize(from)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<T, A::Error> {
        match elements.next_element()? {
            Some(content) => Ok(content),
            None => Err(Error::invalid_length(0, &self)),
        }
    }
}
