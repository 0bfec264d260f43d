//! Run-time reflection of document types: constant tables that the derives generate and the evaluator reads.
//!
//! A struct has one table of members and two accessors. All other code exists once for each *type* of field, in vtables over
//! [`Any`]. So a field adds data to a program, and no function.

mod attributes;
mod containers;
mod describe;
mod structure;
mod vtables;

use std::any::{Any, TypeId};

pub use self::attributes::{Attribute, Attributes};
pub use self::containers::{Container, Nested, Wrapper};
pub(crate) use self::describe::{OPENING_MAY_TRACE, Position, absent_option};
pub use self::structure::{Form, Member, Role, Structure, has_derived_deserialize};
pub use self::vtables::{Codec, KeyCodec};
use crate::value::serialization::Value;
use crate::{Error, Result};

/// An owned value of any type.
pub type Boxed = Box<dyn Any + Send + Sync>;

/// A type whose parts can be reached at run time.
///
/// A container gives its shape. A struct or enum gives the other items, which are the parts of its `Structure`.
pub trait Reflect: 'static {
    const SHAPE: Shape = Shape::Structure(structure::of::<Self>);
    const MEMBERS: &'static [Member] = &[];
    const FINGERPRINTS: &'static [u64] = &[];
    const TYPES: &'static [&'static [Level]] = &[];
    const TAGS: &'static [&'static str] = &[];
    const ATTRIBUTES: Attributes = &[];
    const FORMS: &'static [Form] = &[];

    fn member(_: &dyn Any, _: usize) -> Option<&dyn Any> {
        None
    }

    fn member_mut(_: &mut dyn Any, _: usize) -> Option<&mut dyn Any> {
        None
    }
}

/// The way to the parts of a value.
#[derive(Clone, Copy, Debug)]
pub enum Shape {
    Leaf,
    /// A leaf that is the id of a document, with the key and the serde form of that id.
    Reference(&'static Referenced),
    Option(&'static Wrapper),
    Pointer(&'static Wrapper),
    List(&'static Container),
    Set(&'static Container),
    /// With the codec of its keys.
    Map(&'static Container, &'static Codec),
    /// A function, since a type can contain itself.
    Structure(fn() -> &'static Structure),
}

/// The collection that a reference points into, and the type of its ids.
#[derive(Debug)]
pub struct Referenced {
    pub(crate) collection: fn() -> crate::value::names::CollectionName,
    pub(crate) id: fn() -> std::any::TypeId,
}

/// The traits that one type implements: `Key`, serde's, and [`Reflect`].
#[derive(Clone, Copy, Debug)]
pub struct Level(
    pub Option<&'static KeyCodec>,
    pub Option<&'static Codec>,
    pub Shape,
);

/// A type, followed by the type of its elements, and so on: `Option<Vec<u8>>`, `Vec<u8>`, `u8`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Levels(pub &'static [Level]);

impl Levels {
    /// A type of which nothing is known, or a [`Value`].
    pub const UNKNOWN: Self = Self(&[]);
    pub const STRING: Self = Self(&[Level::scalar::<String>()]);
    pub const U64: Self = Self(&[Level::scalar::<u64>()]);

    pub fn key(self) -> Option<&'static KeyCodec> {
        self.0.first()?.0
    }

    pub fn codec(self) -> Option<&'static Codec> {
        self.0.first()?.1
    }

    pub fn shape(self) -> Shape {
        self.0.first().map_or(Shape::Leaf, |level| level.2)
    }

    pub fn element(self) -> Self {
        Self(self.0.get(1..).unwrap_or_default())
    }

    /// Returns the type inside of options and pointers.
    #[cfg(feature = "json")]
    pub fn required(mut self) -> Self {
        while matches!(self.shape(), Shape::Option(_) | Shape::Pointer(_)) {
            self = self.element();
        }
        self
    }

    pub fn id(self) -> Option<TypeId> {
        self.codec().map(|codec| (codec.id)())
    }

    pub fn is<T: 'static>(self) -> bool {
        self.id() == Some(TypeId::of::<T>())
    }

    /// Returns the serde value of a value of this type, and its size in bytes.
    pub fn value(self, value: &dyn Any) -> Result<(Value, usize)> {
        if let Some(codec) = self.codec() {
            let bytes = codec.write(value)?;
            return Ok((Value::from_slice(&bytes)?, bytes.len()));
        }
        let key = self
            .key()
            .ok_or_else(|| Error::internal("a field has neither a key nor a serde value"))?;
        let bytes = (key.encode)(value)?;
        Ok(((key.layout)().decode(&bytes)?, bytes.len()))
    }
}

/// The functions that read and write the stored contents of a collection.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    pub(crate) deserialize: fn(&[u8]) -> Result<Boxed>,
    pub(crate) serialize: fn(&dyn Any) -> Result<Vec<u8>>,
}

/// The types of a collection.
#[derive(Debug)]
pub struct Reflection {
    /// `None` if the documents are bytes.
    pub format: Option<Format>,
    pub contents: &'static [Level],
    /// The type of each earlier version, from the first. A retired one has no traits.
    pub previous: &'static [Level],
    pub id: &'static [Level],
    /// The Rust name of the field that is marked `#[natural_id]` or `#[generated_id]`.
    pub natural_id: Option<&'static str>,
    /// Tells whether each field is decoded from its own stored value alone, in the default format.
    pub is_plain: Option<fn() -> bool>,
}

/// Returns the value that a vtable of `T` was called with.
pub fn cast<T: Any>(value: &dyn Any) -> &T {
    match value.downcast_ref() {
        Some(value) => value,
        None => mismatch(),
    }
}

/// Like [`cast`].
pub fn cast_mut<T: Any>(value: &mut dyn Any) -> &mut T {
    match value.downcast_mut() {
        Some(value) => value,
        None => mismatch(),
    }
}

#[cold]
fn mismatch() -> ! {
    unreachable!("a vtable gets values of its type")
}
