//! The check of documents against a [`Mismatch`]. It looks only at the locations where two types differ, since a description does
//! not validate a document.

use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::value::types::{Kind, Primitive, Tagging};
use bonsaidb_core::serialization::Value;

use super::locations::{Form, Location, Locations};
use super::{Cause, Mismatch, Verdict, refuse};

/// The most steps of a walk for each byte of its value. Several variants of an `untagged` enum may read one value, at each level.
const STEPS_PER_BYTE: usize = 64;
const AMBIGUOUS: &str = "has too many values that several `untagged` variants may read";

type Visitor<'a> = &'a dyn Fn(usize, &Value) -> Verdict;

impl Mismatch {
    /// Fails if the caller would miss a value of a document, because its field has a later name, or would get a wrong one.
    pub fn check_read(&self, contents: &[u8]) -> Verdict {
        self.visit_document(contents, &|index, value| {
            refuse(self.locations.0[index].misread.as_ref())?;
            let (location, Value::Map(_)) = (self.locations.resolve(index), value) else {
                return Ok(());
            };
            let found = fields(value).find_map(|(name, _)| location.missed.get(name));
            refuse(found.map(|(_, cause)| cause))?;
            check_present(location, &location.computed, value)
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
            check_present(location, &location.required, value)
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
        match (version == self.version).then(|| Value::from_slice(data)) {
            Some(Ok(value)) => self.visit(0, &value, data.len(), visitor),
            _ => Ok(()),
        }
    }

    /// Calls `visitor` with a value and with each described part of it. It was decoded from so many `bytes`.
    pub(super) fn visit(
        &self,
        index: usize,
        value: &Value,
        bytes: usize,
        visitor: Visitor<'_>,
    ) -> Verdict {
        let mut walk = Walk {
            locations: &self.locations,
            visitor,
            steps: (bytes + 16).saturating_mul(STEPS_PER_BYTE),
        };
        walk.visit(index, value)
    }
}

struct Walk<'a> {
    locations: &'a Locations,
    visitor: Visitor<'a>,
    /// The work that is left.
    steps: usize,
}

impl Walk<'_> {
    fn visit(&mut self, index: usize, value: &Value) -> Verdict {
        self.spend(value)?;
        (self.visitor)(index, value)?;
        let locations = self.locations;
        let location = locations.resolve(index);
        // The stored value does not tell its untagged variant, or whether it has a flattened `Option`.
        let inline = match location.form {
            Form::Enum(Tagging::Untagged, _) => &location.parts,
            _ => &location.flattened,
        };
        for part in inline {
            self.spend(value)?;
            if may_read(locations, locations.resolve(*part), value) {
                self.visit(*part, value)?;
            }
        }
        let visit = |(part, value): (&usize, &Value)| self.visit(*part, value);
        match (&location.form, value) {
            (Form::List, Value::List(all)) => {
                location.parts.iter().cycle().zip(all).try_for_each(visit)
            }
            (Form::Tuple, Value::List(all)) => location.parts.iter().zip(all).try_for_each(visit),
            (Form::Map, Value::Map(entries)) => {
                let all = entries.iter().flat_map(|(key, value)| [key, value]);
                location.parts.iter().cycle().zip(all).try_for_each(visit)
            }
            // The name of a flattened variant stands among other fields.
            (Form::Struct(_) | Form::Enum(Tagging::External, _), Value::Map(_)) => fields(value)
                .filter_map(|(name, value)| Some((location.names.get(name)?, value)))
                .try_for_each(visit),
            (Form::Enum(tagging, _), _) => variant(tagging, value)
                .and_then(|(name, content)| Some((location.names.get(name)?, content)))
                .map_or(Ok(()), visit),
            _ => Ok(()),
        }
    }

    fn spend(&mut self, value: &Value) -> Verdict {
        let entries = match value {
            Value::Map(entries) => entries.len(),
            _ => 0,
        };
        let left = self.steps.checked_sub(1 + entries);
        self.steps = left.ok_or_else(|| Cause {
            field: String::new(),
            text: AMBIGUOUS.into(),
        })?;
        Ok(())
    }
}

/// Whether a variant or a flattened type has the kind of a value, and finds the fields that it needs, under any of their names.
fn may_read(locations: &Locations, variant: &Location, value: &Value) -> bool {
    let field =
        |name: &str| (variant.names.get(name)).or_else(|| Some(&variant.missed.get(name)?.0));
    let found = fields(value).filter_map(|(name, _)| field(name));
    let needed = found.filter(|field| locations.0[**field].is_needed);
    has_kind(variant, value) && needed.copied().collect_set().len() == variant.needed
}

/// Fails if a value lacks one of the `wanted` fields of a struct.
fn check_present(
    location: &Location,
    wanted: &BTreeMap<usize, Arc<Cause>>,
    value: &Value,
) -> Verdict {
    if wanted.is_empty() {
        return Ok(());
    }
    let present = fields(value).filter_map(|(name, _)| location.names.get(name));
    let present = present.copied().collect_set();
    let absent = wanted.iter().find(|(field, _)| !present.contains(field));
    refuse(absent.map(|(_, cause)| cause))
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
        (Form::Struct(true), Value::Map(_)) => {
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

#[cfg(test)]
mod tests {
    use bonsaidb_core::internal::value::types::{Enum, Others, Struct, Type, Variant};

    use super::*;

    /// No Rust type is serializable that way, but a client may send its description.
    #[test]
    fn the_walk_by_a_type_that_flattens_itself_ends() {
        let itself = Variant {
            ty: Type::Recursive(2),
            ..Variant::default()
        };
        let flattened = Type::Enum(Enum {
            variants: vec![itself],
            tagging: Tagging::Untagged,
            has_other: false,
        });
        let ty = Type::Struct(Struct {
            fields: Vec::new(),
            others: Others::Flattened(vec![flattened]),
        });
        let mut walk = Walk {
            locations: &Locations::of(&ty),
            visitor: &|_, _| Ok(()),
            steps: 100,
        };
        walk.visit(0, &Value::Map(Vec::new())).unwrap();
    }
}
