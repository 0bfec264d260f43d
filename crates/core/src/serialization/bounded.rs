//! Reads Pot that a client may have written, with bounds on stack, memory and time.
//!
//! Pot itself recurses without a limit, also in fields that the type does not have. It reads `None` behind the end of its input for as
//! long as a list claims, and it trusts the length of a list of bytes. A scan ahead of it would not do: where an enum ends depends on the
//! type. So this module stands between Pot and the type, and counts.

use std::cell::Cell;
use std::fmt;

use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};

/// How deep lists, maps, structs and enums may be nested.
const DEPTH_MAX: usize = 256;
/// How many times longer than the input all its text may be. One byte can repeat a name of any length.
const TEXT_FACTOR: usize = 64;

thread_local! {
    /// The length of the input and the greatest depth, on their way to [`Root`]. Pot takes no seed.
    static LIMITS: Cell<(usize, usize)> = const { Cell::new((0, 0)) };
}

/// Deserializes any bytes.
pub(crate) fn deserialize<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T, pot::Error> {
    within(bytes, DEPTH_MAX)
}

fn within<'de, T: Deserialize<'de>>(bytes: &'de [u8], depth: usize) -> Result<T, pot::Error> {
    LIMITS.set((bytes.len(), depth));
    pot::from_slice(bytes).map(|Root(value)| value)
}

/// Returns whether `bytes` may be Pot that is nested too deep to be read. It errs on the safe side.
pub(crate) fn may_be_too_deep(bytes: &[u8]) -> bool {
    const CONTAINERS: usize = DEPTH_MAX / 2;
    // The first byte of a sequence or map begins with the bits 10, and that of a variant with fields is 4.
    let containers = |chunk: &[u8]| {
        chunk.iter().fold(0_u8, |count, byte| {
            count + u8::from(byte >> 6 == 2 || *byte == 4)
        })
    };
    bytes.starts_with(b"Pot")
        && bytes
            .chunks(128)
            .map(|chunk| usize::from(containers(chunk)))
            .sum::<usize>()
            > CONTAINERS
        && within::<serde::de::IgnoredAny>(bytes, CONTAINERS).is_err()
}

struct Root<T>(T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Root<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (bytes, depth) = LIMITS.get();
        let budget = Budget {
            depth: Cell::new(depth),
            values: Cell::new(bytes), // Each takes a byte or more.
            text_bytes: Cell::new((bytes + 1_024).saturating_mul(TEXT_FACTOR)),
        };
        T::deserialize(Bounded(deserializer, &budget)).map(Self)
    }
}

/// What is left.
struct Budget {
    depth: Cell<usize>,
    values: Cell<usize>,
    text_bytes: Cell<usize>,
}

impl Budget {
    #[inline]
    fn nested<T, E: Error>(&self, read: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        spend(&self.depth, 1, "it is nested more than 256 levels deep")?;
        let value = read();
        self.depth.set(self.depth.get() + 1);
        value
    }
}

#[inline]
fn spend<E: Error>(left: &Cell<usize>, amount: usize, error: &str) -> Result<(), E> {
    let rest = left.get().checked_sub(amount);
    left.set(rest.ok_or_else(|| E::custom(error))?);
    Ok(())
}

/// Any part of serde's protocol, with the budget.
struct Bounded<'a, T>(T, &'a Budget);

macro_rules! forward_scalars {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
            self.0.$method(visitor)
        }
    )*};
}

macro_rules! forward_bounded {
    ($($method:ident($($argument:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($argument: $type,)* visitor: V) -> Result<V::Value, Self::Error> {
            self.0.$method($($argument,)* Bounded(visitor, self.1))
        }
    )*};
}

type Name = &'static str;

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Bounded<'_, D> {
    type Error = D::Error;

    forward_scalars! {
        deserialize_bool deserialize_char deserialize_f32 deserialize_f64 deserialize_unit deserialize_identifier
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128
    }

    forward_bounded! {
        deserialize_any() deserialize_ignored_any() deserialize_str() deserialize_string()
        deserialize_option() deserialize_seq() deserialize_map()
        deserialize_unit_struct(name: Name) deserialize_newtype_struct(name: Name)
        deserialize_tuple(length: usize) deserialize_tuple_struct(name: Name, length: usize)
        deserialize_struct(name: Name, fields: &'static [Name])
        deserialize_enum(name: Name, variants: &'static [Name])
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.deserialize_any(Bytes(visitor))
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.deserialize_bytes(visitor)
    }

    fn is_human_readable(&self) -> bool {
        self.0.is_human_readable()
    }
}

macro_rules! forward_visits {
    ($($method:ident($($value:ident: $type:ty)?))*) => {$(
        fn $method<E: Error>(self, $($value: $type)?) -> Result<V::Value, E> {
            self.0.$method($($value)?)
        }
    )*};
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Bounded<'_, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    forward_visits! {
        visit_none() visit_unit() visit_bool(v: bool) visit_f32(v: f32) visit_f64(v: f64) visit_char(v: char)
        visit_i8(v: i8) visit_i16(v: i16) visit_i32(v: i32) visit_i64(v: i64) visit_i128(v: i128)
        visit_u8(v: u8) visit_u16(v: u16) visit_u32(v: u32) visit_u64(v: u64) visit_u128(v: u128)
        visit_str(v: &str) visit_bytes(v: &[u8]) visit_borrowed_bytes(v: &'de [u8])
    }

    fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<V::Value, E> {
        spend(&self.1.text_bytes, text.len(), "it repeats too much text")?;
        self.0.visit_borrowed_str(text)
    }

    fn visit_some<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        self.0.visit_some(Bounded(inner, self.1))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        self.0.visit_newtype_struct(Bounded(inner, self.1))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<V::Value, A::Error> {
        self.1.nested(|| self.0.visit_seq(Bounded(list, self.1)))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<V::Value, A::Error> {
        self.1.nested(|| self.0.visit_map(Bounded(map, self.1)))
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<V::Value, A::Error> {
        self.1.nested(|| self.0.visit_enum(Bounded(data, self.1)))
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Bounded<'_, S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<S::Value, D::Error> {
        spend(&self.1.values, 1, "it is cut off")?;
        self.0.deserialize(Bounded(deserializer, self.1))
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Bounded<'_, A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        self.0.next_element_seed(Bounded(seed, self.1))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.0.size_hint()?.min(self.1.values.get()))
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Bounded<'_, A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        self.0.next_key_seed(Bounded(seed, self.1))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.0.next_value_seed(Bounded(seed, self.1))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.0.size_hint()?.min(self.1.values.get()))
    }
}

impl<'a, 'de, A: EnumAccess<'de>> EnumAccess<'de> for Bounded<'a, A> {
    type Error = A::Error;
    type Variant = Bounded<'a, A::Variant>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Self::Variant), A::Error> {
        let (name, variant) = self.0.variant_seed(Bounded(seed, self.1))?;
        Ok((name, Bounded(variant, self.1)))
    }
}

impl<'de, A: VariantAccess<'de>> VariantAccess<'de> for Bounded<'_, A> {
    type Error = A::Error;

    forward_bounded! { tuple_variant(length: usize) struct_variant(fields: &'static [Name]) }

    fn unit_variant(self) -> Result<(), A::Error> {
        self.0.unit_variant()
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, A::Error> {
        self.0.newtype_variant_seed(Bounded(seed, self.1))
    }
}

/// Takes for bytes what Pot does, but reads a list of numbers within the budget.
struct Bytes<V>(V);

impl<'de, V: Visitor<'de>> Visitor<'de> for Bytes<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    forward_visits! { visit_borrowed_bytes(v: &'de [u8]) }

    fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<V::Value, E> {
        self.0.visit_borrowed_bytes(text.as_bytes())
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        self.visit_unit()
    }

    fn visit_unit<E: Error>(self) -> Result<V::Value, E> {
        self.0.visit_borrowed_bytes(b"")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<V::Value, A::Error> {
        let bytes = std::iter::from_fn(|| list.next_element::<u8>().transpose());
        self.0.visit_byte_buf(bytes.collect::<Result<_, _>>()?)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use pot::format::{Kind, write_atom_header};
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::serialization::POT;

    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    #[serde(default)]
    struct Note {
        tags: Vec<String>,
        bytes: arc_bytes::serde::Bytes,
        shapes: BTreeMap<u8, Shape>,
        next: Option<Box<Self>>,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Shape {
        Point,
        Circle(f32),
        Line(i128, ()),
        Text { letter: char },
    }

    fn atom(kind: Kind, argument: usize) -> Vec<u8> {
        let mut bytes = Vec::new();
        write_atom_header(&mut bytes, kind, argument as u64).unwrap();
        bytes
    }

    fn symbol(name: &[u8]) -> Vec<u8> {
        [&atom(Kind::Symbol, name.len() << 1), name].concat()
    }

    fn with_field(name: &str, value: &[u8]) -> Result<Note, pot::Error> {
        let head = [&b"Pot\0"[..], &atom(Kind::Map, 1), &symbol(name.as_bytes())];
        deserialize(&[&head.concat(), value].concat())
    }

    #[test]
    fn what_either_mode_has_written_is_read() {
        let mut note = Note::default();
        for bytes in [&b"text"[..], b"\xff", b""].repeat(80) {
            let shapes = [
                Shape::Point,
                Shape::Circle(1.5),
                Shape::Line(-1, ()),
                Shape::Text { letter: 'ä' },
            ];
            note = Note {
                tags: vec!["a".to_owned()],
                bytes: bytes.to_vec().into(),
                shapes: (0..).zip(shapes).collect(),
                next: Some(Box::new(note)),
            };
        }
        for bytes in [POT.serialize(&note), pot::to_vec(&note)] {
            assert!(deserialize::<Note>(&bytes.unwrap()).unwrap() == note);
        }
        let numbers = &POT.serialize(&vec![1_u8, 2]).unwrap()[4..];
        assert_eq!(with_field("bytes", numbers).unwrap().bytes[..], [1, 2]);
    }

    /// 100 kB overflowed the stack of a server.
    #[test]
    fn deep_nesting_is_refused_also_in_an_unknown_field() {
        let error = with_field("x", &atom(Kind::Sequence, 1).repeat(100_000)).unwrap_err();
        assert!(error.to_string().contains("nested"), "{error}");
    }

    /// These never returned, or aborted the process for want of memory.
    #[test]
    fn a_list_or_map_without_an_end_is_refused() {
        for field in ["x", "tags", "bytes"] {
            assert!(with_field(field, &atom(Kind::Sequence, 1 << 50)).is_err());
        }
        assert!(with_field("x", &atom(Kind::Special, 5)).is_err());
    }

    #[test]
    fn one_long_name_cannot_fill_the_memory() {
        let again = atom(Kind::Symbol, 3).repeat(10_000);
        let list = [atom(Kind::Sequence, 10_001), symbol(&[b'a'; 10_000]), again];
        let error = with_field("tags", &list.concat()).unwrap_err();
        assert!(error.to_string().contains("too much text"), "{error}");
    }
}
