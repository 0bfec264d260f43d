//! The fast path: single fields, read from the dictionary-stripped form of a row without decoding the others.
//!
//! It gives the decoded value, because all of this is checked first:
//! 1. The type has serde's derived `Deserialize` and the default format, and the field has no function of its own.
//! 2. The row is of the current version, and its shape has the field's name, or lacks an option that has no default.
//! 3. One row of that shape has been decoded in full, so the shape has the fields that the type requires.
//! 4. The stored value is one of the field's type.
//!
//! Any other row is decoded.

use std::any::TypeId;
use std::time::SystemTime;

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::{Dictionary, Extractor, FieldCursor, Scalar};
use ordered_varint::Variable;

use super::derived::Class;
use super::dynamic::{SOME, TIME_FIELDS, float_key};
use super::step::Step;
use super::stored_time::TimeText;
use super::{Column, Source};
use crate::expr::reflect::{Boxed, Codec, Role, Shape};
use crate::expr::syntax::Segment;
use crate::support::platform::SYSTEM_TIME_NANOS;
use crate::value::key::timestamp::Timestamp;

/// The position of a field that must be decoded.
pub(super) const UNREADABLE: usize = u16::MAX as usize;
/// The position of an option that is `None` because it is not stored.
pub(super) const OMITTED: usize = UNREADABLE - 1;

/// The field of the document that a column begins with.
#[derive(Clone, Copy, Debug)]
pub(super) struct StoredField {
    pub member: usize,
    pub codec: &'static Codec,
    pub kind: Kind,
    /// The tag of `Some` in a key that is an integer, or 0 if the field is no option.
    some: u128,
    /// The length of such a key, or 0 if the key is no integer.
    pub word_bytes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The key is the distance from `min`, up to `span`.
    Integer {
        min: i64,
        span: u64,
    },
    Bool,
    F64,
    Decimal,
    String,
    SystemTime,
    Timestamp,
    Time(TimeText),
    /// The whole field, of any other type.
    Other,
    /// A part or function of the field.
    Part,
}

macro_rules! word_kinds {
    ($id:expr, $($type:ty),*) => {
        match $id {
            $(id if id == TypeId::of::<$type>() => Kind::Integer {
                min: i128::from(<$type>::MIN).try_into().ok()?,
                span: u64::MAX >> (64 - <$type>::BITS),
            },)*
            id => TimeText::of(id).map_or(Kind::Other, Kind::Time),
        }
    };
}

impl StoredField {
    pub fn of(column: &Column) -> Option<Self> {
        let ([Segment::Name(_), below @ ..], &[Step::Field(structure, member), ..]) =
            (column.path(), &*column.location.steps)
        else {
            return None;
        };
        let id = match column.leaf.shape() {
            Shape::Reference(target) => Some((target.id)()),
            _ => column.leaf.id(),
        };
        let kind = match id {
            Some(id) if below.is_empty() && column.options <= 1 => match id {
                _ if !column.is_key() => Kind::Other,
                _ if id == TypeId::of::<bool>() => Kind::Bool,
                _ if id == TypeId::of::<f64>() => Kind::F64,
                _ if id == TypeId::of::<String>() => Kind::String,
                _ if Some(id) == Class::Decimal.ty().id() => Kind::Decimal,
                _ if id == TypeId::of::<SystemTime>() => Kind::SystemTime,
                _ if id == TypeId::of::<Timestamp>() => Kind::Timestamp,
                _ => word_kinds!(id, u8, u16, u32, u64, i8, i16, i32, i64),
            },
            _ => Kind::Part,
        };
        let mut field = Self {
            member,
            codec: structure.type_of(member).codec()?,
            kind,
            some: 0,
            word_bytes: 0,
        };
        if matches!(
            kind,
            Kind::Integer { .. } | Kind::Bool | Kind::F64 | Kind::Time(_)
        ) {
            field.word_bytes = column.key_length()?;
            field.some = (column.options as u128) << (8 * (field.word_bytes - 1));
        }
        Some(field)
    }

    /// Returns whether the key fits an integer.
    #[inline]
    pub const fn is_word(&self) -> bool {
        self.word_bytes > 0
    }

    /// Returns the key as a big-endian integer, if `scalar` is a value of the field's type.
    #[inline(always)]
    #[allow(clippy::inline_always)] // Its branches merge with those that make the scalar.
    pub fn word(&self, scalar: Scalar<'_>) -> Option<u128> {
        let key = match (scalar, self.kind) {
            (Scalar::Integer(number), Kind::Integer { min, span }) => {
                u64::try_from(number - i128::from(min))
                    .ok()
                    .filter(|key| *key <= span)?
            }
            (Scalar::Bool(value), Kind::Bool) => value.into(),
            (Scalar::Float(float), Kind::F64) => float_key(float),
            (Scalar::Text(text), Kind::Time(form)) => return Some(self.some | form.word(text)?),
            (Scalar::None, _) if self.some != 0 => return Some(0),
            _ => return None,
        };
        Some(self.some | u128::from(key))
    }
}

/// The caches and buffers of the fast path.
#[derive(Debug, Default)]
pub(super) struct StoredReader {
    /// For each shape, whether a row of it has been decoded.
    is_learned: Vec<bool>,
    /// For each shape, the position of each of the type's `members`.
    positions: Vec<u16>,
    members: usize,
    /// For each member, a value whose allocation is used again.
    pub values: Vec<Option<Boxed>>,
    /// For each member, the keys of unit variants by their numbers in the dictionary.
    pub variants: Vec<Vec<Option<Vec<u8>>>>,
    pub extractor: Extractor,
    /// The plain form of a row.
    pub restored: Vec<u8>,
}

impl StoredReader {
    #[inline]
    pub fn position(&self, shape: usize, member: usize) -> Option<usize> {
        Some(
            (*self
                .positions
                .get(shape.checked_mul(self.members)?..)?
                .get(member)?)
            .into(),
        )
    }

    /// Appends the key of a column that is a `SystemTime` or a `Timestamp`, if it is stored as one.
    #[inline]
    pub fn append_time(
        &mut self,
        dictionary: &Dictionary,
        fields: &mut FieldCursor<'_>,
        column: &Column,
        key: &mut Vec<u8>,
    ) -> Option<()> {
        let field = column.stored.as_ref()?;
        let names = match field.kind {
            Kind::SystemTime => TIME_FIELDS[0],
            Kind::Timestamp => TIME_FIELDS[1],
            _ => return None,
        };
        let position = self
            .position(fields.shape(), field.member)
            .filter(|position| *position < OMITTED)?;
        // Within these limits, every platform has the time.
        let [seconds @ ..0x80_0000_0000, nanos @ ..1_000_000_000] =
            self.extractor.pair(dictionary, fields, position, names)?
        else {
            return None;
        };
        key.resize(key.len() + column.options, SOME);
        if field.kind == Kind::SystemTime {
            let nanos = nanos / SYSTEM_TIME_NANOS * SYSTEM_TIME_NANOS;
            return (u128::from(seconds) << 30 | u128::from(nanos))
                .encode_variable(key)
                .ok()
                .map(drop);
        }
        key.extend_from_slice(&seconds.to_be_bytes());
        key.extend_from_slice(&nanos.to_be_bytes()[4..]);
        Some(())
    }

    /// Records that a row of this shape has been decoded.
    pub fn learn(&mut self, source: &Source, dictionary: &Dictionary, shape: usize) {
        if !std::mem::replace(slot(&mut self.is_learned, shape), true)
            && let Some(positions) = positions(source, dictionary, shape)
        {
            self.members = positions.len();
            let end = (shape + 1) * self.members;
            self.positions
                .resize(end.max(self.positions.len()), u16::MAX);
            self.positions[end - self.members..end].copy_from_slice(&positions);
        }
    }
}

/// Returns an element, and extends the list up to it.
pub(super) fn slot<T: Default>(list: &mut Vec<T>, index: usize) -> &mut T {
    if list.len() <= index {
        list.resize_with(index + 1, T::default);
    }
    &mut list[index]
}

fn positions(source: &Source, dictionary: &Dictionary, shape: usize) -> Option<Vec<u16>> {
    let Shape::Structure(structure) = source.contents()?.shape() else {
        return None;
    };
    let head = dictionary.head(shape)?;
    let (version, pot) = (source.split_version)(head);
    if version != source.version || !source.is_plain() {
        return None;
    }
    let (structure, names) = (
        structure(),
        dictionary.field_names(shape, head.len() - pot.len())?,
    );
    let positions = structure
        .members
        .iter()
        .enumerate()
        .map(|(number, member)| {
            let name = Some(member.name().as_bytes());
            let position = if names.get(number) == Some(&name) {
                Some(number)
            } else {
                names.iter().position(|other| *other == name)
            };
            match (position, member.role(), structure.type_of(number).shape()) {
                (Some(position), Role::Plain | Role::Defaulted, _) => position,
                (None, Role::Plain, Shape::Option(_)) if !names.contains(&None) => OMITTED,
                _ => UNREADABLE,
            }
        });
    Some(
        positions
            .map(|position| position.try_into().unwrap_or(u16::MAX))
            .collect_vec(),
    )
}
