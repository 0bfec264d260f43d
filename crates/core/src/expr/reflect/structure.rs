//! Reflection of structs and enums: their members, and how serde treats each.

use std::any::{Any, TypeId, type_name};
use std::ops::Range;

use serde::de::{DeserializeOwned, Deserializer, Error as _, Visitor};

use super::{Attributes, Level, Levels, Reflect};
use crate::expr::syntax::path::Segment;
use crate::value::serialization::Error;

/// The table of a struct or enum.
#[derive(Debug)]
pub struct Structure {
    /// The fields of a struct, or each variant followed by its fields.
    pub members: &'static [Member],
    /// For each member, a hash of its type and of the serde attributes that apply to it.
    pub fingerprints: &'static [u64],
    /// The distinct types of the members.
    pub types: &'static [&'static [Level]],
    /// The names of serde's `tag` and `content`, as far as they are given.
    pub tags: &'static [&'static str],
    /// The other attributes of the type and its members.
    pub attributes: Attributes,
    /// The fields that are written by functions of their own.
    pub forms: &'static [Form],
    /// Returns the identity of the type.
    pub id: fn() -> TypeId,
    /// Returns a member by its number. That of a variant is the enum itself, if it is of that variant.
    pub get: fn(&dyn Any, usize) -> Option<&dyn Any>,
    /// Returns a field by its number.
    pub get_mut: fn(&mut dyn Any, usize) -> Option<&mut dyn Any>,
}

pub(super) fn of<T: Reflect + ?Sized>() -> &'static Structure {
    &const {
        Structure {
            members: T::MEMBERS,
            fingerprints: T::FINGERPRINTS,
            types: T::TYPES,
            tags: T::TAGS,
            attributes: T::ATTRIBUTES,
            forms: T::FORMS,
            id: TypeId::of::<T>,
            get: T::member,
            get_mut: T::member_mut,
        }
    }
}

/// A field or variant: its Rust name, its serde name, its index in `Structure::types`, and its role.
#[derive(Debug)]
pub struct Member(pub &'static str, pub &'static str, pub usize, pub Role);

/// A field with serde's `with` or `serialize_with`: its number, and a codec that calls those functions on values of its type.
#[derive(Debug)]
pub struct Form(pub usize, pub [Level; 1]);

/// The way in which serde treats a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A field that its type decodes from the value under its name.
    Plain,
    /// Like `Plain`, with a default or an alias.
    Defaulted,
    /// A field that other code decodes.
    Custom,
    /// A field that is not stored or not read.
    Skipped,
    /// A field of a tuple.
    Positional,
    /// A field whose own fields are stored in its parent.
    Flattened,
    /// The only field of a newtype or a transparent struct.
    Content,
    /// A variant that is stored as a map from its name to its fields.
    Variant,
    /// A variant of an enum with `tag` or `untagged`.
    InlineVariant,
}

impl Member {
    pub(crate) const fn rust_name(&self) -> &'static str {
        self.0
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.1
    }

    pub(crate) const fn role(&self) -> Role {
        self.3
    }

    pub(crate) const fn is_variant(&self) -> bool {
        matches!(self.role(), Role::Variant | Role::InlineVariant)
    }

    /// Returns whether the serialized form has no level for this member.
    pub(crate) const fn is_inline(&self) -> bool {
        matches!(
            self.role(),
            Role::Flattened | Role::Content | Role::InlineVariant
        )
    }

    /// Returns its step in a canonical path.
    pub(crate) fn segment(&self) -> Segment {
        match self.role() {
            Role::Positional => Segment::Index(self.name().parse().unwrap_or_default()),
            _ if self.is_inline() => Segment::Member(self.name().to_owned()),
            _ => self.name().into(),
        }
    }
}

impl Structure {
    /// Returns the [`Form`] of a member, as a type.
    #[cfg(feature = "json")]
    pub(crate) fn form_of(&self, member: usize) -> Option<Levels> {
        let form = self.forms.iter().find(|form| form.0 == member)?;
        Some(Levels(&form.1))
    }

    pub(crate) fn type_of(&self, member: usize) -> Levels {
        Levels(
            self.types
                .get(self.members[member].2)
                .copied()
                .unwrap_or_default(),
        )
    }

    /// Iterates over the fields of a variant. Without one, it iterates over the fields of a struct or the variants of an enum.
    pub(crate) fn children(
        &self,
        variant: Option<usize>,
    ) -> impl Iterator<Item = (usize, &Member)> + Clone {
        let is_enum = variant.is_none() && self.members.first().is_some_and(Member::is_variant);
        let numbers = variant.map_or(0..self.members.len(), |variant| self.fields_of(variant));
        numbers
            .map(|number| (number, &self.members[number]))
            .filter(move |(_, member)| member.is_variant() == is_enum)
    }

    fn fields_of(&self, variant: usize) -> Range<usize> {
        let fields = self.members[variant + 1..]
            .iter()
            .take_while(|member| !member.is_variant());
        variant + 1..variant + 1 + fields.count()
    }
}

/// Returns whether `T` is a struct with the `Deserialize` that serde derives. A derive macro cannot see other derives, but
/// the name of the visitor's type tells. Its behaviour does not: one by hand may change only rare values. A change of serde's
/// names would cost speed, and change no answer.
pub fn has_derived_deserialize<T: DeserializeOwned>() -> bool {
    let mut is_derived = false;
    let _ = T::deserialize(Inspector(type_name::<T>(), &mut is_derived));
    is_derived
}

/// A deserializer without data, with the name of the expected type and a place for the result.
struct Inspector<'a>(&'static str, &'a mut bool);

impl Inspector<'_> {
    fn finish(self, visitor: &str, value: &str) -> Error {
        *self.1 = value == self.0 && visitor.contains("::__Visitor");
        Error::custom("")
    }
}

impl<'de> Deserializer<'de> for Inspector<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(self.finish("", ""))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        _: &[&str],
        _: V,
    ) -> Result<V::Value, Error> {
        Err(self.finish(type_name::<V>(), type_name::<V::Value>()))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}
