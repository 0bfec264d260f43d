//! `Conversion`: between the serde value of a field's type and the one that its `with` writes.

use crate::expr::evaluate::errors::refused;
use crate::expr::reflect::{Boxed, Levels, Shape};
use crate::expr::syntax::{Literal, Number, Segment};
use crate::value::key::KeyLayout;
use crate::value::serialization::Value;
use crate::{Error, Result};

type Entries = Vec<(Value, Value)>;

/// The key under which a single value of a map is converted.
const SAMPLE_KEY: &str = "0";

/// The two forms of a field, or of its elements.
#[derive(Clone, Copy, Debug)]
pub struct Conversion {
    own: Levels,
    form: Levels,
    /// The type of the value, inside of options.
    leaf: Levels,
    /// The number of lists and maps between the field and the value.
    depth: usize,
}

impl Conversion {
    /// Returns `None` for a type without a value of its own. The binder reads that through its parent, and so as it is stored.
    pub(super) fn new(own: Levels, form: Levels) -> Option<Self> {
        (own.codec().is_some() || own.key().is_some()).then(|| Self {
            own,
            form,
            leaf: own.required(),
            depth: 0,
        })
    }

    /// Returns a value of the type as documents show it.
    ///
    /// # Errors
    ///
    /// Those of the field's function.
    pub fn to_stored(&self, value: &Value) -> Result<Value> {
        self.convert(value, self.own, self.form)
    }

    fn convert(&self, value: &Value, from: Levels, to: Levels) -> Result<Value> {
        let whole = wrapped(value, self.own, self.depth);
        let (whole, _) = to.value(&*read(from, &whole)?)?;
        let element = (0..self.depth).try_fold(whole, |outer, _| match outer {
            Value::List(mut only) if only.len() == 1 => only.pop(),
            Value::Map(mut only) if only.len() == 1 => Some(only.pop()?.1),
            _ => None,
        });
        element.ok_or_else(|| Error::invalid_request("it is no single element"))
    }

    /// Returns the conversion of the elements, if both forms are lists, or maps with the same keys.
    pub(super) fn elements(&self) -> Option<Self> {
        let is_alike = match self.leaf.shape() {
            Shape::List(_) | Shape::Set(_) => self.keeps(&Value::List(Vec::new())),
            Shape::Map(..) => self.sample_entries()?.1.first()?.0.as_str() == Some(SAMPLE_KEY),
            _ => false,
        };
        is_alike.then(|| Self {
            leaf: self.leaf.element().required(),
            depth: self.depth + 1,
            ..*self
        })
    }

    fn keeps(&self, sample: &Value) -> bool {
        self.to_stored(sample).is_ok_and(|stored| stored == *sample)
    }

    /// Returns whether text is stored as it is, judged by a sample.
    pub(super) fn keeps_text(&self) -> bool {
        self.keeps(&"Aa 1/é".into())
    }

    /// Returns whether a number is stored in its own unit, perhaps in quotes, judged by a sample.
    pub(super) fn keeps_numbers(&self) -> bool {
        let stored = self.to_stored(&123_u8.into());
        stored.is_ok_and(|stored| stored.to_string().parse() == Ok(123.0_f64))
    }

    /// Returns the entries of a sample of a struct or map: its own, and the stored ones.
    fn sample_entries(&self) -> Option<(Entries, Entries)> {
        let sample = match self.leaf.shape() {
            Shape::Map(..) => wrapped(self.leaf.element().example()?, self.leaf, 1),
            _ => self.leaf.example()?.clone(),
        };
        let own = self.convert(&sample, self.own, self.own).ok()?;
        match (self.to_stored(&own).ok()?, own) {
            (Value::Map(stored), Value::Map(own)) => Some((own, stored)),
            _ => None,
        }
    }

    /// Returns the prefix and the suffix of the stored names, if the form changes nothing else.
    pub(super) fn affixes(&self) -> Option<(String, String)> {
        let (own, stored) = self.sample_entries()?;
        let (long, short) = (stored.first()?.0.as_str()?, own.first()?.0.as_str()?);
        let prefixed = long.strip_suffix(short).map(|prefix| (prefix, ""));
        let (prefix, suffix) = prefixed.or_else(|| Some(("", long.strip_prefix(short)?)))?;
        let renamed = own.iter().map(|(name, value)| {
            (
                Value::Text(format!("{prefix}{name}{suffix}")),
                value.clone(),
            )
        });
        if long == short || renamed.ne(stored.iter().cloned()) {
            return None;
        }
        Some((prefix.to_owned(), suffix.to_owned()))
    }

    /// Converts a constant that is written to the field.
    pub(super) fn constant(&self, path: &[Segment], literal: &Literal) -> Result<Literal> {
        match self.convert(&literal.value()?, self.form, self.own) {
            Ok(own) => Ok(Literal::of(&own)),
            Err(_) if self.is_unambiguous(literal) => Ok(literal.clone()),
            Err(error) => Err(misfit(path, literal, error.to_string().as_str())),
        }
    }

    /// Converts a constant that the field is compared with. A function that rounds it would move a bound, or match a neighbour.
    pub(super) fn operand(
        &self,
        path: &[Segment],
        literal: &Literal,
        is_order: bool,
    ) -> Result<Literal> {
        let exact = self.constant(path, literal).and_then(|own| {
            if is_order && own == Literal::Null && *literal != own {
                return Err(misfit(
                    path,
                    literal,
                    "it stands for `None`, which has no order",
                ));
            }
            if let Literal::Number(number) = *literal
                && let Some(stored) = Number::of(&self.to_stored(&own.value()?)?)
                && !is_same(number, stored)
            {
                return Err(misfit(path, literal, "it has no such value"));
            }
            Ok(own)
        });
        exact.or_else(|error| match literal {
            Literal::Number(_) if self.keeps_numbers() => Ok(literal.clone()),
            Literal::Text(_) if self.keeps_text() => Ok(literal.clone()),
            _ => Err(error),
        })
    }

    /// Returns whether a constant that the form refuses can have only one meaning. The text of a time names its unit.
    fn is_unambiguous(&self, literal: &Literal) -> bool {
        use KeyLayout::{
            Date, DateTime, Duration, Instant, SignedDuration, SystemTime, TimeOfDay, Timestamp,
            Units,
        };
        match literal {
            Literal::Null | Literal::Bool(_) => true,
            Literal::Text(_) => self.leaf.key().is_some_and(|key| {
                let layout = (key.layout)();
                matches!(
                    layout,
                    Date | DateTime | Instant | SystemTime | TimeOfDay | Timestamp
                ) || matches!(layout, Duration | SignedDuration | Units { .. })
            }),
            _ => false,
        }
    }
}

/// Returns a value of `ty` whose only element, `depth` levels below, is `element`.
fn wrapped(element: &Value, ty: Levels, depth: usize) -> Value {
    if depth == 0 {
        return element.clone();
    }
    let ty = ty.required();
    let inner = wrapped(element, ty.element(), depth - 1);
    match ty.shape() {
        Shape::Map(..) => Value::Map(vec![(SAMPLE_KEY.into(), inner)]),
        _ => Value::List(vec![inner]),
    }
}

/// The inverse of [`Levels::value`].
fn read(ty: Levels, value: &Value) -> Result<Boxed> {
    match (ty.codec(), ty.key()) {
        (Some(codec), _) => codec.convert(value).map_err(Error::invalid_request),
        (None, Some(key)) => (key.decode)(&(key.layout)().encode(value)?),
        (None, None) => Err(Error::internal(
            "a field has neither a key nor a serde value",
        )),
    }
}

#[allow(clippy::cast_possible_truncation)] // The form may be an `f32`.
fn is_same(given: Number, stored: Number) -> bool {
    match (given, stored) {
        _ if given == stored => true,
        (Number::Float(float), Number::Float(_)) => Number::Float((float as f32).into()) == stored,
        _ => false,
    }
}

fn misfit(path: &[Segment], literal: &Literal, reason: &str) -> Error {
    let literal = literal.to_string();
    refused(
        path,
        &format_args!("cannot take `{literal:.100}`: {reason}"),
    )
}
