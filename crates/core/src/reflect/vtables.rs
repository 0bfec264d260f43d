//! Type-erased key encoding and serialization of field types.

use std::any::{Any, TypeId};
use std::borrow::Cow;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Boxed, Level, Shape, cast, cast_mut};
use crate::key::{ByteSource, Key, KeyLayout};
use crate::serialization::{self, Value, from_slice, to_vec};
use crate::{Error, Result};

type Serialized<T> = Result<T, serialization::Error>;
type Encode = fn(&dyn Any) -> Result<Cow<'_, [u8]>>;
/// Overwrites the given value, or else returns a new one.
type Deserialize = fn(&[u8], Option<&mut dyn Any>) -> Serialized<Option<Boxed>>;

/// The vtable of a [`Key`].
#[derive(Debug)]
pub struct KeyCodec {
    pub(crate) length: Option<usize>,
    pub(crate) layout: fn() -> KeyLayout,
    pub(crate) encode: Encode,
    pub(crate) decode: fn(&[u8]) -> Result<Boxed>,
}

impl KeyCodec {
    pub(crate) const fn of<T: Key<'static> + 'static>() -> Self {
        Self {
            length: T::LENGTH,
            layout: T::layout,
            encode: encode::<T>,
            decode: decode::<T>,
        }
    }
}

// These functions are compiled for each type of field. `match` costs less build time than closures and combinators.

fn encode<T: Key<'static> + 'static>(value: &dyn Any) -> Result<Cow<'_, [u8]>> {
    match cast::<T>(value).as_ord_bytes() {
        Ok(bytes) => Ok(bytes),
        Err(error) => Err(Error::key_serialization(error)),
    }
}

fn decode<T: Key<'static> + 'static>(bytes: &[u8]) -> Result<Boxed> {
    match T::from_ord_bytes(ByteSource::Ephemeral(bytes)) {
        Ok(value) => Ok(Box::new(value)),
        Err(error) => Err(Error::key_serialization(error)),
    }
}

fn serialize<T: Serialize + 'static>(value: &dyn Any) -> Serialized<Vec<u8>> {
    to_vec(cast::<T>(value))
}

fn deserialize<T: DeserializeOwned + Send + Sync + 'static>(
    bytes: &[u8],
    place: Option<&mut dyn Any>,
) -> Serialized<Option<Boxed>> {
    match (from_slice::<T>(bytes), place) {
        (Ok(value), Some(place)) => {
            *cast_mut(place) = value;
            Ok(None)
        }
        (Ok(value), None) => Ok(Some(Box::new(value))),
        (Err(error), _) => Err(error),
    }
}

/// The vtable of a type with serde's traits, in the default format.
#[derive(Debug)]
pub struct Codec {
    pub(crate) id: fn() -> TypeId,
    pub(crate) serialize: fn(&dyn Any) -> Serialized<Vec<u8>>,
    pub(crate) deserialize: Deserialize,
}

impl Codec {
    pub(crate) const fn of<T: Serialize + DeserializeOwned + Send + Sync + 'static>() -> Self {
        Self {
            id: TypeId::of::<T>,
            serialize: serialize::<T>,
            deserialize: deserialize::<T>,
        }
    }

    pub(crate) fn read(&self, bytes: &[u8]) -> Serialized<Boxed> {
        Ok((self.deserialize)(bytes, None)?.expect("no place was given"))
    }

    /// Converts a serde value to the type.
    pub(crate) fn convert(&self, value: &Value) -> Serialized<Boxed> {
        self.read(&to_vec(value)?)
    }
}

impl Level {
    pub(crate) const fn scalar<T: Key<'static> + Serialize + DeserializeOwned + 'static>() -> Self {
        Self(
            Some(&const { KeyCodec::of::<T>() }),
            Some(&const { Codec::of::<T>() }),
            Shape::Leaf,
        )
    }
}
