//! The positions below a [`Trace`]: its fields, entries and elements.

use super::{Entries, Frame, Fuel, NOISE, Trace};
use crate::expr::evaluate::dynamic::{key_of, position};
use crate::expr::evaluate::errors::{uncheckable, unknown_field};
use crate::expr::syntax::Segment;
use crate::value::serialization::Value;
use crate::{Error, Result};

impl Trace {
    /// Returns the positions one segment further, one for each variant that has it.
    pub(super) fn enter(&self, segment: &Segment, fuel: &Fuel) -> Result<Vec<Self>> {
        let key = key_of(segment).ok_or_else(|| unknown_field(segment, &[]))?;
        let field = |tags| self.within(Frame::Map(tags, key.clone()));
        let (path, expected) = (std::slice::from_ref(segment), self.message(true.into()));
        let is_enum = expected.starts_with("expected the enum");
        let names = self.names(if is_enum { NOISE.into() } else { true.into() });
        let found = match (names, key.as_str()) {
            // The content of an adjacently tagged enum has a type only after its tag.
            ([tag, content], Some(name)) if name == *content && !is_enum => {
                self.variants(tag).into_iter().map(field).collect()
            }
            (_, Some(name)) if names.contains(&name) => vec![field(Vec::new())],
            ([_, ..], _) => return Err(unknown_field(segment, names)),
            _ if self.is_map() => vec![field(Vec::new())],
            _ if expected.contains("expected internally tagged") => {
                let missing = self.message(Value::Map(Vec::new()));
                match named_field(&missing, "missing") {
                    Some(tag) if key.as_str() == Some(tag) => vec![field(Vec::new())],
                    Some(tag) => self.search(self.variants(tag), segment, &key, fuel)?,
                    None => return Err(uncheckable(path)),
                }
            }
            // A struct with `flatten` takes no list. It reads its flattened fields last, if it gets that far.
            _ if expected.contains("expected struct ") => {
                match self.search(vec![Vec::new()], segment, &key, fuel) {
                    Err(Error::UnknownField(_))
                        if !self.may_be_list() && !expected.contains("struct variant") =>
                    {
                        return Err(uncheckable(path));
                    }
                    found => found?,
                }
            }
            (_, None) if self.may_be_list() => return Ok(vec![self.element(segment, fuel)?]),
            // Serde's buffer hides that a type is an enum, until it gets a name.
            (_, Some(name)) if self.names(NOISE.into()).contains(&name) => vec![field(Vec::new())],
            _ if self.may_be_map() => return Err(uncheckable(path)),
            _ => return Err(unknown_field(segment, &[])),
        };
        #[cfg(feature = "json")]
        for field in &found {
            field.require_stored_key(segment, fuel)?;
        }
        Ok(found)
    }

    /// Returns the positions of the elements, or of a map's values, unless they are unknown.
    pub(super) fn elements(&self, fuel: &Fuel) -> Option<Vec<Self>> {
        if self.is_map() {
            let entries =
                examples(self.key_names()).map(|key| self.within(Frame::Map(Vec::new(), key)));
            // The error of a refused key does not depend on the value.
            let has_valid_key = |entry: &Self| {
                entry.accepts(true.into())
                    || entry.message(true.into()) != entry.message(NOISE.into())
            };
            return entries
                .into_iter()
                .find(has_valid_key)
                .map(|entry| vec![entry]);
        }
        let indexes = (0..).take(self.length().map_or(1, |(length, _)| length));
        indexes
            .map(|index| self.element(&Segment::Index(index), fuel).ok())
            .collect()
    }

    pub(super) fn within(&self, frame: Frame) -> Self {
        let mut inner = self.clone();
        inner.frames.push(frame);
        inner
    }

    /// Returns the variants of a map's keys, if those are enums.
    pub(super) fn key_names(&self) -> &'static [&'static str] {
        self.names(Value::Map(vec![(NOISE.into(), Value::Unit)]))
    }

    pub(super) fn is_map(&self) -> bool {
        self.message(true.into()).contains("expected a map")
    }

    /// Returns the position of one element of a list, array or tuple.
    fn element(&self, segment: &Segment, fuel: &Fuel) -> Result<Self> {
        let hidden = || uncheckable(std::slice::from_ref(segment));
        if self.accepts(Value::List(Vec::new())) {
            return Ok(self.within(Frame::List));
        }
        let (Some((length, is_array)), Segment::Index(index)) = (self.length(), segment) else {
            return Err(hidden());
        };
        let index = position(*index, length).ok_or_else(|| unknown_field(segment, &[]))?;
        let mut before = Vec::new();
        loop {
            fuel.spend(1 + self.frames.len())?;
            let next = self.within(Frame::Tuple(before.clone()));
            if is_array || before.len() == index {
                return Ok(next);
            }
            before.push(next.example().ok_or_else(hidden)?);
        }
    }

    /// Returns the length of a tuple or array, and whether it is an array.
    pub(super) fn length(&self) -> Option<(usize, bool)> {
        let message = self.refusal(Value::List(Vec::new()))?;
        let expected = message.strip_prefix("invalid length 0,")?;
        let length = expected.split(' ').find_map(|word| word.parse().ok())?;
        Some((length, expected.contains(" an array ")))
    }

    /// Returns a value that the type takes, if it is a common scalar or an option.
    pub(super) fn example(&self) -> Option<Value> {
        examples(self.names(NOISE.into()))
            .into_iter()
            .find(|sample| self.accepts(sample.clone()))
    }

    /// Returns the entry that selects each variant, or no entry if `tag` is no tag.
    fn variants(&self, tag: &str) -> Vec<Entries> {
        let entry = |name: &str| vec![(tag.into(), name.into())];
        match self.names(Value::Map(entry(NOISE))) {
            [] => vec![Vec::new()],
            names => names.iter().map(|name| entry(name)).collect(),
        }
    }

    /// Finds the variants that have a field. Serde buffers them and hides their names, but it ignores an unknown field, and
    /// refuses a known one that is given twice.
    fn search(
        &self,
        variants: Vec<Entries>,
        segment: &Segment,
        key: &Value,
        fuel: &Fuel,
    ) -> Result<Vec<Self>> {
        let mut found = Vec::new();
        for tags in variants {
            fuel.spend(1 + self.frames.len())?;
            let mut twice = tags.clone();
            twice.resize(tags.len() + 2, (key.clone(), Value::Unit));
            let (with, without) = (
                self.message(Value::Map(twice)),
                self.message(Value::Map(tags.clone())),
            );
            if with != without && !with.starts_with("unknown field") {
                found.push(self.within(Frame::Map(tags, key.clone())));
            }
        }
        if found.is_empty() {
            let unknown = unknown_field(segment, &[]);
            return Err(Error::UnknownField(format!(
                "{unknown} in any variant of the enum, as far as serde tells: derive `Fields` for \
                 it to list them"
            )));
        }
        Ok(found)
    }
}

/// Returns values of the common scalar types, and the first of an enum's variants.
fn examples(variants: &[&str]) -> [Value; 15] {
    [
        variants.first().copied().unwrap_or("1").into(),
        1_u8.into(),
        true.into(),
        Value::None,
        "2030-01-01T00:00:00Z".into(),
        "2030-01-01".into(),
        "00000000-0000-0000-0000-000000000000".into(),
        "2030-01-01T00:00:00".into(),
        "2030-01-01T00:00:00+00:00[UTC]".into(),
        "00:00:00".into(),
        "PT1S".into(),
        "127.0.0.1".into(),
        "https://example.org/".into(),
        "a@example.org".into(),
        "1.0.0".into(),
    ]
}

/// Returns the name in a message such as ``missing field `kind` ``.
pub(super) fn named_field<'a>(message: &'a str, fault: &str) -> Option<&'a str> {
    message
        .strip_prefix(fault)?
        .strip_prefix(" field `")?
        .strip_suffix('`')
}
