//! Type-erased key encoding and serialization of field types.

use std::any::{Any, TypeId};
use std::borrow::Cow;

use bonsaidb_pot::{Input, Output};
use serde::Serialize;
use serde::de::{DeserializeOwned, Error as _};

use super::{Boxed, Level, Reflect, Shape, cast, structure};
use crate::value::key::{ByteSource, Key, KeyLayout};
use crate::value::serialization;
use crate::value::serialization::{Value, to_vec};
use crate::{Error, Result};

type Serialized<T> = Result<T, serialization::Error>;
type Encode = fn(&dyn Any) -> Result<Cow<'_, [u8]>>;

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

fn serialize<T: Serialize + 'static>(value: &dyn Any, output: Output<'_>) -> Serialized<()> {
    output.write(cast::<T>(value))
}

/// `target` is a `T` or a [`Vacancy`].
fn deserialize<T: DeserializeOwned + Send + Sync + 'static>(
    input: Input<'_, '_>,
    target: &mut dyn Any,
) -> Serialized<()> {
    match input.read::<T>() {
        Ok(value) => match target.downcast_mut() {
            Some(target) => *target = value,
            None => fill(target, Box::new(value)),
        },
        Err(error) => return Err(error),
    }
    Ok(())
}

/// The target for a new value.
struct Vacancy(Option<Boxed>);

fn fill(vacancy: &mut dyn Any, value: Boxed) {
    super::cast_mut::<Vacancy>(vacancy).0 = Some(value);
}

/// The vtable of a type with serde's traits, in the default format.
#[derive(Debug)]
pub struct Codec {
    pub(crate) id: fn() -> TypeId,
    serialize: fn(&dyn Any, Output<'_>) -> Serialized<()>,
    deserialize: fn(Input<'_, '_>, &mut dyn Any) -> Serialized<()>,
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
        let mut vacancy = Vacancy(None);
        self.overwrite(bytes, &mut vacancy)?;
        Ok(vacancy.0.expect("a successful read fills it"))
    }

    /// Reads the value from one field of a struct, if that is possible without the others.
    #[cfg(feature = "access")]
    pub(crate) fn read_field(&self, bytes: &[u8], name: &'static str) -> Option<Boxed> {
        let mut vacancy = Vacancy(None);
        Input::with_field(bytes, name, |input| (self.deserialize)(input, &mut vacancy))?;
        vacancy.0
    }

    pub(crate) fn overwrite(&self, bytes: &[u8], target: &mut dyn Any) -> Serialized<()> {
        Input::with(bytes, &mut |input| (self.deserialize)(input, target))
    }

    /// Returns the error at a gap in a value, and the number of options around it. See [`Input::with_gap`].
    pub(super) fn read_gap(
        &self,
        value: &Value,
        trailing: usize,
    ) -> Option<(serialization::Error, u8)> {
        Input::with_gap(value, trailing, &mut |input| {
            (self.deserialize)(input, &mut Vacancy(None))
        })
    }

    pub(crate) fn write(&self, value: &dyn Any) -> Serialized<Vec<u8>> {
        Output::with(&|output| (self.serialize)(value, output))
    }

    /// Converts a serde value to the type.
    pub(crate) fn convert(&self, value: &Value) -> Serialized<Boxed> {
        self.read(&to_vec(value)?)
    }
}

/// The parts of a [`Form`](super::Form), for the derive.
#[allow(clippy::missing_errors_doc)] // those of the field's functions
impl Codec {
    /// Returns a codec with the identity of `Marker`, so that it is not described as the type of its values.
    pub const fn with<Marker: 'static>(
        serialize: fn(&dyn Any, Output<'_>) -> Serialized<()>,
        deserialize: fn(Input<'_, '_>, &mut dyn Any) -> Serialized<()>,
    ) -> Self {
        Self {
            id: TypeId::of::<Marker>,
            serialize,
            deserialize,
        }
    }

    /// Moves what a function has read to its target.
    pub fn store<T: Any + Send + Sync>(
        read: Serialized<T>,
        target: &mut dyn Any,
    ) -> Serialized<()> {
        match target.downcast_mut() {
            Some(target) => *target = read?,
            None => fill(target, Box::new(read?)),
        }
        Ok(())
    }

    /// Reads a member of `T` by its own type.
    pub fn read_member<T: Reflect>(
        member: usize,
        input: Input<'_, '_>,
        target: &mut dyn Any,
    ) -> Serialized<()> {
        match structure::of::<T>().type_of(member).codec() {
            Some(codec) => (codec.deserialize)(input, target),
            None => Err(serialization::Error::custom(
                "its type lacks one of serde's traits",
            )),
        }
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
