//! The check of documents against a [`Mismatch`]. It looks only at the locations where two types differ, since a description does
//! not validate a document.

use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::value::types::{Kind, Others, Primitive, Tagging};
use bonsaidb_core::serialization::Value;

use super::locations::{Form, Location};
use super::{Mismatch, Verdict, refuse};

type Visitor<'a> = &'a dyn Fn(usize, &Value) -> Verdict;

impl Mismatch {
    /// Fails if the caller would miss a value of a document, because its field has a later name.
    pub fn check_read(&self, contents: &[u8]) -> Verdict {
        self.visit_document(contents, &|index, value| {
            let missed = &self.locations.resolve(index).missed;
            let found = fields(value).find_map(|(name, _)| missed.get(name));
            refuse(found.map(|(_, cause)| cause))
        })
    }

    /// Fails if the caller would miss a value of a document, or could not read it.
    pub fn check_answer(&self, contents: &[u8]) -> Verdict {
        self.check_read(contents)?;
        self.visit_document(contents, &|index, value| {
            let (at, location) = (&self.locations.0[index], self.locations.resolve(index));
            if matches!(value, Value::None | Value::Unit)
                && (at.is_optional || location.is_optional)
            {
                return Ok(());
            }
            let narrower = at.narrower.as_ref().or(location.narrower.as_ref());
            refuse(narrower.filter(|_| !fits(location, value)))?;
            let has = |part| fields(value).any(|(name, _)| location.names.get(name) == Some(part));
            let required = |part: &usize| self.locations.0[*part].required.as_ref();
            let mut parts = location.parts.iter();
            refuse(parts.find_map(|part| required(part).filter(|_| !has(part))))
        })
    }

    /// Fails if this program would miss a value of a document that the caller writes.
    pub fn check_written(&self, contents: &[u8]) -> Verdict {
        if !self.may_write_unread {
            return Ok(());
        }
        self.visit_document(contents, &|index, _| {
            refuse(self.locations.0[index].unread.as_ref())
        })
    }

    /// A document of another version or format has other locations.
    fn visit_document(&self, contents: &[u8], visitor: Visitor<'_>) -> Verdict {
        let (version, data) = versions::split(contents);
        match Value::from_slice(data) {
            Ok(value) if version == self.version => self.visit(0, &value, visitor),
            _ => Ok(()),
        }
    }

    /// Calls `visitor` with a value and with each described part of it.
    pub(super) fn visit(&self, index: usize, value: &Value, visitor: Visitor<'_>) -> Verdict {
        visitor(index, value)?;
        let location = self.locations.resolve(index);
        let visit = |(part, value): (&usize, &Value)| self.visit(*part, value, visitor);
        match (&location.form, value) {
            (Form::List, Value::List(all)) => {
                location.parts.iter().cycle().zip(all).try_for_each(visit)
            }
            (Form::Tuple, Value::List(all)) => location.parts.iter().zip(all).try_for_each(visit),
            (Form::Map, Value::Map(entries)) => {
                let all = entries.iter().flat_map(|(key, value)| [key, value]);
                location.parts.iter().cycle().zip(all).try_for_each(visit)
            }
            (Form::Struct(_), _) => fields(value)
                .filter_map(|(name, value)| Some((location.names.get(name)?, value)))
                .try_for_each(visit),
            (Form::Enum(tagging, _), _) => variant(tagging, value)
                .and_then(|(name, content)| Some((location.names.get(name)?, content)))
                .map_or(Ok(()), visit),
            _ => Ok(()),
        }
    }
}

/// Iterates over the named fields of a value.
fn fields(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let entries = match value {
        Value::Map(entries) => &entries[..],
        _ => &[],
    };
    entries.iter().filter_map(|(name, value)| match name {
        Value::Text(name) => Some((&**name, value)),
        _ => None,
    })
}

/// Returns the name of a value's variant, and its content.
fn variant<'a>(tagging: &Tagging, value: &'a Value) -> Option<(&'a str, &'a Value)> {
    let field = |wanted: &str| fields(value).find(|(name, _)| *name == wanted);
    let (name, content) = match (tagging, value) {
        (Tagging::Untagged, _) => return None,
        (_, Value::Text(_)) => (value, &Value::Unit),
        (Tagging::External, _) => return fields(value).next(),
        (Tagging::Internal(tag), _) => (field(tag)?.1, value),
        (Tagging::Adjacent(tag, content), _) => {
            let content = field(content).map_or(&Value::Unit, |(_, content)| content);
            (field(tag)?.1, content)
        }
    };
    match name {
        Value::Text(name) => Some((name, content)),
        _ => None,
    }
}

/// Whether the type at a location may take a value, apart from the values inside it.
fn fits(location: &Location, value: &Value) -> bool {
    let holds = |magnitude: u128, bits: u8| magnitude.checked_shr(bits.into()).unwrap_or(0) == 0;
    match (&location.form, value) {
        (Form::Primitive(primitive), _) => match (primitive, value) {
            (Primitive::Unsigned(bits), Value::Unsigned(number)) => holds(*number, *bits),
            (Primitive::Signed(bits), Value::Unsigned(number)) => {
                holds(*number, bits.saturating_sub(1))
            }
            (Primitive::Signed(bits), Value::Negative(number)) => {
                holds((!number).unsigned_abs(), bits.saturating_sub(1))
            }
            (Primitive::Unsigned(_), Value::Negative(_)) => false,
            (Primitive::Char, Value::Text(text)) => text.chars().count() == 1,
            _ => has_kind(location, value),
        },
        (Form::Enum(Tagging::Untagged, _) | Form::Enum(_, true), _) => true,
        (Form::Enum(tagging, _), _) => {
            variant(tagging, value).is_some_and(|(name, _)| location.names.contains_key(name))
        }
        (Form::Struct(Others::Denied), Value::Map(_)) => {
            fields(value).all(|(name, _)| location.names.contains_key(name))
        }
        (Form::Tuple, Value::List(all)) => all.len() == location.parts.len(),
        _ => has_kind(location, value),
    }
}

fn has_kind(location: &Location, value: &Value) -> bool {
    let kinds: &[Kind] = match value {
        Value::None | Value::Unit | Value::Some(_) => &[Kind::Unit],
        Value::Bool(_) => &[Kind::Bool],
        Value::Unsigned(_) | Value::Negative(_) => &[Kind::Integer, Kind::Float],
        Value::Float(_) => &[Kind::Float],
        Value::Text(_) => &[Kind::Text, Kind::Bytes],
        Value::Bytes(_) | Value::List(_) => &[Kind::Bytes, Kind::List],
        Value::Map(_) => &[Kind::Map],
    };
    location.kind.is_none_or(|kind| kinds.contains(&kind))
}
