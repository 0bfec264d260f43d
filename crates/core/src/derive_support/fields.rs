//! Support for the code that `#[derive(Fields)]` and `#[derive(Collection)]` generate.
//!
//! A derive cannot test whether a type implements a trait, but name resolution can: `Probe::<T>::KEY` is the inherent constant if
//! its bounds hold, and otherwise that of [`Fallback`]. So every type of field compiles, and the result is constant data.

pub use std::any::Any;
pub use std::marker::PhantomData;
pub use std::option::Option::{self, None, Some};
pub use std::primitive::{str, u64, usize};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Result;
pub use crate::expr::reflect::{
    Attribute, Attributes, Codec, Form, Level, Member, Reflect, Reflection, Role, Shape, cast,
    cast_mut,
};
use crate::expr::reflect::{Boxed, Format, KeyCodec, Nested, has_derived_deserialize};
pub use crate::typed::field::{Field, Fields, Static, Variant};
use crate::typed::schema::SerializedCollection;
use crate::value::key::Key;

/// The substitutes for the functions that a module of `#[serde(with)]` lacks.
pub mod missing {
    use serde::{Deserializer, Serializer, de, ser};

    pub fn serialize<T, S: Serializer>(_: &T, _: S) -> Result<S::Ok, S::Error> {
        Err(ser::Error::custom("its `with` module has no `serialize`"))
    }

    pub fn deserialize<'de, T, D: Deserializer<'de>>(_: D) -> Result<T, D::Error> {
        Err(de::Error::custom("its `with` module has no `deserialize`"))
    }
}

/// A function of types, which may be undefined.
pub trait Select<T: ?Sized> {
    type Type;
}

/// Selects the type itself.
impl<T> Select<T> for () {
    type Type = T;
}

/// Selects the type itself, or nothing if the condition holds.
#[derive(Debug)]
pub struct Unless<const CONDITION: bool>;

impl<T> Select<T> for Unless<false> {
    type Type = T;
}

/// Selects the elements of what `S` selects.
impl<T: ?Sized, S: Select<T, Type: Nested>> Select<T> for (S,) {
    type Type = <S::Type as Nested>::Element;
}

/// Selects the contents of a collection.
#[derive(Debug)]
pub struct Contents;

impl<C: SerializedCollection> Select<C> for Contents {
    type Type = C::Contents;
}

#[derive(Debug)]
pub struct Probe<T: ?Sized, S = ()>(PhantomData<S>, PhantomData<T>);

pub trait Fallback {
    const BORROWS: bool = false;
    const KEY: Option<&'static KeyCodec> = None;
    const CODEC: Option<&'static Codec> = None;
    const SHAPE: Shape = Shape::Leaf;
    const COMMON: &'static [Level] = &[];
    const FORMAT: Option<Format> = None;
    const IS_PLAIN: Option<fn() -> bool> = None;
}

impl<T: ?Sized, S> Fallback for Probe<T, S> {}

impl<T, S: Select<T, Type: Key<'static> + 'static>> Probe<T, S> {
    pub const KEY: Option<&'static KeyCodec> = Some(&KeyCodec::of::<S::Type>());
}

impl<T, S: Select<T, Type: Serialize + DeserializeOwned + Send + Sync + 'static>> Probe<T, S> {
    pub const CODEC: Option<&'static Codec> = Some(&Codec::of::<S::Type>());
}

impl<T, S: Select<T, Type: Reflect>> Probe<T, S> {
    pub const SHAPE: Shape = <S::Type as Reflect>::SHAPE;
}

/// Probes ignore lifetimes, so one would select `DeserializeOwned` for an alias of a reference, and fail to compile.
impl<T: ?Sized> Probe<&T> {
    pub const BORROWS: bool = true;
}

/// A type so common that one probe finds all its levels: a scalar, or an option or vector of one.
pub trait Common {
    const LEVELS: &'static [Level];
}

impl<T: Common> Probe<T> {
    pub const COMMON: &'static [Level] = T::LEVELS;
}

macro_rules! common {
    ($($type:ty),*) => {$(
        impl Common for $type {
            const LEVELS: &'static [Level] = &[Level::scalar::<Self>()];
        }

        impl Common for Option<$type> {
            const LEVELS: &'static [Level] =
                &[Level(None, Probe::<Self>::CODEC, Self::SHAPE), <$type>::LEVELS[0]];
        }

        impl Common for Vec<$type> {
            const LEVELS: &'static [Level] =
                &[Level(Probe::<Self>::KEY, Probe::<Self>::CODEC, Self::SHAPE), <$type>::LEVELS[0]];
        }
    )*};
}

common!(
    String,
    std::time::SystemTime,
    bool,
    f32,
    f64,
    i8,
    i16,
    i32,
    i64,
    i128,
    isize,
    u8,
    u16,
    u32,
    u64,
    u128,
    usize
);

/// Returns the path of a field.
pub fn field<C, T>(parent: Static, shape: Shape, number: usize) -> Field<C, T> {
    Field::new(parent.member(shape, number))
}

impl<T: DeserializeOwned> Probe<T> {
    pub const IS_PLAIN: Option<fn() -> bool> = Some(has_derived_deserialize::<T>);
}

impl<C: SerializedCollection + 'static> Probe<C> {
    pub const FORMAT: Option<Format> = Some(Format {
        deserialize: deserialize::<C>,
        serialize: serialize::<C>,
    });
}

fn deserialize<C: SerializedCollection + 'static>(contents: &[u8]) -> Result<Boxed> {
    match C::deserialize(contents) {
        Ok(contents) => Ok(Box::new(contents)),
        Err(error) => Err(error),
    }
}

fn serialize<C: SerializedCollection + 'static>(contents: &dyn Any) -> Result<Vec<u8>> {
    C::serialize(cast(contents))
}
