//! Coercion of constants to the type of a column, and of comparisons to ranges of its keys.

use std::fmt::Display;
use std::ops::Bound::{Excluded, Included, Unbounded};

use bonsaidb_pot::{Scalar, is_container, is_marked};

use super::column::{Column, Lookup};
use super::dynamic::{self, SOME};
use super::errors::refused;
use super::ranges::{KeyRange, point};
use super::slot::Slot;
use super::stored::Kind;
use crate::expr::syntax::{Comparison, Literal, Number, Segment};
use crate::value::key::{KeyKind, KeyLayout};
use crate::value::serialization::Value;
use crate::value::time_text;
use crate::{Error, Result};

/// The size limit of a constant that is a struct or list. Its serde value takes many times that.
const VALUE_BYTES_MAX: usize = 1 << 20;

/// The position of a constant among the keys of a column.
enum Position {
    At(Vec<u8>),
    /// Between this key and the next, as 2.5 is among integers.
    After(Vec<u8>),
    BelowAll,
}

impl Column {
    /// Returns the key of a serde value.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if it is no value of the column's type.
    pub fn encode_key(&self, value: &Value) -> Result<Vec<u8>> {
        if let Some(somes) = self.null_depth(value) {
            return self.key_of(Lookup::Null(somes));
        }
        match self.position(value)? {
            Position::At(key) => Ok(key),
            _ => Err(self.misfit(value, &"its type has no such value")),
        }
    }

    /// Returns the key that equals a constant, if exactly one does.
    ///
    /// # Errors
    ///
    /// Those of binding that comparison.
    pub fn equal_key(&self, literal: &Literal) -> Result<Option<Vec<u8>>> {
        let mut ranges = Vec::new();
        let is_lower = self.path().last() == Some(&Segment::Lower);
        let folded = is_lower.then(|| literal.folded());
        self.append_ranges(
            Comparison::Equal,
            folded.as_ref().unwrap_or(literal),
            &mut ranges,
        )?;
        Ok(match <[KeyRange; 1]>::try_from(ranges) {
            Ok([(Included(key), _)]) => Some(key),
            _ => None,
        })
    }

    /// Converts a constant to the serde value of the column's type, exactly.
    pub(super) fn coerce(&self, literal: &Literal) -> Result<Value> {
        let value = literal.value()?;
        match self.slots().refusal(&value) {
            None => Ok(value),
            Some(_)
                if self.leaf.codec().is_some()
                    && self.options > 0
                    && self.null_depth(&value).is_some() =>
            {
                Ok(value)
            }
            Some(_) if self.is_key() => self.decode_key(&self.encode_key(&value)?),
            Some(reason) => Err(self.misfit(&value, &reason)),
        }
    }

    /// Appends the ranges of the keys for which a comparison holds. `!=` gives those of `==`.
    pub(super) fn append_ranges(
        &self,
        comparison: Comparison,
        literal: &Literal,
        ranges: &mut Vec<KeyRange>,
    ) -> Result<()> {
        let is_order = comparison.is_order();
        if is_order {
            // Of a field in serde's buffer, only the stored number or time can be meant.
            self.require_order_unless(match literal {
                Literal::Number(_) => |slot| slot.is_buffered() && slot.is_number(),
                _ => |slot| slot.is_buffered() && slot.is_time(),
            })?;
        }
        if matches!(literal, Literal::Value(bytes) if bytes.len() > VALUE_BYTES_MAX) {
            return Err(Error::limit_exceeded(
                "a constant of the filter has more than 1 MiB",
            ));
        }
        if let Literal::Key(key) = literal
            && self.is_key()
        {
            if self.id.is_none() && self.key_length().is_some_and(|length| length != key.len()) {
                return Err(refused(self.path(), &"has keys of another length"));
            }
            ranges.extend(self.range(comparison, Position::At(key.to_vec())));
            return Ok(());
        }
        if let Some(key) = self.exact_key(literal) {
            ranges.extend(self.range(comparison, Position::At(key)));
            return Ok(());
        }
        let value = literal.value()?;
        if let Some(somes) = self.null_depth(&value) {
            if !is_order {
                ranges.push(point(self.key_of(Lookup::Null(somes))?));
            }
            return Ok(());
        }
        self.require_canonical_constant(&value)?;
        let position = self.position(&value);
        if !self.is_key() {
            if let Some(nanos) = value.as_str().and_then(time_text::parse_timestamp)
                && self.slots().allow(Slot::is_time)
            {
                let mut key = Vec::new();
                dynamic::time(nanos, &mut key);
                ranges.extend(self.range(comparison, Position::At(key)));
                if position.is_err() {
                    return Ok(());
                }
            }
            // A typed constant that is serialized as text may be a time or a variant.
            let has_own_order = matches!(literal, Literal::Value(_)) && !self.slots().is_known();
            if let Ok(Position::At(key)) = &position
                && is_order
                && (!dynamic::is_ordered(key[0]) || (key[0] == dynamic::TEXT && has_own_order))
            {
                return Err(self.misfit(&value, &"its order is unknown without its type"));
            }
        }
        ranges.extend(self.range(comparison, position?));
        Ok(())
    }

    /// Returns the key of the usual constants that need no conversion: text, integers, tuples and structs of the column's own type.
    fn exact_key(&self, literal: &Literal) -> Option<Vec<u8>> {
        let key = match (literal, self.stored) {
            (Literal::Text(text), Some(field)) if field.kind == Kind::String => {
                [&[SOME][..self.options], text.as_bytes()].concat()
            }
            (Literal::Number(number), Some(field)) => {
                let integer = match *number {
                    Number::Signed(integer) => integer,
                    Number::Unsigned(integer) => integer.try_into().ok()?,
                    Number::Float(_) => return None,
                };
                let integer = i64::try_from(integer).ok()?.into();
                let word = field.word(Scalar::Integer(integer))?.to_be_bytes();
                word[word.len() - field.word_bytes..].to_vec()
            }
            (Literal::Value(bytes), _) if is_container(bytes) && is_marked(bytes) => {
                let typed = self.leaf.key().and(self.leaf.codec())?.read(bytes).ok()?;
                self.key_of(Lookup::Some(&*typed)).ok()?
            }
            _ => return None,
        };
        #[cfg(test)]
        assert!(matches!(
            literal.value().and_then(|value| self.position(&value)),
            Ok(Position::At(converted)) if converted == key
        ));
        Some(key)
    }

    fn range(&self, comparison: Comparison, position: Position) -> Option<KeyRange> {
        use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};

        // The keys that have an order with the constant: those of its class, or all but `None`.
        let (first, last) = match &position {
            _ if matches!(comparison, Equal | NotEqual) => (Unbounded, Unbounded),
            Position::At(key) if !self.is_key() => {
                (Included(vec![key[0]]), Excluded(vec![key[0] + 1]))
            }
            _ if self.options == 0 => (Unbounded, Unbounded),
            _ => {
                let mut null = Vec::new();
                self.append_null(self.options - 1, &mut null);
                (Excluded(null), Unbounded)
            }
        };
        Some(match (comparison, position) {
            (Equal | NotEqual, Position::At(key)) => point(key),
            (Equal | NotEqual, _) | (Less | LessOrEqual, Position::BelowAll) => return None,
            (Less, Position::At(key)) => (first, Excluded(key)),
            (Less | LessOrEqual, Position::At(key) | Position::After(key)) => {
                (first, Included(key))
            }
            (GreaterOrEqual, Position::At(key)) => (Included(key), last),
            (Greater | GreaterOrEqual, Position::At(key) | Position::After(key)) => {
                (Excluded(key), last)
            }
            (Greater | GreaterOrEqual, Position::BelowAll) => (first, last),
        })
    }

    /// Returns the number of `Some`s around a `None` that the column can have.
    fn null_depth(&self, mut value: &Value) -> Option<usize> {
        let mut somes = 0;
        while let Value::Some(inner) = value {
            (value, somes) = (inner, somes + 1);
        }
        (*value == Value::None && (somes < self.options || !self.is_key())).then_some(somes)
    }

    pub(super) fn key_of(&self, found: Lookup<'_>) -> Result<Vec<u8>> {
        let mut key = Vec::new();
        self.append_key(found, &mut key).map(|()| key)
    }

    fn misfit(&self, value: &Value, reason: &dyn Display) -> Error {
        let value: String = value.to_string().chars().take(100).collect();
        refused(
            self.path(),
            &format_args!("cannot take `{value}`: {reason}"),
        )
    }

    fn position(&self, value: &Value) -> Result<Position> {
        if let Some(position) = self.among_dates(value) {
            return position;
        }
        // The type's own parser may drop a part of the constant, such as the time of a date.
        if !self.is_key() && self.meaning().is_some() {
            let key = self.key_of(Lookup::Some(value));
            return key
                .map(Position::At)
                .map_err(|error| self.misfit(value, &error));
        }
        let failure = match self.leaf.codec().map(|codec| codec.convert(value)) {
            Some(Ok(typed)) => return self.key_of(Lookup::Some(&*typed)).map(Position::At),
            Some(Err(error)) => Some(self.misfit(value, &error)),
            None => None,
        };
        let Some(layout) = self.layout() else {
            return self.dynamic_position(value);
        };
        if let Some(position) = self
            .among_integers(value, &layout)
            .or_else(|| self.among_times(value, &layout))
        {
            return position;
        }
        match (failure, &layout) {
            // Their layouts would take Rust's names of variants, and numbers in quotes, which only ids have in JSON.
            (
                Some(error),
                KeyLayout::Basic(_)
                | KeyLayout::Enum { .. }
                | KeyLayout::Composite(_)
                | KeyLayout::Other(_),
            ) if self.id.is_none() => Err(error),
            (Some(error), KeyLayout::F32 | KeyLayout::F64) if Number::of(value).is_none() => {
                Err(error)
            }
            _ => self.by_layout(value, &layout).map(Position::At),
        }
    }

    fn by_layout(&self, value: &Value, layout: &KeyLayout) -> Result<Vec<u8>> {
        let mut key = vec![SOME; self.options];
        key.append(
            &mut layout
                .encode(value)
                .map_err(|error| self.misfit(value, &error))?,
        );
        Ok(key)
    }

    #[allow(clippy::cast_possible_truncation)] // as the type would round it
    fn dynamic_position(&self, value: &Value) -> Result<Position> {
        let slots = self.slots();
        if !(Number::of(value).is_some() && slots.allow(Slot::is_number))
            && let Some(reason) = slots.refusal(value)
        {
            return Err(self.misfit(value, &reason));
        }
        let key = match *value {
            Value::Float(float) if slots.is_known() && !slots.allow(|slot| !slot.is_f32()) => {
                self.key_of(Lookup::Some(&Value::Float((float as f32).into())))
            }
            _ => self.key_of(Lookup::Some(value)),
        };
        key.map(Position::At)
    }

    /// Returns the least and the greatest value, if the keys are integers.
    pub(super) fn integer_range(&self) -> Option<(i128, u128)> {
        let KeyLayout::Basic(kind) = self.layout()? else {
            return None;
        };
        let signed = |bits: u32| (i128::MIN >> (128 - bits), u128::MAX >> (129 - bits));
        let unsigned = |bits: u32| (0, u128::MAX >> (128 - bits));
        Some(match kind {
            KeyKind::U8 => unsigned(8),
            KeyKind::U16 => unsigned(16),
            KeyKind::U32 => unsigned(32),
            KeyKind::U64 => unsigned(64),
            KeyKind::U128 => unsigned(128),
            KeyKind::I8 => signed(8),
            KeyKind::I16 => signed(16),
            KeyKind::I32 => signed(32),
            KeyKind::I64 => signed(64),
            KeyKind::I128 => signed(128),
            // The longest integers of variable length.
            KeyKind::Unsigned => unsigned(124),
            KeyKind::Signed => signed(123),
            _ => return None,
        })
    }

    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // whole and in range
    fn among_integers(&self, value: &Value, layout: &KeyLayout) -> Option<Result<Position>> {
        let (number, (min, max)) = (Number::of(value)?, self.integer_range()?);
        // A key that is written by hand may only describe itself as an integer.
        let one = Value::Unsigned(1);
        if let Some(codec) = self.leaf.codec()
            && self
                .key_of(Lookup::Some(&*codec.convert(&one).ok()?))
                .ok()?
                != self.by_layout(&one, layout).ok()?
        {
            return None;
        }
        let floor = match number {
            _ if number < Number::Signed(min) => return Some(Ok(Position::BelowAll)),
            _ if number.partial_cmp(&Number::Unsigned(max))?.is_gt() => Number::Unsigned(max),
            Number::Float(float @ ..0.0) => Number::Signed(float.floor() as i128),
            Number::Float(float) => Number::Unsigned(float as u128),
            whole => whole,
        };
        Some(
            self.by_layout(&floor.into(), layout)
                .map(if floor == number {
                    Position::At
                } else {
                    Position::After
                }),
        )
    }

    /// Slots a time among dates, or times without a zone, as if these were in UTC. Their own parsers may drop its time or offset.
    fn among_dates(&self, value: &Value) -> Option<Result<Position>> {
        let written = value.as_str().filter(|text| text.contains(':'))?;
        let layout = self
            .layout()
            .filter(|layout| matches!(layout, KeyLayout::Date | KeyLayout::DateTime))?;
        let (seconds, nanos) = time_text::parse_as_utc(written)?;
        let utc = time_text::date_time_text(seconds, nanos);
        Some(
            match utc.split_once('T').filter(|_| layout == KeyLayout::Date) {
                Some((date, "00:00:00")) => self.by_layout(&date.into(), &layout).map(Position::At),
                Some((date, _)) => self.by_layout(&date.into(), &layout).map(Position::After),
                None => self.by_layout(&utc.into(), &layout).map(Position::At),
            },
        )
    }

    fn among_times(&self, value: &Value, layout: &KeyLayout) -> Option<Result<Position>> {
        let written = value.as_str()?;
        let (time, unit) = match *layout {
            KeyLayout::SystemTime | KeyLayout::Timestamp => {
                return (time_text::parse_timestamp(written)? < 0)
                    .then_some(Ok(Position::BelowAll));
            }
            KeyLayout::Units {
                nanos,
                epoch: Some(epoch),
            } => (
                time_text::parse_timestamp(written)? - i128::from(epoch),
                nanos,
            ),
            KeyLayout::Units { nanos, epoch: None } => (time_text::parse_duration(written)?, nanos),
            _ => return None,
        };
        (time.checked_rem(unit.into())? != 0)
            .then(|| self.by_layout(value, layout).map(Position::After))
    }
}
